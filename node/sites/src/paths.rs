//! Fetches the anchors and departures that go ahead of another site's versions.

use mucura_mesh::{CallError, Refused};
use mucura_metadata::shares::{FORMAT_VERSION, PathCursor, path_cursor};
use mucura_metadata::{ExecuteError, NoteProgress, TakePaths, View, WithLineages, format_version, progress};
use mucura_types::{BucketId, SiteId};

use crate::error::SitesError;
use crate::protocol::{AskBuckets, BUCKETS_3, BucketNews, PathCursors, PathPages, decode, encode};
use crate::sites::Sites;

fn note_name(site: SiteId) -> String {
    format!("sites/without-anchors/{site}")
}

/// Whether the peer was below format version 15 when it was last asked for versions.
pub(crate) fn lacks_anchors(view: &dyn View, site: SiteId) -> Result<bool, ExecuteError> {
    Ok(progress(view, &note_name(site))?.is_some())
}

impl Sites {
    pub(crate) async fn has_anchors(&self) -> Result<bool, SitesError> {
        Ok(self.read(format_version).await? >= FORMAT_VERSION)
    }

    /// Applies what goes ahead, and returns the news that may follow it. `None` if either site has no anchors yet.
    pub(crate) async fn ask_with_paths(
        &self,
        from: SiteId,
        turn: usize,
        request: &AskBuckets,
    ) -> Result<Option<Vec<(BucketId, BucketNews)>>, SitesError> {
        if !self.has_anchors().await? {
            return Ok(None);
        }
        let buckets = Vec::from_iter(request.positions.iter().map(|(bucket, _)| *bucket));
        let read = move |view: &dyn View| {
            let cursor = |bucket| Ok((bucket, path_cursor(view, bucket, from)?));
            let mut cursors =
                buckets.into_iter().map(cursor).collect::<Result<PathCursors, ExecuteError>>()?;
            cursors.retain(|_, cursor| *cursor != PathCursor::default());
            Ok((cursors, lacks_anchors(view, from)?))
        };
        let (cursors, was_older) = self.read(read).await?;
        let response = match self.ask(from, turn, BUCKETS_3, encode(&(request, cursors))).await {
            Err(SitesError::Unreachable(CallError::Refused(Refused::UnknownMethod))) => None,
            response => Some(response?),
        };
        if was_older != response.is_none() {
            self.propose(NoteProgress {
                work: note_name(from),
                place: if was_older { "" } else { "1" }.into(),
            })
            .await?;
        }
        let Some(response) = response else { return Ok(None) };
        let (mut news, pages): (Vec<(BucketId, WithLineages<BucketNews>)>, PathPages) = decode(&response)?;
        for (bucket, page) in pages {
            let lifting_deny =
                self.inner().store.renames_lifting_deny(bucket, page.departures.clone()).await?;
            if !self.take(TakePaths { bucket, from, page, lifting_deny }.into()).await? {
                news.retain(|(of, _)| *of != bucket);
            }
        }
        Ok(Some(news.into_iter().map(|(bucket, news)| (bucket, news.0)).collect()))
    }
}
