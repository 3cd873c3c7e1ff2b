//! The background job that completes folder renames whose gateways have stopped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mucura_metadata::rename::{Intent, Position, intent, intents};
use mucura_types::BucketId;
use tokio::time::Instant;

use crate::objects::Objects;
use crate::objects::folder_rename::RenameAuthority;
use crate::store::Store;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// A rename that has not advanced for this long is taken over. It does no harm if its gateway is still at work.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for a page with files to copy, which takes longer.
const COPY_STALL_TIMEOUT: Duration = Duration::from_secs(120);
/// The most renames that one step looks at.
const INTENTS_MAX: usize = 1000;

struct ResumeRenames {
    objects: Arc<Objects>,
    authority: Arc<dyn RenameAuthority>,
    /// The position of each rename, and since when only this job has changed it.
    seen: BTreeMap<(BucketId, Bytes), (Position, Instant)>,
}

impl Store {
    /// Has the leader complete the folder renames whose gateways have stopped.
    pub fn resume_renames(&self, authority: Arc<dyn RenameAuthority>) {
        let objects = self.objects().clone();
        objects.remote.rename_authority.get_or_init(|| Arc::downgrade(&authority));
        self.run(move || ResumeRenames {
            objects: objects.clone(),
            authority: authority.clone(),
            seen: BTreeMap::new(),
        });
    }
}

impl Work for ResumeRenames {
    const KIND: WorkKind = WorkKind {
        name: "renames",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: POLL_INTERVAL,
    };

    /// Advances each stalled rename by one page, so that one which fails does not hold up the others.
    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let metadata = &self.objects.metadata;
        let running = metadata.read(|view| intents(view, None, INTENTS_MAX)).await?;
        let (before, mut next) = (std::mem::take(&mut self.seen), Next::after(POLL_INTERVAL));
        for Intent { rename, mut position, .. } in running {
            let (bucket, from) = (rename.bucket, rename.from);
            let known = before.get(&(bucket, from.clone())).filter(|(seen, _)| *seen == position);
            let since = known.map_or_else(Instant::now, |(_, since)| *since);
            if since.elapsed() >= STALL_TIMEOUT {
                let may_copy = since.elapsed() >= COPY_STALL_TIMEOUT;
                match self.objects.continue_rename((bucket, &from), &*self.authority, may_copy).await {
                    Ok(None) => {}
                    Ok(Some(_)) => {
                        run.count("rename_page");
                        next = Next::now();
                        let prefix = from.clone();
                        let now = metadata.read(move |view| intent(view, bucket, &prefix)).await?;
                        position = now.map_or(position, |intent| intent.position);
                    }
                    Err(error) => run.note_failure(format!("a rename in bucket {bucket}: {error}")),
                }
            }
            self.seen.insert((bucket, from), (position, since));
        }
        Ok(next)
    }
}
