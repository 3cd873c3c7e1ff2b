//! Moves files and folders within a bucket, without copying their data.

pub(crate) mod folder;

use mucura_metadata::site_clock;
use mucura_s3::front_end::{Call, Conditions, Failure, FileMove, asks_for_copy};
use mucura_store::ObjectInfo;

use crate::copy::Transfer;
use crate::files::Files;
use crate::folders::keep_parent;
use crate::path::{Path, Resource};
use crate::tested::{Tested, failed_condition};
use folder::FolderMove;

/// Whether the move can be a rename. One that asks for another storage class or encryption needs a copy.
pub(crate) async fn is_rename(call: &Call<'_>, from: &Path, to: &Path) -> Result<bool, Failure> {
    Ok(from.bucket == to.bucket && !asks_for_copy(call) && call.fresh.can_rename().await?)
}

impl Files {
    /// Returns whether a file was replaced.
    pub(crate) async fn rename(&self, call: &Call<'_>, transfer: &Transfer<'_>) -> Result<bool, Failure> {
        let Transfer { from, to, may_overwrite, checked, .. } = *transfer;
        let (bucket, decides_locally) = (&from.bucket, call.incoming.options.decides_locally);
        let is_replaced = match from.find(call).await? {
            Resource::File(_) => {
                let is_unchanged = |path, found: Option<&ObjectInfo>| {
                    checked.at(path).is_none_or(|tested| tested.is_file(found.map(|found| found.order)))
                };
                let check = |source: &ObjectInfo, destination: Option<&ObjectInfo>| {
                    if is_unchanged(from, Some(source)) && is_unchanged(to, destination) {
                        Ok(())
                    } else {
                        Err(failed_condition())
                    }
                };
                let file = FileMove {
                    bucket,
                    from: &from.key,
                    to: &to.key,
                    may_overwrite,
                    conditions: (!checked.is_empty()).then_some(&check as Conditions<'_>),
                    reveals_destination: false,
                    sees_folders: true,
                    decides_locally,
                    token: None,
                };
                file.perform(call).await?
            }
            Resource::Folder(_) => {
                let stamp = match checked.at(from) {
                    Some(Tested::Folder(Some((_, stamp)))) => Some(*stamp),
                    _ => None,
                };
                let is_conditional = !checked.is_empty() && !decides_locally;
                let since = call
                    .fresh
                    .read_accounts(|accounts| Ok(site_clock(accounts.view)?))
                    .await?
                    .last
                    .timestamp();
                let [from, to] = [from, to].map(Path::prefix);
                FolderMove { bucket, from: &from, to: &to, is_conditional, stamp }
                    .perform(self, call)
                    .await?;
                if let Err(failure) = Box::pin(self.record_rename(call, bucket, [from, to], since)).await {
                    tracing::debug!(?failure, "a folder rename was not recorded");
                }
                false
            }
        };
        Box::pin(keep_parent(call, from)).await;
        Ok(is_replaced)
    }
}
