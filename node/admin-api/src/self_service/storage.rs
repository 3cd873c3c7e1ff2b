//! The calls with which users see their usage, restore from the trash, and share.

use crate::call::{Declaration, call};
use crate::calls::Deleted;
use crate::calls::buckets::Undeleted;
use crate::calls::quotas::{ConsumerKind, Quotas};
use crate::calls::reports::UsageReport;
use crate::calls::shares::{Share, ShareAccess, Shares};
use crate::calls::trash::{Trash, TrashedVersion};
use crate::description::object;

pub(super) const USAGE: &[Declaration] =
    &[Declaration::of::<GetOwnUsage>(), Declaration::of::<GetOwnUsageReport>()];

pub(super) const TRASH: &[Declaration] = &[
    Declaration::of::<ListOwnTrash>(),
    Declaration::of::<RestoreOwnObjects>(),
    Declaration::of::<RestoreOwnVersion>(),
    Declaration::of::<SetOwnTrashPeriod>(),
    Declaration::of::<ListOwnDeletedFiles>(),
];

pub(super) const SHARING: &[Declaration] = &[
    Declaration::of::<ListOwnShares>(),
    Declaration::of::<CreateShare>(),
    Declaration::of::<CreateLink>(),
    Declaration::of::<CreateDropBox>(),
    Declaration::of::<RevokeOwnShare>(),
    Declaration::of::<ListOwnEndedShares>(),
    Declaration::of::<ReinstateOwnShare>(),
    Declaration::of::<PreviewOwnShare>(),
    Declaration::of::<ChangeOwnLink>(),
    Declaration::of::<GetOwnLink>(),
    Declaration::of::<FindColleagues>(),
    Declaration::of::<ListGroupShares>(),
    Declaration::of::<ListGroupManagers>(),
];

object! {
    /// Returns the usage and the limits of the caller, of the caller's groups, and of the buckets of both.
    #[serde(deny_unknown_fields)]
    pub struct GetOwnUsage {}
}

call!(GetOwnUsage => Quotas, GET, User, (Self {}, Quotas { defaults: Vec::new(), ..Quotas::example() }));

