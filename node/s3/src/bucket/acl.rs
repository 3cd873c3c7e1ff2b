//! The access control lists that requests set.

use std::collections::{HashMap, HashSet};

use mucura_access::{expand_canned, resolve};
use mucura_s3_wire::acl::{AclRequest, GrantRequest, GranteeRef, parse_acl};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_types::{Acl, CannedAcl, Grantee, UserId};

use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;

/// The access control list of a bucket or object of `owner`, by its record.
pub(crate) fn of_record(acl: Option<&Acl>, owner: UserId) -> Acl {
    acl.cloned().unwrap_or_else(|| Acl::private(owner))
}

/// What a record stores of a list: nothing of the one that everything has by default.
pub(crate) fn to_record(acl: &Acl, owner: UserId) -> Option<Acl> {
    (*acl != Acl::private(owner)).then(|| acl.clone())
}

/// The list that the headers of a request give; none if they give none. `bucket_owner`
/// is that of the bucket that an object of `owner` lies in.
pub(crate) async fn requested(
    call: &Call<'_>,
    request: &AclRequest,
    owner: UserId,
    bucket_owner: UserId,
) -> Result<Option<Acl>, Failure> {
    Ok(match request {
        AclRequest::None => None,
        AclRequest::Canned(canned) => Some(expand_canned(*canned, owner, bucket_owner)),
        AclRequest::Grants(grants) => Some(of_grants(call, grants).await?),
    })
}

/// The list that is to replace that of a bucket or of an object in it, which
/// belongs to `owner`: by the headers of the request, or else by its body.
pub(crate) async fn replacement(
    call: &Call<'_>,
    bucket: &Bucket,
    request: &AclRequest,
    body: &[u8],
    owner: UserId,
) -> Result<Option<Acl>, Failure> {
    let list = match request {
        AclRequest::None if body.is_empty() => {
            let error = S3Error::new(ErrorCode::MissingSecurityHeader);
            return Err(error.field("MissingHeaderName", "x-amz-acl").into());
        }
        AclRequest::None => {
            let document = parse_acl(body)?;
            if document.owner != call.canonical(owner).to_string() {
                return Err(ErrorCode::AccessDenied.into());
            }
            of_grants(call, &document.grants).await?
        }
        // One of the two lists would be passed over.
        _ if !body.is_empty() => return Err(ErrorCode::UnexpectedContent.into()),
        request => requested(call, request, owner, bucket.record.owner).await?.unwrap_or_default(),
    };
    bucket.check_new_acl(request, &list)?;
    Ok(to_record(&list, owner))
}

/// Whether the list gives an object to the owner of its bucket.
pub(crate) fn gives_to_bucket_owner(request: &AclRequest) -> bool {
    *request == AclRequest::Canned(CannedAcl::BucketOwnerFullControl)
}

/// The list of these grants, with those whom they name looked up.
pub(crate) async fn of_grants(call: &Call<'_>, grants: &[GrantRequest]) -> Result<Acl, Failure> {
    if grants.iter().any(|(grantee, _)| matches!(grantee, GranteeRef::Email(_))) && !call.may_know_users() {
        // Otherwise any user could find out who has an account. AWS answers the same since it stopped taking them.
        let message = "Grants by e-mail address are not allowed here: use the canonical ID of the user";
        return Err(S3Error::with_message(ErrorCode::MethodNotAllowed, message).into());
    }
    let names_users = |(grantee, _): &GrantRequest| {
        matches!(grantee, GranteeRef::Email(_) | GranteeRef::Named(Grantee::User(_)))
    };
    let users = if grants.iter().any(names_users) { call.fresh.users().await? } else { Vec::new() };
    let grantees = Grantees::of(users.into_iter().map(|(id, user)| (call.canonical(id), user.email)));
    Ok(resolve(grants, |grantee| grantees.ids_of(grantee))?
        .with_users(|user| user.internal(call.store().site())))
}

/// All users, as grants name them: by an id of their own, or by an address that
/// others may have too.
struct Grantees {
    ids: HashSet<UserId>,
    by_email: HashMap<String, Vec<UserId>>,
}

impl Grantees {
    fn of(users: impl Iterator<Item = (UserId, String)>) -> Self {
        let mut ids = HashSet::from([mucura_store::ROOT_USER]);
        let mut by_email: HashMap<String, Vec<UserId>> = HashMap::new();
        for (id, email) in users {
            by_email.entry(email.to_lowercase()).or_default().push(id);
            ids.insert(id);
        }
        Self { ids, by_email }
    }

    /// The users that a grant may mean: several may have the same address.
    fn ids_of(&self, grantee: &GranteeRef) -> Vec<UserId> {
        match grantee {
            GranteeRef::Email(email) => self.by_email.get(&email.to_lowercase()).cloned().unwrap_or_default(),
            GranteeRef::Named(Grantee::User(id)) => self.ids.get(id).copied().into_iter().collect(),
            GranteeRef::Named(_) => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_survive_being_stored_and_the_default_takes_no_room() {
        let (owner, other) = (UserId(7), UserId(8));
        assert_eq!(to_record(&Acl::private(owner), owner), None);
        assert_eq!(of_record(None, owner), Acl::private(owner));
        for &canned in CannedAcl::ALL {
            let acl = expand_canned(canned, owner, other);
            assert_eq!(of_record(to_record(&acl, owner).as_ref(), owner), acl, "{canned:?}");
        }
        let nobody = Acl::default();
        assert_eq!(of_record(to_record(&nobody, owner).as_ref(), owner), nobody);
    }

    #[test]
    fn nobody_is_granted_what_another_of_their_address_was_meant_to_have() {
        let emails = [
            (1, "ann@example.org"),
            (2, "Ann@example.org"),
            (3, "bob@example.org"),
            (4, &UserId(3).to_string()),
        ];
        let grantees =
            Grantees::of(emails.map(|(number, email)| (UserId(number), email.to_owned())).into_iter());
        let by_email = |email: &str| grantees.ids_of(&GranteeRef::Email(email.to_owned()));
        let by_id = |id| grantees.ids_of(&GranteeRef::Named(Grantee::User(id)));
        assert_eq!(by_email("ann@EXAMPLE.org"), [UserId(1), UserId(2)]);
        assert_eq!(by_email("bob@example.org"), [UserId(3)]);
        assert!(by_email(&UserId(1).to_string()).is_empty());
        // Also where another user took the id for an address.
        assert_eq!(by_id(UserId(3)), [UserId(3)]);
        assert!(by_id(UserId(9)).is_empty());
    }
}
