//! Conditions of writes, from the wire to the state machine, which decides them, and the dates for those of reads.

use mucura_metadata::{DeleteCondition, ETag, Rejection, VersionRecord, WriteCondition};
use mucura_s3_wire::conditions::{Dates, EtagMatch, WriteCondition as WireCondition};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::StoreError;

use crate::access::grant::Key;
use crate::errors::Failure;
use crate::request::call::Call;

/// An ETag that no object has.
const NO_TAG: ETag = ETag { md5: [0; 16], parts: Some(0) };

/// The dates of a version, as S3 shows them.
pub fn dates_of(version: &VersionRecord) -> Dates {
    Dates { shown_ms: version.summary.modified.0, arrived_ms: version.arrived().0 }
}

/// The condition of an upload, a copy or a Complete. If the caller may only create objects, the key must be free.
pub fn of_write(call: &Call<'_>, key: &Key, condition: &WireCondition) -> WriteCondition {
    let requested = requested(condition);
    match call.limits().allows_overwriting(key.bucket.record.id, &key.name) {
        true => requested,
        false => WriteCondition { if_none_match: Some(known(&EtagMatch::Any)), ..requested },
    }
}

fn requested(condition: &WireCondition) -> WriteCondition {
    WriteCondition {
        if_match: condition.if_match.as_ref().map(known),
        if_none_match: condition.if_none_match.as_ref().map(known),
    }
}

/// Turns the failure of a condition that [`of_write`] has added into the denial that it stands for.
pub(crate) fn explain(call: &Call<'_>, key: &Key, failure: Failure) -> Failure {
    match failure {
        Failure::Store(StoreError::Rejected(Rejection::PreconditionFailed))
            if !call.limits().allows_overwriting(key.bucket.record.id, &key.name) =>
        {
            may_not_overwrite()
        }
        other => other,
    }
}

pub(crate) fn may_not_overwrite() -> Failure {
    let message = "Access Denied: the object exists, and the token allows only creating objects.";
    S3Error::with_message(ErrorCode::AccessDenied, message).into()
}

/// The condition of a deletion: S3 has no `If-None-Match` there.
pub(crate) fn of_delete(condition: &WireCondition) -> Result<DeleteCondition, S3Error> {
    if condition.if_none_match.is_some() {
        return Err(S3Error::header_not_implemented("If-None-Match"));
    }
    Ok(DeleteCondition { if_match: condition.if_match.as_ref().map(known), ..DeleteCondition::default() })
}

/// The ETags of a condition; an empty list stands for any. Those that no object
/// can have are left out, but a list of nothing else must not become "any".
fn known(tags: &EtagMatch) -> Vec<ETag> {
    match tags {
        EtagMatch::Any => Vec::new(),
        EtagMatch::OneOf(tags) => {
            let mut known: Vec<ETag> = tags.iter().filter_map(|tag| tag.parse().ok()).collect();
            if known.is_empty() {
                known.push(NO_TAG);
            }
            known
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_that_are_not_ours_match_nothing_rather_than_anything() {
        for tags in [vec![], vec!["other".to_owned()]] {
            let condition = WireCondition::matches(EtagMatch::OneOf(tags));
            assert_eq!(requested(&condition).if_match, Some(vec![NO_TAG]));
            assert_eq!(of_delete(&condition).unwrap().if_match, Some(vec![NO_TAG]));
        }
        assert_eq!(requested(&WireCondition::matches(EtagMatch::Any)).if_match, Some(vec![]));
    }

    #[test]
    fn each_condition_becomes_its_own() {
        let tag = ETag { md5: [7; 16], parts: Some(3) };
        let condition = WireCondition::matches(EtagMatch::OneOf(vec!["x".to_owned(), tag.to_string()]));
        assert_eq!(requested(&condition), WriteCondition { if_match: Some(vec![tag]), if_none_match: None });
        let absent = WireCondition { if_match: None, if_none_match: Some(EtagMatch::Any) };
        assert_eq!(requested(&absent), WriteCondition { if_match: None, if_none_match: Some(vec![]) });
        assert_eq!(requested(&WireCondition::default()), WriteCondition::default());
        assert!(of_delete(&absent).is_err());
    }
}
