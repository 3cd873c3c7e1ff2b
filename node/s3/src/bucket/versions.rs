//! The operation ListObjectVersions: pages of versions and delete markers.

use bytes::Bytes;
use mucura_metadata::{self as metadata, VersionId, VersionQuery};
use mucura_s3_wire::config::versions::{ListedKind, ListedVersion, VersionsPage};
use mucura_s3_wire::request::ListObjectVersions;
use mucura_s3_wire::xml::Owner;

use crate::access::grant::Granted;
use crate::answer::Answer;
use crate::bucket::Bucket;
use crate::bucket::listing::text;
use crate::errors::Failure;
use crate::object::{checksums, storage_class};
use crate::request::call::Call;
use crate::request::ids::parse_version;

pub(crate) async fn list(
    call: &Call<'_>,
    bucket: Granted<Bucket>,
    request: ListObjectVersions,
) -> Result<Answer, Failure> {
    let query = VersionQuery {
        prefix: Bytes::from(request.prefix.clone()),
        delimiter: Bytes::from(request.delimiter.clone().unwrap_or_default()),
        after: Bytes::from(request.key_marker.clone()),
        after_id: parse_version(request.version_id_marker.as_deref())?,
        max: usize::try_from(request.max_keys).unwrap_or(usize::MAX),
    };
    let mut found = match call.lists_versions_by_share(&bucket)? {
        true => shared_versions(call, &bucket, query, call.deadline()).await?,
        false => bucket.versions(&call.fresh, query).await?,
    };
    if call.incoming.options.hides_rename_markers {
        let markers = found.versions.iter().filter(|listed| listed.version.delete_marker);
        let places =
            markers.map(|listed| metadata::VersionPlace { key: listed.key.clone(), order: listed.order });
        let hidden = call.fresh.markers_of_renames(bucket.record.id, places.collect()).await?;
        found.versions.retain(|listed| !hidden.contains(&listed.order));
    }
    let owners = call.owners(found.versions.iter().map(|listed| listed.version.owner)).await?;
    let versions = found.versions.iter().map(|listed| to_wire(listed, owners.of(listed.version.owner)));
    let page = VersionsPage {
        bucket: request.bucket,
        prefix: request.prefix,
        delimiter: request.delimiter,
        key_marker: request.key_marker,
        version_id_marker: request.version_id_marker.unwrap_or_default(),
        max_keys: request.max_keys,
        url_encoded: request.url_encoded,
        versions: versions.collect(),
        common_prefixes: found.common_prefixes.iter().map(text).collect(),
        next: found
            .next
            .map(|(key, order)| (text(&key), order.map(|order| VersionId::At(order).to_string()))),
    };
    Ok(Answer::xml(page.to_xml()))
}

/// How many versions are read at once to see whether a folder has a shared one.
const VERSIONS_PROBED: usize = 16;

/// Skips the folders and the pages without any shared version. The continuation marker of such a page would reveal a name.
async fn shared_versions(
    call: &Call<'_>,
    bucket: &Granted<Bucket>,
    mut query: VersionQuery,
    deadline: tokio::time::Instant,
) -> Result<metadata::VersionPage, Failure> {
    loop {
        let mut page = bucket.versions(&call.fresh, query.clone()).await?;
        for prefix in std::mem::take(&mut page.common_prefixes) {
            let within =
                VersionQuery { prefix: prefix.clone(), max: VERSIONS_PROBED, ..VersionQuery::default() };
            if !Box::pin(shared_versions(call, bucket, within, deadline)).await?.versions.is_empty() {
                page.common_prefixes.push(prefix);
            }
        }
        call.keep_shared(bucket, &mut page).await?;
        let is_empty = page.versions.is_empty() && page.common_prefixes.is_empty() && query.max > 0;
        match page.next.clone().filter(|_| is_empty) {
            None => return Ok(page),
            Some(_) if tokio::time::Instant::now() >= deadline => {
                return Err(mucura_store::StoreError::TimedOut.into());
            }
            Some((key, order)) => (query.after, query.after_id) = (key, order.map(VersionId::At)),
        }
    }
}

fn to_wire(listed: &metadata::ListedVersion, owner: Owner) -> ListedVersion {
    let version = &listed.version;
    let id = if version.null { VersionId::Null } else { VersionId::At(listed.order) };
    let kind = match version.delete_marker {
        true => ListedKind::DeleteMarker,
        false => ListedKind::Version {
            etag: version.etag.to_string(),
            checksum: version.checksum.as_ref().map(checksums::kind_of),
            size: version.size,
            storage_class: storage_class::listed(version.storage_class.clone()),
        },
    };
    ListedVersion {
        key: text(&listed.key),
        version_id: id.to_string(),
        is_latest: listed.newest,
        last_modified_ms: version.modified.0,
        owner,
        kind,
    }
}
