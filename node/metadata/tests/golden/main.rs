//! Replays a recorded log: it must give the recorded rows, for ever. If it does not, the format has changed
//! (`docs/formats/metadata.md`).

#![allow(unreachable_pub, clippy::unwrap_used, clippy::expect_used, clippy::panic)] // A test fails by panicking.

mod commands;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use commands::{
    WALL, ada, commands, commands_of_a_rebuild, commands_of_a_removal, commands_of_events,
    commands_of_shared_keys, commands_of_sites, commands_of_trash, commands_of_versions,
};
use mucura_metadata::{
    Batch, ClockReading, Command, Envelope, ObjectCommand, Origin, OriginKind, Reply, RequestIds,
    UploadCommand, execute,
};
use mucura_types::{SessionId, Timestamp};

#[test]
fn a_recorded_log_comes_to_the_recorded_rows() {
    let mut rows = BTreeMap::<Bytes, Bytes>::new();
    let origin = Origin {
        kind: OriginKind::Copy,
        user: Some(ada()),
        source: Some([192, 0, 2, 7].into()),
        request: RequestIds { request_id: "R".into(), host_id: "H".into() },
    };
    let (mut log, mut kinds) = (Vec::new(), BTreeSet::new());
    let commands = commands().into_iter().chain(commands_of_versions()).chain(commands_of_events());
    let commands =
        commands.chain(commands_of_a_removal()).chain(commands_of_shared_keys()).chain(commands_of_sites());
    let mut commands: VecDeque<Command> = commands.collect();
    for number in 1u64.. {
        if commands.is_empty() && !kinds.contains(&57) {
            commands.extend(commands_of_trash(&rows));
        } else if commands.is_empty() && !kinds.contains(&64) {
            commands.extend(commands_of_a_rebuild(&rows));
        }
        let Some(command) = commands.pop_front() else { break };
        kinds.insert(postcard::to_extend(&command, Vec::new()).unwrap()[0]);
        let session = match command {
            Command::Object(ObjectCommand::PutObject(_)) | Command::Upload(UploadCommand::PutPart(_)) => {
                SessionId(1)
            }
            _ => SessionId(0),
        };
        let batch = Batch {
            clock: ClockReading::agreed(Timestamp(WALL + number)),
            commands: vec![Envelope {
                session,
                sequence: number,
                origin: origin.clone(),
                due: Timestamp(WALL),
                command,
            }],
        };
        let bytes = batch.encode();
        assert_eq!(Batch::decode(&bytes).unwrap(), batch);
        log.extend_from_slice(&bytes);
        let done = execute(&batch, &rows).unwrap();
        assert!(done.replies[0].is_ok(), "command {number}: {:?}", done.replies[0]);
        let missed = matches!(done.replies[0], Ok(Reply::Deleted { existed: false, marker: false, .. }));
        assert!(!missed && !done.writes.is_empty(), "command {number} did nothing");
        for (key, value) in done.writes {
            match value {
                Some(value) => rows.insert(key, value),
                None => rows.remove(&key),
            };
        }
    }
    assert!(kinds.iter().copied().eq(0..=72), "not one of each: {kinds:?}");
    let mut hash = blake3::Hasher::new();
    for (key, value) in &rows {
        for bytes in [key, value] {
            hash.update(&(bytes.len() as u64).to_be_bytes());
            hash.update(bytes);
        }
    }
    let found = [blake3::hash(&log), hash.finalize()].map(|hash| hash.to_hex().to_string());
    assert_eq!(found, [LOG, ROWS], "the bytes of commands, or what they come to, have changed");
}

const LOG: &str = "c70f5f65b1267737ef817634cd977acee48c55a2cccf8adde4337aed74c7552c";
const ROWS: &str = "9f981c382ec961a41904b7918a901c5e4363ce3163662fe24770466092272bc3";
