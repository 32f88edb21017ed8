//! Part of `make bench`: a backup and a restore stream their data.

use super::*;

/// Runs a command, and prints the most memory in kB that any process of baton has used meanwhile.
const PEAK: &str = r#"python3 - "$@" <<'END'
import glob, subprocess, sys, time
names = ("baton", "exe")
command, peak = subprocess.Popen(sys.argv[1:], stdout=sys.stderr), 0
while command.poll() is None:
    for path in glob.glob("/proc/[0-9]*/status"):
        try:
            fields = dict(line.split(":", 1) for line in open(path))
            if fields["Name"].strip() in names:
                peak = max(peak, int(fields["VmHWM"].split()[0]))
        except (OSError, KeyError):
            pass
    time.sleep(0.2)
print(peak)
sys.exit(command.returncode)
END"#;

/// The seconds and the peak memory of a backup of this much data, and of a restore that also replays a copy of it.
fn measure(nodes: &Nodes, megabytes: u32) -> [f64; 4] {
    let timed = |command: &str| {
        let began = Instant::now();
        let peak = nodes.run_on("n2", &format!("set -- {command}; {PEAK}"));
        (began.elapsed().as_secs_f64(), peak.trim().parse::<f64>().unwrap())
    };
    let caught_up = |table: &str| {
        let count = format!("{} -Ne 'SELECT COUNT(*) FROM app.{table}'", nodes.lab.family().client());
        nodes.until("n2", &format!("{count} | grep -x {megabytes}000 && baton status"));
    };
    let row = "INSERT INTO app.large SELECT %g * 1000 + n, RANDOM_BYTES(1000) FROM app.numbers;";
    nodes.sql(
        "n1",
        "CREATE TABLE app.large (id INT PRIMARY KEY, contents BLOB); CREATE TABLE app.copy LIKE app.large",
    );
    nodes.run_on_n1(&format!(
        "seq --format '{row}' {megabytes} | {}",
        nodes.lab.family().client()
    ));
    caught_up("large");
    let backup = timed("baton backup now");
    nodes.sql("n1", "INSERT INTO app.copy SELECT * FROM app.large");
    caught_up("copy");
    let restore = timed("baton restore --until now");
    nodes.run_on("n2", "baton restore --remove");
    nodes.sql("n1", "DROP TABLE app.large, app.copy");
    eprintln!("{megabytes} MB: backup {backup:.1?}, restore {restore:.1?} (seconds, kB)");
    [backup.0, restore.0, backup.1, restore.1]
}

#[test]
#[ignore = "a measurement"]
fn ten_times_the_data_costs_a_backup_and_a_restore_no_more_memory() {
    let nodes = &Nodes::start(2, Flavour::Trixie);
    nodes.sql("n1", &schema());
    nodes.sql(
        "n1",
        "USE app; CREATE TABLE numbers (n INT PRIMARY KEY) SELECT seq AS n FROM seq_0_to_999",
    );
    nodes.run_on_n1(&format!("{} && baton backup setup /var/backups/baton", nodes.setup(2)));
    let (small, large) = (measure(nodes, 50), measure(nodes, 500));
    for (index, bound) in [12.0, 12.0, 1.25, 1.25].into_iter().enumerate() {
        assert!(large[index] <= bound * small[index], "{small:?} {large:?}");
    }
}
