//! Makes the versions of one key equal to those at the source.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mucura_metadata::imports::{Severity, former_versions};
use mucura_metadata::{
    Attributes, ExecuteError, ImportStep, VersionPlace, VersionRecord, View, places, version_at,
};
use mucura_s3_wire::xml::foreign::ListedEntry;
use mucura_types::{BucketId, Order, Timestamp};

use crate::error::ImportError;
use crate::pass::Pass;

/// The former version ID of the delete marker that stands in for a current version which could not be copied.
const STAND_IN_ID: &str = "not-copied";

/// What makes a version here the same as one at the source. The id alone does not: `null` is used again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Identity {
    id: String,
    modified: Timestamp,
    size: u64,
    /// `None` for a delete marker.
    etag: Option<String>,
}

impl Identity {
    fn of(entry: &ListedEntry) -> Self {
        let etag = (!entry.is_delete_marker).then(|| entry.etag.to_ascii_lowercase());
        Self { id: entry.version.clone(), modified: entry.modified, size: entry.size, etag }
    }
}

struct LocalVersion {
    order: Order,
    identity: Identity,
    /// Whether its ETag is another than at the source.
    has_new_etag: bool,
}

/// The versions of a key, oldest first.
fn local_history(view: &dyn View, bucket: BucketId, key: &[u8]) -> Result<Vec<LocalVersion>, ExecuteError> {
    let former = former_versions(view, bucket, key)?.into_iter();
    let mut former: BTreeMap<Order, _> =
        former.map(|(id, version)| (version.order, (id, version.etag))).collect();
    let mut history = Vec::new();
    for order in places(view, bucket, key, None, usize::MAX)?.into_iter().rev() {
        let Some(VersionRecord { summary, .. }) = version_at(view, bucket, key, order)? else { continue };
        let (id, former_etag) = former.remove(&order).unwrap_or(("null".to_owned(), None));
        let has_new_etag = former_etag.is_some();
        let etag = (!summary.delete_marker)
            .then(|| former_etag.unwrap_or_else(|| summary.etag.to_string()).to_ascii_lowercase());
        history.push(LocalVersion {
            order,
            identity: Identity { id, modified: summary.modified, size: summary.size, etag },
            has_new_etag,
        });
    }
    Ok(history)
}

/// Splits the local versions into those that stay, which are the oldest of the source, and those that go. Versions can
/// only be added on top, so those above a missing one go too, and are copied again.
fn split<T>(local: Vec<T>, identity: impl Fn(&T) -> &Identity, source: &[Identity]) -> (Vec<T>, Vec<T>) {
    let all: BTreeSet<&Identity> = source.iter().collect();
    let (mut kept, mut removed): (Vec<T>, Vec<T>) =
        local.into_iter().partition(|version| all.contains(identity(version)));
    let common = kept.iter().zip(source).take_while(|(version, wanted)| identity(version) == *wanted).count();
    removed.extend(kept.drain(common..));
    (kept, removed)
}

impl Pass {
    /// `source` has the versions and delete markers of the key, oldest first.
    pub(crate) async fn copy_history(&self, key: &str, source: &[ListedEntry]) -> Result<(), ImportError> {
        let (bucket, key) = (self.id.bucket, Bytes::from(key.to_owned()));
        let name = key.clone();
        let local = self.fresh().await?.scan(move |view| local_history(view, bucket, &name)).await?;
        let current = source.last();
        let source = &self.without_lasting_gaps(source, &local).await?;
        let (kept, removed) =
            split(local, |version| &version.identity, &Vec::from_iter(source.iter().map(Identity::of)));
        for LocalVersion { order, identity, .. } in removed {
            let version = VersionPlace { key: key.clone(), order };
            self.store().import(self.id, ImportStep::Remove { version, former_id: identity.id }).await?;
        }
        for (version, entry) in kept.iter().zip(source) {
            match self.update_version(&key, version, entry).await {
                Err(error) if error.is_permanent() => {
                    self.report(
                        Severity::Differs,
                        Some(entry),
                        format_args!("its tags, ACL and lock were not compared: {error}"),
                    );
                }
                other => other?,
            }
        }
        let mut newest = kept.len().checked_sub(1).and_then(|index| source.get(index));
        for entry in source.iter().skip(kept.len()) {
            if self.add_version(&key, entry).await? {
                newest = Some(entry);
            }
        }
        match (newest, current) {
            (Some(newest), Some(current)) if newest != current && !newest.is_delete_marker => {
                self.hide_outdated(&key, current).await
            }
            _ => Ok(()),
        }
    }

