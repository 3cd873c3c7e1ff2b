//! Executes commands one by one, and notes what each has done.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::{
    Batch, ClockReading, Command, Envelope, ObjectCommand, Origin, OriginKind, Reply, RequestIds,
    UploadCommand, execute,
};
use mucura_types::{SessionId, Timestamp};

use crate::commands::{WALL, ada};

const CLOCK_KEY: &[u8] = &[1, 1];

#[derive(Clone, Default)]
pub struct Log {
    pub rows: BTreeMap<Bytes, Bytes>,
    /// All encoded batches.
    pub bytes: Vec<u8>,
    /// For each command, its name and the hashes of its encoding and of its writes and reply.
    pub effects: Vec<String>,
    /// Each command takes one millisecond.
    pub elapsed_ms: u64,
}

impl Log {
    pub fn run_all(&mut self, commands: impl IntoIterator<Item = Command>) {
        for command in commands {
            self.run(command);
        }
    }

    /// Executes a command, which must succeed and change something.
    pub fn run(&mut self, command: impl Into<Command>) -> Reply {
        let command = command.into();
        self.elapsed_ms += 1;
        let (name, sequence) = (command.name(), self.elapsed_ms);
        let session = match command {
            Command::Object(ObjectCommand::PutObject(_)) | Command::Upload(UploadCommand::PutPart(_)) => {
                SessionId(1)
            }
            _ => SessionId(0),
        };
        let origin = Origin {
            kind: OriginKind::Copy,
            user: Some(ada()),
            source: Some([192, 0, 2, 7].into()),
            request: RequestIds { request_id: "R".into(), host_id: "H".into() },
        };
        let batch = Batch {
            clock: ClockReading::agreed(Timestamp(WALL + sequence)),
            commands: vec![Envelope { session, sequence, origin, due: Timestamp(WALL), command }],
        };
        let bytes = batch.encode();
        assert_eq!(Batch::decode(&bytes).unwrap(), batch);
        self.bytes.extend_from_slice(&bytes);
        let mut done = execute(&batch, &self.rows).unwrap();
        let reply = done.replies.remove(0).unwrap_or_else(|error| panic!("{name} at {sequence}: {error:?}"));
        let missed = matches!(reply, Reply::Deleted { existed: false, marker: false, .. });
        let has_written = done.writes.keys().any(|key| key != CLOCK_KEY || name == "AcceptClock");
        assert!(!missed && has_written, "{name} at {sequence} did nothing");
        let effect = postcard::to_vec(&(&done.writes, &reply)).unwrap();
        let [encoding, effect] = [&bytes[..], &effect].map(|bytes| blake3::hash(bytes).to_hex());
        self.effects.push(format!("{name} {encoding:.16} {effect:.16}"));
        for (key, value) in done.writes {
            match value {
                Some(value) => self.rows.insert(key, value),
                None => self.rows.remove(&key),
            };
        }
        reply
    }
}
