//! Which other sites have a bucket.

use bytes::Bytes;
use mucura_s3_wire::config::replication::{ReplicationConfiguration, ReplicationRule};

use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;

/// What clients read as the role, which AWS demands and which has no effect here.
const ROLE: &str = "arn:aws:iam::000000000000:role/mucura";

/// The document of a bucket; none if no other site has it. It is the one that a client has put, unless the sites of
/// the bucket were changed in another way since.
pub(crate) async fn document(call: &Call<'_>, bucket: &Bucket) -> Result<Option<String>, Failure> {
    let sites = call.fresh.other_sites(&bucket.record).await?;
    if !sites.is_empty()
        && let Some(text) = call.fresh.replication_document(&bucket.record).await?
    {
        return Ok(Some(String::from_utf8_lossy(&text).trim_start_matches('\u{feff}').to_owned()));
    }
    let rule = |(site, priority): (String, i32)| ReplicationRule {
        id: Some(format!("to-{site}")),
        priority: Some(priority),
        destination: format!("arn:aws:s3:::{site}"),
    };
    let rules: Vec<ReplicationRule> = sites.into_iter().zip(1..).map(rule).collect();
    Ok((!rules.is_empty()).then(|| ReplicationConfiguration { role: ROLE.to_owned(), rules }.to_xml()))
}

/// Has just the sites share the bucket that the rules of a document name.
pub(crate) async fn set(call: &Call<'_>, bucket: &Bucket, text: Bytes) -> Result<(), Failure> {
    let rules = ReplicationConfiguration::parse(&text)?.rules;
    let sites = rules.iter().map(|rule| rule.site().to_owned());
    Ok(call.store().share(&bucket.name, sites.collect(), Some(text)).await?)
}
