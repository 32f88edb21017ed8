//! Transient node attributes, among them the promotion score. They vanish when their node leaves the cluster.
//!
//! A public attribute is written to the CIB and makes Pacemaker think again: set it only when it changes.
//! A private one stays in the attribute daemon; values of 60,000 bytes arrive intact.

use super::published::Published;
use super::{Cluster, NO_SUCH, USAGE, failed};
use crate::error::{Error, Result};
use crate::xml::Element;

/// What is said of an attribute that no node ever had.
const DOES_NOT_EXIST: &str = "attribute does not exist";
/// What Pacemaker 2.1.2 says of an attribute whose nodes have all left.
const NO_VALUES: &str = "no host values";
/// The score of a node that must not be promoted.
const NEVER: &str = "-INFINITY";

impl Cluster {
    /// How much this node wants to be promoted; none: it must not be, whoever prefers it. Returns whether Pacemaker was told.
    pub(crate) fn set_score(&self, score: Option<u32>) -> Result<bool> {
        let score = score.map_or(NEVER.to_owned(), |score| score.to_string());
        self.publish(&self.score(), Some(&score), &[])
    }

    /// Withdraws the score from outside an action. The next monitor then publishes its own finding, whatever that is.
    pub(crate) fn report_crash(&self) -> Result<()> {
        let written = self.write(&self.score(), Some(NEVER), &[]);
        // Afterwards: a monitor that has just seen the server alive would otherwise publish its score again.
        written.and(Published::load(&self.resource).forget(&self.score()))
    }

    /// For a node without a server.
    pub(crate) fn withdraw_score(&self) -> Result<()> {
        self.publish(&self.score(), None, &[]).map(drop)
    }

    pub(super) fn score(&self) -> String {
        format!("master-{}", self.resource)
    }

    /// Sets an attribute of this node that rules of the configuration may use, if it is not set so already.
    pub(crate) fn set_attribute(&self, name: &str, value: &str) -> Result<()> {
        self.publish(name, Some(value), &[]).map(drop)
    }

    /// Sets an attribute of this node from outside an action. An empty value deletes it.
    pub(crate) fn replace_attribute(&self, name: &str, value: &str) -> Result<()> {
        self.write(name, Some(value).filter(|value| !value.is_empty()), &[])
    }

    /// Deletes an attribute of this node that a command has set.
    pub(crate) fn delete_attribute(&self, name: &str) -> Result<()> {
        self.write(name, None, &[])
    }

    /// Has `crm_mon` show this node's health as yellow, or no longer. The value is a number that is less than green in the examples,
    /// and changes no score: for the word "yellow", some of Pacemaker's strategies would stop everything here.
    pub(crate) fn set_unwell(&self, unwell: bool) -> Result<()> {
        let name = format!("#health-{}", self.resource);
        self.publish(&name, unwell.then_some("0"), &[]).map(drop)
    }

    /// Sets an attribute of this node that only the agents see; where Pacemaker can, waits until every node has it.
    pub(crate) fn set_private(&self, name: &str, value: &str) -> Result<()> {
        let wait = self.waits.then_some("--wait=cluster");
        let options: Vec<&str> = std::iter::once("-p").chain(wait).collect();
        self.write(name, Some(value), &options)
    }

    /// Sets a private attribute of each other member. Unlike this node's own, it outlives this node.
    pub(crate) fn set_private_of_others(&self, name: &str, value: &str) -> Result<()> {
        let members = self.tool("crm_node", &["--partition"]).output(self.limit())?;
        for node in members.split_whitespace().filter(|node| *node != self.node) {
            self.write(name, Some(value), &["-p", "-N", node])?;
        }
        Ok(())
    }

    pub(crate) fn delete_private(&self, name: &str) -> Result<()> {
        self.write(name, None, &["-p"])
    }

    /// Deletes one regardless of what this node last published, so that the next value is published in any case.
    pub(crate) fn reset_private(&self, name: &str) -> Result<()> {
        self.delete_private(name)?;
        Published::load(&self.resource).forget(name)
    }

    /// Sets or deletes one, if it is not so already, without waiting for the other nodes. Returns whether Pacemaker was told.
    pub(crate) fn publish_private(&self, name: &str, value: Option<&str>) -> Result<bool> {
        self.publish(name, value, &["-p"])
    }

    /// Tells Pacemaker only what it does not know yet; returns whether it did.
    fn publish(&self, name: &str, value: Option<&str>, options: &[&str]) -> Result<bool> {
        let mut published = Published::load(&self.resource);
        if published.has(name, value) {
            return Ok(false);
        }
        // Whoever is killed in between has told something that is not known here.
        let _ = published.forget(name);
        self.write(name, value, options)?;
        published.store(name, value)?;
        Ok(true)
    }

