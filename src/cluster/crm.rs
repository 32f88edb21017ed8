//! Pacemaker configuration as typed objects, written in crmsh syntax.

use std::fmt;

use serde::{Deserialize, Serialize};

/// `name=value` pairs, in order.
pub(crate) type Pairs = Vec<(String, String)>;

pub(crate) fn pairs(pairs: &[(&str, &str)]) -> Pairs {
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    pairs.iter().map(owned).collect()
}

pub(crate) fn operation(name: &str, interval: u32, timeout: u32, options: &[(&str, &str)]) -> Operation {
    let (name, options) = (name.to_owned(), pairs(options));
    Operation {
        name,
        interval,
        timeout,
        options,
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Object {
    Primitive {
        id: String,
        agent: String,
        params: Pairs,
        meta: Pairs,
        operations: Vec<Operation>,
    },
    Clone {
        id: String,
        primitive: String,
        meta: Pairs,
    },
    /// Runs a resource on the promoted node, and starts it after the promotion.
    FollowPrimary {
        resource: String,
        clone: String,
    },
    /// Keeps a resource off a node, without even probing it there.
    Ban {
        id: String,
        resource: String,
        node: String,
    },
    /// Adds a score for a resource on the nodes whose attributes match the condition.
    Rule {
        id: String,
        resource: String,
        score: String,
        condition: String,
    },
    Properties(Pairs),
    ResourceDefaults(Pairs),
}

/// Times are in seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Operation {
    pub(crate) name: String,
    pub(crate) interval: u32,
    pub(crate) timeout: u32,
    pub(crate) options: Pairs,
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Object::Primitive {
                id,
                agent,
                params,
                meta,
                operations,
            } => {
                write!(
                    f,
                    "primitive {id} {agent}{}{}",
                    list(" params", params),
                    list(" meta", meta)
                )?;
                for Operation {
                    name,
                    interval,
                    timeout,
                    options,
                } in operations
                {
                    write!(
                        f,
                        " op {name} interval={interval}s timeout={timeout}s{}",
                        list("", options)
                    )?;
                }
                Ok(())
            }
            Object::Clone { id, primitive, meta } => write!(f, "clone {id} {primitive}{}", list(" meta", meta)),
            // With a mandatory order, a primary that is demoted and promoted in place would lose the resource.
            Object::FollowPrimary { resource, clone } => write!(
                f,
                "colocation {resource}-with-primary inf: {resource} {clone}:Promoted\n\
                 order {resource}-after-promotion Optional: {clone}:promote {resource}:start"
            ),
            Object::Ban { id, resource, node } => {
                write!(f, "location {id} {resource} resource-discovery=never -inf: {node}")
            }
            Object::Rule {
                id,
                resource,
                score,
                condition,
            } => write!(f, "location {id} {resource} rule {score}: {condition}"),
            Object::Properties(pairs) => f.write_str(&list("property", pairs)),
            Object::ResourceDefaults(pairs) => f.write_str(&list("rsc_defaults", pairs)),
        }
    }
}

fn list(keyword: &str, pairs: &Pairs) -> String {
    let mut text = String::from(if pairs.is_empty() { "" } else { keyword });
    for (name, value) in pairs {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_-./".contains(&byte);
        if !value.is_empty() && value.bytes().all(is_plain) {
            text += &format!(" {name}={value}");
        } else {
            text += &format!(" {name}={value:?}");
        }
    }
    text
}

/// The input of `crm configure load`.
pub(crate) fn script(objects: &[Object]) -> String {
    objects.iter().map(|object| format!("{object}\n")).collect()
}
