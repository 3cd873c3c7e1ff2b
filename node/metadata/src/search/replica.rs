//! Gives a version the data back that this site had fetched from another one before it was rebuilt. The other site may have
//! dropped its own copy since.

use bytes::Bytes;
use mucura_types::{BucketId, Order, WriteId};
use serde::{Deserialize, Serialize};

use super::findings::{self, Fate, Finding};
use crate::cache::{self, Fill};
use crate::command::{RecoverReplica, RecoverTrashEntry};
use crate::decide::garbage::discard_body;
use crate::decide::object::check_attributes;
use crate::decide::version::Slot;
use crate::decide::{Decided, missing};
use crate::keeping::keeping;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{
    Attributes, Body, ETag, GarbageClass, Lineage, PartRecord, Seal, TrashPlace, TrashedVersion,
    VersionPlace, VersionRecord, VersionSummary,
};
use crate::rename::{BodyOwner, previous};
use crate::reply::Rejection;
use crate::shares::ShareSet;
use crate::site_clock::Stamps;
use crate::view::View;
use crate::{keys, placement, rename};

/// How many versions of a key are compared with found data.
const VERSIONS_MAX: usize = 32;

/// What the shards of a body say about the version that another site has written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaOf {
    order: Order,
    body_of: Dot,
    etag: ETag,
    seal: Option<Seal>,
    /// The body in its record has no meaning.
    pub part: Option<(u16, PartRecord)>,
}

/// What the trash needs besides [`ReplicaOf`] if no site has the version any more.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaDetails {
    summary: VersionSummary,
    pub attributes: Attributes,
    lineage: Lineage,
}

impl ReplicaDetails {
    pub fn new(version: &VersionRecord) -> Self {
        let mut lineage = version.lineage.clone().with_former_keys(Vec::new());
        if let Some(renamed) = &mut lineage.renamed {
            (renamed.history, renamed.token) = (None, None);
        }
        Self { summary: version.summary.clone(), attributes: version.attributes.clone(), lineage }
    }

    pub fn file(&self, of: &ReplicaOf) -> Dot {
        self.lineage.file.unwrap_or(Dot::of(of.order))
    }
}

impl ReplicaOf {
    pub fn new((order, version): (Order, &VersionRecord), part: Option<(u16, PartRecord)>) -> Self {
        Self { order, body_of: version.body_of(order), etag: version.summary.etag, seal: version.seal, part }
    }

    /// The version that lacks this data, in a bucket with a keeper. It may have been renamed, restored or deleted since it had this key.
    ///
    /// The marks do not matter: a former keeper has the only copy until the next one has fetched it.
    pub fn waiting_version(
        &self,
        view: &dyn View,
        (bucket, key): (BucketId, &Bytes),
    ) -> Found<Option<(BodyOwner, VersionRecord)>> {
        if keeping(view, bucket)?.is_none() {
            return Ok(None);
        }
        for (place, version) in self.matching_versions(view, (bucket, key))? {
            if version.body == Body::Elsewhere
                || (version.body_of(place.order()) == self.body_of
                    && self.dropped_piece(view, &version)?.is_some())
            {
                return Ok(Some((place, version)));
            }
        }
        Ok(None)
    }

    /// Whether the bucket has a keeper, and neither a version nor the trash has a record of this data.
    pub fn is_removed(&self, view: &dyn View, (bucket, key): (BucketId, &Bytes)) -> Found<bool> {
        Ok(keeping(view, bucket)?.is_some() && self.matching_versions(view, (bucket, key))?.is_empty())
    }

