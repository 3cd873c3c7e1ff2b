//! Backups, rebuilds and disk snapshots of a site with one node.

use std::fs;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use mucura_consensus::StoreKind;
use mucura_member::{KeptFiles, NodeDir, SiteCopy};
use mucura_runtime::Runtime;
use serde_json::{Value, json};

use super::Site;
use crate::harness::{copy_files, files_below, wait_for};

impl Site {
    fn node_dir(&self) -> PathBuf {
        self.dir().join("node1")
    }

    fn new_dir(&self) -> PathBuf {
        tempfile::tempdir_in(self.dir()).unwrap().keep()
    }

    pub(crate) async fn set(&self, name: &str, value: u64) {
        self.admin("ChangeSetting", json!({ "name": name, "value": value.to_string() })).await;
    }

    /// The files on the drives that hold one shard each.
    pub(crate) fn paths_of_shards(&self) -> impl Iterator<Item = PathBuf> {
        let drives = self.settings[0].storage.drives.iter();
        let files = drives.flat_map(|drive| files_below(&drive.join("shards")));
        files.filter(|file| file.metadata().is_ok_and(|it| it.len() > 100_000) && !is_segment(file))
    }

    pub(crate) fn shard_files(&self) -> usize {
        self.paths_of_shards().count()
    }

    pub(crate) fn remove_shard_files(&self) {
        assert!(self.paths_of_shards().map(|file| fs::remove_file(file).unwrap()).count() > 0);
    }

    /// Overwrites the shards that contain the first of these bytes with zeros.
    pub(crate) fn destroy_shards(&self, bytes: &[u8]) {
        let drives = self.settings.iter().flat_map(|node| &node.storage.drives);
        let mut count = 0;
        for file in drives.flat_map(|drive| files_below(&drive.join("shards"))) {
            let stored = fs::read(&file).unwrap_or_default();
            if stored.windows(32).any(|window| window == &bytes[..32]) {
                fs::write(file, vec![0; stored.len()]).unwrap();
                count += 1;
            }
        }
        assert!(count > 0, "no shard has these bytes");
    }

    /// Returns the directory of a new metadata backup.
    pub(crate) async fn back_up(&self) -> PathBuf {
        let (dir, mut bytes, mut copy) = (self.new_dir(), Vec::new(), Value::Null);
        loop {
            let piece = self.admin("ReadMetadataCopy", json!({ "copy": copy, "offset": bytes.len() })).await;
            bytes.extend(BASE64_STANDARD.decode(piece["part"].as_str().unwrap()).unwrap());
            copy = piece["copy"].clone();
            if piece["copy_bytes"] == bytes.len() {
                fs::write(dir.join(copy.as_str().unwrap()), bytes).unwrap();
                return dir;
            }
        }
    }

