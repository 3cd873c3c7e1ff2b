//! In some runs buckets have a quota, and users share folders, race for a link and flood the site.

mod guarantees;

use std::ops::Range;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::answer::TenantAsk;
use crate::choices::Choices;
use crate::console::Console;
use crate::requests::{Ask, Reply};

/// What many runs must meet.
pub(crate) const OPERATIONS: [&str; 7] = [
    "link that was used up",
    "share that was revoked",
    "flood under a limit",
    "link of a removed manager",
    "bucket deletion that raced with a write",
    "restore that raced with a write",
    "deleted file kept by a full trash",
];

const OPENINGS: u64 = 12;
const VISITORS: usize = 3;
const REQUESTS_PER_S: u64 = 60;
/// A flood lasts twice this long, and its second half is measured.
const SETTLING: Duration = Duration::from_secs(5);
/// About three of the clients' larger objects.
const QUOTA_BYTES: u64 = 600_000;

#[derive(Clone)]
pub(crate) struct Tenants {
    seed: u64,
    console: Console,
    /// The machines of each site. The users belong to the first.
    sites: Vec<Range<usize>>,
}

/// The tenants of a run with their task, which returns the ids of the revoked shares.
pub(crate) struct Working(Option<(Tenants, JoinHandle<Result<Vec<String>, String>>)>);

/// The tenants of a run with the ids of the shares that they have revoked.
pub(crate) struct Finished(Option<(Tenants, Vec<String>)>);

impl Working {
    pub(crate) async fn finish(self) -> Result<Finished, String> {
        let Some((tenants, task)) = self.0 else { return Ok(Finished(None)) };
        Ok(Finished(Some((tenants, task.await.map_err(|error| format!("a tenant broke: {error}"))??))))
    }
}

impl Finished {
    pub(crate) async fn check(self) -> Result<(), String> {
        let Some((tenants, revoked)) = self.0 else { return Ok(()) };
        tenants.check(&revoked).await
    }
}

pub(crate) fn has_tenants(seed: u64) -> bool {
    Choices::new(seed, "tenants").below(4) == 0
}

impl Tenants {
    /// The tenants of a run; most seeds have none.
    pub(crate) fn of(seed: u64, console: &Console, sites: Vec<Range<usize>>) -> Option<Self> {
        has_tenants(seed).then(|| Self { seed, console: console.clone(), sites })
    }

    async fn ask(&self, node: usize, ask: TenantAsk) -> Result<Vec<String>, String> {
        match self.console.ask(node, Ask::Tenant(ask)).await? {
            Reply::Names(names) => Ok(names),
            _ => Ok(Vec::new()),
        }
    }

    /// The machines of a site that are not lost for good.
    fn nodes(&self, site: usize) -> Vec<usize> {
        self.console.shared.left().into_iter().filter(|node| self.sites[site].contains(node)).collect()
    }

    fn any_node(&self, site: usize, choices: &mut Choices) -> usize {
        self.sites[site].start + choices.below(self.sites[site].len())
    }

    async fn at_every_site(&self, ask: TenantAsk) -> Result<(), String> {
        for site in 0..self.sites.len() {
            self.console
                .until(&format!("{ask:?} is done"), || self.ask(self.nodes(site)[0], ask.clone()))
                .await?;
        }
        Ok(())
    }

    /// Sets the tenants up, if there are any, and lets them work until all faults are over.
    pub(crate) async fn start(tenants: Option<Self>) -> Result<Working, String> {
        let Some(tenants) = tenants else { return Ok(Working(None)) };
        let secrets = [tenants.set_up().await?, tenants.set_up_guarantees().await?];
        Ok(Working(Some((tenants.clone(), tokio::spawn(tenants.work(secrets))))))
    }

    /// Sets the quota and creates the users. Returns the secret of a link.
    async fn set_up(&self) -> Result<String, String> {
        self.at_every_site(TenantAsk::CreateKeys).await?;
        self.at_every_site(TenantAsk::LimitBytes(Some(QUOTA_BYTES))).await?;
        for name in ["ada", "bo", "eve"] {
            self.ask(0, TenantAsk::CreateUser(name, true)).await?;
        }
        Ok(self.ask(0, TenantAsk::CreateLink(OPENINGS)).await?.concat())
    }

