//! The background job that renames the losers of conflicts between sites, so that sync clients show them as files.

use std::sync::Arc;
use std::time::Duration;

use mucura_identity::BucketPolicy;
use mucura_metadata::rename::Obstacle;
use mucura_metadata::sync::conflicts::{Loser, losers};
use mucura_metadata::{
    Encryption, ExecuteError, SettleConflict, View, bucket_by_id, is_incomplete, newest_version,
    refusal_of_write, site, site_name, version_at,
};
use mucura_s3_wire::time::iso8601_seconds;
use mucura_types::Timestamp;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::objects::Objects;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(10);
const PAGE: usize = 100;
/// The site that wrote a loser renames it. Another site does so after this time, as the first may have no sync clients.
const OTHER_SITE_DELAY_MS: u64 = 60_000;
const NAME_ATTEMPTS: u32 = 20;
/// The limits of file systems and of S3.
const NAME_BYTES_MAX: usize = 255;
const KEY_BYTES_MAX: usize = 1024;
const EXTENSION_BYTES_MAX: usize = 16;

pub(crate) struct RenameLosers {
    objects: Arc<Objects>,
    /// The last loser that the running pass has read.
    last: Option<Loser>,
}

enum Plan {
    Wait,
    /// The loser is gone, or stays an older version of its key.
    Leave,
    Rename(String, Option<Encryption>),
}

impl RenameLosers {
    pub(crate) fn new(objects: Arc<Objects>) -> Self {
        Self { objects, last: None }
    }

    async fn settle(&self, loser: Loser, run: &WorkRun) -> Result<(), StoreError> {
        let (metadata, read) = (&self.objects.metadata, loser.clone());
        let now = metadata.site_time().await?.settled;
        let (to, wrapped_key) = match metadata.read(move |view| plan(view, &read, now)).await? {
            Plan::Wait => return Ok(()),
            Plan::Leave => (None, None),
            Plan::Rename(to, encryption) => {
                let wrap = |it| self.objects.keys.wrap_for(&it, loser.bucket, [&loser.key, to.as_bytes()]);
                let wrapped_key = encryption.map(wrap).transpose()?;
                (Some(to.into()), wrapped_key)
            }
        };
        metadata
            .gateway
            .repeatable(SettleConflict { loser, to, wrapped_key }, Instant::now() + TIMEOUT)
            .await?;
        run.count("settle_conflict");
        Ok(())
    }
}

impl Work for RenameLosers {
    const KIND: WorkKind =
        WorkKind { name: "conflicts", runs_on: RunsOn::Leader, pausing: Pausing::Allowed, rest_max: TIMEOUT };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (begun, last) = (Instant::now(), self.last.take());
        let page = self.objects.metadata.read(move |view| losers(view, last.as_ref(), PAGE)).await?;
        // A loser that fails must not hold up those after it.
        for loser in &page {
            self.last = Some(loser.clone());
            self.settle(loser.clone(), run).await?;
        }
        self.last = page.get(PAGE - 1).cloned();
        Ok(if self.last.is_some() {
            Next::More(Instant::now() + begun.elapsed())
        } else {
            Next::after(POLL_INTERVAL)
        })
    }
}

fn plan(view: &dyn View, loser: &Loser, now: Timestamp) -> Result<Plan, ExecuteError> {
    let Loser { bucket: id, key, order, since } = loser;
    let (Some(bucket), Some(version), Ok(key)) =
        (bucket_by_id(view, *id)?, version_at(view, *id, key, *order)?, std::str::from_utf8(key))
    else {
        return Ok(Plan::Leave);
    };
    let own = site(view)?.filter(|own| own.site == order.site);
    match Obstacle::of(&version, now) {
        _ if bucket.is_detached() => return Ok(Plan::Leave),
        Some(Obstacle::Locked | Obstacle::CustomerKey) => return Ok(Plan::Leave),
        Some(Obstacle::DataElsewhere) => return Ok(Plan::Wait),
        None if own.is_none() && now.since_ms(*since) < OTHER_SITE_DELAY_MS => return Ok(Plan::Wait),
        None if refusal_of_write(view, &bucket, false)?.is_some() || is_incomplete(view, *id)? => {
            return Ok(Plan::Wait);
        }
        None => {}
    }
    let site = own.map_or_else(|| site_name(view, order.site), |own| Ok(own.name))?;
    for attempt in 1..=NAME_ATTEMPTS {
        let Some(to) = conflict_key(key, &site, version.arrived(), attempt) else { break };
        if newest_version(view, *id, to.as_bytes())?.is_none() && has_same_access(view, loser, [key, &to])? {
            return Ok(Plan::Rename(to, version.attributes.encryption));
        }
    }
    Ok(Plan::Leave)
}

/// Nobody has asked for this rename, so it must not take the file out of a statement of the bucket's policy.
fn has_same_access(view: &dyn View, loser: &Loser, keys: [&str; 2]) -> Result<bool, ExecuteError> {
    Ok(BucketPolicy::of(view, loser.bucket)?
        .is_none_or(|policy| policy.treats_alike(keys.map(str::as_bytes))))
}

/// `NAME (from SITE DATE).EXT`, with the name shortened if necessary. Sync clients would ignore a name with the words
/// "conflicted copy", and Windows allows no colon.
fn conflict_key(key: &str, site: &str, written: Timestamp, attempt: u32) -> Option<String> {
    let (folder, name) = key.split_at(key.rfind('/').map_or(0, |slash| slash + 1));
    let dot = name.rfind('.').filter(|dot| *dot > 0 && name.len() - dot <= EXTENSION_BYTES_MAX);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    let site = site.replace(|letter: char| !letter.is_alphanumeric(), "-");
    let date = iso8601_seconds(written.0).replace('T', " ").replace([':', 'Z'], "");
    let number = if attempt > 1 { format!(" {attempt}") } else { String::new() };
    let ending = format!(" (from {site} {date}{number}){extension}");
    let room = NAME_BYTES_MAX.min(KEY_BYTES_MAX.checked_sub(folder.len())?).checked_sub(ending.len())?;
    let stem = stem.get(..stem.floor_char_boundary(room)).filter(|stem| !stem.is_empty())?;
    Some(format!("{folder}{stem}{ending}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_conflict_name_keeps_its_folder_and_extension_and_fits_a_file_system() {
        let name = |key: &str, attempt| conflict_key(key, "ihep", Timestamp(1_700_000_000_000), attempt);
        assert_eq!(name("a.b/thesis.tex", 1).unwrap(), "a.b/thesis (from ihep 2023-11-14 221320).tex");
        assert_eq!(name("a.b/.bashrc", 2).unwrap(), "a.b/.bashrc (from ihep 2023-11-14 221320 2)");
        let long = name(&format!("{}.root", "数".repeat(83)), 1).unwrap();
        assert!(long.len() <= 255 && long.ends_with("数 (from ihep 2023-11-14 221320).root"), "{long}");
        assert_eq!(name(&format!("{}x", "a/".repeat(505)), 1), None);
    }
}
