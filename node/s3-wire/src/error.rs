//! An S3 error: code, message, and the elements that stand beside them in the body.

mod code;

pub use code::ErrorCode;

use std::borrow::Cow;

use http::StatusCode;

use crate::xml::XmlWriter;

/// The error that a client receives, including the texts of `message` and `fields`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct S3Error {
    /// Decides the HTTP status.
    pub code: ErrorCode,
    pub message: Cow<'static, str>,
    /// Further elements of the body, such as `BucketName`, `Key` or `ArgumentName`.
    pub fields: Vec<(&'static str, String)>,
}

impl S3Error {
    /// The limit is in the message too, because most clients show nothing else.
    pub(crate) fn document_too_long(max_len: usize) -> Self {
        let message = format!("Your request was too big. The limit for this document is {max_len} bytes.");
        Self::with_message(ErrorCode::MaxMessageLengthExceeded, message)
            .field("MaxMessageLengthBytes", max_len.to_string())
    }

    /// An error with the default message of its code.
    pub fn new(code: ErrorCode) -> Self {
        Self { code, message: Cow::Borrowed(code.message()), fields: Vec::new() }
    }

    pub fn with_message(code: ErrorCode, message: impl Into<Cow<'static, str>>) -> Self {
        Self { code, message: message.into(), fields: Vec::new() }
    }

    /// Adds an element to the body, after those already there.
    #[must_use]
    pub fn field(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.fields.push((name, value.into()));
        self
    }

    /// Adds a reason code that is more specific than the error code, and the value that the reason is about, if any.
    /// Programs can rely on both, unlike on the message.
    #[must_use]
    pub fn because(self, reason: &str, value: &str) -> Self {
        let error = self.field("Reason", reason);
        if value.is_empty() { error } else { error.field("ReasonValue", value) }
    }

    /// `InvalidArgument` about one named argument, as AWS words it.
    pub fn invalid_argument(message: impl Into<Cow<'static, str>>, name: &str, value: &str) -> Self {
        Self::with_message(ErrorCode::InvalidArgument, message)
            .field("ArgumentName", name)
            .field("ArgumentValue", value)
    }

    /// `NotImplemented`, for a header with a setting that we do not have: if it were ignored, the client
    /// would get something else than it requested.
    pub fn header_not_implemented(header: &str) -> Self {
        Self::with_message(
            ErrorCode::NotImplemented,
            "A header you provided implies functionality that is not implemented",
        )
        .field("Header", header)
    }

    pub fn status(&self) -> StatusCode {
        self.code.status()
    }

    /// The body of the response. `resource` is the path of the request, as the client wrote it.
    ///
    /// Responses to `HEAD` and responses with status 304 have no body, so there the caller must leave it out.
    pub fn to_xml(&self, resource: &str, request_id: &str, host_id: &str) -> String {
        let mut xml = XmlWriter::document();
        xml.open("Error");
        xml.text("Code", self.code.as_str());
        // A message may quote a name with characters that XML forbids.
        let is_forbidden = |letter| match letter {
            '\t' | '\n' | '\r' => false,
            _ => matches!(letter, ..' ' | '\u{fffe}' | '\u{ffff}'),
        };
        xml.text("Message", &self.message.replace(is_forbidden, "\u{fffd}"));
        for (name, value) in &self.fields {
            xml.text(name, value);
        }
        xml.text("Resource", resource);
        xml.text("RequestId", request_id);
        xml.text("HostId", host_id);
        xml.close("Error");
        xml.finish()
    }
}

impl From<ErrorCode> for S3Error {
    fn from(code: ErrorCode) -> Self {
        Self::new(code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn body_has_the_elements_of_aws_in_order_and_escaped() {
        let error = S3Error::new(ErrorCode::NoSuchKey).field("Key", "a<b&c");
        assert_eq!(
            error.to_xml("/bucket/a%3Cb", "ID1", "HOST1"),
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>NoSuchKey</Code>\
             <Message>The specified key does not exist.</Message><Key>a&lt;b&amp;c</Key>\
             <Resource>/bucket/a%3Cb</Resource><RequestId>ID1</RequestId><HostId>HOST1</HostId></Error>"
        );
    }
}
