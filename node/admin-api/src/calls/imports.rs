//! Calls that import buckets and users from other S3 stores.

use std::collections::BTreeMap;
use std::time::Duration;

use http::Method;

use crate::call::{Call, Declaration, Role};
use crate::calls::Deleted;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListImports>(),
    Declaration::of::<GetImport>(),
    Declaration::of::<StartImport>(),
    Declaration::of::<FinishImport>(),
    Declaration::of::<CancelImport>(),
    Declaration::of::<ImportUser>(),
    Declaration::of::<ImportEvents>(),
];

object! {
    /// Lists the buckets that are being imported or were imported.
    #[serde(deny_unknown_fields)]
    pub struct ListImports {}
}

object! {
    /// All imports of the site.
    pub struct Imports {
        /// The imports, oldest first.
        pub imports: Vec<Import>,
        /// Why a pass was last interrupted, if one is running and that was within the last minute.
        pub failure: Option<String>,
    }
}

choice! {
    /// How far an import is.
    pub enum ImportState {
        /// A pass is running.
        Copying = "copying",
        /// The pass has ended. The bucket is read-only until another pass has run or the import is finished.
        Copied = "copied",
        /// The bucket is open to clients.
        Finished = "finished",
    }
}

object! {
    /// The import of one bucket. The counts are those of its last pass.
    pub struct Import {
        /// The name of the bucket at this site.
        pub bucket: String,
        /// The URL of the source bucket.
        pub source: String,
        /// The name of the user or group that owns the bucket.
        pub owner: String,
        /// How far it is.
        pub state: ImportState,
        /// The number of the pass, from 1.
        pub pass: u32,
        /// When the pass began.
        pub begun: String,
        /// When the pass ended, or when the import was finished.
        pub ended: Option<String>,
        /// Versions and delete markers of the source that were compared.
        pub compared: u64,
        /// The total size of the compared versions.
        pub compared_bytes: u64,
        /// Versions and delete markers that were copied.
        pub copied: u64,
        /// The total size of the copied versions.
        pub copied_bytes: u64,
        /// Settings that were changed, and versions that got other tags, ACLs, locks or classes.
        pub changed: u64,
        /// Versions and delete markers that were removed, because the source no longer has them.
        pub removed: u64,
        /// Objects and settings that are not here as they are at the source.
        pub problems: u64,
        /// Those of the problems that keep the import from being finished.
        pub blocking: u64,
    }
}

impl Import {
    fn example(state: ImportState) -> Self {
        Self {
            bucket: "runs".to_owned(),
            source: "https://minio.example.org:9000/runs".to_owned(),
            owner: "alice".to_owned(),
            state,
            pass: 1,
            begun: "2026-03-01T12:00:00.000Z".to_owned(),
            ended: (state != ImportState::Copying).then(|| "2026-03-01T12:40:00.000Z".to_owned()),
            compared: 1200,
            compared_bytes: 300 << 30,
            copied: 1200,
            copied_bytes: 300 << 30,
            changed: 2,
            removed: 0,
            problems: 0,
            blocking: 0,
        }
    }
}

impl Call for ListImports {
    type Answer = Imports;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, Imports) {
        (Self {}, Imports { imports: vec![Import::example(ImportState::Copying)], failure: None })
    }
}

object! {
    /// Reports on the import of one bucket.
    #[serde(deny_unknown_fields)]
    pub struct GetImport {
        /// The name of the bucket at this site.
        pub bucket: String,
        /// Whether to count what its lifecycle rules would expire at once. This reads all its versions.
        pub count_expired: Option<bool>,
    }
}

object! {
    /// An import with its problems.
    pub struct ImportReport {
        /// The state of the import, and the counts of its last pass.
        pub import: Import,
        /// The first 1,000 problems of the pass.
        pub problems: Vec<ImportProblem>,
        /// Why a pass of the site was last interrupted, if that was within the last minute.
        pub failure: Option<String>,
        /// The versions that the lifecycle rules would expire at once, if they were counted.
        pub expired_versions: Option<u64>,
        /// The total size of these versions.
        pub expired_bytes: Option<u64>,
    }
}

choice! {
    /// What a problem means.
    pub enum ProblemKind {
        /// It was copied, but differs in a detail.
        Differs = "differs",
        /// It was not copied.
        NotCopied = "not copied",
        /// It was not copied, and the import cannot be finished without it.
        Blocking = "blocking",
    }
}

object! {
    /// An object or setting that is not here as it is at the source.
    pub struct ImportProblem {
        /// What it means.
        pub kind: ProblemKind,
        /// The object key, unless the problem concerns the bucket.
        pub key: Option<String>,
        /// The version ID at the source.
        pub version: Option<String>,
        /// What differs, or why it was not copied.
        pub reason: String,
    }
}

impl Call for GetImport {
    type Answer = ImportReport;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, ImportReport) {
        let import = Import::example(ImportState::Copied);
        let report = ImportReport {
            import,
            problems: Vec::new(),
            failure: None,
            expired_versions: Some(0),
            expired_bytes: Some(0),
        };
        (Self { bucket: "runs".to_owned(), count_expired: Some(true) }, report)
    }
}

