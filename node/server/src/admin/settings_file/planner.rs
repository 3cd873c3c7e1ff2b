//! Collects the steps of a plan. The other files of this folder each plan some tables of the settings file.

use std::collections::{BTreeMap, BTreeSet};

use mucura_admin_api::Call;
use mucura_admin_api::calls::settings_file::{PlanSettings, SettingsStep, StepAction};
use mucura_admin_api::settings_file::SettingsFile;
use mucura_identity::{AccountError, Accounts, Plan};
use mucura_metadata::{Command, Draft};
use mucura_store::Store;
use mucura_types::{DriveId, Endpoint, Profile};
use serde::Serialize;
use serde_json::{Value, json};

use crate::admin::error::AdminError;

/// A condition of a step that the metadata alone cannot show.
pub(super) enum Check {
    Issuer { url: String },
    Backend { name: String, endpoint: Box<Endpoint>, secret: String },
    Pool { pool: String, drives: BTreeSet<DriveId> },
    Code { pool: String, code: Option<Profile> },
}

#[derive(Default)]
pub(super) struct Planned {
    pub(super) steps: Vec<SettingsStep>,
    pub(super) checks: Vec<(Vec<String>, Check)>,
    /// The new pool of each drive that gets one.
    pub(super) moved_drives: BTreeMap<DriveId, String>,
}

pub(super) struct Planner<'a> {
    pub(super) request: &'a PlanSettings,
    pub(super) file: &'a SettingsFile,
    /// The export of the site before any step.
    pub(super) site: &'a SettingsFile,
    pub(super) draft: &'a Draft<'a>,
    /// Reads from the draft.
    pub(super) accounts: Accounts<'a>,
    pub(super) store: &'a Store,
    /// The item that is being planned. Steps, checks and errors are about it.
    pub(super) path: Vec<String>,
    pub(super) planned: Planned,
}

/// What a file says about the secret of an item.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Secret<'a> {
    Given(&'a str),
    /// Its file is missing, and the site has it.
    Stored,
    /// The site has one, and the item names no file.
    Removed,
    None,
}

impl<'a> Planner<'a> {
    /// Back ends come first, because their full test writes to them, and so runs only when they are added.
    pub(super) fn plan_all(&mut self, configured_classes: &[String]) -> Result<(), AdminError> {
        self.set_backends()?;
        self.plan_accounts()?;
        self.plan_quotas()?;
        self.plan_webhooks()?;
        self.plan_placement(configured_classes)?;
        self.plan_site_settings()?;
        self.remove_backends()
    }

    pub(super) fn enter(&mut self, path: &[&str]) {
        self.path = path.iter().map(|key| (*key).to_owned()).collect();
    }

