//! Moves the buckets and accounts of a site to the other one while users work, and ends with two sites again.

use anyhow::ensure;
use futures_util::future::try_join_all;

use super::{Fault, Injection, Need, Radius, cluster, process, rebuild};
use crate::deployment::Site;
use crate::testbed::{PATIENCE, insist, pause_work};
use crate::timing::wait_until;
use crate::workload::{Restriction, Team};

const NEEDS: &[Need] = &[Need::TwoSites, Need::Testbed, Need::Console];

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "takeover",
        about: "A site goes down, and the other site takes over its buckets and accounts. The first site \
                returns, and gets them back by a failback.",
        radius: Radius::Site,
        needs: NEEDS,
        inject: |fault| Box::pin(with_team(fault, takeover)),
    },
    Fault {
        name: "switchover",
        about: "A site moves its buckets and accounts to the other one, and is killed at once. It returns, \
                and gets them back by a failback.",
        radius: Radius::Site,
        needs: NEEDS,
        inject: |fault| Box::pin(with_team(fault, switchover)),
    },
    Fault {
        name: "site-destroyed",
        about: "A site is destroyed before its last uploads are replicated. The other site declares it lost, \
                and replicates everything to a new site.",
        radius: Radius::Site,
        needs: NEEDS,
        inject: |fault| Box::pin(with_team(fault, site_destroyed)),
    },
];

/// The job by which a site gets the changes of another.
const FOLLOWING: &str = "sites";
/// An upload of this many seconds before replication stopped may not have arrived either.
const LAG_S: f64 = 5.0;
const NEW_SITE: &[&str] = &["the metadata has one copy", "new data has no redundancy"];

/// How a failover has ended.
struct Ending {
    /// The site that is the home of the users' buckets.
    home: usize,
    /// The time in which acknowledged uploads may have been lost.
    unreplicated_s: Option<(f64, f64)>,
}

async fn with_team(
    fault: &Injection<'_>,
    failover: impl AsyncFn(&Injection<'_>, &Team<'_>) -> anyhow::Result<Ending>,
) -> anyhow::Result<()> {
    move_home(fault, fault.other_site()?, fault.site).await?;
    let team = Box::pin(Team::create(fault.workload, fault.site_number())).await?;
    fault.record.borrow_mut().began_s = fault.workload.clock.now_s();
    let Ending { home, unreplicated_s } = tokio::select! {
        ending = Box::pin(failover(fault, &team)) => ending?,
        () = Box::pin(team.work()) => anyhow::bail!("the users have stopped working"),
    };
    let impact = Box::pin(team.conclude(home, unreplicated_s)).await;
    fault.record.borrow_mut().users = Some(impact);
    Ok(())
}

async fn takeover(fault: &Injection<'_>, team: &Team<'_>) -> anyhow::Result<Ending> {
    process::kill(fault, &fault.hit_all()).await?;
    insist(fault.other_site()?, &format!("site takeover --yes {}", fault.site.name)).await?;
    fail_back_later(fault, team).await
}

async fn switchover(fault: &Injection<'_>, team: &Team<'_>) -> anyhow::Result<Ending> {
    let machines = fault.hit_all();
    insist(fault.site, &format!("site switchover --yes --to {}", fault.other_site()?.name)).await?;
    process::kill(fault, &machines).await?;
    fail_back_later(fault, team).await
}

async fn fail_back_later(fault: &Injection<'_>, team: &Team<'_>) -> anyhow::Result<Ending> {
    let (away, other) = (fault.site, fault.other_site()?);
    verify_new_home(fault, team).await?;
    fault.hold_apart().await;
    fault.undo().await?;
    let has_learned = async || ensure_home(fault, away, other).await;
    wait_until("the returning site knows the new home site", PATIENCE, has_learned).await?;
    insist(other, &format!("site failback --yes --to {}", away.name)).await?;
    let is_back = async || ensure_home(fault, away, away).await;
    fault.verify(&format!("the failback has returned the buckets to {}", away.name), is_back).await;
    Ok(Ending { home: fault.site_number(), unreplicated_s: None })
}

async fn site_destroyed(fault: &Injection<'_>, team: &Team<'_>) -> anyhow::Result<Ending> {
    let (workload, number, lost, survivor) =
        (fault.workload, fault.site_number(), fault.site, fault.other_site()?);
    // The checks of the other clients allow no loss, so only the users write until the end.
    workload.restrict(number, Restriction::Paused).await;
    rebuild::wait_until_replicated(fault).await?;
    let stopped_s = workload.clock.now_s();
    pause_work(survivor, FOLLOWING).await?;
    fault.hold_part(5).await;
    try_join_all(fault.hit_all().into_iter().map(|machine| cluster::destroy(fault, machine))).await?;
    let unreplicated_s = Some((stopped_s - LAG_S, workload.clock.now_s()));
    workload.forget_buckets_of(number);
    insist(survivor, &format!("work resume {FOLLOWING}")).await?;
    let replicated = survivor.shared_buckets("").await?;
    insist(survivor, &format!("site lost --yes {}", lost.name)).await?;
    verify_new_home(fault, team).await?;
    fault.hold_part(1).await;

    team.avoid(number);
    fault.logs.expect(NEW_SITE);
    fault.logs.expect(cluster::JOINED);
    fault.testbed()?.replace_site(lost, survivor).await?;
    for shared in replicated {
        insist(survivor, &format!("bucket replicate {} --to {}", shared.bucket, lost.name)).await?;
    }
    workload.create_buckets_if(|bucket| bucket.site == Some(number)).await?;
    fault.end();
    let has_caught_up = async || workload.ensure_replicated(5).await;
    wait_until("the new site has all buckets", fault.patience, has_caught_up).await?;
    team.announce_new_site(1 - number).await?;
    workload.relax(None);
    Ok(Ending { home: 1 - number, unreplicated_s })
}

async fn verify_new_home(fault: &Injection<'_>, team: &Team<'_>) -> anyhow::Result<()> {
    let other = fault.other_site()?;
    let is_home = async || ensure_home(fault, other, other).await;
    fault.verify(&format!("{} is the home site of the buckets", other.name), is_home).await;
    team.remove_member(other).await
}

async fn move_home(fault: &Injection<'_>, from: &Site, to: &Site) -> anyhow::Result<()> {
    let has_moved = async || {
        for shared in
            from.shared_buckets(&fault.workload.prefix).await?.iter().filter(|shared| shared.home != to.name)
        {
            from.command(&format!("bucket home {} --to {}", shared.bucket, to.name)).await?;
        }
        ensure_home(fault, to, to).await
    };
    Ok(wait_until(&format!("{} is the home site of the buckets", to.name), PATIENCE, has_moved).await?)
}

async fn ensure_home(fault: &Injection<'_>, witness: &Site, home: &Site) -> anyhow::Result<()> {
    for shared in witness.shared_buckets(&fault.workload.prefix).await? {
        ensure!(shared.home == home.name, "{} reports {} as the home site", witness.name, shared.home);
    }
    Ok(())
}
