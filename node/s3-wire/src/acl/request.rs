//! Reads the access control list that a request sets with its headers, `x-amz-acl` or `x-amz-grant-*`.

use http::HeaderMap;
use mucura_types::{CannedAcl, GRANTS_MAX, Grantee, Permission};

use crate::error::{ErrorCode, S3Error};

const CANNED: &str = "x-amz-acl";
/// The headers that grant a permission, in the order in which their grants enter the list.
const GRANT_HEADERS: [(&str, Permission); 5] = [
    ("x-amz-grant-read", Permission::Read),
    ("x-amz-grant-write", Permission::Write),
    ("x-amz-grant-read-acp", Permission::ReadAcp),
    ("x-amz-grant-write-acp", Permission::WriteAcp),
    ("x-amz-grant-full-control", Permission::FullControl),
];
/// The longest mail address that can exist, in bytes: 64 before the `@` and 255 after it.
const EMAIL_LEN_MAX: usize = 320;

/// A grantee as a request names them. Whether such a user exists has not been looked up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GranteeRef {
    /// A group, or a user by id.
    Named(Grantee),
    /// A user by address.
    Email(String),
}

pub type GrantRequest = (GranteeRef, Permission);

/// The access control list that the headers of a request set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AclRequest {
    /// The headers set none: the list is the one in the body, or the default.
    None,
    Canned(CannedAcl),
    /// At most [`GRANTS_MAX`] grants, which are the whole list.
    Grants(Vec<GrantRequest>),
}

impl AclRequest {
    /// Reads `x-amz-acl` and `x-amz-grant-*`.
    ///
    /// Fails with `InvalidRequest` if the request has both kinds, and with `InvalidArgument` for an unknown
    /// list, group or format.
    pub fn from_headers(headers: &HeaderMap) -> Result<Self, S3Error> {
        let mut grants = Vec::new();
        for (name, permission) in GRANT_HEADERS {
            for value in headers.get_all(name) {
                let value = std::str::from_utf8(value.as_bytes()).map_err(|_| unknown_format(name, ""))?;
                read_grantees(name, value, permission, &mut grants)?;
            }
        }
        let Some(canned) = headers.get(CANNED) else {
            return Ok(if grants.is_empty() { Self::None } else { Self::Grants(grants) });
        };
        if !grants.is_empty() {
            return Err(S3Error::with_message(
                ErrorCode::InvalidRequest,
                "Specifying both Canned ACLs and Header Grants is not allowed",
            ));
        }
        Self::from_name(&String::from_utf8_lossy(canned.as_bytes()))
    }

    /// Reads the name of a canned list, as in `x-amz-acl` and in the field `acl` of a form.
    pub fn from_name(name: &str) -> Result<Self, S3Error> {
        name.trim().parse().map(Self::Canned).map_err(|_| unknown_format(CANNED, name))
    }
}

pub(super) fn too_many_grants() -> String {
    format!("An access control list can have at most {GRANTS_MAX} grants.")
}

/// Reads `id="...", uri="...", emailAddress="..."`, the quotes being optional.
fn read_grantees(
    name: &'static str,
    value: &str,
    permission: Permission,
    grants: &mut Vec<GrantRequest>,
) -> Result<(), S3Error> {
    // No id, group URI or mail address has a comma, so commas within quotes need no special care.
    for pair in value.split(',').map(str::trim).filter(|pair| !pair.is_empty()) {
        let (kind, grantee) = pair.split_once('=').ok_or_else(|| unknown_format(name, value))?;
        let grantee = grantee.trim();
        let grantee = grantee.strip_prefix('"').and_then(|open| open.strip_suffix('"')).unwrap_or(grantee);
        if grants.len() == GRANTS_MAX {
            return Err(S3Error::invalid_argument(too_many_grants(), name, value));
        }
        if grantee.contains('"') {
            return Err(unknown_format(name, value));
        }
        let kind = kind.trim();
        let reference = if kind.eq_ignore_ascii_case("id") {
            by_id(grantee)?
        } else if kind.eq_ignore_ascii_case("uri") {
            by_uri(grantee)?
        } else if kind.eq_ignore_ascii_case("emailAddress") {
            by_email(grantee)?
        } else {
            return Err(unknown_format(name, value));
        };
        grants.push((reference, permission));
    }
    Ok(())
}

