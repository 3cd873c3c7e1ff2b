//! The call that lists what was lost with another site, or by a takeover.

use http::Method;

use crate::call::{Call, Declaration, Role};
use crate::calls::one_space::KeptBucket;
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<ListLosses>()];

object! {
    /// Lists what was lost with other sites or by takeovers. Repeat the call with `place` until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct ListLosses {
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// The recorded losses.
    pub struct Losses {
        /// The sites that were declared lost, oldest first. Only the first page has them.
        pub sites: Vec<LostSite>,
        /// The settings that takeovers have replaced, oldest first. Only the first page has them.
        pub settings: Vec<LostSetting>,
        /// The changes to users and groups that did not last, because two sites made them. Only the first page has them.
        #[serde(default)]
        pub accounts: Vec<LostAccountChange>,
        /// The buckets of lost sites of which this site had no replica. Only the first page has them.
        #[serde(default)]
        pub buckets: Vec<LostBucket>,
        /// The buckets of which this site has become the keeper, with files whose data only a lost site had. These files stay
        /// listed until `PurgeLostFiles`. Only the first page has them.
        #[serde(default)]
        pub incomplete: Vec<KeptBucket>,
        /// The object versions that were removed because their data never arrived.
        pub objects: Vec<LostObject>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

object! {
    /// A site that was declared lost.
    pub struct LostSite {
        /// The name that its operator gave the site.
        pub site: String,
        /// When it was declared lost.
        pub at: String,
        /// When both sites were last in sync; `null` if they never were. Objects, settings, users and access keys that were
        /// changed there after this time may be missing, and cannot be listed.
        pub in_step: Option<String>,
    }
}

object! {
    /// A bucket setting of this site that was replaced when another site took the bucket over.
    pub struct LostSetting {
        /// The name of the bucket.
        pub bucket: String,
        /// The name of the setting, such as `policy`.
        pub setting: String,
        /// The name of the site that took the bucket over.
        pub site: String,
        /// When the setting was replaced.
        pub at: String,
        /// The previous document, as it was stored; `null` if there was none, it exceeds 24 KiB, or the
        /// setting is not a document.
        pub previous: Option<String>,
    }
}

object! {
    /// A change to a user or group that another site's change has replaced. The change that removes access wins.
    pub struct LostAccountChange {
        /// The name of the user or group.
        pub account: String,
        /// What was changed, such as `member alice`.
        pub setting: String,
        /// The name of the site whose change did not last.
        pub site: String,
        /// When the two changes met.
        pub at: String,
    }
}

object! {
    /// A bucket of a lost site. Its objects are lost, unless a third site has a replica.
    pub struct LostBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name of its owner; `null` for root, or a user who was deleted since.
        pub owner: Option<String>,
        /// The name of the lost site.
        pub site: String,
    }
}

object! {
    /// An object version whose data never arrived.
    pub struct LostObject {
        /// The name of the bucket.
        pub bucket: String,
        /// The key of the object.
        pub key: String,
        /// The ID of the version.
        pub version: String,
        /// Its size in bytes.
        pub size: u64,
        /// When the version was written, in milliseconds since 1970.
        pub modified: String,
        /// Whether another version of the key became current. If not, the key no longer exists.
        pub replaced: bool,
    }
}

impl Call for ListLosses {
    type Answer = Losses;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, Losses) {
        let at = || "2026-12-23T20:00:00.000Z".to_owned();
        let site = LostSite {
            site: "lyon".to_owned(),
            at: at(),
            in_step: Some("2026-12-23T19:00:00.000Z".to_owned()),
        };
        let setting = LostSetting {
            bucket: "runs".to_owned(),
            setting: "versioning".to_owned(),
            site: "lyon".to_owned(),
            at: at(),
            previous: None,
        };
        let object = LostObject {
            bucket: "runs".to_owned(),
            key: "2026/run-0911.h5".to_owned(),
            version: "null".to_owned(),
            size: 268_435_456,
            modified: "2026-12-23T19:00:04.000Z".to_owned(),
            replaced: true,
        };
        let (account, setting_name) = ("juno".to_owned(), "member alice".to_owned());
        let accounts =
            vec![LostAccountChange { account, setting: setting_name, site: "lyon".to_owned(), at: at() }];
        let buckets = vec![LostBucket {
            bucket: "user-bob".to_owned(),
            owner: Some("bob".to_owned()),
            site: "lyon".to_owned(),
        }];
        let losses = Losses {
            sites: vec![site],
            settings: vec![setting],
            accounts,
            buckets,
            incomplete: vec![KeptBucket {
                is_keeper: true,
                keeper: "beijing".to_owned(),
                ..KeptBucket::example()
            }],
            objects: vec![object],
            place: None,
        };
        (Self { place: None }, losses)
    }
}
