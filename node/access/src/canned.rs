//! The grants that canned access control lists, such as `public-read`, stand for.

use mucura_types::{Acl, CannedAcl, Grant, Grantee, Permission, UserId};

/// The grants of a canned list for something that `owner` owns. `bucket_owner` is the owner of the bucket,
/// also if the list is that of an object.
pub fn expand_canned(canned: CannedAcl, owner: UserId, bucket_owner: UserId) -> Acl {
    let mut grants: Vec<Grant> = Vec::new();
    let mut add = |grantee: Grantee, permission| grants.push(Grant { grantee, permission });
    match canned {
        CannedAcl::Private
        | CannedAcl::AwsExecRead
        | CannedAcl::BucketOwnerRead
        | CannedAcl::BucketOwnerFullControl => {}
        CannedAcl::PublicRead => add(Grantee::AllUsers, Permission::Read),
        CannedAcl::PublicReadWrite => {
            add(Grantee::AllUsers, Permission::Read);
            add(Grantee::AllUsers, Permission::Write);
        }
        CannedAcl::AuthenticatedRead => add(Grantee::AuthenticatedUsers, Permission::Read),
        CannedAcl::LogDeliveryWrite => {
            add(Grantee::LogDelivery, Permission::Write);
            add(Grantee::LogDelivery, Permission::ReadAcp);
        }
    }
    add(Grantee::User(owner), Permission::FullControl);
    if owner != bucket_owner {
        let bucket_owner = Grantee::User(bucket_owner);
        match canned {
            CannedAcl::BucketOwnerRead => add(bucket_owner, Permission::Read),
            CannedAcl::BucketOwnerFullControl => add(bucket_owner, Permission::FullControl),
            _ => {}
        }
    }
    // Groups are added first, as in every list.
    Acl { grants }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANN: UserId = UserId(1);
    const BOB: UserId = UserId(2);

    fn lines(acl: &Acl) -> Vec<String> {
        acl.grants.iter().map(|grant| format!("{} {}", grant.grantee, grant.permission)).collect()
    }

    #[test]
    fn each_name_stands_for_the_grants_of_the_user_guide() {
        for (name, expected) in [
            ("private", vec!["user 0000000000000001 FULL_CONTROL"]),
            ("public-read", vec!["all users READ", "user 0000000000000001 FULL_CONTROL"]),
            (
                "public-read-write",
                vec!["all users READ", "all users WRITE", "user 0000000000000001 FULL_CONTROL"],
            ),
            ("authenticated-read", vec!["authenticated users READ", "user 0000000000000001 FULL_CONTROL"]),
            ("aws-exec-read", vec!["user 0000000000000001 FULL_CONTROL"]),
            ("bucket-owner-read", vec!["user 0000000000000001 FULL_CONTROL", "user 0000000000000002 READ"]),
            (
                "bucket-owner-full-control",
                vec!["user 0000000000000001 FULL_CONTROL", "user 0000000000000002 FULL_CONTROL"],
            ),
            (
                "log-delivery-write",
                vec!["log delivery WRITE", "log delivery READ_ACP", "user 0000000000000001 FULL_CONTROL"],
            ),
        ] {
            let canned = name.parse().unwrap();
            assert_eq!(lines(&expand_canned(canned, ANN, BOB)), expected, "{name}");
        }
        for canned in [CannedAcl::BucketOwnerRead, CannedAcl::BucketOwnerFullControl] {
            assert_eq!(expand_canned(canned, ANN, ANN), Acl::private(ANN));
        }
    }
}
