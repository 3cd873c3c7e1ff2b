//! The commands of the recorded log: one of each kind at least, with every field filled.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::merge::{Context, Dot, Dots};
use mucura_metadata::*;
use mucura_types::{
    Adler32, BodySums, BucketId, ChunkId, DriveId, DriveSeat, HybridTime, LegalHold, NodeId, Order, Profile,
    PublicKeyHash, SessionId, SiteId, StoreId, TableId, Timestamp, UserId, WriteId, plan_table,
};

/// The wall clock before the first command. It goes on by a millisecond with each command.
pub const WALL: u64 = 1_800_000_000_000;
pub const SITE: SiteId = SiteId(3);

pub fn ada() -> UserId {
    UserId::new(SITE, 1000)
}

pub fn text(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

/// The item of garbage that was listed, or dated anew, by the command with this number.
fn garbage(number: u64) -> GarbageItem {
    GarbageItem {
        class: GarbageClass::AtOnce,
        since: HybridTime((WALL + number) << 16),
        garbage: Garbage::Write(WriteId { session: SessionId(1), counter: 22 }),
    }
}

/// One command of each kind, with every field filled.
pub fn commands(level: u32) -> Vec<Command> {
    let node = |n: u8| NodeRecord {
        name: format!("node{n}"),
        mesh: format!("192.0.2.{n}:7000"),
        s3: format!("http://192.0.2.{n}:9000"),
        admin: format!("http://192.0.2.{n}:9001"),
        sites: String::new(),
        store: Some(StoreId([n; 16])),
        key: Some(PublicKeyHash([n; 32])),
        software: Software { version: "0.1.0".into(), level },
    };
    let (bucket, upload) = (BucketId::new(SITE, 1), WriteId { session: SessionId(1), counter: 7 });
    let attributes = Attributes {
        headers: vec![("content-type".into(), "text/plain".into())],
        user: vec![("colour".into(), "red".into())],
        ..Attributes::default()
    };
    let checksum = Some(Checksum {
        algorithm: ChecksumAlgorithm::Crc64Nvme,
        kind: ChecksumKind::Composite(2),
        value: Bytes::from_static(&[1, 2, 3, 4, 5, 6, 7, 8]),
    });
    let chunk = ChunkRecord {
        start: 0,
        len: 100,
        profile: Profile::new(1, 1),
        table: TableId(1),
        exceptions: vec![
            ShardException { position: 1, at: Some(DriveId(1)) },
            ShardException { position: 0, at: None },
        ],
    };
    let seats =
        [1, 2].map(|n| DriveSeat { drive: DriveId(n), node: NodeId(u64::from(n)), rack: None, weight: 1 });
    let table = plan_table(TableId(1), Profile::new(1, 1), &seats, None).unwrap();
    let key = |name: &str| NewKey { access_key: name.into(), sealed_secret: text("sealed") };
    let add_drive = |n: u8| {
        Command::from(AddDrive {
            node: NodeId(u64::from(n)),
            store: StoreId([10 + n; 16]),
            weight: 1,
            path: format!("/d{n}"),
        })
    };
    let part = |number: u16, counter| {
        let write = WriteId { session: SessionId(1), counter };
        Command::from(PutPart {
            bucket,
            key: text("big"),
            upload,
            number,
            size: 100,
            md5: [9; 16],
            checksum: checksum.clone(),
            sums: BodySums::default(),
            body: Written::Chunks { write, chunks: vec![chunk.clone()], epoch: 4 },
            seal: None,
        })
    };
    let put = |key: Bytes, body| {
        Command::from(PutObject {
            bucket,
            key,
            owner: ada(),
            size: 100,
            etag: ETag { md5: [3; 16], parts: None },
            checksum: checksum.clone(),
            adler32: Adler32::default(),
            attributes: attributes.clone(),
            body,
            seal: None,
            condition: WriteCondition { if_match: None, if_none_match: Some(vec![]) },
        })
    };
    let create_upload = |key: Bytes, upload| {
        Command::from(CreateUpload {
            bucket,
            key,
            upload,
            initiator: UserId(77),
            owner: ada(),
            attributes: attributes.clone(),
            checksum: Some((ChecksumAlgorithm::Sha256, ChecksumType::FullObject)),
        })
    };
    let other = WriteId { session: SessionId(1), counter: 8 };
    let in_chunks = WriteId { session: SessionId(1), counter: 11 };
    vec![
        Command::from(InitSite(SiteSeed {
            site: SITE,
            name: "lyon".into(),
            ca_certificate: "ca".into(),
            sealed_secrets: text("sealed"),
            nodes: vec![node(1)],
        })),
        Command::from(AddNode { node: node(2) }),
        Command::from(ReportNode { id: NodeId(1), node: node(1) }),
        add_drive(1),
        add_drive(2),
        Command::from(SetTable { table, replaces: None, for_new_chunks: true }),
        Command::from(OpenSession { node: NodeId(1), nonce: [5; 16], takes_over: true }),
        Command::from(CreateUser {
            id: ada(),
            name: "ada".into(),
            email: "ada@example.org".into(),
            key: key("AKADA"),
        }),
        Command::from(CreateUser {
            id: UserId::new(SITE, 1001),
            name: "bob".into(),
            email: "bob@example.org".into(),
            key: key("AKBOB"),
        }),
        Command::from(CreateKey { user: ada(), key: key("AKADA2") }),
        Command::from(SetKeyEnabled { access_key: "AKADA2".into(), enabled: false }),
        Command::from(DeleteKey { access_key: "AKADA".into() }),
        Command::from(DeleteUser { user: UserId::new(SITE, 1001) }),
        create_bucket("data", NewBucket::default()),
        put(text("a/\0b"), Written::Inline(text("sealed body"))),
        put(text("c"), Written::Chunks { write: in_chunks, chunks: vec![chunk.clone()], epoch: 4 }),
        Command::from(ShardHome {
            chunk: ChunkId { write: in_chunks, number: 0 },
            position: 1,
            drive: DriveId(2),
            store: StoreId([12; 16]),
        }),
        create_upload(text("big"), upload),
        part(1, 21),
        part(2, 22),
        part(2, 23),
        Command::from(CompleteUpload {
            bucket,
            key: text("big"),
            upload,
            parts: vec![(1, [9; 16])],
            etag: ETag { md5: [4; 16], parts: Some(1) },
            checksum: checksum.clone(),
            condition: WriteCondition::default(),
            part_bytes_min: 5,
        }),
        create_upload(text("other"), other),
        Command::from(AbortUpload { bucket, key: text("other"), upload: other }),
        Command::from(DeleteObject {
            bucket,
            key: text("c"),
            version: None,
            by: ada(),
            bypass: false,
            condition: DeleteCondition { if_match: Some(vec![]), alone: true, ..DeleteCondition::default() },
        }),
        Command::from(ReplaceDrive {
            drive: DriveId(1),
            replaces: StoreId([11; 16]),
            store: StoreId([21; 16]),
            path: "/new".into(),
        }),
        create_bucket("empty", NewBucket::default()),
        Command::from(DeleteBucket { name: "empty".into(), id: BucketId::new(SITE, 2) }),
        Command::from(OpenSession { node: NodeId(2), nonce: [6; 16], takes_over: false }),
        Command::from(EndSession { session: SessionId(2) }),
    ]
}

pub fn create_bucket(name: &str, settings: NewBucket) -> Command {
    Command::from(CreateBucket { name: name.into(), owner: ada(), limit: 10, settings })
}

/// The commands that format 2 added, for all settings of buckets and all attributes of versions.
pub fn commands_of_versions() -> Vec<Command> {
    let (plain, locked) = (BucketId::new(SITE, 1), BucketId::new(SITE, 3));
    let acl = || {
        let grant = |grantee, permission| Grant { grantee, permission };
        let grants = vec![
            grant(Grantee::User(ada()), Permission::FullControl),
            grant(Grantee::AllUsers, Permission::Read),
            grant(Grantee::AuthenticatedUsers, Permission::Write),
            grant(Grantee::LogDelivery, Permission::ReadAcp),
            grant(Grantee::User(UserId(7)), Permission::WriteAcp),
        ];
        Some(Acl { grants })
    };
    let retention = |mode, until| Some(Retention { mode, until: Timestamp(until) });
    let governance = retention(RetentionMode::Governance, 1_900_000_000_000);
    let block = PublicAccessBlock {
        block_public_acls: true,
        ignore_public_acls: false,
        block_public_policy: true,
        restrict_public_buckets: false,
    };
    let attributes_with = |method, lock| Attributes {
        headers: vec![("content-type".into(), "text/plain".into())],
        user: vec![("colour".into(), "red".into())],
        tags: vec![("stage".into(), "raw".into()), ("run".into(), "7".into())],
        acl: acl(),
        lock,
        encryption: Some(Encryption { method, wrapped_key: Bytes::from_static(&[8; 60]) }),
        storage_class: Some("WARM".into()),
    };
    let put = |bucket, key, n: u8, attributes| {
        Command::from(PutObject {
            bucket,
            key: text(key),
            owner: ada(),
            size: 2,
            etag: ETag { md5: [n; 16], parts: None },
            checksum: None,
            adler32: Adler32::default(),
            attributes,
            body: Written::Inline(text("sealed body")),
            seal: Some(Seal { salt: [n; 16], stored: 11 }),
            condition: WriteCondition { if_match: None, if_none_match: None },
        })
    };
    let change = |bucket, change| Command::from(ChangeBucket { bucket, change });
    let document = |document, text| {
        change(plain, BucketChange::Document { document, text: Some(Bytes::from_static(text)) })
    };
    let delete = |bucket, key, version, bypass, current| {
        let condition = DeleteCondition { current, ..DeleteCondition::default() };
        let (key, by) = (text(key), ada());
        Command::from(DeleteObject { bucket, key, version, by, bypass, condition })
    };
    let change_version_at = |key, version, at, change| {
        Command::from(ChangeVersion { bucket: locked, key: text(key), version, at, change })
    };
    let change_version = |key, version, change| change_version_at(key, version, None, change);
    let upload = WriteId { session: SessionId(1), counter: 30 };
    let attributes = attributes_with(EncryptionMethod::SseC { key_md5: [6; 16] }, Lock::default());
    let other_upload = WriteId { session: SessionId(1), counter: 31 };
    let rewrap = Rewrap { replaces: Bytes::from_static(&[8; 60]), wrapped_key: Bytes::from_static(&[7; 64]) };
    let progress = |place| Command::from(NoteProgress { work: "lifecycle".into(), place });
    // The ids that versions get when the test replays the log.
    let at = |number: u64, sequence| {
        let order = Order { time: HybridTime((WALL + number) << 16), site: SITE, sequence };
        VersionId::At(order)
    };
    let (first, second) = (at(51, 34), at(52, 35));
    let VersionId::At(middle) = second else { panic!() };
    let (VersionId::At(old), VersionId::At(successor)) = (at(54, 37), at(76, 54)) else { panic!() };
    // The order of the delete marker, which is right above the version that it hides.
    let newest = Order { time: old.time.for_marker(), site: SITE, sequence: 47 };
    let marker = VersionId::At(newest);
    let settings = NewBucket {
        acl: None,
        ownership: Some(Ownership::BucketOwnerPreferred),
        lock: true,
        tags: Some(Bytes::from_static(b"tags")),
    };
    let open = NewBucket { acl: acl(), ownership: Some(Ownership::ObjectWriter), lock: false, tags: None };
    vec![
        // From 31: in a bucket that has never kept versions, then keeps them, then stops.
        put(plain, "v", 1, attributes_with(EncryptionMethod::SseS3, Lock::default())),
        change(plain, BucketChange::Versioning(Versioning::Enabled)),
        put(
            plain,
            "v",
            2,
            attributes_with(EncryptionMethod::SseKms { key_id: "of theirs".into() }, Lock::default()),
        ),
        delete(plain, "v", None, false, None),
        change(plain, BucketChange::Versioning(Versioning::Suspended)),
        delete(plain, "v", None, false, None),
        put(plain, "a/\0b", 3, Attributes::default()),
        change(plain, BucketChange::Acl(acl())),
        change(plain, BucketChange::Ownership(Some(Ownership::ObjectWriter))),
        change(plain, BucketChange::PublicAccess(Some(block))),
        // From 41: documents.
        document(BucketDocument::Policy, b"{}"),
        document(BucketDocument::Cors, b"<c/>"),
        document(BucketDocument::Lifecycle, b"<l/>"),
        document(BucketDocument::Website, b"<w/>"),
        document(BucketDocument::Tagging, b"<t/>"),
        document(BucketDocument::Encryption, b"<e/>"),
        document(BucketDocument::Notification, b"<n/>"),
        document(BucketDocument::Logging, b"<o/>"),
        change(plain, BucketChange::Document { document: BucketDocument::Website, text: None }),
        // From 50: in a bucket whose versions can be locked.
        create_bucket("locked", settings),
        put(
            locked,
            "k",
            1,
            attributes_with(
                EncryptionMethod::SseS3,
                Lock { retention: governance, legal_hold: Some(LegalHold::On) },
            ),
        ),
        put(locked, "k", 2, attributes_with(EncryptionMethod::SseS3, Lock::default())),
        change(
            locked,
            BucketChange::Lock(Some(DefaultRetention {
                mode: RetentionMode::Governance,
                period: RetentionPeriod::Days(3),
            })),
        ),
        put(locked, "k", 3, Attributes::default()),
        change(
            locked,
            BucketChange::Lock(Some(DefaultRetention {
                mode: RetentionMode::Compliance,
                period: RetentionPeriod::Years(1),
            })),
        ),
        put(locked, "l", 4, Attributes::default()),
        // From 57: changes of the attributes of versions.
        change_version("l", None, VersionChange::Tags(vec![("stage".into(), "done".into())])),
        change_version("k", None, VersionChange::Acl(acl())),
        change_version("k", Some(first), VersionChange::LegalHold(LegalHold::Off)),
        change_version(
            "k",
            Some(first),
            VersionChange::Retention { retention: retention(RetentionMode::Compliance, 9), bypass: true },
        ),
        change_version("k", Some(second), VersionChange::LegalHold(LegalHold::On)),
        change_version("k", None, VersionChange::Retention { retention: None, bypass: true }),
        change_version("k", Some(second), VersionChange::Retention { retention: governance, bypass: false }),
        // From 64: deletions of all kinds.
        delete(locked, "k", None, false, None),
        delete(locked, "k", Some(first), false, Some(newest)),
        delete(locked, "k", Some(marker), true, None),
        delete(plain, "v", Some(VersionId::Null), false, None),
        // From 68: an encrypted upload.
        Command::from(CreateUpload {
            bucket: locked,
            key: text("m"),
            upload,
            initiator: UserId(77),
            owner: ada(),
            attributes,
            checksum: None,
        }),
        Command::from(PutPart {
            bucket: locked,
            key: text("m"),
            upload,
            number: 1,
            size: 2,
            md5: [9; 16],
            checksum: None,
            sums: BodySums::default(),
            body: Written::Inline(text("sealed part")),
            seal: Some(Seal { salt: [4; 16], stored: 11 }),
        }),
        Command::from(CompleteUpload {
            bucket: locked,
            key: text("m"),
            upload,
            parts: vec![(1, [9; 16])],
            etag: ETag { md5: [4; 16], parts: Some(1) },
            checksum: None,
            condition: WriteCondition::default(),
            part_bytes_min: 5,
        }),
        progress(text("k/1")),
        progress(Bytes::new()),
        progress(text("k/2")),
        create_bucket("open", open),
        // Changes and deletions on the conditions that lifecycle rules set.
        change_version_at(
            "k",
            Some(second),
            Some(middle),
            VersionChange::StorageClass {
                from: Some("WARM".into()),
                tags: Vec::new(),
                to: Some("COLD".into()),
            },
        ),
        put(locked, "k", 5, Attributes::default()),
        Command::from(DeleteObject {
            bucket: locked,
            key: text("k"),
            version: Some(VersionId::At(old)),
            by: ada(),
            bypass: true,
            condition: DeleteCondition {
                noncurrent: Some(Noncurrent { at: old, successor, newer: 0 }),
                ..DeleteCondition::default()
            },
        }),
        Command::from(RedateGarbage { item: garbage(21) }),
        Command::from(ForgetGarbage { item: garbage(78) }),
        // Data keys that are wrapped by another key.
        change_version("k", Some(second), VersionChange::Rewrap(rewrap.clone())),
        Command::from(CreateUpload {
            bucket: locked,
            key: text("n"),
            upload: other_upload,
            initiator: UserId(77),
            owner: ada(),
            attributes: attributes_with(EncryptionMethod::SseS3, Lock::default()),
            checksum: None,
        }),
        Command::from(RewrapUpload { bucket: locked, key: text("n"), upload: other_upload, rewrap }),
    ]
}

/// Notification rules, their targets, and a write that makes events.
pub fn commands_of_events() -> Vec<Command> {
    let bucket = BucketId::new(SITE, 1);
    let (queue, hook) = (EventTarget::Queue("q".into()), EventTarget::Webhook("hook".into()));
    let rule = |target: &EventTarget, event, prefix| NotificationRule {
        id: format!("to-{}", target.name()),
        target: target.clone(),
        events: vec![event, ObjectEvent::Transitioned],
        prefix: text(prefix),
        suffix: text("d"),
    };
    let rules = vec![rule(&queue, ObjectEvent::CreatedCopy, "tol"), rule(&hook, ObjectEvent::Removed, "")];
    let add = |name: &str| {
        Command::from(AddWebhook(NewWebhook {
            name: name.into(),
            url: "http://192.0.2.9/".into(),
            sealed_secret: Some(text("sealed")),
            users: TargetUsers { owner: UserId(1), others: OtherUsers::All },
        }))
    };
    let put = PutObject {
        bucket,
        key: text("told"),
        owner: ada(),
        size: 1,
        etag: ETag { md5: [4; 16], parts: None },
        checksum: None,
        adler32: Adler32::default(),
        attributes: Attributes::default(),
        body: Written::Inline(text("x")),
        seal: None,
        condition: WriteCondition::default(),
    };
    let notification = Notification { text: text("<n/>"), rules };
    vec![
        add("hook"),
        add("other"),
        Command::from(ChangeBucket { bucket, change: BucketChange::Notification(Some(notification)) }),
        Command::from(put),
        Command::from(SetTargetUsers { target: queue.clone(), others: OtherUsers::Only(vec![UserId(1)]) }),
        Command::from(DropEvents { target: queue, through: 1000 }),
        Command::from(RemoveWebhook { name: "other".into() }),
        Command::from(PauseWork { work: "scrub".into(), paused: true }),
        Command::from(AcceptClock { seen: Timestamp(WALL) }),
    ]
}

/// The keys that all nodes share are replaced.
pub fn commands_of_shared_keys() -> Vec<Command> {
    let site_key = NewSiteKey { number: 4_000_000_001, fingerprint: "9f2c61d07ab3e845".into() };
    vec![
        Command::from(ChangeRootKey(RootKeyRecord {
            access_key: "ROOT2".into(),
            sealed_secret: text("sealed"),
        })),
        Command::from(AddSiteKey(site_key.clone())),
        Command::from(UseSiteKey(site_key)),
        Command::from(ChangeAuthority {
            replaces: "ca".into(),
            ca_certificate: "ca 2".into(),
            sealed_secrets: text("sealed 2"),
        }),
    ]
}

/// Another site is linked, and its users, buckets and versions come over.
pub fn commands_of_sites() -> Vec<Command> {
    let (other, bucket) = (SiteId(9), BucketId::new(SiteId(9), 1));
    let user = UserId::new(other, 5);
    let peer = PeerRecord {
        name: "beijing".into(),
        ca_certificates: vec!["ca".into()],
        nodes: vec![(NodeId(1), "198.51.100.7:7000".into())],
    };
    let (sites, writes) = (vec![SITE, other], WritingSites::Any);
    let replication =
        |home| Replication { sites: sites.clone(), home, epoch: 0, writes, deletions_max: 10_000 };
    let record = BucketRecord {
        id: bucket,
        owner: user,
        created: Timestamp(WALL),
        versioning: Versioning::Never,
        lock: None,
        acl: None,
        ownership: None,
        public_access: None,
        replication: Some(replication(other)),
        documents: Vec::new(),
    };
    let access_key =
        AccessKeyRecord { user, sealed_secret: text("sealed"), enabled: true, created: Timestamp(WALL) };
    let items = vec![
        SentItem::User {
            user,
            record: Some(UserRecord {
                name: "li".into(),
                email: "li@example.org".into(),
                created: Timestamp(WALL),
            }),
        },
        SentItem::AccessKey { access_key: "AKLI".into(), record: Some(access_key) },
        SentItem::Bucket { bucket, record: Some(NamedBucket { name: "shared".into(), record }) },
        SentItem::Document { bucket, document: BucketDocument::Policy, text: Some(text("{}")) },
    ];
    let range = |start, end| Some(DirectoryRange { start, end });
    let take_directory = |after, through, items, range, acknowledged| {
        let changes = DirectoryChanges { after, through, items, range };
        Command::from(TakeDirectory { from: other, changes, acknowledged })
    };
    let order = |sequence| Order { time: HybridTime((WALL + 2 * sequence) << 16), site: other, sequence };
    let version = |sequence: u64, merge| VersionRecord {
        summary: VersionSummary {
            delete_marker: false,
            null: true,
            size: 1,
            etag: ETag { md5: [5; 16], parts: None },
            modified: Timestamp(WALL),
            owner: user,
            checksum: None,
            adler32: Adler32::default(),
            storage_class: None,
        },
        body: Body::Inline(text("sealed body")),
        seal: None,
        attributes: Attributes { tags: vec![("n".into(), sequence.to_string())], ..Attributes::default() },
        merge,
        seen: Some(Seen { has_others: true, changes: Context::default() }),
        lineage: <_>::default(),
    };
    let dot = |site, sequence| Dot { site, sequence };
    let changed = Box::new(MergeState {
        dots: Dots::one(dot(other, 8), Lock::default()),
        tags: order(9),
        acl: order(4),
        storage_class: order(4),
        is_conflict: false,
    });
    let sent = |sequence, merge, ended| SentVersion {
        key: text("k"),
        order: order(sequence),
        ended,
        version: Some(version(sequence, merge)),
        by_rule: false,
    };
    // The bytes of these come later.
    let large = |sequence| {
        let version = VersionRecord { body: Body::Elsewhere, ..version(sequence, None) };
        let (key, order, ended) = (text("large"), order(sequence), Vec::new());
        SentVersion { key, order, ended, version: Some(version), by_rule: false }
    };
    let take_body = |sequence, part| {
        let (key, order, body) = (text("large"), order(sequence), Written::Inline(text("x")));
        Command::from(TakeBody { bucket, key, order, part, body })
    };
    let record = PartRecord {
        size: 1,
        md5: [8; 16],
        modified: Timestamp(WALL),
        checksum: None,
        sums: BodySums::default(),
        body: Body::Elsewhere,
        seal: None,
    };
    let upload = WriteId { session: SessionId(1), counter: 99 };
    let part = TakenPart { upload, number: 1, record, is_last: true };
    let mut context = Context::default();
    context.raise(other, 12);
    let changes = |after, through, versions| SiteChanges { after, through, versions, directory: 3 };
    let page = SentPage {
        start: None,
        end: Some(VersionPlace { key: text("l"), order: order(1) }),
        versions: vec![sent(5, None, Vec::new()), sent(4, Some(changed), Vec::new())],
        context: context.clone(),
        early_removals: vec![dot(SiteId(10), 77)],
        changes: changes(12, 12, Vec::new()),
    };
    let last_page = SentPage { start: page.end.clone(), end: None, versions: Vec::new(), ..page.clone() };
    let own = BucketId::new(SITE, 1);
    let delete = |key| {
        let (bucket, condition) = (own, DeleteCondition::default());
        let (key, version, by) = (text(key), None, ada());
        Command::from(DeleteObject { bucket, key, version, by, bypass: false, condition })
    };
    vec![
        Command::from(InviteSite { invitation: [7; 32], until: Timestamp(WALL + 1_000_000) }),
        Command::from(LinkPeer {
            site: other,
            peer: peer.clone(),
            invitation: Some([7; 32]),
            managed_this: true,
        }),
        Command::from(TakeBack {
            from: other,
            through: 1,
            items: Vec::new(),
            range: DirectoryRange { start: None, end: None },
        }),
        take_directory(3, 3, items, range(None, Some(DirectoryItem::Bucket(BucketId(u64::MAX)))), None),
        take_directory(
            3,
            4,
            Vec::new(),
            range(Some(DirectoryItem::Bucket(BucketId(u64::MAX))), None),
            Some(1),
        ),
        Command::from(TakePage { bucket, from: other, page, deletions_max: 10_000 }),
        Command::from(TakePage { bucket, from: other, page: last_page, deletions_max: 10_000 }),
        Command::from(TakeChanges {
            bucket,
            from: other,
            changes: changes(
                12,
                16,
                vec![
                    sent(14, None, vec![dot(other, 5), dot(SiteId(11), 3)]),
                    large(13),
                    large(15),
                    large(16),
                ],
            ),
            acknowledged: Some(Acknowledged {
                context,
                whole: 2,
                missing: Some(MissingBytes { versions: 3, bytes: 4, since: Timestamp(5) }),
                is_comparing: true,
            }),
            deletions_max: 10_000,
        }),
        take_body(15, None),
        take_body(16, Some(part)),
        Command::from(ChangeBucket { bucket: own, change: BucketChange::Replication(replication(SITE)) }),
        delete("told"),
        delete("big"),
        Command::from(TrimFeed { scope: Scope::Bucket(own), through: 1 << 47 }),
        Command::from(NotePeer { site: other, peer }),
        Command::from(RenewVersion { bucket, key: text("large"), order: order(15) }),
        Command::from(NoteInStep {
            site: other,
            given: Exchanged { versions: 7, bytes: 6, ..Exchanged::default() },
            was_away: true,
        }),
        Command::from(HoldChanges { bucket, from: other }),
        Command::from(ReleaseChanges { bucket, until: Timestamp(WALL + 1) }),
        Command::from(OpenSession { node: NodeId(1), nonce: [77; 16], takes_over: true }),
        Command::from(NoteSetBack { seen: WALL }),
        Command::from(EndRecovery),
        Command::from(TakeOver { site: other }),
        Command::from(GiveUpBody {
            bucket,
            version: VersionPlace { key: text("large"), order: order(13) },
            asked: vec![other],
        }),
        Command::from(ClosePeer { site: other, end: LinkEnd::Forced }),
    ]
}

/// A node is removed, after its chunks were given another table.
pub fn commands_of_a_removal() -> Vec<Command> {
    let seats =
        [1, 2].map(|n| DriveSeat { drive: DriveId(n), node: NodeId(u64::from(n)), rack: None, weight: 1 });
    let table = plan_table(TableId(2), Profile::new(1, 1), &seats, None).unwrap();
    let left = plan_table(TableId(3), Profile::new(1, 0), &seats[..1], None).unwrap();
    let write = |counter| WriteId { session: SessionId(1), counter };
    let chunks = (1..20).map(|counter| ChunkId { write: write(counter), number: 0 }).collect();
    vec![
        Command::from(SetTable { table, replaces: Some(TableId(1)), for_new_chunks: false }),
        Command::from(MoveChunks { chunks, table: TableId(2) }),
        Command::from(GiveUpDrives { drives: vec![DriveId(2)], given_up: true }),
        Command::from(SetLeaving { drives: vec![DriveId(2)], leaves: true }),
        Command::from(SetTable { table: left, replaces: Some(TableId(2)), for_new_chunks: true }),
        Command::from(RemoveDrives { drives: vec![DriveId(2)] }),
        Command::from(SetMaintenance { node: NodeId(1), until: Timestamp(WALL + 1_000_000) }),
        Command::from(ChangeSetting { name: "storage.gc_grace_s".to_owned(), value: Some(3600) }),
        Command::from(LabelNodes { nodes: vec![NodeId(1)], label: NodeLabel::Rack(Some("a1".to_owned())) }),
        Command::from(WeighDrive { drive: DriveId(1), weight: 7 }),
        Command::from(RemoveNode { node: NodeId(2) }),
    ]
}

/// One of the versions that were removed comes back, and the others go for good.
pub fn commands_of_trash(rows: &BTreeMap<Bytes, Bytes>) -> Vec<Command> {
    let mut removed =
        all_trash(rows, None, usize::MAX).unwrap().into_iter().map(|(bucket, place, _)| (bucket, place));
    let (bucket, place) = removed.find(|(of, at)| current_version(rows, *of, &at.key) == Ok(None)).unwrap();
    let places: Vec<_> = removed.filter(|(of, _)| *of == bucket).map(|(_, place)| place).collect();
    assert!(!places.is_empty());
    let other = SiteId(9);
    let peer = PeerRecord { name: "beijing".into(), ca_certificates: Vec::new(), nodes: Vec::new() };
    vec![
        Command::from(RestoreVersion { bucket, place }),
        Command::from(EmptyTrash { bucket, places }),
        Command::from(LinkPeer { site: other, peer, invitation: None, managed_this: false }),
        Command::from(ClosePeer { site: other, end: LinkEnd::Lost }),
        Command::from(NoteReturned { site: other }),
        Command::from(RenameUser { user: ada(), name: "ada.l".into() }),
    ]
}

/// All nodes lost their metadata, and the site begins anew with a copy.
pub fn commands_of_a_rebuild(rows: &BTreeMap<Bytes, Bytes>, level: u32) -> Vec<Command> {
    let node = NodeRecord {
        name: "n9".into(),
        mesh: "192.0.2.9:7400".into(),
        s3: "http://192.0.2.9:9000".into(),
        admin: "http://192.0.2.9:9400".into(),
        sites: String::new(),
        store: Some(StoreId([9; 16])),
        key: None,
        software: Software { version: "0.1.0".into(), level },
    };
    let (drive, record) = drives(rows).unwrap().pop_first().unwrap();
    let chunk = chunks_from(rows, None, 1).unwrap().pop().unwrap();
    let before = chunk.1.exceptions;
    let after = vec![ShardException { position: 0, at: Some(drive) }];
    let total = FoundShards { moved: 1, lost: 2, objects: 3, unknown: 4 };
    let (store, path) = (record.store, "/mnt/9".into());
    vec![
        Command::from(RebuildSite { id: NodeId(9), node }),
        Command::from(AdoptDrive { drive, store, node: NodeId(9), weight: 1, path }),
        Command::from(BringBack {
            put: PutObject {
                bucket: BucketId::new(SITE, 1),
                key: text("back"),
                owner: ada(),
                size: 1,
                etag: ETag { md5: [1; 16], parts: None },
                checksum: None,
                adler32: Adler32::default(),
                attributes: Attributes::default(),
                body: Written::Inline(text("sealed")),
                seal: None,
                condition: WriteCondition::default(),
            },
            written: Timestamp(WALL - 7),
        }),
        Command::from(PlaceShards(FoundPlaces {
            chunks: vec![NewPlaces { chunk: chunk.0, before, after }],
            objects: vec![FoundObject {
                what: FoundWhat::Lost,
                bucket: BucketId::new(SITE, 1),
                key: text("k"),
            }],
            total,
            stage: SearchStage::Ends,
        })),
    ]
}
