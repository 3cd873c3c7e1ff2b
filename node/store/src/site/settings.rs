//! The settings of the whole site, which operators change while it runs. The metadata holds those that are not the default.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_metadata::placement::DEFAULT_POOL;
use mucura_metadata::{ChangeSetting, ExecuteError, View, settings};
use mucura_types::Profile;
use mucura_types::units::{parse_duration_in, parse_size, parse_switch};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::store::Store;

/// Which values a setting can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Values {
    /// Off or on, kept as 0 or 1.
    Switch,
    /// A whole number within these bounds.
    Number { min: u64, max: u64 },
    /// An erasure code k+m, kept as 256 k + m, or "auto", kept as 0.
    Profile,
}

/// A setting of the whole site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    pub name: &'static str,
    pub values: Values,
    pub default: u64,
    /// Meaning and unit, for operators.
    pub about: &'static str,
}

const DAY_S: u64 = 86_400;

pub(crate) const GC_GRACE_S: Setting = Setting {
    name: "storage.gc_grace_s",
    values: Values::Number { min: 0, max: 3650 * DAY_S },
    default: DAY_S,
    about: "Seconds for which the data of deleted objects is kept. Running downloads finish, and the trash \
            keeps every version for at least this long.",
};
pub(crate) const TRASH_DAYS_MAX: Setting = Setting {
    name: "trash.max_days",
    values: Values::Number { min: 0, max: 90 },
    default: 90,
    about: "Days after which the trash removes a version even if its bucket has a longer trash period.",
};
pub(crate) const SCRUB_DAYS: Setting = Setting {
    name: "storage.scrub_days",
    values: Values::Number { min: 1, max: 3650 },
    default: 30,
    about: "Days within which scrub reads and verifies all stored data.",
};
pub(crate) const LOST_AFTER_S: Setting = Setting {
    name: "storage.lost_after_s",
    values: Values::Number { min: 10, max: 365 * DAY_S },
    default: 7200,
    about: "Seconds that a drive may be unreachable before its data is rebuilt on other drives.",
};
pub(crate) const SLOW_AFTER_S: Setting = Setting {
    name: "storage.slow_after_s",
    values: Values::Number { min: 10, max: 365 * DAY_S },
    default: 1800,
    about: "Seconds that a drive may be ten times slower than the others before it is drained.",
};
const PROFILE: Setting = Setting {
    name: "storage.profile",
    values: Values::Profile,
    default: 0,
    about: "The erasure code of new data: k data shards and m parity shards. With auto, or when too few \
            drives are left, the site chooses. Existing data keeps its erasure code until `mucuractl reencode start`.",
};
pub(crate) const ENCRYPT_ALL: Setting = Setting {
    name: "storage.encrypt",
    values: Values::Switch,
    default: 0,
    about: "Whether new objects are encrypted (AES256) if neither the request nor the bucket specifies \
            encryption. Objects from another site keep the encryption that they have there.",
};
pub(crate) const REPAIR_PERCENT: Setting = Setting {
    name: "repair.percent",
    values: Values::Number { min: 1, max: 100 },
    default: 50,
    about: "How fast shards are rebuilt, moved, scrubbed and removed while clients read or write, in \
            percent of full speed. Chunks that cannot tolerate another lost shard are always rebuilt at \
            full speed.",
};
pub(crate) const LOOKS_PER_S: Setting = Setting {
    name: "lifecycle.looks_per_s",
    values: Values::Number { min: 1, max: 10_000_000 },
    default: 5_000,
    about: "The maximum number of versions and uploads that the lifecycle job scans per second.",
};
pub(crate) const CHANGES_PER_S: Setting = Setting {
    name: "lifecycle.changes_per_s",
    values: Values::Number { min: 1, max: 100_000 },
    default: 200,
    about: "The maximum number of versions and uploads that the lifecycle job deletes or changes per second.",
};

const APPROVE_INCOMING: Setting = Setting {
    name: mucura_metadata::APPROVE_INCOMING,
    values: Values::Switch,
    default: 0,
    about: "Whether a bucket that another site starts to replicate to this one waits for `mucuractl bucket approve`.",
};

const YOUNG_CONTENT_S: Setting = Setting {
    name: mucura_metadata::YOUNG_CONTENT_S,
    values: Values::Number { min: 0, max: DAY_S },
    default: mucura_metadata::YOUNG_CONTENT_DEFAULT_S,
    about: "Seconds after its upload during which another site can delete a file without that counting as a mass deletion.",
};

pub(crate) const CACHE_BYTES: Setting = Setting {
    name: "replication.cache_bytes",
    values: Values::Number { min: 0, max: 1 << 60 },
    default: 100_000_000_000,
    about: "The size of the cache for files that only another site keeps, before parity, such as 30TB. With 0, every read of \
            them goes to that site.",
};

pub(crate) const MOVE_MIB_PER_S: Setting = Setting {
    name: "move.mib_per_s",
    values: Values::Number { min: 1, max: 100_000 },
    default: 100,
    about: "The MiB per second that each node moves at most between pools, erasure codes and back ends.",
};

