//! A client that keeps renaming the files of one folder, and the folder itself. Each file must always have one name.

use std::collections::BTreeSet;

use md5::{Digest as _, Md5};
use mucura_metadata::Rejection;
use mucura_types::INLINE_BYTES_MAX;
use tokio::time::{Instant, sleep};

use crate::answer::{Files, RecoveryAsk, RenameAsk};
use crate::choices::Choices;
use crate::client::LIMIT;
use crate::console::Console;
use crate::history::{At, NoAnswer};
use crate::requests::{Ask, Reply, Sent};
use crate::value::ValueId;
use crate::workload::DAYS_FAR;

pub(crate) const BUCKET: &str = "renamed";
/// What many runs must meet.
pub(crate) const OPERATIONS: [&str; 4] = ["file rename", "folder rename", IN_STEPS, INTERRUPTED];
const IN_STEPS: &str = "folder rename in steps";
const INTERRUPTED: &str = "folder rename that outlived its request";
/// Enough for three steps.
const FILES: usize = 18;
/// A request whose outcome is unknown can still take effect, and then gets in the way of the next one.
const EXPECTED: [Rejection; 6] = [
    Rejection::NoSuchKey,
    Rejection::PreconditionFailed,
    Rejection::RenameInProgress,
    Rejection::OutOfTurn,
    Rejection::BucketRecovers,
    Rejection::NotRenamable,
];

pub(crate) struct Renamer {
    console: Console,
    choices: Choices,
    values: BTreeSet<ValueId>,
    /// New names sort after the old ones, so a file cannot jump behind the position of a running folder rename.
    names: u32,
    /// A rebuild forgets a running rename, which leaves the files in two folders.
    may_split: bool,
}

/// A third of the runs with one site have renames.
pub(crate) fn has_renames(seed: u64) -> bool {
    Choices::new(seed, "renames").below(3) == 0
}

fn in_bucket(ask: Ask) -> Ask {
    Ask::In(BUCKET, Box::new(ask))
}

fn folder_of(key: &str) -> &str {
    key.split_inclusive('/').next().unwrap_or_default()
}

impl Renamer {
    pub(crate) fn new(seed: u64, console: &Console, may_split: bool) -> Self {
        let (console, choices) = (console.clone(), Choices::new(seed, "renamer"));
        Self { console, choices, values: BTreeSet::new(), names: 0, may_split }
    }

    async fn ask(&self, node: usize, ask: Ask) -> Result<Reply, String> {
        self.console.until("the renamer is served", || self.console.ask(node, in_bucket(ask.clone()))).await
    }

    /// Creates the bucket with inline, encrypted, multipart and large files.
    pub(crate) async fn set_up(&mut self, node: usize) -> Result<(), String> {
        self.console.ask(node, Ask::Bucket { name: BUCKET, days: DAYS_FAR, lock: false }).await?;
        for number in 0..FILES {
            let key = format!("first/{}/{number:02}.0000", number % 3);
            let size =
                [16, 1000, INLINE_BYTES_MAX + 1][number % 3] + if number == 2 { 140_000 } else { number };
            let value = match number % 6 == 5 {
                true => self.upload_parts(node, key, size).await?,
                false => {
                    let (value, bytes) = self.console.history.written(|all| all.draw(&key, size, &key));
                    let put =
                        RecoveryAsk::Put { key, bytes, is_locked: false, is_encrypted: number % 4 == 0 };
                    self.ask(node, Ask::Recovery(put)).await?;
                    value
                }
            };
            self.values.insert(value);
        }
        self.ask(node, Ask::Rename(RenameAsk::OpenFolders)).await.map(drop)
    }

    async fn upload_parts(&self, node: usize, key: String, size: usize) -> Result<ValueId, String> {
        let history = &self.console.history;
        let (value, parts) = history.written(|all| all.draw_parts(&key, &[size, 100], &key));
        let Reply::Upload(upload) = self.ask(node, Ask::Begin { key: key.clone() }).await? else {
            return Err("there is no upload".to_owned());
        };
        for (number, part) in (1..).zip(&parts) {
            self.ask(node, Ask::Part { key: key.clone(), upload, number, body: Sent::at_once(part.clone()) })
                .await?;
        }
        let parts = (1..).zip(parts.iter().map(|part| Md5::digest(part).into())).collect();
        let tag = history.written(|all| all.origin(value).tag);
        self.ask(node, Ask::Complete { key, upload, parts, tag }).await.map(|_| value)
    }

