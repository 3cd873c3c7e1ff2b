//! Drills as operators choose them, and the plan of one run, which is all that a replay needs.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use mucura_line::Preset;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use serde::{Deserialize, Serialize};

use crate::faults::{Fault, Need, Radius};
use crate::seed::stream;

const PLAN_FILE: &str = "plan.json";

/// `drills.toml` explains the keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Drill {
    pub name: String,
    pub about: String,
    pub precondition: String,
    pub in_earnest: String,
    pub runbook: String,
    pub faults: Vec<Fault>,
    pub shuffle: bool,
    pub sites: usize,
    pub nodes: u8,
    pub drives: u8,
    pub line: Preset,
    pub rate: u16,
    pub hold_s: u16,
    pub expected_recovery_s: u16,
    pub limits: Limits,
}

/// A run that exceeds one of these is a violation.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Limits {
    pub outage_s: u16,
    pub errors_percent: u16,
    pub recovery_s: u16,
    pub lost_data_s: u16,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DrillPlan {
    pub drill: Drill,
    pub seed: u64,
    pub steps: Vec<Step>,
    #[serde(default)]
    pub programs: Programs,
}

/// One fault of a run. It has a seed of its own, so it hits the same machines when other steps are left out.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Step {
    pub fault: Fault,
    pub site: usize,
    pub(crate) seed: u32,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Programs {
    pub mucuractl: PathBuf,
    pub server: PathBuf,
    /// What the nodes of a testbed run until a rolling upgrade.
    pub old_server: Option<PathBuf>,
}

impl Default for Drill {
    fn default() -> Self {
        let (name, about, in_earnest, runbook, faults, shuffle, line, limits) = Default::default();
        let precondition = "A healthy site of three or more nodes.".to_owned();
        Self {
            name,
            about,
            precondition,
            in_earnest,
            runbook,
            faults,
            shuffle,
            sites: 1,
            nodes: 3,
            drives: 3,
            line,
            rate: 6,
            hold_s: 15,
            expected_recovery_s: 15,
            limits,
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self { outage_s: 15, errors_percent: 10, recovery_s: 180, lost_data_s: 15 }
    }
}

impl Drill {
    /// # Errors
    /// The built-in file has a mistake, which a test rules out.
    pub fn all() -> anyhow::Result<Vec<Self>> {
        #[derive(Deserialize)]
        struct File {
            drill: Vec<Drill>,
        }
        let File { drill } = toml::from_str(include_str!("drills.toml"))?;
        Ok(drill.into_iter().map(Self::completed).collect())
    }

    /// # Errors
    /// It is neither the name of a built-in drill nor a TOML file that describes one.
    pub fn find(name: &str) -> anyhow::Result<Self> {
        if Path::new(name).extension().is_some_and(|ending| ending == "toml") {
            let text = crate::text_file::read(Path::new(name)).with_context(|| format!("read {name}"))?;
            return toml::from_str(&text).map(Self::completed).with_context(|| format!("read {name}"));
        }
        let found = Self::all()?.into_iter().find(|drill| drill.name == name);
        found.with_context(|| format!("there is no drill {name}: see `mucura-chaos list`"))
    }

    fn completed(mut self) -> Self {
        if self.faults.is_empty() && self.shuffle {
            self.faults = Fault::all().collect();
        }
        self
    }

    pub fn radius(&self) -> Radius {
        self.faults.iter().map(|fault| fault.radius).max().unwrap_or(Radius::Drive)
    }

    pub fn is_for_real_sites(&self) -> bool {
        self.faults.iter().all(|fault| fault.is_for_real_sites())
    }
}

impl DrillPlan {
    /// Each round has every fault of the drill once.
    ///
    /// # Errors
    /// The drill cannot be held as it is described.
    pub fn new(drill: Drill, seed: u64, rounds: u16, programs: Programs) -> anyhow::Result<Self> {
        let mut steps = Vec::new();
        for round in 0..rounds {
            let mut random = stream(seed, &format!("round {round}"));
            let mut faults = drill.faults.clone();
            if drill.shuffle {
                faults.shuffle(&mut random);
            }
            let sites = if drill.shuffle { drill.sites.max(1) } else { 1 };
            steps.extend(faults.into_iter().map(|fault| Step {
                fault,
                site: random.random_range(0..sites),
                seed: random.random(),
            }));
        }
        Self { drill, seed, steps, programs }.validated()
    }

    /// Takes the folder of a report, or a plan file.
    ///
    /// # Errors
    /// There is no valid plan.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let path = if path.is_dir() { path.join(PLAN_FILE) } else { path.to_owned() };
        let read = || serde_json::from_slice::<Self>(&std::fs::read(&path)?)?.validated();
        read().with_context(|| format!("read {}", path.display()))
    }

    /// # Errors
    /// The file cannot be written.
    pub fn write(&self, folder: &Path) -> anyhow::Result<()> {
        std::fs::write(folder.join(PLAN_FILE), serde_json::to_string_pretty(self)?)
            .with_context(|| format!("write to {}", folder.display()))
    }

    pub(crate) fn needs(&self, need: Need) -> bool {
        self.steps.iter().any(|step| step.fault.needs.contains(&need))
    }

    fn validated(self) -> anyhow::Result<Self> {
        let Drill { name, sites, nodes, drives, rate, hold_s, .. } = &self.drill;
        ensure!(
            !name.is_empty() && name.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '-'),
            "a drill needs a name of letters, digits and dashes"
        );
        ensure!(
            (1..=2).contains(sites) && (3..=24).contains(nodes) && (3..=12).contains(drives),
            "a drill has 1 or 2 sites, of 3 to 24 nodes with 3 to 12 drives each"
        );
        ensure!(
            (1..=200).contains(rate) && (1..=3600).contains(hold_s),
            "the rate must be from 1 to 200, and a fault must last 1 to 3600 s"
        );
        ensure!(!self.steps.is_empty(), "the drill has no fault");
        ensure!(
            self.steps.iter().all(|step| step.site < *sites),
            "a fault names a site that the drill does not have"
        );
        ensure!(*sites == 2 || !self.needs(Need::TwoSites), "one of the faults needs two sites");
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_drill_can_be_planned_and_its_runbook_names_it() {
        for drill in Drill::all().unwrap() {
            let runbook = std::fs::read_to_string(
                Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(&drill.runbook),
            )
            .unwrap();
            assert!(
                runbook.contains(&format!("mucura-chaos run {}", drill.name)),
                "{} lacks {}",
                drill.runbook,
                drill.name
            );
            DrillPlan::new(drill, 1, 1, Programs::default()).unwrap();
        }
    }

    #[test]
    fn a_seed_gives_the_same_steps_and_more_rounds_only_add_to_them() {
        let steps = |seed, rounds| {
            let plan =
                DrillPlan::new(Drill::find("random").unwrap(), seed, rounds, Programs::default()).unwrap();
            plan.steps.iter().map(|step| (step.fault.name, step.site, step.seed)).collect::<Vec<_>>()
        };
        assert!(steps(7, 5).starts_with(&steps(7, 1)));
        assert_ne!(steps(7, 1), steps(8, 1));
        assert!(
            Fault::all().all(|fault| steps(7, 5).iter().filter(|step| step.0 == fault.name).count() == 5)
        );
    }
}
