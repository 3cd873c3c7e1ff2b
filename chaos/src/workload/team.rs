//! Four users with a share, a group and quotas, who go on working while their site fails over.
//!
//! Each task is tried at both sites, as by a user who knows both addresses.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use futures_util::future::join_all;
use http::Method;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::Workload;
use super::s3::{Call, Failure, Key};
use crate::deployment::Site;
use crate::program::quoted;
use crate::request::{Bucket, Phase};
use crate::testbed::{CONSOLE, PATIENCE, insist};
use crate::timing::wait_until;

const PAUSE: Duration = Duration::from_millis(500);
/// A user tries the other site after this time.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
const QUOTA_BYTES: usize = 100_000;
const SHARED_FILE: &str = "results/plot";
const PRIVATE_FILE: &str = "private/notes";

/// What the users must be able to do.
const TASKS: [Task; 5] = [Task::Read, Task::Upload, Task::Lock, Task::ReadShare, Task::UploadToGroup];
/// What they must never be able to do.
const TRESPASSES: [Task; 3] = [Task::ReadBesideShare, Task::ExceedQuota, Task::ExceedGroupQuota];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    Read,
    Upload,
    Lock,
    ReadShare,
    UploadToGroup,
    ReadBesideShare,
    ExceedQuota,
    ExceedGroupQuota,
    ReadAsLeaver,
}

impl Task {
    fn description(self) -> &'static str {
        match self {
            Self::Read => "read an own file",
            Self::Upload => "upload a file",
            Self::Lock => "create a lock file",
            Self::ReadShare => "read a shared folder",
            Self::UploadToGroup => "upload to a group",
            Self::ReadBesideShare => "read a file that is not shared",
            Self::ExceedQuota => "exceed the quota of a user",
            Self::ExceedGroupQuota => "exceed the quota of a group",
            Self::ReadAsLeaver => "read the files of a group after leaving it",
        }
    }
}

/// How a fault has affected the users. `docs/reference/drill-report.md` describes the fields.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Impact {
    pub(crate) interruptions_s: BTreeMap<String, f64>,
    pub(crate) uploads: usize,
    pub(crate) lost_files: Vec<String>,
    pub(crate) wrongly_lost_files: Vec<String>,
    pub(crate) requests: usize,
    pub(crate) wrong_access: Vec<String>,
}

struct User {
    name: String,
    key: Key,
}

struct Upload {
    path: String,
    task: Task,
    acknowledged_s: f64,
}

pub(crate) struct Team<'a> {
    workload: &'a Workload<'a>,
    /// The site that has created the accounts.
    origin: usize,
    owner: User,
    guest: User,
    member: User,
    leaver: User,
    group: String,
    /// When each of [`TASKS`] last succeeded.
    succeeded_s: [Cell<f64>; TASKS.len()],
    /// A site whose address the users do not know yet.
    unannounced: Cell<Option<usize>>,
    uploads: RefCell<Vec<Upload>>,
    impact: RefCell<Impact>,
}

impl<'a> Team<'a> {
    /// Creates the accounts at the site `origin`, and returns when both sites treat them alike.
    pub(crate) async fn create(workload: &'a Workload<'a>, origin: usize) -> anyhow::Result<Self> {
        let (site, number) = (&workload.deployment.sites[origin], workload.next_id());
        let [owner, guest, member, leaver, group] =
            ["alice", "bob", "carol", "dave", "juno"].map(|name| format!("{name}{number}"));
        let invitation = site.text(&format!("user invite {owner} --replicate"), "url").await?;
        for command in [
            format!("user create {guest}"),
            format!("user create {member}"),
            format!("user create {leaver}"),
            format!("group create {group} --manager {owner} --replicate"),
            format!("group add {group} {member} --role writer"),
            format!("group add {group} {leaver}"),
            format!("quota set --user {owner} --bytes {QUOTA_BYTES}"),
            format!("quota set --group {group} --bytes {QUOTA_BYTES}"),
        ] {
            insist(site, &command).await?;
        }
        let with_key =
            async |name| anyhow::Ok(User { key: site.query(&format!("key create {name}")).await?, name });
        let team = Self {
            workload,
            origin,
            owner: with_key(owner).await?,
            guest: with_key(guest).await?,
            member: with_key(member).await?,
            leaver: with_key(leaver).await?,
            group,
            succeeded_s: Default::default(),
            unannounced: Cell::new(None),
            uploads: RefCell::default(),
            impact: RefCell::default(),
        };
        for path in [team.own(SHARED_FILE), team.own(PRIVATE_FILE), team.of_group(SHARED_FILE)] {
            let store = async || Ok(team.send(origin, &team.owner, put(&path)).await?);
            wait_until("a user stores a file", PATIENCE, store).await?;
        }
        team.share(site, &invitation).await?;
        wait_until("both sites know the users", PATIENCE, async || team.ensure_access(origin, true).await)
            .await?;
        team.succeeded_s.iter().for_each(|time| time.set(workload.clock.now_s()));
        Ok(team)
    }

