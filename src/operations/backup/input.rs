//! Times and GTIDs as people type them.

use std::time::Duration;

use crate::error::{Error, Result};
use crate::mysql::backup::Position;
use crate::mysql::backup::plan::Until;
use crate::ocf::env::Env;
use crate::sys::clock;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

const EXAMPLES: &str = "'2027-03-01 14:02', '14:02:30', 'yesterday 23:00 UTC' or '10 minutes ago'";

pub(super) fn minute_of_day(text: &str) -> std::result::Result<u16, String> {
    let (hour, minute) = text.trim().split_once(':').unwrap_or((text, "0"));
    match (hour.parse::<u16>(), minute.parse::<u16>()) {
        (Ok(hour @ ..24), Ok(minute @ ..60)) => Ok(60 * hour + minute),
        _ => Err("expected a time of day from 00:00 to 23:59".to_owned()),
    }
}

pub(super) fn until(text: &str) -> Result<Until> {
    let text = text.trim();
    if text.eq_ignore_ascii_case("latest") {
        return Ok(Until::Latest);
    }
    // A date would also pass for a GTID of MariaDB.
    let is_date = text.split('-').map(str::len).eq([4, 2, 2]);
    match Position::parse(text) {
        Ok(gtid) if !is_date && !gtid.is_empty() => match gtid.list.iter().count() as u64 + gtid.set.len() {
            1 => Ok(Until::Gtid(gtid)),
            _ => Err(Error::State(format!(
                "{text} names several transactions: give the one to stop before, as `baton restore --list TABLE` shows it"
            ))),
        },
        _ => time(text).map(Until::Time),
    }
}

/// Seconds since 1970. GNU date knows the spellings, the zones and daylight saving time.
pub(super) fn time(text: &str) -> Result<i64> {
    let text = text.trim();
    if text.eq_ignore_ascii_case("now") {
        // What committed in this second belongs to it.
        return Ok(clock::unix_seconds() + 1);
    }
    let unclear = || {
        Error::State(format!(
            "'{text}' is not a time that baton understands: write it like {EXAMPLES}"
        ))
    };
    // In 03/01/2027, the month is first or second, depending on the country.
    let is_ambiguous = |word: &str| word.split_once('/').is_some_and(|(first, _)| first.len() <= 2);
    if text.is_empty() || text.split_whitespace().any(is_ambiguous) {
        return Err(unclear());
    }
    let mut date = Command::new("date").args([format!("--date={text}"), "+%s".to_owned()]);
    if let Some(zone) = Env::from_process().get("TZ") {
        date = date.variable("TZ", zone);
    }
    let printed = date.run(Deadline::after(Duration::from_secs(10)))?.stdout;
    printed.trim().parse().map_err(|_| unclear())
}

/// The same for another node, whose clock and zone may differ.
pub(super) fn as_argument(until: &Until) -> String {
    match until {
        Until::Time(time) => format!("@{time}"),
        Until::Gtid(gtid) => gtid.to_string(),
        Until::Latest => "latest".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_gtids_are_told_apart() {
        let uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
        for text in [
            "2027-03-01T13:02:00Z",
            " 2027-03-01 14:02 +01:00",
            "1 Mar 2027 2:02pm CET",
            "@1803906120",
        ] {
            assert_eq!(until(text).unwrap(), Until::Time(1_803_906_120), "{text}");
        }
        assert!(matches!(until("2027-03-01").unwrap(), Until::Time(_)));
        assert!(matches!(until("10 minutes ago").unwrap(), Until::Time(time) if time < clock::unix_seconds() - 590));
        for text in ["0-1-5", &format!("{uuid}:7"), "LATEST", "@5"] {
            assert_eq!(as_argument(&until(text).unwrap()), text.to_lowercase());
        }
        for text in [
            "",
            "03/01/2027 14:02",
            "2027-02-30",
            "soon",
            "0-1-5,1-1-2",
            &format!("{uuid}:1-7"),
        ] {
            assert!(until(text).is_err(), "{text}");
        }
        assert_eq!(
            ["2:30", "23", "24:00"].map(|it| minute_of_day(it).ok()),
            [Some(150), Some(1380), None]
        );
    }
}
