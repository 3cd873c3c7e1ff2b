//! What happens in a run with linked sites besides the faults: the sites are set up and linked, clients work at all of
//! them, and then all must come to the same.

use std::collections::BTreeMap;
use std::time::Duration;

use mucura_metadata::ListedVersion;
use mucura_store::KeptFolders;
use tokio::time::{Instant, sleep};

use super::client::{SiteClient, id_of};
use super::faults::MetadataLoss;
use super::ledger::Ledger;
use super::lines::Lines;
use super::orders::{Order, Orders};
use super::shape::{SitesShape, site_name};
use super::verdict::verdict;
use crate::answer::{BUCKET, CacheAsk};
use crate::choices::Choices;
use crate::client::Client;
use crate::console::{Console, LOOK};
use crate::requests::{Ask, Got, Reply};
use crate::tenants::Tenants;
use crate::workload::DAYS_FAR;

/// How long the sites may take for each step of their start, and until all answer alike after the last fault.
pub(super) const PATIENCE: Duration = Duration::from_secs(120);
/// How long a request may take by which an operator links sites or moves homes.
pub(super) const OPERATOR_LIMIT: Duration = Duration::from_secs(25);
/// The pause after a read of all versions that did not find the same everywhere.
const REST: Duration = Duration::from_secs(1);
/// The clients of each site.
const CLIENTS: usize = 2;
/// Objects that are there before any other site has the bucket.
const FIRST_OBJECTS: usize = 6;

type Tags = Vec<(String, String)>;

/// The clients and the operators of a run, and the checks at its end.
#[derive(Clone)]
pub(super) struct Workload {
    pub(super) seed: u64,
    pub(super) shape: SitesShape,
    pub(super) console: Console,
    pub(super) ledger: Ledger,
    pub(super) lines: Lines,
    pub(super) orders: Orders,
    /// Whether all garbage must be gone at the end.
    pub(super) collects_all_garbage: bool,
    /// Whether no site is set back. Such a site forgets openings of links, and gets its own writes back from others.
    pub(super) keeps_acknowledged_writes: bool,
    pub(super) rebuilt: Option<MetadataLoss>,
}

impl Workload {
    /// Links the sites, lets clients work until all faults are over, and checks that all sites come to the same.
    pub(super) async fn run(self) -> Result<(), String> {
        self.link_sites().await?;
        let sites = (0..self.shape.sites()).map(|site| self.shape.machines_of(site)).collect();
        let tenants = Tenants::of(self.seed, &self.console, sites).filter(|_| self.keeps_acknowledged_writes);
        let tenants = Tenants::start(tenants).await?;
        if self.shape.has_small_cache {
            self.shrink_caches().await?;
        }
        self.create_bucket().await?;
        self.event("the sites share the bucket");
        self.ledger.records().homes.insert(0);
        self.console.shared.begin();
        let clients = (0..self.shape.sites()).flat_map(|site| (0..CLIENTS).map(move |number| (site, number)));
        let clients: Vec<_> = clients
            .map(|(site, number)| {
                let workload = self.clone();
                tokio::spawn(async move {
                    let mut client = workload.client(site, number);
                    if workload.await_bucket(site).await {
                        client.work().await;
                    }
                })
            })
            .collect();
        let operator = tokio::spawn(self.clone().operate());
        let backup = self.rebuilt.map(|loss| (loss.site, tokio::spawn(self.clone().back_up(loss))));
        for client in clients {
            client.await.map_err(|error| format!("a client broke: {error}"))?;
        }
        self.event("all faults are over");
        self.console
            .until("the operators are done", || async {
                self.orders.next().map_or(Ok(()), |order| Err(format!("{order:?} is not")))
            })
            .await?;
        operator.abort();
        tenants.finish().await?.check().await?;
        let mut last = self.converge().await?;
        let wrong = verdict(&self.ledger.records(), &last, &self.lines);
        wrong.into_iter().for_each(|what| self.console.history.wrong(what));
        for site in (0..self.shape.sites()).filter(|_| !self.keeps_acknowledged_writes) {
            self.end_any_hold(site).await?;
        }
        // After a fast clock, the next attempts to drop a copy are as far away as the garbage.
        if self.shape.keeps_by_folder && self.collects_all_garbage {
            self.empty_caches().await?;
        }
        if let Some((site, backup)) = backup {
            last = self.rebuild(site, backup.await.map_err(|error| error.to_string())??, &last).await?;
            self.empty_caches().await?;
        }
        for site in (0..self.shape.sites()).filter(|_| self.collects_all_garbage && self.rebuilt.is_none()) {
            self.console.shared.leave(self.console.settle(self.first(site)).await?);
        }
        // A site that begins to compare the bucket after a rollback counts as pending, until it can report the end of that.
        let marks = match self.shape.keeps_by_folder {
            true => Some(self.console.until("all marked versions are confirmed", || self.marks(0)).await?),
            false => None,
        };
        // Each site must have all bytes itself by now.
        self.orders.isolate();
        sleep(Duration::from_secs(1)).await;
        match marks {
            Some(marks) => self.read_kept(&last, &marks).await,
            None => self.read_all(&last).await,
        }
    }

