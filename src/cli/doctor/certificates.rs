//! Server certificates that expire soon. Replicas and clients that verify them can then no longer connect.

use super::finding::Finding;
use crate::cluster::configuration::Resource;
use crate::mysql::admin::inspect::Examination;
use crate::setup::CA_FILE;

const DAY: i64 = 24 * 60 * 60;
const WARNING_DAYS: i64 = 60;

pub(super) fn check(resource: &Resource, server: &Examination) -> Option<Finding> {
    let expiry = server.certificate.as_ref()?;
    if expiry.seconds_left > WARNING_DAYS * DAY {
        return None;
    }
    let when = match expiry.seconds_left {
        ..0 => "has expired".to_owned(),
        0..DAY => "expires within a day".to_owned(),
        seconds => format!("expires within {} days", seconds / DAY + 1),
    };
    let text = format!(
        "the server's TLS certificate {when} ({}): replicas and clients that verify it cannot connect after that date",
        expiry.date
    );
    let ca = resource.parameters.get("replication_ssl_ca");
    let finding = if ca.is_some_and(|ca| ca == CA_FILE) {
        Finding::degraded(text).next("baton renew-certificates")
    } else {
        let text = format!("{text}. Replace the files named by ssl_cert and ssl_key, then:");
        Finding::degraded(text).next(format!("baton restart {}", server.node))
    };
    Some(finding.on(&server.node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mysql::admin::inspect::Expiry;

    fn finding(ca: &str, seconds_left: i64) -> Option<(String, String)> {
        let mut resource = Resource::default();
        resource
            .parameters
            .insert("replication_ssl_ca".to_owned(), ca.to_owned());
        let date = "Jan  5 13:04:24 2027 GMT".to_owned();
        let server = Examination {
            node: "n2".to_owned(),
            certificate: Some(Expiry { date, seconds_left }),
            ..Examination::default()
        };
        check(&resource, &server).map(|finding| (finding.trouble.problem, finding.trouble.next.unwrap()))
    }

    #[test]
    fn a_certificate_is_reported_from_sixty_days_before_it_expires() {
        assert_eq!(finding(CA_FILE, 60 * DAY + 1), None);
        for (seconds, words) in [
            (60 * DAY - 1, "within 60 days"),
            (5, "within a day"),
            (-5, "has expired"),
        ] {
            let (problem, next) = finding(CA_FILE, seconds).unwrap();
            assert!(problem.contains(words), "{problem}");
            assert_eq!(next, "baton renew-certificates");
        }
        assert_eq!(finding("/etc/ssl/company.pem", DAY).unwrap().1, "baton restart n2");
    }
}