    /// Works until all faults are over, and then lifts the quota. Returns the ids of the revoked shares.
    async fn work(self, [secret, of_manager]: [String; 2]) -> Result<Vec<String>, String> {
        let visitors = join_all((0..VISITORS).map(|number| self.visit(number, &secret)));
        let (openings, revoked, raced) =
            tokio::join!(visitors, self.share_and_revoke(), self.race(&of_manager));
        raced?;
        let openings: u64 = openings.into_iter().sum();
        if openings > OPENINGS {
            return Err(format!("a link for {OPENINGS} openings was opened {openings} times"));
        }
        if openings == OPENINGS {
            self.console.history.coverage.count(OPERATIONS[0]);
        }
        self.at_every_site(TenantAsk::LimitBytes(None)).await?;
        revoked
    }

    /// Returns how often the link opened. All visitors try at the same moments.
    async fn visit(&self, number: usize, secret: &str) -> u64 {
        let (mut choices, mut openings) = (Choices::new(self.seed, &format!("visitor{number}")), 0);
        let mut ticks = tokio::time::interval(Duration::from_secs(1));
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        while !self.console.shared.is_healed() {
            ticks.tick().await;
            let node = self.any_node(choices.below(self.sites.len()), &mut choices);
            openings += u64::from(self.ask(node, TenantAsk::OpenLink(secret.to_owned())).await.is_ok());
        }
        openings
    }

    /// An acknowledged revocation must hold at the next request to any node of that site.
    async fn share_and_revoke(&self) -> Result<Vec<String>, String> {
        let (mut choices, mut revoked, mut folder) = (Choices::new(self.seed, "owner"), Vec::new(), 0);
        while !self.console.shared.is_healed() {
            sleep(choices.millis(100..1500)).await;
            folder += 1;
            let node = self.any_node(choices.below(self.sites.len()), &mut choices);
            let Ok(made) = self.ask(node, TenantAsk::Share(folder.to_string(), "bo")).await else { continue };
            sleep(choices.millis(0..1500)).await;
            let (id, site) = (made.concat(), choices.below(self.sites.len()));
            if self.ask(self.any_node(site, &mut choices), TenantAsk::Revoke(id.clone())).await.is_err() {
                continue;
            }
            self.console.history.coverage.count(OPERATIONS[1]);
            let node = self.any_node(site, &mut choices);
            if self.ask(node, TenantAsk::Received("bo")).await.is_ok_and(|ids| ids.contains(&id)) {
                return Err(format!("node{} lists the share {id} after its revocation", node + 1));
            }
            revoked.push(id);
        }
        Ok(revoked)
    }

    /// Checks a healed system: every node knows of every revocation, and a flood gets what its limit allows.
    async fn check(&self, revoked: &[String]) -> Result<(), String> {
        for node in self.console.shared.left() {
            let check = || async {
                let mut ids = self.ask(node, TenantAsk::Received("bo")).await?;
                ids.retain(|id| revoked.contains(id));
                ids.extend(self.ask(node, TenantAsk::Received("eve")).await?);
                if ids.is_empty() { Ok(()) } else { Err(format!("node{} lists {ids:?}", node + 1)) }
            };
            self.console.until("nobody sees a share that is revoked or meant for another", check).await?;
        }
        self.check_full_trash().await?;
        self.flood().await
    }

    async fn flood(&self) -> Result<(), String> {
        let mut nodes = self.nodes(0);
        self.console
            .until("a limit is set", || self.ask(nodes[0], TenantAsk::LimitRequests("bo", REQUESTS_PER_S)))
            .await?;
        nodes.truncate(1 + Choices::new(self.seed, "flood").below(nodes.len()));
        let measured = Instant::now() + SETTLING..Instant::now() + 2 * SETTLING;
        let client = async |node: usize| {
            let mut served = 0;
            while Instant::now() < measured.end {
                let is_served = self.ask(node, TenantAsk::Request("bo")).await.is_ok();
                served += u64::from(is_served && measured.contains(&Instant::now()));
                sleep(Duration::from_millis(40)).await;
            }
            served
        };
        let served: u64 =
            join_all(nodes.iter().cycle().take(12).copied().map(client)).await.into_iter().sum();
        let per_second = served / SETTLING.as_secs();
        self.console.history.coverage.count(OPERATIONS[2]);
        match per_second.abs_diff(REQUESTS_PER_S) <= REQUESTS_PER_S / 5 {
            true => Ok(()),
            false => Err(format!(
                "{per_second} requests per second passed {nodes:?} under a limit of {REQUESTS_PER_S}"
            )),
        }
    }
}
