//! The clients of the scenario `--recovery`. Each changes one key, and notes what it is told.

use md5::{Digest as _, Md5};
use mucura_metadata::{ListedVersion, Rejection, VersionId};
use mucura_types::INLINE_BYTES_MAX;
use tokio::time::{Instant, sleep_until};

use super::ledger::{Answer, Change, Kind, Ledger, Listed, Storage};
use crate::answer::RecoveryAsk;
use crate::choices::Choices;
use crate::client::LIMIT;
use crate::console::Console;
use crate::history::{At, NoAnswer};
use crate::requests::{Ask, Reply, Sent};
use crate::value::ValueId;
use crate::world::elapsed;

pub(super) const OPERATIONS: [&str; 7] =
    ["small put", "put", "put refused", "locked put", "multipart upload", "delete", "deletion of a version"];
/// What clients must expect while a site is rebuilt or a bucket is imported.
const EXPECTED: [Rejection; 4] =
    [Rejection::Importing, Rejection::BucketRecovers, Rejection::NoSuchVersion, Rejection::NoSuchUpload];
/// Smaller objects stay on the drives.
const BACKEND_BYTES_MIN: usize = 128 << 10;
const PAUSE_MS: std::ops::Range<u64> = 100..3000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bucket {
    pub(super) name: &'static str,
    pub(super) keeps_versions: bool,
    pub(super) is_replicated: bool,
}

/// It has versioning and object lock.
pub(super) const LOCKED: Bucket = Bucket { name: "locked", keeps_versions: true, is_replicated: true };
pub(super) const IMPORTED: Bucket = Bucket { name: "imported", keeps_versions: true, is_replicated: false };
pub(super) const BUCKETS: [Bucket; 4] = [
    Bucket { name: "plain", keeps_versions: false, is_replicated: true },
    Bucket { name: "local", keeps_versions: false, is_replicated: false },
    LOCKED,
    IMPORTED,
];

impl Bucket {
    pub(super) fn ask(self, ask: Ask) -> Ask {
        Ask::In(self.name, Box::new(ask))
    }
}

pub(super) struct Client {
    pub(super) bucket: Bucket,
    pub(super) key: String,
    pub(super) site: usize,
    /// Set after a failover, because a deletion does not remove what its site has not seen.
    pub(super) only_writes: bool,
    pub(super) ledger: Ledger,
    console: Console,
    choices: Choices,
}

pub(super) fn version_id(listed: &ListedVersion) -> VersionId {
    if listed.version.null { VersionId::Null } else { VersionId::At(listed.order) }
}

impl Client {
    pub(super) fn new(seed: u64, bucket: Bucket, number: usize, site: usize, console: Console) -> Self {
        let key = format!("{}{number}", bucket.name);
        let ledger = Ledger { keeps_versions: bucket.keeps_versions, changes: Vec::new() };
        Self { bucket, choices: Choices::new(seed, &key), key, site, only_writes: false, ledger, console }
    }

    /// Works until then, or rests, so that later changes do not hide what became of earlier ones.
    pub(super) async fn work(&mut self, until: Instant) {
        if self.choices.below(3) == 0 {
            return;
        }
        loop {
            let next = Instant::now() + self.choices.millis(PAUSE_MS);
            if next > until {
                return;
            }
            sleep_until(next).await;
            match self.choices.below(if self.only_writes { 13 } else { 20 }) {
                0..2 => self.put(Storage::Inline).await,
                2..4 => self.upload_parts().await,
                4..13 => self.put(Storage::Whole).await,
                13..17 if self.bucket.keeps_versions => self.delete_version().await,
                _ => self.change("delete", Kind::Delete, Ask::Delete { key: self.key.clone() }).await,
            }
        }
    }

    pub(super) fn draw_size(&mut self, storage: Storage) -> usize {
        let min = match storage {
            Storage::Inline => 16,
            _ if self.choices.below(3) == 0 => BACKEND_BYTES_MIN,
            _ => INLINE_BYTES_MAX + 1,
        };
        min + self.choices.below(4000)
    }

    async fn put(&mut self, storage: Storage) {
        let (key, size) = (self.key.clone(), self.draw_size(storage));
        let (value, bytes) = self.console.history.written(|written| written.draw(&key, size, &key));
        let (is_locked, is_encrypted) =
            (self.bucket == LOCKED && self.choices.below(3) == 0, self.choices.below(3) == 0);
        let name = match storage {
            Storage::Inline => "small put",
            _ if is_locked => "locked put",
            _ => "put",
        };
        let ask = Ask::Recovery(RecoveryAsk::Put { key, bytes, is_locked, is_encrypted });
        self.change(name, Kind::Put { value, storage, is_locked }, ask).await;
    }