fn unknown_format(name: &str, value: &str) -> S3Error {
    S3Error::invalid_argument("Argument format not recognized", name, value)
}

pub(super) fn by_id(id: &str) -> Result<GranteeRef, S3Error> {
    id.parse().map(|user| GranteeRef::Named(Grantee::User(user))).map_err(|_| invalid_id(id))
}

pub(super) fn by_uri(uri: &str) -> Result<GranteeRef, S3Error> {
    Grantee::from_uri(uri)
        .map(GranteeRef::Named)
        .ok_or_else(|| S3Error::invalid_argument("Invalid group uri", "Group/URI", uri))
}

pub(super) fn by_email(email: &str) -> Result<GranteeRef, S3Error> {
    if email.is_empty() || email.len() > EMAIL_LEN_MAX {
        return Err(ErrorCode::UnresolvableGrantByEmailAddress.into());
    }
    Ok(GranteeRef::Email(email.to_owned()))
}

/// The error for a canonical id that no user has.
pub fn invalid_id(id: &str) -> S3Error {
    S3Error::invalid_argument("Invalid id", "CanonicalUser/ID", id)
}

#[cfg(test)]
mod tests {
    use http::{HeaderName, HeaderValue};
    use mucura_types::UserId;
    use proptest::prelude::*;

    use super::*;

    fn read(headers: &[(&'static str, &str)]) -> Result<AclRequest, S3Error> {
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            map.append(HeaderName::from_static(name), HeaderValue::from_bytes(value.as_bytes()).unwrap());
        }
        AclRequest::from_headers(&map)
    }

    fn code(result: Result<AclRequest, S3Error>) -> ErrorCode {
        result.unwrap_err().code
    }

    fn user(id: u64) -> GranteeRef {
        GranteeRef::Named(Grantee::User(UserId(id)))
    }

    #[test]
    fn a_name_or_grants_are_read_and_nothing_is_none() {
        assert_eq!(read(&[]), Ok(AclRequest::None));
        assert_eq!(read(&[("x-amz-acl", "public-read")]), Ok(AclRequest::Canned(CannedAcl::PublicRead)));
        let all = "http://acs.amazonaws.com/groups/global/AllUsers";
        assert_eq!(
            read(&[
                ("x-amz-grant-full-control", "id=0000000000000012"),
                (
                    "x-amz-grant-read",
                    &format!("uri=\"{all}\", ID=\"0000000000000034\" , emailAddress=\"ann@example.org\"")
                ),
                ("x-amz-grant-read", "id=0000000000000056"),
            ]),
            Ok(AclRequest::Grants(vec![
                (GranteeRef::Named(Grantee::AllUsers), Permission::Read),
                (user(0x34), Permission::Read),
                (GranteeRef::Email("ann@example.org".into()), Permission::Read),
                (user(0x56), Permission::Read),
                (user(0x12), Permission::FullControl),
            ]))
        );
    }

    #[test]
    fn what_is_not_understood_is_refused() {
        let both = [("x-amz-acl", "private"), ("x-amz-grant-read", "id=0000000000000001")];
        assert_eq!(code(read(&both)), ErrorCode::InvalidRequest);
        for value in ["public-ready", "", "Private"] {
            assert_eq!(code(read(&[("x-amz-acl", value)])), ErrorCode::InvalidArgument, "{value}");
        }
        for value in [
            "ann",
            "name=ann",
            "id=\"0000000000000001",
            "id=",
            "id=1",
            "uri=http://example.org/group",
            "id=a\"b",
        ] {
            assert_eq!(code(read(&[("x-amz-grant-write", value)])), ErrorCode::InvalidArgument, "{value}");
        }
        let many = "id=0000000000000001,".repeat(GRANTS_MAX + 1);
        assert_eq!(code(read(&[("x-amz-grant-write", &many)])), ErrorCode::InvalidArgument);
        assert!(read(&[("x-amz-grant-write", &many)]).unwrap_err().message.contains("at most 100 grants"));
    }

    proptest! {
        #[test]
        fn arbitrary_headers_never_panic(value in "[ -~]{0,60}") {
            let _read = read(&[("x-amz-grant-read", value.trim())]);
            let _read = read(&[("x-amz-acl", value.trim())]);
        }
    }
}
