//! Handlers of the calls about back ends.

use mucura_admin_api::calls::backends::{
    AddBackend, Backend, BackendAddress, BackendFault, BackendRemoved, BackendState, BackendSwept, Backends,
    ClaimBackend, DrainBackend, GiveUpBackend, ListBackends, RemoveBackend, SweepBackend, UpdateBackend,
};
use mucura_admin_api::calls::placement::MovePlan;
use mucura_backends::parse_bucket_url;
use mucura_s3_wire::time::iso8601;
use mucura_server_http::notify::check_url;
use mucura_store::{BackendState as Seen, BackendStatus, BackendWarnings, PlacementChange, PlacementError};
use mucura_types::{Endpoint, NodeId, S3Endpoint, SwiftEndpoint};
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{CALL_TIMEOUT, Handler, Route};
use crate::admin::placement::{apply, change_placement, check_name};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListBackends>(),
    Route::to::<AddBackend>(),
    Route::to::<UpdateBackend>(),
    Route::to::<DrainBackend>(),
    Route::to::<RemoveBackend>(),
    Route::to::<ClaimBackend>(),
    Route::to::<GiveUpBackend>(),
    Route::to::<SweepBackend>(),
];

const CA_BYTES_MAX: usize = 16 << 10;
const KEY_BYTES_MAX: usize = 256;

impl Handler for ListBackends {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Backends, AdminError> {
        node.store.fresh(deadline).await?;
        Ok(Backends { backends: node.store.backends(true).await?.into_iter().map(backend_answer).collect() })
    }
}

impl Handler for AddBackend {
    async fn handle(self, node: &Node, _: Instant) -> Result<Backend, AdminError> {
        check_name("back end", &self.name)?;
        let (endpoint, secret) = endpoint(self.address)?;
        node.store.add_backend(self.name.clone(), endpoint, secret).await?;
        find(node, &self.name).await
    }
}

impl Handler for UpdateBackend {
    async fn handle(self, node: &Node, _: Instant) -> Result<Backend, AdminError> {
        let (endpoint, secret) = endpoint(self.address)?;
        node.store
            .update_backend(self.name.clone(), endpoint, secret, self.accept_missing == Some(true))
            .await?;
        find(node, &self.name).await
    }
}

impl Handler for DrainBackend {
    async fn handle(self, node: &Node, _: Instant) -> Result<MovePlan, AdminError> {
        change_placement(node, PlacementChange::Drain(self.name), apply(self.dry_run, self.accept_risk)).await
    }
}

impl Handler for RemoveBackend {
    async fn handle(self, node: &Node, _: Instant) -> Result<BackendRemoved, AdminError> {
        Ok(BackendRemoved { warning: node.store.remove_backend(&self.name).await?, name: self.name })
    }
}

impl Handler for ClaimBackend {
    async fn handle(self, node: &Node, _: Instant) -> Result<Backend, AdminError> {
        node.store.claim_backend(&self.name).await?;
        // The nodes see the new marker with their next probe.
        Ok(Backend { state: BackendState::Up, faults: Vec::new(), ..find(node, &self.name).await? })
    }
}

impl Handler for GiveUpBackend {
    async fn handle(self, node: &Node, _: Instant) -> Result<Backend, AdminError> {
        node.store.give_up_backend(&self.name).await?;
        find(node, &self.name).await
    }
}

impl Handler for SweepBackend {
    async fn handle(self, node: &Node, _: Instant) -> Result<BackendSwept, AdminError> {
        let swept = node.store.sweep_backend(&self.name, self.dry_run != Some(true)).await?;
        Ok(BackendSwept { orphans: swept.garbage, kept: swept.kept })
    }
}

async fn find(node: &Node, name: &str) -> Result<Backend, AdminError> {
    let all = ListBackends {}.handle(node, Instant::now() + CALL_TIMEOUT).await?.backends;
    Ok(all
        .into_iter()
        .find(|backend| backend.name == name)
        .ok_or_else(|| PlacementError::NoSuchBackend(name.to_owned()))?)
}

/// `default_bucket` is the bucket if the URL names none.
pub(super) fn s3_endpoint(
    (url, default_bucket): (&str, Option<&str>),
    region: Option<String>,
    (access_key, secret_key): (&str, &str),
    ca_certificates: Option<String>,
) -> Result<S3Endpoint, AdminError> {
    let (url, bucket) = parse_bucket_url(url).map_err(|error| AdminError::invalid(error.to_string()))?;
    let bucket = bucket.or(default_bucket.map(str::to_owned));
    let bucket = bucket
        .ok_or_else(|| AdminError::invalid(format!("the URL must name a bucket, as in {url}/BUCKET")))?;
    check_access((access_key, secret_key), ca_certificates.as_deref())?;
    let region = region.unwrap_or_else(|| "us-east-1".to_owned());
    Ok(S3Endpoint { url, bucket, region, access_key: access_key.to_owned(), ca_certificates })
}

