//! Tests the removal of a node: what is refused afterwards, and how its chunks find another table.

use mucura_metadata::{
    AddDrive, AddNode, ChunkRecord, Command, Envelope, GiveUpDrives, LEVEL, MoveChunks, NodeRecord,
    OpenSession, PutObject, Rejection, RemoveDrives, RemoveNode, Reply, ReportNode, SetLeaving, SetTable,
    ShardException, WriteCondition, Written, chunk, chunks_at_risk, drives, nodes, removed_nodes,
};
use mucura_types::{
    BucketId, ChunkId, DriveId, DriveSeat, NodeId, Profile, PublicKeyHash, StoreId, TableId, WriteId,
    plan_table,
};

use crate::rows::{Node, Rows, plain_put, site, site_at, software};

const PROFILE: Profile = Profile::new(1, 1);

pub fn record(n: u8) -> NodeRecord {
    let name = format!("n{n}");
    NodeRecord {
        name,
        mesh: "m:1".into(),
        s3: String::new(),
        admin: String::new(),
        sites: String::new(),
        store: Some(StoreId([n; 16])),
        key: Some(PublicKeyHash([n; 32])),
        software: software(LEVEL),
    }
}

fn add_drive(rows: &mut Rows, node: u64, store: u8) -> Result<Reply, Rejection> {
    let store = StoreId([store; 16]);
    rows.one(10, AddDrive { node: NodeId(node), store, weight: 1, path: "/d".into() })
}

#[test]
fn who_knows_the_store_id_of_a_node_gets_neither_its_number_nor_its_record() {
    let (mut rows, _, _) = site();
    assert_eq!(rows.one(10, AddNode { node: record(2) }), Ok(Reply::Node(NodeId(2))));
    assert_eq!(rows.one(10, AddNode { node: record(2) }), Ok(Reply::Node(NodeId(2))), "repeated");
    for key in [None, Some(PublicKeyHash([9; 32]))] {
        let node = NodeRecord { key, ..record(2) };
        assert_eq!(rows.one(11, AddNode { node: node.clone() }), Err(Rejection::WrongKey));
        assert_eq!(rows.one(11, ReportNode { id: NodeId(2), node }), Err(Rejection::WrongKey));
    }
    let moved = NodeRecord { mesh: "m:2".into(), ..record(2) };
    assert_eq!(rows.one(12, ReportNode { id: NodeId(2), node: moved }), Ok(Reply::Done));
}

/// Sets the next table, for the drives that take new data.
fn set_table(rows: &mut Rows, id: u32, for_new_chunks: bool) -> Vec<Vec<DriveId>> {
    let seats = drives(rows).unwrap().into_iter().filter(|(_, drive)| !drive.leaves);
    let seats: Vec<_> =
        seats.map(|(drive, d)| DriveSeat { drive, node: d.node, rack: None, weight: d.weight }).collect();
    let table = plan_table(TableId(id), PROFILE, &seats, None).unwrap();
    let groups = table.groups.clone();
    let replaces = (id > 1).then(|| TableId(id - 1));
    rows.one(11, SetTable { table, replaces, for_new_chunks }).unwrap();
    groups
}

#[test]
fn a_table_with_many_groups_needs_format_version_10_and_is_stored_in_several_records() {
    let (mut rows, bucket, session) = site_at(9);
    for store in 1..=200 {
        add_drive(&mut rows, 1, store).unwrap();
    }
    let seats = drives(&rows).unwrap().into_iter();
    let seats: Vec<_> =
        seats.map(|(drive, d)| DriveSeat { drive, node: d.node, rack: None, weight: 1 }).collect();
    let table = mucura_types::plan_split_table(TableId(1), Profile::new(8, 3), &seats, None).unwrap();
    assert_eq!(table.groups.len(), 2048);
    let command = || SetTable { table: table.clone(), replaces: None, for_new_chunks: true };
    assert!(matches!(rows.one(11, command()), Err(Rejection::Malformed(_))));
    crate::usage::upgrade(&mut rows, 12, 10);
    for _ in 0..2 {
        rows.one(13, command()).unwrap();
    }
    assert_eq!(mucura_metadata::table(&rows, TableId(1)).unwrap().as_ref(), Some(&table));
    let epoch = mucura_metadata::site(&rows).unwrap().unwrap().epoch;
    for counter in 1..=50 {
        let chunk = ChunkId { write: WriteId { session, counter }, number: 0 };
        rows.one(14, put(bucket, chunk, epoch)).unwrap();
        let drive = table.drives(chunk)[1];
        let store = drives(&rows).unwrap()[&drive].store;
        let home = |position| mucura_metadata::ShardHome { chunk, position, drive, store };
        assert_eq!(
            (rows.one(15, home(0)), rows.one(15, home(1))),
            (Err(Rejection::NoSuchDrive), Ok(Reply::Done))
        );
    }
    assert_eq!(mucura_metadata::tables(&rows).unwrap(), [(TableId(1), table)].into());
}

