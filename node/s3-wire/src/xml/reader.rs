//! Reads an XML document of bounded size and depth into a tree of elements.

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

use crate::error::{ErrorCode, S3Error};

/// The deepest nesting of elements, the root being 1.
const DEPTH_MAX: usize = 6;
/// The most elements of a document: enough for the 10,000 parts of the longest upload and the values of each.
const ELEMENTS_MAX: usize = 100_000;

/// An element: its name without the namespace prefix, its own text and its children. Attributes are dropped.
#[derive(Debug, Default)]
pub(crate) struct Element {
    pub(crate) name: String,
    pub(crate) text: String,
    pub(crate) children: Vec<Element>,
}

impl Element {
    /// The text of an element that has no children.
    pub(crate) fn leaf(&self) -> Result<&str, S3Error> {
        if self.children.is_empty() { Ok(&self.text) } else { Err(malformed()) }
    }

    /// The children of an element that has no text of its own. Fails with `MalformedXML` if it has, because
    /// the client may have meant something by it.
    pub(crate) fn elements(&self) -> Result<&[Element], S3Error> {
        if self.text.trim().is_empty() { Ok(&self.children) } else { Err(malformed()) }
    }
}

pub(crate) fn malformed() -> S3Error {
    ErrorCode::MalformedXml.into()
}

/// Reads a document whose root should have this name.
///
/// The operation is known without the name, and some SDKs write another, so S3 does not look at it. Here an
/// empty document must have the right one, because it can turn a setting off.
///
/// Fails with `MaxMessageLengthExceeded` beyond `max_len` bytes, and with `MalformedXML` for a document that
/// is not well-formed, is nested too deep, has too many elements, or has a document type, an entity of its
/// own, or a processing instruction.
pub(crate) fn parse(body: &[u8], max_len: usize, root: &str) -> Result<Element, S3Error> {
    parse_list(body, max_len, root, None)
}

/// The most children of one name that the root may have, and the error for more.
pub(crate) struct ListLimit {
    pub(crate) name: &'static str,
    pub(crate) max: usize,
    pub(crate) error: fn() -> S3Error,
}

/// Like [`parse`], but stops at the first child beyond the `limit`.
pub(crate) fn parse_list(
    body: &[u8],
    max_len: usize,
    root: &str,
    limit: Option<&ListLimit>,
) -> Result<Element, S3Error> {
    if body.len() > max_len {
        return Err(S3Error::document_too_long(max_len));
    }
    let text = std::str::from_utf8(body).map_err(|_| malformed())?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut reader = Reader::from_str(text);
    let mut open: Vec<Element> = Vec::new();
    let mut done: Option<Element> = None;
    let (mut count, mut items) = (0, 0);
    loop {
        let event = reader.read_event().map_err(|_| malformed())?;
        if let Event::Start(start) | Event::Empty(start) = &event {
            count += 1;
            if done.is_some() || open.len() == DEPTH_MAX {
                return Err(malformed());
            }
            if count > ELEMENTS_MAX {
                let message = format!("The XML you provided has more than {ELEMENTS_MAX} elements.");
                return Err(S3Error::with_message(ErrorCode::MalformedXml, message));
            }
            if let Some(limit) =
                limit.filter(|limit| open.len() == 1 && start.local_name().into_inner() == limit.name)
            {
                items += 1;
                if items > limit.max {
                    return Err((limit.error)());
                }
            }
        }
        match event {
            Event::Start(start) => open.push(begin(&start)),
            Event::Empty(start) => close(begin(&start), &mut open, &mut done),
            Event::End(_) => {
                let element = open.pop().ok_or_else(malformed)?;
                close(element, &mut open, &mut done);
            }
            Event::Text(text) => push_text(&mut open, &text.xml10_content())?,
            Event::CData(text) => push_text(&mut open, &text.xml10_content())?,
            Event::GeneralRef(reference) => {
                let char = match reference.resolve_char_ref().map_err(|_| malformed())? {
                    Some(char) => char,
                    None => match reference.xml10_content().as_ref() {
                        "amp" => '&',
                        "lt" => '<',
                        "gt" => '>',
                        "quot" => '"',
                        "apos" => '\'',
                        _ => return Err(malformed()),
                    },
                };
                open.last_mut().ok_or_else(malformed)?.text.push(char);
            }
            Event::Decl(_) | Event::Comment(_) => {}
            Event::DocType(_) | Event::PI(_) => return Err(malformed()),
            Event::Eof => break,
        }
    }
    match done {
        Some(element) if open.is_empty() && (element.name == root || !element.children.is_empty()) => {
            Ok(element)
        }
        _ => Err(malformed()),
    }
}

fn begin(start: &BytesStart<'_>) -> Element {
    Element { name: start.local_name().into_inner().to_owned(), ..Element::default() }
}

fn close(element: Element, open: &mut [Element], done: &mut Option<Element>) {
    match open.last_mut() {
        Some(parent) => parent.children.push(element),
        None => *done = Some(element),
    }
}

fn push_text(open: &mut [Element], text: &str) -> Result<(), S3Error> {
    match open.last_mut() {
        Some(element) => element.text.push_str(text),
        None if text.trim().is_empty() => {}
        None => return Err(malformed()),
    }
    Ok(())
}
