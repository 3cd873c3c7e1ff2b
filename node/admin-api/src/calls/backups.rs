//! Calls about scheduled backups of the metadata. `ReadMetadataCopy` downloads one.

use crate::call::{Declaration, call};
use crate::calls::Deleted;
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<CreateBackupKey>(),
    Declaration::of::<DeleteBackupKey>(),
    Declaration::of::<ConfirmBackup>(),
];

object! {
    /// Creates a key with the role `backup`. An earlier key of this name stops working.
    #[serde(deny_unknown_fields)]
    pub struct CreateBackupKey {
        /// 1 to 100 letters, digits and `- _ .`, such as the name of the machine that makes the backups.
        pub name: String,
    }
}

object! {
    /// A new backup key, with the fields of a profile file.
    pub struct BackupKey {
        /// The admin URLs of all nodes.
        pub admin: Vec<String>,
        /// The access key for the admin API.
        pub access_key: String,
        /// The secret key, which is not shown again.
        pub secret_key: String,
    }
}

call!(CreateBackupKey => BackupKey, POST, Root, {
    let [url, access_key, secret_key] = ["https://10.0.0.1:9400", "MUBABCDEFGHIJKLMNOPQ", "the-secret"].map(str::to_owned);
    (Self { name: "vault1".to_owned() }, BackupKey { admin: vec![url], access_key, secret_key })
});

object! {
    /// Deletes a backup key.
    #[serde(deny_unknown_fields)]
    pub struct DeleteBackupKey {
        /// The name of the key.
        pub name: String,
    }
}

call!(DeleteBackupKey => Deleted, POST, Root, {
    (Self { name: "vault1".to_owned() }, Deleted { deleted: "vault1".to_owned() })
});

object! {
    /// Tells the site that a backup has reached stable storage. The metrics show how long ago that was.
    #[serde(deny_unknown_fields)]
    pub struct ConfirmBackup {
        /// Whether a continuous backup has only appended changes. The audit log leaves such calls out.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub appended: Option<bool>,
    }
}

object! {
    /// What the site knows about its backups.
    pub struct Backups {
        /// When the last backup was confirmed, in milliseconds since 1970; `null` if none was.
        pub last_ms: Option<u64>,
        /// The names of the backup keys.
        pub keys: Vec<String>,
    }
}

call!(ConfirmBackup => Backups, POST, Backup, {
    (Self { appended: Some(false) }, Backups { last_ms: Some(1_798_077_600_000), keys: vec!["vault1".to_owned()] })
});
