//! Conditional requests: evaluates `If-Match`, `If-None-Match` and the date conditions of reads, copies and
//! writes.

use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::time::parse_http_date;

/// The entity tags that a condition lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EtagMatch {
    /// `*`: any object that exists.
    Any,
    /// Any of these tags, which are without quotes.
    OneOf(Vec<String>),
}

impl EtagMatch {
    /// Reads the value of the header: `*`, or tags separated by commas, with or without quotes.
    pub fn parse(text: &str) -> Self {
        if text.trim() == "*" {
            return Self::Any;
        }
        Self::OneOf(
            text.split(',').map(strip_etag).filter(|tag| !tag.is_empty()).map(str::to_owned).collect(),
        )
    }

    /// Whether the condition lists this tag, which is without quotes.
    pub fn matches(&self, etag: &str) -> bool {
        match self {
            Self::Any => true,
            Self::OneOf(tags) => tags.iter().any(|tag| tag == etag),
        }
    }
}

/// A tag without its quotes and the mark `W/` of a weak tag, which clients may or may not send.
pub fn strip_etag(text: &str) -> &str {
    let text = text.trim();
    let text = text.strip_prefix("W/").unwrap_or(text);
    text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).unwrap_or(text)
}

/// The dates against which conditions are evaluated. They differ after a rename, and for a date that a client has stated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dates {
    /// What clients get as `Last-Modified`.
    pub shown_ms: u64,
    /// When the content came to its name.
    pub arrived_ms: u64,
}

impl Dates {
    /// HTTP dates have no milliseconds.
    pub fn shows(self, date_ms: u64) -> bool {
        self.shown_ms / 1_000 == date_ms / 1_000
    }

    /// A date between the two may be that of another content, which had the name before.
    pub fn is_unchanged_since(self, date_ms: u64) -> bool {
        self.shows(date_ms) || date_ms / 1_000 > self.arrived_ms / 1_000
    }
}

/// Whether the value of `If-Range` is the ETag or the date of this object. A weak tag never is (RFC 9110, section 13.1.5).
pub fn if_range_holds(value: &str, etag: &str, dates: Dates) -> bool {
    match parse_http_date(value) {
        Some(date_ms) => dates.shows(date_ms),
        None => !value.starts_with("W/") && strip_etag(value) == etag,
    }
}

/// The conditions of a read, or of a copy on its source.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReadConditions {
    pub if_match: Option<EtagMatch>,
    pub if_none_match: Option<EtagMatch>,
    pub if_modified_since_ms: Option<u64>,
    pub if_unmodified_since_ms: Option<u64>,
}

impl ReadConditions {
    /// Reads the headers whose names begin with `prefix`. `now_ms` is the time since 1970.
    pub(crate) fn from_head(head: &RequestHead<'_>, prefix: &str, now_ms: u64) -> Result<Self, S3Error> {
        let header = |name: &str| head.filled_header(&format!("{prefix}{name}"));
        // A date that cannot be parsed is ignored (RFC 9110, section 13.1.3). So is `If-Modified-Since` with a
        // date in the future, as in S3: a client whose clock is ahead would go on with old data.
        let modified_since = header("if-modified-since")?.and_then(parse_http_date);
        Ok(Self {
            if_match: header("if-match")?.map(EtagMatch::parse),
            if_none_match: header("if-none-match")?.map(EtagMatch::parse),
            if_modified_since_ms: modified_since.filter(|since_ms| *since_ms <= now_ms),
            if_unmodified_since_ms: header("if-unmodified-since")?.and_then(parse_http_date),
        })
    }

    /// Evaluates the conditions for an object, whose `etag` is without quotes. If it must not be sent, the
    /// error is `NotModified` (304) or `PreconditionFailed` (412).
    pub fn check(&self, etag: &str, dates: Dates) -> Result<(), S3Error> {
        match (&self.if_match, self.if_unmodified_since_ms) {
            (Some(tags), _) if !tags.matches(etag) => return Err(failed("If-Match")),
            // If the request has `If-Match`, `If-Unmodified-Since` is ignored (RFC 9110, section 13.2.2).
            (None, Some(since_ms)) if !dates.is_unchanged_since(since_ms) => {
                return Err(failed("If-Unmodified-Since"));
            }
            _ => {}
        }
        match (&self.if_none_match, self.if_modified_since_ms) {
            (Some(tags), _) if tags.matches(etag) => Err(ErrorCode::NotModified.into()),
            (None, Some(since_ms)) if dates.is_unchanged_since(since_ms) => {
                Err(ErrorCode::NotModified.into())
            }
            _ => Ok(()),
        }
    }