    async fn upload_parts(&mut self) {
        let (key, sizes) = (self.key.clone(), [Storage::Parts; 2].map(|storage| self.draw_size(storage)));
        let history = self.console.history.clone();
        let (value, parts) = history.written(|written| written.draw_parts(&key, &sizes, &key));
        let Ok(Reply::Upload(upload)) = self.ask(self.site, Ask::Begin { key: key.clone() }).await else {
            return;
        };
        for (number, part) in (1..).zip(&parts) {
            let ask = Ask::Part { key: key.clone(), upload, number, body: Sent::at_once(part.clone()) };
            if self.ask(self.site, ask).await.is_err() {
                return;
            }
        }
        let parts = (1..).zip(parts.iter().map(|part| Md5::digest(part).into())).collect();
        let ask =
            Ask::Complete { key, upload, parts, tag: history.written(|written| written.origin(value).tag) };
        self.change("multipart upload", Kind::Put { value, storage: Storage::Parts, is_locked: false }, ask)
            .await;
    }

    async fn delete_version(&mut self) {
        let is_unlocked = |value| {
            let mut kinds = self.ledger.changes.iter().map(|change| change.kind);
            kinds.any(|kind| matches!(kind, Kind::Put { value: put, is_locked: false, .. } if put == value))
        };
        let versions = self.versions(self.site).await.unwrap_or_default();
        let deletable =
            |listed| Some((version_id(listed), self.value_of(listed).filter(|it| is_unlocked(*it))?));
        let versions: Vec<_> = versions.iter().filter_map(deletable).take(3).collect();
        let Some((version, value)) = versions.get(self.choices.below(versions.len().max(1))).copied() else {
            return;
        };
        let ask = Ask::DeleteVersion { bucket: self.bucket.name, key: self.key.clone(), version };
        self.change("deletion of a version", Kind::DeleteVersion(value), ask).await;
    }

    async fn change(&mut self, name: &'static str, kind: Kind, ask: Ask) {
        let Some(node_client) = self.console.shared.node_client(self.site) else { return };
        let at = At { client: &self.key, node: self.site, node_client: &node_client, limit: LIMIT };
        let history = &self.console.history;
        let begun = history.begin(at, name, &format!("{}: {kind:?}", self.ledger.changes.len()));
        let answer = match history.ask(at, &begun, self.bucket.ask(ask), Ok, &EXPECTED).await {
            Ok(_) => Answer::Acknowledged,
            Err(NoAnswer::Unknown) => Answer::Unknown,
            Err(NoAnswer::Refused | NoAnswer::Rejected(_)) => Answer::Refused,
        };
        match answer {
            Answer::Acknowledged => drop(history.close(&begun, true, "done")),
            Answer::Unknown | Answer::Refused => history.drop_it(&begun),
        }
        self.ledger.changes.push(Change::new(kind, self.site, answer));
    }

    async fn ask(&self, node: usize, ask: Ask) -> Result<Reply, String> {
        self.console.ask(node, self.bucket.ask(ask)).await
    }

    fn value_of(&self, listed: &ListedVersion) -> Option<ValueId> {
        self.console.history.written(|written| written.value_of(listed.version.etag))
    }

    pub(super) async fn versions(&self, node: usize) -> Result<Vec<ListedVersion>, String> {
        match self.ask(node, Ask::Versions).await? {
            Reply::Versions(all) => Ok(all.into_iter().filter(|listed| listed.key == self.key).collect()),
            other => Err(format!("a listing is {other:?}")),
        }
    }

    /// Reads all versions at a site, and compares them with the ledger.
    pub(super) async fn check(&self, site: usize) -> Result<(), String> {
        let mut found = Vec::new();
        for listed in self.versions(site).await? {
            if listed.version.delete_marker {
                found.push(Listed::Marker);
                continue;
            }
            let (key, history, range) = (&self.key, &self.console.history, 0..u64::MAX);
            let get = Ask::Get { key: key.clone(), version: Some(version_id(&listed)), range: range.clone() };
            found.push(match self.ask(site, get).await {
                Ok(Reply::Got(Some(got))) => Listed::Readable(history.recognise(key, &range, &got)?),
                other => {
                    history.event(&format!("{key} version {} is {other:?}", listed.order));
                    Listed::Unreadable(history.by_tag(key, listed.version.etag, listed.version.size)?)
                }
            });
        }
        let wrong = self.ledger.judge(&found).join("; ");
        let (key, site, now) = (&self.key, site + 1, elapsed());
        match wrong.is_empty() {
            true => Ok(()),
            false => Err(format!(
                "{key} at site {site} after {now:?}: {wrong}: {found:?}{}",
                self.ledger.describe()
            )),
        }
    }
}
