//! The method MOVE within a bucket.

use mucura_s3_wire::dav::may_overwrite;
use mucura_store::ObjectInfo;

use super::change::keep_parent;
use super::conditions::{Checked, Tested, failed};
use super::resource::{Path, Resource};
use crate::answer::Answer;
use crate::errors::Failure;
use crate::rename::copying::asks_for_copy;
use crate::rename::file::{Conditions, FileMove};
use crate::rename::folder::FolderMove;
use crate::request::call::Call;

/// Whether the move can be a rename. One that asks for another storage class or encryption needs a copy.
pub(super) async fn is_rename(call: &Call<'_>, from: &Path, to: &Path) -> Result<bool, Failure> {
    Ok(from.bucket == to.bucket && !asks_for_copy(call) && call.fresh.can_rename().await?)
}

pub(super) async fn rename(
    call: &Call<'_>,
    from: &Path,
    to: &Path,
    checked: &Checked,
) -> Result<Answer, Failure> {
    let (bucket, may_overwrite) = (&from.bucket, may_overwrite(&call.facts.head)?);
    let is_replaced = match from.find(call).await? {
        Resource::File(_) => {
            let is_unchanged = |path, found: Option<&ObjectInfo>| {
                checked.at(path).is_none_or(|tested| tested.is_file(found.map(|found| found.order)))
            };
            let check = |source: &ObjectInfo, destination: Option<&ObjectInfo>| {
                if is_unchanged(from, Some(source)) && is_unchanged(to, destination) {
                    Ok(())
                } else {
                    Err(failed())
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
                token: None,
            };
            file.perform(call).await?
        }
        Resource::Folder(_) => {
            let stamp = match checked.at(from) {
                Some(Tested::Folder(Some((_, stamp)))) => Some(*stamp),
                _ => None,
            };
            let is_conditional = !checked.is_empty() && !call.incoming.is_sync;
            FolderMove { bucket, from: &from.prefix(), to: &to.prefix(), is_conditional, stamp }
                .perform(call)
                .await?;
            false
        }
    };
    Box::pin(keep_parent(call, from)).await;
    Ok(if is_replaced { Answer::no_content() } else { Answer::created() })
}