    /// Renames through these nodes for as long as `goes_on` says.
    pub(crate) async fn work(&mut self, nodes: &[usize], goes_on: impl Fn(Instant) -> bool) {
        loop {
            let pause = self.choices.millis(100..2000);
            if !goes_on(Instant::now() + pause) {
                return;
            }
            sleep(pause).await;
            let node = nodes[self.choices.below(nodes.len())];
            match self.list(node).await {
                Ok(listed) if listed.is_renaming => self.console.history.coverage.count(INTERRUPTED),
                Ok(listed) if !listed.files.is_empty() => {
                    let (key, _) = &listed.files[self.choices.below(listed.files.len())];
                    self.rename(node, key).await;
                }
                _ => {}
            }
        }
    }

    /// Renames a file or its folder.
    async fn rename(&mut self, node: usize, key: &str) {
        self.names += 1;
        let (name, ask) = match self.choices.below(3) {
            0 => {
                let to = format!("{}.{:04}", key.rsplit_once('.').map_or(key, |(stem, _)| stem), self.names);
                (OPERATIONS[0], RenameAsk::File { from: key.to_owned(), to })
            }
            kind => {
                let (from, to) = (folder_of(key).to_owned(), format!("folder{}/", self.names));
                (OPERATIONS[kind], RenameAsk::Folder { from, to, in_steps: OPERATIONS[kind] == IN_STEPS })
            }
        };
        let Some(node_client) = self.console.shared.node_client(node) else { return };
        let (at, history) =
            (At { client: "renamer", node, node_client: &node_client, limit: LIMIT }, &self.console.history);
        let begun = history.begin(at, name, &format!("{ask:?}"));
        let done: Result<_, NoAnswer> =
            history.ask(at, &begun, in_bucket(Ask::Rename(ask.clone())), Ok, &EXPECTED).await;
        if done.is_err() {
            return history.drop_it(&begun);
        }
        history.close(&begun, true, "done");
        let (RenameAsk::File { from, .. } | RenameAsk::Folder { from, .. }) = ask else { return };
        if let Ok(listed) = self.list(node).await
            && !self.may_split
            && listed.files.iter().any(|(key, _)| key.starts_with(&from))
        {
            history.wrong(format!("{from} was renamed, but the bucket has {listed:?}"));
        }
    }

    /// Lists the files, and checks that each has one name.
    async fn list(&self, node: usize) -> Result<Files, String> {
        let Reply::Files(listed) = self.console.ask(node, in_bucket(Ask::Rename(RenameAsk::List))).await?
        else {
            return Err("there is no listing".to_owned());
        };
        let history = &self.console.history;
        let mut values =
            Vec::from_iter(listed.files.iter().map(|(_, tag)| history.written(|all| all.value_of(*tag))));
        values.sort_unstable();
        let folders = BTreeSet::from_iter(listed.files.iter().map(|(key, _)| folder_of(key)));
        // A site that compares a bucket after its rebuild takes the pages one by one.
        if !self.may_split && !values.into_iter().eq(self.values.iter().copied().map(Some)) {
            history.wrong(format!("a file has no name or several: {listed:?}"));
        } else if !self.may_split && !listed.is_renaming && folders.len() > 1 {
            history.wrong(format!("a folder rename has stopped half-way: {listed:?}"));
        }
        Ok(listed)
    }

    /// Waits until no rename runs, and reads each file under its one name. Returns the names.
    pub(crate) async fn check(&self, node: usize) -> Result<Vec<String>, String> {
        let has_ended = || async {
            let listed = self.list(node).await?;
            if listed.is_renaming { Err("it is running".to_owned()) } else { Ok(listed.files) }
        };
        let files = self.console.until("the rename is complete", has_ended).await?;
        let (history, mut unread) = (&self.console.history, self.values.clone());
        for (key, tag) in &files {
            let value = history.written(|all| all.value_of(*tag)).filter(|value| unread.remove(value));
            let value = value.ok_or_else(|| format!("{key} is a second name of a file: {files:?}"))?;
            match self.ask(node, Ask::Get { key: key.clone(), version: None, range: 0..u64::MAX }).await? {
                Reply::Got(Some(got)) => {
                    history.written(|all| all.verify(value, &(0..u64::MAX), &got.bytes))?
                }
                other => return Err(format!("{key} is {other:?}")),
            }
        }
        match unread.is_empty() {
            true => Ok(files.into_iter().map(|(key, _)| key).collect()),
            false => Err(format!("{unread:?} have no name: {files:?}")),
        }
    }

    /// Checks the files and deletes them, so that the run can see that their shards go.
    pub(crate) async fn finish(self, node: usize) -> Result<(), String> {
        for key in self.check(node).await? {
            self.ask(node, Ask::Delete { key }).await?;
        }
        Ok(())
    }
}
