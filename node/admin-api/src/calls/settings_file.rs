//! Calls that export the settings of a site, and compare it with a settings file.

use std::collections::BTreeMap;
use std::time::Duration;

use http::Method;
use serde_json::{Value, json};

use crate::call::{Call, Declaration, Role, call};
use crate::description::{choice, object};
use crate::settings_file::SettingsFile;

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<ExportSettings>(), Declaration::of::<PlanSettings>()];

object! {
    /// Returns the settings of the site. Each secret is replaced by the name of a file.
    #[serde(deny_unknown_fields)]
    pub struct ExportSettings {}
}

object! {
    /// The settings of a site, in forms that a client can pass on without knowing all their keys.
    pub struct ExportedSettings {
        /// The text of a settings file.
        pub toml: String,
        /// The same contents, as `PlanSettings` takes them.
        pub file: Value,
    }
}

call!(ExportSettings => ExportedSettings, GET, Root, {
    (Self {}, ExportedSettings { toml: "[settings]\nstorage.scrub_days = 60\n".to_owned(), file: json!(file()) })
});

object! {
    /// Checks a settings file, and returns the calls that would make the site match it. It changes nothing.
    #[serde(deny_unknown_fields)]
    pub struct PlanSettings {
        /// The contents of the file.
        pub file: SettingsFile,
        /// The files that it refers to, by name. For a missing one, what the site has stored stays.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub secret_files: BTreeMap<String, ReferencedFile>,
        /// Whether to remove what the file lacks.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub prune: bool,
    }
}

object! {
    /// The contents of a file that a settings file refers to.
    #[serde(deny_unknown_fields)]
    pub struct ReferencedFile {
        /// For a `keys_file`, the access key.
        pub access_key: Option<String>,
        /// The secret or, for a `ca_file`, the certificates.
        pub text: String,
    }
}

object! {
    /// How a site differs from a settings file.
    pub struct SettingsPlan {
        /// The differences, in the order in which to apply them; empty if there is a fault.
        pub steps: Vec<SettingsStep>,
        /// Why the file cannot be applied; `null` if it can.
        pub fault: Option<SettingsFault>,
    }
}

object! {
    /// A mistake in a settings file.
    pub struct SettingsFault {
        /// The keys and list indices that lead to the faulty item.
        pub path: Vec<String>,
        /// What is wrong with the item.
        pub message: String,
    }
}

choice! {
    /// What a step does with an item.
    pub enum StepAction {
        /// The site lacks the item.
        Add = "add",
        /// The item has other values at the site.
        Change = "change",
        /// The file lacks the item or its secret, which is removed.
        Remove = "remove",
        /// The file lacks the item, but it stays.
        Keep = "keep",
    }
}

object! {
    /// One difference between a site and a settings file.
    pub struct SettingsStep {
        /// What happens to the item.
        pub action: StepAction,
        /// The keys that lead to the item.
        pub path: Vec<String>,
        /// The values that differ and the consequences, for people.
        pub details: Vec<String>,
        /// The name of the call to make; `null` if the item is kept.
        pub call: Option<String>,
        /// The request of that call. Its only secrets are those of `secret_files`.
        pub request: Value,
    }
}

impl Call for PlanSettings {
    type Answer = SettingsPlan;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, SettingsPlan) {
        let step = SettingsStep {
            action: StepAction::Add,
            path: vec!["settings".to_owned(), "storage.scrub_days".to_owned()],
            details: vec!["60".to_owned()],
            call: Some("ChangeSetting".to_owned()),
            request: json!({ "name": "storage.scrub_days", "value": "60" }),
        };
        (
            Self { file: file(), secret_files: BTreeMap::new(), prune: true },
            SettingsPlan { steps: vec![step], fault: None },
        )
    }
}

fn file() -> SettingsFile {
    SettingsFile {
        settings: BTreeMap::from([("storage.scrub_days".to_owned(), json!(60))]),
        default_quotas: BTreeMap::new(),
        users: BTreeMap::new(),
        roles: BTreeMap::new(),
        groups: BTreeMap::new(),
        issuers: BTreeMap::new(),
        vos: BTreeMap::new(),
        pools: BTreeMap::new(),
        backends: BTreeMap::new(),
        classes: BTreeMap::new(),
        webhooks: BTreeMap::new(),
    }
}