fn put(bucket: BucketId, chunk: ChunkId, epoch: u64) -> Command {
    let record = ChunkRecord { start: 0, len: 100, profile: PROFILE, table: TableId(1), exceptions: vec![] };
    let body = Written::Chunks { write: chunk.write, chunks: vec![record], epoch };
    let plain = plain_put(bucket, &chunk.to_bytes(), 1, WriteCondition::default());
    Command::from(PutObject { size: 100, body, ..plain })
}

#[test]
fn a_removed_node_is_refused_for_good_and_its_chunks_find_another_table() {
    let (mut rows, bucket, session) = site();
    assert_eq!(rows.one(9, RemoveNode { node: NodeId(1) }), Err(Rejection::LastNode));
    rows.one(10, AddNode { node: record(2) }).unwrap();
    for (node, store) in [(1, 11), (1, 12), (2, 13)] {
        add_drive(&mut rows, node, store).unwrap();
    }
    set_table(&mut rows, 1, true);
    let open = |nonce| Command::from(OpenSession { node: NodeId(2), nonce: [nonce; 16], takes_over: false });
    let Ok(Reply::Session(lost)) = rows.one(11, open(1)) else { panic!() };
    let ids: Vec<ChunkId> =
        (1..40).map(|counter| ChunkId { write: WriteId { session, counter }, number: 0 }).collect();
    for id in &ids {
        rows.one(12, put(bucket, *id, 5)).unwrap();
    }

    let remove = || Command::from(RemoveNode { node: NodeId(2) });
    assert_eq!(rows.one(13, remove()), Ok(Reply::Done));
    assert_eq!(rows.one(13, remove()), Ok(Reply::Done), "a repetition changes nothing");
    assert!(nodes(&rows).unwrap().keys().eq([&NodeId(1)]));
    assert!(removed_nodes(&rows).unwrap().keys().eq([&NodeId(2)]));
    assert_eq!(rows.one(14, ReportNode { id: NodeId(2), node: record(2) }), Err(Rejection::NoSuchNode));
    assert_eq!(rows.one(14, open(2)), Err(Rejection::NoSuchNode));
    assert_eq!(add_drive(&mut rows, 2, 14), Err(Rejection::NoSuchNode));
    let late = ChunkId { write: WriteId { session: lost, counter: 1 }, number: 0 };
    let late = Envelope { session: lost, sequence: 1, ..Envelope::repeatable(put(bucket, late, 6)) };
    assert_eq!(rows.run(14, vec![late]), [Err(Rejection::SessionEnded)]);
    assert_eq!(rows.one(15, AddNode { node: record(3) }), Ok(Reply::Node(NodeId(3))));

    let old: Vec<Vec<DriveId>> = ids.iter().map(|id| home(&rows, *id)).collect();
    set_table(&mut rows, 2, false);
    let moving = || Command::from(MoveChunks { chunks: ids.clone(), table: TableId(2) });
    assert_eq!(rows.one(16, moving()), Ok(Reply::Done));
    let mut rebuilt = 0;
    for (id, before) in ids.iter().zip(old) {
        let record = chunk(&rows, *id).unwrap().unwrap();
        assert_eq!(record.table, TableId(2));
        let now = home(&rows, *id);
        for (position, (before, now)) in (0u8..).zip(before.iter().zip(&now)) {
            // Drive 3 was on the removed node: its shards are nowhere.
            let at = Some(*before).filter(|drive| *drive != DriveId(3));
            let expected = (at != Some(*now)).then_some(ShardException { position, at });
            assert_eq!(record.exception(usize::from(position)), expected);
            rebuilt += usize::from(at.is_none());
        }
        assert_eq!(chunks_at_risk(&rows, None, 99).unwrap().contains(id), !record.exceptions.is_empty());
    }
    assert!(rebuilt > 0, "some chunk had a shard on the removed node");
    let before = rows.clone();
    rows.one(17, moving()).unwrap();
    assert_eq!(rows, before, "a repetition changes nothing");
}

/// The drives that the table of a chunk gives.
fn home(rows: &Rows, id: ChunkId) -> Vec<DriveId> {
    let record = chunk(rows, id).unwrap().unwrap();
    mucura_metadata::table(rows, record.table).unwrap().unwrap().drives(id).to_vec()
}

