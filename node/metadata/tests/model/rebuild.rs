//! Sites that begin anew with a copy of their metadata.

use mucura_metadata::{
    AddDrive, AddNode, AdoptDrive, BringBack, ChunkRecord, Command, FoundObject, FoundPlaces, FoundShards,
    FoundWhat, NewPlaces, OpenSession, PlaceShards, PutObject, RebuildSite, Rejection, RemoveDrives, Reply,
    SearchStage, SetLeaving, ShardException, WriteCondition, Written, chunk, chunks_at_risk, current_version,
    drives, found_objects, nodes, rebuild, removed_nodes, sessions, site as site_record,
};
use mucura_types::{
    BucketId, ChunkId, DriveId, NodeId, Profile, SessionId, StoreId, TableId, Timestamp, WriteId,
};

use crate::removal::record;
use crate::rows::{Node, Rows, plain_put, site};

const PROFILE: Profile = Profile::new(1, 1);

fn add_drive(rows: &mut Rows, node: u64, store: u8) -> Result<Reply, Rejection> {
    let store = StoreId([store; 16]);
    rows.one(10, AddDrive { node: NodeId(node), store, weight: 5, path: "/old".into() })
}

fn adopt(rows: &mut Rows, node: u64, drive: u32, store: u8) -> Result<Reply, Rejection> {
    let (store, path) = (StoreId([store; 16]), "/new".into());
    rows.one(21, AdoptDrive { drive: DriveId(drive), store, node: NodeId(node), weight: 7, path })
}

fn put(rows: &mut Rows, bucket: BucketId, write: WriteId) -> Result<Reply, Rejection> {
    let epoch = site_record(rows).unwrap().unwrap().epoch;
    let record = ChunkRecord { start: 0, len: 100, profile: PROFILE, table: TableId(1), exceptions: vec![] };
    let body = Written::Chunks { write, chunks: vec![record], epoch };
    let plain = plain_put(bucket, &write.counter.to_be_bytes(), 1, WriteCondition::default());
    rows.one(22, PutObject { size: 100, body, ..plain })
}

fn back(bucket: BucketId, n: u8, written: u64) -> Command {
    let put = plain_put(bucket, b"back", n, WriteCondition::default());
    Command::from(BringBack { put, written: Timestamp(written) })
}

/// A site of three nodes with a drive each and one object, of which only node 9 is left, with the metadata of the others.
fn rebuilt() -> (Rows, BucketId, WriteId) {
    let (mut rows, bucket, session) = site();
    for n in [2, 3] {
        rows.one(10, AddNode { node: record(n) }).unwrap();
    }
    for n in 1..=3 {
        add_drive(&mut rows, n, 10 + u8::try_from(n).unwrap()).unwrap();
    }
    let write = WriteId { session, counter: 1 };
    put(&mut rows, bucket, write).unwrap();
    assert_eq!(adopt(&mut rows, 1, 50, 50), Err(Rejection::NoSuchDrive), "a removed drive stays removed");
    assert_eq!(rows.one(11, back(bucket, 1, 9)), Err(Rejection::OutOfTurn));
    let begin = |n| Command::from(RebuildSite { id: NodeId(9), node: record(n) });
    assert_eq!(rows.one(5_000, begin(9)), Ok(Reply::Done));
    let before = rows.clone();
    assert_eq!(rows.one(5_000, begin(9)), Ok(Reply::Done));
    assert!(rows == before, "a repetition changes nothing");
    assert_eq!(rows.one(5_000, begin(8)), Err(Rejection::WrongStore));
    (rows, bucket, write)
}

#[test]
fn the_nodes_that_lost_their_metadata_are_out_and_their_drives_stay() {
    let (mut rows, ..) = rebuilt();
    assert!(nodes(&rows).unwrap().keys().eq([&NodeId(9)]));
    assert!(removed_nodes(&rows).unwrap().keys().eq([1, 2, 3].map(NodeId).iter()));
    assert_eq!(rows.one(21, AddNode { node: record(4) }), Ok(Reply::Node(NodeId(10))));
    assert_eq!(drives(&rows).unwrap().len(), 3);

    assert_eq!(adopt(&mut rows, 2, 2, 12), Err(Rejection::NoSuchNode));
    assert_eq!(adopt(&mut rows.clone(), 9, 2, 22), Ok(Reply::Drive(DriveId(2))), "a replacement");
    for _ in 0..2 {
        assert_eq!(adopt(&mut rows, 9, 2, 12), Ok(Reply::Drive(DriveId(2))));
    }
    assert_eq!(adopt(&mut rows, 9, 2, 13), Err(Rejection::NoSuchDrive), "another directory");
    // Drive 4 had joined after the copy was written, and new drives get other numbers.
    assert_eq!(adopt(&mut rows, 10, 4, 14), Ok(Reply::Drive(DriveId(4))));
    assert_eq!(add_drive(&mut rows, 9, 15), Ok(Reply::Drive(DriveId(104))));
    let found = drives(&rows).unwrap();
    let seats = found.iter().map(|(id, drive)| (id.0, drive.node.0, drive.weight, &*drive.path));
    let expected =
        [(1, 1, 5, "/old"), (2, 9, 5, "/new"), (3, 3, 5, "/old"), (4, 10, 7, "/new"), (104, 9, 5, "/old")];
    assert!(seats.eq(expected), "{found:?}");
}

