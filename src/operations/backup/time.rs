//! Times as people type them. GNU `date` knows the calendar, but misreads durations and zones, so those are taken out first.

use std::path::Path;
use std::time::Duration;

use crate::error::{Error, Result};
use crate::ocf::env::Env;
use crate::sys::clock;
use crate::sys::command::Command;
use crate::sys::deadline::Deadline;

const EXAMPLES: &str = "'2027-03-01 14:02', '14:02:30 Europe/Berlin', 'yesterday 23:00 UTC' or '10 minutes ago'";
const DAY: i64 = 24 * 3600;
const UNITS: [(&str, i64); 5] = [
    ("s sec secs second seconds", 1),
    ("m min mins minute minutes", 60),
    ("h hr hrs hour hours", 3600),
    ("d day days", DAY),
    ("w week weeks", 7 * DAY),
];
/// Each of these abbreviations stands for several zones.
const AMBIGUOUS_ZONES: [&str; 6] = ["AST", "BST", "CST", "GST", "IST", "SST"];

/// A time, split into what `date` reads and what is added to that.
#[derive(Default)]
struct Parts {
    base: String,
    zone: Option<String>,
    /// A calendar day may have 23 or 25 hours.
    days: i64,
    seconds: i64,
}

/// Seconds since 1970.
pub(super) fn parse(text: &str) -> Result<i64> {
    let text = text.trim();
    if text.eq_ignore_ascii_case("now") {
        // What committed in this second belongs to it.
        return Ok(clock::unix_seconds() + 1);
    }
    if let Some(time) = of_backup(text) {
        return Ok(time);
    }
    let unclear = || {
        Error::State(format!(
            "'{text}' is not a time that baton understands: write it like {EXAMPLES}"
        ))
    };
    let ambiguous = |why: &str| {
        Error::State(format!(
            "'{text}' is ambiguous, because {why}: give its offset from UTC, such as +01:00"
        ))
    };
    let parts = split(text).ok_or_else(unclear)?;
    let zone = parts.zone.or(Env::from_process().get("TZ").map(str::to_owned));
    let show = |time: i64, format: &str| date(&format!("@{time}"), format, zone.as_deref());
    let base = match parts.days {
        0 if parts.base.is_empty() => "now".to_owned(),
        0 => parts.base.clone(),
        days => format!("{days} days {}", parts.base),
    };
    let time: i64 = date(&base, "%s", zone.as_deref())?.parse().map_err(|_| unclear())?;
    for word in parts.base.to_uppercase().split(|c: char| !c.is_alphabetic()) {
        if AMBIGUOUS_ZONES.contains(&word) && show(time, "%Z")? != word {
            return Err(ambiguous(&format!("several zones are called {word}")));
        }
    }
    let wall_clock = show(time, "%F %T")?;
    let occurs_twice = wall_clock == show(time - 3600, "%F %T")? || wall_clock == show(time + 3600, "%F %T")?;
    // A text that accepts a zone has none of its own.
    if occurs_twice && base.contains(':') && !date(&format!("{base} UTC"), "%s", Some("XXX-3"))?.is_empty() {
        return Err(ambiguous("the clocks were set back in that hour"));
    }
    Ok(time + parts.seconds)
}

/// The time in the name of a backup, such as `20270301T130200Z`, or in its path.
pub(super) fn of_backup(text: &str) -> Option<i64> {
    let name = Path::new(text.trim()).file_name()?.to_str()?;
    let [year, month, day_and_hour, minute, rest] =
        [0..4, 4..6, 6..11, 11..13, 13..name.len()].map(|part| name.get(part));
    clock::unix_seconds_of(&format!("{}-{}-{}:{}:{}", year?, month?, day_and_hour?, minute?, rest?))
}

/// Empty if `date` does not understand the text.
fn date(text: &str, format: &str, zone: Option<&str>) -> Result<String> {
    let mut date = Command::new("date").args([format!("--date={text}"), format!("+{format}")]);
    if let Some(zone) = zone {
        date = date.variable("TZ", zone);
    }
    Ok(date
        .run(Deadline::after(Duration::from_secs(10)))?
        .stdout
        .trim()
        .to_owned())
}

