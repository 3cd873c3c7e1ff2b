//! Lets the operator of this site approve, detach and remove its copies of the buckets of other sites.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use futures_util::future::BoxFuture;
use mucura_metadata as metadata;
use mucura_metadata::{
    Admission, ApproveCopy, BucketRecord, DetachCopy, DirectoryChanges, ExecuteError, Loss, LossRecord,
    Rejection, RemoveCopy, SentItem, View, buckets_from, incoming_buckets, losses, visit_versions,
};
use mucura_store::StoreError;
use mucura_types::{BucketId, LegalHold, SiteId, Timestamp};

use crate::error::SitesError;
use crate::share::ANSWER;
use crate::sites::Sites;

/// How many versions one read of the metadata looks at.
const PAGE: u64 = 5000;

/// A bucket whose home is another site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IncomingCopy {
    pub id: BucketId,
    /// Its name at this site, or at its home site if this site has no copy.
    pub name: String,
    pub name_at_home: String,
    pub home: SiteId,
    pub state: CopyState,
    pub has_copy: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyState {
    Replicating,
    /// It waits for the approval of an operator.
    Waiting,
    /// The home site replicates it, but an operator of this site has refused or detached it.
    Refused,
    /// The home site no longer replicates it to this site.
    Ended,
}

/// What the removal of a detached copy destroys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopyContents {
    pub versions: u64,
    pub bytes: u64,
    /// The versions that are under retention or legal hold.
    pub locked: u64,
    /// The versions that are under legal hold.
    pub held: u64,
    /// When the last retention period ends.
    pub locked_until: Timestamp,
}

/// The state of this site before it applies changes of buckets, so that it can log what they have done.
pub(crate) struct Before {
    copies: Vec<IncomingCopy>,
    losses: Vec<LossRecord>,
}

