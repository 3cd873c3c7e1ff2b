//! The fixed values of the S3 protocol, such as the permissions of a grant.
//!
//! Each is declared only here. `s3-wire` reads and writes them as text, and records store them. A record
//! holds the position of a variant, so a new variant is added at the end.

mod access;
mod checksum;
mod event;
mod lock;
mod words;

pub use access::{Acl, CannedAcl, GRANTS_MAX, Grant, Grantee, Ownership, Permission, PublicAccessBlock};
pub use checksum::{Adler32, BodySums, ChecksumAlgorithm, ChecksumType};
pub use event::ObjectEvent;
pub use lock::{DefaultRetention, LegalHold, Retention, RetentionMode, RetentionPeriod};
pub use words::UnknownWord;

#[cfg(test)]
mod tests {
    use std::str::FromStr;

    use serde::Serialize;

    use super::*;
    use crate::{Timestamp, UserId};

    fn bytes(value: impl Serialize) -> Vec<u8> {
        postcard::to_vec(&value).unwrap()
    }

    /// Rows and log entries hold these bytes. If a variant moved, stored bytes would get another meaning.
    #[test]
    fn records_hold_each_word_as_they_always_did() {
        use Grantee::{AllUsers, AuthenticatedUsers, LogDelivery, User};
        use Permission::{FullControl, Read, ReadAcp, Write, WriteAcp};
        assert_eq!(bytes([FullControl, Read, Write, ReadAcp, WriteAcp]), [0, 1, 2, 3, 4]);
        assert_eq!(bytes([User(UserId(7)), AllUsers, AuthenticatedUsers, LogDelivery]), [0, 7, 1, 2, 3]);
        assert_eq!(bytes(Acl::private(UserId(7))), [1, 0, 7, 0]);
        use Ownership::{BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter};
        assert_eq!(bytes([BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter]), [0, 1, 2]);
        let block = PublicAccessBlock { ignore_public_acls: true, ..Default::default() };
        assert_eq!(bytes(block), [0, 1, 0, 0]);
        use RetentionMode::{Compliance, Governance};
        assert_eq!(bytes(Retention { mode: Compliance, until: Timestamp(9) }), [1, 9]);
        assert_eq!(
            bytes(DefaultRetention { mode: Governance, period: RetentionPeriod::Years(2) }),
            [0, 1, 2]
        );
        use ChecksumAlgorithm::{Crc32, Crc32c, Crc64Nvme, Sha1, Sha256};
        assert_eq!(bytes([Crc32, Crc32c, Crc64Nvme, Sha1, Sha256]), [0, 1, 2, 3, 4]);
        assert_eq!(bytes([ChecksumType::Composite, ChecksumType::FullObject]), [0, 1]);
        let events =
            [ObjectEvent::CreatedPut, ObjectEvent::Removed, ObjectEvent::AclPut, ObjectEvent::Transitioned];
        assert_eq!(bytes(events), [0, 4, 8, 11]);
    }

    #[test]
    fn a_word_is_read_in_exactly_its_case() {
        assert!(Permission::ALL.iter().all(|one| Permission::from_str(one.as_str()) == Ok(*one)));
        assert!(ObjectEvent::ALL.iter().all(|one| ObjectEvent::from_str(one.as_str()) == Ok(*one)));
        assert_eq!(Permission::from_str("read"), Err(UnknownWord));
        assert_eq!(LegalHold::from_str(""), Err(UnknownWord));
    }
}
