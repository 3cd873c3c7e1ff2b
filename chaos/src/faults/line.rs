//! Makes the line between the sites of a testbed worse.

use mucura_line::{Counts, Preset, Quality};

use super::{Fault, Injection, Need, Radius};

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "line-one-way",
        about: "The WAN link drops all packets in one direction.",
        radius: Radius::Line,
        needs: &[Need::TwoSites, Need::Testbed],
        inject: |fault| Box::pin(one_way(fault)),
    },
    Fault {
        name: "line-flaky",
        about: "The WAN link loses packets, also in bursts, and reorders and duplicates them.",
        radius: Radius::Line,
        needs: &[Need::TwoSites, Need::Testbed],
        inject: |fault| Box::pin(flaky(fault)),
    },
    Fault {
        name: "line-black-hole",
        about: "The WAN link silently drops packets of over 1,280 bytes.",
        radius: Radius::Line,
        needs: &[Need::TwoSites, Need::Testbed],
        inject: |fault| Box::pin(black_hole(fault)),
    },
];

/// What a packet of 1,280 bytes leaves beside the headers of IPv4 and UDP.
const SMALL_PAYLOAD_BYTES: usize = 1252;

async fn one_way(fault: &Injection<'_>) -> anyhow::Result<()> {
    let quality = Quality { is_cut: true, ..fault.testbed()?.quality };
    worsen(fault, &[fault.site_number()], quality, |counts| counts.lost_in_cuts).await
}

async fn flaky(fault: &Injection<'_>) -> anyhow::Result<()> {
    worsen(fault, &[0, 1], Preset::Flaky.quality(), |counts| counts.reordered).await
}

async fn black_hole(fault: &Injection<'_>) -> anyhow::Result<()> {
    let quality = Quality { payload_bytes_max: Some(SMALL_PAYLOAD_BYTES), ..fault.testbed()?.quality };
    worsen(fault, &[0, 1], quality, |counts| counts.too_large).await
}

async fn worsen(
    fault: &Injection<'_>,
    towards: &[usize],
    quality: Quality,
    counter: fn(Counts) -> u64,
) -> anyhow::Result<()> {
    let testbed = fault.testbed()?;
    let before = counter(testbed.line_counts());
    towards.iter().for_each(|site| testbed.set_line_to(*site, quality));
    let has_counted = async || {
        anyhow::ensure!(counter(testbed.line_counts()) > before, "no such packet was sent");
        Ok(())
    };
    fault.verify("the WAN link counts such packets", has_counted).await;
    fault.hold().await;
    towards.iter().for_each(|site| testbed.set_line_to(*site, testbed.quality));
    Ok(())
}
