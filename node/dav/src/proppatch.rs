//! The method PROPPATCH, which sets the modification time of a file.

use http::StatusCode;
use mucura_files::locks::{self, Change, HeldLocks};
use mucura_files::{Checked, Path, Resource, failed_condition};
use mucura_metadata::SetMtime;
use mucura_s3::front_end::{Answer, Call, Failure, Payload, Step};
use mucura_s3_wire::dav::{Proppatch, is_office};
use mucura_s3_wire::request::OperationName;
use mucura_store::Verdict;

use crate::endpoint::{XML, read_body};
use crate::locks::held;

/// The time of a folder follows its contents, so a new one is accepted without effect.
pub(crate) async fn patch(
    call: &Call<'_>,
    (path, href): (&Path, &str),
    checked: &Checked,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let resource = path.find(call).await?;
    let key = if matches!(resource, Resource::File(_)) { path.key.clone() } else { path.prefix() };
    let step = Step::new(call, OperationName::PutObject, &path.bucket, &key);
    let (writer, _, subject) = step.authorise().await?;
    let bucket = &subject.key()?.bucket;
    // Office sends no token for this, so the locks of its user do not stop it.
    let held = HeldLocks { all_of_user: is_office(&call.facts.head), ..held(call)? };
    locks::check(call, path, Change::Write, &held).await?;
    let mut patch = Proppatch::parse(&read_body(call, payload).await?)?;
    if let (Resource::File(file), Some(seconds)) = (resource, patch.mtime())
        && file.record.mtime().0 / 1000 != u64::from(seconds)
    {
        if checked.at(path).is_some_and(|tested| !tested.is_file(Some(file.order))) {
            return Err(failed_condition().into());
        }
        // The version is replaced, as by a rename to its own name.
        if call.fresh.can_sync().await?
            && call.limits().allows_overwriting(bucket.record.id, &key)
            && writer.decide_on_move(bucket, (&key, &file), &key)? == Verdict::Rename
        {
            let set =
                SetMtime { bucket: bucket.record.id, key: key.clone().into(), version: file.order, seconds };
            call.store().set_mtime(set, call.origin(), call.deadline()).await?;
        } else {
            patch.refuse_mtime();
        }
    }
    Ok(Answer { status: StatusCode::MULTI_STATUS, ..Answer::typed(XML, patch.response(href)) })
}