pub(crate) const BACKLOG_MIB: Setting = Setting {
    name: "backend.backlog_mib",
    values: Values::Number { min: 1, max: 1 << 40 },
    default: 1 << 20,
    about: "The MiB of new objects that may wait on the drives for one back end. Beyond that, uploads to its \
            classes get SlowDown.",
};

pub(crate) const SCRUB_GIB: Setting = Setting {
    name: "backend.scrub_gib",
    values: Values::Number { min: 0, max: 1 << 20 },
    default: 100,
    about: "The GiB that the scrub reads from each back end per day. With 0 it only compares listings.",
};

pub(crate) const BLOB_LOST_AFTER_S: Setting = Setting {
    name: "backend.lost_after_s",
    values: Values::Number { min: 1, max: 365 * DAY_S },
    default: 3600,
    about: "Seconds for which a blob must stay missing or corrupt before it counts as lost.",
};

pub(crate) const ORPHAN_DAYS: Setting = Setting {
    name: "backend.orphan_days",
    values: Values::Number { min: 0, max: 3650 },
    default: 7,
    about: "Days after which the scrub deletes a blob that an interrupted move has left on a back end.",
};

pub const IMPORT_TRANSFERS: Setting = Setting {
    name: "import.transfers",
    values: Values::Number { min: 1, max: 256 },
    default: 12,
    about: "The objects and parts that each node fetches at once from the sources of imports.",
};

/// All settings, in the order in which operators see them.
pub const SETTINGS: [Setting; 19] = [
    ENCRYPT_ALL,
    PROFILE,
    GC_GRACE_S,
    TRASH_DAYS_MAX,
    SCRUB_DAYS,
    LOST_AFTER_S,
    SLOW_AFTER_S,
    REPAIR_PERCENT,
    LOOKS_PER_S,
    CHANGES_PER_S,
    APPROVE_INCOMING,
    YOUNG_CONTENT_S,
    CACHE_BYTES,
    MOVE_MIB_PER_S,
    BACKLOG_MIB,
    SCRUB_GIB,
    BLOB_LOST_AFTER_S,
    ORPHAN_DAYS,
    IMPORT_TRANSFERS,
];

/// Why a setting is not changed.
#[derive(Debug, thiserror::Error)]
pub enum SettingError {
    #[error("there is no setting {0:?}; `mucuractl config` lists all settings")]
    NotFound(String),
    #[error("{name} must be {allowed}, not {value:?}")]
    Value { name: &'static str, allowed: String, value: String },
    #[error(
        "the site has too few nodes or drives for {0}: the loss of one node would stop writes or lose data"
    )]
    Unsuitable(Profile),
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Setting {
    /// Whether a lower value makes the trash delete versions sooner.
    pub fn is_trash_period(&self) -> bool {
        [GC_GRACE_S.name, TRASH_DAYS_MAX.name].contains(&self.name)
    }

    /// Whether a lower value makes the scrub of the back ends delete unknown blobs sooner.
    pub fn is_orphan_period(&self) -> bool {
        self.name == ORPHAN_DAYS.name
    }

    /// Reads a value as operators write it.
    pub fn read(&self, text: &str) -> Result<u64, SettingError> {
        let wrong = || SettingError::Value {
            name: self.name,
            allowed: self.values.allowed(),
            value: text.to_owned(),
        };
        let text = text.trim();
        let unit = match self.name.rsplit_once('_') {
            Some((_, "days")) => Some(Duration::from_secs(86_400)),
            Some((name, "s")) if !name.ends_with("_per") => Some(Duration::from_secs(1)),
            _ => None,
        };
        let count = match unit {
            Some(unit) => parse_duration_in::<u64>(text, unit).ok(),
            None => parse_size(text).ok().filter(|_| self.name.ends_with("_bytes")),
        };
        self.values.parse(&count.map_or_else(|| text.to_owned(), |count| count.to_string())).ok_or_else(wrong)
    }
}

/// Reads a value of `storage.profile`; none for "auto".
///
/// # Errors
/// `Value`: it is neither that nor an allowed k+m.
pub fn parse_profile(text: &str) -> Result<Option<Profile>, SettingError> {
    PROFILE.read(text).map(as_profile)
}

fn as_profile(value: u64) -> Option<Profile> {
    let [.., data, parity] = value.to_be_bytes();
    (data > 0).then_some(Profile::new(data, parity))
}

impl Values {
    /// Reads a value as operators write it.
    fn parse(self, text: &str) -> Option<u64> {
        match self {
            Self::Switch => parse_switch(text).map(u64::from),
            Self::Number { min, max } => text.parse().ok().filter(|value| (min..=max).contains(value)),
            Self::Profile if text.eq_ignore_ascii_case("auto") => Some(0),
            Self::Profile => {
                match text.split_once('+').map(|(k, m)| (k.trim().parse::<u64>(), m.trim().parse::<u64>()))? {
                    // The pools of memory are sized for the stripes of 8+3.
                    (Ok(data @ 1..=8), Ok(parity @ 1..=3)) => Some(256 * data + parity),
                    _ => None,
                }
            }
        }
    }