impl Sites {
    /// All buckets that other sites replicate to this one, and all detached copies, by name.
    ///
    /// # Errors
    /// `Store`.
    pub fn copies(&self) -> BoxFuture<'_, Result<Vec<IncomingCopy>, SitesError>> {
        let own = self.inner().site;
        Box::pin(self.scan(move |view| copies(view, own)))
    }

    /// Finds a bucket of another site by its name here or there. `from` is the name or number of its home site.
    async fn copy(&self, name: &str, from: Option<&str>) -> Result<IncomingCopy, SitesError> {
        self.inner().consensus.linearize(ANSWER).await?;
        let names = self.names().await?;
        let is_from = |home: SiteId| {
            from.is_none_or(|from| {
                home.to_string() == from || names.get(&home).is_some_and(|name| name == from)
            })
        };
        let mut found = self.copies().await?;
        found.retain(|copy| is_from(copy.home) && (copy.name == name || copy.name_at_home == name));
        match found.pop() {
            Some(copy) if found.is_empty() => Ok(copy),
            Some(_) => Err(SitesError::AmbiguousBucket { name: name.to_owned() }),
            None => Err(StoreError::Rejected(Rejection::NotIncoming).into()),
        }
    }

    /// Accepts a bucket that waits for approval or was refused. A detached copy is then brought up to date.
    ///
    /// # Errors
    /// `AmbiguousBucket`; `Store`: no other site replicates such a bucket to this one.
    pub async fn approve(&self, name: &str, from: Option<&str>) -> Result<IncomingCopy, SitesError> {
        let copy = self.copy(name, from).await?;
        if copy.state != CopyState::Replicating {
            self.propose(ApproveCopy { bucket: copy.id }).await?;
            tracing::info!(bucket = copy.name, home = %copy.home, "an operator approved a bucket of another site");
        }
        Ok(IncomingCopy { state: CopyState::Replicating, ..copy })
    }

    /// Stops replicating a bucket of another site. The copy stays, read-only.
    ///
    /// # Errors
    /// As [`Sites::approve`].
    pub async fn detach(&self, name: &str, from: Option<&str>) -> Result<IncomingCopy, SitesError> {
        let copy = self.copy(name, from).await?;
        self.propose(DetachCopy { bucket: copy.id }).await?;
        self.give_up_soon();
        tracing::info!(bucket = copy.name, home = %copy.home, "an operator detached a bucket of another site");
        let state = if copy.state == CopyState::Ended { CopyState::Ended } else { CopyState::Refused };
        Ok(IncomingCopy { state, ..copy })
    }

    /// Counts the versions of a detached copy, and removes it unless this is a dry run.
    ///
    /// # Errors
    /// `CopyIsLocked`, unless this is a dry run; `Store`: there is no such bucket, or it is not detached.
    pub async fn remove_copy(&self, name: &str, is_dry_run: bool) -> Result<CopyContents, SitesError> {
        self.inner().consensus.linearize(ANSWER).await?;
        let wanted = name.to_owned();
        let record = self.read(move |view| metadata::bucket(view, &wanted)).await?;
        let record = record.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?;
        if !record.is_detached() {
            return Err(StoreError::Rejected(Rejection::NotDetached).into());
        }
        let contents = self.contents(record.id).await?;
        if !is_dry_run {
            if contents.locked > 0 {
                return Err(SitesError::CopyIsLocked { locked: contents.locked });
            }
            self.propose(RemoveCopy { bucket: record.id, locked_until: contents.locked_until }).await?;
            tracing::info!(
                bucket = name,
                versions = contents.versions,
                "an operator removed a detached copy"
            );
        }
        Ok(contents)
    }

    async fn contents(&self, bucket: BucketId) -> Result<CopyContents, SitesError> {
        let now = self.inner().store.site_time().await?.settled;
        let (mut sum, mut after) = (CopyContents::default(), None);
        loop {
            let read = move |view: &dyn View| {
                let (end, mut last) = (sum.versions + PAGE, None);
                let after = after.as_ref().map(|(key, order): &(bytes::Bytes, _)| (&key[..], *order));
                visit_versions(view, bucket, after, |listed| {
                    let lock = listed.version.attributes.lock;
                    sum.versions += 1;
                    sum.bytes = sum.bytes.saturating_add(listed.version.summary.size);
                    sum.locked += u64::from(!lock.allows_deletion(now, false));
                    sum.held += u64::from(lock.legal_hold == Some(LegalHold::On));
                    sum.locked_until =
                        sum.locked_until.max(lock.retention.map(|r| r.until).unwrap_or_default());
                    if sum.versions < end {
                        return ControlFlow::Continue(());
                    }
                    last = Some((listed.key, listed.order));
                    ControlFlow::Break(())
                })?;
                Ok((sum, last))
            };
            (sum, after) = self.scan(read).await?;
            if after.is_none() {
                return Ok(sum);
            }
        }
    }

    /// Reads what [`Sites::report_copies`] needs, if these changes of another site concern buckets.
    pub(crate) async fn watch_copies(
        &self,
        changes: &DirectoryChanges,
    ) -> Result<Option<Before>, SitesError> {
        if changes.range.is_none()
            && !changes
                .items
                .iter()
                .any(|item| matches!(item, SentItem::Bucket { .. } | SentItem::RemoteBucket { .. }))
        {
            return Ok(None);
        }
        Ok(Some(Before { copies: self.copies().await?, losses: self.scan(losses).await? }))
    }

    /// Logs what the changes of another site have done that an operator should know.
    pub(crate) async fn report_copies(&self, site: SiteId, before: Before) -> Result<(), SitesError> {
        let known: BTreeMap<BucketId, CopyState> =
            before.copies.iter().map(|copy| (copy.id, copy.state)).collect();
        let mut is_detached = false;
        for copy in self.copies().await?.into_iter().filter(|copy| known.get(&copy.id) != Some(&copy.state)) {
            let IncomingCopy { name: bucket, name_at_home, state, .. } = copy;
            match state {
                CopyState::Waiting => {
                    tracing::info!(%site, bucket, "a bucket of another site is waiting for approval")
                }
                CopyState::Ended => {
                    is_detached = true;
                    tracing::info!(%site, bucket, "another site has ended a replication; the copy here is detached");
                }
                CopyState::Replicating if bucket != name_at_home => {
                    tracing::info!(%site, bucket, name_at_home, "a bucket of another site has another name here");
                }
                CopyState::Replicating | CopyState::Refused => {}
            }
        }
        if is_detached {
            self.give_up_soon();
        }
        for record in self.scan(losses).await?.into_iter().filter(|record| !before.losses.contains(record)) {
            if let Loss::Setting { bucket, setting, .. } = record.loss {
                tracing::warn!(%site, bucket, setting, "a takeover has replaced a setting; see `mucuractl site losses`");
            }
        }
        Ok(())
    }
}

fn copies(view: &dyn View, own: SiteId) -> Result<Vec<IncomingCopy>, ExecuteError> {
    let mut incoming: BTreeMap<_, _> = incoming_buckets(view)?.into_iter().collect();
    let state_of = |admission| match admission {
        Admission::Waiting => CopyState::Waiting,
        Admission::Accepted => CopyState::Replicating,
        Admission::Refused => CopyState::Refused,
    };
    let mut found = Vec::new();
    for (name, bucket) in buckets_from(view, "", usize::MAX)? {
        let known = incoming.remove(&bucket.id);
        let is_detached = bucket.is_detached();
        let BucketRecord { id, replication: Some(replication), .. } = bucket else { continue };
        if replication.home == own {
            continue;
        }
        let state = match known.as_ref().filter(|known| known.is_offered) {
            Some(known) => state_of(known.admission),
            None if is_detached => CopyState::Ended,
            None => CopyState::Replicating,
        };
        let name_at_home = known.map_or_else(|| name.clone(), |known| known.name);
        found.push(IncomingCopy { id, name, name_at_home, home: replication.home, state, has_copy: true });
    }
    for (id, known) in incoming.into_iter().filter(|(_, known)| known.is_offered) {
        let (name, state) = (known.name.clone(), state_of(known.admission));
        found.push(IncomingCopy {
            id,
            name,
            name_at_home: known.name,
            home: known.from,
            state,
            has_copy: false,
        });
    }
    found.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(found)
}
