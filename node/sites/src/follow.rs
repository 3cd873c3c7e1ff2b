//! Background work of the leader that asks other sites for what has changed there.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use mucura_consensus::PROPOSAL_BYTES_MAX;
use mucura_mesh::{CallError, Refused};
use mucura_metadata as metadata;
use mucura_metadata::stewards::{self, Statement};
use mucura_metadata::{
    Command, CopyNote, Exchanged, ExecuteError, HoldChanges, NoteCopies, NoteInStep, NotePeer, PeerRecord,
    Rejection, Scope, TakeChanges, TakeDirectory, View, bucket_by_id, copy_notes_from, followed_directory,
    format_version, has_objects, peers, shared_with,
};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, StoreError, Work, WorkKind, WorkRun};
use mucura_types::{BucketId, NodeId, SiteId};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::error::SitesError;
use crate::news::with_deletions;
use crate::protocol::{
    AskBuckets, AskDirectory, BucketNews, DIRECTORY, DIRECTORY_2, DIRECTORY_3, DirectoryNews, DirectoryNews2,
    NODES, Position, ROOM_MAX, decode, encode,
};
use crate::sites::{PROPOSE, Sites};

const LOOK: Duration = Duration::from_secs(1);
/// A site is followed from this look on. When two sites are linked, it takes a moment until all nodes of both know it.
const LOOKS_FIRST: u32 = 3;
/// How long the other site may hold back its answer until something has changed. A bucket that is shared meanwhile waits
/// that long at first.
const WAIT: Duration = Duration::from_secs(2);
/// How long a call may take beyond that.
const CALL: Duration = Duration::from_secs(30);
/// The pause after a call or a command that failed.
const REST: Duration = Duration::from_secs(1);
/// Time between two questions about all buckets, also those in which nothing has changed.
const ALL: Duration = Duration::from_secs(2);

/// How many answers are asked for before the buckets are looked up anew, as others may be shared by then.
const ANSWERS_AHEAD: usize = 32;

/// The least that one command takes over, but for a longer item.
const ROOM_MIN: u32 = 1 << 10;
/// What the log needs for a command besides the command itself.
const ENVELOPE_BYTES: usize = 1 << 10;

/// A position in the changes of another site moves at least by so many, if none of them concerns the bucket.
const MOVED_MAX: u64 = 10_000;
/// How many such positions are advanced at once.
const IDLE_AT_ONCE: usize = 128;
/// Deletions pass if they empty no more than this part of the keys: one of so many.
const HELD_SHARE: u64 = 20;
/// How long it counts how many keys a bucket had.
const COUNT_HOLDS: Duration = Duration::from_secs(60);
/// If each site has lacked something of the other for less than this, they count as in step.
const IN_STEP_MS: u64 = 10_000;
/// A site that did not answer for so long was away.
const AWAY: Duration = Duration::from_secs(45);
/// How often the other site is told where the nodes of this one are.
const ANNOUNCE_PERIOD: Duration = Duration::from_secs(15);

/// What is asked of a site, each in a task of its own: a revocation never waits behind objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Lane {
    Directory,
    Buckets,
    Nodes,
    Accounts,
    Gaps,
}

/// Has a task for each other site and each lane, as long as this node leads.
pub(crate) struct FollowSites {
    sites: Sites,
    /// They end when this is dropped.
    tasks: JoinSet<(SiteId, Lane)>,
    running: BTreeMap<(SiteId, Lane), tokio::task::AbortHandle>,
    /// In how many looks each site was there.
    looks: BTreeMap<SiteId, u32>,
}

impl FollowSites {
    pub(crate) fn new(sites: Sites) -> Self {
        Self { sites, tasks: JoinSet::new(), running: BTreeMap::new(), looks: BTreeMap::new() }
    }
}

impl Work for FollowSites {
    const KIND: WorkKind =
        WorkKind { name: "sites", runs_on: RunsOn::Leader, pausing: Pausing::Allowed, rest_max: LOOK };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let known = self.sites.read(peers).await.map_err(StepFailed::new)?;
        while let Some(ended) = self.tasks.try_join_next() {
            if let Err(error) = &ended
                && error.is_panic()
            {
                tracing::error!(%error, "a replication task panicked; restarting it");
            }
        }
        self.running.retain(|(site, _), task| {
            let goes_on = known.contains_key(site) && !task.is_finished();
            if !goes_on {
                task.abort();
            }
            goes_on
        });
        self.looks.retain(|site, _| known.contains_key(site));
        for &site in known.keys() {
            let looks = self.looks.entry(site).or_default();
            *looks += 1;
            if *looks < LOOKS_FIRST {
                continue;
            }
            for lane in [Lane::Directory, Lane::Buckets, Lane::Nodes, Lane::Accounts, Lane::Gaps] {
                let (sites, run) = (self.sites.clone(), run.clone());
                self.running.entry((site, lane)).or_insert_with(|| {
                    self.tasks.spawn(async move {
                        Follower::new(sites, site, run).follow(lane).await;
                        (site, lane)
                    })
                });
            }
        }
        Ok(Next::after(LOOK))
    }
}

