//! Plans pools and storage classes.

use std::collections::{BTreeMap, BTreeSet};

use mucura_admin_api::calls::placement::{SetClass, SetPool};
use mucura_admin_api::calls::settings_file::StepAction;
use mucura_admin_api::settings_file::ClassSection;
use mucura_metadata::placement::{DEFAULT_POOL, pools_of_drives};
use mucura_s3::imported::known_classes;
use mucura_store::{PlacementChange, PlacementError};
use mucura_types::DriveId;

use super::planner::{Check, Planner, as_typed, lacking};
use crate::admin::error::AdminError;
use crate::admin::placement::{check_name, class_change};

const NO_PLACE: ClassSection = ClassSection { pool: None, code: None, backend: None, allow_locked: false };

impl Planner<'_> {
    /// A pool gets its drives before classes use it, and loses them after classes have left it.
    pub(super) fn plan_placement(&mut self, configured_classes: &[String]) -> Result<(), AdminError> {
        let leaving = self.fill_pools()?;
        if self.request.prune {
            self.planned
                .moved_drives
                .extend(leaving.values().flatten().map(|drive| (*drive, DEFAULT_POOL.to_owned())));
        }
        let known = known_classes(configured_classes);
        for (name, section) in &self.file.classes {
            self.enter(&["classes", name]);
            if !known.contains(&name.as_str()) && !self.site.classes.contains_key(name) {
                return Err(AdminError::invalid(format!(
                    "use one of {}, or add the class to s3.storage_classes",
                    known.join(", ")
                )));
            }
            self.set_class(name, section)?;
        }
        for name in lacking(&self.site.classes, &self.file.classes) {
            self.enter(&["classes", name]);
            self.remove("its objects move to the default pool", &class_request(name, NO_PLACE));
        }
        for (pool, drives) in leaving {
            let numbers = Vec::from_iter(drives.iter().map(DriveId::to_string)).join(", ");
            self.enter(&["pools", &pool, &format!("drives {numbers}")]);
            self.remove("they return to the default pool", &pool_request(DEFAULT_POOL, &drives));
        }
        Ok(())
    }

    /// Returns the drives of each pool that the file does not name.
    fn fill_pools(&mut self) -> Result<BTreeMap<String, BTreeSet<DriveId>>, AdminError> {
        let (nodes, labels) =
            (mucura_metadata::nodes(self.accounts.view)?, pools_of_drives(self.accounts.view)?);
        let pool_of = |drive: &DriveId| labels.get(drive).map_or(DEFAULT_POOL, String::as_str);
        let drives = mucura_metadata::drives(self.accounts.view)?.into_iter();
        let mut unnamed: BTreeMap<_, _> = drives
            .filter_map(|(id, drive)| Some((id, format!("{}:{}", nodes.get(&drive.node)?.name, drive.path))))
            .collect();
        for (pool, entries) in &self.file.pools {
            self.enter(&["pools", pool]);
            check_name("pool", pool)?;
            let (mut joining, mut details) = (BTreeSet::new(), Vec::new());
            for entry in entries.iter().map(as_typed) {
                let is_meant = |(id, place): &(&DriveId, &String)| {
                    id.to_string() == entry || **place == entry.trim_end_matches('/')
                };
                let found =
                    unnamed.iter().find(is_meant).map(|(id, _)| *id).and_then(|id| unnamed.remove_entry(&id));
                let (drive, place) = found.ok_or_else(|| {
                    AdminError::invalid(format!(
                        "{entry} is listed twice, or is neither the number of a drive nor its NODE:PATH"
                    ))
                })?;
                if pool_of(&drive) != pool {
                    joining.insert(drive);
                    details.push(format!("drive {drive} ({place}) leaves the pool {}", pool_of(&drive)));
                    self.planned.moved_drives.insert(drive, pool.clone());
                }
            }
            if !joining.is_empty() {
                let action =
                    if self.site.pools.contains_key(pool) { StepAction::Change } else { StepAction::Add };
                self.step(action, details, &pool_request(pool, &joining));
                self.check(Check::Pool { pool: pool.clone(), drives: joining });
            }
        }
        let mut leaving = BTreeMap::<_, BTreeSet<_>>::new();
        for drive in unnamed.into_keys().filter(|drive| pool_of(drive) != DEFAULT_POOL) {
            leaving.entry(pool_of(&drive).to_owned()).or_default().insert(drive);
        }
        Ok(leaving)
    }

    fn set_class(&mut self, name: &str, section: &ClassSection) -> Result<(), AdminError> {
        let (old, request) = (self.site.classes.get(name), class_request(name, section.clone()));
        match class_change(request.clone())?.1 {
            PlacementChange::ClassOnBackend { backend, .. } => {
                let stays = !self.request.prune && self.site.backends.contains_key(&backend);
                if !stays && !self.file.backends.contains_key(&backend) {
                    return Err(PlacementError::NoSuchBackend(backend).into());
                }
                self.set(old, section, &request);
            }
            PlacementChange::ClassOnDrives { pool, code, .. } => {
                let chosen =
                    old.filter(|old| old.pool.as_ref() == Some(&pool)).and_then(|old| old.code.clone());
                let new = ClassSection {
                    pool: Some(pool.clone()),
                    code: code.map(|code| code.to_string()).or(chosen),
                    ..NO_PLACE
                };
                if self.set(old, &new, &request) || !self.planned.moved_drives.is_empty() {
                    self.check(Check::Code { pool, code });
                }
            }
            _ => return Err(AdminError::invalid("give a pool, a code or a backend")),
        }
        Ok(())
    }
}

fn class_request(name: &str, ClassSection { pool, code, backend, allow_locked }: ClassSection) -> SetClass {
    SetClass {
        class: name.to_owned(),
        pool,
        code,
        backend,
        allow_locked: Some(allow_locked),
        dry_run: None,
        accept_risk: None,
    }
}

fn pool_request(pool: &str, drives: &BTreeSet<DriveId>) -> SetPool {
    SetPool {
        pool: pool.to_owned(),
        drives: drives.iter().copied().collect(),
        dry_run: None,
        accept_risk: None,
    }
}
