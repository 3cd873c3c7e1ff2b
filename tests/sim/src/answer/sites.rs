//! What operators of linked sites ask of a node, and the versions that the sites share.

use bytes::Bytes;
use mucura_metadata::keeping::{KeepingChange, absent};
use mucura_metadata::usage::Amount;
use mucura_metadata::{
    Body, BucketChange, BucketDocument, ChangeKeeping, ChangeVersion, Completion, ExecuteError, Scope,
    TrimFeed, VersionChange, VersionId, VersionQuery, missing_body, versions_from,
};
use mucura_sites::{Sharing, Sites, SitesError};
use mucura_types::Order;

use super::{BUCKET, Handler, TOKEN_LIFE, nothing_done};
use crate::requests::{Failure, Reply, failure_of};

/// More versions than a run makes, so that one page lists them all.
const PAGE: usize = 10_000;

impl Handler {
    pub(super) fn sites(&self) -> Result<&Sites, Failure> {
        self.node
            .sites
            .as_ref()
            .ok_or_else(|| Failure::Wrong("the node has no address for other sites".into()))
    }

    pub(super) async fn versions(&self) -> Result<Reply, Failure> {
        let fresh = self.fresh().await?;
        let bucket = self.bucket(&fresh).await?;
        // As the console does. From then on the audit compares the folder records with a recount.
        self.store.open_folders(bucket, self.deadline).await.ok();
        let query = VersionQuery { max: PAGE, ..VersionQuery::default() };
        Ok(Reply::Versions(fresh.list_versions(bucket, query).await.map_err(nothing_done)?.versions))
    }

    pub(super) async fn change_version(
        &self,
        key: Bytes,
        version: Order,
        change: VersionChange,
    ) -> Result<Reply, Failure> {
        let bucket = self.bucket(&self.fresh().await?).await?;
        let change = ChangeVersion { bucket, key, version: Some(VersionId::At(version)), at: None, change };
        let changed = self.store.change_version(change, Default::default(), self.deadline).await;
        changed.map(|_| Reply::Done).map_err(failure_of)
    }

    pub(super) async fn set_tagging(&self, text: String) -> Result<Reply, Failure> {
        let text = Some(Bytes::from(text));
        self.change_bucket(BucketChange::Document { document: BucketDocument::Tagging, text }).await
    }

    pub(super) async fn change_bucket(&self, change: BucketChange) -> Result<Reply, Failure> {
        let bucket = self.bucket(&self.fresh().await?).await?;
        let changed = self.store.change_bucket(bucket, change, Default::default(), self.deadline).await;
        changed.map(|_| Reply::Done).map_err(failure_of)
    }

    pub(super) async fn tagging(&self) -> Result<Reply, Failure> {
        let fresh = self.fresh().await?;
        let bucket = self.record(&fresh).await?;
        let text = fresh.document(&bucket, BucketDocument::Tagging).await.map_err(nothing_done)?;
        Ok(Reply::Tagging(text))
    }

    pub(super) async fn count_pending(&self) -> Result<Reply, Failure> {
        let fresh = self.fresh().await?;
        let bucket = self.record(&fresh).await?;
        let query = VersionQuery { max: PAGE, ..VersionQuery::default() };
        let (mut pending, mut own) = (0, Vec::new());
        for listed in fresh.list_versions(bucket.id, query).await.map_err(nothing_done)?.versions {
            let copies =
                fresh.copies(&bucket, vec![(listed.key, listed.order)]).await.map_err(nothing_done)?;
            let copies = copies.into_iter().flatten().next().unwrap_or_default();
            if copies.written_at.is_none() {
                pending += usize::from(!copies.pending.is_empty() || !copies.damaged_at.is_empty());
                own.push(listed.order);
            }
        }
        // After it has given the bucket back, a site lacks even the bytes of what it made itself.
        let missing = self.consensus.read(move |view, _| {
            let missing = own.into_iter().map(|order| missing_body(view, bucket.id, order));
            missing.map(|found| Ok(usize::from(found?.is_some()))).sum::<Result<usize, ExecuteError>>()
        });
        pending += missing
            .await
            .map_err(|error| Failure::Refused(error.to_string()))?
            .map_err(|error| Failure::Wrong(error.to_string()))?;
        Ok(Reply::Pending(pending))
    }

    pub(super) async fn invite_site(&self) -> Result<Reply, Failure> {
        let invitation = self.sites()?.invite(TOKEN_LIFE).await.map_err(refused)?;
        Ok(Reply::Invitation(invitation.text))
    }

    pub(super) async fn accept_site(&self, invitation: &str) -> Result<Reply, Failure> {
        self.sites()?.accept(invitation, true).await.map_err(refused)?;
        Ok(Reply::Done)
    }

    pub(super) async fn enable_one_space(&self, with: &str) -> Result<Reply, Failure> {
        self.sites()?.set_one_space(with, true).await.map_err(refused)?;
        Ok(Reply::Done)
    }