    /// Leaves out the versions that an earlier pass could not copy, and that still cannot be read. Each pass would otherwise copy
    /// the newer versions again, to put these below them.
    async fn without_lasting_gaps(
        &self,
        source: &[ListedEntry],
        local: &[LocalVersion],
    ) -> Result<Vec<ListedEntry>, ImportError> {
        let here: BTreeSet<&Identity> = local.iter().map(|version| &version.identity).collect();
        let is_here = |entry: &ListedEntry| here.contains(&Identity::of(entry));
        let (newest_here, mut wanted) = (source.iter().rposition(is_here).unwrap_or(0), Vec::new());
        for (index, entry) in source.iter().enumerate() {
            let is_gap = index < newest_here && !entry.is_delete_marker && !is_here(entry);
            if !is_gap || self.report_failure(entry, Box::pin(self.check_readable(entry)).await).await? {
                wanted.push(entry.clone());
            }
        }
        Ok(wanted)
    }

    /// Adds a delete marker in place of the `current` version, so that the key does not serve an older one. The next pass removes
    /// it, because the source does not have it.
    async fn hide_outdated(&self, key: &Bytes, current: &ListedEntry) -> Result<(), ImportError> {
        let marker = ListedEntry {
            version: STAND_IN_ID.to_owned(),
            is_delete_marker: true,
            size: 0,
            storage_class: None,
            ..current.clone()
        };
        Box::pin(self.transfer(&marker, self.newest_order(key).await?)).await?;
        self.report(Severity::Differs, Some(current), "a delete marker hides the older versions of its key");
        Ok(())
    }

    /// Tags, ACLs, locks and storage classes change without a new modification time.
    async fn update_version(
        &self,
        key: &Bytes,
        local: &LocalVersion,
        entry: &ListedEntry,
    ) -> Result<(), ImportError> {
        let (bucket, name, order) = (self.id.bucket, key.clone(), local.order);
        let read = self.fresh().await?.scan(move |view| version_at(view, bucket, &name, order)).await?;
        let Some(VersionRecord { summary, attributes, .. }) = read.filter(|_| !entry.is_delete_marker) else {
            return Ok(());
        };
        if local.has_new_etag {
            self.report_new_etag(entry, summary.etag);
        }
        let (_, wanted) = self.changeable_attributes(entry, Some(summary.owner)).await?;
        let Attributes { tags, acl, lock, .. } = attributes;
        if wanted
            != (Attributes { tags, acl, lock, storage_class: summary.storage_class, ..Attributes::default() })
        {
            let version = VersionPlace { key: key.clone(), order };
            self.store().import(self.id, ImportStep::Change { version, attributes: wanted }).await?;
        }
        Ok(())
    }

    async fn newest_order(&self, key: &Bytes) -> Result<Option<Order>, ImportError> {
        let (bucket, name) = (self.id.bucket, key.clone());
        Ok(self.fresh().await?.scan(move |view| places(view, bucket, &name, None, 1)).await?.pop())
    }

    /// Returns whether the version could be copied.
    async fn add_version(&self, key: &Bytes, entry: &ListedEntry) -> Result<bool, ImportError> {
        let above = self.newest_order(key).await?;
        self.report_failure(entry, Box::pin(self.transfer(entry, above)).await).await
    }

    /// Returns whether `result` is a success. An error that concerns this version alone is reported, and any other returned.
    async fn report_failure(
        &self,
        entry: &ListedEntry,
        result: Result<(), ImportError>,
    ) -> Result<bool, ImportError> {
        let error = match result {
            Ok(()) => return Ok(true),
            Err(error) if error.is_permanent() => error,
            // The source fails for this object alone if it can still be listed.
            Err(error @ (ImportError::Source { .. } | ImportError::Throttled { .. })) => {
                self.source.list("", None, 1).await.map(|_| error)?
            }
            Err(error) => return Err(error),
        };
        self.report(Severity::NotCopied, Some(entry), error);
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(ids: &str) -> Vec<Identity> {
        ids.chars()
            .map(|id| Identity { id: id.to_string(), modified: Timestamp(0), size: 0, etag: None })
            .collect()
    }

    #[test]
    fn only_versions_that_are_gone_or_above_a_gap_are_removed() {
        for (local, source, kept, removed) in [
            ("abc", "abc", "abc", ""),
            ("ab", "abc", "ab", ""),
            ("abc", "acd", "ac", "b"),
            ("acd", "abcd", "a", "cd"),
            ("ab", "", "", "ab"),
        ] {
            assert_eq!(
                split(history(local), |version| version, &history(source)),
                (history(kept), history(removed))
            );
        }
    }
}
