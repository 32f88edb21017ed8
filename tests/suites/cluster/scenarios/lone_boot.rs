//! One of two nodes boots without its peer. The clients pause wherever a loss is accepted, and `app.branch` has the rows at stake.

use lab::Fault::{Kill, PowerOff, PowerOn, ShutDown};
use lab::family::{PerFamily, any_family};

use super::{FENCED_NODES_REBOOT, FENCED_NODES_STAY_OFF, MARIADB, MYSQL_9, RECORD, Scenario, release, soak, test};
use crate::script::Expect::{Answers, CaughtUp, NoFailover, Nobody, Off, PrimaryOn, Prints, Says};
use crate::script::Step::{
    self, Baton, CleanUp, Cluster, Expect, Hit, Measure, Pause, Resume, Shell, Sql, Steps, Write,
};
use crate::script::Who::{self, Primary, Replica, Successor};

const ROWS: PerFamily = any_family("SELECT GROUP_CONCAT(id ORDER BY id) FROM app.branch");
const SERVES_ALONE: Step = Expect(Prints(Successor, RECORD, &[any_family("served_alone")]));
const CIB_OUTRANKS_PEER: Step = Expect(Prints(
    Successor,
    "test -e /run/baton/db.outranked && \
     cibadmin --query | grep --only-matching 'admin_epoch=.[1-9][0-9]*' | grep --file - /var/lib/pacemaker/cib/cib.xml",
    &[any_family("admin_epoch=")],
));

/// Long enough for the agent to report the startup's progress.
const DELAY_START: PerFamily = any_family(
    "echo 'DO SLEEP(3);' >/run/init.sql && printf '[mysqld]\\ninit_file=/run/init.sql\\n' >/etc/mysql/conf.d/zz-init.cnf",
);

/// Ends with the replica off and alone with rows 1 to 3, and the former primary serving by consent with row 4.
const BRANCH: Step = Steps(&[
    FENCED_NODES_STAY_OFF,
    Pause,
    Sql(Primary, any_family("CREATE TABLE app.branch (id INT PRIMARY KEY)")),
    Expect(CaughtUp(Replica)),
    Hit(Primary, PowerOff),
    Expect(PrimaryOn(Replica)),
    Sql(Replica, any_family("INSERT INTO app.branch VALUES (1), (2), (3)")),
    SERVES_ALONE,
    CIB_OUTRANKS_PEER,
    Hit(Replica, PowerOff),
    Hit(Primary, PowerOn),
    // Pacemaker is still looking for the other node.
    Expect(Prints(
        Primary,
        "pgrep pacemakerd && baton accept-loss --lost {replica}",
        &[any_family("baton confirm-off {replica}"), any_family("exit status 1")],
    )),
    Expect(Prints(
        Primary,
        "baton status",
        &[
            any_family("also needs `baton accept-loss`"),
            any_family("baton confirm-off {replica}"),
        ],
    )),
    Shell(Primary, DELAY_START),
    Baton(
        Primary,
        "confirm-off {replica} --yes | grep 'permanently lost: baton accept-loss'",
    ),
    Shell(Primary, any_family("rm /run/init.sql /etc/mysql/conf.d/zz-init.cnf")),
    Expect(Nobody(3)),
    Expect(Prints(
        Primary,
        "baton status",
        &[any_family(
            "impossible: {primary} cannot be promoted: it has booted alone",
        )],
    )),
    Baton(Primary, "accept-loss --lost {replica}"),
    Expect(PrimaryOn(Primary)),
    Expect(Prints(
        Primary,
        "baton history 1 --json",
        &[any_family("booted without {replica}"), any_family("\"proven\": false")],
    )),
    Sql(Primary, any_family("INSERT INTO app.branch VALUES (4)")),
]);

const fn returns_and_keeps_its_rows(node: Who) -> [Step; 6] {
    const REFUSAL: &[PerFamily] = &[any_family("it may have the only copy")];
    [
        Hit(node, PowerOn),
        Expect(Says(node, any_family("quarantined: the history has branched"))),
        Expect(Prints(node, "journalctl --unit baton-maintenance --lines 3", REFUSAL)),
        Expect(NoFailover(2)),
        Expect(Answers(Primary, ROWS, "4")),
        Expect(Answers(Replica, ROWS, "1,2,3")),
    ]
}