    /// Without any link, the keeper reads all versions, and the other sites those that are marked. A far one may fail, but
    /// must not be reported as missing.
    async fn read_kept(&self, last: &[ListedVersion], marks: &KeptFolders) -> Result<(), String> {
        let mut sites = Vec::from_iter(0..self.shape.sites());
        sites.sort_by_key(|site| marks.keeper != Some(site_name(*site)));
        for (site, listed) in sites.iter().flat_map(|site| last.iter().map(move |listed| (*site, listed))) {
            let is_kept = site == sites[0] || marks.is_marked(&String::from_utf8_lossy(&listed.key));
            match self.read(self.first(site), listed, false).await {
                Err(why) if is_kept || !why.contains("has not arrived") => return Err(why),
                // Each of these waits for an unreachable site.
                Err(_) => {
                    self.console.history.coverage.count("far version in a partition");
                    return self.read_marked(last, marks).await;
                }
                Ok(_) => {}
            }
        }
        Ok(())
    }

    async fn read_marked(&self, last: &[ListedVersion], marks: &KeptFolders) -> Result<(), String> {
        for listed in last.iter().filter(|listed| marks.is_marked(&String::from_utf8_lossy(&listed.key))) {
            for site in 0..self.shape.sites() {
                self.read(self.first(site), listed, false).await?;
            }
        }
        Ok(())
    }

    /// The marks at a site, if it says that every version is where it is meant to be.
    async fn marks(&self, site: usize) -> Result<KeptFolders, String> {
        match self.console.ask(self.first(site), Ask::Marks).await? {
            Reply::Marks(marks) => Ok(marks),
            other => Err(format!("the marks are {other:?}")),
        }
    }

    fn event(&self, what: &str) {
        self.console.history.event(what);
    }

    fn client(&self, site: usize, number: usize) -> SiteClient {
        let name = format!("client{}@{}", number + 1, site_name(site));
        let (history, shared) = (self.console.history.clone(), self.console.shared.clone());
        let client = Client { choices: Choices::new(self.seed, &name), name, history, shared };
        SiteClient {
            client,
            site,
            shape: self.shape.clone(),
            ledger: self.ledger.clone(),
            listed: Vec::new(),
        }
    }

    /// The node of a site that is asked first.
    pub(super) fn first(&self, site: usize) -> usize {
        self.shape.machines_of(site).start
    }

    async fn link_sites(&self) -> Result<(), String> {
        let console = &self.console;
        for site in 0..self.shape.sites() {
            let first = self.first(site);
            console.await_start(first).await?;
            for node in self.shape.machines_of(site).skip(1) {
                console.join(node, first).await?;
            }
            let drives = self.shape.drives_of(site);
            console
                .until("the site is whole", || console.check_whole(self.shape.machines_of(site), drives))
                .await?;
        }
        for (inviting, accepting) in self.lines.all().filter(|(from, to)| from < to) {
            console.until("two sites are linked", || self.link(inviting, accepting)).await?;
        }
        for (site, with) in self.lines.all().filter(|_| self.shape.keeps_by_folder) {
            if !self.is_older(site) {
                console.until("a site enables one space", || self.enable_one_space(site, with)).await?;
            }
        }
        Ok(())
    }

    fn is_older(&self, site: usize) -> bool {
        self.shape.has_older_peer && site + 1 == self.shape.sites()
    }

    async fn enable_one_space(&self, site: usize, with: usize) -> Result<(), String> {
        self.console.ask(self.first(site), Ask::OneSpace { with: site_name(with) }).await.map(drop)
    }

    async fn create_bucket(&self) -> Result<(), String> {
        let console = &self.console;
        let bucket = Ask::Bucket { name: BUCKET, days: DAYS_FAR, lock: self.shape.keeps_versions };
        console.ask_within(0, bucket, OPERATOR_LIMIT).await?;
        let mut first = self.client(0, CLIENTS);
        for _ in 0..FIRST_OBJECTS {
            first.put_any().await;
        }
        let sharing = self.shape.sites() - usize::from(self.shape.grows);
        if self.shape.has_older_peer && self.share(1..self.shape.sites()).await.is_ok() {
            return Err("an older site has got a bucket that is kept by folder".to_owned());
        }
        let is_by_folder = self.shape.keeps_by_folder && !self.is_older(sharing - 1);
        console.until("the bucket is shared", || self.share_as(1..sharing, is_by_folder)).await?;
        for site in 1..sharing {
            console.until("another site has the bucket", || self.versions(self.first(site))).await?;
        }
        Ok(())
    }

