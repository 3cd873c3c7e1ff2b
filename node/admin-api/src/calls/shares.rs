//! Calls with which operators see and end the shares and links of users and groups.

use crate::call::{Declaration, call};
use crate::calls::Deleted;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<ListShares>(), Declaration::of::<RevokeShare>()];

choice! {
    /// What a share or link allows.
    pub enum ShareAccess {
        /// List and download.
        Read = "read",
        /// Also upload, overwrite and delete.
        Write = "write",
        /// Only upload, as into a drop box.
        Upload = "upload",
    }
}

choice! {
    /// Why a share or link is suspended.
    pub enum SuspensionReason {
        /// Its folder or file was renamed or deleted, and it could not follow.
        Departed = "departed",
        /// A file has appeared there that may not be meant for its recipients.
        ForeignFile = "foreign-file",
        /// Two sites have moved or ended it at the same time.
        Conflict = "conflict",
        /// A failure has undone changes, so deleted files may be back.
        LostChanges = "lost-changes",
        /// A rebuild has recovered files there, which may belong to another folder.
        Recovered = "recovered",
        /// A rename at another site has taken files out of a `Deny` statement.
        DenyLifted = "deny-lifted",
    }
}

object! {
    /// A share with a user or group, or a link.
    pub struct Share {
        /// The ID by which it is revoked.
        pub id: String,
        /// The name of the bucket.
        pub bucket: String,
        /// The name of the site at which to open it, if its bucket is not replicated to this one; otherwise `null`.
        pub site: Option<String>,
        /// The address of that site's console, if it has one.
        pub site_url: Option<String>,
        /// The key of one object, or a folder, which is empty for the whole bucket.
        pub path: String,
        /// The name of the user or group that it is shared with; `null` for a link.
        pub recipient: Option<String>,
        /// What the recipient may do.
        pub access: ShareAccess,
        /// The name of the user who made it.
        pub maker: String,
        /// When it was made.
        pub created: String,
        /// When it ends; `null` if it does not.
        pub expires: Option<String>,
        /// Whether the link asks for a password.
        pub password: bool,
        /// How often a counted link was opened; otherwise `null`.
        pub openings: Option<u64>,
        /// How often a counted link may be opened; otherwise `null`.
        pub openings_max: Option<u64>,
        /// Whether its maker's account or the bucket's public access block stops the link.
        pub stopped: bool,
        /// Whether this site has yet to receive or check its files. Its recipients get 503 until then.
        #[serde(default)]
        pub waiting: bool,
        /// Why it is suspended; otherwise `null`.
        pub suspended: Option<SuspensionReason>,
    }
}

object! {
    /// The shares and links that are in force, and those that are suspended.
    pub struct Shares {
        /// What the user or group has shared, the oldest first.
        pub given: Vec<Share>,
        /// What others have shared with the user or group.
        pub received: Vec<Share>,
        /// The shares and links of the user or group that allow nothing until they are resumed.
        #[serde(default)]
        pub suspended: Vec<Share>,
    }
}

impl Shares {
    pub(crate) fn example() -> Self {
        Self { given: vec![Share::example()], received: Vec::new(), suspended: Vec::new() }
    }
}

impl Share {
    pub(crate) fn example() -> Self {
        Self {
            id: "7be35a689f2c".to_owned(),
            bucket: "user-alice".to_owned(),
            site: None,
            site_url: None,
            path: "plots/".to_owned(),
            recipient: Some("bob".to_owned()),
            access: ShareAccess::Read,
            maker: "alice".to_owned(),
            created: "2027-03-01T12:00:00.000Z".to_owned(),
            expires: Some("2027-03-31T12:00:00.000Z".to_owned()),
            password: false,
            openings: None,
            openings_max: None,
            stopped: false,
            waiting: false,
            suspended: None,
        }
    }
}

object! {
    /// Lists the shares and links of a user or group.
    #[serde(deny_unknown_fields)]
    pub struct ListShares {
        /// The name or the ID of the user or group.
        pub owner: String,
    }
}

call!(ListShares => Shares, POST, Operator, {
    (Self { owner: "alice".to_owned() }, Shares::example())
});

object! {
    /// Revokes a share or link of a user or group, at all sites.
    #[serde(deny_unknown_fields)]
    pub struct RevokeShare {
        /// The name or the ID of the user or group that owns the bucket. A URL needs no owner.
        pub owner: Option<String>,
        /// The ID of the share or link, or the URL of a link.
        pub id: String,
    }
}

call!(RevokeShare => Deleted, POST, Operator, {
    (Self { owner: Some("alice".to_owned()), id: Share::example().id }, Deleted { deleted: Share::example().id })
});
