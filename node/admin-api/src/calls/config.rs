//! Calls about the settings of the whole site.

use http::Method;

use crate::call::{Call, Declaration, Role};
use crate::description::object;

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<ListSettings>(), Declaration::of::<ChangeSetting>()];

object! {
    /// Lists all settings of the site.
    #[serde(deny_unknown_fields)]
    pub struct ListSettings {}
}

object! {
    /// All settings of the site.
    pub struct Settings {
        /// The settings, in a fixed order.
        pub settings: Vec<Setting>,
    }
}

object! {
    /// A site-wide setting.
    pub struct Setting {
        /// The name, such as `storage.scrub_days`.
        pub name: String,
        /// The current value.
        pub value: String,
        /// The default value.
        pub default: String,
        /// The allowed values.
        pub allowed: String,
        /// The description of the setting, with its unit.
        pub about: String,
    }
}

object! {
    /// Changes a setting. The change applies to all nodes at once, and persists across restarts.
    #[serde(deny_unknown_fields)]
    pub struct ChangeSetting {
        /// The name of the setting.
        pub name: String,
        /// The new value; `null` resets the setting to its default.
        pub value: Option<String>,
    }
}

fn example() -> Setting {
    Setting {
        name: "storage.scrub_days".to_owned(),
        value: "60".to_owned(),
        default: "30".to_owned(),
        allowed: "a whole number from 1 to 3650".to_owned(),
        about: "Days within which scrub reads and verifies all stored data.".to_owned(),
    }
}

impl Call for ListSettings {
    type Answer = Settings;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Settings) {
        (Self {}, Settings { settings: vec![example()] })
    }
}

impl Call for ChangeSetting {
    type Answer = Setting;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, Setting) {
        (Self { name: "storage.scrub_days".to_owned(), value: Some("60".to_owned()) }, example())
    }
}
