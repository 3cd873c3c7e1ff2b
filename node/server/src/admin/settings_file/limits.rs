//! Exports and plans quotas and site-wide settings. Each value is an item of its own.

use std::collections::BTreeMap;

use mucura_admin_api::calls::config::ChangeSetting;
use mucura_admin_api::calls::quotas::{ConsumerKind, LimitName, Limits, SetQuota};
use mucura_console::describe::quotas::class_of;
use mucura_identity::quotas::{self, Settings, Target};
use mucura_identity::{AccountError, Accounts, groups};
use mucura_metadata::placement::DEFAULT_POOL;
use mucura_metadata::usage::UNLIMITED;
use mucura_store::{SETTINGS, Setting, SettingError, Values, parse_profile};
use mucura_types::units::parse_size;
use serde_json::{Value, json};

use super::planner::{Check, Planner, as_typed, lacking, one_of};
use crate::admin::error::AdminError;

type Table = BTreeMap<String, Value>;

const TRASH_LOSS: &str = "versions that have been in the trash for longer can be permanently deleted";

/// The limits that were set for a target, without defaults.
pub(super) fn quota(accounts: &Accounts<'_>, target: Target) -> Result<Table, AccountError> {
    let Settings { quota, rate, .. } = quotas::settings(accounts, target)?;
    let limits = [
        (LimitName::Bytes, quota.bytes),
        (LimitName::Objects, quota.objects),
        (LimitName::Buckets, quota.buckets),
        (LimitName::Requests, rate.requests_per_s),
        (LimitName::Bandwidth, rate.bytes_per_s),
    ];
    Ok(limits
        .into_iter()
        .filter_map(|(name, limit)| Some((name.to_string(), show_limit(name, limit?))))
        .collect())
}

fn is_size(name: LimitName) -> bool {
    matches!(name, LimitName::Bytes | LimitName::Bandwidth)
}

/// Writes a size in the largest unit that gives a whole number.
fn show_limit(name: LimitName, limit: u64) -> Value {
    let units = [(5, 'P'), (4, 'T'), (3, 'G'), (2, 'M')].into_iter().flat_map(|(power, prefix)| {
        [(1024_u64.pow(power), format!("{prefix}iB")), (1000_u64.pow(power), format!("{prefix}B"))]
    });
    match units.filter(|_| is_size(name) && limit > 0).find(|(bytes, _)| limit.is_multiple_of(*bytes)) {
        _ if limit == UNLIMITED => json!("none"),
        Some((bytes, unit)) => json!(format!("{}{unit}", limit / bytes)),
        None => i64::try_from(limit).map_or_else(|_| json!(limit.to_string()), Value::from),
    }
}

fn read_limit(name: LimitName, value: &Value) -> Result<u64, AdminError> {
    let text = as_typed(value);
    if ["none", "unlimited"].contains(&text.to_lowercase().as_str()) {
        return Ok(UNLIMITED);
    }
    let limit = match is_size(name) {
        true => parse_size(&text).map_err(|error| error.to_string()),
        false => text.parse().map_err(|_| format!("{text:?} is not a whole number")),
    };
    limit.map_err(|reason| AdminError::invalid(format!("{reason}; \"none\" is also allowed")))
}

/// The settings that differ from their defaults.
pub(super) fn site_settings(accounts: &Accounts<'_>) -> Result<Table, AccountError> {
    let stored = mucura_metadata::settings(accounts.view)?;
    let changed = |setting: &Setting| {
        let value = stored.get(setting.name).filter(|value| **value != setting.default)?;
        Some((setting.name.to_owned(), show_setting(setting, *value)))
    };
    Ok(SETTINGS.iter().filter_map(changed).collect())
}

fn setting_named(name: &str) -> Result<&'static Setting, SettingError> {
    SETTINGS
        .iter()
        .find(|setting| setting.name == name)
        .ok_or_else(|| SettingError::NotFound(name.to_owned()))
}

fn show_setting(setting: &Setting, value: u64) -> Value {
    match setting.values {
        Values::Switch => json!(value != 0),
        Values::Number { .. } => json!(value),
        Values::Profile => json!(setting.values.show(value)),
    }
}