    /// Writes a value as operators do.
    pub fn show(self, value: u64) -> String {
        match self {
            Self::Switch => if value == 0 { "off" } else { "on" }.to_owned(),
            Self::Number { .. } => value.to_string(),
            Self::Profile => {
                as_profile(value).map_or_else(|| "auto".to_owned(), |profile| profile.to_string())
            }
        }
    }

    /// Says which values are allowed.
    pub fn allowed(self) -> String {
        match self {
            Self::Switch => "off or on".to_owned(),
            Self::Number { min, max } => format!("a whole number from {min} to {max}"),
            Self::Profile => "auto, or k+m with k from 1 to 8 and m from 1 to 3".to_owned(),
        }
    }
}

/// The values that hold at the site now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteSettings(BTreeMap<String, u64>);

impl SiteSettings {
    pub fn get(&self, setting: &Setting) -> u64 {
        self.0.get(setting.name).copied().unwrap_or(setting.default)
    }

    /// Gives a setting another value, if it is one that the setting can have.
    #[must_use]
    pub fn with(mut self, name: &str, value: u64) -> Self {
        self.0.insert(name.to_owned(), value);
        self
    }

    pub(crate) fn seconds(&self, setting: &Setting) -> Duration {
        Duration::from_secs(self.get(setting))
    }

    /// The profile that operators want for new data; none if they leave it to the site.
    pub(crate) fn profile(&self) -> Option<Profile> {
        as_profile(self.get(&PROFILE))
    }

    pub(crate) fn is_on(&self, setting: &Setting) -> bool {
        self.get(setting) != 0
    }
}

impl SiteMetadata {
    /// The settings in this state of the metadata.
    pub(crate) fn settings_in(&self, view: &dyn View) -> Result<SiteSettings, ExecuteError> {
        let mut all = self.default_settings.clone();
        all.0.extend(settings(view)?);
        Ok(all)
    }

    pub(crate) fn settings(&self) -> BoxFuture<'_, Result<SiteSettings, StoreError>> {
        Box::pin(async move {
            let mut all = self.default_settings.clone();
            all.0.extend(self.look_up(settings).await?);
            Ok(all)
        })
    }
}

impl Store {
    /// The time within which the scrub must verify all data.
    ///
    /// # Errors
    /// `Unavailable`: this node's metadata cannot be read.
    pub async fn scrub_period(&self) -> Result<Duration, StoreError> {
        Ok(Duration::from_secs(self.metadata().settings().await?.get(&SCRUB_DAYS).saturating_mul(DAY_S)))
    }

    /// Gives a setting another value; `None`: its default. It holds on all nodes at once.
    ///
    /// # Errors
    /// [`SettingError`].
    pub fn change_setting<'a>(
        &'a self,
        name: &'a str,
        value: Option<&'a str>,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<&'static Setting, SettingError>> {
        Box::pin(async move {
            let setting = SETTINGS.iter().find(|setting| setting.name == name);
            let setting = setting.ok_or_else(|| SettingError::NotFound(name.to_owned()))?;
            let number = value.map(|text| setting.read(text)).transpose()?;
            if let Some(profile) = number.filter(|_| *setting == PROFILE).and_then(as_profile)
                && !profile.suits(&self.metadata().topology().await?.seats_of(DEFAULT_POOL))
            {
                return Err(SettingError::Unsuitable(profile));
            }
            let command = ChangeSetting { name: name.to_owned(), value: number };
            self.metadata().gateway.repeatable(command, deadline).await?;
            tracing::info!(name, value = value.unwrap_or("the default"), "an operator changed a setting");
            Ok(setting)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reference_lists_every_setting() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/configuration.md");
        let reference = std::fs::read_to_string(path).unwrap();
        let row = |setting: &Setting| {
            let Setting { name, values, default, about } = setting;
            format!("| {name} | {} | {} | {about} |\n", values.show(*default), values.allowed())
        };
        let rows: String = SETTINGS.iter().map(row).collect();
        assert!(reference.ends_with(&rows), "docs/reference/configuration.md must end with:\n{rows}");
    }

    #[test]
    fn a_value_is_read_as_it_is_written() {
        for setting in SETTINGS {
            let shown = setting.values.show(setting.default);
            assert_eq!(setting.values.parse(&shown), Some(setting.default), "{}", setting.name);
        }
        assert_eq!(ENCRYPT_ALL.values.parse("on"), Some(1));
        assert_eq!(parse_profile("6+3").unwrap(), Some(Profile::new(6, 3)));
        for wrong in ["4", "4+0", "0+2", "9+3", "4+2+1", "260+2"] {
            assert!(parse_profile(wrong).is_err(), "{wrong}");
        }
        assert_eq!(ENCRYPT_ALL.values.parse("Yes"), Some(1));
        for wrong in ["maybe", "2", ""] {
            assert_eq!(ENCRYPT_ALL.values.parse(wrong), None);
        }
        for wrong in ["0", "3651", "-1", "1.5", "1d", ""] {
            assert_eq!(SCRUB_DAYS.values.parse(wrong), None);
        }
    }
}
