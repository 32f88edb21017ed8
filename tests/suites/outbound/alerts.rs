//! `baton alerts test` and the observer, with stand-ins for Pacemaker's tools.

use std::fs::File;
use std::process::Command;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use support::cloud_api::{Asked, Fake, Reply, World};
use support::server::SOON;
use support::{Ended, ROOT, binary, write};

use crate::site::{Daemon, INSIDE, OUTSIDE, PASSWORD, PROXY, PROXY_FILE, Site, assert_says, shell};

const TOOLS: &str = "/run/cluster/sbin/working@n1";
const CIB: &str = r#"<cib><configuration><nodes><node id="1" uname="n1"/></nodes><resources><clone id="db-clone">
    <meta_attributes><nvpair name="promotable" value="true"/></meta_attributes>
    <primitive id="db" class="ocf" provider="baton" type="mysql"><instance_attributes>
    <nvpair name="datadir" value="/run/db"/><nvpair name="socket" value="/run/db/socket"/>
    </instance_attributes></primitive></clone></resources></configuration></cib>"#;

/// Responds as the service that the path begins with, and logs what it accepts.
fn chat(world: &mut World, asked: &Asked) -> Reply {
    let service = asked.parts()[0];
    let body = &asked.body;
    let (is_valid, success) = match service {
        "teams" => (body["attachments"][0]["content"]["type"] == "AdaptiveCard", 202),
        "google-chat" => (body.as_object().unwrap().keys().eq(["text"]), 200),
        "discord" => (body["content"].is_string() && asked.query == "wait=true", 200),
        _ => (body["text"].is_string(), 204),
    };
    if !is_valid || body.to_string().contains("Refused") {
        return Reply::json(400, &json!({ "error": asked.path }));
    }
    world.log.push(format!("accepted by {service}: {body}"));
    Reply::json(success, &json!({}))
}

fn accepted(fake: &Fake, service: &str) -> Vec<String> {
    let start = format!("accepted by {service}: ");
    let world = fake.world();
    world
        .log
        .iter()
        .filter_map(|line| line.strip_prefix(&start))
        .map(str::to_owned)
        .collect()
}

fn configure(receivers: &[Value], proxy: Option<&str>) {
    let config = json!({ "receivers": receivers, "delay_seconds": 3600, "proxy": proxy, "no_proxy": [INSIDE] });
    write("/etc/baton/alerts.json", &config.to_string(), 0o600);
    shell(&format!(
        "mkdir -p {TOOLS}; cp '{ROOT}'/tests/harness/stubs/* {TOOLS}; echo db >/run/cluster/resource"
    ))
    .expect(0);
    write(format!("{TOOLS}/cib.xml"), CIB, 0o644);
}

fn baton(arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    // The observer's service would not have such a variable, so the test command must not use it either.
    command
        .args(arguments)
        .env("HA_SBIN_DIR", TOOLS)
        .env("https_proxy", PROXY);
    command
}

fn send_test_alert() -> Ended {
    support::run(baton(&["alerts", "test"]))
}

#[test]
fn each_chat_service_gets_its_format_through_the_proxy() {
    let mut site = Site::enter(true);
    let fake = Fake::new();
    let secure = site.serve(&fake, "https", OUTSIDE, chat);
    let urls = [
        format!("{secure}/teams/s3cret#format=teams"),
        format!("{secure}/google-chat/s3cret#format=google-chat"),
        format!("{secure}/discord/s3cret#format=discord"),
        site.serve(&fake, "http", OUTSIDE, chat) + "/plain",
        site.serve(&fake, "https", INSIDE, chat) + "/inside",
    ];
    let receivers = urls.map(|url| json!({ "webhook": url }));
    let proxy = std::fs::read_to_string(PROXY_FILE).unwrap();

    configure(&receivers, None);
    assert_says(&send_test_alert().expect(1), "looking up outside.example");
    configure(&receivers, Some(&proxy.replace(PASSWORD, "wrong-s3cret")));
    assert_says(&send_test_alert().expect(1), "check the proxy's user name and password");
    configure(&receivers, Some(PROXY));
    assert_says(&send_test_alert().expect(1), "proxy server responded 407");

    configure(&receivers, Some(&proxy));
    let ended = send_test_alert().expect(0);
    assert_says(&ended, &format!("(Teams) through the proxy {PROXY} A workflow accepts"));
    for service in ["teams", "google-chat", "discord", "plain"] {
        let messages = accepted(&fake, service);
        assert!(
            messages.len() == 1 && messages[0].contains("Test alert from n1"),
            "{messages:?}"
        );
    }
    assert_eq!(accepted(&fake, "inside").len(), 4);
    let log = site.proxy_log();
    assert!(
        log.contains("CONNECT outside.example") && !log.contains(INSIDE) && !log.contains("s3cret"),
        "{log}"
    );

    site.proxy = None;
    assert_says(
        &send_test_alert().expect(1),
        "cannot reach the proxy: server at proxy.example:3128",
    );
}

