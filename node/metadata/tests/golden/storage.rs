//! The commands for pools, back ends, holds and the search after a rebuild.

use mucura_metadata::placement::{
    BackendRecord, BlobRecord, ClassTarget, Destination, MoveKey, blob_garbage, marker, queued_moves,
};
use mucura_metadata::search::{Fate, Finding};
use mucura_metadata::*;
use mucura_types::{
    BackendId, ChunkId, DriveId, DriveSeat, Endpoint, NodeId, Profile, S3Endpoint, StoreId, TableId,
    Timestamp, WriteId, plan_table,
};

use crate::commands::{WALL, commands_of_a_rebuild, text};
use crate::files::{current, data, write};
use crate::log::Log;

pub fn endpoint() -> S3Endpoint {
    S3Endpoint {
        url: "https://192.0.2.5".into(),
        bucket: "cold".into(),
        region: "eu".into(),
        access_key: "AK".into(),
        ca_certificates: Some("ca".into()),
    }
}

fn on_drives(log: &Log, write: WriteId) -> NewCopy {
    let chunk = ChunkRecord {
        start: 0,
        len: 100,
        profile: Profile::new(1, 1),
        table: TableId(1),
        exceptions: Vec::new(),
    };
    NewCopy::Drives(Written::Chunks {
        write,
        chunks: vec![chunk],
        epoch: site(&log.rows).unwrap().unwrap().epoch,
    })
}

pub fn pools(log: &mut Log) {
    let (drive, node, profile) = (DriveId(3), NodeId(1), Profile::new(1, 0));
    log.run(AddDrive { node, store: StoreId([13; 16]), weight: 1, path: "/d3".into() });
    log.run(LabelDrives { drives: vec![drive], pool: "fast".into() });
    let table =
        plan_table(TableId(2), profile, &[DriveSeat { drive, node, rack: None, weight: 1 }], None).unwrap();
    log.run(SetPoolTable { pool: "fast".into(), table, replaces: Some(TableId(1)) });
    log.run(SetClass {
        class: "HOT".into(),
        target: Some(ClassTarget::Drives { pool: "fast".into(), profile }),
    });
    log.run(SetReencoding { profile: Some(Profile::new(1, 1)) });
}

pub fn backends(log: &mut Log) {
    let (backend, body) = (BackendId(1), write(21));
    let record = BackendRecord {
        name: "tape".into(),
        endpoint: Endpoint::S3(endpoint()),
        sealed_secret: text("old"),
        is_given_up: false,
    };
    log.run(AddBackend { record: record.clone() });
    log.run(ChangeBackend { backend, record: BackendRecord { sealed_secret: text("new"), ..record } });
    log.run(SetClass {
        class: "COLD".into(),
        target: Some(ClassTarget::Backend { backend, takes_locked: true }),
    });
    let destination = Destination::Backend(backend);
    let item = MoveKey { destination, bucket: data(), key: text("big"), order: current(log, "big").0 };
    log.run(QueueMoves { items: vec![(item, 100)] });
    let blobs = vec![BlobRecord { start: 0, len: 100, header_len: 64, site_key: 1, salt: [2; 16] }];
    log.run(SwapBody { body, from: body, to: NewCopy::Blobs { backend, write: write(40), blobs } });
    log.run(FinishMoves { items: queued_moves(&log.rows, destination, None, 10).unwrap() });
    log.run(NoteBlob { backend, blob: ChunkId { write: write(40), number: 0 }, state: BlobState::Lost });
    log.run(SwapBody { body, from: write(40), to: on_drives(log, write(41)) });
    let item = blob_garbage(&log.rows, backend, Timestamp(0)..=Timestamp(u64::MAX), 1).unwrap()[0];
    log.run(ForgetBlobs { item });

    log.run(AdvanceMarker { backend, from: marker(&log.rows, "tape").unwrap().current, token: 5 });
    log.run(NoteOvertaken { backend, own: marker(&log.rows, "tape").unwrap().current });
    log.run(ClaimMarker { backend, seen: 9, token: 6 });
    log.run(StartHold);
    log.run(EndHold { since: hold::hold(&log.rows).unwrap().unwrap().since });
    log.run(SetClass { class: "COLD".into(), target: None });
    log.run(RemoveBackend { backend });
}

pub fn search(log: &mut Log) {
    log.run_all(commands_of_a_rebuild(&log.rows, 14).into_iter().take(2));
    let (bucket, written) = (data(), Timestamp(WALL + 30));
    log.run(RecoverVersion {
        bucket,
        key: text("found"),
        body: write(40),
        copy: on_drives(log, write(40)),
        summary: current(log, "big").1.summary,
        seal: None,
        attributes: Attributes::default(),
        written,
        after: Some(9),
    });
    let finding = Finding {
        fate: Fate::Incomplete,
        bucket,
        key: text("torn"),
        write: write(41),
        size: Some(5),
        written: Some(written),
    };
    log.run(NoteFindings { findings: vec![finding] });
    log.run(ForgetSearchNotes);
}
