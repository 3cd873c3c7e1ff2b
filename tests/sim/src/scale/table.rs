//! Measures the jobs of a simulated site, and extrapolates their times to the data of a real one.

use std::collections::BTreeMap;
use std::time::Duration;

use mucura_types::MIB;

use crate::scale::clients::Operation;
use crate::scale::hardware::Scale;
use crate::scale::loader::SHARD_BYTES;
use crate::scale::measure::{Loss, Measured};
use crate::scale::site::{Plan, Site};

/// The mean chunk of the real site has 15 MB, and 8 data shards.
pub(crate) const USUAL_SHARDS: Scale = Scale {
    bytes: 15e6 / 8.0 / SHARD_BYTES as f64,
    entries: 1.0,
    charges_every_sync: false,
    discards_shards: false,
    preallocates: true,
};
const SHARDS_OF_PARTS: Scale = Scale { bytes: MIB as f64 / SHARD_BYTES as f64, ..USUAL_SHARDS };
/// A power cut is simulated with the names and records of so many chunks, to save time.
const POWER_CUT_CHUNKS: f64 = 1e7;

#[derive(Clone, Copy)]
pub(crate) struct Size {
    nodes: usize,
    real_chunks: f64,
    simulated_chunks: u64,
    /// Further chunks on the drives that a row empties, so that the job runs long enough to reach its steady rate.
    extra_chunks: usize,
    tick: Duration,
}

pub(crate) const SMALL: Size =
    Size { nodes: 4, real_chunks: 2.7e7, simulated_chunks: 8000, extra_chunks: 2000, ..REFERENCE };
pub(crate) const REFERENCE: Size = Size {
    nodes: 12,
    real_chunks: 1e8,
    simulated_chunks: 16_000,
    extra_chunks: 5000,
    tick: Duration::from_millis(1),
};
pub(crate) const LARGE: Size = Size {
    nodes: 100,
    real_chunks: 1e9,
    simulated_chunks: 12_000,
    extra_chunks: 8000,
    tick: Duration::from_millis(5),
};

