//! Lists all that users and operators have made, so that two states of the metadata can be compared.

use std::ops::{ControlFlow, Range};

use mucura_types::{BucketId, Order, Timestamp, WriteId};

use super::{Found, acknowledged, bucket_by_id, bucket_name, each, parts_of_upload, site};
use crate::codec::decode;
use crate::keys;
use crate::record::{Body, EncryptionMethod, Scope, VersionRecord};
use crate::view::View;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntryKind {
    Setting,
    User,
    AccessKey,
    Bucket,
    /// A page of a bucket's policy, lifecycle rules or the like.
    BucketDocument,
    Webhook,
    /// A version of an object, or a delete marker.
    Version,
}

/// A row that stands for something that people know by name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The key of the row, by which entries are sorted. That of a version stays the same when a newer one comes.
    pub row: Vec<u8>,
    pub kind: EntryKind,
    /// For a version, `bucket/key`.
    pub name: String,
    /// The row as it is stored.
    pub value: Vec<u8>,
    /// The bucket and the body of a version that a rebuilt site can find on its drives without the row.
    pub found_as: Option<(BucketId, WriteId)>,
    /// Whether it is a version that a linked site has, with its data.
    pub is_at_other_site: bool,
    /// For a renamed version, the time from its upload to its last rename.
    pub until_rename: Option<Range<Timestamp>>,
}

/// The tables that hold entries.
const TABLES: [(u8, EntryKind); 8] = [
    (keys::SETTING, EntryKind::Setting),
    (keys::USER_NAME, EntryKind::User),
    (keys::ACCESS_KEY, EntryKind::AccessKey),
    (keys::BUCKET, EntryKind::Bucket),
    (keys::BUCKET_DOCUMENT, EntryKind::BucketDocument),
    (keys::CURRENT_VERSION, EntryKind::Version),
    (keys::OTHER_VERSION, EntryKind::Version),
    (keys::WEBHOOK, EntryKind::Webhook),
];

/// The next `limit` entries behind the row `after`, which is empty for the first page.
///
/// # Errors
/// Rows cannot be read.
pub fn entries(view: &dyn View, after: &[u8], limit: usize) -> Found<Vec<Entry>> {
    let mut rows = Vec::new();
    for (table, kind) in TABLES {
        let sorts_as = if kind == EntryKind::Version { keys::CURRENT_VERSION } else { table };
        let from = match after.split_first() {
            Some((first, _)) if *first > sorts_as => continue,
            Some((first, rest)) if *first == sorts_as => [&[table], rest, &[0]].concat(),
            _ => vec![table],
        };
        let full = rows.len() + limit;
        each(view, (from, vec![table + 1]), |row, value| {
            rows.push(([&[sorts_as], row.get(1..).unwrap_or_default()].concat(), kind, value.to_vec()));
            Ok(if rows.len() < full { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
    }
    rows.sort();
    rows.into_iter().take(limit).map(|(row, kind, value)| entry(view, kind, row, value)).collect()
}

fn entry(view: &dyn View, kind: EntryKind, row: Vec<u8>, value: Vec<u8>) -> Found<Entry> {
    let rest = row.get(1..).unwrap_or_default();
    let id = BucketId(rest.first_chunk().copied().map_or(0, u64::from_be_bytes));
    let bucket = || bucket_name(view, id).map(Option::unwrap_or_default);
    let mut until_rename = None;
    let (name, found_as, is_at_other_site) = match kind {
        EntryKind::Version => {
            let (key, order) = keys::parse_version(&row).unwrap_or_default();
            let version: VersionRecord = decode(&value)?;
            until_rename = version.lineage.renamed.as_ref().map(|it| version.content_written()..it.at);
            let method = version.attributes.encryption.map(|encryption| encryption.method);
            let needs_client_key = matches!(method, Some(EncryptionMethod::SseC { .. }));
            let name = format!("{}/{}", bucket()?, String::from_utf8_lossy(&key));
            let found_as = match version.body {
                Body::Chunks(write) if !needs_client_key => Some((id, write)),
                Body::Parts(upload) if !needs_client_key => {
                    parts_of_upload(view, upload, 0, 1)?.pop().and_then(|(_, part)| {
                        if let Body::Chunks(write) = part.body { Some((id, write)) } else { None }
                    })
                }
                _ => None,
            };
            (name, found_as, is_at_other_site(view, id, order)?)
        }
        EntryKind::BucketDocument => (bucket()?, None, false),
        _ => (String::from_utf8_lossy(rest).into_owned(), None, false),
    };
    Ok(Entry { row, kind, name, value, found_as, is_at_other_site, until_rename })
}

fn is_at_other_site(view: &dyn View, bucket: BucketId, order: Order) -> Found<bool> {
    let own = site(view)?.map(|site| site.site);
    let replication = bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication);
    for peer in replication.into_iter().flat_map(|it| it.sites).filter(|site| Some(*site) != own) {
        let confirmed = acknowledged(view, Scope::Bucket(bucket), peer)?;
        let through = confirmed.context.last(order.site).min(confirmed.whole);
        if peer == order.site || (Some(order.site) == own && through >= order.sequence) {
            return Ok(true);
        }
    }
    Ok(false)
}
