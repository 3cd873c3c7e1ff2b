//! The calls with which users move, copy, delete and restore files, undo that, and see who has changed what.

use crate::call::{Declaration, call};
use crate::calls::shares::Share;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<PlanOperation>(),
    Declaration::of::<StartOperation>(),
    Declaration::of::<GetOperation>(),
    Declaration::of::<StopOperation>(),
    Declaration::of::<ListOwnOperations>(),
    Declaration::of::<ListBucketActivity>(),
];

choice! {
    /// What a request asks for.
    pub enum FileAction {
        /// Moves or renames files and folders.
        Move = "move",
        /// Copies them. A copy whose name is taken gets a number, as in `fit (2).py`.
        Copy = "copy",
        /// Deletes files, and folders with their contents.
        Delete = "delete",
        /// Restores deleted files.
        Restore = "restore",
        /// Reverses an earlier move, copy or deletion.
        Undo = "undo",
        /// Continues an operation that has stopped.
        Resume = "resume",
    }
}

object! {
    /// What is to be done with which files.
    #[serde(deny_unknown_fields)]
    pub struct FileRequest {
        /// What is to be done.
        pub action: FileAction,
        /// The bucket that has the files. `undo` and `resume` need none.
        pub bucket: Option<String>,
        /// The keys of files, and the paths of folders with a slash at their end.
        #[serde(default)]
        pub paths: Vec<String>,
        /// For `move` and `copy`: the bucket of the destination; by default the same.
        pub to_bucket: Option<String>,
        /// For `move` and `copy`: the folder that they go into; by default the top of the bucket.
        pub to_folder: Option<String>,
        /// For `move` and `copy` of one path: its new name; by default it keeps its name.
        pub new_name: Option<String>,
        /// For `restore`, in place of `paths`: restore the keys that begin with this prefix.
        pub prefix: Option<String>,
        /// For `restore`: only what was removed at or after this time, in milliseconds since 1970.
        pub since_ms: Option<u64>,
        /// For `restore` with `prefix`: also undo overwrites and renames, as `RestoreOwnObjects` does.
        #[serde(default)]
        pub replaced: bool,
        /// For `undo` and `resume`: the ID of the operation.
        pub operation: Option<String>,
    }
}

impl FileRequest {
    pub fn new(action: FileAction) -> Self {
        let (bucket, to_bucket, to_folder, new_name, prefix, operation) =
            (None, None, None, None, None, None);
        Self {
            action,
            bucket,
            paths: Vec::new(),
            to_bucket,
            to_folder,
            new_name,
            prefix,
            since_ms: None,
            replaced: false,
            operation,
        }
    }

    fn example() -> Self {
        let (bucket, to_bucket) = (Some("user-alice".to_owned()), Some("group-juno".to_owned()));
        Self { bucket, paths: vec!["plots/".to_owned()], to_bucket, ..Self::new(FileAction::Move) }
    }
}

object! {
    /// People who can read something.
    pub struct Readers {
        /// The user who owns the bucket.
        pub user: Option<String>,
        /// The group that owns the bucket.
        pub group: Option<String>,
        /// The shares and links that the caller may know.
        pub shares: Vec<Share>,
        /// Whether there is a link that the caller may not know.
        pub by_link: bool,
        /// Whether a bucket policy or an ACL names some of them.
        pub by_policy: bool,
        /// Whether there are people whose names the caller may not know.
        pub others: bool,
    }
}

choice! {
    /// Why a file is left as it is.
    pub enum SkipReason {
        /// Another file or a folder has its new name.
        NameTaken = "name-taken",
        /// It was written after the plan, or after the operation that is being undone.
        Changed = "changed",
        /// A permission is missing, or the file is locked.
        Denied = "denied",
        /// Its data is lost, or has not arrived from another site.
        Unreadable = "unreadable",
        /// It is encrypted with a customer's key.
        CustomerKey = "customer-key",
        /// It would get new readers, and no plan has confirmed that.
        NewReaders = "new-readers",
        /// The site has rejected the change for another reason.
        Rejected = "rejected",
    }
}

object! {
    /// A file that is left as it is.
    pub struct SkippedFile {
        /// Its key in the source bucket.
        pub key: String,
        /// Why it is skipped.
        pub reason: SkipReason,
    }
}