    /// Without a value, deletes the attribute.
    fn write(&self, name: &str, value: Option<&str>, options: &[&str]) -> Result<()> {
        let order = value.map_or(vec!["-D"], |value| vec!["-U", value]);
        let tool = self.tool("attrd_updater", &[&["-n", name], &order[..], options].concat());
        let output = tool.run(self.limit())?;
        match output.status.code() {
            Some(0) => Ok(()),
            Some(NO_SUCH) if value.is_none() => Ok(()),
            _ => Err(failed(&tool, &output)),
        }
    }

    /// The private attribute of every node that has it, as `(node, value)`.
    pub(crate) fn private_of_all(&self, name: &str) -> Result<Vec<(String, String)>> {
        let tool = self.tool("attrd_updater", &["-n", name, "-Q", "-A", "-p", "--output-as=xml"]);
        let output = tool.run(self.limit())?;
        match output.status.code() {
            Some(0) => parse(&output.stdout),
            // Pacemaker 2.1.2 has no --output-as.
            Some(USAGE) => self.private_of_all_as_text(name),
            Some(NO_SUCH) => Ok(Vec::new()),
            // Pacemaker 3.0.3 takes it for a wrong configuration.
            _ if output.stdout.contains(DOES_NOT_EXIST) => Ok(Vec::new()),
            _ => Err(failed(&tool, &output)),
        }
    }

    fn private_of_all_as_text(&self, name: &str) -> Result<Vec<(String, String)>> {
        let tool = self.tool("attrd_updater", &["-n", name, "-Q", "-A", "-p"]);
        let output = tool.run(self.limit())?;
        match output.status.code() {
            Some(0) => parse_text(name, &output.stdout),
            Some(NO_SUCH) => Ok(Vec::new()),
            _ if output.stderr.contains(NO_VALUES) => Ok(Vec::new()),
            _ => Err(failed(&tool, &output)),
        }
    }
}

/// Reads lines of the form `name="..." host="..." value="..."`. Nothing is escaped, and baton's values have no line breaks.
fn parse_text(name: &str, text: &str) -> Result<Vec<(String, String)>> {
    let prefix = format!("name=\"{name}\" host=\"");
    let mut values = Vec::new();
    for line in text.lines() {
        let fields = line.strip_prefix(&prefix).and_then(|rest| rest.strip_suffix('"'));
        let Some((host, value)) = fields.and_then(|fields| fields.split_once("\" value=\"")) else {
            return Err(Error::Unexpected {
                from: "attrd_updater -Q".to_owned(),
                got: line.to_owned(),
            });
        };
        if !value.is_empty() {
            values.push((host.to_owned(), value.to_owned()));
        }
    }
    Ok(values)
}

/// Reads `<attribute name= value= host=/>` elements; an attribute without a value was deleted.
fn parse(xml: &str) -> Result<Vec<(String, String)>> {
    let root = Element::parse(xml).map_err(|problem| Error::Unexpected {
        from: "attrd_updater -Q".to_owned(),
        got: format!("{problem}: {xml}"),
    })?;
    let read = |attribute: &Element| {
        let value = attribute.get("value").filter(|value| !value.is_empty())?;
        Some((attribute.get("host")?.to_owned(), value.to_owned()))
    };
    Ok(root.all("attribute").into_iter().filter_map(read).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_all_nodes_are_read_and_deleted_ones_left_out() {
        let xml = r#"<pacemaker-result api-version="2.38" request="attrd_updater">
            <attribute name="position-db" value="{&quot;epoch&quot;:7}" host="n1"/>
            <attribute name="position-db" value="" host="n2"/>
            <attribute name="position-db" host="n3"/>
            <status code="0" message="OK"/></pacemaker-result>"#;
        assert_eq!(parse(xml).unwrap(), [("n1".to_owned(), "{\"epoch\":7}".to_owned())]);
    }

    #[test]
    fn the_text_of_pacemaker_2_1_2_is_read_with_its_unescaped_quotes() {
        let text = r#"name="p" host="n1" value="{"reason":"a" value="b"}"
name="p" host="n2" value=""
"#;
        let expected = ("n1".to_owned(), r#"{"reason":"a" value="b"}"#.to_owned());
        assert_eq!(parse_text("p", text).unwrap(), [expected]);
        assert!(parse_text("p", "name=\"p\" host=\"n1\" value=\"cut off").is_err());
    }

    #[test]
    fn garbage_is_an_error_that_shows_it() {
        let error = parse("<attribute value='&broken;' host='n1'/>")
            .unwrap_err()
            .to_string();
        assert!(error.contains("broken"), "{error}");
    }
}