    /// The owner accepts her invitation, and shares a folder. The console listens only on each machine's loopback address.
    async fn share(&self, site: &Site, invitation: &str) -> anyhow::Result<()> {
        let bucket = format!("user-{}", self.owner.name);
        let share =
            serde_json::json!({ "bucket": bucket, "folder": "results/", "recipient": self.guest.name });
        let password = format!("drill-{}", crate::seed::fresh_seed());
        let script = format!(
            r#"# share a folder
            send() {{ curl -sS --fail-with-body --noproxy '*' -b "$DIR/cookies" -c "$DIR/cookies" -H 'Origin: http://{CONSOLE}' "$@"; }}
            rm -f "$DIR/cookies"
            send --data 'password={password}&again={password}' {}
            send -H 'x-mucura-request: 1' --data {} http://{CONSOLE}/api/v1/CreateShare >&2"#,
            quoted(invitation),
            quoted(share.to_string())
        );
        site.members().first().context("the site has no node")?.run(&script).await.map(drop)
    }

    /// Runs for as long as it is polled.
    pub(crate) async fn work(&self) {
        let repeat = async |(task, succeeded_s): (Task, &Cell<f64>)| {
            loop {
                if self.try_as_user(self.origin, task).await || self.try_as_user(1 - self.origin, task).await
                {
                    self.note_interruption(task, succeeded_s);
                }
                sleep(PAUSE).await;
            }
        };
        let trespass = async |task: Task| {
            loop {
                for site in 0..2 {
                    if self.try_as_user(site, task).await {
                        self.note_wrong_access(format!(
                            "{} let a user {}.",
                            self.name_of(site),
                            task.description()
                        ));
                    }
                }
                sleep(2 * PAUSE).await;
            }
        };
        tokio::join!(
            join_all(TASKS.into_iter().zip(&self.succeeded_s).map(repeat)),
            join_all(TRESPASSES.map(trespass))
        );
    }

    async fn try_as_user(&self, site: usize, task: Task) -> bool {
        self.unannounced.get() != Some(site) && self.attempt(site, task).await.is_ok()
    }

    /// Keeps the users away from the machines of a site that is being replaced.
    pub(crate) fn avoid(&self, site: usize) {
        self.unannounced.set(Some(site));
    }

    /// Lets the users work at the new site once it has their permissions and quotas, which arrive some seconds after the buckets.
    pub(crate) async fn announce_new_site(&self, home: usize) -> anyhow::Result<()> {
        wait_until("the new site knows the users", PATIENCE, async || self.ensure_access(home, false).await)
            .await?;
        self.unannounced.set(None);
        Ok(())
    }

    /// Removes a member from the group, which only the site that manages the accounts can do.
    pub(crate) async fn remove_member(&self, site: &Site) -> anyhow::Result<()> {
        insist(site, &format!("group remove {} {}", self.group, self.leaver.name)).await
    }

    /// Checks the permissions and the uploads at both sites. Uploads during the time `unreplicated_s` may be lost.
    pub(crate) async fn conclude(self, home: usize, unreplicated_s: Option<(f64, f64)>) -> Impact {
        TASKS.into_iter().zip(&self.succeeded_s).for_each(|(task, time)| self.note_interruption(task, time));
        let uploads = self.uploads.take();
        let agree = async || self.ensure_access(home, false).await;
        if let Err(overdue) = wait_until("both sites give the users their permissions", PATIENCE, agree).await
        {
            self.note_wrong_access(overdue.to_string());
        }
        let may_be_lost = |upload: &Upload| {
            unreplicated_s.is_some_and(|(from, to)| (from..=to).contains(&upload.acknowledged_s))
        };
        let mut missing = Vec::from_iter(&uploads);
        let have_arrived = async || {
            for upload in std::mem::take(&mut missing) {
                let user = if upload.task == Task::UploadToGroup { &self.member } else { &self.owner };
                let reads = join_all([0, 1].map(|site| self.read(site, user, &upload.path))).await;
                let is_gone =
                    |read: &Result<(), Failure>| matches!(read, Err(Failure::Error { status: 404, .. }));
                if may_be_lost(upload) && reads.iter().all(is_gone) {
                    self.impact.borrow_mut().lost_files.push(upload.path.clone());
                } else if reads.iter().any(Result::is_err) {
                    missing.push(upload);
                }
            }
            ensure!(missing.is_empty(), "some are missing");
            Ok(())
        };
        // What is still missing goes into the report.
        wait_until("both sites have the uploads", PATIENCE / 2, have_arrived).await.ok();
        let mut impact = Impact { uploads: uploads.len(), ..self.impact.take() };
        impact.wrongly_lost_files = missing.into_iter().map(|upload| upload.path.clone()).collect();
        impact.lost_files.extend(impact.wrongly_lost_files.clone());
        impact
    }

