//! The way to a permitted folder: the bucket and the folders above it, which clients probe before they begin to work.
//!
//! One rule holds for shares, scopes, capabilities, session policies and links. It opens nothing on the way: the caller
//! only gets a response that is the same whatever the bucket holds there.

use crate::capability::Intent;
use crate::decide::decide;
use crate::policy::{Action, Resource, Verdict};
use crate::question::Question;

/// Whether the key names a folder above the path, or the path's own folder, with or without the final slash.
pub fn is_on_the_way(key: &str, path: &str) -> bool {
    path.strip_prefix(key.strip_suffix('/').unwrap_or(key)).is_some_and(|rest| rest.starts_with('/'))
}

/// Whether a refused request is about the way to a path at which the requester may do one of the actions. A request
/// without a key is about the bucket, which lies on the way to every path. A `Deny` of the request still counts.
pub fn leads_to_permitted_path(question: &Question<'_>, actions: &[Action]) -> bool {
    let of_session = question.limits.policies.iter().map(|policy| policy.evaluate(&question.for_policy()));
    if of_session.chain([question.verdict()]).any(|verdict| matches!(verdict, Verdict::Deny(_))) {
        return false;
    }
    let is_permitted = |path: &str| {
        let resource = Resource { key: Some(path), ..question.resource };
        let at_path =
            |&action| Question { action, resource, intent: Intent::Plain, object: None, ..*question };
        actions.iter().any(|action| decide(&at_path(action)).allowed)
    };
    let is_ahead = |path: &str| question.resource.key.is_none_or(|key| is_on_the_way(key, path));
    named_paths(question).iter().any(|path| is_ahead(path) && is_permitted(path))
}

/// The paths that the requester's shares and limits name. One limit may forbid what another names.
fn named_paths(question: &Question<'_>) -> Vec<String> {
    let (limits, bucket) = (question.limits, question.bucket.id);
    let mut paths = Vec::from_iter(question.shares.iter().map(|share| share.prefix.clone()));
    paths.extend(limits.scope.iter().map(|part| part.prefix.clone()));
    paths.extend(limits.link.iter().map(|link| link.path.clone()));
    paths.extend(limits.capabilities.iter().flat_map(|all| all.in_bucket(bucket)).map(|one| one.0.clone()));
    for policy in &limits.policies {
        paths.extend(policy.allowed_prefixes(question.resource.bucket, question.context));
    }
    paths
}
