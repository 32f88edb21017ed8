# Turns the medians into Markdown tables and the chart's data. Exits with 1 if a target is missed.

BEGIN {
    split("standalone binlog plain pair galera galera-equal baton", systems, " ")
    split("standalone|standalone, binary log|hand-tuned pair, no TLS|hand-tuned pair|Galera|Galera, binary log and TLS|baton", names, "|")
    split("write_only 1 local|write_only 16 local|write_only 64 local|read_write 1 local|read_write 16 local|" \
        "read_write 64 local|write_only 16 slow_network|write_only 16 slow_fsync", cases, "|")
    target_case = "write_only 16 local"
    suffix["slow_network"] = ", network delay"
    suffix["slow_fsync"] = ", 2 ms fsync"
    split("MariaDB MySQL", families, " ")
}

$1 == "throughput" {
    rate[$2][$3 " " $4 " " $5][$6] = $7
    cell[$2][$3 " " $4 " " $5][$6] = sprintf("%.0f / %.0f", $7, $8) ($6 ~ /standalone|binlog/ ? "" : sprintf(" / %.1f", $9))
}
# Of the hand-tuned pair's throughput, in thousandths.
$1 == "share" { share[$2] = $3 / 10; quartiles[$2] = sprintf("%.0f to %.0f", $4 / 10, $5 / 10) }
$1 == "gap" { gap[$2][$3][$4] = $5 }
$1 == "backlog" { worst_backlog[$2] = $3; last_backlog[$2] = $4 }

function print_table(family,    c, s, words, line, rule) {
    line = "| " family ", threads |"
    rule = "|---|"
    for (s = 1; s in systems; s++) {
        if (systems[s] in cell[family][cases[1]]) {
            line = line " " names[s] " |"
            rule = rule "--:|"
        }
    }
    print line "\n" rule
    for (c = 1; c in cases; c++) {
        split(cases[c], words, " ")
        line = "| " gensub("_", "-", 1, words[1]) ", " words[2] suffix[words[3]] " |"
        for (s = 1; s in systems; s++) {
            if (systems[s] in cell[family][cases[1]])
                line = line " " (systems[s] in cell[family][cases[c]] ? cell[family][cases[c]][systems[s]] : "-") " |"
        }
        print line
    }
    print ""
}

function judge(family, what, target, measured, is_met) {
    printf "| %s | %s | %s | %s | %s |\n", family, what, target, measured, is_met ? "met" : "**missed**"
    missed += !is_met
}

function judge_gap(family, fault,    idle, loaded) {
    idle = gap[family][fault]["idle"]
    loaded = gap[family][fault]["loaded"]
    judge(family, fault " gap, loaded against idle", "at most 1.5 x",
        sprintf("%.2f x (%.2f s, %.2f s)", loaded / idle, loaded, idle), loaded <= 1.5 * idle)
}

function judge_lead(family, rival, what,    own, other) {
    if (!(family in rate))
        return
    own = rate[family][target_case]["baton"]
    other = rate[family][target_case][rival]
    judge(family, "throughput against " what, "110 %", sprintf("%.0f %% (%.0f, %.0f)", 100 * own / other, own, other), own >= 1.1 * other)
}

function print_targets(family) {
    judge(family, "throughput against the hand-tuned pair", "95 %",
        sprintf("%.1f %% (quartiles %s)", share[family], quartiles[family]), share[family] >= 95)
    judge(family, "backlog under sustained load", "under 1 s",
        sprintf("%.2f s at most, %.2f s at the end", worst_backlog[family], last_backlog[family]), worst_backlog[family] < 1)
    judge_gap(family, "failover")
    judge_gap(family, "switchover")
}

function rate_or_nothing(family, name) {
    return family in rate && name in rate[family][target_case] ? rate[family][target_case][name] : "NaN"
}

END {
    for (f = 1; f in families; f++) {
        if (families[f] in rate)
            print_table(families[f])
    }
    print "| server | 16 threads, write-only | target | measured | |\n|---|---|---|---|---|"
    judge_lead("MariaDB", "galera-equal", "Galera with a binary log and TLS")
    judge_lead("MySQL 8.4", "previous", "the settings of 1.1.0")
    for (f = 1; f in families; f++) {
        if (families[f] in share)
            print_targets(families[f])
    }
    for (s = 1; s in systems; s++)
        print names[s] "\t" rate_or_nothing("MariaDB", systems[s]) "\t" rate_or_nothing("MySQL", systems[s]) > chart
    exit missed > 0
}
