//! Notes what a computer has done, for the console and for its next deletions.

use std::sync::Arc;

use http::{Method, StatusCode};
use mucura_files::Path;
use mucura_identity::computers::{Tree, recovery};
use mucura_identity::{AccountError, Plan, Principal};
use mucura_metadata::site_clock;
use mucura_people::SyncRun;
use mucura_s3::front_end::{Call, Failure, Incoming, Shared, to_failure};
use mucura_s3_wire::dav::sync::{SyncUrl, is_sync_client};
use mucura_s3_wire::{ErrorCode, RequestHead};
use mucura_types::Timestamp;

use super::location::CLOSED;

/// What is known of a request when it has been served.
#[derive(Default)]
pub(super) struct Activity {
    pub(super) caller: Option<Arc<Principal>>,
    /// Whether it is the listing with which a desktop client begins a run.
    pub(super) begins_run: bool,
    /// The message with which it was refused.
    pub(super) refusal: Option<String>,
}

pub(super) fn is_poll(head: &RequestHead<'_>) -> bool {
    head.method == "PROPFIND" && head.headers.get("depth").is_some_and(|depth| depth == "0")
}

/// A time that no write which this node has applied is later than, whichever clock has dated it.
async fn latest_time(shared: &Shared) -> Timestamp {
    let clock = shared.store.read_accounts(|accounts| site_clock(accounts.view).ok()).await;
    shared.accounts.now().max(clock.ok().flatten().unwrap_or_default().last.timestamp())
}

pub(super) async fn begin_run(call: &Call<'_>, tree: &Tree) {
    if let Some(access_key) = call.principal().and_then(Principal::parent_key) {
        call.shared.accounts.contacts().begin_run(
            access_key,
            latest_time(call.shared).await,
            last_transfer(tree),
        );
    }
}

pub(super) fn last_transfer(tree: &Tree) -> Option<Timestamp> {
    tree.computer.as_ref()?.last_transfer
}

/// The run that a request of the desktop client belongs to, if it has begun at this node.
pub(super) fn current_run(call: &Call<'_>, tree: &Tree) -> Option<SyncRun> {
    let access_key = call.principal()?.parent_key().filter(|_| is_sync_client(call.facts.head.headers))?;
    call.shared.accounts.contacts().run(access_key, last_transfer(tree))
}

/// Notes that the current run has listed a subfolder that was last changed at this time.
pub(super) fn note_listing(call: &Call<'_>, folder: &Path, changed: Timestamp) {
    if let Some(access_key) = call.principal().and_then(Principal::parent_key) {
        call.shared.accounts.contacts().note_listing(access_key, full_path(folder), changed);
    }
}

/// The earlier run that has not finished this folder, as far as the listings of the current run show.
pub(super) fn interrupted_run(call: &Call<'_>, folder: &Path) -> Option<SyncRun> {
    call.shared.accounts.contacts().interrupted_run(call.principal()?.parent_key()?, &full_path(folder))
}

fn full_path(folder: &Path) -> String {
    format!("{}/{}", folder.bucket, folder.prefix())
}

/// Changes the entries of the caller's computer.
pub(super) async fn change(
    call: &Call<'_>,
    change: impl Fn(&mut Plan<'_>, &Principal) -> Result<(), AccountError> + Send + Sync + 'static,
) -> Result<(), Failure> {
    let caller = call.signer.as_ref().ok_or(ErrorCode::AccessDenied)?.principal.clone();
    call.shared
        .accounts
        .change(move |plan| change(plan, &caller))
        .await
        .map_err(|error| to_failure(error, None))
}

impl Activity {
    pub(super) async fn note(self, incoming: &Incoming<'_>, status: StatusCode) {
        let (head, service) = (&incoming.head, &incoming.shared.accounts);
        let Some((caller, access_key)) = self.caller.as_ref().and_then(|it| Some((it, it.parent_key()?)))
        else {
            return;
        };
        // Clients expect these, and act on them.
        let is_routine =
            [StatusCode::NOT_FOUND, StatusCode::METHOD_NOT_ALLOWED, StatusCode::PRECONDITION_FAILED];
        let refusal = self.refusal.as_ref().filter(|_| !is_routine.contains(&status));
        if let Some(message) = refusal.filter(|_| !is_poll(head)).cloned() {
            // The files of a closed mount are safe without a recovery.
            let is_upload = ["PUT", "MKCOL", "MOVE"].contains(&head.method.as_str()) && message != CLOSED;
            if service.contacts().note_refusal(access_key, service.now(), is_upload) {
                let (caller, path) = (caller.clone(), path_of(head));
                let noted = service
                    .change(move |plan| recovery::note_refusal(plan, &caller, [&path, &message], is_upload));
                if let Err(error) = noted.await {
                    tracing::debug!(%error, "the last error of a computer was not stored");
                }
            }
        } else if is_poll(head) || !status.is_success() {
            service.contacts().note_poll(access_key, service.now());
        } else if is_sync_client(head.headers) && !self.begins_run && head.method != Method::DELETE {
            service.contacts().note_request(caller, latest_time(incoming.shared).await, true);
        } else {
            service.contacts().note_request(caller, service.now(), false);
        }
    }
}

/// The path in the user's tree that a request is about. For a chunk, that is its destination.
fn path_of(head: &RequestHead<'_>) -> String {
    let destination = head.headers.get("destination").and_then(|url| url.to_str().ok());
    let in_tree = |url| match SyncUrl::parse(url) {
        Ok(SyncUrl::Files { path, .. }) => Some(path),
        _ => None,
    };
    in_tree(head.uri.path()).or_else(|| in_tree(destination?)).unwrap_or_default()
}
