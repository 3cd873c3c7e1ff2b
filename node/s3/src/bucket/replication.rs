//! Which other sites have a bucket, and which prefixes they keep.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mucura_s3_wire::config::replication::{ReplicationConfiguration, ReplicationRule};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::OwnersSharing;

use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;

/// What clients read as the role, which AWS demands and which has no effect here.
const ROLE: &str = "arn:aws:iam::000000000000:role/mucura";

/// The document of a bucket; none if no other site keeps any of it. It is the one that a client has put, unless the sites or
/// the marks of the bucket were changed in another way since.
pub(crate) async fn document(call: &Call<'_>, bucket: &Bucket) -> Result<Option<String>, Failure> {
    let sites = call.fresh.other_sites(&bucket.record).await?;
    let marks = call.fresh.kept_folders(&bucket.record).await?.marks;
    let prefixes = outermost(marks.iter().filter(|(_, is_kept)| *is_kept).map(|(prefix, _)| prefix.as_str()));
    if !sites.is_empty()
        && let Some(text) = call.fresh.replication_document(&bucket.record).await?
        && let Ok(put) = ReplicationConfiguration::parse(&text)
        && outermost(put.rules.iter().map(|rule| rule.prefix.as_str())) == prefixes
    {
        return Ok(Some(String::from_utf8_lossy(&text).trim_start_matches('\u{feff}').to_owned()));
    }
    let rule = |((site, prefix), priority): ((&String, &&str), i32)| ReplicationRule {
        id: Some(if prefix.is_empty() { format!("to-{site}") } else { format!("to-{site}-{priority}") }),
        priority: Some(priority),
        destination: format!("arn:aws:s3:::{site}"),
        prefix: (*prefix).to_owned(),
    };
    let pairs = sites.iter().flat_map(|site| prefixes.iter().map(move |prefix| (site, prefix)));
    let rules: Vec<ReplicationRule> = pairs.zip(1..).map(rule).collect();
    Ok((!rules.is_empty()).then(|| ReplicationConfiguration { role: ROLE.to_owned(), rules }.to_xml()))
}

/// The prefixes in order, without those that another one covers.
fn outermost<'a>(prefixes: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut found = Vec::from_iter(BTreeSet::from_iter(prefixes));
    found.dedup_by(|later, earlier| later.starts_with(*earlier));
    found
}

/// Has just the sites share the bucket that the rules of a document name.
pub(crate) async fn set(call: &Call<'_>, bucket: &Bucket, text: Bytes) -> Result<(), Failure> {
    let (rules, mut by_site) = (ReplicationConfiguration::parse(&text)?.rules, BTreeMap::<_, Vec<_>>::new());
    rules.iter().for_each(|rule| by_site.entry(rule.site()).or_default().push(rule.prefix.as_str()));
    let mut all = BTreeSet::from_iter(by_site.into_values().map(|prefixes| outermost(prefixes.into_iter())));
    let (Some(prefixes), true) = (all.pop_first(), all.is_empty()) else {
        let message = "All destinations must have the same prefixes.";
        return Err(S3Error::with_message(ErrorCode::NotImplemented, message).into());
    };
    let wanted = OwnersSharing {
        bucket: bucket.name.clone(),
        sites: rules.iter().map(|rule| rule.site().to_owned()).collect(),
        prefixes: (prefixes != [""])
            .then(|| prefixes.iter().map(|it| Bytes::from((*it).to_owned())).collect()),
        document: Some(text),
    };
    Ok(call.store().share(wanted).await?)
}

pub(crate) async fn remove(call: &Call<'_>, bucket: &Bucket) -> Result<(), Failure> {
    Ok(call.store().share(OwnersSharing { bucket: bucket.name.clone(), ..OwnersSharing::default() }).await?)
}