object! {
    /// Returns the usage for each day of the caller, of the caller's groups, or of the buckets of both. Repeat the
    /// call with `place` until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct GetOwnUsageReport {
        /// Whether the report is by user, by group or by bucket.
        pub kind: ConsumerKind,
        /// The first day in UTC, such as `2027-03-01`. By default the report covers 30 days.
        pub from: Option<String>,
        /// The last day in UTC; today by default.
        pub to: Option<String>,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

call!(GetOwnUsageReport => UsageReport, POST, User, {
    (Self { kind: ConsumerKind::User, from: None, to: None, place: None }, UsageReport::example())
});

object! {
    /// Lists the trash of a bucket of the caller, or of a group in which the caller writes. Repeat the call with
    /// `place` until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct ListOwnTrash {
        /// The name of the bucket.
        pub bucket: String,
        /// List only keys that begin with this prefix.
        pub prefix: Option<String>,
        /// In place of `prefix`: list the earlier contents of the file with this key, also under its earlier names.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub history_of: Option<String>,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

call!(ListOwnTrash => Trash, POST, User, {
    (Self { bucket: "user-alice".to_owned(), prefix: None, history_of: None, place: None }, Trash { versions: vec![TrashedVersion::example()], place: None })
});

object! {
    /// Restores deleted objects. A key that has a current version is skipped, unless `replaced` is set. Repeat the call
    /// with `place` until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct RestoreOwnObjects {
        /// The name of the bucket.
        pub bucket: String,
        /// Restore only objects whose keys begin with this prefix.
        pub prefix: Option<String>,
        /// Restore only what was removed at or after this time, in milliseconds since 1970.
        pub since_ms: Option<u64>,
        /// Whether overwrites and renames are also undone. Each key then gets the version that it had at `since_ms`, or else its
        /// first later version. Without versioning, the current version goes to the trash.
        #[serde(default)]
        pub replaced: bool,
        /// Whether the objects are only counted.
        #[serde(default)]
        pub dry_run: bool,
        /// Whether to restore also where a share, link or policy opens the file to people who could not read it before.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub allow_new_readers: bool,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

call!(RestoreOwnObjects => Undeleted, POST, User, {
    let (bucket, prefix) = ("user-alice".to_owned(), Some("thesis/".to_owned()));
    let (since_ms, allow_new_readers) = (Some(1_803_902_400_000), true);
    let request = Self { bucket, prefix, since_ms, replaced: true, dry_run: false, allow_new_readers, place: None };
    (request, Undeleted { restored: 12, denied: Some(1), withheld: None, unreadable: None, place: None })
});

object! {
    /// Makes one version in the trash the current version of its key. Without versioning, the version that is current
    /// now goes to the trash.
    #[serde(deny_unknown_fields)]
    pub struct RestoreOwnVersion {
        /// The name of the bucket.
        pub bucket: String,
        /// The key of the object.
        pub key: String,
        /// The ID that `ListOwnTrash` gives for the version.
        pub id: String,
        /// The present key of the version's file, if that was renamed. The version then replaces that file.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub to: Option<String>,
        /// Whether the call fails if the key has a current version; `false` by default.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub only_if_deleted: bool,
        /// Whether to restore also where a share, link or policy opens the file to people who could not read it before.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub allow_new_readers: bool,
    }
}

call!(RestoreOwnVersion => Undeleted, POST, User, {
    let TrashedVersion { key, id, .. } = TrashedVersion::example();
    let bucket = "user-alice".to_owned();
    let request = Self { bucket, key, id, to: None, only_if_deleted: true, allow_new_readers: true };
    (request, Undeleted { restored: 1, denied: None, withheld: None, unreadable: None, place: None })
});

object! {
    /// Sets for how long the trash of a bucket keeps a version. The caller must own the bucket or manage its group.
    #[serde(deny_unknown_fields)]
    pub struct SetOwnTrashPeriod {
        /// The name of the bucket.
        pub bucket: String,
        /// From 0 to 90 days. The site's grace period is the minimum.
        pub days: u32,
    }
}

call!(SetOwnTrashPeriod => Quotas, POST, User, {
    (Self { bucket: "user-alice".to_owned(), days: 7 }, Quotas { defaults: Vec::new(), ..Quotas::example() })
});

object! {
    /// Lists the shares and links that the caller may revoke, and what others have shared with the caller.
    #[serde(deny_unknown_fields)]
    pub struct ListOwnShares {}
}

call!(ListOwnShares => Shares, GET, User, (Self {}, Shares::example()));

object! {
    /// Shares a file, a folder or a whole bucket with a user or group, in place of an earlier share of it with that recipient.
    /// The caller must own the bucket or manage its group.
    #[serde(deny_unknown_fields)]
    pub struct CreateShare {
        /// The name of the bucket.
        pub bucket: String,
        /// The folder, or the key of an existing file; by default the whole bucket.
        pub folder: Option<String>,
        /// The exact name of a user or group, or the mail address of a user.
        pub recipient: String,
        /// Whether the recipient may also upload, overwrite and delete.
        #[serde(default)]
        pub write: bool,
        /// Seconds after which the share ends. By default it does not.
        pub lifetime_s: Option<u64>,
    }
}

call!(CreateShare => Share, POST, User, {
    let (bucket, folder, recipient) = ("user-alice".to_owned(), Some("plots/".to_owned()), "bob".to_owned());
    (Self { bucket, folder, recipient, write: false, lifetime_s: Some(2_592_000) }, Share::example())
});

object! {
    /// How a link is protected.
    #[serde(deny_unknown_fields)]
    pub struct LinkOptions {
        /// Seconds after which the link ends; 30 days by default.
        pub lifetime_s: Option<u64>,
        /// A password of at least 12 characters.
        pub password: Option<String>,
        /// How often the link may be opened. By default there is no limit.
        pub openings_max: Option<u64>,
    }
}

object! {
    /// A link with its URL.
    pub struct LinkCreated {
        /// The URL to hand out.
        pub url: String,
        /// The link, as `ListOwnShares` returns it.
        pub link: Share,
    }
}

fn link_example(access: ShareAccess) -> (Option<LinkOptions>, LinkCreated) {
    let link =
        Share { recipient: None, access, openings: Some(0), openings_max: Some(3), ..Share::example() };
    let url = "https://console.example.org/link/the-secret/".to_owned();
    (
        Some(LinkOptions { lifetime_s: Some(2_592_000), password: None, openings_max: Some(3) }),
        LinkCreated { url, link },
    )
}

object! {
    /// Makes a link with which people without an account download an object or a folder. The caller must own the bucket
    /// or manage its group.
    #[serde(deny_unknown_fields)]
    pub struct CreateLink {
        /// The name of the bucket.
        pub bucket: String,
        /// The key of an object, or a folder; by default the whole bucket.
        pub path: Option<String>,
        /// The end, the password and the count of the link.
        pub options: Option<LinkOptions>,
    }
}

call!(CreateLink => LinkCreated, POST, User, {
    let (options, created) = link_example(ShareAccess::Read);
    (Self { bucket: "user-alice".to_owned(), path: Some("plots/".to_owned()), options }, created)
});

object! {
    /// Makes a link that only takes uploads. Each opening gets a new folder in the bucket.
    #[serde(deny_unknown_fields)]
    pub struct CreateDropBox {
        /// The name of the bucket.
        pub bucket: String,
        /// Creates the bucket with this quota in bytes. Without it, the bucket must exist and have a quota.
        pub bytes: Option<u64>,
        /// The end, the password and the count of the link.
        pub options: Option<LinkOptions>,
    }
}

call!(CreateDropBox => LinkCreated, POST, User, {
    let (options, created) = link_example(ShareAccess::Upload);
    (Self { bucket: "alice-inbox".to_owned(), bytes: Some(10_000_000_000), options }, created)
});

object! {
    /// Revokes a share or link at all sites. A user can also decline what was shared with them, or with a group that
    /// they manage.
    #[serde(deny_unknown_fields)]
    pub struct RevokeOwnShare {
        /// The ID of the share or link, or the URL of a link.
        pub id: String,
    }
}

call!(RevokeOwnShare => Deleted, POST, User, (Self { id: Share::example().id }, Deleted { deleted: Share::example().id }));

object! {
    /// Lists, under `given`, the shares and links that have ended within 90 days because their folder or file was deleted.
    #[serde(deny_unknown_fields)]
    pub struct ListOwnEndedShares {}
}

call!(ListOwnEndedShares => Shares, GET, User, (Self {}, Shares::example()));

object! {
    /// Puts a share or link back in force that is suspended, or has ended with its folder or file. A link keeps its URL.
    #[serde(deny_unknown_fields)]
    pub struct ReinstateOwnShare {
        /// The ID of the share or link.
        pub id: String,
        /// Another folder or file in the same bucket; by default its own.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub path: Option<String>,
    }
}

call!(ReinstateOwnShare => Share, POST, User, {
    (Self { id: Share::example().id, path: Some("plots/".to_owned()) }, Share::example())
});

object! {
    /// Shows what a share or link would open after `ReinstateOwnShare`.
    #[serde(deny_unknown_fields)]
    pub struct PreviewOwnShare {
        /// The ID of the share or link.
        pub id: String,
        /// Another folder or file in the same bucket; by default its own.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub path: Option<String>,
    }
}

object! {
    /// The files that a share or link would open.
    pub struct SharePreview {
        /// The share or link, with the path that it would have.
        pub share: Share,
        /// Why it is suspended, in English; `null` if it has ended with its folder or file.
        pub explanation: Option<String>,
        /// The number of files among the first 10,000 keys.
        pub files: u64,
        /// The size of these files in bytes.
        pub bytes: u64,
        /// Whether there are more keys than that.
        pub truncated: bool,
        /// The keys of the 100 files among them that have arrived last, the newest first.
        pub keys: Vec<String>,
    }
}

call!(PreviewOwnShare => SharePreview, POST, User, {
    let (share, keys) = (Share::example(), vec!["plots/mass.pdf".to_owned()]);
    let request = Self { id: share.id.clone(), path: Some(share.path.clone()) };
    (request, SharePreview { share, explanation: None, files: 1, bytes: 48_211, truncated: false, keys })
});

object! {
    /// Changes the end or the password of a link, at the site that made it. The URL stays the same, and visits that have
    /// begun go on.
    #[serde(deny_unknown_fields)]
    pub struct ChangeOwnLink {
        /// The ID of the link.
        pub id: String,
        /// Seconds from now after which the link ends. By default it keeps its end.
        pub lifetime_s: Option<u64>,
        /// A new password, or an empty text to remove the password. By default it is kept.
        pub password: Option<String>,
    }
}

call!(ChangeOwnLink => Share, POST, User, {
    let link = link_example(ShareAccess::Read).1.link;
    (Self { id: link.id.clone(), lifetime_s: Some(2_592_000), password: None }, link)
});

object! {
    /// Returns the URL of a link to the person who made it, at the site that made it.
    #[serde(deny_unknown_fields)]
    pub struct GetOwnLink {
        /// The ID of the link.
        pub id: String,
    }
}

call!(GetOwnLink => LinkCreated, POST, User, {
    let created = link_example(ShareAccess::Read).1;
    (Self { id: created.link.id.clone() }, created)
});

object! {
    /// Tells a member of a group who can share its files.
    #[serde(deny_unknown_fields)]
    pub struct ListGroupManagers {
        /// The name or the ID of the group.
        pub group: String,
    }
}

object! {
    /// The managers of a group.
    pub struct GroupManagers {
        /// The names of those who were added by name. An identity provider can make others managers too.
        pub managers: Vec<String>,
    }
}

call!(ListGroupManagers => GroupManagers, POST, User, {
    (Self { group: "juno".to_owned() }, GroupManagers { managers: vec!["alice".to_owned()] })
});

object! {
    /// Suggests up to eight recipients for a share, from the caller's groups and their members.
    #[serde(deny_unknown_fields)]
    pub struct FindColleagues {
        /// A part of the name. It may be empty.
        pub text: String,
    }
}

object! {
    /// The users and groups that fit a typed text.
    pub struct Colleagues {
        /// The users and groups, the best matches first.
        pub colleagues: Vec<Colleague>,
    }
}

object! {
    /// A group of the caller, or a member of one.
    pub struct Colleague {
        /// The name of the user or group.
        pub name: String,
        /// What to give `CreateShare` as the recipient: the name, or the ID if the name looks like a mail address.
        pub recipient: String,
        /// Whether it is a group.
        pub group: bool,
    }
}

call!(FindColleagues => Colleagues, POST, User, {
    let bob = Colleague { name: "bob".to_owned(), recipient: "bob".to_owned(), group: false };
    (Self { text: "bo".to_owned() }, Colleagues { colleagues: vec![bob] })
});

object! {
    /// Lists the files that `RestoreOwnObjects` would bring back: first those that delete markers hide, and then those in
    /// the trash. If a key is listed twice, the first entry counts. Repeat the call with `place` until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct ListOwnDeletedFiles {
        /// The name of the bucket.
        pub bucket: String,
        /// List only keys that begin with this prefix.
        pub prefix: Option<String>,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// A part of the deleted files of a bucket.
    pub struct DeletedFiles {
        /// The files, by key.
        pub files: Vec<DeletedFile>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

object! {
    /// A deleted file that can be restored.
    pub struct DeletedFile {
        /// The key of the object.
        pub key: String,
        /// The size in bytes.
        pub size: u64,
        /// When it was deleted.
        pub removed: String,
        /// Its ID for `RestoreOwnVersion`; `null` if delete markers hide it.
        pub id: Option<String>,
        /// The version IDs of the delete markers. Deleting them restores the file.
        pub markers: Vec<String>,
        /// Whether a restore would open it to people who could not read it before.
        #[serde(default)]
        pub new_readers: bool,
        /// The user who has deleted it, as in `ListOwnTrash`.
        pub removed_by: Option<String>,
    }
}

call!(ListOwnDeletedFiles => DeletedFiles, POST, User, {
    let TrashedVersion { key, id, size, removed, removed_by, .. } = TrashedVersion::example();
    let files = vec![DeletedFile { key, size, removed, id: Some(id), markers: Vec::new(), new_readers: false, removed_by }];
    (Self { bucket: "user-alice".to_owned(), prefix: None, place: None }, DeletedFiles { files, place: None })
});

object! {
    /// Lists, under `given`, the shares and links that others have made of the groups in which the caller is a writer. They
    /// tell who can read what the caller uploads.
    #[serde(deny_unknown_fields)]
    pub struct ListGroupShares {}
}

call!(ListGroupShares => Shares, GET, User, (Self {}, Shares::example()));
