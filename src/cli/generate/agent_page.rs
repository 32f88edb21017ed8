//! The man page of a resource agent, such as ocf_baton_mysql(7), from its OCF metadata.

use clap_mangen::roff::{Roff, bold, roman};
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};

const SEE_ALSO: &str = "baton(8), fence_baton(8), and the manual in /usr/share/doc/baton";

#[derive(Default)]
struct Metadata {
    summary: String,
    description: String,
    parameters: Vec<Parameter>,
    actions: Vec<Action>,
}

#[derive(Default)]
struct Parameter {
    name: String,
    kind: String,
    default: Option<String>,
    is_required: bool,
    is_reloadable: bool,
    description: String,
}

struct Action {
    name: String,
    /// As in an operation: `timeout=20s`.
    settings: Vec<String>,
}

/// `source` is the footer.
pub(super) fn render(agent: &str, xml: &str, source: &str) -> quick_xml::Result<String> {
    let metadata = parse(xml)?;
    let title = format!("ocf_baton_{agent}");
    let mut page = Roff::new();
    page.control("TH", [title.as_str(), "7", "\"\"", source, "OCF resource agents"]);
    // Parameter names and paths must stay searchable: no hyphenation, no justification.
    page.control("nh", []).control("ad", ["l"]);
    page.control("SH", ["NAME"]);
    page.text([roman(format!("{title} - {}", metadata.summary))]);
    page.control("SH", ["SYNOPSIS"]);
    page.text([bold(format!("ocf:baton:{agent}")), roman(" [PARAMETER=VALUE]...")]);
    page.control("SH", ["DESCRIPTION"]);
    paragraphs(&mut page, &metadata.description, "PP");
    page.control("SH", ["PARAMETERS"]);
    page.text([roman(
        "Pacemaker applies a change of a reloadable parameter without restarting the resource.",
    )]);
    for parameter in &metadata.parameters {
        page.control("TP", []);
        page.text([bold(&parameter.name), roman(format!(" ({})", properties(parameter)))]);
        paragraphs(&mut page, &parameter.description, "IP");
    }
    page.control("SH", ["ACTIONS"]);
    page.text([roman("The actions, with the suggested settings of their operations:")]);
    for action in &metadata.actions {
        page.control("TP", ["14"]);
        page.text([bold(&action.name)]).text([roman(action.settings.join(" "))]);
    }
    page.control("SH", ["SEE ALSO"]).text([roman(SEE_ALSO)]);
    Ok(page.render())
}

/// `separator` is the macro that starts the next paragraph.
fn paragraphs(page: &mut Roff, text: &str, separator: &str) {
    for (index, paragraph) in text.split("\n\n").enumerate() {
        if index > 0 {
            page.control(separator, []);
        }
        page.text([roman(paragraph)]);
    }
}

fn properties(parameter: &Parameter) -> String {
    let mut text = parameter.kind.clone();
    if parameter.is_required {
        text += ", required";
    }
    if parameter.is_reloadable {
        text += ", reloadable";
    }
    if let Some(default) = &parameter.default {
        text += &format!(", default: {default}");
    }
    text
}

fn parse(xml: &str) -> quick_xml::Result<Metadata> {
    let mut reader = Reader::from_str(xml);
    let mut metadata = Metadata::default();
    loop {
        let element = match reader.read_event()? {
            Event::Start(element) | Event::Empty(element) => element,
            Event::Eof => return Ok(metadata),
            _ => continue,
        };
        // The agent's own descriptions come before its first parameter.
        match (element.name().as_ref(), metadata.parameters.last_mut()) {
            ("shortdesc", None) => metadata.summary = text(&mut reader, &element)?,
            ("longdesc", None) => metadata.description = text(&mut reader, &element)?,
            ("longdesc", Some(parameter)) => parameter.description = text(&mut reader, &element)?,
            ("content", Some(parameter)) => {
                parameter.kind = attribute(&element, "type")?.unwrap_or_default();
                parameter.default = attribute(&element, "default")?;
            }
            ("parameter", _) => metadata.parameters.push(Parameter {
                name: attribute(&element, "name")?.unwrap_or_default(),
                is_required: attribute(&element, "required")?.as_deref() == Some("1"),
                is_reloadable: attribute(&element, "reloadable")?.as_deref() == Some("1"),
                ..Parameter::default()
            }),
            ("action", _) => metadata.actions.push(action(&element)?),
            _ => {}
        }
    }
}

fn action(element: &BytesStart<'_>) -> quick_xml::Result<Action> {
    let mut settings = Vec::new();
    for name in ["timeout", "interval", "role", "depth"] {
        if let Some(value) = attribute(element, name)? {
            settings.push(format!("{name}={value}"));
        }
    }
    let name = attribute(element, "name")?.unwrap_or_default();
    Ok(Action { name, settings })
}

fn text(reader: &mut Reader<&[u8]>, element: &BytesStart<'_>) -> quick_xml::Result<String> {
    let escaped = reader.read_text(element.name())?.into_inner();
    Ok(quick_xml::escape::unescape(escaped.trim())?.into_owned())
}

/// An empty value counts as none.
fn attribute(element: &BytesStart<'_>, name: &str) -> quick_xml::Result<Option<String>> {
    let Some(attribute) = element.try_get_attribute(name)? else {
        return Ok(None);
    };
    let value = attribute.normalized_value(XmlVersion::Explicit1_0)?;
    Ok((!value.is_empty()).then(|| value.into_owned()))
}