    pub(super) async fn mark(&self, prefix: String, is_kept: bool) -> Result<Reply, Failure> {
        let bucket = self.bucket(&self.fresh().await?).await?;
        let change = ChangeKeeping { bucket, change: KeepingChange::Mark { prefix: prefix.into(), is_kept } };
        self.store.change_keeping(change, self.deadline).await.map(|()| Reply::Done).map_err(failure_of)
    }

    /// Refuses while a version is not at all the sites that keep it. Also recounts the data that is not here.
    pub(super) async fn marks(&self) -> Result<Reply, Failure> {
        let fresh = self.fresh().await?;
        let bucket = self.record(&fresh).await?;
        let (id, query) = (bucket.id, VersionQuery { max: PAGE, ..VersionQuery::default() });
        let listed = fresh.list_versions(id, query).await.map_err(nothing_done)?.versions;
        let versions = listed.into_iter().map(|listed| (listed.key, listed.order)).collect();
        let copies = fresh.copies(&bucket, versions).await.map_err(nothing_done)?.unwrap_or_default();
        if let Some(copies) = copies.iter().find(|copies| !copies.is_complete()) {
            return Err(Failure::Refused(format!("a version is on its way: {copies:?}")));
        }
        let counts = self.consensus.read(move |view, _| {
            let versions = versions_from(view, id, None, PAGE)?;
            let far = versions.iter().filter(|listed| listed.version.body == Body::Elsewhere);
            let recount =
                far.fold(Amount::default(), |sum, it| sum.plus(Amount::object(it.version.summary.size)));
            Ok::<_, ExecuteError>((absent(view, id)?.total(), recount))
        });
        match counts.await.map_err(|error| Failure::Refused(error.to_string()))? {
            Ok((counted, recount)) if counted == recount => {}
            other => {
                return Err(Failure::Wrong(format!(
                    "the absent data is counted, and recounted, as {other:?}"
                )));
            }
        }
        Ok(Reply::Marks(fresh.kept_folders(&bucket).await.map_err(nothing_done)?))
    }

    pub(super) async fn share(
        &self,
        with: Vec<String>,
        prefixes: Option<Vec<Bytes>>,
    ) -> Result<Reply, Failure> {
        let sharing = Sharing { prefixes, ..Sharing::to(self.bucket_name.to_owned(), with) };
        self.sites()?.share(sharing).await.map_err(refused)?;
        Ok(Reply::Done)
    }

    pub(super) async fn take_over(&self, of: &str) -> Result<Reply, Failure> {
        self.sites()?.take_over(of, false, true).await.map_err(refused)?;
        Ok(Reply::Done)
    }

    pub(super) async fn move_home(&self, to: String) -> Result<Reply, Failure> {
        match self.sites()?.move_home(BUCKET.to_owned(), to).await {
            // This site has given up the home, and the other one learns of that later.
            Ok(_) | Err(SitesError::NotConfirmed { .. }) => Ok(Reply::Done),
            Err(error) => Err(refused(error)),
        }
    }

    pub(super) async fn settle_copy(&self, removes: bool) -> Result<Reply, Failure> {
        match self.fresh().await?.bucket(BUCKET).await.map_err(nothing_done)? {
            None => {}
            Some(copy) if !copy.is_detached() => {
                return Err(Failure::Refused("the copy is replicated".into()));
            }
            Some(_) if removes && self.remove_copy().await? => {}
            Some(_) => drop(self.store.give_up_lost_versions().await.map_err(failure_of)?),
        }
        Ok(Reply::Done)
    }

    pub(super) async fn check_replicated(&self) -> Result<Reply, Failure> {
        match self.fresh().await?.bucket(BUCKET).await.map_err(nothing_done)? {
            Some(copy) if !copy.is_detached() => Ok(Reply::Done),
            _ => Err(Failure::Refused("the copy is missing or detached".into())),
        }
    }

    /// Returns false if the copy stays because a client has placed a legal hold on one of its versions.
    async fn remove_copy(&self) -> Result<bool, Failure> {
        match self.sites()?.remove_copy(BUCKET, false).await {
            Ok(_) => Ok(true),
            Err(SitesError::CopyIsLocked { .. }) => Ok(false),
            Err(error) => Err(refused(error)),
        }
    }

    pub(super) async fn drop_changes(&self) -> Result<Reply, Failure> {
        let scope = Scope::Bucket(self.bucket(&self.fresh().await?).await?);
        let command = TrimFeed { scope, through: u64::MAX };
        while self.store.about_sites(command.clone(), self.deadline).await.map_err(failure_of)?
            == Completion::More
        {}
        Ok(Reply::Done)
    }
}

fn refused(error: SitesError) -> Failure {
    Failure::Refused(error.to_string())
}
