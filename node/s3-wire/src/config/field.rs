//! Reads single values of XML documents, such as numbers and dates, and builds the errors about them.

use std::borrow::Cow;
use std::str::FromStr;

use mucura_types::Timestamp;

use crate::config::date::parse_iso8601;
use crate::error::{ErrorCode, S3Error};
use crate::xml::reader::{Element, malformed, parse};

/// How many times longer a document may become when we write it: at worst we escape each of its characters,
/// and the client escaped none.
pub(super) const GROWTH_MAX: usize = 8;

/// Reads a document whose root element is `root`. `max_len` is the longest body that a client may send;
/// documents that we wrote ourselves may be longer by the factor [`GROWTH_MAX`].
pub(super) fn document(body: &[u8], max_len: usize, root: &str) -> Result<Element, S3Error> {
    parse(body, max_len * GROWTH_MAX, root)
}

/// Sets a value. Fails with `MalformedXML` if it was set before, because its element came twice.
pub(super) fn set<T>(place: &mut Option<T>, value: T) -> Result<(), S3Error> {
    match place.replace(value) {
        None => Ok(()),
        Some(_) => Err(malformed()),
    }
}

/// Reads a number, which may have spaces around it.
pub(super) fn number<T: FromStr>(element: &Element) -> Result<T, S3Error> {
    element.leaf()?.trim().parse().map_err(|_| malformed())
}

/// Reads an integer of at least `least`; a smaller one fails with `refusal`.
pub(super) fn at_least(
    least: u32,
    element: &Element,
    refusal: impl FnOnce() -> S3Error,
) -> Result<u32, S3Error> {
    let number: i64 = number(element)?;
    if number < i64::from(least) {
        return Err(refusal());
    }
    // S3's XML schema has signed 32-bit integers here.
    u32::try_from(number).ok().filter(|number| *number <= 0x7fff_ffff).ok_or_else(malformed)
}

/// Reads a boolean. Like AWS, it accepts upper and lower case.
pub(super) fn flag(element: &Element) -> Result<bool, S3Error> {
    let text = element.leaf()?.trim();
    if text.eq_ignore_ascii_case("true") || text == "1" {
        Ok(true)
    } else if text.eq_ignore_ascii_case("false") || text == "0" {
        Ok(false)
    } else {
        Err(malformed())
    }
}

/// Reads one of a fixed set of words; any other fails with `MalformedXML`.
pub(super) fn word<T: FromStr>(element: &Element) -> Result<T, S3Error> {
    element.leaf()?.trim().parse().map_err(|_| malformed())
}

/// Reads a date in ISO 8601.
pub(super) fn date(element: &Element) -> Result<Timestamp, S3Error> {
    parse_iso8601(element.leaf()?.trim()).map(Timestamp).ok_or_else(malformed)
}

/// Reads text, including any spaces around it.
pub(super) fn text(element: &Element) -> Result<String, S3Error> {
    Ok(element.leaf()?.to_owned())
}

pub(super) fn invalid_argument(message: impl Into<Cow<'static, str>>) -> S3Error {
    S3Error::with_message(ErrorCode::InvalidArgument, message)
}

pub(super) fn invalid_request(message: impl Into<Cow<'static, str>>) -> S3Error {
    S3Error::with_message(ErrorCode::InvalidRequest, message)
}

/// `NotImplemented`, for an element with a setting that we do not have: if it were ignored, the client would
/// believe that the setting is in force.
pub(super) fn not_implemented(element: &str) -> S3Error {
    S3Error::with_message(
        ErrorCode::NotImplemented,
        format!("This use of the element {element} is not implemented."),
    )
    .field("Element", element)
}
