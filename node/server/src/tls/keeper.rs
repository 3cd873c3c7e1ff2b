//! Background work that follows changes of an endpoint's certificate while the node runs.

use std::sync::Arc;

use anyhow::Context as _;
use mucura_mesh::identity::Validity;
use mucura_runtime::Runtime;
use mucura_server_http::{Tls, asking_for_certificates};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::text::error_chain;
use rustls::ServerConfig;
use tokio::sync::watch;

use crate::reload::{CHECK_PERIOD, Changes, Fingerprint, Occasion};
use crate::tls::certificate::{CertificateError, CertificateFiles, Served};

/// A new certificate may begin this far in the future, because its issuer's clock may be ahead.
const CLOCK_SKEW_MS: u64 = 300_000;

/// The port that a certificate is served on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Endpoint {
    S3,
    /// This port also asks clients for their certificates.
    Grid,
}

impl Endpoint {
    fn configure(self, config: Arc<ServerConfig>) -> Result<Arc<ServerConfig>, rustls::Error> {
        if self == Self::Grid { asking_for_certificates(&config) } else { Ok(config) }
    }
}

/// Takes a new certificate into use when the files of an endpoint change.
#[derive(Clone)]
pub(crate) struct CertificateKeeper {
    runtime: Runtime,
    endpoint: Endpoint,
    files: CertificateFiles,
    tls: Tls,
    changes: Changes,
    validity: watch::Sender<Validity>,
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
    pub(crate) async fn load(
        runtime: Runtime,
        endpoint: Endpoint,
        files: CertificateFiles,
    ) -> anyhow::Result<Self> {
        let (fingerprint, config) = read(&runtime, &files).await?;
        let Served { config, validity } = config.context(match endpoint {
            Endpoint::S3 => "load the certificate of the S3 endpoint",
            Endpoint::Grid => "load the certificate of the grid port",
        })?;
        // The node still starts, because the other nodes need its vote and its drives.
        if let Err(error) = files.check_dates(validity, runtime.clock.now_ms()) {
            tracing::error!(%error, "S3 clients will reject the certificate of this node");
        }
        let (tls, validity) = (Tls::new(endpoint.configure(config)?), watch::Sender::new(validity));
        Ok(Self { runtime, endpoint, files, tls, changes: Changes::since(fingerprint), validity })
    }

    /// Follows the dates of the certificate that is in use.
    pub(crate) fn validity(&self) -> watch::Receiver<Validity> {
        self.validity.subscribe()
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
        let now_ms = self.runtime.clock.now_ms();
        let checked = config.and_then(|served| {
            let soon_ms = served.validity.from_ms.clamp(now_ms, now_ms.saturating_add(CLOCK_SKEW_MS));
            self.files.check_dates(served.validity, soon_ms).map(|()| served)
        });
        match checked {
            Ok(Served { config, validity }) => {
                self.tls.replace(self.endpoint.configure(config)?);
                self.validity.send_replace(validity);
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
        pausing: Pausing::Never { because: "clients would reject the node once its certificate expires" },
        rest_max: CHECK_PERIOD,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        match self.check(Occasion::of(run)).await {
            Ok(CheckOutcome::Unchanged) => {}
            Ok(CheckOutcome::Replaced) => {
                tracing::info!("reloaded the certificate; new connections use it");
            }
            Ok(CheckOutcome::Refused(error)) => {
                tracing::warn!(%error, "the new certificate cannot be used; keeping the previous certificate");
                return Err(StepFailed::new(error));
            }
            Err(error) => return Err(StepFailed::new(error_chain(&*error))),
        }
        Ok(Next::after(CHECK_PERIOD))
    }
}

/// Reads the files as they are now, and tries to configure a TLS server with them.
async fn read(
    runtime: &Runtime,
    files: &CertificateFiles,
) -> anyhow::Result<(Fingerprint, Result<Served, CertificateError>)> {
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
        CertificateKeeper::load(runtime, Endpoint::S3, files).await.unwrap()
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
    async fn a_certificate_outside_its_dates_does_not_replace_a_valid_one() {
        let dir = tempfile::tempdir().unwrap();
        let mut keeper = keeper(dir.path(), &Papers::issue()).await;
        let valid = *keeper.validity().borrow();
        for (issued_ms, reason) in [(100_000_000_000, "expired at"), (2 * valid.until_ms, "not valid before")]
        {
            let papers = Papers::issue_at(issued_ms);
            files_in(dir.path(), &papers.certificate, &papers.key);
            let CheckOutcome::Refused(error) = check(&mut keeper, Occasion::Request).await else { panic!() };
            assert!(error.to_string().contains(reason), "{error}");
            assert_eq!(*keeper.validity().borrow(), valid);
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
