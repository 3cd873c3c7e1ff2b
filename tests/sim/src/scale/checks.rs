//! Tests that count the operations of small sites on spinning disks.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::try_join_all;
use mucura_metadata::chunks_from;
use mucura_runtime::Disk;
use tokio::time::Instant;

use crate::node::drive_dir;
use crate::scale::clients::{Operation, get, put, put_at};
use crate::scale::hardware::Scale;
use crate::scale::loader::key;
use crate::scale::measure::Loss;
use crate::scale::pieces;
use crate::scale::site::{CALL_TIMEOUT, Plan, Site};
use crate::scale::table::USUAL_SHARDS;

/// Whether a check has passed, and what it has measured.
type Verdict = Result<(bool, String), String>;
type Check = fn() -> Verdict;

const CHECKS: [(&str, Check); 14] = [
    ("slow-uploads", slow_uploads_are_not_cut_into_small_chunks),
    ("one-sync", a_shard_costs_one_sync),
    ("one-piece", a_shard_lies_in_one_piece),
    ("large-reads", a_download_reads_several_stripes_with_one_seek),
    ("idle", an_idle_site_does_not_scan_its_chunks),
    ("idle-packets", idle_nodes_exchange_few_packets),
    ("repair-during-audit", repair_does_not_wait_for_an_audit),
    ("power-cut", a_power_cut_opens_no_old_shards_and_drives_are_listed_concurrently),
    ("scrub", all_drives_are_scrubbed_concurrently),
    ("rebuild", a_rebuild_keeps_the_busiest_disk_busy),
    ("drain", a_drain_is_faster_than_the_drained_disk),
    ("stalled-target", a_stalled_target_stops_no_other),
    ("overload", overload_does_not_look_like_failure),
    ("garbage", garbage_collection_grows_with_the_drives),
];

pub(crate) fn run(wanted: &[&str]) -> Result<(), String> {
    let (mut passed, mut failed) = (0, 0);
    for (name, check) in CHECKS.iter().filter(|(name, _)| wanted.is_empty() || wanted.contains(name)) {
        let (has_passed, measured) = check().unwrap_or_else(|error| (false, error));
        println!("{name}: {}: {measured}", if has_passed { "passed" } else { "FAILED" });
        *if has_passed { &mut passed } else { &mut failed } += 1;
    }
    println!("test result: {passed} passed; {failed} failed");
    match (passed, failed) {
        (0, 0) => Err(format!("the checks are: {}", CHECKS.map(|(name, _)| name).join(", "))),
        (_, 0) => Ok(()),
        _ => Err("replay one with: tests/run sim --scale check NAME".to_owned()),
    }
}

pub(crate) fn one_node() -> Plan {
    let (tick, session_life) = (Duration::from_millis(2), Duration::from_secs(3600));
    Plan { nodes: 1, drives_per_node: 12, tick, session_life, scale: USUAL_SHARDS }
}

fn loaded(plan: Plan, objects: u64) -> Result<Site, String> {
    let mut site = Site::new(plan)?;
    site.load(objects).map(|()| site)
}

fn slow_uploads_are_not_cut_into_small_chunks() -> Verdict {
    const UPLOADS: u32 = 500;
    let scale = Scale { bytes: 1.0, discards_shards: true, ..USUAL_SHARDS };
    let mut site = loaded(Plan { scale, ..one_node() }, 0)?;
    let bucket = site.bucket;
    site.call(0, async move |node| {
        let rate = |number| 0.3e6 + 9.7e6 * f64::from(number * 37 % UPLOADS) / f64::from(UPLOADS);
        let uploads = (0..UPLOADS).map(|number| {
            let store = node.store.clone();
            tokio::spawn(
                async move { put_at(&store, bucket, key(number.into()), 8 << 20, rate(number)).await },
            )
        });
        try_join_all(uploads).await.unwrap().into_iter().collect::<Result<(), _>>()
    })?;
    let chunks = site.read(|view| chunks_from(view, None, usize::MAX))?.len();
    Ok((chunks <= 550, format!("{UPLOADS} parts of 8 MiB at 0.3 to 10 MB/s made {chunks} chunks")))
}

