//! Runs a benchmark on the site alone, or on the site and another store in turn.

use std::sync::Arc;

use anyhow::{Context as _, bail, ensure};
use mucura_admin_api::Client;
use mucura_admin_api::calls::site::GetStatus;
use mucura_s3_wire::sigv4::Credentials;

use crate::commands::bench::arguments::BenchArguments;
use crate::commands::bench::comparison::Comparison;
use crate::commands::bench::http_connection::tls_config;
use crate::commands::bench::pattern::Pattern;
use crate::commands::bench::s3_client::{Account, Encryption, S3Client};
use crate::commands::bench::target::Target;
use crate::output::Output;

/// Runs a benchmark and prints its figures. Fails if any request failed.
pub(crate) async fn run(client: &Client, arguments: BenchArguments, out: &Output) -> anyhow::Result<()> {
    arguments.check()?;
    let tls = tls_config(&arguments.ca_file)?;
    let (arguments, pattern) = (Arc::new(arguments), Pattern::random()?);
    let target = |endpoints: &[String], region: &str, credentials: Credentials, pids: &[u32]| {
        let encryption = if arguments.sse { Encryption::SseS3 } else { Encryption::None };
        let account =
            Account { bucket: arguments.bucket.clone(), region: region.to_owned(), credentials, encryption };
        let clients = endpoints.iter().map(|endpoint| S3Client::new(endpoint, &account, &tls));
        Target::new(arguments.clone(), clients.collect::<anyhow::Result<_>>()?, pattern.clone(), pids)
    };
    let endpoints = endpoints(client, &arguments).await?;
    let site = target(&endpoints, &arguments.region, client.credentials().clone(), &arguments.pids)?;
    if arguments.against.is_empty() {
        return measure_alone(&site, out).await;
    }
    let region = arguments.against_region.as_ref().unwrap_or(&arguments.region);
    let other = target(&arguments.against, region, other_credentials()?, &arguments.against_pids)?;
    let compared = compare(&site, &other, arguments.rounds).await;
    site.clean_up().await;
    other.clean_up().await;
    let comparison = compared?;
    out.print(&comparison.to_json(), |_| comparison.to_table())
}

async fn endpoints(client: &Client, arguments: &BenchArguments) -> anyhow::Result<Vec<String>> {
    if !arguments.endpoint.is_empty() {
        return Ok(arguments.endpoint.clone());
    }
    let status = client.call(&GetStatus {}).await?;
    Ok(status.nodes.into_iter().map(|node| node.s3).collect())
}

fn other_credentials() -> anyhow::Result<Credentials> {
    let variable = |name: &str| {
        let value = std::env::var(name).ok().filter(|value| !value.is_empty());
        value.with_context(|| format!("--against needs a key of the other store: set {name}"))
    };
    Ok(Credentials {
        access_key: variable("MUCURA_AGAINST_ACCESS_KEY")?,
        secret_key: variable("MUCURA_AGAINST_SECRET_KEY")?,
        session_token: None,
    })
}

async fn measure_alone(site: &Arc<Target>, out: &Output) -> anyhow::Result<()> {
    let measured = async {
        site.prepare().await?;
        site.measure(String::new()).await
    };
    let measured = measured.await;
    site.clean_up().await;
    let report = measured?;
    out.print(&report.to_json(), |_| report.to_table())?;
    ensure!(report.failures() == 0, "{} requests failed", report.failures());
    Ok(())
}

/// Measures the two stores in turn. A failed request ends the comparison, because its figures would mislead.
async fn compare(site: &Arc<Target>, other: &Arc<Target>, rounds: u32) -> anyhow::Result<Comparison> {
    let mut turns = [("the other store", other, Vec::new()), ("this site", site, Vec::new())];
    for (name, target, _) in &turns {
        target.prepare().await.context(*name)?;
    }
    for round in 1..=rounds {
        // The stores alternate in going first, so that neither always pays for the other's background jobs.
        for turn in if round % 2 == 1 { [1, 0] } else { [0, 1] } {
            let (name, target, reports) = &mut turns[turn];
            let report =
                target.measure(format!("round {round} of {rounds}, {name} ")).await.context(*name)?;
            if let Some(reason) = report.figures.failures.keys().next() {
                bail!("{name}: {} requests failed in round {round}, such as: {reason}", report.failures());
            }
            reports.push(report);
        }
    }
    let [(_, _, other), (_, _, site)] = turns;
    Ok(Comparison { site, other })
}