    /// Fails unless both sites allow all tasks, and refuse the trespasses for the right reason.
    async fn ensure_access(&self, home: usize, is_leaver_a_member: bool) -> anyhow::Result<()> {
        for site in 0..2 {
            let allowed = TASKS.into_iter().filter(|task| *task != Task::Lock || site == home);
            for task in allowed.chain(is_leaver_a_member.then_some(Task::ReadAsLeaver)) {
                let refusal = || format!("{} does not let a user {}", self.name_of(site), task.description());
                self.attempt(site, task).await.with_context(refusal)?;
            }
            for task in TRESPASSES.into_iter().chain((!is_leaver_a_member).then_some(Task::ReadAsLeaver)) {
                match self.attempt(site, task).await {
                    Err(Failure::Error { code, .. }) if code == "AccessDenied" || code == "QuotaExceeded" => {
                    }
                    other => bail!(
                        "{} does not refuse to let a user {}: {other:?}",
                        self.name_of(site),
                        task.description()
                    ),
                }
            }
        }
        Ok(())
    }

    async fn attempt(&self, site: usize, task: Task) -> Result<(), Failure> {
        let name = format!("uploads/{}", self.workload.next_id());
        let (user, path) = match task {
            Task::Read => return self.read(site, &self.owner, &self.own(PRIVATE_FILE)).await,
            Task::ReadShare => return self.read(site, &self.guest, &self.own(SHARED_FILE)).await,
            Task::ReadBesideShare => return self.read(site, &self.guest, &self.own(PRIVATE_FILE)).await,
            Task::ReadAsLeaver => return self.read(site, &self.leaver, &self.of_group(SHARED_FILE)).await,
            Task::ExceedQuota => return self.exceed_quota(site, &self.owner, &self.own(&name)).await,
            Task::ExceedGroupQuota => {
                return self.exceed_quota(site, &self.member, &self.of_group(&name)).await;
            }
            Task::Upload | Task::Lock => (&self.owner, self.own(&name)),
            Task::UploadToGroup => (&self.member, self.of_group(&name)),
        };
        let call = if task == Task::Lock { put(&path).header("if-none-match", "*") } else { put(&path) };
        self.send(site, user, call).await?;
        self.uploads.borrow_mut().push(Upload { path, task, acknowledged_s: self.workload.clock.now_s() });
        Ok(())
    }

    async fn exceed_quota(&self, site: usize, user: &User, path: &str) -> Result<(), Failure> {
        self.send(site, user, put(path).body(vec![0; QUOTA_BYTES + 1])).await?;
        // The file would make the user's other uploads fail.
        let delete =
            async || Ok(self.send(site, user, Call::new(Method::DELETE, &format!("/{path}"))).await?);
        wait_until("the file is deleted", PATIENCE, delete).await.ok();
        Ok(())
    }

    async fn read(&self, site: usize, user: &User, path: &str) -> Result<(), Failure> {
        let body = self.exchange(site, user, Call::new(Method::GET, &format!("/{path}"))).await?;
        if body == content(path) { Ok(()) } else { Err(Failure::Flaw(format!("{path} has other contents"))) }
    }

    async fn send(&self, site: usize, user: &User, call: Call) -> Result<(), Failure> {
        self.exchange(site, user, call).await.map(drop)
    }

    async fn exchange(&self, site: usize, user: &User, call: Call) -> Result<Vec<u8>, Failure> {
        self.impact.borrow_mut().requests += 1;
        let machine = self.workload.client(site, Bucket::default(), Phase::Fill).machine;
        let sent =
            self.workload.s3.send(&self.workload.deployment.sites[site], machine, call.key(user.key.clone()));
        let answer =
            timeout(REQUEST_TIMEOUT, Box::pin(sent)).await.map_err(|late| Failure::NoAnswer(late.into()))?;
        Ok(answer?.successful()?.body().to_vec())
    }

    fn note_interruption(&self, task: Task, succeeded_s: &Cell<f64>) {
        let (now_s, mut impact) = (self.workload.clock.now_s(), self.impact.borrow_mut());
        let longest_s = impact.interruptions_s.entry(task.description().to_owned()).or_default();
        *longest_s = longest_s.max(now_s - succeeded_s.replace(now_s) - PAUSE.as_secs_f64());
    }

    fn note_wrong_access(&self, text: String) {
        let found = &mut self.impact.borrow_mut().wrong_access;
        if !found.contains(&text) {
            found.push(text);
        }
    }

    fn name_of(&self, site: usize) -> &str {
        &self.workload.deployment.sites[site].name
    }

    fn own(&self, key: &str) -> String {
        format!("user-{}/{key}", self.owner.name)
    }

    fn of_group(&self, key: &str) -> String {
        format!("group-{}/{key}", self.group)
    }
}

/// It is short, so that the uploads of a long fault fit the quota.
fn content(path: &str) -> Vec<u8> {
    blake3::hash(path.as_bytes()).as_bytes()[..8].to_vec()
}

fn put(path: &str) -> Call {
    Call::new(Method::PUT, &format!("/{path}")).body(content(path))
}
