//! What each refusal means, and when to come again.

use super::*;
use crate::cloud::{digitalocean, hetzner};

fn client(conventions: &'static Conventions) -> Client {
    Client {
        conventions,
        server: Server::unix(Path::new("/nowhere")),
        authorization: String::new(),
    }
}

fn response(status: u16, headers: &[(&str, &str)], body: &str) -> Response {
    Response {
        status,
        headers: headers
            .iter()
            .map(|(n, v)| ((*n).to_owned(), (*v).to_owned()))
            .collect(),
        body: body.as_bytes().to_vec(),
    }
}

const PENDING: &str = r#"{"id":"unprocessable_entity","message":"Droplet already has a pending event."}"#;
const LOCKED: &str = r#"{"error":{"code":"locked","message":"server is locked","details":null}}"#;

fn word(failure: &Failure) -> &'static str {
    match failure {
        Failure::Later(..) => "later",
        Failure::Missing(_) => "missing",
        Failure::Final(_) => "final",
    }
}

#[test]
fn every_refusal_is_final_or_passes_or_says_that_nothing_is_there() {
    let clouds = [&digitalocean::CONVENTIONS, &hetzner::CONVENTIONS];
    let table = [
        (400, "", "final"),
        (401, "", "final"),
        (403, "", "final"),
        (404, "", "missing"),
        (409, "", "later"),
        (
            422,
            r#"{"id":"unprocessable_entity","message":"droplet_id is invalid"}"#,
            "final",
        ),
        (
            422,
            r#"{"error":{"code":"invalid_input","message":"no such server"}}"#,
            "final",
        ),
        (423, LOCKED, "later"),
        (429, "", "later"),
        (500, "", "later"),
        (503, "<html>", "later"),
        (302, "", "final"),
    ];
    for cloud in clouds {
        for (status, body, expected) in table {
            let failure = client(cloud).failure("x", "", &response(status, &[], body));
            assert_eq!(word(&failure), expected, "{} {status} {body}", cloud.name);
        }
    }
    let pending = client(clouds[0]).failure("x", "", &response(422, &[], PENDING));
    assert_eq!(word(&pending), "later");
    assert!(Error::from(pending).to_string().contains("pending event"));
    let locked = client(clouds[1]).failure("x", "", &response(422, &[], LOCKED));
    assert_eq!(word(&locked), "later");
}

#[test]
fn a_token_that_is_refused_is_a_matter_of_permission() {
    let failure = client(&digitalocean::CONVENTIONS).failure("asking", "the scope x", &response(401, &[], ""));
    let error = Error::from(failure);
    assert!(
        matches!(error, Error::NoPermission { .. }) && error.to_string().contains("needs the scope x"),
        "{error}"
    );
}

#[test]
fn too_many_requests_are_repeated_when_the_cloud_says() {
    let wait = |headers: &[(&str, &str)]| wait(&response(429, headers, "")).as_secs();
    assert_eq!(wait(&[("retry-after", "7")]), 7);
    // That is when the whole allowance of an hour is back.
    assert_eq!(wait(&[("ratelimit-reset", "4000000000")]), 1);
    assert_eq!(wait(&[("retry-after", "soon")]), 1);
    assert_eq!(wait(&[("retry-after", "18446744073709551615")]), 3600);
    assert_eq!(wait(&[]), 1);
}

#[test]
fn a_token_never_goes_over_an_open_line() {
    let directory = tempfile::tempdir().unwrap();
    let token = directory.path().join("token");
    std::fs::write(&token, "s3cret\n").unwrap();
    std::fs::set_permissions(&token, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
    let open = |url| {
        let access = Access {
            token_file: Some(&token),
            url: Some(url),
            ..Access::default()
        };
        Client::with_token(&hetzner::CONVENTIONS, &access).map(|client| client.authorization)
    };
    assert_eq!(open("http://127.0.0.1:1").unwrap(), "Bearer s3cret");
    let error = open("http://192.0.2.1/v1").unwrap_err().to_string();
    assert!(error.contains("api_url") && !error.contains("s3cret"), "{error}");
    let without = Access::default();
    assert!(
        Client::with_token(&hetzner::CONVENTIONS, &without)
            .map(|_| ())
            .unwrap_err()
            .to_string()
            .contains("token_file")
    );
}

#[test]
fn a_list_without_an_end_is_an_error() {
    assert_eq!(pages(|page| Ok((vec![page], page < 3))).unwrap(), [1, 2, 3]);
    assert_eq!(word(&pages(|page| Ok((vec![page], true))).unwrap_err()), "final");
}

#[test]
fn only_a_clouds_own_word_means_off() {
    for (power, off, on) in [
        (
            digitalocean::power as fn(&str) -> Option<Power>,
            &["off", "archive"][..],
            &["new", "active"][..],
        ),
        (
            hetzner::power,
            &["off"],
            &["running", "starting", "stopping", "migrating"],
        ),
    ] {
        off.iter()
            .for_each(|word| assert_eq!(power(word), Some(Power::Off), "{word}"));
        on.iter()
            .for_each(|word| assert_eq!(power(word), Some(Power::On), "{word}"));
        for word in ["", "Off", "OFF", "unknown", "stopped"] {
            assert_eq!(power(word), None, "{word}");
        }
    }
}

#[test]
fn hetzners_error_code_decides_what_is_retried() {
    for (status, code, expected) in [
        (403, "maintenance", "later"),
        (412, "resource_unavailable", "later"),
        (403, "forbidden", "final"),
        (401, "token_readonly", "final"),
    ] {
        let body = serde_json::json!({ "error": { "code": code, "message": "text" } }).to_string();
        let failure = client(&hetzner::CONVENTIONS).failure("x", "", &response(status, &[], &body));
        assert_eq!(word(&failure), expected, "{code}");
    }
}

#[test]
fn a_throttled_or_unanswered_permission_check_is_repeated() {
    for (status, body, expected) in [
        (429, "", Err("later")),
        (403, "", Err("final")),
        (404, "", Ok(())),
        (422, "", Ok(())),
        (422, PENDING, Ok(())),
    ] {
        let failure = client(&digitalocean::CONVENTIONS).failure("x", "", &response(status, &[], body));
        let result = permitted(failure).map_err(|failure| word(&failure));
        assert_eq!(result, expected, "{status} {body}");
    }
    let timeout = Deadline::after(Duration::ZERO).timeout("a response");
    assert!(permitted(Failure::Later(Duration::ZERO, timeout)).is_err());
}