    /// A text that differs for different conditions.
    pub fn to_text(&self) -> String {
        let tags = [&self.if_match, &self.if_none_match].map(|tags| match tags {
            None => String::new(),
            Some(EtagMatch::Any) => "*".to_owned(),
            Some(EtagMatch::OneOf(tags)) => tags.join(","),
        });
        let dates =
            [self.if_modified_since_ms, self.if_unmodified_since_ms].map(|ms| ms.unwrap_or(0).to_string());
        [tags, dates].concat().join("\n")
    }

    /// Evaluates the conditions for the source of a copy, where every failure is `PreconditionFailed`.
    pub fn check_source(&self, etag: &str, dates: Dates) -> Result<(), S3Error> {
        self.check(etag, dates).map_err(|error| match error.code {
            ErrorCode::NotModified if self.if_none_match.is_some() => {
                failed("x-amz-copy-source-If-None-Match")
            }
            ErrorCode::NotModified => failed("x-amz-copy-source-If-Modified-Since"),
            _ => error,
        })
    }
}

/// The conditions of a write or delete. They are evaluated in the same step that commits the change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteCondition {
    /// `If-Match`: only if there is an object with one of these tags.
    pub if_match: Option<EtagMatch>,
    /// `If-None-Match`: only if there is no object with one of these tags. With `*`: only if there is no
    /// object.
    pub if_none_match: Option<EtagMatch>,
}

impl WriteCondition {
    /// Only if there is an object with one of these tags.
    pub fn matches(tags: EtagMatch) -> Self {
        Self { if_match: Some(tags), if_none_match: None }
    }

    /// Whether the outcome reveals something about the entity tag of the existing object. Only users who may
    /// read the object may send such a condition.
    pub fn asks_for_tag(&self) -> bool {
        let named = |tags: &Option<EtagMatch>| matches!(tags, Some(EtagMatch::OneOf(_)));
        named(&self.if_match) || named(&self.if_none_match)
    }

    /// Reads the headers. `NotImplemented` for conditions that S3 does not offer for writes.
    pub(crate) fn from_head(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        for name in ["if-modified-since", "if-unmodified-since"] {
            if head.filled_header(name)?.is_some() {
                return Err(S3Error::header_not_implemented(name));
            }
        }
        let if_match = head.filled_header("if-match")?.map(EtagMatch::parse);
        let if_none_match = head.filled_header("if-none-match")?.map(EtagMatch::parse);
        if if_match.is_some() && if_none_match.is_some() {
            return Err(S3Error::header_not_implemented("If-None-Match"));
        }
        Ok(Self { if_match, if_none_match })
    }

    /// Evaluates the condition for the existing object's tag (without quotes), or `None` if there is no
    /// object.
    ///
    /// Fails with `PreconditionFailed`, or with `NoSuchKey` if there is `If-Match` but no object.
    pub fn check(&self, etag: Option<&str>) -> Result<(), S3Error> {
        match (&self.if_match, etag) {
            (Some(_), None) => return Err(ErrorCode::NoSuchKey.into()),
            (Some(tags), Some(etag)) if !tags.matches(etag) => return Err(failed("If-Match")),
            _ => {}
        }
        match (&self.if_none_match, etag) {
            (Some(tags), Some(etag)) if tags.matches(etag) => Err(failed("If-None-Match")),
            _ => Ok(()),
        }
    }
}

