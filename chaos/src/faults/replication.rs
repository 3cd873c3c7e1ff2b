//! Brings two sites into the states in which replication can go wrong, and which clients would reach by chance only in hours.

use anyhow::{Context as _, ensure};
use futures_util::future::{join_all, try_join_all};

use super::{Fault, Injection, Need, Radius, clock, network, process, rot};
use crate::request::{Bucket, Phase, Request, Verb};
use crate::testbed::stored::Stored;
use crate::testbed::{PATIENCE, insist, pause_work, shards};
use crate::timing::{wait_until, wall_time};
use crate::workload::{Client, SHARDED_BYTES};

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "cut-and-conflicts",
        about: "The sites are partitioned. One site deletes objects that the other site overwrites or puts \
                under a legal hold.",
        radius: Radius::Line,
        needs: &[Need::TwoSites, Need::Testbed],
        inject: |fault| Box::pin(cut_and_conflicts(fault)),
    },
    Fault {
        name: "cut-in-backlog",
        about: "The sites are partitioned while one site has the metadata of new objects but not yet their data.",
        radius: Radius::Line,
        needs: &[Need::TwoSites, Need::Testbed],
        inject: |fault| Box::pin(cut_in_backlog(fault)),
    },
    Fault {
        name: "kill-in-catch-up",
        about: "The sites are partitioned and reconnected. A leader is killed as soon as its site begins to catch up.",
        radius: Radius::Line,
        needs: &[Need::TwoSites, Need::Testbed],
        inject: |fault| Box::pin(kill_in_catch_up(fault)),
    },
    Fault {
        name: "new-users",
        about: "One site creates many users, which the other site must receive before it accepts any newer object.",
        radius: Radius::Line,
        needs: &[Need::TwoSites, Need::Testbed],
        inject: |fault| Box::pin(new_users(fault)),
    },
    Fault {
        name: "wrong-bytes",
        about: "One site sends corrupt data that matches its own checksums, as it would with faulty memory.",
        radius: Radius::Drive,
        needs: &[Need::TwoSites, Need::Testbed],
        inject: |fault| Box::pin(wrong_bytes(fault)),
    },
    Fault {
        name: "site-clock-behind",
        about: "All clocks of one site are 90 s behind while it overwrites objects of the other site.",
        radius: Radius::Site,
        needs: &[Need::TwoSites, Need::FakeClocks],
        inject: |fault| Box::pin(site_clock_behind(fault)),
    },
];

const PLAIN: Bucket = Bucket { site: None, is_versioned: false };
const VERSIONED: Bucket = Bucket { site: None, is_versioned: true };
/// The background work by which a site gets the bytes of another.
const FETCHING: &str = "site-bytes";
const WRONG_BYTES: &str = "another site sent data that does not match its MD5";
const USERS: u32 = 30;
/// Parity stands in for a shard that is slow, so one forged shard alone might never be sent.
const FORGED_OBJECTS: usize = 4;
/// Beyond a minute, a site sets its time back, and does not merely let it stand still.
const BEHIND_S: u16 = 90;

async fn cut_and_conflicts(fault: &Injection<'_>) -> anyhow::Result<()> {
    let shared = async |bucket| {
        let (here, there) = clients(fault, bucket);
        let stored = store(fault, here).await?;
        wait_for_arrival(there, &stored).await.map(|()| stored)
    };
    let (plain, versioned, held) = tokio::try_join!(shared(PLAIN), shared(VERSIONED), shared(VERSIONED))?;
    network::cut_sites(fault).await?;
    let conflict = async |object: &Request| {
        let (here, there) = clients(fault, object.bucket);
        ensure_done(here.put(&object.key, SHARDED_BYTES).await)?;
        ensure_done(there.delete(&object.key).await)
    };
    let hold_and_delete = async || {
        let (here, there) = clients(fault, VERSIONED);
        let listed = here.list(Verb::ListVersions, &held.key, 1).await;
        let version = listed.entries(&held.key).first().context("the version is not listed")?;
        ensure_done(here.hold(version).await)?;
        ensure_done(there.delete_version(version).await)
    };
    let sign = "one site has deleted objects that the other has overwritten";
    tokio::join!(
        fault.hold_apart(),
        fault.verify(sign, async || conflict(&plain).await),
        fault.verify(sign, async || conflict(&versioned).await),
        fault.verify(
            "one site has deleted objects that the other has put under a legal hold",
            hold_and_delete
        ),
    );
    Ok(())
}

async fn cut_in_backlog(fault: &Injection<'_>) -> anyhow::Result<()> {
    let other = fault.other_site()?;
    pause_work(other, FETCHING).await?;
    fault.workload.extend_archive(fault.site_number(), PLAIN).await;
    let lacks_bytes = async || {
        let buckets = other.shared_buckets(&fault.workload.prefix).await?;
        buckets.into_iter().find(|shared| shared.missing > 0).context("no data is missing")
    };
    fault
        .verify(&format!("{} has the metadata of objects but not their data", other.name), lacks_bytes)
        .await;
    // Meanwhile the other site says how far it has come, and a false claim would show in the probes.
    fault.hold_part(2).await;
    network::cut_sites(fault).await?;
    fault.hold_apart().await;
    insist(other, &format!("work resume {FETCHING}")).await
}

async fn kill_in_catch_up(fault: &Injection<'_>) -> anyhow::Result<()> {
    let (here, there) = clients(fault, PLAIN);
    network::cut_sites(fault).await?;
    let first = store(fault, there).await?;
    fault.hold_apart().await;
    fault.undo().await?;
    wait_for_arrival(here, &first).await?;
    process::kill_leader(fault).await
}

