//! The commands for account entries, usage and imports.

use mucura_metadata::accounts::{Audience, BucketSettings, EntryId, Kind, Share, Value};
use mucura_metadata::imports::{ImportProblem, ImportSource, Severity};
use mucura_metadata::usage::{Quota, Traffic, day_of};
use mucura_metadata::*;
use mucura_types::{Timestamp, UserId};

use crate::commands::{SITE, WALL, ada, commands, text};
use crate::files::{current, data, file, upload, write};
use crate::log::Log;
use crate::storage::endpoint;

fn change(log: &mut Log, steps: Vec<AccountStep>) {
    log.run(ChangeAccounts { read_at: u64::MAX, unchanged: vec![(ada(), Kind::Share)], steps });
}

fn entry(kind: Kind, name: &str, value: Value) -> AccountStep {
    let id = EntryId::new(SITE, ada(), kind, name);
    AccountStep::Put(PutEntry { id, value: Some(value), sealed_secret: text("secret"), keep_until: None })
}

pub fn share(log: &mut Log, path: &str) {
    let audience = Audience::Account { id: UserId(77), may_write: true };
    let share = Share {
        maker: ada(),
        bucket: data(),
        path: path.into(),
        audience,
        created: Timestamp(WALL),
        expires: None,
    };
    change(log, vec![entry(Kind::Share, "s1", Value::Share(share))]);
}

pub fn entries_and_usage(log: &mut Log) {
    let (user, key) =
        (UserId::new(SITE, 1002), NewKey { access_key: "AKEVE".into(), sealed_secret: text("secret") });
    let quota = Quota { bytes: Some(1 << 20), objects: Some(100), buckets: None };
    let bucket = CreateBucket { name: "eve".into(), owner: user, limit: 10, settings: NewBucket::default() };
    let settings = BucketSettings { quota, trash_days: 7 };
    for step in [
        AccountStep::CreateUser { id: user, name: "eve".into(), email: String::new() },
        AccountStep::SetEmail { user, email: "eve@example.org".into() },
        AccountStep::CreateKey(CreateKey { user, key }),
        AccountStep::SetKeyEnabled(SetKeyEnabled { access_key: "AKEVE".into(), enabled: false }),
        AccountStep::DeleteKey(DeleteKey { access_key: "AKEVE".into() }),
        AccountStep::CreateBucket { bucket, replication: None },
        AccountStep::SetUpBucket { name: "eve".into(), settings, lifecycle: text("<l/>") },
        entry(Kind::Quota, "", Value::Quota(quota)),
        AccountStep::Drop(EntryId::new(SITE, ada(), Kind::Quota, "")),
        AccountStep::GiveBucket { bucket: data(), owner: user },
    ] {
        change(log, vec![step]);
    }
    let traffic = Traffic { requests: 3, uploaded: 100, downloaded: 200 };
    log.run(AddTraffic { items: vec![TrafficItem { user, bucket: Some(data()), traffic }] });
    log.run(file("more"));
    log.run(RecordStored { buckets: vec![data()] });
    let day = day_of(Timestamp(WALL));
    log.run(FoldUsage { day, month: day - 14 });
}

/// Only a bucket from before format version 5 has to be counted.
pub fn first_count(log: &mut Log) {
    let upgraded = nodes(&log.rows).unwrap();
    *log = Log::default();
    log.run_all(commands(1));
    log.effects.clear();
    log.run_all(upgraded.into_iter().map(|(id, node)| ReportNode { id, node }.into()));
    log.run(CountUsage { bucket: data() });
}

pub fn imports(log: &mut Log) {
    let (owner, created) = (UserId::new(SITE, 1002), Timestamp(WALL - 5000));
    let key = NewKey { access_key: "AKEVE".into(), sealed_secret: text("secret") };
    log.run(ImportUser {
        id: owner,
        former_id: "e1".into(),
        name: "eve".into(),
        email: "eve@example.org".into(),
        created: Some(created),
        keys: vec![ImportedKey { key, enabled: false, created: Some(created) }],
        merges: false,
    });
    let users = TargetUsers { owner, others: OtherUsers::All };
    let webhook =
        NewWebhook { name: "hook".into(), url: "http://192.0.2.9/".into(), sealed_secret: None, users };
    log.run(ImportWebhook { webhook, created });
    log.run(ChangeWebhook {
        name: "hook".into(),
        url: "http://192.0.2.8/".into(),
        sealed_secret: Some(text("secret")),
    });
    let event = Event::Test { bucket: "kept".into(), at: created, request: RequestIds::default() };
    log.run(ImportEvents { queue: "q".into(), owner, events: vec![event] });

    let [bucket, cancelled] = ["kept", "cancelled"].map(|name| {
        let users = [("e1".into(), owner)].into();
        let source =
            ImportSource { endpoint: endpoint(), sealed_secrets: text("secret"), users, skips_policy: true };
        let Reply::Bucket(bucket) = log.run(StartImport { name: name.into(), owner, source }) else {
            panic!()
        };
        bucket
    });
    let pass = imports::progress(&log.rows, bucket).unwrap().unwrap().pass;
    let summary = VersionSummary { modified: created, ..current(log, "big").1.summary };
    let add = |key, body| {
        ImportStep::Add(Box::new(ImportedVersion {
            key: text(key),
            above: None,
            former_id: "v1".into(),
            former_etag: Some("other".into()),
            summary: summary.clone(),
            attributes: Attributes::default(),
            body,
        }))
    };
    let (create, part) = upload(bucket, write(40));
    let steps = [
        ImportStep::Created(created),
        ImportStep::Setting(BucketChange::Versioning(Versioning::Enabled)),
        ImportStep::BeginUpload(create),
        ImportStep::Part(part),
        add("parts", ImportedBody::Parts(write(40))),
        add("whole", ImportedBody::Whole { written: file("whole").body, seal: None }),
    ];
    log.run_all(steps.map(|step| Import { bucket, pass, step }.into()));
    let (order, _) = current_version(&log.rows, bucket, b"whole").unwrap().unwrap();
    let version = VersionPlace { key: text("whole"), order };
    let attributes = Attributes { tags: vec![("run".into(), "7".into())], ..Attributes::default() };
    let problem = ImportProblem {
        severity: Severity::Differs,
        key: Some("parts".into()),
        version: None,
        reason: "ETag".into(),
    };
    let steps = [
        ImportStep::Change { version: version.clone(), attributes },
        ImportStep::Remove { version, former_id: "v1".into() },
        ImportStep::Checkpoint { after: None, compared: 2, compared_bytes: 200, problems: vec![problem] },
    ];
    log.run_all(steps.map(|step| Import { bucket, pass, step }.into()));
    log.run(FinishImport { bucket, pass });
    log.run(CancelImport { bucket: cancelled });
}