#[test]
fn a_drive_is_removed_only_once_no_new_data_goes_there() {
    let (mut rows, _, _) = site();
    for store in 11..14 {
        add_drive(&mut rows, 1, store).unwrap();
    }
    let all = [1, 2, 3].map(DriveId);
    let leave = |drives: &[DriveId], leaves| Command::from(SetLeaving { drives: drives.to_vec(), leaves });
    let remove = |drive| Command::from(RemoveDrives { drives: vec![DriveId(drive)] });
    set_table(&mut rows, 1, true);
    assert_eq!(rows.one(12, leave(&[DriveId(9)], true)), Err(Rejection::NoSuchDrive));
    assert_eq!(rows.one(12, leave(&all, true)), Err(Rejection::LastDrive));
    assert_eq!(rows.one(12, remove(3)), Err(Rejection::DriveInUse { drive: DriveId(3) }));
    let epoch = |rows: &Rows| mucura_metadata::site(rows).unwrap().unwrap().epoch;
    let before = epoch(&rows);
    rows.one(12, leave(&all[2..], true)).unwrap();
    assert_eq!(epoch(&rows), before + 1, "writes that began before must find other drives");
    rows.one(12, leave(&all[2..], true)).unwrap();
    assert_eq!(epoch(&rows), before + 1, "a repetition changes nothing");
    assert_eq!(rows.one(12, leave(&all[..2], true)), Err(Rejection::LastDrive));
    assert_eq!(rows.one(12, remove(3)), Err(Rejection::DriveInUse { drive: DriveId(3) }), "the table has it");
    set_table(&mut rows, 2, true);
    assert_eq!(rows.one(13, remove(3)), Ok(Reply::Done));
    assert_eq!(rows.one(13, remove(3)), Ok(Reply::Done), "repeated");
    assert!(drives(&rows).unwrap().keys().eq(&all[..2]));
    assert_eq!(add_drive(&mut rows, 1, 14), Ok(Reply::Drive(DriveId(4))));
}

#[test]
fn a_drive_that_was_given_up_is_used_again_unless_an_operator_empties_it() {
    let (mut rows, ..) = site();
    for store in 11..=13 {
        add_drive(&mut rows, 1, store).unwrap();
    }
    let give_up = |given_up| Command::from(GiveUpDrives { drives: vec![DriveId(1), DriveId(2)], given_up });
    let leaving =
        |rows: &Rows| drives(rows).unwrap().into_values().map(|drive| drive.leaves).collect::<Vec<_>>();
    rows.one(20, SetLeaving { drives: vec![DriveId(2)], leaves: true }).unwrap();
    rows.one(21, give_up(true)).unwrap();
    assert_eq!(leaving(&rows), [true, true, false]);
    rows.one(22, give_up(false)).unwrap();
    assert_eq!(leaving(&rows), [false, true, false]);
    rows.one(23, give_up(true)).unwrap();
    rows.one(24, SetLeaving { drives: vec![DriveId(1)], leaves: false }).unwrap();
    assert_eq!(leaving(&rows), [false, true, false]);
    // An operator empties a drive that was given up. It is not used again once it answers.
    rows.one(25, give_up(true)).unwrap();
    rows.one(26, SetLeaving { drives: vec![DriveId(1)], leaves: true }).unwrap();
    rows.one(27, give_up(false)).unwrap();
    assert_eq!(leaving(&rows), [true, true, false]);
    rows.one(28, SetLeaving { drives: vec![DriveId(1)], leaves: false }).unwrap();
    let all = Command::from(GiveUpDrives { drives: vec![DriveId(1), DriveId(3)], given_up: true });
    assert_eq!(rows.one(29, all), Err(Rejection::LastDrive));
}

#[test]
fn a_site_uses_what_is_new_once_all_nodes_know_it_and_never_goes_back() {
    let (mut rows, ..) = site_at(0);
    let at = |n: u8, level| NodeRecord { software: software(level), ..record(n) };
    let level = |rows: &Rows| mucura_metadata::site(rows).unwrap().unwrap().level;
    rows.one(10, AddNode { node: at(2, 5) }).unwrap();
    assert_eq!(level(&rows), 0, "the first node does not know it");
    rows.one(11, ReportNode { id: NodeId(1), node: at(1, 6) }).unwrap();
    assert_eq!(level(&rows), 5);
    let too_old = Err(Rejection::TooOld { level: 5 });
    assert_eq!(rows.one(12, AddNode { node: at(3, 4) }), too_old);
    assert_eq!(rows.one(13, ReportNode { id: NodeId(1), node: at(1, 4) }), too_old);
    rows.one(14, RemoveNode { node: NodeId(2) }).unwrap();
    assert_eq!(level(&rows), 6, "the node that held it back is gone");
}
