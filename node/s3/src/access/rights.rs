//! Which right each operation needs. Requests are allowed by this table, and
//! `policy explain` answers from it.

use mucura_access::policy::Action;
use mucura_s3_wire::request::OperationName::{self, *};
use mucura_s3_wire::request::{Access, SettingOperation, setting_of};

use crate::access::actions::{Actions, DELETE, READ, WRITE};
use crate::bucket::{absent_settings, bucket_setting_list};
use crate::object::object_setting_list;

/// What a caller must be allowed to do before an operation begins, and what
/// that is decided by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Right {
    /// Nothing: anyone may.
    Nothing,
    /// Every user may; the request must only be signed.
    AnyUser,
    /// An action on a bucket.
    Bucket(Action),
    /// An action on a key, whatever object is there, if any.
    Key(Actions),
    /// The same on each key that the body lists: the handler checks them one
    /// by one.
    EachKey(Actions),
    /// An action on the object that is there: its owner, its access control
    /// list and its tags count.
    Object(Actions),
    /// The same, but the handler checks it: a policy may ask what the body
    /// says, and a version that was replaced meanwhile is checked again.
    ObjectChange(Actions),
    /// An action on a multipart upload, which is also allowed to who began it.
    Upload(Action),
}

/// The right that an operation needs; none if the operation is not served.
///
/// Some operations need more rights: for what comes with an upload (tags, a lock, an access control list), for
/// the attributes of an object, for conditions on ETags, for the source of a copy, and to bypass a retention.
/// Their handlers check these by `require_*`.
pub(crate) fn right_of(operation: OperationName) -> Option<Right> {
    Some(match operation {
        CorsPreflight => Right::Nothing,
        ListBuckets | CreateBucket => Right::AnyUser,
        HeadBucket | ListObjects | ListObjectsV2 => Right::Bucket(Action::ListBucket),
        ListObjectVersions => Right::Bucket(Action::ListBucketVersions),
        ListMultipartUploads => Right::Bucket(Action::ListBucketMultipartUploads),
        DeleteBucket => Right::Bucket(Action::DeleteBucket),
        GetObject | HeadObject | GetObjectAttributes | GetObjectTorrent => Right::Object(READ),
        PutObject
        | PostObject
        | CopyObject
        | CreateMultipartUpload
        | UploadPart
        | UploadPartCopy
        | CompleteMultipartUpload => Right::Key(WRITE),
        AbortMultipartUpload => Right::Upload(Action::AbortMultipartUpload),
        ListParts => Right::Upload(Action::ListMultipartUploadParts),
        DeleteObject => Right::Key(DELETE),
        DeleteObjects => Right::EachKey(DELETE),
        // The handler checks the source too, and the destination with the settings of the source.
        RenameObject => Right::EachKey(WRITE),
        other => match absent_settings::action(other) {
            Some(action) => Right::Bucket(action),
            None => return right_to_setting(setting_of(other)?),
        },
    })
}

fn right_to_setting(operation: SettingOperation) -> Option<Right> {
    match operation {
        SettingOperation::Bucket(setting, access) => {
            let setting = bucket_setting_list::entry(setting);
            let action = match access {
                Access::Get => Some(setting.get.0),
                Access::Put => setting.put.map(|(action, _)| action),
                Access::Delete => setting.delete.map(|(action, _)| action),
            };
            action.map(Right::Bucket)
        }
        SettingOperation::Object(setting, access) => {
            let setting = object_setting_list::entry(setting);
            match access {
                Access::Get => Some(Right::Object(setting.get)),
                Access::Put => Some(Right::ObjectChange(setting.put)),
                Access::Delete => setting.delete.map(Right::ObjectChange),
            }
        }
    }
}

/// Whether an action on a key is decided without the object that is there.
pub(crate) fn ignores_object(action: Action) -> bool {
    // No operation has this as its one right: it is needed besides that to delete.
    action == Action::BypassGovernanceRetention
        || action.is_self_service()
        || OperationName::ALL.iter().filter_map(|operation| right_of(*operation)).any(|right| match right {
            Right::Key(actions) | Right::EachKey(actions) => actions.both().contains(&action),
            Right::Upload(of_upload) => of_upload == action,
            _ => false,
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_access::policy::Level;

    #[test]
    fn every_operation_that_is_served_has_its_right_and_no_other_one() {
        for operation in OperationName::ALL {
            assert_eq!(right_of(*operation).is_some(), operation.is_served(), "{}", operation.as_str());
        }
    }

    #[test]
    fn actions_are_on_what_policies_have_them_on() {
        for right in OperationName::ALL.iter().filter_map(|operation| right_of(*operation)) {
            match right {
                Right::Nothing | Right::AnyUser => {}
                Right::Bucket(action) => assert_eq!(action.level(), Level::Bucket, "{action}"),
                Right::Upload(action) => assert_eq!(action.level(), Level::Object, "{action}"),
                Right::Key(actions)
                | Right::EachKey(actions)
                | Right::Object(actions)
                | Right::ObjectChange(actions) => {
                    for action in actions.both() {
                        assert_eq!(action.level(), Level::Object, "{action}");
                    }
                }
            }
        }
    }

    #[test]
    fn writing_and_deleting_do_not_depend_on_the_object_that_is_there() {
        for (action, ignores) in [
            (Action::PutObject, true),
            (Action::DeleteObject, true),
            (Action::DeleteObjectVersion, true),
            (Action::AbortMultipartUpload, true),
            (Action::ListMultipartUploadParts, true),
            (Action::BypassGovernanceRetention, true),
            (Action::GetObject, false),
            (Action::GetObjectVersion, false),
            (Action::GetObjectAttributes, false),
            (Action::PutObjectAcl, false),
            (Action::PutObjectTagging, false),
            (Action::DeleteObjectTagging, false),
            (Action::PutObjectRetention, false),
        ] {
            assert_eq!(ignores_object(action), ignores, "{action}");
        }
    }
}