#[test]
fn shards_are_looked_for_until_no_other_drives_will_come() {
    let (mut rows, bucket, known) = rebuilt();
    assert!(sessions(&rows).unwrap().is_empty());
    let open = Command::from(OpenSession { node: NodeId(9), nonce: [3; 16], takes_over: true });
    let Ok(Reply::Session(new)) = rows.one(6_000, open) else { panic!() };
    assert!(new.0 > 5_000, "the sessions that were opened after the copy had lower numbers");
    let late = WriteId { session: known.session, counter: 2 };
    assert_eq!(put(&mut rows, bucket, late), Err(Rejection::WriteSessionEnded));

    let object = |what| FoundObject { what, bucket, key: "a key".into() };
    let id = ChunkId { write: known, number: 0 };
    let elsewhere = vec![ShardException { position: 1, at: Some(DriveId(3)) }];
    let mut found = FoundPlaces {
        chunks: vec![NewPlaces { chunk: id, before: vec![], after: elsewhere.clone() }],
        objects: [FoundWhat::CameBack, FoundWhat::Lost].map(object).to_vec(),
        total: FoundShards { moved: 1, ..FoundShards::default() },
        stage: SearchStage::GoesOn,
    };
    rows.one(6_001, PlaceShards(found.clone())).unwrap();
    assert_eq!(chunk(&rows, id).unwrap().unwrap().exceptions, elsewhere);
    assert_eq!(chunks_at_risk(&rows, None, 9).unwrap(), [id]);
    assert_eq!(found_objects(&rows, FoundWhat::Lost).unwrap(), [object(FoundWhat::Lost)]);
    // What the sender saw is not so any more.
    found.chunks[0].after.clear();
    rows.one(6_001, PlaceShards(found.clone())).unwrap();
    assert_eq!(chunk(&rows, id).unwrap().unwrap().exceptions, elsewhere);

    found.objects.clear();
    found.stage = SearchStage::Begins;
    rows.one(6_001, PlaceShards(found.clone())).unwrap();
    assert_eq!(found_objects(&rows, FoundWhat::Lost).unwrap(), []);
    assert_eq!(found_objects(&rows, FoundWhat::CameBack).unwrap(), [], "the findings list these");
    for stage in [SearchStage::Compared, SearchStage::Whole] {
        found.stage = stage;
        rows.one(6_002, PlaceShards(found.clone())).unwrap();
    }
    assert_eq!(adopt(&mut rows, 9, 5, 15), Ok(Reply::Drive(DriveId(5))), "it comes late");
    found.stage = SearchStage::Ends;
    rows.one(6_003, PlaceShards(found.clone())).unwrap();
    let state = rebuild(&rows).unwrap().unwrap();
    assert_eq!(
        [state.compared, state.searched, state.ended],
        [6_002, 6_002, 6_003].map(|at| Some(Timestamp(at)))
    );
    assert_eq!(adopt(&mut rows, 9, 6, 16), Err(Rejection::NoSuchDrive));
    assert_eq!(rows.one(6_004, PlaceShards(found)), Err(Rejection::OutOfTurn));
}

#[test]
fn an_object_that_came_back_is_as_old_as_it_was() {
    let (mut rows, bucket, _) = rebuilt();
    assert!(rows.one(7_000, back(bucket, 1, 4_000)).is_ok());
    let (_, version) = current_version(&rows, bucket, b"back").unwrap().unwrap();
    assert_eq!(version.summary.modified, Timestamp(4_000));
    assert_eq!(
        rows.one(7_001, back(bucket, 2, 4_000)),
        Err(Rejection::PreconditionFailed),
        "it is there already"
    );
    assert!(rows.one(7_002, back(bucket, 2, 4_001)).is_ok());
}

#[test]
fn a_drive_that_was_removed_since_is_not_taken_for_a_late_one() {
    let (mut rows, ..) = rebuilt();
    for drive in [4, 6] {
        adopt(&mut rows, 9, drive, 10 + u8::try_from(drive).unwrap()).unwrap();
    }
    rows.one(30, SetLeaving { drives: vec![DriveId(6)], leaves: true }).unwrap();
    rows.one(31, RemoveDrives { drives: vec![DriveId(6)] }).unwrap();
    assert_eq!(adopt(&mut rows, 9, 6, 16), Err(Rejection::NoSuchDrive));
    for late in [5, 7] {
        assert_eq!(
            adopt(&mut rows, 9, late, 10 + u8::try_from(late).unwrap()),
            Ok(Reply::Drive(DriveId(late)))
        );
    }
    assert_eq!(adopt(&mut rows, 9, 104, 18), Err(Rejection::NoSuchDrive), "no drive had this number before");
}

#[test]
fn only_what_the_copy_can_lack_is_looked_for() {
    let (rows, _, known) = rebuilt();
    let state = rebuild(&rows).unwrap().unwrap();
    // The session of the first object was open when the copy was written. Later ones are unknown to it.
    let lacks = |session| state.may_lack(SessionId(session));
    assert!(state.may_lack(known.session) && lacks(known.session.0 + 1) && lacks(state.sessions_from.0 - 1));
    assert!(!lacks(known.session.0 - 1) && !lacks(state.sessions_from.0));
}