    /// Replaces the metadata by that of a backup, and starts the node again.
    pub(crate) async fn rebuild(&mut self, backup: &Path) {
        self.stop_node(0).await;
        let (runtime, dir, old) = (Runtime::real(2), NodeDir::at(self.node_dir()), self.new_dir());
        let read = |file: &str| fs::read_to_string(dir.path().join(file)).unwrap();
        let kept = KeptFiles { authority: read("recovery.pem"), site_keys: read("site.key") };
        for name in fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().file_name()) {
            if !["drive1", "drive2", "mucura.toml", "root.key"].contains(&name.to_str().unwrap()) {
                fs::rename(dir.path().join(&name), old.join(name)).unwrap();
            }
        }
        let copy = SiteCopy::list(&runtime, backup.to_owned()).await.unwrap().remove(0).unwrap();
        let (own, engine) =
            (copy.nodes().values().next().unwrap().clone(), StoreKind::Redb { cache_bytes: 1 << 24 });
        let papers = Box::pin(copy.rebuild(&runtime, own, &dir, engine, &kept)).await.unwrap();
        papers.settle(&runtime, &dir, &[]).await.unwrap();
        self.start_with_drives().await;
    }

    async fn start_with_drives(&mut self) {
        self.start_node(0).await;
        let are_online = async || {
            let status = self.admin("GetStatus", json!({})).await;
            status["drives"].as_array().unwrap().iter().all(|drive| drive["state"] == "online")
        };
        wait_for("the drives are online", are_online).await;
    }

    /// Waits until the search of a rebuilt site has ended, and returns its findings as `KEY: OUTCOME CODE`.
    pub(crate) async fn findings(&self) -> Vec<String> {
        wait_for("the search has ended", async || self.hold().await["searching"] == false).await;
        let listed = self.admin("ListFindings", json!({})).await;
        let line = |finding: &Value| {
            let [key, outcome, code] =
                ["key", "outcome", "code"].map(|field| finding[field].as_str().unwrap());
            format!("{key}: {outcome} {code}")
        };
        listed["findings"].as_array().unwrap().iter().map(line).collect()
    }

    /// Has a rebuilt site search again, and waits until it has.
    pub(crate) async fn search_again(&self) {
        let searched = async || self.admin("GetMetadata", json!({})).await["rebuilt"]["searched_ms"].as_u64();
        let before = searched().await;
        self.admin("RunWork", json!({ "name": "find-shards" })).await;
        wait_for("the search has ended again", async || searched().await > before).await;
    }

    /// Returns the number of files that were skipped because they would get new readers.
    pub(crate) async fn undelete(&self, bucket: &str) -> u64 {
        let mut withheld = 0;
        let mut request = json!({ "bucket": bucket, "minutes": 60 });
        loop {
            let page = self.admin("Undelete", request.clone()).await;
            withheld += page["withheld"].as_u64().unwrap_or(0);
            request["place"] = page["place"].clone();
            if request["place"].is_null() {
                return withheld;
            }
        }
    }

    pub(crate) async fn hold(&self) -> Value {
        self.admin("GetHold", json!({})).await["hold"].clone()
    }

    pub(crate) async fn end_hold(&self) {
        self.admin("EndHold", json!({ "since_ms": self.hold().await["since_ms"] })).await;
    }

    /// Copies the node's directory with its drives while the node is stopped.
    pub(crate) async fn take_snapshot(&mut self) -> PathBuf {
        self.stop_node(0).await;
        let snapshot = self.new_dir();
        copy_files(&self.node_dir(), &snapshot);
        self.start_with_drives().await;
        snapshot
    }

    /// Copies the directory of the running node for `roll_back_metadata`. A restart would count as a change of the site.
    pub(crate) fn take_live_snapshot(&mut self) -> PathBuf {
        let (snapshot, node_dir) = (self.new_dir(), self.node_dir());
        for file in files_below(&node_dir) {
            let relative = file.strip_prefix(&node_dir).unwrap();
            // These change during the copy. The node rebuilds its state store from the log.
            if !["drive1", "drive2", "meta/state"].iter().any(|folder| relative.starts_with(folder)) {
                fs::create_dir_all(snapshot.join(relative).parent().unwrap()).unwrap();
                fs::copy(&file, snapshot.join(relative)).unwrap();
            }
        }
        ["drive1", "drive2"].iter().for_each(|drive| fs::create_dir(snapshot.join(drive)).unwrap());
        snapshot
    }

    /// Runs the node from a snapshot, which gets the state that the node had.
    pub(crate) async fn swap_with(&mut self, snapshot: &Path) {
        self.stop_node(0).await;
        let aside = self.new_dir();
        for (from, to) in [(&*self.node_dir(), &*aside), (snapshot, &self.node_dir()), (&aside, snapshot)] {
            fs::rename(from, to).unwrap();
        }
        self.start_with_drives().await;
    }

    /// Runs the node from the metadata of a snapshot, and its drives as they are now.
    pub(crate) async fn roll_back_metadata(&mut self, snapshot: &Path) {
        self.stop_node(0).await;
        for drive in ["drive1", "drive2"] {
            fs::remove_dir_all(snapshot.join(drive)).unwrap();
            fs::rename(self.node_dir().join(drive), snapshot.join(drive)).unwrap();
        }
        fs::rename(self.node_dir(), self.new_dir()).unwrap();
        fs::rename(snapshot, self.node_dir()).unwrap();
        self.start_with_drives().await;
    }
}

fn is_segment(file: &Path) -> bool {
    file.parent().is_some_and(|folder| folder.ends_with("segments"))
}
