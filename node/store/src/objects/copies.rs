//! Tells for each file which sites have it.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::keeping::{SiteChoice, absent, agreed_sites, keeping, quota_is_full_at, site_choice};
use mucura_metadata::replicas::{ReplicaState, Replicas};
use mucura_metadata::{
    BucketRecord, ExecuteError, ListQuery, ListedObject, Replication, VersionRecord, View, current_version,
    exchange, has_conflict, list_files, remote_buckets, site_name, stewards, version_at,
};
use mucura_types::{BucketId, Order, SiteId, Timestamp};
use serde::Serialize;

use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::objects::object::ObjectInfo;

/// Sites that were not in sync for this long count as out of contact.
const OUT_OF_SYNC_MS: u64 = 60_000;
const PAGE: usize = 1000;

/// What this site knows about the copies of a version. Sites are given by their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Copies {
    /// `None` if it was written at this site.
    pub written_at: Option<String>,
    /// The sites that have it with its data, this one first.
    pub stored_at: Vec<String>,
    /// The other sites that have not confirmed all of it yet.
    pub pending: Vec<String>,
    /// Those of them that have paused the bucket's replication after a mass deletion.
    pub paused_at: Vec<String>,
    /// The sites that wait with marked files, because the owner's quota as a guest is used up.
    pub quota_full_at: Vec<String>,
    /// The sites that have lost its data, and fetch it again.
    pub damaged_at: Vec<String>,
    /// Whether all sites are meant to keep it. Otherwise only the keeper is.
    pub is_marked: bool,
    /// Whether its bytes are still on their way to this site.
    pub is_arriving: bool,
    /// Whether another site wrote the key at the same time, and that version is kept too.
    pub has_conflict: bool,
    /// When the sites were last in sync, if that is over a minute ago.
    pub in_sync_ms: Option<u64>,
}

/// The replication status of a version, as S3 defines it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicationStatus {
    Pending,
    Completed,
    /// It was written at another site.
    Replica,
}

impl Copies {
    /// `None` for a file that is not marked.
    pub fn status(&self) -> Option<ReplicationStatus> {
        self.is_marked.then(|| match self.written_at {
            Some(_) => ReplicationStatus::Replica,
            None if self.is_complete() => ReplicationStatus::Completed,
            None => ReplicationStatus::Pending,
        })
    }

    /// Whether every site that is meant to keep the version has it.
    pub fn is_complete(&self) -> bool {
        !self.is_arriving && self.pending.is_empty() && self.damaged_at.is_empty()
    }
}

impl KeptFolders {
    pub fn is_marked(&self, key: &str) -> bool {
        self.marks.iter().rfind(|(prefix, _)| key.starts_with(prefix)).is_some_and(|(_, is_kept)| *is_kept)
    }
}

/// A page of files with their sizes.
#[derive(Clone, Debug, Default)]
pub struct LocatedFiles {
    /// The name of this site.
    pub site: String,
    pub files: Vec<(Bytes, u64, Copies)>,
    /// The key after which the next page begins.
    pub last: Option<Bytes>,
}

/// Which folders of a bucket all its sites keep.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct KeptFolders {
    /// The site that keeps everything else; `None` if there is no such site.
    pub keeper: Option<String>,
    /// The prefixes in order, each with `false` if it is an exception. The longest match decides.
    pub marks: Vec<(String, bool)>,
    /// Whether the owner can change the marks.
    pub can_change: bool,
}

/// What all files of a bucket have in common.
struct Sites {
    own: SiteId,
    replicas: Replicas,
    names: BTreeMap<SiteId, String>,
    paused: Vec<SiteId>,
    quota_full: Vec<SiteId>,
    in_sync_ms: Option<u64>,
}

impl Sites {
    fn load(view: &dyn View, own: SiteId, bucket: &BucketRecord) -> Result<Self, ExecuteError> {
        let replicas = Replicas::load(view, own, bucket)?;
        let names = replicas.peers().into_iter().chain([own]).map(|site| Ok((site, site_name(view, site)?)));
        let names = names.collect::<Result<_, ExecuteError>>()?;
        Ok(Self { own, replicas, names, paused: Vec::new(), quota_full: Vec::new(), in_sync_ms: None })
    }