struct Follower {
    sites: Sites,
    site: SiteId,
    run: WorkRun,
    /// Which node of the other site is asked. After a failure it is the next.
    turn: usize,
    asked_all: Option<Instant>,
    /// About how many bytes one command is to take over. It shrinks after one that was too long for the log.
    room: u32,
    /// Counts the questions about buckets.
    first: usize,
    /// When it was noted last that the sites are in step.
    in_step: Option<Instant>,
    /// When the other site answered last.
    answered: Option<Instant>,
    /// The longest time without an answer since the sites were in step; none if this node has not led since then.
    silence: Option<Duration>,
    /// How many keys the other site may empty in large buckets, and when they were counted.
    allowed: BTreeMap<BucketId, (u64, Instant)>,
}

impl Follower {
    fn new(sites: Sites, site: SiteId, run: WorkRun) -> Self {
        Self {
            sites,
            site,
            run,
            turn: 0,
            asked_all: None,
            room: ROOM_MAX,
            first: 0,
            in_step: None,
            answered: None,
            silence: None,
            allowed: BTreeMap::new(),
        }
    }

    async fn follow(mut self, lane: Lane) {
        let (mut is_failing, mut failure) = (false, String::new());
        loop {
            let done = match lane {
                Lane::Directory => self.take_directory().await,
                Lane::Buckets => self.take_buckets().await,
                Lane::Nodes => self.announce_nodes().await,
                Lane::Accounts => self.sites.take_accounts(self.site, self.turn).await,
                Lane::Gaps => self.sites.take_gaps(self.site, self.turn).await,
            };
            match done {
                Ok(()) => {
                    self.room = self.room.saturating_mul(2).min(ROOM_MAX);
                    is_failing = false;
                    failure.clear();
                }
                Err(SitesError::TooLong) if self.room > ROOM_MIN => self.room /= 2,
                Err(error) => {
                    self.turn += 1;
                    let reason = format!("site {}: {error}", self.site);
                    // One failure is normal, as when a node restarts or the sites were linked just now.
                    if is_failing && reason != failure {
                        self.run.note_failure(&reason);
                        failure = reason;
                    }
                    is_failing = true;
                    sleep(REST).await;
                }
            }
        }
    }

    async fn announce_nodes(&mut self) -> Result<(), SitesError> {
        sleep(ANNOUNCE_PERIOD).await;
        let nodes = self.sites.about().await?.record.nodes;
        // The other lanes report a site that does not answer, and one with an older program does not know this call.
        let response = self.sites.ask(self.site, self.turn, NODES, encode(&nodes)).await;
        self.turn += usize::from(response.is_err());
        if let Err(SitesError::Unreachable(CallError::Refused(Refused::Replaced { .. }))) = response {
            self.sites.find_new_nodes(self.site).await?;
        }
        Ok(())
    }

    async fn take_directory(&mut self) -> Result<(), SitesError> {
        let site = self.site;
        self.sites.take_back(site, self.sites.node_in_turn(site, self.turn).await?).await?;
        // The other site's last changes to buckets must not wait for a merge that fails.
        let merged = self.sites.merge_accounts(site, self.turn).await;
        let followed = self.sites.read(move |view| followed_directory(view, site)).await?;
        let request = AskDirectory { followed, wait_ms: wait_ms(), room: self.room };
        let (news, copies, statement) = self.ask_directory(encode(&request)).await?;
        let DirectoryNews { mut changes, acknowledged, about, behind_ms, taken } = news;
        self.note_peer(about).await?;
        // The other site may have heard of more than this one knows, as after it was set back.
        self.sites.check_whole(acknowledged.into_iter().collect()).await.or_else(only_failures)?;
        self.sites.take_statement(site, statement).await?;
        self.sites.inner().store.seal_secrets(&mut changes.items)?;
        let is_new = !changes.items.is_empty() || changes.range.is_some();
        let watch = self.sites.watch_copies(&changes).await?;
        let take = TakeDirectory { from: site, changes, acknowledged };
        self.sites.take(Command::from(take)).await?;
        if is_new {
            self.run.count("take_directory");
        }
        if let Some(before) = watch {
            self.sites.report_copies(site, before).await?;
        }
        if let Some(notes) = copies
            && self.sites.scan(move |view| copy_notes_from(view, site)).await?.as_ref() != Some(&notes)
        {
            self.sites.propose(NoteCopies { site, notes }).await?;
        }
        self.note_in_step(behind_ms, taken).await.and(merged)
    }

