//! Exports and plans quotas and site-wide settings. Each value is an item of its own.

use std::collections::BTreeMap;

use mucura_admin_api::Call;
use mucura_admin_api::calls::config::ChangeSetting;
use mucura_admin_api::calls::quotas::{ConsumerKind, LimitName, Limits, SetQuota};
use mucura_console::describe::quotas::class_of;
use mucura_identity::quotas::{self, Settings, Target};
use mucura_identity::{AccountError, Accounts, groups};
use mucura_metadata::placement::DEFAULT_POOL;
use mucura_metadata::usage::{Limit, UNLIMITED, limits_of, owner_usages};
use mucura_metadata::{all_trash, buckets_of};
use mucura_store::{SETTINGS, Setting, SettingError, Values, parse_profile};
use mucura_types::UserId;
use mucura_types::units::parse_size;
use serde_json::{Value, json};

use super::planner::{Check, Planner, as_typed, lacking, one_of};
use crate::admin::error::AdminError;

type Table = BTreeMap<String, Value>;

const TRASH_LOSS: &str = "versions that have been in the trash for longer can be permanently deleted";
const CEILING_LOSS: &str = "a trash holds more than this quota, and the excess can be permanently deleted";
const ORPHAN_LOSS: &str = "older files on back ends that the site does not know can be permanently deleted";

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
                let new = show_limit(name, limit);
                if old.get(key) != Some(&new) && self.rehearse_quota(target, &request)? {
                    let old = old.get(key).map_or("(not set)".to_owned(), Value::to_string);
                    self.change_with_loss(&format!("{old} -> {new}; {CEILING_LOSS}"), &request)?;
                } else {
                    self.set(old.get(key), &new, &request);
                }
            } else {
                request.reset.push(name);
                let effect = if request.name.is_some() {
                    "the default applies"
                } else {
                    "there is no such limit by default"
                };
                let loss = if self.request.prune && self.rehearse_quota(target, &request)? {
                    format!("; {CEILING_LOSS}")
                } else {
                    String::new()
                };
                self.remove(&format!("{effect}{loss}"), &request);
            }
            self.path.pop();
        }
        Ok(())
    }

    /// Changes a quota in the draft, and returns whether that makes a trash drop more versions.
    fn rehearse_quota(&self, target: Target, request: &SetQuota) -> Result<bool, AdminError> {
        let before = self.trash_above_ceilings()?;
        self.rehearse(|plan| {
            quotas::change(plan, target, |limits| crate::admin::quotas::apply(request, limits))
        })?;
        Ok(self.trash_above_ceilings()?.iter().zip(&before).any(|(after, before)| after > before))
    }

    /// For each limit of each bucket with a trash, by how many bytes and versions the trash exceeds it.
    fn trash_above_ceilings(&self) -> Result<Vec<u64>, AccountError> {
        let (view, mut excess) = (self.accounts.view, Vec::new());
        for (owner, _) in owner_usages(view, UserId(0), usize::MAX)?
            .into_iter()
            .filter(|(_, usage)| usage.trash.objects > 0)
        {
            for (_, bucket) in buckets_of(view, owner, usize::MAX)? {
                for Limit { ceiling, usage, .. } in limits_of(view, self.store.site(), bucket.id, owner)? {
                    let amounts =
                        [(usage.trash.bytes, ceiling.bytes), (usage.trash.objects, ceiling.objects)];
                    excess
                        .extend(amounts.map(|(used, limit)| used.saturating_sub(limit.unwrap_or(UNLIMITED))));
                }
            }
        }
        Ok(excess)
    }

    /// Plans a change that deletes data, as a removal for which `apply` asks.
    fn change_with_loss(&mut self, consequence: &str, request: &impl Call) -> Result<(), AdminError> {
        match self.remove(consequence, request) {
            true => Ok(()),
            false => Err(AdminError::invalid(format!("{consequence}, so this change needs --prune"))),
        }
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
            if let Some(loss) = self.loss_by(setting, &old, &new)? {
                self.change_with_loss(&format!("{old} -> {new}; {loss}"), &request)?;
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
                match self.loss_by(setting, &self.site.settings[name], &json!(setting.default))? {
                    Some(loss) => format!("it returns to its default; {loss}"),
                    None => "it returns to its default".to_owned(),
                };
            self.remove(&consequence, &ChangeSetting { name: name.clone(), value: None });
        }
        Ok(())
    }

    /// What a change of a setting can delete. A site without trash or back ends, such as a new one, has nothing to lose.
    fn loss_by(
        &self,
        setting: &Setting,
        old: &Value,
        new: &Value,
    ) -> Result<Option<&'static str>, AccountError> {
        Ok(match new.as_u64() < old.as_u64() {
            true if setting.is_trash_period() => {
                all_trash(self.accounts.view, None, 1)?.first().map(|_| TRASH_LOSS)
            }
            true if setting.is_orphan_period() && !self.site.backends.is_empty() => Some(ORPHAN_LOSS),
            _ => None,
        })
    }
}