object! {
    /// Creates a bucket and starts to import it, or starts another pass over a bucket that is being imported.
    #[serde(deny_unknown_fields)]
    pub struct StartImport {
        /// The name of the bucket at this site.
        pub bucket: String,
        /// The URL of the source bucket. Without a path, the source bucket has the same name. `*.` before the host selects
        /// virtual-hosted addressing.
        pub from: String,
        /// The region for which requests to the source are signed; by default `us-east-1`.
        pub region: Option<String>,
        /// An access key that can read the whole source bucket.
        pub access_key: String,
        /// Its secret key. The site stores it encrypted until the import is finished.
        pub secret_key: String,
        /// Up to 100 keys of SSE-C objects, in base64 or hexadecimal.
        pub secret_customer_keys: Option<Vec<String>>,
        /// CA certificates in PEM, up to 16 KiB, which are trusted in addition to those of the machines.
        pub ca_certificates: Option<String>,
        /// The owner of the new bucket. By default it is the imported user who owns the source bucket or the key, or root.
        pub owner: Option<String>,
        /// Up to 100 user IDs of the source, each with the name of a user here. Imported users need no entry.
        pub users: Option<BTreeMap<String, String>>,
        /// Whether the bucket policy is left out.
        pub skip_policy: Option<bool>,
    }
}

impl Call for StartImport {
    type Answer = Import;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    const PATIENCE: Duration = Duration::from_secs(90);

    fn example() -> (Self, Import) {
        let request = Self {
            bucket: "runs".to_owned(),
            from: "https://minio.example.org:9000".to_owned(),
            region: None,
            access_key: "the-access-key".to_owned(),
            secret_key: "the-secret".to_owned(),
            secret_customer_keys: None,
            ca_certificates: None,
            owner: Some("alice".to_owned()),
            users: None,
            skip_policy: None,
        };
        (request, Import::example(ImportState::Copying))
    }
}

object! {
    /// Opens an imported bucket to clients, and accepts the problems of its last pass.
    #[serde(deny_unknown_fields)]
    pub struct FinishImport {
        /// The name of the bucket at this site.
        pub bucket: String,
        /// The pass whose problems are accepted. The call fails if another has begun since.
        pub pass: u32,
    }
}

impl Call for FinishImport {
    type Answer = Import;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Import) {
        (Self { bucket: "runs".to_owned(), pass: 1 }, Import::example(ImportState::Finished))
    }
}

object! {
    /// Deletes a bucket whose import is not finished, with all that was copied. The source is not changed.
    #[serde(deny_unknown_fields)]
    pub struct CancelImport {
        /// The name of the bucket at this site.
        pub bucket: String,
    }
}

impl Call for CancelImport {
    type Answer = Deleted;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Deleted) {
        (Self { bucket: "runs".to_owned() }, Deleted { deleted: "runs".to_owned() })
    }
}

object! {
    /// Creates a user with the access keys from another store. A repetition adds only the keys that are new.
    #[serde(deny_unknown_fields)]
    pub struct ImportUser {
        /// The ID by which the ACLs and policies of the other store name the user.
        pub former_id: String,
        /// The name of the user here.
        pub name: String,
        /// The e-mail address.
        pub email: Option<String>,
        /// When the user was created, in ISO 8601.
        pub created: Option<String>,
        /// Up to 100 access keys.
        pub keys: Vec<ImportedKey>,
        /// Whether an existing user of this name is the same person, and gets the keys.
        pub merge: Option<bool>,
    }
}

object! {
    /// An access key of another store.
    #[serde(deny_unknown_fields)]
    pub struct ImportedKey {
        /// 3 to 128 printable ASCII characters other than `/ , =`.
        pub access_key: String,
        /// 1 to 256 bytes.
        pub secret_key: String,
        /// Whether requests may be signed with it.
        pub enabled: bool,
        /// When it was created, in ISO 8601.
        pub created: Option<String>,
    }
}

object! {
    /// A user who was imported.
    pub struct UserImported {
        /// The ID of the user here.
        pub id: String,
        /// The name in the request.
        pub name: String,
    }
}

impl Call for ImportUser {
    type Answer = UserImported;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, UserImported) {
        let key = ImportedKey {
            access_key: "the-access-key".to_owned(),
            secret_key: "the-secret".to_owned(),
            enabled: true,
            created: None,
        };
        let request = Self {
            former_id: "alice".to_owned(),
            name: "alice".to_owned(),
            email: None,
            created: None,
            keys: vec![key],
            merge: None,
        };
        (request, UserImported { id: "12670f3a9c1b44d2".to_owned(), name: "alice".to_owned() })
    }
}

object! {
    /// Adds events that were waiting at a site of format version 0 to a queue, unless the queue has newer ones.
    #[serde(deny_unknown_fields)]
    pub struct ImportEvents {
        /// The name of the queue. If it is new, every bucket may use it.
        pub queue: String,
        /// Up to 10 events, oldest first, as `mucura export-users` writes them.
        pub events: Vec<String>,
    }
}

object! {
    /// The queue that has received events.
    pub struct EventsImported {
        /// The name of the queue.
        pub queue: String,
    }
}

impl Call for ImportEvents {
    type Answer = EventsImported;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, EventsImported) {
        let queue = "uploads".to_owned();
        (
            Self { queue: queue.clone(), events: vec!["02000472756e73010000".to_owned()] },
            EventsImported { queue },
        )
    }
}
