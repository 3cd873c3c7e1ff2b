//! Tells the console who has written a file, and what everybody can read without signing in.

use std::collections::{BTreeMap, BTreeSet};

use mucura_access::policy::Action;
use mucura_access::{Context, Intent, Limits, ObjectFacts, Question, Requester, Resource, decide};
use mucura_metadata::{ListedObject, VersionRecord};
use mucura_s3::front_end::{Bucket, Call, Failure, writer};
use mucura_types::{Acl, UserId};

/// The names of those who have written these files. Only people who work in the bucket together learn them.
pub(super) async fn writers(
    call: &Call<'_>,
    bucket: &Bucket,
    files: &[ListedObject<VersionRecord>],
) -> Result<BTreeMap<UserId, String>, Failure> {
    let mut names = BTreeMap::new();
    if call.acts_for(bucket.record.owner) || !bucket.shares.is_empty() {
        for id in files.iter().map(|file| writer::of(&file.summary)).collect::<BTreeSet<_>>() {
            names.insert(id, call.named_owner(id).await?.display_name);
        }
    }
    Ok(names)
}

/// Whether a policy or an ACL lets anybody read this file over HTTPS. For a folder, `key` is its prefix.
pub(super) fn is_public(bucket: &Bucket, key: &str, version: Option<&VersionRecord>) -> bool {
    let acl = version.and_then(|version| version.attributes.acl.as_ref());
    if bucket.policy.is_none() && acl.is_none() {
        return false;
    }
    let owner = version.map_or(bucket.record.owner, |version| version.summary.owner);
    let mut context = Context::of(Requester::Anonymous);
    context.set("aws:SecureTransport", "true");
    for (name, value) in version.iter().flat_map(|version| &version.attributes.tags) {
        context.set(&format!("s3:ExistingObjectTag/{name}"), value.as_str());
    }
    let private = Acl::private(owner);
    let question = Question {
        requester: Requester::Anonymous,
        limits: Limits::NONE,
        has_login: false,
        intent: Intent::Plain,
        action: Action::GetObject,
        resource: Resource { bucket: &bucket.name, key: Some(key) },
        bucket: bucket.facts(),
        shares: &[],
        object: Some(ObjectFacts { owner, acl: acl.unwrap_or(&private) }),
        upload_initiator: None,
        context: &context,
    };
    decide(&question).allowed
}