    async fn link(&self, inviting: usize, accepting: usize) -> Result<(), String> {
        match self.console.ask_within(self.first(inviting), Ask::InviteSite, OPERATOR_LIMIT).await? {
            Reply::Invitation(invitation) => {
                let accept = Ask::AcceptSite { invitation };
                self.console.ask_within(self.first(accepting), accept, OPERATOR_LIMIT).await.map(drop)
            }
            other => Err(format!("an invitation is {other:?}")),
        }
    }

    /// Lets these sites have the bucket besides its home.
    async fn share(&self, sites: impl IntoIterator<Item = usize>) -> Result<(), String> {
        self.share_as(sites, self.shape.keeps_by_folder).await
    }

    async fn share_as(
        &self,
        sites: impl IntoIterator<Item = usize>,
        is_by_folder: bool,
    ) -> Result<(), String> {
        let with = sites.into_iter().map(site_name).collect();
        let ask = match is_by_folder {
            true => Ask::SharePrefix { with, prefix: "a" },
            false => Ask::Share { with },
        };
        self.console.ask_within(0, ask, OPERATOR_LIMIT).await.map(drop)
    }

    /// Waits until a site has the bucket. Gives false if it has none when all faults are over.
    async fn await_bucket(&self, site: usize) -> bool {
        while !self.console.shared.is_healed() {
            if self.versions(self.first(site)).await.is_ok() {
                return true;
            }
            sleep(LOOK).await;
        }
        false
    }

    /// Carries out the operators' tasks, each again and again until it succeeds.
    async fn operate(self) {
        loop {
            if let Some(order) = self.orders.next() {
                match self.carry_out(order).await {
                    Ok(()) => {
                        self.event(&format!("operator: {order:?} is done"));
                        self.orders.finish(order);
                    }
                    Err(why) => self.event(&format!("operator: {order:?}: {why}")),
                }
            }
            sleep(LOOK).await;
        }
    }

    async fn carry_out(&self, order: Order) -> Result<(), String> {
        let (site, ask) = match order {
            Order::TakeOver { by } => (by, Ask::TakeOver { of: site_name(0) }),
            Order::MoveHome { to } => (0, Ask::MoveHome { to: site_name(to) }),
            Order::MoveKeeper { to } => (0, Ask::Cache(CacheAsk::MoveKeeper(site_name(to)))),
            Order::DropChanges { at } => (at, Ask::DropChanges),
            Order::SetVersioning(versioning) => (0, Ask::SetVersioning(versioning)),
            Order::Upgrade => {
                let last = self.shape.sites() - 1;
                for other in 0..last {
                    self.enable_one_space(last, other).await?;
                }
                return self.share(1..=last).await;
            }
            Order::ShareWithAll => return self.share(1..self.shape.sites()).await,
            Order::ShareAnew { with, removes } => return self.share_anew(with, removes).await,
        };
        if let Order::TakeOver { by: home } | Order::MoveHome { to: home } = order {
            self.ledger.records().homes.insert(home);
        }
        self.console.ask_within(self.first(site), ask, OPERATOR_LIMIT).await.map(drop)
    }

    async fn share_anew(&self, site: usize, removes: bool) -> Result<(), String> {
        let begun = self.console.history.now();
        self.note_break(site);
        self.share((1..self.shape.sites()).filter(|other| *other != site)).await?;
        let settle = || self.console.ask(self.first(site), Ask::SettleCopy { removes });
        self.console.until("the copy of a site is detached", settle).await?;
        self.note_break(site);
        self.ledger.records().detachments.push((site, begun..=self.console.history.now()));
        self.console.until("the bucket is shared again", || self.share(1..self.shape.sites())).await?;
        // A listing would not do, because a detached copy can be read too.
        let check = || self.console.ask(self.first(site), Ask::CheckReplicated);
        self.console.until("the site has the bucket again", check).await.map(drop)
    }

    fn note_break(&self, site: usize) {
        let now = self.console.history.now();
        self.ledger.records().breaks.push((site, now));
    }

    async fn versions(&self, node: usize) -> Result<Vec<ListedVersion>, String> {
        match self.console.ask(node, Ask::Versions).await? {
            Reply::Versions(versions) => Ok(versions),
            other => Err(format!("a listing is {other:?}")),
        }
    }

