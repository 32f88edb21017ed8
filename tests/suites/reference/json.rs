//! docs/json.md, from the types that `--json` serializes and the doc comments of their fields.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::Value;

use super::{code_list, table};
use crate::alerts::alert::Alert;
use crate::cli::alerts;
use crate::cli::doctor::Diagnosis;
use crate::cli::explain::Explanation;
use crate::health::Health;
use crate::health::model::{Problem, Summary};
use crate::mysql::dual_primary::incidents::Incident;
use crate::mysql::records::history::Promotion;
use crate::operations::verify::Report;

const INTRODUCTION: &str = "# JSON output and exit codes

With `--json`, a command prints one JSON document. Later versions may add fields, but do not rename or remove any.
In field paths, `[]` stands for each element of an array. [Monitoring](monitoring.md) has examples.

A command that fails prints an object with the fields `state`, `error` and `changed`, and repeats the error on stderr.

## Exit codes

All commands use the exit codes of Nagios plugins. The JSON fields `state` and `severity` use the corresponding names.
";

#[test]
fn every_released_field_and_value_still_exists() {
    let page = page();
    let lines = include_str!("../../fixtures/released-json.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (heading, names) = line.split_once(": ").unwrap();
        let (_, rest) = page.split_once(&format!("## {heading}\n")).expect(heading);
        let section = rest.split("\n## ").next().unwrap();
        for name in names.split(' ') {
            let (field, value) = name.split_once('=').unwrap_or((name, ""));
            let value = value.replace('+', " ");
            let row = section.lines().find(|row| row.starts_with(&format!("| `{field}` |")));
            let exists = row.is_some_and(|row| value.is_empty() || row.contains(&format!("`\"{value}\"`")));
            assert!(exists, "{heading}: {name} is gone");
        }
    }
}

pub(super) fn page() -> String {
    [
        INTRODUCTION.to_owned(),
        exit_codes(),
        problems(),
        section::<crate::operations::outcome::Outcome>(
            "setup and the other commands that change something",
            "One object. The text for people goes to stderr. See [Automation](maintenance.md#automation).",
        ),
        section::<Summary>("status", "One object."),
        section::<crate::operations::backup::show::BackupList>("backup", "One object."),
        section::<Explanation>("explain", "An array with one object for each explained node."),
        section::<Promotion>("history", "An array with one object for each promotion, newest first."),
        section::<Incident>(
            "history with two primaries",
            "An array with one object for each incident, newest first.",
        ),
        section::<crate::mysql::records::repairs::Repair>(
            "history --repairs",
            "An array with one object for each automatic repair, newest first.",
        ),
        section::<crate::mysql::records::restores::Restore>(
            "history --restores",
            "An array with one object for each restore into the primary, newest first.",
        ),
        section::<Diagnosis>("doctor", "One object."),
        section::<Report>("verify", "One object."),
        section::<alerts::Report>("alerts", "One object."),
        section::<Alert>(
            "alerts, as delivered",
            "What a [webhook or program](alerts.md) receives. The field `text` has the whole message for a chat.",
        ),
    ]
    .concat()
}

fn schema<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::default().for_serialize();
    let settings = settings.with(|settings| settings.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<T>().to_value()
}

fn exit_codes() -> String {
    let row = |variant: &Value| {
        let health: Health = serde_json::from_value(variant["const"].clone()).unwrap();
        let meaning = variant["description"].as_str().unwrap().to_owned();
        [
            (health as u8).to_string(),
            code_list(variant["const"].as_str()),
            meaning,
        ]
    };
    let rows: Vec<_> = elements(&schema::<Health>()["oneOf"]).iter().map(row).collect();
    table(["Code", "Name", "Meaning"], &rows)
}

fn problems() -> String {
    let table = table(["Field", "Type", "Meaning"], &fields("", &schema::<Problem>()));
    format!("\n## Problems\n\nProblems, notices, findings and advice have these fields.\n{table}")
}

/// Whether this is an object with all fields of a problem, and perhaps more.
fn is_problem(object: &Value) -> bool {
    let problem = schema::<Problem>();
    let mut properties = problem["properties"].as_object().unwrap().iter();
    properties.all(|(name, field)| object["properties"][name] == *field)
}

fn section<T: JsonSchema>(command: &str, shape: &str) -> String {
    let table = table(["Field", "Type", "Meaning"], &fields("", &schema::<T>()));
    format!("\n## baton {command}\n\n{shape}\n{table}")
}

/// A row for each field below `path`, including nested ones.
fn fields(path: &str, schema: &Value) -> Vec<[String; 3]> {
    if let Some(items) = schema.get("items") {
        return fields(&format!("{path}[]"), items);
    }
    let mut properties: Vec<_> = schema["properties"].as_object().into_iter().flatten().collect();
    if !path.is_empty() && is_problem(schema) {
        let problem = self::schema::<Problem>();
        properties.retain(|(name, _)| problem["properties"].get(name).is_none());
    }
    // Properties are sorted by name, whereas `required` has the order of declaration.
    let required = elements(&schema["required"]);
    properties.sort_by_key(|(name, _)| required.iter().position(|other| other == *name).unwrap_or(usize::MAX));

    let mut rows = Vec::new();
    for (name, field) in properties {
        let path = format!("{path}.{name}");
        let meaning = field["description"].as_str();
        let meaning = meaning.unwrap_or_else(|| panic!("the JSON field {path} needs a doc comment"));
        rows.push([
            format!("`{path}`"),
            type_name(field),
            meaning.to_owned() + &value_meanings(field),
        ]);
        rows.extend(fields(&path, field));
    }
    rows
}

/// A paragraph for each documented value of an enumeration. Those of `Health` are under the exit codes.
fn value_meanings(field: &Value) -> String {
    if field["oneOf"] == schema::<Health>()["oneOf"] {
        return String::new();
    }
    if let (Some(value), Some(meaning)) = (field["const"].as_str(), field["description"].as_str()) {
        return format!("\n\n`{value}`: {meaning}");
    }
    let variants = field["oneOf"].as_array().or(field["anyOf"].as_array());
    variants.into_iter().flatten().map(value_meanings).collect()
}

fn type_name(schema: &Value) -> String {
    let list = |key: &str, separator| {
        let names = elements(&schema[key]).iter().map(type_name);
        names.collect::<Vec<_>>().join(separator)
    };
    if is_problem(schema) {
        return "[problem](#problems)".to_owned();
    }
    if let Some(value) = schema.get("const") {
        return format!("`{value}`");
    }
    if let Some(values) = schema["enum"].as_array() {
        return code_list(values.iter().map(Value::to_string));
    }
    if let Some(key) = ["oneOf", "anyOf"].into_iter().find(|key| schema[key].is_array()) {
        return list(key, ", ");
    }
    let names = elements(&schema["type"])
        .iter()
        .map(|name| match name.as_str().unwrap() {
            "array" if schema["prefixItems"].is_array() => format!("[{}]", list("prefixItems", ", ")),
            "array" => format!("array of {}", type_name(&schema["items"])),
            other => other.to_owned(),
        });
    names.collect::<Vec<_>>().join(" or ")
}

/// The elements of an array, or any other value as the only element.
fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}
