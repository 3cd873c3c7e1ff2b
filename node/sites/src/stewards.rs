//! Exchanges the records of who manages which accounts, and fetches the copies that a new steward merges.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use mucura_mesh::{CallError, Refused};
use mucura_metadata::accounts::followed_entries;
use mucura_metadata::stewards::{AccountCopy, Statement, copy_of, moved, statement_for, statement_of};
use mucura_metadata::{MergeAccounts, TakeStatement, View, followed_directory, paused_works};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::SiteId;

use crate::error::SitesError;
use crate::follow::FollowSites;
use crate::protocol::{ACCOUNT_COPY, AccountProgress, AskAccountCopy, decode, encode};
use crate::share::ANSWER;
use crate::sites::Sites;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Merges the peers' copies while an operator has paused the job that usually does so.
pub(crate) struct MergeWhilePaused {
    pub(crate) sites: Sites,
    pub(crate) turn: usize,
}

impl Work for MergeWhilePaused {
    const KIND: WorkKind = WorkKind {
        name: "site-accounts",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Never {
            because: "after a takeover, other sites would not learn of deleted users and keys",
        },
        rest_max: POLL_INTERVAL,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let read = |view: &dyn View| {
            let is_paused = paused_works(view)?.contains(FollowSites::KIND.name);
            Ok(BTreeSet::from_iter(
                moved(view)?.into_values().flat_map(|it| it.unmerged).filter(|_| is_paused),
            ))
        };
        let peers = self.sites.read(read).await.map_err(StepFailed::new)?;
        self.turn = self.turn.wrapping_add(1);
        let merges = join_all(peers.into_iter().map(|peer| self.sites.merge_accounts(peer, self.turn))).await;
        // The site that was taken over is usually down.
        match merges
            .into_iter()
            .filter_map(Result::err)
            .find(|error| !matches!(error, SitesError::Unreachable(_)))
        {
            Some(error) => Err(StepFailed::new(error)),
            None => Ok(Next::after(POLL_INTERVAL)),
        }
    }
}

impl Sites {
    /// Stores the statement of a peer if it has changed.
    pub(crate) async fn take_statement(
        &self,
        from: SiteId,
        statement: Option<Statement>,
    ) -> Result<(), SitesError> {
        if self.read(move |view| statement_of(view, from)).await? != statement {
            self.propose(TakeStatement { from, statement }).await?;
        }
        Ok(())
    }

    /// Merges a peer's copies of the accounts whose steward this site has become. `turn` chooses its node.
    pub(crate) async fn merge_accounts(&self, from: SiteId, turn: usize) -> Result<(), SitesError> {
        for (origin, due) in self.read(moved).await?.into_iter().filter(|(_, it)| it.unmerged.contains(&from))
        {
            let read =
                move |view: &dyn View| Ok((statement_for(view, from)?, followed_directory(view, from)?));
            let (statement, followed) = self.read(read).await?;
            let seen = followed.map(|followed| followed.through);
            let mut request = AskAccountCopy { statement, seen, origin, merged: due.merged(), start: None };
            loop {
                let mut copy: Option<AccountCopy> =
                    match self.ask(from, turn, ACCOUNT_COPY, encode(&request)).await {
                        Err(SitesError::Unreachable(CallError::Refused(Refused::UnknownMethod))) => None,
                        response => decode(&response?)?,
                    };
                if let Some(copy) = &mut copy {
                    self.inner().store.seal_secrets(&mut copy.items)?;
                }
                request.start = copy.as_ref().and_then(|copy| copy.range.end.clone());
                let merge = MergeAccounts { from, origin, epoch: due.steward.epoch, copy };
                if !self.take(merge.into()).await? || request.start.is_none() {
                    break;
                }
            }
        }
        Ok(())
    }

    pub(crate) async fn account_copy(&self, peer: SiteId, request: &[u8]) -> Result<Bytes, SitesError> {
        let AskAccountCopy { statement, seen, origin, merged, start } = decode(request)?;
        // A site that was rolled back must not offer its old accounts as the latest.
        self.check_whole(seen.into_iter().collect()).await?;
        // From here on this site no longer changes the accounts, and takes no other site's changes to them.
        self.take_statement(peer, Some(statement)).await?;
        self.inner().consensus.linearize(ANSWER).await?;
        let read = move |view: &dyn View| match moved(view)?
            .get(&origin)
            .is_some_and(|it| it.steward.site == peer)
        {
            true => copy_of(view, origin, merged, start),
            false => Ok(None),
        };
        let mut copy = self.scan(read).await?;
        if let Some(copy) = &mut copy {
            self.inner().store.open_secrets(&mut copy.items)?;
        }
        Ok(encode(&copy))
    }

    pub(crate) async fn account_progress(&self, peer: SiteId) -> Result<Bytes, SitesError> {
        let read = move |view: &dyn View| {
            Ok(AccountProgress {
                statement: statement_for(view, peer)?,
                entries: followed_entries(view, peer)?.unwrap_or(0),
            })
        };
        Ok(encode(&self.read(read).await?))
    }
}