    /// Asks for the changes of the directory, in the newest form that both sites understand.
    async fn ask_directory(
        &self,
        request: Bytes,
    ) -> Result<(DirectoryNews, Option<BTreeMap<BucketId, CopyNote>>, Option<Statement>), SitesError> {
        let format_version = self.sites.read(format_version).await?;
        if format_version >= stewards::FORMAT_VERSION {
            match self.sites.ask(self.site, self.turn, DIRECTORY_3, request.clone()).await {
                Err(SitesError::Unreachable(CallError::Refused(Refused::UnknownMethod))) => {}
                answer => {
                    let (DirectoryNews2 { news, copies }, statement) = decode(&answer?)?;
                    return Ok((news, Some(copies), Some(statement)));
                }
            }
        }
        if format_version >= 2 {
            match self.sites.ask(self.site, self.turn, DIRECTORY_2, request.clone()).await {
                Err(SitesError::Unreachable(CallError::Refused(Refused::UnknownMethod))) => {}
                answer => {
                    let DirectoryNews2 { news, copies } = decode(&answer?)?;
                    return Ok((news, Some(copies), None));
                }
            }
        }
        Ok((decode(&self.sites.ask(self.site, self.turn, DIRECTORY, request).await?)?, None, None))
    }

    /// Notes from time to time that both sites have all changes of each other. `behind_ms` tells for how long this one has
    /// lacked something, and `given` what the other one has taken.
    async fn note_in_step(&mut self, behind_ms: Option<u64>, given: Exchanged) -> Result<(), SitesError> {
        let is_due = self.in_step.is_none_or(|at| at.elapsed() >= Duration::from_millis(IN_STEP_MS));
        let is_near = |behind: Option<u64>| behind.is_some_and(|behind| behind < IN_STEP_MS);
        let now = Instant::now();
        let silence = self.answered.replace(now).map(|before| now - before);
        self.silence = self.silence.map(|longest| longest.max(silence.unwrap_or_default()));
        if is_due
            && is_near(behind_ms)
            && is_near(self.sites.behind(self.site, 1).await?.ms(self.sites.now()))
        {
            let was_away = self.silence.is_none_or(|longest| longest >= AWAY);
            self.sites.propose(NoteInStep { site: self.site, given, was_away }).await?;
            (self.in_step, self.silence) = (Some(now), Some(Duration::ZERO));
        }
        Ok(())
    }

    async fn take_buckets(&mut self) -> Result<(), SitesError> {
        let site = self.site;
        let shared = self.sites.read(move |view| shared_with(view, site)).await?;
        let mut positions: Vec<(BucketId, Position)> = shared
            .into_iter()
            .filter_map(|(bucket, record)| match record.comparison {
                _ if record.brake.held.contains_key(&site) => None,
                // What another site has heard before this one was set back is compared with each.
                None if record.lost_through > 0 => {
                    let is_due = record.to_compare.is_empty() || record.to_compare.contains(&site);
                    is_due.then_some((bucket, Position::Beginning))
                }
                None => Some((bucket, Position::Changes { after: record.context.last(site) })),
                Some(under_way) if under_way.with == site => {
                    let (next, since) = (under_way.next, under_way.through);
                    Some((bucket, Position::Comparison { next, since }))
                }
                // The bucket is compared with another site first.
                Some(_) => None,
            })
            .collect();
        if positions.is_empty() {
            sleep(LOOK).await;
            return Ok(());
        }
        // An answer may be full with one bucket, so each has its turn to be the first.
        self.first = self.first.wrapping_add(1);
        let first = self.first % positions.len();
        positions.rotate_left(first);
        let all = self.asked_all.is_none_or(|at| at.elapsed() >= ALL);
        let request = AskBuckets { positions: positions.clone(), all, wait_ms: wait_ms(), room: self.room };
        let mut news = self.ask_buckets(request).await?;
        if all {
            self.asked_all = Some(Instant::now());
        }
        // While this site takes over one answer, the next is under way, so that a long line is never idle.
        for _ in 0..ANSWERS_AHEAD {
            let goes_on = move_on(&mut positions, &news);
            if !goes_on {
                break;
            }
            self.first = self.first.wrapping_add(1);
            positions.rotate_left(1);
            let request =
                AskBuckets { positions: positions.clone(), all: false, wait_ms: 0, room: self.room };
            let next = self.ask_buckets(request);
            let (is_taken, next) = tokio::join!(self.take_answer(news), next);
            news = next?;
            if !is_taken? {
                return Ok(());
            }
        }
        self.take_answer(news).await.map(drop)
    }