impl Planner<'_> {
    pub(super) fn plan_quotas(&mut self) -> Result<(), AdminError> {
        let defaults = &self.file.default_quotas;
        for name in defaults.keys().chain(lacking(&self.site.default_quotas, defaults)) {
            self.enter(&["default_quotas", name]);
            let (kind, wanted) =
                (one_of(ConsumerKind::ALL, name)?, defaults.get(name).cloned().unwrap_or_default());
            self.plan_quota(Target::Default(class_of(kind)), (kind, None), &wanted)?;
        }
        for (name, group) in &self.file.groups {
            self.enter(&["groups", name, "quota"]);
            let target = Target::Owner(groups::named(&self.accounts, name)?.id);
            self.plan_quota(target, (ConsumerKind::Group, Some(name.clone())), &group.quota)?;
        }
        Ok(())
    }

    fn plan_quota(
        &mut self,
        target: Target,
        (kind, name): (ConsumerKind, Option<String>),
        wanted: &Table,
    ) -> Result<(), AdminError> {
        let blank = SetQuota {
            kind,
            name,
            set: Limits::NONE,
            unlimited: Vec::new(),
            reset: Vec::new(),
            trash_days: None,
        };
        let old = quota(&self.accounts, target)?;
        for key in wanted.keys().chain(lacking(&old, wanted)) {
            self.path.push(key.clone());
            let (name, mut request) = (one_of(LimitName::ALL, key)?, blank.clone());
            if let Some(value) = wanted.get(key) {
                let limit = read_limit(name, value)?;
                match name {
                    _ if limit == UNLIMITED => request.unlimited.push(name),
                    LimitName::Bytes => request.set.bytes = Some(limit),
                    LimitName::Objects => request.set.objects = Some(limit),
                    LimitName::Buckets => request.set.buckets = Some(limit),
                    LimitName::Requests => request.set.requests_per_s = Some(limit),
                    LimitName::Bandwidth => request.set.bytes_per_s = Some(limit),
                }
                self.rehearse(|plan| {
                    quotas::change(plan, target, |limits| crate::admin::quotas::apply(&request, limits))
                })?;
                self.set(old.get(key), &show_limit(name, limit), &request);
            } else {
                let consequence = if request.name.is_some() {
                    "the default applies"
                } else {
                    "there is no such limit by default"
                };
                self.remove(consequence, &SetQuota { reset: vec![name], ..request });
            }
            self.path.pop();
        }
        Ok(())
    }

    pub(super) fn plan_site_settings(&mut self) -> Result<(), AdminError> {
        // In TOML, a name with a dot is a nested table unless it has quotes.
        let values = self.file.settings.iter().flat_map(|(key, value)| match value {
            Value::Object(table) => {
                table.iter().map(|(inner, value)| (vec!["settings", key, inner], value)).collect()
            }
            _ => vec![(vec!["settings", key], value)],
        });
        let mut wanted = BTreeMap::new();
        for (path, value) in values {
            self.enter(&path);
            let (name, text) = (path[1..].join("."), as_typed(value));
            let setting = setting_named(&name)?;
            if wanted.insert(name.clone(), value).is_some() {
                return Err(AdminError::invalid("it is set twice"));
            }
            let old = self
                .site
                .settings
                .get(&name)
                .cloned()
                .unwrap_or_else(|| show_setting(setting, setting.default));
            let new = show_setting(setting, setting.read(&text)?);
            let request = ChangeSetting { name, value: Some(text.clone()) };
            if self.shortens_trash(setting, &old, &new)? {
                let consequence = format!("{old} -> {new}; {TRASH_LOSS}");
                if !self.remove(&consequence, &request) {
                    return Err(AdminError::invalid(format!("{consequence}, so this change needs --prune")));
                }
            } else if self.set(Some(&old), &new, &request)
                && setting.values == Values::Profile
                && let code @ Some(_) = parse_profile(&text)?
            {
                self.check(Check::Code { pool: DEFAULT_POOL.to_owned(), code });
            }
        }
        for name in lacking(&self.site.settings, &wanted) {
            self.enter(&["settings", name]);
            let setting = setting_named(name)?;
            let consequence =
                match self.shortens_trash(setting, &self.site.settings[name], &json!(setting.default))? {
                    true => format!("it returns to its default; {TRASH_LOSS}"),
                    false => "it returns to its default".to_owned(),
                };
            self.remove(&consequence, &ChangeSetting { name: name.clone(), value: None });
        }
        Ok(())
    }

    /// A site whose trash is empty, such as a new one, has nothing to lose.
    fn shortens_trash(&self, setting: &Setting, old: &Value, new: &Value) -> Result<bool, AccountError> {
        Ok(setting.is_trash_period()
            && new.as_u64() < old.as_u64()
            && !mucura_metadata::all_trash(self.accounts.view, None, 1)?.is_empty())
    }
}
