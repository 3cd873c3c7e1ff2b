//! The principals of a statement: the users and services that it applies to.

use std::collections::BTreeSet;

use mucura_s3_wire::S3Error;
use mucura_types::UserId;

use crate::policy::Requester;
use crate::policy::json::Json;
use crate::policy::reference::Reference;
use crate::policy::refusal::invalid_principal;

/// The longest canonical id, and the longest name of a service, in bytes.
const ID_LEN_MAX: usize = 512;

/// One principal of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Principal {
    /// `*`: everyone, also without a signature.
    Everyone,
    User(UserId),
    /// A user or an account of another store, or one that did not exist when the policy was stored.
    Nobody,
    /// A part of the system, such as `logging.s3.amazonaws.com`.
    Service(String),
}

impl Principal {
    /// Reads the member `Principal` or `NotPrincipal` of a statement.
    pub(super) fn parse_all(json: &Json) -> Result<Vec<Self>, S3Error> {
        if json.text() == Some("*") {
            return Ok(vec![Self::Everyone]);
        }
        let mut principals = Vec::new();
        for (kind, names) in json.members().ok_or_else(|| invalid_principal(json.text().unwrap_or("")))? {
            let read = match kind.as_str() {
                "AWS" => Self::aws,
                "CanonicalUser" => Self::canonical,
                "Service" => Self::service,
                _ => return Err(invalid_principal(kind)),
            };
            for name in names.texts().ok_or_else(|| invalid_principal(kind))? {
                principals.push(read(name).ok_or_else(|| invalid_principal(name))?);
            }
        }
        if principals.is_empty() { Err(invalid_principal("")) } else { Ok(principals) }
    }

    /// Reads `*`, an account, or the ARN of an account or user. Here each user is an account of their own.
    fn aws(text: &str) -> Option<Self> {
        if text == "*" {
            return Some(Self::Everyone);
        }
        let references = Reference::find_all(text)?;
        let ids: BTreeSet<Option<UserId>> = references.iter().map(Reference::id).collect();
        // An ARN may name the user twice, as an account and as a user of it.
        Some(match ids.first() {
            Some(Some(id)) if ids.len() == 1 => Self::User(*id),
            _ => Self::Nobody,
        })
    }

    /// Reads a canonical id. Those of other stores have another format.
    fn canonical(text: &str) -> Option<Self> {
        let plain = text.len() <= ID_LEN_MAX && text.bytes().all(|byte| byte.is_ascii_graphic());
        let fits = !text.is_empty() && plain && !text.contains(['*', '?', '$']);
        fits.then(|| text.parse().map_or(Self::Nobody, Self::User))
    }

    fn service(text: &str) -> Option<Self> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-');
        let fits = text.contains('.') && text.len() <= ID_LEN_MAX && text.bytes().all(plain);
        fits.then(|| Self::Service(text.to_owned()))
    }

    /// Whether the principal is, or includes, the requester.
    pub(super) fn covers(&self, requester: Requester<'_>) -> bool {
        match (self, requester) {
            (Self::Everyone, _) => true,
            (Self::User(user), _) => requester.is_named_by(*user),
            (Self::Service(ours), Requester::Service(theirs)) => ours == theirs,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANN: Requester<'_> = Requester::User { id: UserId(0xaa), name: "ann", groups: &[] };
    /// A user whose name is the id of ann.
    const EVE: Requester<'_> = Requester::User { id: UserId(0xee), name: "00000000000000aa", groups: &[] };

    fn parse(json: &str) -> Result<Vec<Principal>, S3Error> {
        Principal::parse_all(&Json::parse(json).unwrap())
    }

    fn covers(json: &str, requester: Requester<'_>) -> bool {
        parse(json).unwrap().iter().any(|principal| principal.covers(requester))
    }

    #[test]
    fn a_user_is_given_by_id_in_every_form_and_a_name_is_nobody() {
        for json in [
            r#"{"AWS": ["bob", "00000000000000AA"]}"#,
            r#"{"AWS": "$00000000000000aa"}"#,
            r#"{"AWS": "arn:aws:iam::00000000000000aa:root"}"#,
            r#"{"AWS": "arn:aws:iam:::user/$00000000000000aa"}"#,
            r#"{"AWS": "arn:aws:iam::00000000000000aa:user/staff/00000000000000aa"}"#,
            r#"{"CanonicalUser": "00000000000000aa"}"#,
            r#""*""#,
            r#"{"AWS": "*"}"#,
        ] {
            assert!(covers(json, ANN), "{json}");
            let everyone = json.contains('*');
            assert_eq!(covers(json, EVE), everyone, "{json}");
            assert_eq!(covers(json, Requester::Anonymous), everyone, "{json}");
        }
        for json in [
            r#"{"AWS": "ann"}"#,
            r#"{"AWS": "arn:aws:iam::ann:root"}"#,
            r#"{"AWS": "arn:aws:iam::bob:user/00000000000000aa"}"#,
            r#"{"AWS": "arn:aws:iam::00000000000000bb:user/00000000000000aa"}"#,
            r#"{"CanonicalUser": "ann"}"#,
            r#"{"CanonicalUser": "79a59df900b949e55d96a1e698fbacedfd6e09d98eacf8f8d5218e7cd47ef2be"}"#,
        ] {
            assert!(!covers(json, ANN), "{json}");
        }
    }

    #[test]
    fn a_service_is_that_service_and_no_user() {
        let json = r#"{"Service": "logging.s3.amazonaws.com"}"#;
        assert!(covers(json, Requester::Service("logging.s3.amazonaws.com")));
        assert!(!covers(json, Requester::Service("events.amazonaws.com")));
        assert!(!covers(
            json,
            Requester::User { id: UserId(1), name: "logging.s3.amazonaws.com", groups: &[] }
        ));
    }

    #[test]
    fn what_names_nobody_is_refused() {
        for json in [
            "1",
            "[]",
            "{}",
            r#""ann""#,
            r#"{"AWS": []}"#,
            r#"{"AWS": ""}"#,
            r#"{"AWS": 1}"#,
            r#"{"AWS": "a*"}"#,
            r#"{"AWS": "arn:aws:iam::*:root"}"#,
            r#"{"AWS": "arn:aws:iam:::root"}"#,
            r#"{"AWS": "arn:aws:iam::ann:role/reader"}"#,
            r#"{"AWS": "arn:aws:s3:::ann"}"#,
            r#"{"CanonicalUser": "*"}"#,
            r#"{"Service": "*"}"#,
            r#"{"Federated": "accounts.example.org"}"#,
        ] {
            assert_eq!(parse(json).unwrap_err().message, "Invalid principal in policy", "{json}");
        }
    }
}
