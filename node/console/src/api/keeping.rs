//! The calls about the folders that all sites keep.

use std::time::Duration;

use mucura_admin_api::self_service::keeping::{GetKeeping, KeepFolder, Keeping, Mark};
use mucura_identity::buckets::for_replication;
use mucura_identity::{AccountError, Caller};
use mucura_metadata::ChangeKeeping;
use mucura_metadata::keeping::KeepingChange;
use mucura_people::ServiceError;
use tokio::time::Instant;

use super::{Handler, Route};
use crate::console::Console;

pub(super) const ROUTES: &[Route] = &[Route::to::<GetKeeping>(), Route::to::<KeepFolder>()];

const TIMEOUT: Duration = Duration::from_secs(20);
/// How many pages of a thousand files one call counts.
const PAGES_MAX: usize = 10;

fn with_slash(folder: &str) -> String {
    if folder.is_empty() || folder.ends_with('/') { folder.to_owned() } else { format!("{folder}/") }
}

impl Handler for GetKeeping {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Keeping, ServiceError> {
        let Self { bucket, folder, place } = self;
        let listed = folder.as_deref().map(with_slash);
        let bucket = console
            .service
            .read(move |accounts| for_replication(accounts, &caller, (&bucket, listed.as_deref()), false))
            .await?;
        let fresh = console.service.store().fresh(Instant::now() + TIMEOUT).await?;
        let kept = fresh.kept_folders(&bucket).await?;
        let mut keeping = Keeping {
            keeper: kept.keeper,
            sites: [vec![console.site_name().to_owned()], fresh.other_sites(&bucket).await?].concat(),
            marks: kept.marks.into_iter().map(|(path, kept)| Mark { path, kept }).collect(),
            files: 0,
            bytes: 0,
            safe_files: 0,
            safe_bytes: 0,
            quota_full_at: Vec::new(),
            place: folder.is_some().then(|| place.unwrap_or_default()),
        };
        let folder = with_slash(&folder.unwrap_or_default());
        for _ in 0..PAGES_MAX {
            let Some(after) = keeping.place.take() else { break };
            let page = fresh.locate(bucket.clone(), folder.clone(), after.into()).await?;
            keeping.place = page.last.map(|key| String::from_utf8_lossy(&key).into_owned());
            for (_, size, copies) in page.files.into_iter().filter(|(_, _, copies)| copies.is_marked) {
                (keeping.files, keeping.bytes) = (keeping.files + 1, keeping.bytes.saturating_add(size));
                if copies.is_complete() && copies.stored_at.len() > 1 {
                    keeping.safe_files += 1;
                    keeping.safe_bytes = keeping.safe_bytes.saturating_add(size);
                }
                let is_new = |site: &String| !keeping.quota_full_at.contains(site);
                keeping.quota_full_at.extend(Vec::from_iter(copies.quota_full_at.into_iter().filter(is_new)));
            }
        }
        Ok(keeping)
    }
}

impl Handler for KeepFolder {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Keeping, ServiceError> {
        let (Self { bucket: name, folder, kept: is_kept }, deadline) = (self, Instant::now() + TIMEOUT);
        let (owner, wanted, listed) = (caller.clone(), name.clone(), folder.clone());
        let bucket = console
            .service
            .read(move |accounts| for_replication(accounts, &owner, (&wanted, Some(&listed)), true))
            .await?;
        let store = console.service.store();
        let fresh = store.fresh(deadline).await?;
        let before = fresh.kept_folders(&bucket).await?;
        if !before.can_change && !(is_kept && before.is_marked(&with_slash(&folder))) {
            let message = format!(
                "the folders of {name} cannot be kept separately: that needs one space with the other site, and a bucket that an operator has not limited to this one"
            );
            return Err(AccountError::Conflict(message.into()).into());
        }
        // A replication configuration may have marked a prefix that is no folder.
        let is_known = !is_kept && before.marks.iter().any(|(path, _)| *path == folder);
        let prefix = if is_known { folder.clone() } else { with_slash(&folder) };
        if prefix != folder
            && fresh
                .locate(bucket.clone(), folder.clone(), Default::default())
                .await?
                .files
                .iter()
                .any(|(key, ..)| *key == folder)
        {
            return Err(AccountError::Invalid(
                format!("{folder} is a file; mark the folder that it is in").into(),
            )
            .into());
        }
        let change = KeepingChange::Mark { prefix: prefix.into(), is_kept };
        store.change_keeping(ChangeKeeping { bucket: bucket.id, change }, deadline).await?;
        GetKeeping { bucket: name, folder: None, place: None }.handle(console, caller).await
    }
}