#[test]
fn the_ca_bundle_is_found_where_enterprise_linux_10_has_it() {
    let site = Site::enter(false);
    let fake = Fake::new();
    let url = site.serve(&fake, "https", INSIDE, chat) + "/inside";
    configure(&[json!({ "webhook": url })], None);
    shell("mv /etc/ssl/certs/ca-certificates.crt /run").expect(0);
    assert_says(&send_test_alert().expect(1), "install ca-certificates");

    shell("install -D /run/ca-certificates.crt /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem").expect(0);
    send_test_alert().expect(0);
    assert_eq!(accepted(&fake, "inside").len(), 1);
}

#[test]
fn a_refused_alert_holds_back_no_later_one() {
    let site = Site::enter(true);
    let fake = Fake::new();
    let script = "#!/bin/sh\n[ \"$CRM_alert_desc\" != Refused ] && echo \"$CRM_alert_desc\" >>/run/paged\n";
    write("/etc/baton/page", script, 0o700);
    // As text, because a receiver's ID is the digest of it.
    let receivers = [
        format!(
            r#"{{"webhook":"{}/hook/s3cret"}}"#,
            site.serve(&fake, "https", OUTSIDE, chat)
        ),
        r#"{"program":{"path":"/etc/baton/page","arguments":[]}}"#.to_owned(),
    ];
    let ids = receivers.each_ref().map(|text| hex::encode(&Sha256::digest(text)[..6]));
    let proxy = std::fs::read_to_string(PROXY_FILE).unwrap();
    configure(
        &receivers.map(|text| serde_json::from_str(&text).unwrap()),
        Some(&proxy),
    );
    let outbox = ["First", "Refused", "Third", "Fourth"].map(|title| {
        let now = time::OffsetDateTime::now_utc().unix_timestamp();
        let alert = json!({
            "id": title, "title": title, "event": "test", "severity": "fine", "timestamp": now,
            "resource": "db", "nodes": ["n1"], "details": [], "next": [],
        });
        json!({ "alert": alert, "receivers": ids })
    });
    std::fs::create_dir("/var/lib/baton/alerts").unwrap();
    write(
        "/var/lib/baton/alerts/db.json",
        &json!({ "outbox": outbox }).to_string(),
        0o600,
    );

    let journal = File::create("/run/journal").unwrap();
    let _observer = Daemon(baton(&["observe"]).stderr(journal).spawn().unwrap());
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let only_one_is_left = || {
        let ledger: Value = serde_json::from_str(&read("/var/lib/baton/alerts/db.json")).unwrap();
        (ledger["outbox"].as_array().unwrap().len() == 1)
            .then_some(())
            .ok_or_else(|| read("/run/journal"))
    };
    support::wait::until("the later alerts", 3 * SOON, only_one_is_left).unwrap();
    let title = |body: &String| serde_json::from_str::<Value>(body).unwrap()["title"].clone();
    assert_eq!(
        Vec::from_iter(accepted(&fake, "hook").iter().map(title)),
        ["First", "Third", "Fourth"]
    );
    assert_eq!(read("/run/paged"), "First\nThird\nFourth\n");
    let journal = read("/run/journal");
    assert!(
        journal.contains("HTTP status 400 (alert \"Refused\")") && !journal.contains("s3cret"),
        "{journal}"
    );
    assert_says(
        &support::run(baton(&["alerts"])).expect(1),
        "has not received \"Refused\"",
    );

    // The observer outlives `baton alerts off` where `baton serve` needs it.
    std::fs::remove_file("/etc/baton/alerts.json").unwrap();
    let is_discarded = || {
        let ledger = read("/var/lib/baton/alerts/db.json");
        ledger.is_empty().then_some(()).ok_or(ledger)
    };
    support::wait::until("the removal of the ledger", SOON, is_discarded).unwrap();
}
