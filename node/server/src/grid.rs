//! Keeps the grid's trust directory, VOMS directory and host certificate up to date while the node runs.

mod directory;

use anyhow::Context as _;
use mucura_people::{GridConfig, SharedTrust};
use mucura_runtime::Runtime;
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::text::error_chain;

use crate::config::Settings;
use crate::reload::{CHECK_PERIOD, Changes, Fingerprint, Occasion};
use crate::tls::{CertificateFiles, CertificateKeeper, Endpoint};
pub(crate) use directory::Directories;

/// The background job that reloads the files of the grid.
#[derive(Clone)]
pub(crate) struct GridKeeper {
    runtime: Runtime,
    directories: Directories,
    changes: Changes,
    trust: SharedTrust,
    /// `None` if the node has no grid port, and uses the CAs only for third-party copies.
    pub(crate) certificate: Option<CertificateKeeper>,
}

impl GridKeeper {
    /// Reads the files for the first time. Returns `None` if the settings name no trust directory.
    pub(crate) async fn load(runtime: &Runtime, settings: &Settings) -> anyhow::Result<Option<Self>> {
        let Some(directories) = Directories::of(&settings.grid) else { return Ok(None) };
        let certificate = match CertificateFiles::of_grid(settings) {
            Some(files) => Some(CertificateKeeper::load(runtime.clone(), Endpoint::Grid, files).await?),
            None => None,
        };
        let (changes, trust) = (Changes::since(Fingerprint::contents([])), SharedTrust::default());
        let mut keeper = Self { runtime: runtime.clone(), directories, changes, trust, certificate };
        keeper.check(Occasion::Request).await.context("load the trust directory of the grid")?;
        Ok(Some(keeper))
    }

    async fn check(&mut self, occasion: Occasion) -> anyhow::Result<()> {
        let [listed, read] = [(); 2].map(|()| self.directories.clone());
        let fingerprint = self.runtime.blocking.run(move || listed.fingerprint()).await??;
        let mut changes = self.changes.clone();
        if changes.accept(fingerprint, occasion) {
            let trust = self.runtime.blocking.run(move || read.read()).await??;
            for problem in trust.ignored() {
                tracing::warn!(problem, "a file of the grid cannot be used");
            }
            tracing::info!(cas = trust.certificates().count(), "loaded the trust directory");
            self.trust.replace(trust);
        }
        self.changes = changes;
        Ok(())
    }
}

/// What the account service needs to know about the grid.
pub(crate) fn config(settings: &Settings, keeper: Option<&GridKeeper>) -> GridConfig {
    GridConfig {
        url: settings.grid.served_url().cloned(),
        audiences: settings.audiences(),
        hosts: settings.host_names(),
        trust: keeper.map(|keeper| keeper.trust.clone()).unwrap_or_default(),
    }
}

impl Work for GridKeeper {
    const KIND: WorkKind = WorkKind {
        name: "reload-grid",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "revoked certificates would stay valid" },
        rest_max: CHECK_PERIOD,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let checked = self.check(Occasion::of(run)).await;
        if let Some(certificate) = &mut self.certificate {
            certificate.step(run).await?;
        }
        checked.map_err(|error| StepFailed::new(error_chain(&*error)))?;
        Ok(Next::after(CHECK_PERIOD))
    }
}
