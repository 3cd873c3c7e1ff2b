//! The operation GetObjectAttributes: what an object is, without its bytes.

use http::header;
use mucura_access::policy::Action;
use mucura_s3_wire::config::attributes::{
    Attribute, ObjectAttributesAnswer, PartAttributes, PartsAttributes,
};
use mucura_s3_wire::request::GetObjectAttributes;
use mucura_s3_wire::time::http_date;
use mucura_store::{ObjectInfo, ObjectReader};

use crate::access::grant::{Granted, Object};
use crate::answer::Answer;
use crate::errors::Failure;
use crate::object::part_span::first_parts;
use crate::object::{checksums, conditions, encryption, storage_class};
use crate::request::call::Call;

pub(crate) async fn get(
    call: &Call<'_>,
    granted: Granted<Object>,
    request: GetObjectAttributes,
) -> Result<Answer, Failure> {
    let action = match granted.version {
        Some(_) => Action::GetObjectVersionAttributes,
        None => Action::GetObjectAttributes,
    };
    call.require_on_object(&granted, action)?;
    let Object { bucket, key, info: object, .. } = &*granted;
    let encryption = object.record.attributes.encryption.as_ref();
    let customer = encryption::of_read(&call.facts.head, encryption)?;
    let reader = call.fresh.reader(bucket.record.id, key, object, customer.as_ref())?;
    let summary = &object.record.summary;
    request.conditions.check(&summary.etag.to_string(), conditions::dates_of(&object.record))?;
    let wants = |attribute| request.wanted.wants(attribute);
    let document = ObjectAttributesAnswer {
        etag: wants(Attribute::ETag).then(|| summary.etag.to_string()),
        checksum: match &summary.checksum {
            Some(checksum) if wants(Attribute::Checksum) => checksums::to_wire(checksum),
            _ => None,
        },
        parts: match wants(Attribute::ObjectParts) {
            true => parts_of(call, object, &reader, &request).await?,
            false => None,
        },
        storage_class: wants(Attribute::StorageClass)
            .then(|| storage_class::listed(summary.storage_class.clone()).into_owned()),
        size: wants(Attribute::ObjectSize).then_some(summary.size),
    };
    let mut answer = Answer::xml(document.to_xml());
    answer = answer.with(header::LAST_MODIFIED, &http_date(summary.modified.0));
    bucket.show_version(object.version_id(), &mut answer.headers);
    Ok(answer)
}

/// A page of the parts of an object that was uploaded in parts. They are
/// numbered by their order, whatever numbers they were uploaded under.
async fn parts_of(
    call: &Call<'_>,
    object: &ObjectInfo,
    reader: &ObjectReader,
    request: &GetObjectAttributes,
) -> Result<Option<PartsAttributes>, Failure> {
    let Some(count) = object.record.summary.etag.parts else { return Ok(None) };
    let Some(all) = first_parts(call, object, reader, count).await? else { return Ok(None) };
    let (skipped, max) = (request.wanted.part_number_marker, request.wanted.max_parts);
    let page = (1u16..).zip(&all).filter(|(number, _)| u32::from(*number) > skipped);
    let parts: Vec<PartAttributes> = page
        .take(usize::try_from(max).unwrap_or(usize::MAX))
        .map(|(part_number, part)| PartAttributes {
            part_number,
            size: part.size,
            checksum: part.checksum.as_ref().and_then(checksums::to_wire).map(|checksum| checksum.value),
        })
        .collect();
    let last = parts.last().map_or(u32::from(count), |part| u32::from(part.part_number));
    Ok(Some(PartsAttributes {
        count: u32::from(count),
        part_number_marker: skipped,
        max_parts: max,
        is_truncated: last < u32::from(count),
        parts,
    }))
}
