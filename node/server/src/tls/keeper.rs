//! Background work that follows changes of the S3 endpoint's certificate while the node runs.

use std::sync::Arc;

use anyhow::Context as _;
use mucura_runtime::Runtime;
use mucura_server_http::Tls;
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use rustls::ServerConfig;

use crate::reload::{CHECK_PERIOD, Changes, Fingerprint, Occasion};
use crate::tls::certificate::{CertificateError, CertificateFiles};

/// Takes a new certificate into use when the files of an endpoint change.
#[derive(Clone)]
pub(crate) struct CertificateKeeper {
    runtime: Runtime,
    files: CertificateFiles,
    tls: Tls,
    changes: Changes,
}

#[derive(Debug)]
enum CheckOutcome {
    Unchanged,
    Replaced,
    /// The new files cannot be used, so the earlier certificate stays in use.
    Refused(CertificateError),
}

impl CertificateKeeper {
    /// Reads the files for the first time.
    pub(crate) async fn load(runtime: Runtime, files: CertificateFiles) -> anyhow::Result<Self> {
        let (fingerprint, config) = read(&runtime, &files).await?;
        let tls = Tls::new(config.context("load the certificate of the S3 endpoint")?);
        Ok(Self { runtime, files, tls, changes: Changes::since(fingerprint) })
    }

    /// The TLS endpoint whose certificate this keeper replaces.
    pub(crate) fn tls(&self) -> Tls {
        self.tls.clone()
    }

    async fn check(&mut self, occasion: Occasion) -> anyhow::Result<CheckOutcome> {
        let (fingerprint, config) = read(&self.runtime, &self.files).await?;
        if !self.changes.accept(fingerprint, occasion) {
            return Ok(CheckOutcome::Unchanged);
        }
        match config {
            Ok(config) => {
                self.tls.replace(config);
                Ok(CheckOutcome::Replaced)
            }
            Err(error) => Ok(CheckOutcome::Refused(error)),
        }
    }
}

impl Work for CertificateKeeper {
    const KIND: WorkKind = WorkKind {
        name: "reload-certificate",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "clients would refuse the node once its certificate expires" },
        rest_max: CHECK_PERIOD,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        match self.check(Occasion::of(run)).await {
            Ok(CheckOutcome::Unchanged) => {}
            Ok(CheckOutcome::Replaced) => {
                tracing::info!("new connections get the certificate that was read anew");
            }
            Ok(CheckOutcome::Refused(error)) => {
                tracing::warn!(%error, "the certificate in the files cannot be used; the one of before stays");
                return Err(StepFailed::new(error));
            }
            Err(error) => return Err(StepFailed::new(format_args!("{error:#}"))),
        }
        Ok(Next::after(CHECK_PERIOD))
    }
}

/// Reads the files as they are now, and tries to configure a TLS server with them.
async fn read(
    runtime: &Runtime,
    files: &CertificateFiles,
) -> anyhow::Result<(Fingerprint, Result<Arc<ServerConfig>, CertificateError>)> {
    let (disk, files) = (runtime.disk.clone(), files.clone());
    let read = move || match files.read(&*disk) {
        Ok(contents) => (contents.fingerprint(), files.server_config(&contents)),
        Err(error) => (Fingerprint::Unreadable(error.to_string()), Err(error)),
    };
    Ok(runtime.blocking.run(read).await?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::test_papers::{Papers, files_in};
    use mucura_runtime::Blocking;
    use std::path::Path;

    async fn keeper(dir: &Path, papers: &Papers) -> CertificateKeeper {
        let runtime = Runtime { blocking: Blocking::inline(), ..Runtime::real(1) };
        let files = files_in(dir, &papers.certificate, &papers.key);
        CertificateKeeper::load(runtime, files).await.unwrap()
    }

    async fn check(keeper: &mut CertificateKeeper, occasion: Occasion) -> CheckOutcome {
        keeper.check(occasion).await.unwrap()
    }

    #[tokio::test]
    async fn new_files_are_taken_once_they_stand_still() {
        let dir = tempfile::tempdir().unwrap();
        let (old, new) = (Papers::issue(), Papers::issue());
        let mut keeper = keeper(dir.path(), &old).await;
        assert!(matches!(check(&mut keeper, Occasion::Time).await, CheckOutcome::Unchanged));
        // The certificate is new and the key is still the old one, which is no error yet.
        files_in(dir.path(), &new.certificate, &old.key);
        assert!(matches!(check(&mut keeper, Occasion::Time).await, CheckOutcome::Unchanged));
        files_in(dir.path(), &new.certificate, &new.key);
        assert!(matches!(check(&mut keeper, Occasion::Time).await, CheckOutcome::Unchanged));
        assert!(matches!(check(&mut keeper, Occasion::Time).await, CheckOutcome::Replaced));
        assert!(matches!(check(&mut keeper, Occasion::Time).await, CheckOutcome::Unchanged));
    }

    #[tokio::test]
    async fn bad_files_are_reported_once_and_good_ones_taken_again() {
        let dir = tempfile::tempdir().unwrap();
        let papers = Papers::issue();
        let mut keeper = keeper(dir.path(), &papers).await;
        let (spoil, mend) = (
            || files_in(dir.path(), "", &papers.key),
            || files_in(dir.path(), &papers.certificate, &papers.key),
        );
        for make_bad in [&spoil as &dyn Fn() -> _, &|| {
            std::fs::remove_file(dir.path().join("s3.pem")).unwrap();
            CertificateFiles { certificate: "".into(), key: "".into() }
        }] {
            make_bad();
            assert!(matches!(check(&mut keeper, Occasion::Time).await, CheckOutcome::Unchanged));
            let CheckOutcome::Refused(error) = check(&mut keeper, Occasion::Time).await else { panic!() };
            assert!(error.to_string().contains("s3.pem"), "{error}");
            assert!(matches!(check(&mut keeper, Occasion::Time).await, CheckOutcome::Unchanged));
            mend();
            check(&mut keeper, Occasion::Time).await;
            assert!(matches!(check(&mut keeper, Occasion::Time).await, CheckOutcome::Replaced));
        }
    }

    #[tokio::test]
    async fn a_request_takes_files_at_once() {
        let dir = tempfile::tempdir().unwrap();
        let papers = Papers::issue();
        let mut keeper = keeper(dir.path(), &papers).await;
        assert!(matches!(check(&mut keeper, Occasion::Request).await, CheckOutcome::Replaced));
        files_in(dir.path(), &papers.certificate, "");
        assert!(matches!(check(&mut keeper, Occasion::Request).await, CheckOutcome::Refused(_)));
        assert!(matches!(check(&mut keeper, Occasion::Request).await, CheckOutcome::Refused(_)));
        assert!(matches!(check(&mut keeper, Occasion::Time).await, CheckOutcome::Unchanged));
    }
}
