//! The XML form of an access control list, `AccessControlPolicy`, read and written.

use mucura_types::{Acl, GRANTS_MAX, Grantee, UserId};

use crate::acl::request::{by_email, by_id, by_uri, too_many_grants};
use crate::acl::{GrantRequest, GranteeRef};
use crate::error::{ErrorCode, S3Error};
use crate::xml::reader::{Element, parse};
use crate::xml::{Owner, XmlWriter};

/// The longest body of a `PutBucketAcl` or `PutObjectAcl`, in bytes.
pub const ACL_LEN_MAX: usize = 64 << 10;

/// The body of a `PutBucketAcl` or `PutObjectAcl`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclDocument {
    /// The canonical id of the owner that the document names. Owners cannot be changed in this way: the
    /// caller refuses the request with `AccessDenied` if this is not the owner of the bucket or object.
    pub owner: String,
    /// The grants. The caller must look up whether their users exist.
    pub grants: Vec<GrantRequest>,
}

/// Reads an `AccessControlPolicy`.
///
/// Fails with `MalformedACLError` if the document is no such list or has more than [`GRANTS_MAX`] grants, and
/// with `InvalidArgument` for an unknown group or an invalid user id.
pub fn parse_acl(body: &[u8]) -> Result<AclDocument, S3Error> {
    let root = parse(body, ACL_LEN_MAX, "AccessControlPolicy").map_err(|error| match error.code {
        ErrorCode::MalformedXml => malformed(),
        _ => error,
    })?;
    let mut owner = None;
    let mut grants = None;
    for child in &root.children {
        match child.name.as_str() {
            "Owner" if owner.is_none() => owner = Some(only(child, "ID")?.to_owned()),
            "AccessControlList" if grants.is_none() => grants = Some(read_grants(child)?),
            _ => return Err(malformed()),
        }
    }
    match (owner, grants) {
        (Some(owner), Some(grants)) if !owner.is_empty() => Ok(AclDocument { owner, grants }),
        _ => Err(malformed()),
    }
}

fn read_grants(list: &Element) -> Result<Vec<GrantRequest>, S3Error> {
    if list.children.len() > GRANTS_MAX {
        return Err(S3Error::with_message(ErrorCode::MalformedAcl, too_many_grants()));
    }
    list.children.iter().map(read_grant).collect()
}

fn read_grant(grant: &Element) -> Result<GrantRequest, S3Error> {
    let mut grantee = None;
    let mut permission = None;
    for child in &grant.children {
        match child.name.as_str() {
            "Grantee" if grantee.is_none() => grantee = Some(read_grantee(child)?),
            "Permission" if permission.is_none() => {
                permission = Some(leaf(child)?.parse().map_err(|_| malformed())?);
            }
            _ => return Err(malformed()),
        }
    }
    match (grantee, permission) {
        (Some(grantee), Some(permission)) if grant.name == "Grant" => Ok((grantee, permission)),
        _ => Err(malformed()),
    }
}

/// The XML reader drops attributes, among them `xsi:type`, so the type of the grantee follows from the
/// element that names it: `ID`, `URI` or `EmailAddress`.
fn read_grantee(grantee: &Element) -> Result<GranteeRef, S3Error> {
    let mut found = None;
    for child in &grantee.children {
        let reference = match child.name.as_str() {
            "ID" => by_id(leaf(child)?)?,
            "URI" => by_uri(leaf(child)?)?,
            "EmailAddress" => by_email(leaf(child)?)?,
            "DisplayName" => continue,
            _ => return Err(malformed()),
        };
        if found.replace(reference).is_some() {
            return Err(malformed());
        }
    }
    found.ok_or_else(malformed)
}

/// The text of the child of that name. `MalformedACLError` if there is none or more than one.
fn only<'a>(element: &'a Element, name: &str) -> Result<&'a str, S3Error> {
    let mut named = element.children.iter().filter(|child| child.name == name);
    match (named.next(), named.next()) {
        (Some(child), None) => leaf(child),
        _ => Err(malformed()),
    }
}

fn leaf(element: &Element) -> Result<&str, S3Error> {
    element.leaf().map(str::trim).map_err(|_| malformed())
}

fn malformed() -> S3Error {
    ErrorCode::MalformedAcl.into()
}

/// The answer to `GetBucketAcl` and `GetObjectAcl`. `name_of` gives the display name of a user, and `None` if
/// the user was deleted.
pub fn access_control_policy(
    owner: &Owner,
    acl: &Acl,
    mut name_of: impl FnMut(UserId) -> Option<String>,
) -> String {
    let mut xml = XmlWriter::document();
    xml.open_root("AccessControlPolicy");
    xml.owner("Owner", owner);
    xml.open("AccessControlList");
    for grant in &acl.grants {
        xml.open("Grant");
        match (grant.grantee, grant.grantee.uri()) {
            (Grantee::User(id), _) => {
                xml.open(&grantee_of("CanonicalUser"));
                xml.text("ID", &id.to_string());
                xml.optional("DisplayName", name_of(id).as_deref());
            }
            (_, uri) => {
                xml.open(&grantee_of("Group"));
                xml.optional("URI", uri);
            }
        }
        xml.close("Grantee");
        xml.text("Permission", grant.permission.as_str());
        xml.close("Grant");
    }
    xml.close("AccessControlList");
    xml.close("AccessControlPolicy");
    xml.finish()
}

/// The opening tag of a `Grantee`, the only element of S3 that states its type in an attribute.
fn grantee_of(kind: &str) -> String {
    format!("Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"{kind}\"")
}

#[cfg(test)]
#[path = "document_tests.rs"]
mod tests;