fn a_shard_costs_one_sync() -> Verdict {
    let mut site = loaded(Plan { scale: Scale { bytes: 1.0, ..USUAL_SHARDS }, ..one_node() }, 0)?;
    let bucket = site.bucket;
    site.call(0, async move |node| put(&node.store, bucket, "part".into(), 8 << 20).await)?;
    let syncs: u64 = site.take_counts().iter().map(|counts| counts.file_syncs).sum();
    Ok((syncs == 11, format!("{syncs} syncs of files for 11 shards")))
}

fn a_shard_lies_in_one_piece() -> Verdict {
    let ((pieces, read_s), (scattered, scattered_s)) = (pieces::measure(true)?, pieces::measure(false)?);
    Ok((
        pieces == 1.0 && scattered_s > 1.3 * read_s,
        format!(
            "{pieces} piece, read in {read_s:.2} s; without preallocation {scattered:.1}, in {scattered_s:.2} s"
        ),
    ))
}

fn a_download_reads_several_stripes_with_one_seek() -> Verdict {
    let mut site = loaded(Plan { scale: Scale { bytes: 1.0, ..USUAL_SHARDS }, ..one_node() }, 0)?;
    let bucket = site.bucket;
    let mut reads = |mebibytes: usize| {
        site.call(0, async move |node| put(&node.store, bucket, "key".into(), mebibytes << 20).await)?;
        site.take_counts();
        site.call(0, async move |node| get(&node.store, bucket, "key".into()).await)?;
        Ok::<u64, String>(site.take_counts().iter().map(|counts| counts.reads).sum())
    };
    let (one, eight) = (reads(8)?, reads(64)?);
    Ok((eight <= 2 * one, format!("{one} reads for one stripe, {eight} for eight")))
}

fn idle_nodes_exchange_few_packets() -> Verdict {
    let mut site = loaded(Plan { nodes: 7, drives_per_node: 2, ..one_node() }, 20)?;
    site.saturate(Operation::Get, 1, Duration::from_secs(2))?;
    site.pass(Duration::from_secs(65))?;
    let sent = |site: &mut Site| {
        site.call(6, async |node| {
            Ok::<Vec<_>, String>(node.store.peers().iter().map(|peer| peer.sent).collect())
        })
    };
    let before = sent(&mut site)?;
    site.pass(Duration::from_secs(20))?;
    let rates = sent(&mut site)?
        .into_iter()
        .zip(before)
        .map(|(now, before)| now.saturating_sub(before) as f64 / 20.0);
    // The least is between the two nodes that do not vote, as are most pairs of a large site.
    let least = rates.fold(f64::INFINITY, f64::min);
    Ok(((1.0..4.5).contains(&least), format!("{least:.1} packets a second to each further node")))
}

fn an_idle_site_does_not_scan_its_chunks() -> Verdict {
    let plan = Plan { tick: Duration::from_millis(50), session_life: Duration::from_secs(300), ..one_node() };
    let records_read = |objects| {
        let mut site = loaded(plan, objects)?;
        let before = site.hardware[0].records_read.load(Ordering::Relaxed);
        for _ in 0..25 {
            site.call(0, async |node| node.store.status().await)?;
            site.pass(Duration::from_secs(60))?;
        }
        Ok::<_, String>(site.hardware[0].records_read.load(Ordering::Relaxed) - before)
    };
    let (few, many) = (records_read(800)?, records_read(3200)?);
    Ok((
        many < few + 2400,
        format!("in 25 minutes, {few} records were read with 800 chunks, and {many} with 3200"),
    ))
}

fn repair_does_not_wait_for_an_audit() -> Verdict {
    let mut site = loaded(one_node(), 3000)?;
    site.charge(Scale { entries: 2000.0, ..USUAL_SHARDS });
    site.call(0, async |node| node.store.run_work("repair", Instant::now() + CALL_TIMEOUT).await)?;
    site.pass(Duration::from_secs(1))?;
    let (path, bucket, since) =
        (site.remove_shard_file(|name| name.ends_with("-1-0.0"))?, site.bucket, site.now());
    site.call(0, async move |node| get(&node.store, bucket, key(0)).await)?;
    site.until("the shard is rebuilt", |site| Ok(site.machines[0].disk.exists(&path).unwrap()))?;
    let time = site.now() - since;
    Ok((time < Duration::from_secs(10), format!("the shard was rebuilt after {time:.1?}")))
}