async fn new_users(fault: &Injection<'_>) -> anyhow::Result<()> {
    let ((here, _), other) = (clients(fault, PLAIN), fault.other_site()?);
    let create = async || {
        let name = format!("user{}", fault.workload.next_id());
        fault.site.command(&format!("user create {name}")).await.map(|()| name)
    };
    let mut newest = String::new();
    for _ in 0..USERS {
        newest = wait_until("a user is created", PATIENCE, create).await?;
        store(fault, here).await?;
        fault.hold_part(2 * USERS).await;
    }
    let is_known = async || {
        let answer: serde_json::Value = other.query("user list").await?;
        ensure!(
            answer["users"].as_array().into_iter().flatten().any(|user| user["name"] == *newest),
            "it lacks {newest}"
        );
        Ok(())
    };
    fault.verify(&format!("{} lists the new users", other.name), is_known).await;
    Ok(())
}

/// No client reads the objects meanwhile, as no site promises to notice this on a GET. The other site must not keep these bytes.
async fn wrong_bytes(fault: &Injection<'_>) -> anyhow::Result<()> {
    let ((here, _), other) = (clients(fault, PLAIN), fault.other_site()?);
    fault.logs.expect(&[WRONG_BYTES]);
    fault.logs.expect(rot::SHARDS_DAMAGED);
    pause_work(other, FETCHING).await?;
    let stored = try_join_all((0..FORGED_OBJECTS).map(|_| store(fault, here))).await?;
    let keys: Vec<&str> = stored.iter().map(|object| object.key.as_str()).collect();
    // Repair must be done with the objects, or it would carry a wrong byte into another shard.
    let are_complete = async || shards::ensure_complete(fault.site, |key| keys.contains(&key));
    wait_until("the objects have all of their shards", PATIENCE, are_complete).await?;
    fault.wait_until_healthy().await?;
    let mut originals = Vec::new();
    // A node reads its own parity in place of the first data shards, so the last one is forged. The others must stay
    // intact: a node that has read a forged shard takes the restored one for corrupt, and rebuilds it.
    for (_, shard) in shards::of_site(fault.site)
        .filter(|(_, shard)| shard.position + 1 == shard.data_shards && keys.contains(&&*shard.key))
    {
        let right = shard.stored.read().context("read a shard")?;
        overwrite(&shard.stored, &shards::forged(&right).context("a shard has an unknown format")?)?;
        originals.push((shard.stored, right));
    }

    insist(other, &format!("work resume {FETCHING}")).await?;
    let search = format!("node_log | grep -F '{WRONG_BYTES}' | grep -qwE '{}'", keys.join("|"));
    let is_logged = async || {
        let found = join_all(other.members().iter().map(|machine| machine.run(&search))).await;
        found.into_iter().flatten().next().context("none of its nodes has logged it")
    };
    fault.verify(&format!("{} logs that it received corrupt data", other.name), is_logged).await;
    fault.end();
    originals.iter().try_for_each(|(stored, right)| overwrite(stored, right))
}

async fn site_clock_behind(fault: &Injection<'_>) -> anyhow::Result<()> {
    // The nodes disagree on the time until each has read its new clock.
    try_join_all(fault.hit_all().iter().map(|machine| clock::shift(fault, machine, -i32::from(BEHIND_S))))
        .await?;
    let is_behind = async || {
        let true_ms = wall_time().duration_since(std::time::UNIX_EPOCH)?.as_millis();
        let answer: serde_json::Value = fault.site.query("clock").await?;
        let behind_ms = true_ms.saturating_sub(answer["now_ms"].as_u64().context("it has no time")?.into());
        ensure!(behind_ms > u128::from(BEHIND_S) * 500, "it is {behind_ms} ms behind");
        Ok(())
    };
    fault.verify("the time of the site is behind", is_behind).await;
    fault.hold().await;
    let (here, there) = clients(fault, VERSIONED);
    let older = store(fault, there).await?;
    wait_for_arrival(here, &older).await?;
    let replace = async || ensure_done(here.put(&older.key, SHARDED_BYTES).await);
    fault.verify("the site has overwritten an object that is dated in its future", replace).await;
    fault.end();
    Ok(())
}

/// A client at the site of the fault, and one at the other.
fn clients<'a>(fault: &Injection<'a>, bucket: Bucket) -> (Client<'a>, Client<'a>) {
    let at = |site| fault.workload.client(site, bucket, Phase::Fill);
    (at(fault.site_number()), at(1 - fault.site_number()))
}

/// Stores an object under a key that no other client uses.
async fn store(fault: &Injection<'_>, client: Client<'_>) -> anyhow::Result<Request> {
    let folder = fault.record.borrow().name.clone();
    let put = async || {
        ensure_done(client.put(&format!("{folder}/{}", fault.workload.next_id()), SHARDED_BYTES).await)
    };
    Ok(wait_until("an object is stored", PATIENCE, put).await?)
}

async fn wait_for_arrival(client: Client<'_>, write: &Request) -> anyhow::Result<()> {
    let is_there =
        async || client.head(&write.key).await.saw(write).then_some(()).context("it is not a voter");
    Ok(wait_until(&format!("the other site shows {}", write.key), PATIENCE, is_there).await?)
}

fn ensure_done(request: Request) -> anyhow::Result<Request> {
    ensure!(request.is_done(), "{}: {}", request.verb.name(), request.error.unwrap_or_default());
    Ok(request)
}

/// The file is synced, as a later power cut would otherwise bring the forged shard back.
fn overwrite(shard: &Stored, bytes: &[u8]) -> anyhow::Result<()> {
    shard.write(bytes).with_context(|| format!("change {shard}"))
}