object! {
    /// What a request would do.
    pub struct OperationPlan {
        /// What happens to the files: `move`, `copy`, `delete` or `restore`.
        pub action: FileAction,
        /// The number of files.
        pub files: u64,
        /// Their size in bytes. A restore does not count it.
        pub bytes: u64,
        /// Whether there are more. A plan looks at 250,000 objects at most.
        pub truncated: bool,
        /// Who gets access.
        pub gains: Readers,
        /// Who loses access.
        pub losses: Readers,
        /// The shares and links that end.
        pub ending: Vec<Share>,
        /// The number of files that are replaced.
        pub replaced: u64,
        /// The keys of the first 20 of them.
        pub replaced_keys: Vec<String>,
        /// The number of restored files that a share, link or policy opens to new readers.
        pub new_readers: u64,
        /// The number of files that are left as they are.
        pub skipped: u64,
        /// The first 20 of them.
        pub skipped_files: Vec<SkippedFile>,
        /// For an undo: the number of files that are no longer where the operation has left them.
        pub missing: u64,
        /// For the undo of a folder's rename: the number of files that were added or changed since, and go back with it.
        pub carried: u64,
        /// Confirms this plan in `StartOperation`.
        pub consent: String,
    }
}

object! {
    /// Shows what `StartOperation` would do, and changes nothing. It fails if a permission is missing, if a file is locked,
    /// or if a quota is too small.
    #[serde(deny_unknown_fields)]
    pub struct PlanOperation {
        /// What is to be done.
        pub request: FileRequest,
    }
}

call!(PlanOperation => OperationPlan, POST, User, {
    let nobody = Readers { user: None, group: None, shares: Vec::new(), by_link: false, by_policy: false, others: false };
    let plan = OperationPlan {
        action: FileAction::Move,
        files: 12,
        bytes: 48_211,
        truncated: false,
        gains: Readers { group: Some("juno".to_owned()), ..nobody.clone() },
        losses: nobody,
        ending: vec![Share::example()],
        replaced: 0,
        replaced_keys: Vec::new(),
        new_readers: 0,
        skipped: 1,
        skipped_files: vec![SkippedFile { key: "plots/mass.pdf".to_owned(), reason: SkipReason::NameTaken }],
        missing: 0,
        carried: 0,
        consent: "9f2c41d07be35a68-0".to_owned(),
    };
    (Self { request: FileRequest::example() }, plan)
});

choice! {
    /// How far an operation has come.
    pub enum OperationState {
        /// The site is working on it.
        Running = "running",
        /// It can be resumed or undone.
        Stopped = "stopped",
        /// It has handled all files.
        Done = "done",
    }
}

choice! {
    /// Why an operation has stopped.
    pub enum StopReason {
        /// Somebody has called `StopOperation`.
        Requested = "requested",
        /// The credential that began it was revoked. Signing out of a browser does not do that.
        Revoked = "revoked",
        /// A quota is full.
        Quota = "quota",
        /// The destination has readers that the plan did not show.
        NewReaders = "new-readers",
        /// A bucket is gone, a permission was withdrawn, or somebody has locked a file.
        Denied = "denied",
        /// The site has failed to carry out one step for ten minutes.
        Failed = "failed",
    }
}

object! {
    /// A file or folder in a bucket.
    pub struct FilePlace {
        /// The name of the bucket.
        pub bucket: String,
        /// The key of a file, or the path of a folder with a slash at its end.
        pub key: String,
    }
}

object! {
    /// A move, copy, deletion or restore.
    pub struct Operation {
        /// Its ID. It is `null` until the upgrade of all nodes is finished: the operation then runs within its request.
        pub id: Option<String>,
        /// What happens to the files: `move`, `copy`, `delete` or `restore`.
        pub action: FileAction,
        /// The user who began it.
        pub author: String,
        /// The first of its paths; `null` if the caller may not know it.
        pub from: Option<FilePlace>,
        /// Where a move or a copy puts that path, if the caller may know it.
        pub to: Option<FilePlace>,
        /// The number of its paths.
        pub paths: u32,
        /// How far it has come.
        pub state: OperationState,
        /// Why it has stopped, if it has.
        pub stop_reason: Option<StopReason>,
        /// When it began.
        pub started: String,
        /// When it last made progress.
        pub updated: String,
        /// The number of files that are done.
        pub files: u64,
        /// The size of the files that it has written, in bytes.
        pub bytes: u64,
        /// The number of files in its plan; `null` if there were too many to count.
        pub total_files: Option<u64>,
        /// Their size in bytes.
        pub total_bytes: Option<u64>,
        /// The number of files that it has left as they are.
        pub skipped: u64,
        /// The first 20 of them.
        pub skipped_files: Vec<SkippedFile>,
        /// The ID of the operation that it reverses.
        pub undoes: Option<String>,
        /// The ID of the last operation that has reversed it.
        pub undone_by: Option<String>,
        /// Whether the caller may stop it now.
        pub can_stop: bool,
        /// Whether the caller may resume it now.
        pub can_resume: bool,
        /// Whether the caller may undo it now.
        pub can_undo: bool,
    }
}

const EXAMPLE_ID: &str = "1a40c29e5b07f3d1";

