//! Kills, stops, restarts and starves the processes of nodes.

use futures_util::future::try_join_all;

use super::{DRIVE_HANGS, Fault, Injection, Need, Radius};
use crate::deployment::Machine;
use crate::program::quoted;

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "kill",
        about: "The process of one node is killed, and started again later.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(kill_any(fault)),
    },
    Fault {
        name: "kill-leader",
        about: "The process of the leader is killed, and started again later.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(kill_leader(fault)),
    },
    Fault {
        name: "stop-leader",
        about: "The leader is shut down cleanly, and started again later.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(stop_leader(fault)),
    },
    Fault {
        name: "kill-majority",
        about: "All nodes but the leader are killed, and started again later.",
        radius: Radius::Site,
        needs: &[],
        inject: |fault| Box::pin(kill_majority(fault)),
    },
    Fault {
        name: "kill-site",
        about: "All processes of one site are killed, and started again later.",
        radius: Radius::Site,
        needs: &[],
        inject: |fault| Box::pin(kill_site(fault)),
    },
    Fault {
        name: "pause",
        about: "The process of one node is suspended, and later resumed.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(pause(fault)),
    },
    Fault {
        name: "restart-loop",
        about: "One node is killed and started four times, also while it starts.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(restart_loop(fault)),
    },
    Fault {
        name: "rolling-upgrade",
        about: "One node after another is shut down cleanly and started with the currently installed program.",
        radius: Radius::Node,
        needs: &[],
        inject: |fault| Box::pin(rolling_upgrade(fault)),
    },
    Fault {
        name: "cpu-squeeze",
        about: "One node gets 2 % of a core.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(cpu_squeeze(fault)),
    },
    Fault {
        name: "memory-squeeze",
        about: "One node gets hardly more memory than it uses, and is killed if it needs more.",
        radius: Radius::Node,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(memory_squeeze(fault)),
    },
];

const START: &str = "is_running || start_node";
pub(super) const NO_PROCESS: &str = "if is_running; then exit 1; fi";

async fn kill_any(fault: &Injection<'_>) -> anyhow::Result<()> {
    kill(fault, &[fault.hit_one()?]).await?;
    fault.hold().await;
    Ok(())
}

pub(super) async fn kill_leader(fault: &Injection<'_>) -> anyhow::Result<()> {
    kill(fault, &[fault.hit(fault.leader().await?)]).await?;
    fault.hold().await;
    Ok(())
}

async fn stop_leader(fault: &Injection<'_>) -> anyhow::Result<()> {
    stop(fault, fault.hit(fault.leader().await?)).await?;
    fault.hold().await;
    Ok(())
}

async fn kill_majority(fault: &Injection<'_>) -> anyhow::Result<()> {
    let (leader, mut others) = (fault.leader().await?, fault.hit_all());
    others.retain(|machine| machine.name != leader.name);
    kill(fault, &others).await?;
    fault.hold().await;
    Ok(())
}

async fn kill_site(fault: &Injection<'_>) -> anyhow::Result<()> {
    kill(fault, &fault.hit_all()).await?;
    fault.hold_apart().await;
    Ok(())
}

pub(super) async fn kill(fault: &Injection<'_>, machines: &[&Machine]) -> anyhow::Result<()> {
    try_join_all(machines.iter().map(|machine| fault.install(machine, "kill_node", START))).await?;
    for machine in machines {
        verify_gone(fault, machine).await;
    }
    Ok(())
}

pub(super) async fn stop(fault: &Injection<'_>, machine: &Machine) -> anyhow::Result<()> {
    fault.install(machine, "stop_node", START).await?;
    verify_gone(fault, machine).await;
    Ok(())
}

pub(super) async fn verify_gone(fault: &Injection<'_>, machine: &Machine) {
    let is_gone = async || {
        machine.run(NO_PROCESS).await?;
        anyhow::ensure!(
            fault.workload.ensure_answers(fault.site, machine).await.is_err(),
            "its S3 URL still responds"
        );
        Ok(())
    };
    fault.verify("the process is gone and its port is closed", is_gone).await;
}

async fn pause(fault: &Injection<'_>) -> anyhow::Result<()> {
    let machine = fault.hit_one()?;
    fault.install(machine, "is_running; kill -STOP $pid", "! is_running || kill -CONT $pid").await?;
    fault
        .verify_on(
            machine,
            "the kernel shows the process as stopped",
            "grep -q '^State:.T' /proc/$(node_pid)/status",
        )
        .await;
    fault.hold().await;
    Ok(())
}

async fn restart_loop(fault: &Injection<'_>) -> anyhow::Result<()> {
    let machine = fault.hit_one()?;
    for parts in [2, 100, 20, 4] {
        kill(fault, &[machine]).await?;
        fault.undo().await?;
        fault.hold_part(parts).await;
    }
    Ok(())
}

async fn rolling_upgrade(fault: &Injection<'_>) -> anyhow::Result<()> {
    for machine in fault.shuffled(fault.site.members()) {
        fault.wait_until_healthy().await?;
        if let Some(testbed) = &fault.deployment.testbed {
            machine.run(&format!(r#"ln -sf {} "$DIR/mucura""#, quoted(&testbed.programs.server))).await?;
        }
        stop(fault, fault.hit(machine)).await?;
        fault.hold_part(5).await;
        fault.undo().await?;
        fault.wait_until_healthy().await?;
        machine.is_hit.set(false);
    }
    Ok(())
}

async fn cpu_squeeze(fault: &Injection<'_>) -> anyhow::Result<()> {
    squeeze(fault, "limit_cpu 2", "cpu_limit_hits").await
}

async fn memory_squeeze(fault: &Injection<'_>) -> anyhow::Result<()> {
    // The kernel refuses a limit below what it can free, so the limit rises until it is taken.
    let limit = r#"kib=$(awk '/^RssAnon/ { print $2 }' /proc/$(node_pid)/status)
        until limit_memory $kib 2>/dev/null; do kib=$((kib + 1024)); done"#;
    squeeze(fault, limit, "memory_limit_hits").await
}

async fn squeeze(fault: &Injection<'_>, limit: &str, hits: &str) -> anyhow::Result<()> {
    let machine = fault.hit_one()?;
    let Ok(before) = machine.run(hits).await else {
        fault.doubt("This machine has no cgroups that the drill could use.");
        return Ok(());
    };
    fault.logs.expect(DRIVE_HANGS);
    fault.install(machine, limit, &format!("usual_limits; {START}")).await?;
    fault
        .verify_on(
            machine,
            "the kernel counts that the node runs into its limit",
            &format!("[ $({hits}) -gt {} ]", before.trim()),
        )
        .await;
    fault.hold().await;
    Ok(())
}
