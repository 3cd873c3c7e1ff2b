//! Background work of the leader that bounds what is noted for sites which do not answer.

use std::time::Duration;

use mucura_metadata::{Completion, TrimFeed, overlong_feeds};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use tokio::time::Instant;

use crate::sites::{PROPOSE, Sites};

const LOOK: Duration = Duration::from_secs(60);
/// The most changes that are noted of the directory and of each bucket: about 100 MB of metadata. A site that lacks more
/// compares everything.
const CHANGES_MAX: u64 = 1_000_000;

pub(crate) struct LimitFeeds(pub(crate) Sites);

impl Work for LimitFeeds {
    const KIND: WorkKind = WorkKind {
        name: "site-changes",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Never {
            because: "a site that is unreachable for weeks would fill the metadata disk",
        },
        rest_max: LOOK,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let overlong =
            self.0.read(|view| overlong_feeds(view, CHANGES_MAX)).await.map_err(StepFailed::new)?;
        for (scope, through) in overlong {
            let command = TrimFeed { scope, through };
            let store = &self.0.inner().store;
            while store.about_sites(command.clone(), Instant::now() + PROPOSE).await? == Completion::More {}
            run.count("drop_changes");
        }
        Ok(Next::after(LOOK))
    }
}