    /// Asks for the news of buckets. The answer comes while the follower does something else.
    fn ask_buckets(
        &self,
        request: AskBuckets,
    ) -> impl Future<Output = Result<Vec<(BucketId, BucketNews)>, SitesError>> + use<> {
        let (sites, site, turn) = (self.sites.clone(), self.site, self.turn);
        async move { sites.ask_for_versions(site, turn, request).await }
    }

    /// Gives whether all was taken over. If not, what comes after it in the same bucket cannot be either.
    async fn take_answer(&mut self, news: Vec<(BucketId, BucketNews)>) -> Result<bool, SitesError> {
        let (mut refused, mut idle) = (BTreeSet::new(), Vec::new());
        for (bucket, news) in news {
            if refused.contains(&bucket) {
                continue;
            }
            let news = match news {
                // This is the last that an answer says of its bucket.
                BucketNews::Changes { changes, acknowledged } if changes.versions.is_empty() => {
                    idle.push(TakeChanges {
                        bucket,
                        from: self.site,
                        changes,
                        acknowledged,
                        deletions_max: u64::MAX,
                    });
                    continue;
                }
                news => news,
            };
            match self.take_news(bucket, news).await? {
                true => self.run.count("take_versions"),
                false => drop(refused.insert(bucket)),
            }
        }
        Ok(self.advance_idle(idle).await? && refused.is_empty())
    }

    /// Advances the positions of buckets without changes, where that is worth it. The commands are sent together, so that
    /// they share log entries. Returns whether all were applied.
    async fn advance_idle(&self, idle: Vec<TakeChanges>) -> Result<bool, SitesError> {
        if idle.is_empty() {
            return Ok(true);
        }
        let read = move |view: &dyn View| {
            let mut due = Vec::new();
            for take in idle {
                due.extend(is_worth_a_command(view, &take)?.then(|| Command::from(take)));
            }
            Ok(due)
        };
        let mut is_all = true;
        for commands in self.sites.scan(read).await?.chunks(IDLE_AT_ONCE) {
            for is_taken in
                try_join_all(commands.iter().map(|command| self.sites.take(command.clone()))).await?
            {
                is_all &= is_taken;
                is_taken.then(|| self.run.count("take_versions"));
            }
        }
        Ok(is_all)
    }

    /// Has the metadata take over what came of a bucket. If that deletes so much that it may be a mistake, the changes of the
    /// other site wait until an operator has looked.
    async fn take_news(&mut self, bucket: BucketId, news: BucketNews) -> Result<bool, SitesError> {
        let replication =
            move |view: &dyn View| Ok(bucket_by_id(view, bucket)?.and_then(|of| of.replication));
        let usual = self.sites.read(replication).await?.map_or(0, |replication| replication.deletions_max);
        let counted = self.allowed.get(&bucket).filter(|(_, at)| at.elapsed() < COUNT_HOLDS);
        let deletions_max = usual.max(counted.map_or(0, |(allowed, _)| *allowed));
        let command = self.sites.command_for(self.site, bucket, news, deletions_max).await?;
        let emptied = match self.sites.take(command.clone()).await {
            Err(SitesError::Store(StoreError::Rejected(Rejection::TooManyDeletions { emptied }))) => emptied,
            done => return done,
        };
        // Twice as many, so that a large bucket is not counted again for each command.
        for allowed in [emptied.saturating_mul(2), emptied] {
            let many = allowed.saturating_mul(HELD_SHARE);
            if self.sites.scan(move |view| has_objects(view, bucket, many)).await? {
                self.allowed.insert(bucket, (allowed, Instant::now()));
                return self.sites.take(with_deletions(command, allowed)).await;
            }
        }
        self.allowed.remove(&bucket);
        let from = self.site;
        let name = self.sites.read(move |view| metadata::bucket_name(view, bucket)).await?;
        tracing::warn!(site = %from, %bucket, name, emptied, "replication is paused after a mass deletion at another site; see `mucuractl bucket release`");
        self.sites.propose(HoldChanges { bucket, from }).await?;
        Ok(false)
    }