fn check_access(
    (access_key, secret_key): (&str, &str),
    ca_certificates: Option<&str>,
) -> Result<(), AdminError> {
    if ![access_key, secret_key].iter().all(|key| (1..=KEY_BYTES_MAX).contains(&key.len())) {
        return Err(AdminError::invalid(format!(
            "give an access key and a secret key of 1 to {KEY_BYTES_MAX} bytes"
        )));
    }
    match ca_certificates {
        Some(pem) if pem.len() > CA_BYTES_MAX => {
            Err(AdminError::invalid(format!("the CA certificates may have {CA_BYTES_MAX} bytes at most")))
        }
        Some(pem) if pem.contains("PRIVATE KEY") => {
            Err(AdminError::invalid("the CA file contains a private key: give only the certificate"))
        }
        _ => Ok(()),
    }
}

pub(super) fn endpoint(address: BackendAddress) -> Result<(Endpoint, String), AdminError> {
    let BackendAddress {
        directory,
        s3_url,
        swift_auth_url,
        container,
        project,
        domain,
        region,
        ca_certificates,
        ..
    } = address;
    let (user, secret) = (address.access_key.unwrap_or_default(), address.secret_key.unwrap_or_default());
    let endpoint = match (directory, s3_url, swift_auth_url, container) {
        (Some(path), None, None, None) => return Ok((Endpoint::Directory { path }, String::new())),
        (None, Some(url), None, None) => {
            Endpoint::S3(s3_endpoint((&url, None), region, (&user, &secret), ca_certificates)?)
        }
        (None, None, Some(auth_url), Some(container)) => {
            check_url(&auth_url).map_err(AdminError::invalid)?;
            check_access((&user, &secret), ca_certificates.as_deref())?;
            if container.is_empty() || container.contains('/') {
                return Err(AdminError::invalid(
                    "the name of a container must not be empty or contain a slash",
                ));
            }
            let domain = domain.unwrap_or_else(|| "Default".to_owned());
            Endpoint::Swift(SwiftEndpoint {
                auth_url,
                container,
                user,
                project,
                domain,
                region,
                ca_certificates,
            })
        }
        _ => {
            return Err(AdminError::invalid(
                "give exactly one of a directory, an S3 URL, and a Swift URL with a container",
            ));
        }
    };
    Ok((endpoint, secret))
}

pub(super) fn backend_answer(status: BackendStatus) -> Backend {
    let fault = |(node, seen): (&NodeId, &Seen)| {
        let reason = match seen {
            Seen::Unknown | Seen::Up => return None,
            Seen::Unmarked => "the owner marker is missing: is the back end mounted?".to_owned(),
            Seen::Unclaimed => {
                "the owner marker is not this site's: see `mucuractl backend claim --help`".to_owned()
            }
            Seen::Down { reason } => reason.clone(),
        };
        Some(BackendFault { node: *node, reason })
    };
    let faults: Vec<_> = status.states.iter().filter_map(fault).collect();
    let BackendWarnings { unsuitable, unwritable } = status.warnings;
    let state = match status.states.values().any(Seen::is_unreadable) {
        _ if status.record.is_given_up => BackendState::GivenUp,
        true => BackendState::Down,
        false if faults.is_empty() && unwritable.is_none() => BackendState::Up,
        false => BackendState::ReadOnly,
    };
    let warnings = unsuitable.into_iter().chain(unwritable.map(|reason| format!("uploads fail: {reason}")));
    Backend {
        warnings: warnings.filter(|_| state != BackendState::GivenUp).collect(),
        kind: status.record.endpoint.kind().to_owned(),
        address: status.record.endpoint.to_string(),
        name: status.record.name,
        folder: status.folder,
        state,
        faults,
        classes: status.classes,
        blobs: status.stored.blobs,
        bytes: status.stored.bytes,
        queued_bytes: status.queued.bytes,
        damaged_blobs: status.stored.damaged,
        lost_blobs: status.stored.lost,
        orphans: status.orphans_held,
        compared: status.compared.map(|at| iso8601(at.0)),
        verified: status.verified.map(|at| iso8601(at.0)),
    }
}
