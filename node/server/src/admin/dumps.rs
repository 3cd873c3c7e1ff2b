//! Handlers of the calls about storage dumps.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use mucura_admin_api::ErrorCode;
use mucura_admin_api::calls::dumps::{Dump, DumpArea, DumpBucket, DumpPage, DumpedFile, ReadDump};
use mucura_consensus::FrozenRange;
use mucura_identity::{AccountError, Accounts, areas};
use mucura_metadata::imports::is_importing;
use mucura_metadata::{
    ListQuery, ListedObject, has_keys, is_incomplete, list_objects, listed_range, rebuild,
};
use mucura_s3_wire::time::iso8601;
use mucura_store::StoreError;
use mucura_types::BucketId;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] =
    &[Route::to::<DumpArea>(), Route::to::<DumpBucket>(), Route::to::<ReadDump>()];

const DUMPS_MAX: usize = 4;
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const PAGE: usize = 2000;

/// The dumps that this node is sending, by their secrets.
#[derive(Default)]
pub(crate) struct OpenDumps(Mutex<HashMap<String, OpenDump>>);

#[derive(Clone)]
struct OpenDump {
    bucket: BucketId,
    prefix: Bytes,
    records: FrozenRange,
    used: Instant,
}

impl OpenDumps {
    fn lock(&self) -> MutexGuard<'_, HashMap<String, OpenDump>> {
        let mut dumps = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        dumps.retain(|_, dump| dump.used.elapsed() < IDLE_TIMEOUT);
        dumps
    }

    fn resume(&self, secret: &str) -> Option<OpenDump> {
        let mut dumps = self.lock();
        let dump = dumps.get_mut(secret)?;
        dump.used = Instant::now();
        Some(dump.clone())
    }
}

impl Handler for DumpArea {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Dump, AdminError> {
        begin(node, &self.path, true).await
    }
}

impl Handler for DumpBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Dump, AdminError> {
        begin(node, &self.path, false).await
    }
}

async fn begin(node: &Node, path: &str, needs_area: bool) -> Result<Dump, AdminError> {
    let folder = format!("{}/", path.strip_prefix("s3://").unwrap_or(path).trim_matches('/'));
    let (name, prefix) = folder.split_once('/').unwrap_or_default();
    let place = (name.to_owned(), prefix.to_owned());
    let check = move |accounts: &Accounts<'_>| {
        Ok((find(accounts, &place.0, &place.1, needs_area)?, accounts.random_text()?))
    };
    let (bucket, secret) = node.accounts.read(check).await?;
    let mut dumps = node.dumps.lock();
    if dumps.len() >= DUMPS_MAX {
        let message =
            format!("this node is sending {DUMPS_MAX} dumps, which is the limit; try again in a minute");
        return Err(AdminError::new(ErrorCode::Conflict, message));
    }
    let records = node.consensus.freeze(listed_range(bucket, prefix.as_bytes()))?;
    dumps.insert(
        secret.clone(),
        OpenDump { bucket, prefix: prefix.to_owned().into(), records, used: Instant::now() },
    );
    Ok(Dump { secret, bucket: name.to_owned(), time: iso8601(node.runtime.clock.now_ms()) })
}

/// Refuses a dump that would lack files, because a consistency check would declare them lost.
fn find(
    accounts: &Accounts<'_>,
    name: &str,
    prefix: &str,
    needs_area: bool,
) -> Result<BucketId, AccountError> {
    let view = accounts.view;
    let bucket = mucura_metadata::bucket(view, name)?;
    let bucket =
        bucket.ok_or_else(|| AccountError::NotFound(format!("there is no bucket {name}").into()))?.id;
    let mut areas = areas::all(accounts)?;
    areas.retain(|known| known.area.bucket == bucket && prefix.starts_with(&known.area.prefix));
    if needs_area && areas.is_empty() {
        return Err(AccountError::Invalid(
            format!("{name}/{prefix} is in no area of a VO; root can use `mucuractl bucket dump`").into(),
        ));
    }
    if is_incomplete(view, bucket)?
        || is_importing(view, bucket)?
        || rebuild(view)?.is_some_and(|state| state.searched.is_none())
    {
        return Err(AccountError::Conflict(
            format!("the bucket {name} may lack files until its import or recovery has finished").into(),
        ));
    }
    let may_be_empty = prefix.is_empty() || areas.iter().any(|known| known.area.prefix == prefix);
    if !may_be_empty && !has_keys(view, bucket, prefix.as_bytes())? {
        return Err(AccountError::NotFound(format!("there is no folder {name}/{prefix}").into()));
    }
    Ok(bucket)
}

impl Handler for ReadDump {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<DumpPage, AdminError> {
        let unknown =
            || AdminError::not_found("the dump has expired, or belongs to another node; start it again");
        let OpenDump { bucket, prefix, records, .. } = node.dumps.resume(&self.secret).ok_or_else(unknown)?;
        let query = ListQuery {
            prefix,
            after: self.after.unwrap_or_default().into(),
            max: PAGE,
            ..ListQuery::default()
        };
        let frozen = records.clone();
        let page =
            node.consensus.scan(move |view, _| list_objects(&frozen.over(view), bucket, &query)).await?;
        if !page.as_ref().is_ok_and(|page| page.truncated) {
            node.dumps.lock().remove(&self.secret);
        }
        if records.is_lost() {
            let message =
                "too many files changed during the dump, or the node reloaded its metadata; start it again";
            return Err(AdminError::new(ErrorCode::Conflict, message));
        }
        let page = page.map_err(StoreError::from)?;
        let files =
            page.objects.into_iter().filter(|object| object.summary.size > 0 || !object.key.ends_with(b"/"));
        let next = page.truncated.then(|| String::from_utf8_lossy(&page.last).into_owned());
        Ok(DumpPage { files: files.map(describe).collect(), next })
    }
}

fn describe(ListedObject { key, summary, .. }: ListedObject) -> DumpedFile {
    DumpedFile {
        key: String::from_utf8_lossy(&key).into_owned(),
        bytes: summary.size,
        adler32: format!("{:08x}", summary.adler32.0),
        modified: iso8601(summary.modified.0),
    }
}
