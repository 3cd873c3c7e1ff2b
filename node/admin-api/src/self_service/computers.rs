//! The calls for the computers and phones that use the sync endpoint.

use super::Done;
use crate::call::{Declaration, call};
use crate::description::object;

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<ListOwnComputers>(), Declaration::of::<ChangeOwnComputer>()];

const EXAMPLE_KEY: &str = "MUSABCDEFGHIJKLMNOPQ";
const EXAMPLE_FOLDER: &str = "3f2a9c41d07be655";

object! {
    /// Lists the access keys of the caller that synchronise with this site or mount it as a network drive.
    #[serde(deny_unknown_fields)]
    pub struct ListOwnComputers {}
}

object! {
    /// The computers of the caller.
    pub struct Computers {
        /// One entry for each access key.
        pub computers: Vec<Computer>,
        /// The memberships that lapse within a week, or have lapsed within a month; `null` if there are none.
        pub lapse: Option<MembershipLapse>,
    }
}

object! {
    /// Memberships that need a new sign-in through an identity provider.
    pub struct MembershipLapse {
        /// When they lapse.
        pub at: String,
        /// The names of the groups.
        pub groups: Vec<String>,
    }
}

object! {
    /// What the site knows about the computers that use one access key.
    pub struct Computer {
        /// The access key.
        pub access_key: String,
        /// The name of the key.
        pub name: String,
        /// The last request; up to an hour too early if another node has served it.
        pub last_contact: Option<String>,
        /// The last request that was refused; `null` if there was none.
        pub refusal: Option<ComputerRefusal>,
        /// Until when it uploads the files that the site lacks, instead of deleting them; usually `null`.
        pub recovery_until: Option<String>,
        /// The mass deletion that waits for a decision, by folder.
        pub held_deletions: Vec<HeldDeletion>,
        /// The groups and shares that it shows or could show.
        pub folders: Vec<ComputerFolder>,
    }
}

object! {
    /// A refused request of a computer.
    pub struct ComputerRefusal {
        /// When it was refused.
        pub at: String,
        /// The path in the synchronised folder.
        pub path: String,
        /// The message that the computer got.
        pub message: String,
    }
}

object! {
    /// The files of other users that a computer has deleted or wants to delete in one entry of `Shared`.
    pub struct HeldDeletion {
        /// The name of the entry.
        pub folder: String,
        /// The files so far. The computer may have more to delete.
        pub files: u64,
        /// The files that the entry had.
        pub out_of: u64,
    }
}

object! {
    /// An entry of `Shared` on one computer.
    pub struct ComputerFolder {
        /// Identifies it in `ChangeOwnComputer`.
        pub id: String,
        /// Its name; empty for a personal bucket that is gone.
        pub name: String,
        /// Whether the computer has it.
        pub shown: bool,
        /// Whether the caller still has access. If not, the computer keeps its copy until the entry is hidden.
        pub accessible: bool,
    }
}

call!(ListOwnComputers => Computers, GET, User, {
    let (at, name) = ("2027-03-01T12:00:00.000Z".to_owned(), "group-juno".to_owned());
    let (path, message) = ("thesis/run.root".to_owned(), "Quota exceeded.".to_owned());
    let computer = Computer {
        access_key: EXAMPLE_KEY.to_owned(),
        name: "Sync: Linux".to_owned(),
        last_contact: Some(at.clone()),
        refusal: Some(ComputerRefusal { at: at.clone(), path, message }),
        recovery_until: Some(at.clone()),
        held_deletions: vec![HeldDeletion { folder: name.clone(), files: 120, out_of: 4000 }],
        folders: vec![ComputerFolder { id: EXAMPLE_FOLDER.to_owned(), name, shown: true, accessible: true }],
    };
    let lapse = Some(MembershipLapse { at, groups: vec!["juno".to_owned()] });
    (Self {}, Computers { computers: vec![computer], lapse })
});

object! {
    /// Changes what a computer of the caller shows, or decides about its mass deletion.
    #[serde(deny_unknown_fields)]
    pub struct ChangeOwnComputer {
        /// The access key of the computer.
        pub access_key: String,
        /// The IDs of the entries of `Shared` to show.
        #[serde(default)]
        pub show: Vec<String>,
        /// The IDs of those to hide. The computer deletes its copies, including work that it has not uploaded.
        #[serde(default)]
        pub hide: Vec<String>,
        /// `true` lets a held deletion go on. With `false`, the computer fetches the remaining files again.
        pub allow_deletions: Option<bool>,
        /// Ends the computer's recovery after its next run.
        #[serde(default)]
        pub end_recovery: bool,
    }
}

call!(ChangeOwnComputer => Done, POST, User, {
    let (access_key, hide) = (EXAMPLE_KEY.to_owned(), vec![EXAMPLE_FOLDER.to_owned()]);
    (Self { access_key, show: vec!["0b7d51e2c9a34f80".to_owned()], hide, allow_deletions: Some(false), end_recovery: false }, Done {})
});
