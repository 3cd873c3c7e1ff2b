//! The commands between sites that came after format version 1.

use mucura_metadata::accounts::{Entry, EntryId, EntryPage, EntryRecord, Kind, Value};
use mucura_metadata::merge::{Context, Dot};
use mucura_metadata::sync::conflicts::losers;
use mucura_metadata::*;
use mucura_types::{BucketId, HybridTime, Order, SiteId, Timestamp, UserId};

use crate::commands::{SITE, WALL, commands_of_sites, text};
use crate::files::{current, data, file};
use crate::log::Log;

const OTHER: SiteId = SiteId(9);

/// Links the sites, and brings the other site's user and bucket.
fn link(log: &mut Log) {
    log.run_all(commands_of_sites().into_iter().take(5));
}

pub fn accounts_and_copies(log: &mut Log) {
    link(log);
    let id = EntryId::new(OTHER, UserId::new(OTHER, 5), Kind::Ban, "");
    let value = Some(Value::Ban { reason: "left".into() });
    let record = EntryRecord { version: 1, change: 2, value, sealed_secret: text(""), keep_until: None };
    log.run(TakeEntries {
        from: OTHER,
        page: EntryPage { after: 0, through: 2, entries: vec![Entry { id, record }] },
    });

    let bucket = BucketId::new(OTHER, 1);
    log.run(DetachCopy { bucket });
    log.run(RemoveCopy { bucket, locked_until: Timestamp(0) });
    log.run(ApproveCopy { bucket });
}

pub fn own_bucket(log: &mut Log) {
    link(log);
    let (bucket, from, sites, deletions_max) = (data(), OTHER, vec![SITE, OTHER], 10_000);
    let replication =
        Replication { sites: sites.clone(), home: SITE, epoch: 0, writes: WritingSites::Any, deletions_max };
    log.run(ChangeBucket { bucket, change: BucketChange::Replication(replication) });
    log.run(SetReplicationDocument {
        bucket,
        document: Some(ReplicationDocument { sites, text: text("<r/>") }),
    });
    log.run(CountFolders { bucket });
    log.run(PutLocally { put: file("notes"), file: None });

    let mut version = current(log, "notes").1;
    version.summary.etag.md5 = [2; 16];
    version.lineage.file = Some(Dot { site: OTHER, sequence: 1 });
    version.seen = Some(Seen { has_others: false, changes: Context::default() });
    let order = |sequence| Order { time: HybridTime((WALL + sequence) << 16), site: OTHER, sequence };
    let sent = |key, sequence, body| {
        let version = Some(VersionRecord { body, ..version.clone() });
        vec![SentVersion {
            key: text(key),
            order: order(sequence),
            ended: Vec::new(),
            version,
            by_rule: false,
        }]
    };
    let mut context = Context::default();
    context.raise(OTHER, 5);
    let changes = SiteChanges { after: 5, through: 5, versions: Vec::new(), directory: 0 };
    let versions = sent("run/large", 5, Body::Elsewhere);
    let page = SentPage { start: None, end: None, versions, context, early_removals: Vec::new(), changes };
    log.run(TakePageV2(WithLineages(TakePage { bucket, from, page, deletions_max })));
    let changes =
        SiteChanges { after: 5, through: 6, versions: sent("notes", 6, version.body.clone()), directory: 0 };
    log.run(TakeChangesV2(WithLineages(TakeChanges {
        bucket,
        from,
        changes,
        acknowledged: None,
        deletions_max,
    })));
    let loser = losers(&log.rows, None, 1).unwrap().remove(0);
    log.run(SettleConflict { loser, to: Some(text("notes (from beijing)")), wrapped_key: None });

    log.run(NoteCopies { site: OTHER, notes: [(bucket, CopyNote::Renamed("data-lyon".into()))].into() });
    log.run(TakeOver { site: OTHER });
    log.run(ClosePeer { site: OTHER, end: LinkEnd::Lost });
    log.run(GiveUpBody {
        bucket,
        version: VersionPlace { key: text("run/large"), order: order(5) },
        asked: Vec::new(),
    });
    log.run(RecallVersions { bucket, site: OTHER });
}