fn split(text: &str) -> Option<Parts> {
    let (mut parts, mut rest, mut has_direction) = (Parts::default(), text, true);
    while let Some(next) = rest.chars().next() {
        let is_word_start = parts.base.is_empty() || parts.base.ends_with(' ') || "+-".contains(next);
        if is_word_start && let Some((sign, terms, after)) = duration(rest) {
            has_direction &= sign.is_some();
            for (count, unit) in terms {
                parts.days += sign.unwrap_or(-1) * count * (unit / DAY);
                parts.seconds += sign.unwrap_or(-1) * count * (unit % DAY);
            }
            rest = after;
        } else {
            parts.base.push(next);
            rest = &rest[next.len_utf8()..];
        }
    }
    let is_zone = |word: &&str| {
        word.starts_with(char::is_alphabetic)
            && word.contains('/')
            && Path::new("/usr/share/zoneinfo").join(word).is_file()
    };
    parts.zone = parts.base.split_whitespace().find(is_zone).map(str::to_owned);
    parts.base = Vec::from_iter(parts.base.split_whitespace().filter(|word| !is_zone(word))).join(" ");
    // A duration by itself can only mean the past. In `yesterday 14h`, it is not even a duration.
    let is_clear = if parts.base.is_empty() {
        parts.days != 0 || parts.seconds != 0
    } else {
        has_direction && !is_misread(&parts.base)
    };
    is_clear.then_some(parts)
}

/// A number, and the seconds of its unit.
type Term = (i64, i64);

/// Reads `- 5 minutes` or `3h 30m ago`. Returns its sign if it has one, its terms, and the rest of the text.
fn duration(text: &str) -> Option<(Option<i64>, Vec<Term>, &str)> {
    let (mut sign, mut rest) = match text.split_at_checked(1) {
        Some(("-", rest)) => (Some(-1), rest),
        Some(("+", rest)) => (Some(1), rest),
        _ => (None, text),
    };
    let mut terms = Vec::new();
    while let Some((term, after)) = term(rest.trim_start_matches([' ', ',']).trim_start_matches("and ")) {
        terms.push(term);
        rest = after;
    }
    if let Some((word, after)) = rest.trim_start().split_at_checked(3)
        && word.eq_ignore_ascii_case("ago")
    {
        (sign, rest) = (Some(-1), after);
    }
    (!terms.is_empty()).then_some((sign, terms, rest))
}

fn term(text: &str) -> Option<(Term, &str)> {
    let after_number = text.trim_start_matches(|c: char| c.is_ascii_digit());
    let count: u32 = text.strip_suffix(after_number)?.parse().ok()?;
    let rest = after_number.trim_start().trim_start_matches(char::is_alphabetic);
    let name = after_number.strip_suffix(rest)?.trim().to_lowercase();
    let (_, seconds) = UNITS.iter().find(|(names, _)| names.split(' ').any(|it| it == name))?;
    Some(((count.into(), *seconds), rest))
}

/// Whether `date` would read something else than a person means.
fn is_misread(base: &str) -> bool {
    let base = base.to_lowercase().replace(".m.", "m");
    // A single letter is a military zone, and a short number an hour.
    let has_letter = base
        .split(|c: char| !c.is_alphabetic())
        .any(|word| word.len() == 1 && word != "t" && word != "z");
    let is_number = base.len() <= 3 && base.parse::<i32>().is_ok();
    // In 03/01/2027, the month is first or second, depending on the country. Parentheses hide a zone.
    let is_short_date = |word: &str| word.split_once('/').is_some_and(|(first, _)| first.len() <= 2);
    has_letter || is_number || base.contains('(') || base.split(' ').any(is_short_date)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_has_many_spellings() {
        for text in [
            "2027-03-01T13:02:00Z",
            " 2027-03-01 14:02 +01:00",
            "1 Mar 2027 2:02pm CET",
            "@1803906120",
            "2027-03-01 14:02 Europe/Berlin",
            "2027-03-01 14:07 Europe/Berlin - 5 minutes",
            "2027-03-01 15:02 -1 hour Europe/Berlin",
            "2027-03-03 13:02 UTC -2d",
            "/var/backups/baton/db/n2/backups/20270301T130200Z/",
        ] {
            assert_eq!(parse(text).unwrap(), 1_803_906_120, "{text}");
        }
        assert!(parse("2026-10-25 02:30 +01:00 Europe/Berlin").is_ok());
    }

    #[test]
    fn a_duration_counts_back_from_now() {
        for (text, minutes) in [
            ("3h", 180),
            ("3h ago", 180),
            ("2d Etc/UTC", 2880),
            ("3 hours 30 minutes ago", 210),
            ("now-1h5m", 65),
        ] {
            let before = clock::unix_seconds();
            let now = parse(text).unwrap() + 60 * minutes;
            assert!((before..=clock::unix_seconds()).contains(&now), "{text}");
        }
    }

    #[test]
    fn what_may_mean_something_else_is_refused() {
        for text in [
            "",
            "soon",
            "5",
            "14h30",
            "14:30h",
            "yesterday 14h",
            "1.5h",
            "a day ago",
            "03/01/2027 14:02",
            "2027-02-30",
            "14:02 (CET)",
            "14:02 Europe/Nowhere",
            "14:02 IST Etc/UTC",
            "2026-10-25 02:30 Europe/Berlin",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