    /// Makes a change in the draft.
    pub(super) fn rehearse<T>(
        &self,
        change: impl FnOnce(&mut Plan<'_>) -> Result<T, AccountError>,
    ) -> Result<T, AdminError> {
        let mut plan = Plan::new(self.accounts)?;
        let result = change(&mut plan)?;
        plan.finish().map_or(Ok(()), |command| self.try_command(command.into()))?;
        Ok(result)
    }

    pub(super) fn try_command(&self, command: Command) -> Result<(), AdminError> {
        self.draft.execute(command, self.accounts.now)?.map_or(Ok(()), |rejection| Err(rejection.into()))
    }

    pub(super) fn check(&mut self, check: Check) {
        self.planned.checks.push((self.path.clone(), check));
    }

    pub(super) fn step<C: Call>(&mut self, action: StepAction, details: Vec<String>, request: &C) {
        let (path, call) = (self.path.clone(), Some(C::NAME.to_owned()));
        self.planned.steps.push(SettingsStep { action, path, details, call, request: json!(request) });
    }

    /// Adds a step if the item is new or differs. Returns whether it is or does.
    pub(super) fn set<T: Serialize>(&mut self, old: Option<&T>, new: &T, request: &impl Call) -> bool {
        self.set_with_secret(old, new, Secret::None, request)
    }

    /// Like [`Planner::set`]. A secret that is given must differ from the stored one.
    pub(super) fn set_with_secret<T: Serialize>(
        &mut self,
        old: Option<&T>,
        new: &T,
        secret: Secret<'_>,
        request: &impl Call,
    ) -> bool {
        let mut details = differences(&json!(old), &json!(new));
        let (action, remark) = match (old, secret) {
            (None, _) => (StepAction::Add, None),
            (_, Secret::Removed) => (StepAction::Remove, Some("only its secret is removed")),
            (_, Secret::Given(_)) => (StepAction::Change, Some("new contents of a referenced file")),
            _ if details.is_empty() => return false,
            _ => (StepAction::Change, None),
        };
        details.extend(remark.map(str::to_owned));
        self.step(action, details, request);
        true
    }

    /// Plans the removal of an item that the file lacks. Returns `false` if it stays, because that was not asked for.
    pub(super) fn remove(&mut self, consequence: &str, request: &impl Call) -> bool {
        match self.request.prune {
            true => self.step(StepAction::Remove, vec![consequence.to_owned()], request),
            false => self.keep("--prune removes it"),
        }
        self.request.prune
    }

    pub(super) fn keep(&mut self, advice: &str) {
        let (path, details) = (self.path.clone(), vec![format!("not in the file; {advice}")]);
        self.planned.steps.push(SettingsStep {
            action: StepAction::Keep,
            path,
            details,
            call: None,
            request: Value::Null,
        });
    }

    pub(super) fn secret(&self, file: Option<&String>, is_stored: bool) -> Result<Secret<'a>, AdminError> {
        match (file.map(|name| (name, self.request.secret_files.get(name))), is_stored) {
            (Some((_, Some(file))), _) => Ok(Secret::Given(&file.text)),
            (Some(_), true) => Ok(Secret::Stored),
            (Some((name, None)), false) => Err(missing_file(name)),
            (None, true) if self.request.prune => Ok(Secret::Removed),
            (None, true) => Err(AdminError::invalid(
                "the site has a secret for it: name its file, or remove it with --prune",
            )),
            (None, false) => Ok(Secret::None),
        }
    }
}

pub(super) fn missing_file(name: &str) -> AdminError {
    AdminError::invalid(format!("the file {name} does not exist"))
}

/// The names that the site has and the file lacks.
pub(super) fn lacking<'m, A, B>(
    site: &'m BTreeMap<String, A>,
    file: &BTreeMap<String, B>,
) -> Vec<&'m String> {
    site.keys().filter(|name| !file.contains_key(*name)).collect()
}

/// A value of the file as it would be typed on a command line.
pub(super) fn as_typed(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), |text| text.trim().to_owned())
}

pub(super) fn one_of<T: Copy + ToString>(all: &[T], text: &str) -> Result<T, AdminError> {
    all.iter().copied().find(|choice| choice.to_string() == text).ok_or_else(|| {
        AdminError::invalid(format!(
            "{text:?} is not one of {}",
            Vec::from_iter(all.iter().map(T::to_string)).join(", ")
        ))
    })
}

/// One line for each field that differs. The site does not know the names of files, so they never differ.
fn differences(old: &Value, new: &Value) -> Vec<String> {
    match (old, new) {
        _ if old == new => Vec::new(),
        (_, Value::Object(fields)) => {
            let names: BTreeSet<_> =
                old.as_object().into_iter().flatten().chain(fields).map(|(name, _)| name).collect();
            let of_field =
                |name: &String| Some(format!("{name} = {}", differences(&old[name], &new[name]).pop()?));
            names.into_iter().filter(|name| !name.ends_with("_file")).filter_map(of_field).collect()
        }
        (Value::Null, _) => vec![show(new)],
        _ => vec![format!("{} -> {}", show(old), show(new))],
    }
}

fn show(value: &Value) -> String {
    match value {
        Value::Null => "(not set)".to_owned(),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(show)).join(", ")),
        Value::Object(_) => format!("{{ {} }}", differences(&Value::Null, value).join(", ")),
        _ => value.to_string(),
    }
}
