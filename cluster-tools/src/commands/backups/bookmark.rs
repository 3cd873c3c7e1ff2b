//! Positions in the metadata copies of other nodes, from which a continuous backup goes on when its own copy has ended.

use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use futures_util::future::join_all;
use mucura_admin_api::{Client, CopyDownload};
use tokio::time::timeout;

use super::file::open_locked;

/// A complete copy ends with the digest of all records and the footer.
const TAIL_BYTES: usize = 48;
const TIMEOUT: Duration = Duration::from_secs(3);

/// Where a node's copy ended. It can continue a backup that was brought up to date after the bookmark was taken.
pub(super) struct Bookmark {
    url: String,
    copy: String,
    tail_at: u64,
    /// Tells the copy from a later one of the same name.
    tail: Vec<u8>,
}

impl Bookmark {
    /// Takes one on each node that responds in time.
    pub(super) async fn take_all(client: &Client, earlier: &[Self]) -> Vec<Self> {
        let take = async |url: &String| {
            let copy = earlier.iter().find(|it| it.url == *url).map(|it| it.copy.clone());
            timeout(TIMEOUT, Self::take(client, url, copy)).await.ok()?.ok()
        };
        join_all(client.urls().iter().map(take)).await.into_iter().flatten().collect()
    }

    async fn take(client: &Client, url: &str, copy: Option<String>) -> anyhow::Result<Self> {
        let node = client.with_url(url);
        let end = CopyDownload::peek(&node, copy, u64::MAX).await?;
        let tail_at = end.bytes.saturating_sub(TAIL_BYTES as u64);
        let (tail, _) =
            split_tail(&mut CopyDownload::peek(&node, Some(end.name.clone()), tail_at).await?).await?;
        Ok(Self { url: url.to_owned(), copy: end.name, tail_at, tail })
    }

    /// Writes what the copy has appended since to a file, and returns whether there was anything.
    pub(super) async fn download_changes(&self, client: &Client, path: &Path) -> anyhow::Result<bool> {
        let node = client.with_url(&self.url);
        let mut copy = CopyDownload::resume(&node, &self.copy, self.tail_at).await?;
        let (tail, first) = split_tail(&mut copy).await?;
        ensure!(tail == self.tail, "{} has another metadata copy of the same name", self.url);
        let mut file = open_locked(path)?;
        file.set_len(0)?;
        file.write_all(&first)?;
        while let Some((_, piece)) = copy.next().await? {
            file.write_all(&piece)?;
        }
        Ok(file.metadata()?.len() > 0)
    }

    /// Whether the copy still existed when these later bookmarks were taken.
    pub(super) fn is_continued_by(&self, later: &[Self]) -> bool {
        later.iter().any(|it| it.url == self.url && it.copy == self.copy)
    }
}

/// Returns the first [`TAIL_BYTES`] of a download, and the further bytes that came with them.
async fn split_tail(copy: &mut CopyDownload<'_>) -> anyhow::Result<(Vec<u8>, Vec<u8>)> {
    let mut tail = Vec::new();
    while tail.len() < TAIL_BYTES
        && let Some((_, piece)) = copy.next().await?
    {
        tail.extend(piece);
    }
    ensure!(tail.len() >= TAIL_BYTES, "the metadata copy has become shorter");
    let rest = tail.split_off(TAIL_BYTES);
    Ok((tail, rest))
}
