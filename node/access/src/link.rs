//! What the visitor of a link may do: what the link covers, no policy denies to the visitor, and its maker may do now.

use mucura_types::{BucketId, Membership, UserId};

use crate::decide::decide;
use crate::decision::{Decision, Reason};
use crate::limits::Limits;
use crate::policy::{Action, PolicyQuestion, Requester, Resource};
use crate::question::Question;

/// The user who made a link, with the groups that this user is in now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkMaker {
    pub id: UserId,
    pub name: String,
    pub groups: Vec<Membership>,
}

impl LinkMaker {
    pub fn requester(&self) -> Requester<'_> {
        Requester::User { id: self.id, name: &self.name, groups: &self.groups }
    }
}

/// All that the holder of a link can do. It never includes old versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkLimit {
    pub bucket: BucketId,
    /// One object, or a folder, which is empty or ends with a slash.
    pub path: String,
    pub is_drop_box: bool,
    pub maker: LinkMaker,
    /// As in [`crate::SharedFolder`].
    pub is_waiting: bool,
}

impl LinkLimit {
    pub fn is_folder(&self) -> bool {
        self.path.is_empty() || self.path.ends_with('/')
    }

    pub(crate) fn covers(&self, question: &PolicyQuestion<'_>, bucket: Option<BucketId>) -> bool {
        let name = question.resource.key.unwrap_or_else(|| question.listed_prefix());
        let is_inside = if self.is_folder() { name.starts_with(&self.path) } else { name == self.path };
        bucket == Some(self.bucket)
            && match question.action {
                Action::GetBucketLocation => true,
                Action::GetObject => is_inside && !self.is_drop_box,
                Action::ListBucket => is_inside && !self.is_drop_box && self.is_folder(),
                Action::PutObject | Action::AbortMultipartUpload | Action::ListMultipartUploadParts => {
                    // The owner's tools would resolve such a key to a place outside the visitor's folder.
                    is_inside && self.is_drop_box && !name.split(['/', '\\']).any(|part| part == "..")
                }
                _ => false,
            }
    }
}

/// Decides a request that the limits of the link cover.
pub(crate) fn decide_for_visitor(question: &Question<'_>) -> Decision {
    let Some(link) = &question.limits.link else { return Decision::refuse(Reason::OutsideLink) };
    if let Some(denial) = question.denial_as(&[question.action]) {
        return Decision::refuse(denial);
    }
    if link.is_waiting {
        return Decision::refuse(Reason::ShareWaits);
    }
    let requester = link.maker.requester();
    let context = &question.context.sent_by(requester);
    let as_maker =
        Question { requester, limits: Limits::NONE, has_login: true, shares: &[], context, ..*question };
    let path = match question.resource.key {
        Some(key) => key,
        None if question.action == Action::ListBucket => question.for_policy().listed_prefix(),
        None => &link.path,
    };
    let resource = Resource { key: Some(path), ..question.resource };
    let linking = Question { action: Action::CreateLink, resource, ..as_maker };
    let refusal = [linking, as_maker].iter().map(decide).find(|decision| !decision.allowed);
    refusal.unwrap_or(Decision::allow(Reason::Linked))
}
