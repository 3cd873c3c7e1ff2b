//! Runs random histories of everything that can happen to objects, and compares each step with the model.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mucura_metadata::{
    AddDrive, ChangeVersion, Command, CreateBucket, DeleteBucket, EndSession, FIRST_LEVEL, InitSite, LEVEL,
    NewBucket, NodeRecord, NoteProgress, OpenSession, Reply, SetTable, SiteSeed, VersionChange,
    site as site_record,
};
use mucura_types::{
    DriveId, DriveSeat, HybridTime, LegalHold, NodeId, Profile, StoreId, TableId, UserId, plan_table,
};
use proptest::prelude::*;

use crate::agreement::rows_by_table;
use crate::reference::Model;
use crate::rows::{Node, Rows, SITE, delete_version, software};
use crate::shelf::DAY_MS;
use crate::steps::{Step, history, history_of_versions};
use crate::world::World;

/// A site with two nodes, two drives in each, and a placement table. There are no sessions and no buckets.
pub fn new_site(format_version: u32) -> (Rows, Model) {
    let mut rows = Rows::default();
    let node = |n: u8| NodeRecord {
        name: format!("n{n}"),
        mesh: String::new(),
        s3: String::new(),
        admin: String::new(),
        sites: String::new(),
        store: Some(StoreId([n; 16])),
        key: None,
        software: software(format_version),
    };
    let seed = SiteSeed {
        site: SITE,
        name: "lyon".into(),
        ca_certificate: String::new(),
        sealed_secrets: Bytes::new(),
        nodes: vec![node(1), node(2)],
    };
    rows.one(1, InitSite(seed)).unwrap();
    let (mut drives, mut seats) = (BTreeMap::new(), Vec::new());
    for n in 1..=4u8 {
        let (node, store) = (NodeId(1 + u64::from(n % 2)), StoreId([10 + n; 16]));
        let add = Command::from(AddDrive { node, store, weight: 1, path: "/d".into() });
        assert_eq!(rows.one(1, add), Ok(Reply::Drive(DriveId(n.into()))));
        drives.insert(DriveId(n.into()), store);
        seats.push(DriveSeat { drive: DriveId(n.into()), node, rack: None, weight: 1 });
    }
    let table = plan_table(TableId(1), Profile::new(2, 1), &seats, None).unwrap();
    rows.one(1, SetTable { table: table.clone(), replaces: None, for_new_chunks: true }).unwrap();
    let model = Model {
        sessions: BTreeMap::new(),
        sessions_opened: 0,
        answers: BTreeMap::new(),
        progress: BTreeMap::new(),
        buckets: BTreeMap::new(),
        buckets_made: 0,
        objects: BTreeMap::new(),
        uploads: BTreeMap::new(),
        parts: BTreeMap::new(),
        completed: BTreeMap::new(),
        chunks: BTreeMap::new(),
        format_version,
        trash: BTreeMap::new(),
        garbage: BTreeSet::new(),
        drives,
        table,
        epoch: site_record(&rows).unwrap().unwrap().epoch,
        wall: 1,
        clock: HybridTime::default(),
        discarded: BTreeSet::new(),
        backdated: BTreeMap::new(),
        changes: 0,
    };
    (rows, model)
}

/// Removes everything that the history left, piece by piece.
fn take_down(world: &mut World) {
    for work in world.model.progress.keys().cloned().collect::<Vec<_>>() {
        world.command(Command::from(NoteProgress { work, place: Bytes::new() }));
    }
    // By then all retentions have ended.
    world.pass(10_000 * DAY_MS);
    for ((bucket, key), stack) in world.model.objects.clone() {
        for stacked in stack.iter().rev() {
            if stacked.record.attributes.lock.legal_hold == Some(LegalHold::On) {
                let (key, version, change) =
                    (key.clone(), Some(stacked.id()), VersionChange::LegalHold(LegalHold::Off));
                world.command(Command::from(ChangeVersion { bucket, key, version, at: None, change }));
            }
            world.command(delete_version(bucket, &key, stacked.id(), false));
        }
    }
    for (name, shelf) in world.model.buckets.clone() {
        world.command(Command::from(DeleteBucket { name, id: shelf.id }));
    }
    for session in world.model.sessions.keys().copied().collect::<Vec<_>>() {
        world.command(Command::from(EndSession { session }));
    }
    world.collect();
}

/// Takes the steps of a history, and then removes everything that it left.
fn follow(format_version: u32, batches: &[Vec<Step>]) {
    let (rows, model) = new_site(format_version);
    // The tables that must be as at the beginning: all but those of the clock, the counters and the feed.
    let tables = |rows: &Rows| {
        rows_by_table(rows)
            .into_iter()
            .filter(|(table, _)| !matches!(table, 0x01 | 0x06))
            .collect::<BTreeMap<_, _>>()
    };
    let at_first = tables(&rows);
    let mut world = World::new(rows, model);
    for node in [1, 2] {
        let node = NodeId(node);
        world.command(Command::from(OpenSession { node, nonce: [0; 16], takes_over: false }));
    }
    for (name, owner, lock) in [("bucket0", 1, false), ("bucket1", 2, true)] {
        let settings = NewBucket { lock, ..NewBucket::default() };
        world.command(Command::from(CreateBucket {
            name: name.into(),
            owner: UserId(owner),
            limit: 1,
            settings,
        }));
    }
    for batch in batches {
        world.take(batch);
    }
    world.collect();
    assert!(world.model.completed.is_empty() && world.model.garbage.is_empty());
    take_down(&mut world);
    assert_eq!(tables(&world.rows), at_first);
}

fn formats() -> impl Strategy<Value = u32> {
    prop_oneof![1 => Just(FIRST_LEVEL), 2 => Just(LEVEL)]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(crate::cases(100)) })]

    #[test]
    fn every_answer_and_every_row_is_as_in_the_model(format_version in formats(), batches in history()) {
        follow(format_version, &batches);
    }

    #[test]
    fn every_version_is_as_in_the_model(format_version in formats(), batches in history_of_versions()) {
        follow(format_version, &batches);
    }
}
