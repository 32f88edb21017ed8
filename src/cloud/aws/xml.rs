//! EC2's responses as a tree. Their values are the text of elements, and every list entry is an `item`.

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;

/// EC2 nests about ten levels deep. The limit bounds the recursion over the tree.
const MAX_DEPTH: usize = 64;

#[derive(Debug, Clone, Default)]
pub(super) struct Node {
    name: String,
    text: String,
    children: Vec<Node>,
}

impl Node {
    /// The root element; none unless the document is complete.
    pub(super) fn parse(xml: &[u8]) -> Option<Node> {
        let mut reader = Reader::from_str(std::str::from_utf8(xml).ok()?);
        reader.config_mut().expand_empty_elements = true;
        let mut open = vec![Node::default()];
        while open.len() < MAX_DEPTH {
            match reader.read_event().ok()? {
                Event::Start(element) => open.push(Node {
                    name: element.name().as_ref().to_owned(),
                    ..Node::default()
                }),
                Event::Text(text) => open.last_mut()?.text += &text,
                Event::GeneralRef(name) => open.last_mut()?.text += &unescape(&format!("&{};", &*name)).ok()?,
                Event::End(_) => {
                    let closed = open.pop()?;
                    open.last_mut()?.children.push(closed);
                }
                Event::Eof if open.len() == 1 => return open.pop()?.children.pop(),
                Event::Eof => return None,
                _ => {}
            }
        }
        None
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    fn at(&self, path: &str) -> Option<&Node> {
        let mut node = self;
        for name in path.split('/') {
            node = node.children.iter().find(|child| child.name == name)?;
        }
        Some(node)
    }

    /// The text at a path such as `instanceState/name`; none if it is missing or empty.
    pub(super) fn text(&self, path: &str) -> Option<&str> {
        Some(self.at(path)?.text.trim()).filter(|text| !text.is_empty())
    }

    /// The entries of the list at a path.
    pub(super) fn items(&self, path: &str) -> &[Node] {
        self.at(path).map_or(&[], |list| &list.children)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_and_lists_are_found_by_path() {
        let xml = br#"<?xml version="1.0"?><R xmlns="x"><set> <item><a><b> R&amp;D&#33; </b></a></item><item/></set><next/></R>"#;
        let root = Node::parse(xml).unwrap();
        let values = Vec::from_iter(root.items("set").iter().map(|item| item.text("a/b")));
        assert_eq!((root.name(), values), ("R", vec![Some("R&D!"), None]));
        assert!(root.text("next").is_none() && root.items("other").is_empty());
    }

    #[test]
    fn an_incomplete_or_bottomless_document_is_refused() {
        let deep = "<a>".repeat(100) + &"</a>".repeat(100);
        for xml in ["", "text", "<a><b>stopped</b>", "<a></b>", "<a>&unknown;</a>", &deep] {
            assert!(Node::parse(xml.as_bytes()).is_none(), "{xml}");
        }
    }
}