impl Operation {
    fn example() -> Self {
        let place = |bucket: &str| Some(FilePlace { bucket: bucket.to_owned(), key: "plots/".to_owned() });
        Self {
            id: Some(EXAMPLE_ID.to_owned()),
            action: FileAction::Move,
            author: "alice".to_owned(),
            from: place("user-alice"),
            to: place("group-juno"),
            paths: 1,
            state: OperationState::Stopped,
            stop_reason: Some(StopReason::Quota),
            started: "2027-03-01T12:00:00.000Z".to_owned(),
            updated: "2027-03-01T12:00:02.000Z".to_owned(),
            files: 7,
            bytes: 30_512,
            total_files: Some(12),
            total_bytes: Some(48_211),
            skipped: 0,
            skipped_files: Vec::new(),
            undoes: None,
            undone_by: None,
            can_stop: false,
            can_resume: true,
            can_undo: true,
        }
    }
}

object! {
    /// Starts an operation, which the site completes even if the caller goes away. The call waits up to a second for it.
    /// A repeated call returns the operation that is running already.
    #[serde(deny_unknown_fields)]
    pub struct StartOperation {
        /// What is to be done.
        pub request: FileRequest,
        /// From `PlanOperation`. The call then fails, and the operation stops, if files would get other readers than the
        /// plan has shown. Without it, no file is replaced, and a restore skips files that would get new readers.
        pub consent: Option<String>,
    }
}

call!(StartOperation => Operation, POST, User, {
    (Self { request: FileRequest::example(), consent: Some("9f2c41d07be35a68-0".to_owned()) }, Operation::example())
});

object! {
    /// Returns the progress of an operation. While that is running, the call waits up to a second for its end.
    #[serde(deny_unknown_fields)]
    pub struct GetOperation {
        /// The ID of the operation.
        pub id: String,
    }
}

call!(GetOperation => Operation, POST, User, (Self { id: EXAMPLE_ID.to_owned() }, Operation::example()));

object! {
    /// Stops an operation. The caller must be its author, or manage one of its buckets.
    #[serde(deny_unknown_fields)]
    pub struct StopOperation {
        /// The ID of the operation.
        pub id: String,
    }
}

call!(StopOperation => Operation, POST, User, (Self { id: EXAMPLE_ID.to_owned() }, Operation::example()));

object! {
    /// Lists the caller's latest 50 operations.
    #[serde(deny_unknown_fields)]
    pub struct ListOwnOperations {}
}

object! {
    /// The operations that a user has started.
    pub struct Operations {
        /// The newest comes first.
        pub operations: Vec<Operation>,
    }
}

call!(ListOwnOperations => Operations, GET, User, (Self {}, Operations { operations: vec![Operation::example()] }));

choice! {
    /// What has happened to files outside an operation.
    pub enum FileEventKind {
        /// They were uploaded or overwritten.
        Written = "written",
        /// They got their present names by a rename.
        Renamed = "renamed",
        /// They were deleted, and are in the trash.
        Deleted = "deleted",
        /// The path was shared.
        Shared = "shared",
        /// A link to the path was made.
        Linked = "linked",
    }
}

object! {
    /// Changes of one kind that one user has made in quick succession.
    pub struct FileEvent {
        /// When the last of them happened.
        pub time: String,
        /// Who has made them; `null` if the site has no record of that.
        pub user: Option<String>,
        /// What has happened.
        pub kind: FileEventKind,
        /// The key of one file, or the folder that holds all of them.
        pub path: String,
        /// The number of files.
        pub files: u64,
        /// The user or group with whom the path was shared.
        pub recipient: Option<String>,
    }
}

object! {
    /// The recent changes of a bucket.
    pub struct BucketActivity {
        /// The latest 200 operations, the newest first.
        pub operations: Vec<Operation>,
        /// Up to 200 other changes of the last 30 days, the newest first.
        pub events: Vec<FileEvent>,
        /// Whether there were more changes than the call has read.
        pub truncated: bool,
    }
}

object! {
    /// Lists who has changed, moved, deleted or shared what in a bucket of the caller, or of a group in which the caller writes.
    #[serde(deny_unknown_fields)]
    pub struct ListBucketActivity {
        /// The name of the bucket.
        pub bucket: String,
    }
}

call!(ListBucketActivity => BucketActivity, POST, User, {
    let (time, user) = ("2027-03-01T09:00:00.000Z".to_owned(), Some("bob".to_owned()));
    let event = FileEvent { time, user, kind: FileEventKind::Deleted, path: "calibration/".to_owned(), files: 31, recipient: None };
    let activity = BucketActivity { operations: vec![Operation::example()], events: vec![event], truncated: false };
    (Self { bucket: "group-juno".to_owned() }, activity)
});
