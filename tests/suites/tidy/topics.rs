//! The table of tests/README.md, by which the release check selects what a fix affects.

use std::process::Command;

use super::{files, holds};

fn topics(arguments: &[&str]) -> String {
    let mut command = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tools/topics"));
    let output = command.args(arguments).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().replace('\n', " ")
}

/// The quoted words in this column of the table.
fn column(number: usize) -> Vec<String> {
    let page = include_str!("../../README.md");
    let section = page.split("\n## ").find(|text| text.starts_with("From source to test"));
    let mut words = Vec::new();
    for row in section.unwrap().lines().filter(|line| line.starts_with("| `")) {
        let cell = row.split('|').nth(number).unwrap();
        words.extend(cell.split('`').skip(1).step_by(2).map(str::to_owned));
    }
    words
}

#[test]
fn every_source_directory_has_a_row_and_every_row_a_source() {
    let paths = column(1);
    let files = files();
    let mut findings = Vec::new();
    for path in &paths {
        if !files.iter().any(|file| file.path.starts_with(path)) {
            findings.push(format!("tests/README.md lists {path}, which does not exist"));
        }
    }
    for file in &files {
        let is_in_directory = file.path.starts_with("src/") && file.path.matches('/').count() > 1;
        if is_in_directory && !paths.iter().any(|path| file.path.starts_with(path)) {
            findings.push(format!("tests/README.md has no row for {}", file.path));
        }
    }
    holds(findings.into_iter());
}

#[test]
fn every_listed_topic_exists() {
    let listed = column(3);
    let mut arguments = vec!["pattern"];
    arguments.extend(listed.iter().map(String::as_str));
    assert!(topics(&arguments).contains("|::table-restored$|"));
}

#[test]
fn a_change_affects_the_topics_of_its_longest_path_and_an_unknown_one_affects_all() {
    assert_eq!(
        topics(&["of", "src/mysql/verify/mod.rs"]),
        "dual_primary servers verify "
    );
    assert_eq!(topics(&["of", "src/mysql/mod.rs"]), "all ");
    assert_eq!(topics(&["of", "vagrant/lab"]), "all ");
    assert_eq!(topics(&["of", "CHANGELOG.md"]), "");
    // slow.rs uses steps of that file too.
    let scenarios = "tests/suites/cluster/scenarios/damage.rs";
    assert_eq!(topics(&["of", scenarios]), "damage slow ");
}