    /// Notes new addresses and authorities of the other site.
    async fn note_peer(&self, about: PeerRecord) -> Result<(), SitesError> {
        let site = self.site;
        let known = self.sites.read(peers).await?;
        match known.get(&site) {
            Some(record) if *record != about => self.sites.propose(NotePeer { site, peer: about }).await,
            _ => Ok(()),
        }
    }
}

/// That this site does not answer others for now is no reason not to ask them.
fn only_failures(error: SitesError) -> Result<(), SitesError> {
    if matches!(error, SitesError::Recovering) { Ok(()) } else { Err(error) }
}

/// Moves positions on to behind an answer. Gives whether the other site has more.
fn move_on(positions: &mut [(BucketId, Position)], news: &[(BucketId, BucketNews)]) -> bool {
    let mut goes_on = false;
    for (bucket, position) in positions {
        if let Some((_, last)) = news.iter().rfind(|(of, _)| of == bucket) {
            let next = last.goes_on_at();
            goes_on |= next.is_some();
            *position = next.unwrap_or_else(|| last.end());
        }
    }
    goes_on
}

impl Sites {
    /// Has the metadata take over what came, and gives whether it did. What does not fit is asked for again.
    pub(crate) async fn take(&self, command: Command) -> Result<bool, SitesError> {
        if encode(&command).len() + ENVELOPE_BYTES > PROPOSAL_BYTES_MAX {
            return Err(SitesError::TooLong);
        }
        match self.inner().store.about_sites(command, Instant::now() + PROPOSE).await {
            Ok(_) => Ok(true),
            Err(StoreError::Rejected(
                Rejection::OutOfTurn
                | Rejection::NoSuchPeer
                | Rejection::DirectoryMissing
                | Rejection::BucketLeaves
                | Rejection::NoSuchBucket
                | Rejection::NotShared,
            )) => {
                sleep(REST / 10).await;
                Ok(false)
            }
            Err(StoreError::Rejected(Rejection::SetBack { seen })) => {
                self.check_whole(vec![seen]).await.or_else(only_failures)?;
                Ok(false)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// The node of another site whose turn it is.
    async fn node_in_turn(&self, site: SiteId, turn: usize) -> Result<NodeId, SitesError> {
        let known = self.read(peers).await?;
        let nodes = known.get(&site).map(|record| record.nodes.as_slice()).unwrap_or_default();
        let none = || CallError::Unreachable { reason: "it advertises no node".to_owned() };
        let (node, _) =
            nodes.get(turn % nodes.len().max(1)).ok_or_else(|| SitesError::Unreachable(none()))?;
        Ok(NodeId::at_site(site, *node))
    }

    pub(crate) async fn ask(
        &self,
        site: SiteId,
        turn: usize,
        method: u16,
        request: Bytes,
    ) -> Result<Bytes, SitesError> {
        let deadline = Instant::now() + WAIT + CALL;
        let called = self.mesh().call(self.node_in_turn(site, turn).await?, method, request, deadline);
        called.await.map_err(SitesError::Unreachable)
    }
}

/// Whether news without versions is worth a command: the position has moved far, or the other site has more of this one's
/// or a third one's changes.
fn is_worth_a_command(view: &dyn View, take: &TakeChanges) -> Result<bool, ExecuteError> {
    if take.changes.through.saturating_sub(take.changes.after) > MOVED_MAX {
        return Ok(true);
    }
    if take.changes.through > take.changes.after && metadata::shares::has_waiting_shares(view, take.bucket)? {
        return Ok(true);
    }
    if take.changes.through > take.changes.after && metadata::cache::watches_removals(view, take.bucket)? {
        return Ok(true);
    }
    if metadata::keys_ahead::has_marks(view, take.bucket, take.from)? {
        return Ok(true);
    }
    if metadata::shares::reveals_last_change(view, take)? {
        return Ok(true);
    }
    let Some(new) = &take.acknowledged else { return Ok(false) };
    let known = metadata::acknowledged(view, Scope::Bucket(take.bucket), take.from)?;
    Ok(new.whole > known.whole
        || new.missing != known.missing
        || new.is_comparing != known.is_comparing
        || new.context.iter().any(|(site, last)| site != take.from && last > known.context.last(site))
        || metadata::shares::has_learned_of_share(
            view,
            take.bucket,
            take.from,
            [&known.context, &new.context],
        )?)
}

fn wait_ms() -> u32 {
    u32::try_from(WAIT.as_millis()).unwrap_or(u32::MAX)
}