    /// Waits until all nodes of all sites list the same versions, and each site says that the others have all of its own.
    pub(super) async fn converge(&self) -> Result<Vec<ListedVersion>, String> {
        let began = Instant::now();
        let check = || async {
            let versions = self.compare().await?;
            // Tags are in no listing, and may come later.
            if let Err(why) = self.read_all(&versions).await {
                sleep(REST).await;
                return Err(why);
            }
            Ok(versions)
        };
        let versions = self.console.until("all sites have the same", check).await?;
        self.event(&format!("all sites have the same after {:.1} s", began.elapsed().as_secs_f64()));
        let are_beside = |pair: &[ListedVersion]| pair[0].key == pair[1].key;
        if !self.shape.keeps_versions && versions.windows(2).any(are_beside) {
            self.console.history.coverage.count("versions beside each other that had not seen each other");
        }
        Ok(versions)
    }

    /// The versions that all nodes list, if those are the same, and all sites have their bytes.
    async fn compare(&self) -> Result<Vec<ListedVersion>, String> {
        let first = self.versions(0).await?;
        for node in 1..self.shape.machines() {
            let versions = self.versions(node).await?;
            if versions != first {
                return Err(format!("node1 and node{}: {}", node + 1, difference(&first, &versions)));
            }
        }
        let mut settings = Vec::new();
        for site in 0..self.shape.sites() {
            match self.console.ask(self.first(site), Ask::Tagging).await? {
                Reply::Tagging(text) => settings.push(text),
                other => return Err(format!("the tags of the bucket are {other:?}")),
            }
            match self.console.ask(self.first(site), Ask::CountPending).await? {
                Reply::Pending(0) => {}
                other => return Err(format!("{} says {other:?}", site_name(site))),
            }
        }
        for site in (1..self.shape.sites()).filter(|_| self.shape.keeps_by_folder) {
            let (here, there) = (self.marks(0).await?, self.marks(site).await?);
            if here != there {
                return Err(format!("the marks differ: {here:?} and {there:?}"));
            }
        }
        if settings.iter().any(|setting| *setting != settings[0]) {
            return Err(format!("the tags of the bucket differ: {settings:?}"));
        }
        Ok(first)
    }

    /// Reads all versions and all keys at every site. All must be as they are listed.
    async fn read_all(&self, last: &[ListedVersion]) -> Result<(), String> {
        let mut tags = BTreeMap::new();
        for site in 0..self.shape.sites() {
            let nodes = self.shape.machines_of(site);
            for (number, listed) in last.iter().enumerate() {
                let node = nodes.start + number % nodes.len();
                let found = self.read(node, listed, false).await?;
                if listed.newest {
                    self.read(node, listed, true).await?;
                }
                let first = tags.entry(listed.order).or_insert_with(|| found.clone());
                if *first != found {
                    let (order, node) = (listed.order, node + 1);
                    return Err(format!(
                        "the tags of version {order} are {first:?}, but {found:?} at node{node}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Reads a version, or the key of which it is the current one. Gives its tags.
    async fn read(&self, node: usize, listed: &ListedVersion, is_current: bool) -> Result<Tags, String> {
        let key = String::from_utf8_lossy(&listed.key).into_owned();
        let (version, range) = ((!is_current).then(|| id_of(listed)), 0..u64::MAX);
        let ask = Ask::Get { key: key.clone(), version, range: range.clone() };
        let what = format!("node{}: {key} version {}", node + 1, listed.order);
        // A site waits for each node that may have a far version, until it knows that the link is down.
        let limit = if self.shape.keeps_by_folder { OPERATOR_LIMIT } else { crate::client::LIMIT };
        let found =
            match self.console.ask_within(node, ask, limit).await.map_err(|why| format!("{what}: {why}"))? {
                Reply::Got(found) => found,
                other => return Err(format!("{what} is {other:?}")),
            };
        let has_possible_tags = |got: &Got| {
            let tags = got.tags.iter().map(|(_, text)| text.as_str()).next();
            self.ledger.records().possible_tags(listed.order).contains(&tags)
        };
        let is_listed =
            |got: &Got| got.order == listed.order && got.tag == listed.version.etag && has_possible_tags(got);
        match found {
            None if listed.version.delete_marker => Ok(Vec::new()),
            Some(got) if !listed.version.delete_marker && is_listed(&got) => {
                let recognised = self.console.history.recognise(&key, &range, &got);
                recognised.map(|_| got.tags).map_err(|why| format!("{what}: {why}"))
            }
            other => {
                let other = other.map(|got| (got.order, got.tag, got.tags));
                Err(format!("{what} is not what a get finds, but {other:?}"))
            }
        }
    }
}

/// The versions that only one of two listings has, or that differ in them.
fn difference(a: &[ListedVersion], b: &[ListedVersion]) -> String {
    let only = |these: &[ListedVersion], others: &[ListedVersion]| {
        let lacking: Vec<String> = these
            .iter()
            .filter(|listed| !others.contains(listed))
            .map(|listed| format!("{} {}", String::from_utf8_lossy(&listed.key), listed.order))
            .collect();
        lacking.join(", ")
    };
    format!("only the first has {}; only the second has {}", only(a, b), only(b, a))
}