enum Row {
    /// These rows share one site. The number says how many real chunks each simulated one stands for.
    Job(fn(&mut Site, f64) -> Result<(), String>),
    /// Each of these needs a site of its own.
    Rebuild(Loss, &'static str),
}

const ROWS: [(&str, Row); 10] = [
    ("imbalance", Row::Job(imbalance)),
    ("scrub", Row::Job(scrub)),
    ("power-cut", Row::Job(power_cut)),
    ("read", Row::Job(read)),
    // This comes before the writes, whose overload leaves work for the disks.
    ("garbage", Row::Job(garbage)),
    ("write", Row::Job(|site, _| write(site, "Clients write, in parts of 8 MiB", false))),
    (
        "write-slow-syncs",
        Row::Job(|site, _| write(site, "Clients write, if every directory sync takes 15 ms", true)),
    ),
    ("disk", Row::Rebuild(Loss::DeadDisk, "Rebuild of a dead disk")),
    ("node", Row::Rebuild(Loss::DeadNode, "Rebuild of a node")),
    ("drain", Row::Rebuild(Loss::DrainedNode, "Drain of a node")),
];

pub(crate) fn print(size: Size, wanted: &[&str]) -> Result<(), String> {
    if let Some(unknown) = wanted.iter().find(|name| ROWS.iter().all(|(row, _)| row != *name)) {
        return Err(format!("the table has no row called {unknown}"));
    }
    let Size { nodes, real_chunks, simulated_chunks, extra_chunks, tick } = size;
    let plan = Plan {
        nodes,
        drives_per_node: 12,
        tick,
        session_life: Duration::from_secs(3600),
        scale: USUAL_SHARDS,
    };
    println!(
        "| Simulated: {nodes} nodes, {real_chunks:e} chunks | Result | Load of the busiest disk |\n|---|---|---|"
    );
    let (mut shared, factor) = (None, real_chunks / simulated_chunks as f64);
    for (_, row) in ROWS.iter().filter(|(name, _)| wanted.is_empty() || wanted.contains(name)) {
        match *row {
            Row::Job(job) => {
                let mut site = match shared.take() {
                    Some(site) => site,
                    None => {
                        Site::new(plan).and_then(|mut site| site.load(simulated_chunks).map(|()| site))?
                    }
                };
                job(&mut site, factor)?;
                shared = Some(site);
            }
            Row::Rebuild(loss, what) => {
                shared = None;
                let mut site = Site::new(plan)?;
                let drives = site.drives_to_lose(loss)?;
                site.load_unevenly(simulated_chunks, extra_chunks, drives)?;
                rebuild(&mut site, factor, loss, what)?;
            }
        }
    }
    Ok(())
}

fn print_row(what: &str, result: &str, measured: Measured) {
    println!(
        "| {what} | {result} | {:.0} % |",
        100.0 * measured.busiest_disk.div_duration_f64(measured.time).min(1.0)
    );
}

fn duration(seconds: f64) -> String {
    match seconds / 3600.0 {
        ..2.0 => format!("{:.0} minutes", seconds / 60.0),
        hours @ ..48.0 => format!("{hours:.1} hours"),
        hours => format!("{:.1} days", hours / 24.0),
    }
}

fn imbalance(site: &mut Site, _: f64) -> Result<(), String> {
    let (table, mut places) = (site.table()?, BTreeMap::<_, u32>::new());
    table.groups.iter().flatten().for_each(|drive| *places.entry(drive).or_default() += 1);
    let mean = f64::from(places.values().sum::<u32>()) / table.made_for.len() as f64;
    let fullest = f64::from(places.into_values().max().unwrap_or(0));
    println!("| Fullest drive above the mean | {:.1} % | |", 100.0 * (fullest / mean - 1.0));
    Ok(())
}

fn scrub(site: &mut Site, factor: f64) -> Result<(), String> {
    let _clients = site.start_usual_clients()?;
    let measured = site.scrub(Duration::from_secs(5))?;
    let shards = site.objects as f64 * factor * site.table()?.profile.shards() as f64;
    print_row("Shortest scrub of everything", &duration(shards / measured.per_second()), measured);
    Ok(())
}

fn power_cut(site: &mut Site, factor: f64) -> Result<(), String> {
    // Starting the nodes and electing a leader take the same time with any amount of data.
    let fixed = site.recover_from_power_cut(0.0)?.time;
    let entries = POWER_CUT_CHUNKS / site.objects as f64;
    let measured = site.recover_from_power_cut(entries)?;
    let time =
        duration((fixed + measured.time.saturating_sub(fixed).mul_f64(factor / entries)).as_secs_f64());
    let opened = measured.opens as f64 / (site.objects as f64 * site.table()?.profile.shards() as f64);
    let result = format!("{time}, plus opening {:.0} % of the shards", 100.0 * opened);
    print_row("All drives compared after a power cut", &result, measured);
    Ok(())
}

fn rebuild(site: &mut Site, factor: f64, loss: Loss, what: &str) -> Result<(), String> {
    let _clients = site.start_usual_clients()?;
    let drives = site.lose(loss)?;
    let measured = site.empty(&drives)?;
    let shards_per_drive = site.objects as f64 * factor * site.table()?.profile.shards() as f64
        / (site.plan.nodes * site.plan.drives_per_node) as f64;
    print_row(what, &duration(shards_per_drive * drives.len() as f64 / measured.per_second()), measured);
    Ok(())
}

fn read(site: &mut Site, _: f64) -> Result<(), String> {
    let measured = site.saturate(Operation::Get, 24, Duration::from_secs(4))?;
    print_row(
        "Clients read, in chunks of 15 MB",
        &format!("{:.1} GB/s", measured.per_second() * 15e6 / 1e9),
        measured,
    );
    site.pass(Duration::from_secs(4))
}

fn write(site: &mut Site, what: &str, charges_every_sync: bool) -> Result<(), String> {
    site.charge(Scale { charges_every_sync, ..SHARDS_OF_PARTS });
    let measured = site.saturate(Operation::Put, 48, Duration::from_secs(4))?;
    print_row(what, &format!("{:.1} GB/s", measured.per_second() * 8.0 * MIB as f64 / 1e9), measured);
    site.pass(Duration::from_secs(4))?;
    site.charge(USUAL_SHARDS);
    Ok(())
}

fn garbage(site: &mut Site, _: f64) -> Result<(), String> {
    let deleted = site.objects / 4..site.objects;
    // The clients read only the objects that stay.
    site.objects = deleted.start;
    let _clients = site.start_usual_clients()?;
    // There are too few pages of garbage to measure the pauses between them.
    site.set("repair.percent", "100")?;
    let measured = site.collect_garbage(deleted)?;
    let result = format!("{:.0} objects a second", measured.per_second());
    print_row("Garbage collection, with `repair.percent` at 100", &result, measured);
    Ok(())
}