    /// Adds the causes of delays, which only people need.
    fn with_delays(
        mut self,
        view: &dyn View,
        bucket: BucketId,
        now: Timestamp,
    ) -> Result<Self, ExecuteError> {
        for &site in self.names.keys() {
            self.quota_full.extend(quota_is_full_at(view, self.own, bucket, site)?.then_some(site));
        }
        for site in self.replicas.peers() {
            self.paused.extend(stewards::is_paused_at(view, site, bucket)?.then_some(site));
            let in_sync = exchange(view, site)?.in_step;
            if in_sync != Timestamp::default() && now.since_ms(in_sync) > OUT_OF_SYNC_MS {
                self.in_sync_ms = self.in_sync_ms.into_iter().chain([in_sync.0]).min();
            }
        }
        Ok(self)
    }

    fn copies(
        &self,
        view: &dyn View,
        key: &[u8],
        order: Order,
        version: &VersionRecord,
    ) -> Result<Copies, ExecuteError> {
        let name = |site| self.names.get(&site).cloned().map_or_else(|| site_name(view, site), Ok);
        let written_at = (order.site != self.own).then(|| name(order.site)).transpose()?;
        let mut copies = Copies {
            written_at,
            is_marked: self.replicas.is_marked(key),
            in_sync_ms: self.in_sync_ms,
            ..Copies::default()
        };
        for (site, state) in self.replicas.of(view, key, order, version)? {
            if state == ReplicaState::Pending && self.quota_full.contains(&site) {
                copies.quota_full_at.push(name(site)?);
            }
            match state {
                ReplicaState::NotKept => {}
                ReplicaState::Stored => copies.stored_at.push(name(site)?),
                ReplicaState::Damaged => copies.damaged_at.push(name(site)?),
                ReplicaState::Pending if site == self.own => copies.is_arriving = true,
                ReplicaState::Pending => {
                    copies.pending.push(name(site)?);
                    copies.paused_at.extend(self.paused.contains(&site).then(|| name(site)).transpose()?);
                }
            }
        }
        Ok(copies)
    }
}

fn has_peers(bucket: &BucketRecord) -> bool {
    bucket.replication.as_ref().is_some_and(Replication::has_peers)
}

impl Fresh {
    fn site_and_time(&self) -> (SiteId, Timestamp) {
        (self.store.config().site, Timestamp(self.store.metadata().consensus.clock().now_ms()))
    }

    /// `None` if no other site has the bucket, or the file is not marked.
    pub async fn replication_status(
        &self,
        bucket: &BucketRecord,
        key: &str,
        object: &ObjectInfo,
    ) -> Result<Option<ReplicationStatus>, StoreError> {
        let own = self.store.config().site;
        if !has_peers(bucket) {
            return Ok(None);
        }
        let (id, key) = (bucket.id, key.to_owned());
        if object.order.site != own {
            let keeping = self.store.metadata().look_up(move |view| keeping(view, id)).await?;
            return Ok(keeping
                .is_none_or(|it| it.is_marked(key.as_bytes()))
                .then_some(ReplicationStatus::Replica));
        }
        let (bucket, object) = (bucket.clone(), object.clone());
        let read = move |view: &dyn View| {
            Replicas::all_have(view, own, &bucket, key.as_bytes(), (object.order, &object.record))
        };
        let status =
            |is_complete| if is_complete { ReplicationStatus::Completed } else { ReplicationStatus::Pending };
        Ok(self.read(read).await?.map(status))
    }

    /// The copies of one version, without its conflicts and the causes of delays. `None` if no other site has the bucket.
    pub async fn copies_of(
        &self,
        bucket: &BucketRecord,
        key: &str,
        object: &ObjectInfo,
    ) -> Result<Option<Copies>, StoreError> {
        if !has_peers(bucket) {
            return Ok(None);
        }
        let (own, bucket, key, object) =
            (self.store.config().site, bucket.clone(), key.to_owned(), object.clone());
        self.read(move |view| {
            Sites::load(view, own, &bucket)?
                .copies(view, key.as_bytes(), object.order, &object.record)
                .map(Some)
        })
        .await
    }

