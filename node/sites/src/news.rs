//! Asks another site for the versions that have changed, and turns them into commands.

use mucura_mesh::{CallError, Refused};
use mucura_metadata::{
    Command, HoldsVersions as _, ReplicationCommand, TakeChanges, TakeChangesV2, TakePage, TakePageV2,
    WithLineages, format_version, rename, shortened,
};
use mucura_types::{BucketId, SiteId};

use crate::error::SitesError;
use crate::protocol::{AskBuckets, BUCKETS, BUCKETS_2, BucketNews, decode, encode};
use crate::sites::Sites;

impl Sites {
    async fn keeps_lineages(&self) -> Result<bool, SitesError> {
        Ok(self.read(format_version).await? >= rename::FORMAT_VERSION)
    }

    /// Asks in the newest form that both sites understand.
    pub(crate) async fn ask_for_versions(
        &self,
        site: SiteId,
        turn: usize,
        request: AskBuckets,
    ) -> Result<Vec<(BucketId, BucketNews)>, SitesError> {
        if let Some(news) = Box::pin(self.ask_with_paths(site, turn, &request)).await? {
            return Ok(news);
        }
        let request = encode(&request);
        if self.keeps_lineages().await? {
            match self.ask(site, turn, BUCKETS_2, request.clone()).await {
                Err(SitesError::Unreachable(CallError::Refused(Refused::UnknownMethod))) => {}
                response => {
                    let news: Vec<(BucketId, WithLineages<BucketNews>)> = decode(&response?)?;
                    return Ok(news.into_iter().map(|(bucket, news)| (bucket, news.0)).collect());
                }
            }
        }
        decode(&self.ask(site, turn, BUCKETS, request).await?)
    }

    /// The command that applies the news of a bucket, with its secrets encrypted by the keys of this site.
    pub(crate) async fn command_for(
        &self,
        from: SiteId,
        bucket: BucketId,
        news: BucketNews,
        deletions_max: u64,
    ) -> Result<Command, SitesError> {
        let (store, keeps_lineages) = (self.inner().store.clone(), self.keeps_lineages().await?);
        let mut news = match news {
            BucketNews::Page(page) => {
                BucketNews::Page(self.read(move |view| shortened(view, bucket, page)).await?)
            }
            changes => changes,
        };
        let seal = move || {
            news.lists_mut().into_iter().try_for_each(|versions| store.seal_versions(bucket, versions))?;
            Ok::<_, SitesError>(match news {
                BucketNews::Changes { changes, acknowledged } => {
                    let take = TakeChanges { bucket, from, changes, acknowledged, deletions_max };
                    if keeps_lineages { TakeChangesV2(WithLineages(take)).into() } else { take.into() }
                }
                BucketNews::Page(page) => {
                    let take = TakePage { bucket, from, page, deletions_max };
                    if keeps_lineages { TakePageV2(WithLineages(take)).into() } else { take.into() }
                }
            })
        };
        self.inner().runtime.blocking.run(seal).await.map_err(|_| SitesError::Malformed)?
    }
}

/// The same command with another limit on the keys that it may delete.
pub(crate) fn with_deletions(mut command: Command, deletions_max: u64) -> Command {
    if let Command::Replication(inner) = &mut command {
        match inner {
            ReplicationCommand::TakeChanges(take)
            | ReplicationCommand::TakeChangesV2(TakeChangesV2(WithLineages(take))) => {
                take.deletions_max = deletions_max
            }
            ReplicationCommand::TakePage(take)
            | ReplicationCommand::TakePageV2(TakePageV2(WithLineages(take))) => {
                take.deletions_max = deletions_max;
            }
            _ => {}
        }
    }
    command
}
