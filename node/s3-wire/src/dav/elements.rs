//! Reads the XML body of a WebDAV request into a flat list of elements with their namespaces.

use quick_xml::NsReader;
use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::Event;
use quick_xml::name::ResolveResult;

use crate::error::S3Error;
use crate::xml::reader::malformed;

pub const DAV: &str = "DAV:";
/// Each element has a copy of its namespace, so their number bounds the memory.
const ELEMENTS_MAX: usize = 512;

pub(super) struct Element {
    /// 0 for the root.
    pub(super) depth: usize,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) text: String,
}

impl Element {
    pub(super) fn is(&self, name: &str) -> bool {
        self.namespace == DAV && self.name == name
    }
}

/// The elements below a root of this name, in document order; `None` for an empty body.
pub(super) fn parse(body: &[u8], root: &str) -> Result<Option<Vec<Element>>, S3Error> {
    let text = std::str::from_utf8(body).map_err(|_| malformed())?.trim_start_matches('\u{feff}');
    if text.trim().is_empty() {
        return Ok(None);
    }
    let mut elements = read(text).ok_or_else(malformed)?.into_iter();
    match elements.next() {
        Some(first) if first.is(root) && elements.as_slice().iter().all(|it| it.depth > 0) => {
            Ok(Some(elements.collect()))
        }
        _ => Err(malformed()),
    }
}

/// Each child of the root with its descendants.
pub(super) fn children(elements: &[Element]) -> impl Iterator<Item = (&Element, &[Element])> {
    elements.chunk_by(|_, next| next.depth > 1).filter_map(<[Element]>::split_first)
}

fn read(text: &str) -> Option<Vec<Element>> {
    let (mut reader, mut elements, mut open) = (NsReader::from_str(text), Vec::<Element>::new(), Vec::new());
    while elements.len() <= ELEMENTS_MAX {
        let (namespace, event) = reader.read_resolved_event().ok()?;
        let text = match &event {
            Event::Start(start) | Event::Empty(start) => {
                let namespace = match namespace {
                    ResolveResult::Bound(namespace) => namespace.into_inner().to_owned(),
                    ResolveResult::Unbound => String::new(),
                    ResolveResult::Unknown(_) => return None,
                };
                let (depth, name) = (open.len(), start.local_name().into_inner().to_owned());
                open.extend(matches!(event, Event::Start(_)).then_some(elements.len()));
                elements.push(Element { depth, namespace, name, text: String::new() });
                continue;
            }
            Event::End(_) => {
                open.pop()?;
                continue;
            }
            Event::Text(text) => text.xml10_content().into_owned(),
            Event::CData(text) => text.xml10_content().into_owned(),
            Event::GeneralRef(reference) => match reference.resolve_char_ref().ok()? {
                Some(letter) => letter.to_string(),
                None => resolve_xml_entity(&reference.xml10_content())?.to_owned(),
            },
            Event::Eof => return open.is_empty().then_some(elements),
            Event::DocType(_) => return None,
            Event::Decl(_) | Event::Comment(_) | Event::PI(_) => continue,
        };
        if let Some(index) = open.last() {
            elements.get_mut(*index)?.text.push_str(&text);
        }
    }
    None
}

/// Escapes a text for a response, and drops the characters that would make a client reject the whole document.
pub(super) fn escaped(text: &str) -> String {
    let is_allowed = |letter: &char| !letter.is_control() && !matches!(letter, '\u{fffe}' | '\u{ffff}');
    quick_xml::escape::partial_escape(text.chars().filter(is_allowed).collect::<String>()).into_owned()
}