    /// The copies of these current versions, in their order. `None` if this site alone has the bucket, with all its data.
    pub async fn copies(
        &self,
        bucket: &BucketRecord,
        versions: Vec<(Bytes, Order)>,
    ) -> Result<Option<Vec<Copies>>, StoreError> {
        if bucket.replication.is_none() {
            return Ok(None);
        }
        let ((own, now), bucket) = (self.site_and_time(), bucket.clone());
        let scan = self.store.metadata().scan(move |view| {
            if !has_peers(&bucket)
                && (keeping(view, bucket.id)?.is_none() || absent(view, bucket.id)?.total().objects == 0)
            {
                return Ok(None);
            }
            let sites = Sites::load(view, own, &bucket)?.with_delays(view, bucket.id, now)?;
            let mut all = Vec::with_capacity(versions.len());
            for (key, order) in versions {
                let copies = match version_at(view, bucket.id, &key, order)? {
                    Some(version) => sites.copies(view, &key, order, &version)?,
                    None => Copies { is_arriving: true, ..Copies::default() },
                };
                all.push(Copies { has_conflict: has_conflict(view, bucket.id, &key, order)?, ..copies });
            }
            Ok(Some(all))
        });
        scan.await
    }

    pub async fn kept_folders(&self, bucket: &BucketRecord) -> Result<KeptFolders, StoreError> {
        let (own, bucket) = (self.store.config().site, bucket.clone());
        self.read(move |view| {
            let (agreed, keeping) = (agreed_sites(view, own)?, keeping(view, bucket.id)?);
            let can_change = match bucket.replication.as_ref().filter(|it| it.has_peers()) {
                Some(it) => {
                    keeping.is_some() || it.sites.iter().all(|site| *site == own || agreed.contains(site))
                }
                None => {
                    !agreed.is_empty()
                        && !bucket.is_detached()
                        && site_choice(view, own, bucket.id)? == SiteChoice::Automatic
                }
            };
            let Some(keeping) = keeping else {
                let marks = Vec::from_iter(has_peers(&bucket).then(|| (String::new(), true)));
                return Ok(KeptFolders { keeper: None, marks, can_change });
            };
            let marks = keeping
                .marks()
                .map(|(prefix, is_kept)| (String::from_utf8_lossy(prefix).into_owned(), is_kept));
            Ok(KeptFolders {
                keeper: Some(site_name(view, keeping.keeper)?),
                marks: marks.collect(),
                can_change,
            })
        })
        .await
    }

    /// The name of another site that has an unreplicated bucket of this name.
    pub async fn site_with_bucket(&self, name: String) -> Result<Option<String>, StoreError> {
        self.read(move |view| {
            remote_buckets::named(view, &name)?.pop().map(|it| site_name(view, it.site)).transpose()
        })
        .await
    }

    /// The copies of the file at `path`, or else of the next files in the folder of that name.
    pub async fn locate(
        &self,
        bucket: BucketRecord,
        path: String,
        after: Bytes,
    ) -> Result<LocatedFiles, StoreError> {
        let (own, now) = self.site_and_time();
        let scan = self.store.metadata().scan(move |view| {
            let is_folder = path.is_empty() || path.ends_with('/');
            let file =
                current_version(view, bucket.id, path.as_bytes())?.filter(|_| !is_folder && after.is_empty());
            let (objects, last) = if let Some((order, summary)) = file {
                (vec![ListedObject { key: path.into(), order, summary }], None)
            } else {
                let prefix = if is_folder { path } else { path + "/" }.into();
                let page = list_files(
                    view,
                    bucket.id,
                    &ListQuery { prefix, after, max: PAGE, ..ListQuery::default() },
                )?;
                (page.objects, page.truncated.then_some(page.last))
            };
            let sites = Sites::load(view, own, &bucket)?.with_delays(view, bucket.id, now)?;
            let mut files = Vec::new();
            for ListedObject { key, order, summary: version } in objects {
                if version.summary.size > 0 || !key.ends_with(b"/") {
                    let copies = sites.copies(view, &key, order, &version)?;
                    files.push((key, version.summary.size, copies));
                }
            }
            Ok(LocatedFiles { site: site_name(view, own)?, files, last })
        });
        scan.await
    }
}