fn failed(condition: &str) -> S3Error {
    S3Error::new(ErrorCode::PreconditionFailed).field("Condition", condition)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Request;
    use proptest::prelude::*;

    const MODIFIED_MS: u64 = 784_111_777_500;
    const DATES: Dates = Dates { shown_ms: MODIFIED_MS, arrived_ms: MODIFIED_MS };
    const SAME: &str = "Sun, 06 Nov 1994 08:49:37 GMT";
    const BEFORE: &str = "Sun, 06 Nov 1994 08:49:36 GMT";
    const LATER: &str = "Sun, 06 Nov 1994 08:59:00 GMT";
    const NOW_MS: u64 = MODIFIED_MS + 60_000;

    fn request(headers: &[(&str, &str)]) -> Request<()> {
        let mut request = Request::builder();
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        request.body(()).unwrap()
    }

    fn read(headers: &[(&str, &str)]) -> u16 {
        let conditions =
            ReadConditions::from_head(&RequestHead::from(&request(headers)), "", NOW_MS).unwrap();
        conditions.check("abc", DATES).map_or_else(|error| error.status().as_u16(), |()| 200)
    }

    #[test]
    fn reads_follow_the_precedence_of_rfc_9110() {
        for (headers, status) in [
            (vec![], 200),
            (vec![("if-match", "\"abc\"")], 200),
            (vec![("if-match", "abc")], 200),
            (vec![("if-match", "*")], 200),
            (vec![("if-match", "\"x\", W/\"abc\"")], 200),
            (vec![("if-match", "\"x\"")], 412),
            (vec![("if-none-match", "\"abc\"")], 304),
            (vec![("if-none-match", "*")], 304),
            (vec![("if-none-match", "\"x\"")], 200),
            (vec![("if-modified-since", SAME)], 304),
            (vec![("if-modified-since", BEFORE)], 200),
            (vec![("if-modified-since", "yesterday")], 200),
            // A date in the future is no condition, nor is an empty header.
            (vec![("if-modified-since", LATER)], 200),
            (vec![("if-unmodified-since", LATER)], 200),
            (vec![("if-match", ""), ("if-none-match", " "), ("if-modified-since", "")], 200),
            (vec![("if-match", ""), ("if-unmodified-since", BEFORE)], 412),
            (vec![("if-none-match", ""), ("if-modified-since", SAME)], 304),
            (vec![("if-unmodified-since", SAME)], 200),
            (vec![("if-unmodified-since", BEFORE)], 412),
            // The condition on the date is ignored if there is one on the tag.
            (vec![("if-match", "abc"), ("if-unmodified-since", BEFORE)], 200),
            (vec![("if-none-match", "x"), ("if-modified-since", SAME)], 200),
            (vec![("if-match", "x"), ("if-none-match", "abc")], 412),
        ] {
            assert_eq!(read(&headers), status, "{headers:?}");
        }
    }

    #[test]
    fn copies_fail_where_reads_are_not_modified() {
        let request = request(&[("x-amz-copy-source-if-none-match", "abc")]);
        let conditions =
            ReadConditions::from_head(&RequestHead::from(&request), "x-amz-copy-source-", NOW_MS).unwrap();
        assert_eq!(conditions.check_source("abc", DATES).unwrap_err().code, ErrorCode::PreconditionFailed);
        assert_eq!(conditions.check_source("x", DATES), Ok(()));
    }

    #[test]
    fn writes_are_decided_by_what_is_there() {
        let read =
            |headers: &[(&str, &str)]| WriteCondition::from_head(&RequestHead::from(&request(headers)));
        let absent = read(&[("if-none-match", "*")]).unwrap();
        let matches = read(&[("if-match", "\"abc\"")]).unwrap();
        let code = |result: Result<(), S3Error>| result.map_err(|error| error.code);
        assert!(matches.asks_for_tag() && read(&[("if-none-match", "abc")]).unwrap().asks_for_tag());
        assert!(!absent.asks_for_tag() && !read(&[("if-match", " * ")]).unwrap().asks_for_tag());
        assert_eq!(code(absent.check(None)), Ok(()));
        assert_eq!(code(absent.check(Some("abc"))), Err(ErrorCode::PreconditionFailed));
        assert_eq!(code(matches.check(Some("abc"))), Ok(()));
        assert_eq!(code(matches.check(Some("x"))), Err(ErrorCode::PreconditionFailed));
        assert_eq!(code(matches.check(None)), Err(ErrorCode::NoSuchKey));
        let other = read(&[("if-none-match", "\"abc\"")]).unwrap();
        assert_eq!(code(other.check(Some("abc"))), Err(ErrorCode::PreconditionFailed));
        assert_eq!(code(other.check(Some("x"))), Ok(()));
        assert_eq!(code(other.check(None)), Ok(()));
        let empty = [("if-match", ""), ("if-none-match", ""), ("if-unmodified-since", "")];
        assert_eq!(read(&empty), Ok(WriteCondition::default()));
        for headers in
            [vec![("if-none-match", "*"), ("if-match", "abc")], vec![("if-unmodified-since", SAME)]]
        {
            assert_eq!(code(read(&headers).map(|_| ())), Err(ErrorCode::NotImplemented), "{headers:?}");
        }
    }

    proptest! {
        #[test]
        fn a_tag_matches_itself_however_it_is_written(tag in "[a-f0-9]{1,32}(-[0-9]{1,4})?", other in "[g-z]{1,8}") {
            for text in [tag.clone(), format!("\"{tag}\""), format!("W/\"{tag}\""), format!("\"{other}\", \"{tag}\"")] {
                prop_assert!(EtagMatch::parse(&text).matches(&tag));
                prop_assert!(!EtagMatch::parse(&text).matches("other"));
            }
        }

        #[test]
        fn arbitrary_conditions_never_panic(text in "[ -~]*", modified_ms: u64) {
            read(&[("if-match", &text), ("if-modified-since", &text)]);
            EtagMatch::parse(&text).matches(&text);
            ReadConditions { if_modified_since_ms: Some(modified_ms), ..Default::default() }.check(&text, DATES).ok();
            if_range_holds(&text, "abc", DATES);
        }
    }
}
