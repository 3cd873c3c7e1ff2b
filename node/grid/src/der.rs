//! Walks DER structures for which `x509-parser` has no parser.

use x509_parser::asn1_rs::{Any, FromDer as _};

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const OID: u8 = 0x06;
pub(crate) const GENERALIZED_TIME: u8 = 0x18;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const SET: u8 = 0x31;
/// The context-specific tag `[0]` around other elements.
pub(crate) const FIRST_CHOICE: u8 = 0xa0;

#[derive(Clone, Copy)]
pub(crate) struct Element<'a> {
    pub(crate) tag: u8,
    pub(crate) content: &'a [u8],
    /// The element with its tag and length.
    pub(crate) encoded: &'a [u8],
}

impl<'a> Element<'a> {
    pub(crate) fn children(self) -> Reader<'a> {
        Reader(self.content)
    }

    pub(crate) fn is_constructed(self) -> bool {
        self.tag & 0x20 != 0
    }
}

/// Reads elements that follow each other. Every method returns `None` for malformed input.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn is_empty(self) -> bool {
        self.0.is_empty()
    }

    fn any(&mut self) -> Option<Element<'a>> {
        let (rest, any) = Any::from_der(self.0).ok()?;
        let encoded = self.0.get(..self.0.len() - rest.len())?;
        self.0 = rest;
        Some(Element { tag: *encoded.first()?, content: any.data, encoded })
    }

    /// Takes the next element if it has this tag, and otherwise leaves it.
    pub(crate) fn take(&mut self, tag: u8) -> Option<Element<'a>> {
        if self.0.first() == Some(&tag) { self.any() } else { None }
    }

    /// Takes the next element, and reads its content.
    pub(crate) fn enter(&mut self, tag: u8) -> Option<Self> {
        self.take(tag).map(Element::children)
    }

    /// Takes all remaining elements.
    pub(crate) fn all(mut self) -> Option<Vec<Element<'a>>> {
        let mut elements = Vec::new();
        while !self.is_empty() {
            elements.push(self.any()?);
        }
        Some(elements)
    }
}
