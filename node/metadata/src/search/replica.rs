//! Gives a version the data back that this site had fetched from another one before it was rebuilt. The other site may have
//! dropped its own copy since.

use bytes::Bytes;
use mucura_types::{BucketId, Order};
use serde::{Deserialize, Serialize};

use super::findings::{self, Fate, Finding};
use crate::cache::{self, Fill};
use crate::command::RecoverReplica;
use crate::decide::garbage::discard_body;
use crate::decide::version::Slot;
use crate::decide::{Decided, missing};
use crate::keeping::keeping;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{Body, ETag, GarbageClass, PartRecord, Seal, VersionPlace, VersionRecord};
use crate::reply::Rejection;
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

impl ReplicaOf {
    pub fn new((order, version): (Order, &VersionRecord), part: Option<(u16, PartRecord)>) -> Self {
        Self { order, body_of: version.body_of(order), etag: version.summary.etag, seal: version.seal, part }
    }

    /// The version that lacks this data, in a bucket with a keeper. It may have been renamed or restored since it had this key.
    ///
    /// The marks do not matter: a former keeper has the only copy until the next one has fetched it.
    pub fn waiting_version(
        &self,
        view: &dyn View,
        (bucket, key): (BucketId, &Bytes),
    ) -> Found<Option<(VersionPlace, VersionRecord)>> {
        if keeping(view, bucket)?.is_none() {
            return Ok(None);
        }
        let at_key = |order| VersionPlace { key: key.clone(), order };
        let mut places = vec![at_key(self.order)];
        places.extend(rename::versions_with_body(view, bucket, self.body_of)?);
        places.extend(query::places(view, bucket, key, None, VERSIONS_MAX)?.into_iter().map(at_key));
        for place in places {
            let Some(version) = query::version_at(view, bucket, &place.key, place.order)? else { continue };
            // Two encrypted multipart uploads of one file have the same ETag, but different data keys.
            let is_same_body = version.body_of(place.order) == self.body_of;
            let is_certain = is_same_body
                || version.seal.is_some()
                || (version.attributes.encryption.is_none()
                    && self.part.iter().all(|(_, it)| it.seal.is_none()));
            let lacks_data = version.body == Body::Elsewhere
                || (is_same_body && self.dropped_piece(view, &version)?.is_some());
            if lacks_data && is_certain && (version.summary.etag, version.seal) == (self.etag, self.seal) {
                return Ok(Some((place, version)));
            }
        }
        Ok(None)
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

pub(crate) fn recover_replica(found: &RecoverReplica, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let RecoverReplica { bucket, key, of, body, copy, .. } = found;
    let rebuild = query::unended_rebuild(rows)?.ok_or(Rejection::OutOfTurn)?;
    let record = query::bucket_by_id(rows, *bucket)?.ok_or(Rejection::NoSuchBucket)?;
    let waiting = of.waiting_version(rows, (*bucket, key))?;
    let is_known = placement::is_live(rows, *body)? || query::garbage_of_write(rows, *body)?.is_some();
    let Some((VersionPlace { key, order }, mut version)) = waiting.filter(|_| !is_known) else {
        return Ok(());
    };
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
    missing::forget(*bucket, order, stamps, rows)?;
    Slot::open(&record, &key, rows)?.restate((order, &version), rows);
    let (size, written) = (Some(version.summary.size), Some(version.summary.modified));
    let finding = Finding { fate: Fate::Completed, bucket: *bucket, key, write: *body, size, written };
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
