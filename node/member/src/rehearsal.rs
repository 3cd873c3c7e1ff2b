//! Rebuilds the metadata from a copy in a scratch directory, and compares the result with what the site has now.

use std::cmp::Ordering;
use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::time::Duration;

use mucura_consensus::{Consensus, StoreKind};
use mucura_metadata::placement::is_live;
use mucura_metadata::{Entry, EntryKind, ExecuteError, View, bucket_name, entries};
use mucura_runtime::Runtime;
use mucura_types::Timestamp;

use crate::error::MemberError;
use crate::node_dir::NodeDir;
use crate::rebuild::{CLOSE, KeptFiles, SiteCopy};

/// A rehearsal runs beside a node, so it uses the engine whose memory does not grow with the number of records.
const ENGINE: StoreKind = StoreKind::Redb { cache_bytes: 32 << 20 };
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
const PAGE: usize = 1024;
/// The most entries of one kind and fate that are named. All are counted.
const NAMED_MAX: usize = 20;

/// What a rebuild from the copy would do to an object, a bucket, a user or a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    Same,
    /// It is newer than the copy, and would be looked for on the drives.
    InShards,
    /// It is newer than the copy, and a linked site would send it.
    AtOtherSite,
    /// It was restored from the trash after the copy, and would be there again.
    InTrash,
    /// It was renamed after the copy, and would have its old name again.
    Renamed,
    /// It is newer than the copy, and nothing else tells of it.
    Lost,
    /// It was changed after the copy, and would be as before.
    Reverted,
    /// It was deleted or overwritten after the copy, and would be there again.
    Revived,
}

/// For each fate and kind: how many entries have it, and the names of the first.
pub type Difference = BTreeMap<(Fate, EntryKind), (u64, Vec<String>)>;

impl SiteCopy {
    /// Rebuilds from this copy and from `live`, which the site has just given, both below `scratch`, and compares the two.
    /// Nothing else is written, and no node is called.
    ///
    /// # Errors
    /// Those of [`SiteCopy::rebuild`]: a real rebuild would fail, too.
    pub async fn rehearse(
        &self,
        runtime: &Runtime,
        live: &Self,
        scratch: &Path,
        kept: &KeptFiles,
    ) -> Result<Difference, MemberError> {
        let own = live.nodes().values().next().filter(|_| live.site() == self.site());
        let own = own.ok_or_else(|| MemberError::Rebuild("the copy belongs to another site".to_owned()))?;
        let (_, old) =
            self.restore(runtime, own.clone(), &NodeDir::at(scratch.join("old")), ENGINE, kept).await?;
        let compared = async {
            let (_, new) =
                live.restore(runtime, own.clone(), &NodeDir::at(scratch.join("new")), ENGINE, kept).await?;
            let compared = compare(&old, &new, self.last_change()).await;
            new.shutdown(CLOSE).await?;
            compared
        };
        let compared = compared.await;
        old.shutdown(CLOSE).await?;
        compared
    }
}

async fn compare(copy: &Consensus, live: &Consensus, copied: Timestamp) -> Result<Difference, MemberError> {
    // A log that has just started accepts commands before it serves reads.
    copy.linearize(CATCH_UP_TIMEOUT).await?;
    live.linearize(CATCH_UP_TIMEOUT).await?;
    let [mut old, mut new] =
        [copy, live].map(|log| Entries { log, page: VecDeque::new(), after: Some(Vec::new()) });
    let (mut was, mut is, mut difference) = (old.next().await?, new.next().await?, Difference::new());
    loop {
        let (order, fate, entry) = match (&was, &is) {
            (None, None) => return Ok(difference),
            (Some(was), Some(is)) if was.row == is.row => {
                (Ordering::Equal, if was.value == is.value { Fate::Same } else { Fate::Reverted }, is)
            }
            (Some(was), Some(is)) if was.row < is.row => (Ordering::Less, Fate::Revived, was),
            (Some(was), None) => (Ordering::Less, Fate::Revived, was),
            (_, Some(is)) => (Ordering::Greater, fate_of_new(is, copy, copied).await?, is),
        };
        let (count, names) = difference.entry((fate, entry.kind)).or_default();
        *count += 1;
        names.extend((fate != Fate::Same && names.len() < NAMED_MAX).then(|| entry.name.clone()));
        if order.is_le() {
            was = old.next().await?;
        }
        if order.is_ge() {
            is = new.next().await?;
        }
    }
}

/// Shards bring an object back only if the copy does not know them.
async fn fate_of_new(entry: &Entry, copy: &Consensus, copied: Timestamp) -> Result<Fate, MemberError> {
    if entry.is_at_other_site {
        return Ok(Fate::AtOtherSite);
    }
    if entry.until_rename.as_ref().is_some_and(|period| period.contains(&copied)) {
        return Ok(Fate::Renamed);
    }
    let Some((bucket, body)) = entry.found_as else { return Ok(Fate::Lost) };
    let fate = move |view: &dyn View| {
        Ok(match (bucket_name(view, bucket)?, is_live(view, body)?) {
            (Some(_), true) => Fate::InTrash,
            _ => Fate::InShards,
        })
    };
    copy.read(move |view, _| fate(view)).await?.map_err(unreadable)
}

fn unreadable(error: ExecuteError) -> MemberError {
    MemberError::Rebuild(error.to_string())
}

/// Reads all entries of a log in order.
struct Entries<'a> {
    log: &'a Consensus,
    page: VecDeque<Entry>,
    /// The row behind which the next page begins; none after the last page.
    after: Option<Vec<u8>>,
}

impl Entries<'_> {
    async fn next(&mut self) -> Result<Option<Entry>, MemberError> {
        if let Some(after) = self.after.take_if(|_| self.page.is_empty()) {
            self.page =
                self.log.scan(move |view, _| entries(view, &after, PAGE)).await?.map_err(unreadable)?.into();
            self.after = self.page.back().map(|last| last.row.clone());
        }
        Ok(self.page.pop_front())
    }
}
