//! Finds the grant of an access control list that gives a requester a permission.

use mucura_types::{Grant, Grantee, Permission};

use crate::policy::Requester;

/// The service that writes access logs. It is the only member of the log delivery group.
const LOG_DELIVERY_SERVICE: &str = "logging.s3.amazonaws.com";

/// Whether the requester is the grantee, or a member of the group that the grantee is.
pub fn reaches(grantee: Grantee, requester: Requester<'_>) -> bool {
    match (grantee, requester) {
        (Grantee::AllUsers, _) => true,
        (Grantee::AuthenticatedUsers, Requester::User { .. }) => true,
        (Grantee::LogDelivery, Requester::Service(name)) => name == LOG_DELIVERY_SERVICE,
        (Grantee::User(granted), _) => requester.is_named_by(granted),
        _ => false,
    }
}

/// The grant that gives the requester the permission. If there are several, it is the one for the smallest
/// group, so that a public grant is returned only if there is no other.
pub(super) fn grant_for(
    grants: impl Iterator<Item = Grant>,
    requester: Requester<'_>,
    wanted: Permission,
) -> Option<Grant> {
    grants.filter(|grant| grant.permission.includes(wanted) && reaches(grant.grantee, requester)).max_by_key(
        |grant| match grant.grantee {
            Grantee::AllUsers => 0,
            Grantee::AuthenticatedUsers => 1,
            Grantee::LogDelivery => 2,
            Grantee::User(_) => 3,
        },
    )
}

#[cfg(test)]
mod tests {
    use mucura_types::{Acl, UserId};

    use super::*;

    const ANN: Requester<'_> = Requester::User { id: UserId(1), name: "ann", groups: &[] };
    const BOB: Requester<'_> = Requester::User { id: UserId(2), name: "bob", groups: &[] };

    fn acl(grants: &[(Grantee, Permission)]) -> Acl {
        let grants = grants.iter().map(|&(grantee, permission)| Grant { grantee, permission });
        Acl { grants: grants.collect() }
    }

    #[test]
    fn grants_reach_those_they_name_and_no_one_else() {
        let acl = acl(&[
            (Grantee::User(UserId(1)), Permission::FullControl),
            (Grantee::AuthenticatedUsers, Permission::Read),
            (Grantee::LogDelivery, Permission::Write),
        ]);
        let granted = |requester, wanted| grant_for(acl.grants.iter().copied(), requester, wanted).is_some();
        assert!(granted(ANN, Permission::WriteAcp));
        assert!(granted(BOB, Permission::Read));
        assert!(!granted(BOB, Permission::Write));
        assert!(!granted(Requester::Anonymous, Permission::Read));
        assert!(granted(Requester::Service(LOG_DELIVERY_SERVICE), Permission::Write));
        assert!(!granted(Requester::Service("events.amazonaws.com"), Permission::Write));
    }

    #[test]
    fn a_public_grant_is_named_only_where_there_is_no_other() {
        let all = (Grantee::AllUsers, Permission::Read);
        let signed = (Grantee::AuthenticatedUsers, Permission::Read);
        let ann = (Grantee::User(UserId(1)), Permission::FullControl);
        let named = |grants: &[_]| {
            grant_for(acl(grants).grants.into_iter(), ANN, Permission::Read).map(|grant| grant.grantee)
        };
        assert_eq!(named(&[all, ann, signed]), Some(ann.0));
        assert_eq!(named(&[signed, all]), Some(signed.0));
    }
}