const TIDY_UP: Step = Steps(&[Sql(Successor, any_family("DROP TABLE app.branch")), FENCED_NODES_REBOOT]);

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "pair-boots-alone",
        story: "a former primary boots alone, and serves only by consent; its peer returns and keeps its newer rows",
        runs: &[test(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 3,
        script: &[
            BRANCH,
            SERVES_ALONE,
            // The survivor's proven promotion must not make the other branch's rows count as uncommitted.
            Hit(Primary, ShutDown),
            Hit(Primary, PowerOn),
            Expect(PrimaryOn(Primary)),
            Measure,
            Resume,
            Steps(&returns_and_keeps_its_rows(Replica)),
            CleanUp,
            Baton(Replica, "rebuild {replica} --yes --discard-old"),
            TIDY_UP,
        ],
    },
    Scenario {
        name: "pair-other-branch-has-newer-cib",
        story: "both nodes have served alone, and Pacemaker adopts the CIB of the one that returns: the other remains the primary",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 15,
        script: &[
            BRANCH,
            CIB_OUTRANKS_PEER,
            Cluster(
                "now=$(cibadmin --query | sed -n '1s/.*admin_epoch=.\\([0-9]*\\).*/\\1/p') && \
                 cibadmin --modify --xml-text \"<cib admin_epoch='$((now + 9000))'/>\"",
            ),
            Hit(Primary, Kill),
            Expect(PrimaryOn(Primary)),
            CIB_OUTRANKS_PEER,
            Hit(Primary, PowerOff),
            Hit(Replica, PowerOn),
            Expect(PrimaryOn(Replica)),
            Measure,
            Resume,
            Steps(&returns_and_keeps_its_rows(Primary)),
            Expect(Prints(
                Replica,
                "crm_attribute --name baton-db-epoch --query --quiet",
                &[any_family("last_of_other_branch")],
            )),
            CleanUp,
            Baton(Primary, "rebuild {primary} --yes --discard-old"),
            TIDY_UP,
        ],
    },
    Scenario {
        name: "pair-survivor-was-deregistered",
        story: "a survivor resumes alone after its peer has served by consent: both keep their rows, and history claims no proof",
        runs: &[release(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 5,
        script: &[
            BRANCH,
            Hit(Primary, PowerOff),
            Hit(Replica, PowerOn),
            Expect(PrimaryOn(Replica)),
            CIB_OUTRANKS_PEER,
            Measure,
            Resume,
            Steps(&returns_and_keeps_its_rows(Primary)),
            Expect(Prints(
                Replica,
                "baton history 1",
                &[
                    any_family("without the commits of {primary}"),
                    any_family("may have been lost"),
                ],
            )),
            CleanUp,
            Baton(Primary, "rebuild {primary} --yes --discard-old"),
            TIDY_UP,
        ],
    },
    Scenario {
        name: "pair-survivor-loses-power",
        story: "the replica stays off, and the primary loses power under load: it serves again without a command",
        runs: &[soak(MARIADB, 2), release(MYSQL_9, 2)],
        bound: 60,
        script: &[
            FENCED_NODES_STAY_OFF,
            Hit(Replica, PowerOff),
            Expect(Off(Replica)),
            SERVES_ALONE,
            Expect(PrimaryOn(Primary)),
            Write(1),
            Hit(Primary, PowerOff),
            Measure,
            Hit(Primary, PowerOn),
            Expect(PrimaryOn(Primary)),
            Expect(Prints(
                Primary,
                "baton history 1 --json",
                &[any_family("\"proven\": true")],
            )),
            CleanUp,
            FENCED_NODES_REBOOT,
            Hit(Replica, PowerOn),
        ],
    },
    Scenario {
        name: "pair-survivor-has-broken-peer",
        story: "the survivor reboots while its peer is on, but outside the cluster: it serves after the command that status names",
        runs: &[release(MARIADB, 2), soak(MYSQL_9, 2)],
        bound: 90,
        script: &[
            Shell(Replica, any_family("systemctl disable corosync pacemaker")),
            Hit(Replica, PowerOff),
            SERVES_ALONE,
            Hit(Primary, PowerOff),
            Measure,
            Hit(Primary, PowerOn),
            Expect(Prints(
                Primary,
                "journalctl --unit baton-maintenance --lines 3",
                &[
                    any_family("reports it as powered on"),
                    any_family("stonith_admin --fence {replica}"),
                ],
            )),
            Expect(Prints(
                Primary,
                "baton status --json",
                &[
                    any_family("it may be serving"),
                    any_family("stonith_admin --fence {replica}"),
                ],
            )),
            Expect(Nobody(3)),
            Shell(Primary, any_family("stonith_admin --fence {replica}")),
            Expect(PrimaryOn(Primary)),
            Expect(Prints(
                Primary,
                "baton history 1 --json",
                &[any_family("\"proven\": true")],
            )),
            CleanUp,
            Hit(Replica, PowerOn),
            Expect(Prints(
                Replica,
                "systemctl enable --now corosync pacemaker",
                &[any_family("exit status 0")],
            )),
        ],
    },
];