    /// The versions of `file` that lack data with this ETag. A restore gives data a new identity, so only their data key can
    /// show that it is the same.
    pub fn later_versions(
        &self,
        view: &dyn View,
        (bucket, key): (BucketId, &Bytes),
        file: Dot,
    ) -> Found<Vec<(VersionPlace, VersionRecord)>> {
        let mut found = Vec::new();
        if keeping(view, bucket)?.is_none() {
            return Ok(found);
        }
        for place in [places_at(view, bucket, key)?, previous::awaited(view, bucket, file)?].concat() {
            if let Some(version) = query::version_at(view, bucket, &place.key, place.order)?
                && version.body == Body::Elsewhere
                && self.has_etag_and_seal(&version)
            {
                found.push((place, version));
            }
        }
        Ok(found)
    }

    /// The records that certainly describe this data. Those in the trash come last.
    fn matching_versions(
        &self,
        view: &dyn View,
        (bucket, key): (BucketId, &Bytes),
    ) -> Found<Vec<(BodyOwner, VersionRecord)>> {
        let mut places = vec![BodyOwner::Version(VersionPlace { key: key.clone(), order: self.order })];
        places.extend(rename::owners(view, bucket, self.body_of)?);
        places.extend(places_at(view, bucket, key)?.into_iter().map(BodyOwner::Version));
        places.extend(query::trashed_at(view, bucket, key, self.order)?.map(|it| BodyOwner::Trashed(it.0)));
        places.sort_by_key(|place| matches!(place, BodyOwner::Trashed(_)));
        let mut found = Vec::new();
        for place in places {
            let Some(version) = place.version(view, bucket)? else { continue };
            // Two encrypted multipart uploads of one file have the same ETag, but different data keys.
            let is_certain = version.body_of(place.order()) == self.body_of
                || version.seal.is_some()
                || (version.attributes.encryption.is_none()
                    && self.part.iter().all(|(_, it)| it.seal.is_none()));
            if is_certain && self.has_etag_and_seal(&version) {
                found.push((place, version));
            }
        }
        Ok(found)
    }

    fn has_etag_and_seal(&self, version: &VersionRecord) -> bool {
        (version.summary.etag, version.seal) == (self.etag, self.seal)
    }

    /// The body or part that the records still name for this data, if the site may have dropped it before it fetched the data again.
    fn dropped_piece(&self, view: &dyn View, version: &VersionRecord) -> Found<Option<Body>> {
        let piece = match (&version.body, &self.part) {
            (Body::Parts(upload), Some((number, _))) => {
                query::part(view, *upload, *number)?.map(|it| it.body)
            }
            (body, None) => Some(body.clone()),
            _ => None,
        };
        let Some(Body::Chunks(body)) = piece else { return Ok(None) };
        let copy = placement::current_copy(view, body)?;
        // The search does not record which blobs a back end lacks.
        let may_be_gone = copy.backend.is_some()
            || query::chunks_of_write(view, copy.write)?.iter().any(|(_, chunk)| chunk.lacks_shards());
        Ok(piece.filter(|_| may_be_gone))
    }
}

fn places_at(view: &dyn View, bucket: BucketId, key: &Bytes) -> Found<Vec<VersionPlace>> {
    let orders = query::places(view, bucket, key, None, VERSIONS_MAX)?;
    Ok(orders.into_iter().map(|order| VersionPlace { key: key.clone(), order }).collect())
}

fn is_known(body: WriteId, rows: &Overlay<'_>) -> Found<bool> {
    Ok(placement::is_live(rows, body)? || query::garbage_of_write(rows, body)?.is_some())
}

pub(crate) fn recover_trash_entry(
    found: &RecoverTrashEntry,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let RecoverTrashEntry { bucket, key, of, details, body } = found;
    query::unended_rebuild(rows)?.ok_or(Rejection::OutOfTurn)?;
    let record = query::bucket_by_id(rows, *bucket)?.ok_or(Rejection::NoSuchBucket)?;
    if is_known(*body, rows)? || !of.is_removed(rows, (*bucket, key))? {
        return Ok(());
    }
    let ReplicaDetails { summary, attributes, lineage } = details.clone();
    check_attributes(key, &attributes)?;
    let version = VersionRecord {
        summary,
        body: Body::Elsewhere,
        seal: of.seal,
        attributes,
        merge: None,
        seen: None,
        lineage,
    };
    // The time of its removal is unknown, so restoring the key prefers every other entry.
    let place = TrashPlace { key: key.clone(), change: 0, order: of.order };
    rows.put(keys::trash(*bucket, &place), &TrashedVersion { removed: stamps.timestamp(), version });
    Ok(ShareSet::load(&record, rows)?.note_recovered(key, stamps, rows)?)
}

