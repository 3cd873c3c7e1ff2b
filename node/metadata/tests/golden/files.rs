//! The commands for the trash, renames and sync clients that came after format version 1.

use bytes::Bytes;
use mucura_metadata::folders::EMPTY_FOLDER_MS;
use mucura_metadata::merge::Dot;
use mucura_metadata::rename::{FolderRename, Position};
use mucura_metadata::sync::{chunked::ChunkedUpload, locks::DavLock};
use mucura_metadata::*;
use mucura_types::{Adler32, BodySums, BucketId, Order, SessionId, Timestamp, WriteId};

use crate::accounts::share;
use crate::commands::{SITE, WALL, ada, text};
use crate::log::Log;

/// The bucket with which every scenario begins.
pub fn data() -> BucketId {
    BucketId::new(SITE, 1)
}

pub fn write(counter: u64) -> WriteId {
    WriteId { session: SessionId(1), counter }
}

pub fn file(key: &'static str) -> PutObject {
    PutObject {
        bucket: data(),
        key: text(key),
        owner: ada(),
        size: 100,
        etag: ETag { md5: [1; 16], parts: None },
        checksum: None,
        adler32: Adler32::default(),
        attributes: Attributes::default(),
        body: Written::Inline(text("encrypted body")),
        seal: None,
        condition: WriteCondition::default(),
    }
}

pub fn current(log: &Log, key: &str) -> (Order, VersionRecord) {
    current_version(&log.rows, data(), key.as_bytes()).unwrap().unwrap()
}

pub fn delete(key: &'static str) -> DeleteObject {
    let condition = DeleteCondition::default();
    DeleteObject { bucket: data(), key: text(key), version: None, by: ada(), bypass: false, condition }
}

/// The commands that begin an upload to the key `parts`, and store its only part.
pub fn upload(bucket: BucketId, upload: WriteId) -> (CreateUpload, PutPart) {
    let PutObject { key, owner, attributes, size, body, .. } = file("parts");
    let sums = BodySums::default();
    (
        CreateUpload {
            bucket,
            key: key.clone(),
            upload,
            initiator: owner,
            owner,
            attributes,
            checksum: None,
        },
        PutPart {
            bucket,
            key,
            upload,
            number: 1,
            size,
            md5: [9; 16],
            checksum: None,
            sums,
            body,
            seal: None,
        },
    )
}

pub fn trash(log: &mut Log) {
    let encryption = Some(Encryption { method: EncryptionMethod::SseS3, wrapped_key: text("old key") });
    let seal = Some(Seal { salt: [1; 16], stored: 14 });
    log.run(PutObject { attributes: Attributes { encryption, ..Attributes::default() }, seal, ..file("z") });
    log.run(file("z"));
    let (bucket, place, _) = all_trash(&log.rows, None, usize::MAX).unwrap().pop().unwrap();
    let rewrap = Rewrap { replaces: text("old key"), wrapped_key: text("new key") };
    log.run(RewrapTrashed { bucket, place: place.clone(), rewrap });
    log.run(RestoreOver { bucket, place, current: Some(current(log, "z").0) });
}

pub fn renames(log: &mut Log) {
    let bucket = data();
    log.run(file("run/draft"));
    log.run(CountFolders { bucket });
    share(log, "run/");
    let source = current(log, "run/draft").0;
    log.run(RenameVersion {
        bucket,
        from: text("run/draft"),
        to: text("run/final"),
        source,
        replaces: Replaces::Nothing,
        is_conditional: true,
        wrapped_key: None,
        token: Some([7; 16]),
        links: Links::Follow,
        by: ada(),
    });
    let rename =
        FolderRename { bucket, from: text("run/"), to: text("done/"), by: ada(), requester: text("key") };
    log.run(BeginFolderRename {
        rename,
        is_conditional: false,
        stamp: None,
        shares_follow: true,
        page: None,
    });
    let files = vec![(current(log, "run/final").0, FileAction::Rename { wrapped_key: None })];
    let page = RenamePage { files, through: None, is_strict: true };
    log.run(ContinueFolderRename {
        bucket,
        from: text("run/"),
        position: Position::Files(Bytes::new()),
        page,
    });
    log.run(PutMovedObject { put: file("moved/final"), file: Dot::of(source) });
    log.run(delete("done/final"));
    log.run(VacatePath { bucket, path: text("done/"), moved_to: None });
    log.run(delete("moved/final"));
    // The site distrusts a jump of its clock by more than a month.
    for _ in 0..3 {
        log.elapsed_ms += EMPTY_FOLDER_MS / 2;
        log.run(file("later"));
    }
    log.run(ForgetFolders { folders: vec![(bucket, text("moved/"))] });
}

pub fn sync(log: &mut Log) {
    let bucket = data();
    log.run(CountFolders { bucket });
    log.run(PutLocally { put: file("notes/today"), file: None });
    log.run(SetMtime {
        bucket,
        key: text("notes/today"),
        version: current(log, "notes/today").0,
        seconds: 7,
    });
    let [completed, aborted] = [40, 41].map(|counter| {
        let (create, part) = upload(bucket, write(counter));
        let named = ChunkedUpload {
            user: ada(),
            name: counter.to_string(),
            bucket,
            key: "parts".into(),
            id: write(counter),
        };
        log.run_all([create.into(), NameChunks(named.clone()).into(), part.into()]);
        named
    });
    let complete = CompleteUpload {
        bucket,
        key: text("notes/today"),
        upload: completed.id,
        parts: vec![(1, [9; 16])],
        etag: ETag { md5: [4; 16], parts: Some(1) },
        checksum: None,
        condition: WriteCondition::default(),
        part_bytes_min: 5,
    };
    log.run(CompleteChunks { upload: completed, complete, owner: ada(), attributes: Attributes::default() });
    log.run(AbortChunks(aborted));
    let lock = DavLock {
        requester: bytes::Bytes::new(),
        path: "notes/".into(),
        token: [3; 16],
        user: ada(),
        owner: "editor".into(),
        is_exclusive: true,
        is_deep: true,
        expires: Timestamp(WALL + 60_000),
    };
    log.run(PutDavLock { bucket, lock, is_refresh: false });
    log.run(RemoveDavLocks { bucket, tokens: vec![[3; 16]] });
}
