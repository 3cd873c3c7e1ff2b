//! Changes bytes in the shard files of a node behind its back, and watches on the disks that the damage is mended.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use anyhow::{Context as _, ensure};
use rand::RngExt as _;
use rand::seq::IteratorRandom as _;

use super::{Fault, Injection, Need, Radius};
use crate::deployment::Machine;
use crate::testbed::shards::ShardFile;
use crate::testbed::{insist, stored};
use crate::timing::wait_until;

pub(super) const FAULTS: &[Fault] = &[
    Fault {
        name: "shard-flips",
        about: "A bit flips in some shards of one disk. Clients read half of them, and `mucuractl scrub` must find the rest.",
        radius: Radius::Drive,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(rot(fault, Damage::Flip)),
    },
    Fault {
        name: "shard-truncated",
        about: "Some shards of one disk are truncated.",
        radius: Radius::Drive,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(rot(fault, Damage::Truncate)),
    },
    Fault {
        name: "shard-swapped",
        about: "Some shard files of one disk swap their contents.",
        radius: Radius::Drive,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(rot(fault, Damage::Swap)),
    },
    Fault {
        name: "shard-deleted",
        about: "Some shard files of one disk disappear.",
        radius: Radius::Drive,
        needs: &[Need::Testbed],
        inject: |fault| Box::pin(rot(fault, Damage::Delete)),
    },
];

pub(super) const SHARDS_DAMAGED: &[&str] =
    &["corrupt shard moved to quarantine", "scrub found a corrupt shard"];
const SHARDS_MAX: usize = 24;

#[derive(Clone, Copy)]
pub(super) enum Damage {
    Flip,
    Truncate,
    Swap,
    Delete,
}

/// Damaged shards, each with the bytes that it had before.
pub(super) struct Rot(Vec<(ShardFile, Vec<u8>)>);

async fn rot(fault: &Injection<'_>, damage: Damage) -> anyhow::Result<()> {
    let [machine] = fault.choose()?;
    Rot::cause(fault, machine, damage).await?.hold(fault).await.wait_until_mended(fault).await
}

impl Rot {
    /// Takes shards of objects that stay, as only these must be mended, and of chunks that can lose one more.
    pub(super) async fn cause<'a>(
        fault: &Injection<'a>,
        machine: &'a Machine,
        damage: Damage,
    ) -> anyhow::Result<Self> {
        fault.logs.expect(SHARDS_DAMAGED);
        let archive = fault.workload.archive_keys(fault.site_number());
        let files =
            fault.shuffled(stored::on(fault.hit_drive(machine, 2)?)).into_iter().filter_map(ShardFile::read);
        let files = files.filter(|shard| shard.parity_shards > 1 && archive.contains(&shard.key));
        let shards: Vec<_> = files
            .filter_map(|shard| shard.stored.read().ok().map(|bytes| (shard, bytes)))
            .take(SHARDS_MAX)
            .collect();
        let mut changed = 0;
        for ((shard, bytes), (_, next)) in shards.iter().zip(shards.iter().cycle().skip(1)) {
            let done = match damage {
                Damage::Flip => {
                    let (mut flipped, random) = (bytes.clone(), &mut *fault.random.borrow_mut());
                    if let Some(byte) = flipped.iter_mut().choose(random) {
                        *byte ^= 1u8 << random.random_range(0..8);
                    }
                    shard.stored.write(&flipped)
                }
                Damage::Truncate => shard
                    .stored
                    .write(&bytes[..fault.random.borrow_mut().random_range(0..bytes.len().max(1))]),
                Damage::Swap => shard.stored.write(next),
                Damage::Delete => shard.stored.delete(),
            };
            changed += usize::from(done.is_ok() && !shard.stored.read().is_ok_and(|now| now == *bytes));
        }
        fault.record.borrow_mut().damaged_shards = shards.len();
        let sign = format!("{changed} shard files are corrupt or missing");
        fault
            .verify(&sign, async || (changed > 0).then_some(()).context("the drive has no shard to corrupt"))
            .await;
        Ok(Self(shards))
    }

    pub(super) async fn hold(self, fault: &Injection<'_>) -> Self {
        let is_read = |key: &str| self.0.iter().step_by(2).any(|(shard, _)| shard.key == key);
        tokio::join!(fault.hold(), fault.workload.read_archive(fault.site_number(), is_read));
        self
    }

    pub(super) async fn wait_until_mended(&self, fault: &Injection<'_>) -> anyhow::Result<()> {
        insist(fault.site, "scrub").await?;
        let are_mended = async || {
            // A shard may be rebuilt on another drive, under the same name.
            let drives = fault.site.machines.iter().flat_map(|machine| &machine.drives);
            let all: Vec<_> = drives.flat_map(|drive| stored::on(drive)).collect();
            let is_mended = |(shard, bytes): &&(ShardFile, Vec<u8>)| {
                let copies = all.iter().filter(|other| other.name == shard.stored.name);
                let copies: Vec<Vec<u8>> = copies.filter_map(|copy| copy.read().ok()).collect();
                !copies.is_empty() && copies.iter().all(|copy| copy == bytes)
            };
            let mended = self.0.iter().filter(is_mended).count();
            fault.record.borrow_mut().mended_shards = mended;
            ensure!(mended == self.0.len(), "{mended} of {} are repaired", self.0.len());
            Ok(())
        };
        Ok(wait_until("the corrupt shards have their original contents again", fault.patience, are_mended)
            .await?)
    }
}

/// Leaves out zeros, which fill the unused parts of files.
pub(super) fn flip_bits(fault: &Injection<'_>, path: &Path, count: usize) -> std::io::Result<()> {
    let (bytes, file) = (std::fs::read(path)?, File::options().write(true).open(path)?);
    let random = &mut *fault.random.borrow_mut();
    let used = (0..).zip(bytes).filter(|(_, byte)| *byte != 0);
    let mut places = vec![(0, 0); count];
    let found = used.sample_fill(random, &mut places);
    places[..found].iter().try_for_each(|(offset, byte)| {
        file.write_all_at(&[byte ^ (1u8 << random.random_range(0..8))], *offset)
    })
}

/// Makes the next read of each shard go to the disk.
pub(super) fn evict_from_cache(drive: &Path) {
    for file in stored::on(drive).into_iter().filter_map(|shard| File::open(shard.path).ok()) {
        // A shard that stays in the cache is merely read without an error.
        rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed).ok();
    }
}
