//! Prints what the model counts for an object of real size. tests/speed/test_disk_model.py compares this with the
//! system calls of a real node.

use std::time::Duration;

use mucura_runtime::Disk;
use mucura_types::MIB;
use tokio::time::Instant;

use crate::node::drive_dir;
use crate::scale::checks::one_node;
use crate::scale::clients::{get, put};
use crate::scale::hardware::{Counts, Scale};
use crate::scale::site::{CALL_TIMEOUT, Plan, Site};

pub(crate) fn print() -> Result<(), String> {
    let plan = Plan { scale: Scale { bytes: 1.0, ..one_node().scale }, ..one_node() };
    let mut site = Site::new(plan)?;
    site.load(0)?;
    let bucket = site.bucket;
    let (write, read) = (
        async move |node: std::sync::Arc<mucura_member::Member>| {
            put(&node.store, bucket, "key".into(), 16 * MIB).await
        },
        async move |node: std::sync::Arc<mucura_member::Member>| get(&node.store, bucket, "key".into()).await,
    );
    let scrub = |site: &mut Site| {
        site.call(0, async |node| node.store.run_work("scrub", Instant::now() + CALL_TIMEOUT).await.map(drop))
    };
    site.call(0, write)?;
    print_counts(&mut site, "put")?;
    site.call(0, read)?;
    print_counts(&mut site, "get")?;
    scrub(&mut site)?;
    print_counts(&mut site, "scrub")?;
    site.remove_shard_file(|name| name.ends_with(".0"))?;
    scrub(&mut site)?;
    print_counts(&mut site, "scrub and repair")
}

fn print_counts(site: &mut Site, what: &str) -> Result<(), String> {
    site.pass(Duration::from_secs(10))?;
    let counts = site.take_counts();
    let sum = |of: fn(&Counts) -> u64| counts.iter().map(of).sum::<u64>();
    let (opens, reads) = (sum(|counts| counts.opens), sum(|counts| counts.reads));
    let syncs = sum(|counts| counts.file_syncs + counts.directory_syncs);
    println!(r#"{{"what": "{what}", "opens": {opens}, "reads": {reads}, "syncs": {syncs}}}"#);
    Ok(())
}

impl Site {
    /// Deletes a shard file of the first node behind its back, and returns the path.
    pub(crate) fn remove_shard_file(
        &self,
        is_meant: impl Fn(&str) -> bool,
    ) -> Result<std::path::PathBuf, String> {
        let disk = &self.machines[0].disk;
        let leaves = (0..self.plan.drives_per_node).flat_map(|drive| {
            (0..=u8::MAX).map(move |leaf| drive_dir(drive).join(format!("shards/{leaf:02x}")))
        });
        let mut files = leaves.flat_map(|leaf| {
            let names = disk.list(&leaf).unwrap().into_iter().filter(|entry| is_meant(&entry.name));
            names.map(|entry| leaf.join(entry.name)).collect::<Vec<_>>()
        });
        let path = files.next().ok_or("there is no such shard file")?;
        disk.remove_file(&path).map(|()| path).map_err(|error| error.to_string())
    }
}
