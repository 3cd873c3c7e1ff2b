//! The actions of S3 that policies allow or deny, and whether each is on a bucket or on an object.

use std::fmt;

/// What kind of resource an action is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Level {
    /// No bucket: bucket policies can name such an action, without effect.
    Service,
    /// A bucket, `arn:aws:s3:::bucket`.
    Bucket,
    /// An object, `arn:aws:s3:::bucket/key`.
    Object,
}

macro_rules! actions {
    ($($level:ident: $($name:ident)* ;)*) => {
        /// An action of S3, named as in policies without `s3:`. Several operations may need the same action.
        /// The same operation often needs different ones for the current object and for a version.
        ///
        /// See "Actions, resources, and condition keys for Amazon S3".
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum Action { $($($name,)*)* }

        impl Action {
            pub const ALL: &'static [Self] = &[$($(Self::$name,)*)*];

            /// The name in policies, such as `s3:GetObject`.
            pub fn as_str(self) -> &'static str {
                match self { $($(Self::$name => concat!("s3:", stringify!($name)),)*)* }
            }

            pub fn level(self) -> Level {
                match self { $($(Self::$name => Level::$level,)*)* }
            }
        }
    };
}

actions! {
    Service:
        GetAccountPublicAccessBlock ListAllMyBuckets PutAccountPublicAccessBlock ;
    Bucket:
        CreateBucket CreateBucketMetadataTableConfiguration CreateSession DeleteBucket
        DeleteBucketMetadataTableConfiguration DeleteBucketPolicy DeleteBucketWebsite
        GetAccelerateConfiguration GetAnalyticsConfiguration GetBucketAbac GetBucketAcl
        GetBucketCORS GetBucketLocation GetBucketLogging GetBucketMetadataTableConfiguration
        GetBucketNotification GetBucketObjectLockConfiguration GetBucketOwnershipControls
        GetBucketPolicy GetBucketPolicyStatus GetBucketPublicAccessBlock GetBucketRequestPayment
        GetBucketTagging GetBucketVersioning GetBucketWebsite GetEncryptionConfiguration
        GetIntelligentTieringConfiguration GetInventoryConfiguration GetLifecycleConfiguration
        GetMetricsConfiguration GetReplicationConfiguration ListBucket ListBucketMultipartUploads
        ListBucketVersions ListTagsForResource PutAccelerateConfiguration PutAnalyticsConfiguration
        PutBucketAbac PutBucketAcl PutBucketCORS PutBucketLogging PutBucketNotification
        PutBucketObjectLockConfiguration PutBucketOwnershipControls PutBucketPolicy
        PutBucketPublicAccessBlock PutBucketRequestPayment PutBucketTagging PutBucketVersioning
        PutBucketWebsite PutEncryptionConfiguration PutIntelligentTieringConfiguration
        PutInventoryConfiguration PutLifecycleConfiguration PutMetricsConfiguration
        PutReplicationConfiguration TagResource UntagResource
        UpdateBucketMetadataInventoryTableConfiguration
        UpdateBucketMetadataJournalTableConfiguration ListTrash PutTrashPeriod ;
    Object:
        AbortMultipartUpload BypassGovernanceRetention DeleteObject DeleteObjectTagging
        DeleteObjectVersion DeleteObjectVersionTagging GetObject GetObjectAcl GetObjectAttributes
        GetObjectLegalHold GetObjectRetention GetObjectTagging GetObjectTorrent GetObjectVersion
        GetObjectVersionAcl GetObjectVersionAttributes GetObjectVersionForReplication
        GetObjectVersionTagging GetObjectVersionTorrent InitiateReplication ListMultipartUploadParts
        ObjectOwnerOverrideToBucketOwner PutObject PutObjectAcl PutObjectLegalHold
        PutObjectRetention PutObjectTagging PutObjectVersionAcl PutObjectVersionTagging
        ReplicateDelete ReplicateObject ReplicateTags RestoreObject UpdateObjectEncryption
        CreateLink CreateShare RestoreFromTrash ;
}

impl Action {
    /// Whether this is one of Mucura's actions on the trash and on sharing, which AWS does not have.
    pub fn is_self_service(self) -> bool {
        matches!(
            self,
            Self::ListTrash
                | Self::RestoreFromTrash
                | Self::PutTrashPeriod
                | Self::CreateShare
                | Self::CreateLink
        )
    }

    /// The action with this name in policies, such as `s3:GetObject`, in upper or lower case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|action| action.as_str().eq_ignore_ascii_case(name))
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn actions_are_found_by_name_whatever_its_case() {
        for action in Action::ALL {
            assert_eq!(Action::from_name(&action.as_str().to_lowercase()), Some(*action));
        }
        assert_eq!(Action::from_name("s3:GetObjects"), None);
        assert_eq!(Action::GetObject.level(), Level::Object);
        assert_eq!(Action::PutBucketPolicy.level(), Level::Bucket);
    }
}