fn a_power_cut_opens_no_old_shards_and_drives_are_listed_concurrently() -> Verdict {
    let mut site = loaded(one_node(), 600)?;
    let measured = site.recover_from_power_cut(300.0)?;
    let has_passed = measured.opens < 60 && measured.time < 3 * measured.busiest_disk;
    Ok((has_passed, format!("opened {} of 6600 shards; {measured:.1?}", measured.opens)))
}

fn all_drives_are_scrubbed_concurrently() -> Verdict {
    let measured = loaded(one_node(), 300)?.scrub(Duration::from_secs(5))?;
    // One disk verifies about 27 shards a second.
    Ok((measured.per_second() > 250.0, format!("{:.0} shards a second", measured.per_second())))
}

fn four_nodes() -> Plan {
    Plan { nodes: 4, drives_per_node: 12, ..one_node() }
}

fn a_rebuild_keeps_the_busiest_disk_busy() -> Verdict {
    let mut site = loaded(four_nodes(), 4000)?;
    let drives = site.lose(Loss::DeadDisk)?;
    let measured = site.empty(&drives)?;

    // Each shard needs 8 sources and its new file.
    let has_passed = measured.time < 2 * measured.busiest_disk && measured.opens * 10 <= measured.units * 92;
    Ok((has_passed, format!("{measured:.1?}")))
}

fn a_drain_is_faster_than_the_drained_disk() -> Verdict {
    let mut site = loaded(four_nodes(), 4000)?;
    let drained = site.drives_of(0, 1)?;
    let drives = drained.clone();
    site.call(0, async move |node| node.store.empty_drives(&drives, true).await)?;
    let rate = site.empty(&drained)?.per_second();
    // One disk reads and removes about 30 shards a second.
    Ok((rate > 60.0, format!("{rate:.0} shards a second")))
}

fn a_stalled_target_stops_no_other() -> Verdict {
    let mut site = loaded(Plan { drives_per_node: 14, ..one_node() }, 6000)?;
    site.charge(Scale { bytes: 1.0, ..USUAL_SHARDS });
    let drained = site.drives_of(0, 1)?;
    let (before, drives) = (site.shards_on(&drained)?, drained.clone());
    site.hardware[0].stall(drive_dir(1), Duration::MAX / 2);
    site.call(0, async move |node| node.store.empty_drives(&drives, true).await)?;
    site.pass(Duration::from_secs(240))?;
    let left = site.shards_on(&drained)?;
    Ok((left < before / 5, format!("{left} of {before} shards are left on the drained drive")))
}

fn overload_does_not_look_like_failure() -> Verdict {
    let mut site = loaded(one_node(), 2000)?;
    let usual = site.saturate(Operation::Get, 8, Duration::from_secs(10))?;
    site.pass(Duration::from_secs(5))?;
    let clients = site.start_clients(Operation::Get, 100, Duration::ZERO)?;
    let mut unreachable = 0;
    for _ in 0..40 {
        site.pass(Duration::from_secs(1))?;
        let status = site.call(0, async |node| node.store.status().await)?;
        let is_hung =
            |drive: &&mucura_store::DriveStatus| drive.details.is_none_or(|details| details.is_hung);
        unreachable += status.drives.iter().filter(is_hung).count();
    }
    let (done, failed) = (clients.done.load(Ordering::Relaxed), clients.failed.load(Ordering::Relaxed));
    let (usual, overloaded) = (usual.per_second(), done as f64 / 40.0);
    Ok((
        unreachable == 0 && failed == 0 && overloaded > 0.85 * usual,
        format!(
            "{usual:.0} GETs a second with 8 clients, {overloaded:.0} with 100; {failed} failed; a drive seemed \
             unreachable {unreachable} times"
        ),
    ))
}

fn garbage_collection_grows_with_the_drives() -> Verdict {
    let rate = |drives_per_node, objects| {
        Ok::<_, String>(
            loaded(Plan { drives_per_node, ..one_node() }, objects)?
                .collect_garbage(0..objects)?
                .per_second(),
        )
    };
    let (few, many) = (rate(12, 1000)?, rate(120, 8000)?);
    Ok((many > 5.0 * few, format!("{few:.0} objects a second with 12 drives, {many:.0} with 120")))
}
