//! The names of all operations of the S3 API, and which of them are served.

macro_rules! operations {
    (served: $($served:ident)* ; known: $($known:ident)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum OperationName { $($served,)* $($known,)* }

        impl OperationName {
            pub const ALL: &'static [Self] = &[$(Self::$served,)* $(Self::$known,)*];

            /// The name in the S3 API, which logs and metrics use.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$served => stringify!($served),)*
                    $(Self::$known => stringify!($known),)*
                }
            }

            /// Whether this store serves the operation. If not, it answers `NotImplemented`.
            pub fn is_served(self) -> bool {
                matches!(self, $(Self::$served)|*)
            }
        }
    };
}

operations! {
    served:
        AbortMultipartUpload CompleteMultipartUpload CopyObject CorsPreflight CreateBucket
        CreateMultipartUpload DeleteBucket DeleteBucketCors DeleteBucketEncryption
        DeleteBucketLifecycle DeleteBucketOwnershipControls DeleteBucketPolicy
        DeleteBucketReplication DeleteBucketTagging
        DeleteBucketWebsite DeleteObject DeleteObjectTagging DeleteObjects DeletePublicAccessBlock
        GetBucketAccelerateConfiguration GetBucketAcl GetBucketAnalyticsConfiguration
        GetBucketCors GetBucketEncryption GetBucketIntelligentTieringConfiguration
        GetBucketInventoryConfiguration GetBucketLifecycleConfiguration GetBucketLocation
        GetBucketLogging GetBucketMetricsConfiguration GetBucketNotificationConfiguration
        GetBucketOwnershipControls GetBucketPolicy GetBucketPolicyStatus GetBucketReplication
        GetBucketRequestPayment GetBucketTagging GetBucketVersioning GetBucketWebsite GetObject
        GetObjectAcl GetObjectAttributes GetObjectLegalHold GetObjectLockConfiguration
        GetObjectRetention GetObjectTagging GetObjectTorrent GetPublicAccessBlock HeadBucket HeadObject
        ListBucketAnalyticsConfigurations ListBucketIntelligentTieringConfigurations
        ListBucketInventoryConfigurations ListBucketMetricsConfigurations ListBuckets
        ListMultipartUploads ListObjectVersions ListObjects ListObjectsV2 ListParts PostObject
        PutBucketAcl PutBucketCors PutBucketEncryption PutBucketLifecycleConfiguration
        PutBucketLogging PutBucketNotificationConfiguration PutBucketOwnershipControls
        PutBucketPolicy PutBucketReplication PutBucketRequestPayment PutBucketTagging PutBucketVersioning
        PutBucketWebsite PutObject PutObjectAcl PutObjectLegalHold PutObjectLockConfiguration
        PutObjectRetention PutObjectTagging PutPublicAccessBlock RenameObject UploadPart UploadPartCopy ;
    known:
        CreateBucketMetadataConfiguration CreateBucketMetadataTableConfiguration CreateSession
        DeleteBucketAnalyticsConfiguration DeleteBucketIntelligentTieringConfiguration
        DeleteBucketInventoryConfiguration DeleteBucketMetadataConfiguration
        DeleteBucketMetadataTableConfiguration DeleteBucketMetricsConfiguration
        GetBucketAbac GetBucketMetadataConfiguration
        GetBucketMetadataTableConfiguration PutBucketAbac
        PutBucketAccelerateConfiguration PutBucketAnalyticsConfiguration
        PutBucketIntelligentTieringConfiguration PutBucketInventoryConfiguration
        PutBucketMetricsConfiguration RestoreObject
        SelectObjectContent UpdateBucketMetadataInventoryTableConfiguration
        UpdateBucketMetadataJournalTableConfiguration UpdateObjectEncryption
}