pub(crate) fn recover_replica(found: &RecoverReplica, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let RecoverReplica { bucket, key, of, body, copy, .. } = found;
    let rebuild = query::unended_rebuild(rows)?.ok_or(Rejection::OutOfTurn)?;
    let record = query::bucket_by_id(rows, *bucket)?.ok_or(Rejection::NoSuchBucket)?;
    let waiting = of.waiting_version(rows, (*bucket, key))?;
    let is_known = is_known(*body, rows)?;
    let Some((place, mut version)) = waiting.filter(|_| !is_known) else { return Ok(()) };
    let (key, order) = (place.key().clone(), place.order());
    let (size, seal) =
        of.part.as_ref().map_or((version.summary.size, version.seal), |(_, it)| (it.size, it.seal));
    placement::attach_body(*body, copy, seal.map_or(size, |seal| seal.stored), rows)?;
    if let Some(dropped) = of.dropped_piece(rows, &version)? {
        discard_body(&dropped, GarbageClass::AfterGrace, stamps, rows);
    }
    let put_part = |upload, (number, part): &(u16, PartRecord)| {
        rows.put(keys::part(upload, *number), &PartRecord { body: Body::Chunks(*body), ..part.clone() });
    };
    match (&of.part, &version.body) {
        (None, _) => version.body = Body::Chunks(*body),
        (Some(part), Body::Parts(upload)) => put_part(*upload, part),
        (Some(part @ (number, _)), _) => {
            let mut fill = collected_parts(*bucket, order, stamps, rows)?;
            let upload = *fill.upload.get_or_insert(found.upload);
            if let Some(old) = query::part(rows, upload, *number)? {
                discard_body(&old.body, GarbageClass::AtOnce, stamps, rows);
            }
            put_part(upload, part);
            version.body = Body::Parts(upload);
            if !missing::is_whole(&version, rows)? {
                cache::put_fill(&fill, rows);
                return Ok(());
            }
            cache::put_fill(&Fill { upload: None, ..fill }, rows);
            cache::end_fill((*bucket, order), fill.node, stamps, rows)?;
        }
    }
    let (size, written) = (Some(version.summary.size), Some(version.summary.modified));
    let fate = match place {
        BodyOwner::Version(_) => {
            missing::forget(*bucket, order, stamps, rows)?;
            Slot::open(&record, &key, rows)?.restate((order, &version), rows);
            Fate::Completed
        }
        BodyOwner::Trashed(place) => {
            let trashed = query::trashed(rows, *bucket, &place)?.ok_or(Rejection::NoSuchVersion)?;
            rename::index_trashed_at(*bucket, place.clone(), &version, rows);
            rows.put(keys::trash(*bucket, &place), &TrashedVersion { version, ..trashed });
            Fate::Superseded
        }
    };
    let finding = Finding { fate, bucket: *bucket, key, write: *body, size, written };
    Ok(findings::note(rebuild.begun, &finding, rows)?)
}

/// The parts that the search has so far. It begins with those that had arrived when the metadata was copied.
fn collected_parts(bucket: BucketId, order: Order, stamps: &Stamps, rows: &Overlay<'_>) -> Found<Fill> {
    if let Some(fill) = cache::fill_of(rows, bucket, order)? {
        return Ok(Fill { node: None, ..fill });
    }
    let upload = missing::take_parts(bucket, order, rows)?;
    Ok(Fill { bucket, order, node: None, reserved: 0, renewed: stamps.timestamp(), upload })
}
