//! The calls with which a help desk supports users, without access to their files.

use crate::call::{Declaration, call};
use crate::calls::activity::NotableRequest;
use crate::calls::buckets::Undeleted;
use crate::description::object;
use crate::self_service::computers::Computers;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListUserComputers>(),
    Declaration::of::<ListUserRefusals>(),
    Declaration::of::<SendPasswordReset>(),
    Declaration::of::<RestoreForUser>(),
];

object! {
    /// Lists the computers of a user, each with its last error.
    #[serde(deny_unknown_fields)]
    pub struct ListUserComputers {
        /// The name or the ID of the user.
        pub user: String,
    }
}

call!(ListUserComputers => Computers, POST, HelpDesk, {
    (Self { user: "alice".to_owned() }, Computers { computers: Vec::new(), lapse: None })
});

object! {
    /// Lists the last 20 failed requests of a user, among the slow and failed ones that this node remembers.
    #[serde(deny_unknown_fields)]
    pub struct ListUserRefusals {
        /// The name or the ID of the user.
        pub user: String,
    }
}

object! {
    /// The failed requests of a user at one node.
    pub struct UserRefusals {
        /// The requests, the newest first.
        pub requests: Vec<NotableRequest>,
    }
}

call!(ListUserRefusals => UserRefusals, POST, HelpDesk, {
    (Self { user: "alice".to_owned() }, UserRefusals { requests: vec![NotableRequest::example()] })
});

object! {
    /// Mails a user a link for a new password, which the caller does not see. The user must have a password and a
    /// confirmed address.
    #[serde(deny_unknown_fields)]
    pub struct SendPasswordReset {
        /// The name or the ID of the user.
        pub user: String,
    }
}

object! {
    /// A link that the mail server has accepted.
    pub struct PasswordResetSent {
        /// The address of the user.
        pub email: String,
    }
}

call!(SendPasswordReset => PasswordResetSent, POST, HelpDesk, {
    (Self { user: "alice".to_owned() }, PasswordResetSent { email: "alice@example.org".to_owned() })
});

object! {
    /// Restores deleted files with the permissions of a user. It replaces no file, and skips those that would get new
    /// readers. In the bucket of a group it restores only what that user has deleted at this site. Repeat the call with
    /// the `place` of each response, until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct RestoreForUser {
        /// The name or the ID of the user.
        pub user: String,
        /// The name of a bucket whose trash the user may use.
        pub bucket: String,
        /// Restore only objects whose keys begin with this prefix.
        pub prefix: Option<String>,
        /// Restore only objects that were deleted within this many minutes.
        pub minutes: u32,
        /// Whether the objects are only counted; `false` by default.
        #[serde(default)]
        pub dry_run: bool,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

call!(RestoreForUser => Undeleted, POST, HelpDesk, {
    let [user, bucket, prefix] = ["alice", "user-alice", "thesis/"].map(str::to_owned);
    let request = Self { user, bucket, prefix: Some(prefix), minutes: 120, dry_run: false, place: None };
    (request, Undeleted { restored: 12, denied: None, withheld: Some(1), unreadable: None, place: None })
});
