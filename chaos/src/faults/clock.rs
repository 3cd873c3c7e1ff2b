//! Gives nodes a wrong wall clock, by libfaketime.

use rand::RngExt as _;

use super::{Fault, Injection, Need, Radius};
use crate::deployment::Machine;

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "clock-jump",
        about: "The clock of the leader jumps by a year, forwards or backwards.",
        radius: Radius::Node,
        needs: &[Need::FakeClocks],
        inject: |fault| Box::pin(jump(fault)),
    },
    Fault {
        name: "clock-skew",
        about: "The clock of one node is 4 s ahead, and that of another 4 s behind.",
        radius: Radius::Node,
        needs: &[Need::FakeClocks],
        inject: |fault| Box::pin(skew(fault)),
    },
    Fault {
        name: "clock-drift",
        about: "The clock of one node gains 30 s, step by step.",
        radius: Radius::Node,
        needs: &[Need::FakeClocks],
        inject: |fault| Box::pin(drift(fault)),
    },
];

const YEAR_S: i32 = 365 * 86_400;
const DRIFT_S: u16 = 30;
const TOLERANCE_MS: u64 = 1500;
/// A node whose date is far off takes all certificates of the other site for invalid.
const CLOCK_WRONG: &[&str] =
    &["the clock of this node", "the clocks of the nodes differ", "certificate not accepted"];

async fn jump(fault: &Injection<'_>) -> anyhow::Result<()> {
    let machine = fault.hit(fault.leader().await?);
    let ahead_s = if fault.random.borrow_mut().random() { YEAR_S } else { -YEAR_S };
    shift(fault, machine, ahead_s).await?;
    verify(fault, machine, ahead_s).await;
    // Lifecycle rules run once an hour, which a drill does not wait for. The node that is hit may refuse the call.
    fault.site.command("work run lifecycle").await.ok();
    fault.hold().await;
    Ok(())
}

async fn skew(fault: &Injection<'_>) -> anyhow::Result<()> {
    for (machine, ahead_s) in fault.choose::<2>()?.into_iter().zip([4, -4]) {
        shift(fault, machine, ahead_s).await?;
        verify(fault, machine, ahead_s).await;
    }
    fault.hold().await;
    Ok(())
}

async fn drift(fault: &Injection<'_>) -> anyhow::Result<()> {
    let machine = fault.hit_one()?;
    shift(fault, machine, 0).await?;
    for ahead_s in 1..=DRIFT_S {
        machine.run(&format!("set_clock +{ahead_s}")).await?;
        fault.hold_part(DRIFT_S.into()).await;
    }
    verify(fault, machine, DRIFT_S.into()).await;
    Ok(())
}

pub(super) async fn shift(fault: &Injection<'_>, machine: &Machine, ahead_s: i32) -> anyhow::Result<()> {
    fault.logs.expect(CLOCK_WRONG);
    fault.install(machine, &format!("set_clock {ahead_s:+}"), "set_clock +0").await
}

async fn verify(fault: &Injection<'_>, machine: &Machine, ahead_s: i32) {
    let is_off = async || {
        let found_ms = fault.site.status().await?.node(machine)?.clock_ahead_ms.unwrap_or(0);
        anyhow::ensure!(
            found_ms.abs_diff(i64::from(ahead_s) * 1000) < TOLERANCE_MS,
            "it shows {found_ms:+} ms"
        );
        Ok(())
    };
    fault.verify(&format!("the site shows the clock of {} as {ahead_s:+} s off", machine.name), is_off).await;
}
