//! Reads the conditions of a WebDAV request: `If-Match`, `If-None-Match`, `If-Unmodified-Since`, and `If` (RFC 4918, section 10.4).

use super::lock::parse_lock_token;
use crate::conditions::{EtagMatch, strip_etag};
use crate::error::S3Error;
use crate::head::RequestHead;
use crate::time::parse_http_date;

/// Each resource that an `If` header names costs a lookup.
const RESOURCES_MAX: usize = 8;

/// What a condition can test of a file or folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResourceState<'a> {
    Missing,
    /// A folder may have no ETag.
    Exists {
        etag: Option<&'a str>,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DavConditions {
    if_match: Option<EtagMatch>,
    if_none_match: Option<EtagMatch>,
    /// `None` also beside `If-Match`, which takes precedence.
    pub if_unmodified_since_ms: Option<u64>,
    /// The lists of the `If` header, by resource. The header holds if any list does.
    pub resources: Vec<ResourceLists>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceLists {
    /// `None` stands for the URL of the request.
    pub url: Option<String>,
    lists: Vec<Vec<Term>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Term {
    is_negated: bool,
    test: Test,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Test {
    Etag(String),
    /// `None` for a token that no lock has.
    Token(Option<[u8; 16]>),
}

impl DavConditions {
    pub fn of(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        let text = head.filled_header("if")?;
        let fault = |text| {
            S3Error::invalid_argument("The If header is malformed, or names more than 8 URLs.", "If", text)
        };
        let resources = text.map(|text| parse_if(text).ok_or_else(|| fault(text))).transpose()?;
        let if_match = head.filled_header("if-match")?.map(EtagMatch::parse);
        let since = head.filled_header("if-unmodified-since")?.filter(|_| if_match.is_none());
        Ok(Self {
            if_match,
            if_unmodified_since_ms: since.and_then(parse_http_date),
            if_none_match: head.filled_header("if-none-match")?.map(EtagMatch::parse),
            resources: resources.unwrap_or_default(),
        })
    }

    /// The lock tokens that the request submits.
    pub fn tokens(&self) -> Vec<[u8; 16]> {
        self.resources.iter().flat_map(ResourceLists::tokens).collect()
    }

    pub fn has_http_conditions(&self) -> bool {
        self.if_match.is_some() || self.if_none_match.is_some()
    }

    /// Whether `If-Match` and `If-None-Match` hold for the resource of the request.
    pub fn http_conditions_hold(&self, state: ResourceState<'_>) -> bool {
        let matches = |tags: &EtagMatch| match state {
            ResourceState::Missing => false,
            ResourceState::Exists { etag } => {
                *tags == EtagMatch::Any || etag.is_some_and(|it| tags.matches(it))
            }
        };
        self.if_match.as_ref().is_none_or(matches) && !self.if_none_match.as_ref().is_some_and(matches)
    }
}

impl ResourceLists {
    /// Whether the outcome depends on the resource.
    pub fn tests_etag(&self) -> bool {
        self.lists.iter().flatten().any(|term| matches!(term.test, Test::Etag(_)))
    }

    pub fn tokens(&self) -> impl Iterator<Item = [u8; 16]> {
        self.lists
            .iter()
            .flatten()
            .filter_map(|term| if let Test::Token(token) = term.test { token } else { None })
    }

    /// `locks` are the tokens of the resource's locks.
    pub fn holds(&self, state: ResourceState<'_>, locks: &[[u8; 16]]) -> bool {
        let holds = |term: &Term| {
            let matches = match &term.test {
                Test::Etag(etag) => state == ResourceState::Exists { etag: Some(etag) },
                Test::Token(token) => token.is_some_and(|token| locks.contains(&token)),
            };
            matches != term.is_negated
        };
        self.lists.iter().any(|list| list.iter().all(holds))
    }
}

fn parse_if(mut text: &str) -> Option<Vec<ResourceLists>> {
    let mut resources: Vec<ResourceLists> = Vec::new();
    while !text.is_empty() {
        if let Some((url, rest)) = enclosed(text, '<', '>') {
            resources.push(ResourceLists { url: Some(url.to_owned()), lists: Vec::new() });
            text = rest;
        } else if resources.is_empty() {
            resources.push(ResourceLists { url: None, lists: Vec::new() });
        }
        let (list, rest) = parse_list(text)?;
        resources.last_mut()?.lists.push(list);
        text = rest;
    }
    (resources.len() <= RESOURCES_MAX).then_some(resources)
}

/// Reads terms in parentheses, and returns them with the text after them.
fn parse_list(text: &str) -> Option<(Vec<Term>, &str)> {
    let (mut text, mut terms) = (text.strip_prefix('(')?.trim_start(), Vec::new());
    loop {
        if let Some(rest) = text.strip_prefix(')') {
            return (!terms.is_empty()).then_some((terms, rest.trim_start()));
        }
        let after_not = text.split_at_checked(3).filter(|(word, _)| word.eq_ignore_ascii_case("not"));
        let term = after_not.map_or(text, |(_, rest)| rest.trim_start());
        let (test, rest) = match enclosed(term, '[', ']') {
            Some((etag, rest)) => (Test::Etag(strip_etag(etag).to_owned()), rest),
            None => {
                enclosed(term, '<', '>').map(|(token, rest)| (Test::Token(parse_lock_token(token)), rest))?
            }
        };
        terms.push(Term { is_negated: after_not.is_some(), test });
        text = rest;
    }
}

fn enclosed(text: &str, open: char, close: char) -> Option<(&str, &str)> {
    let (inner, rest) = text.strip_prefix(open)?.split_once(close)?;
    Some((inner, rest.trim_start()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(value: &str) -> Result<DavConditions, S3Error> {
        let request =
            http::Request::builder().uri("/bucket/key").header("if", value.as_bytes()).body(()).unwrap();
        DavConditions::of(&RequestHead::from(&request))
    }

    #[test]
    fn the_if_header_holds_if_all_terms_of_one_list_do() {
        for (value, expected) in [
            (r#"(["a"])"#, true),
            (r#"([W/"a"])"#, true),
            (r#"(["b"])"#, false),
            (r#"(["b"]) (["a"])"#, true),
            (r#"(<urn:uuid:1> ["a"])"#, false),
            (r#"(<opaquelocktoken:00000000-0000-0000-0000-000000000000> ["a"])"#, true),
            (r#"(<opaquelocktoken:00000000-0000-0000-0000-000000000001>)"#, false),
            (r#"(Not <DAV:no-lock> ["a"])"#, true),
            (r#"( not["a"] )"#, false),
        ] {
            let [lists] = &parse(value).unwrap().resources[..] else { panic!("{value}") };
            assert_eq!(
                lists.holds(ResourceState::Exists { etag: Some("a") }, &[[0; 16]]),
                expected,
                "{value}"
            );
        }
        assert!(!parse(r#"(["a"])"#).unwrap().resources[0].holds(ResourceState::Missing, &[]));
    }

    #[test]
    fn a_tagged_list_names_its_resource() {
        let resources =
            parse(r#"<https://host//bucket/a%20b> (["a"]) (["b"]) </bucket/c> (["c"])"#).unwrap().resources;
        let keys: Vec<_> = resources.iter().map(|it| it.url.as_deref().unwrap()).collect();
        assert_eq!((keys, resources[0].lists.len()), (vec!["https://host//bucket/a%20b", "/bucket/c"], 2));
    }

    #[test]
    fn a_malformed_if_header_is_refused() {
        let many = r#"</bucket/a> (["a"]) "#.repeat(9);
        for value in
            ["()", "(", r#"["a"]"#, r#"(["a")"#, "</bucket/a>", "(Not)", "(é)", r#"(["a"]) x"#, &many]
        {
            assert!(parse(value).is_err(), "{value}");
        }
    }
}
