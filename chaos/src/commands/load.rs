//! `mucura-chaos load`: checked clients for a site, steered by words on the standard input.

use anyhow::{Context as _, bail};
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::{Usage, print};
use crate::{Conclusion, Deployment, Load, Tally, fresh_seed};

pub(crate) const EXAMPLES: &str = "Example, with a key in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY:
  mucura-chaos load http://127.0.0.1:9000 http://127.0.0.1:9001 http://127.0.0.1:9002

Then type one of these commands and press Enter:
  count           shows how many writes were acknowledged, and how many requests failed
  use 1 3         sends requests to these nodes only; without numbers, to all
  pause, resume   stops and starts the clients
  audit           pauses, reads every object, and checks all responses so far

The test buckets grow until Ctrl-C or the end of the input, which runs a last audit and deletes them.
Exit codes: 0 all audits passed, 1 an audit found a violation, 2 an audit was inconclusive.";

#[derive(Debug, clap::Args)]
pub(crate) struct LoadArguments {
    /// The S3 URL of each node of one site
    #[arg(required = true, value_name = "URL")]
    endpoints: Vec<String>,
    /// The region of the site
    #[arg(long, default_value = "us-east-1")]
    region: String,
    /// Operations per second at each node
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u16).range(1..=200))]
    rate: u16,
    /// Seed that selects the operations of the clients [default: random]
    #[arg(long)]
    seed: Option<u64>,
    /// Print one line of JSON at the start, and one for each line of the input
    #[arg(long)]
    json: bool,
}

struct Console<'a> {
    load: &'a Load<'a>,
    is_json: bool,
    /// The worst of all audits so far.
    verdict: Conclusion,
}

pub(crate) async fn run(arguments: LoadArguments) -> anyhow::Result<Conclusion> {
    let key = |name| std::env::var(name).with_context(|| format!("set {name}")).map_err(Usage);
    let (access_key, secret_key) = (key("AWS_ACCESS_KEY_ID")?, key("AWS_SECRET_ACCESS_KEY")?);
    let deployment = Deployment::of_endpoints(&arguments.endpoints, access_key, secret_key, arguments.region);
    let load = Box::pin(Load::start(&deployment)).await?;
    let mut console = Console { load: &load, is_json: arguments.json, verdict: Conclusion::Passed };
    let ended = tokio::select! {
        () = load.run(arguments.seed.unwrap_or_else(fresh_seed), arguments.rate) => Ok(()),
        ended = Box::pin(console.run()) => ended,
    };
    Box::pin(load.remove_buckets()).await?;
    ended.map(|()| console.verdict)
}

impl Console<'_> {
    async fn run(&mut self) -> anyhow::Result<()> {
        let (interrupt, mut lines) = (super::hold::interrupt()?, BufReader::new(tokio::io::stdin()).lines());
        print(self.tally())?;
        loop {
            let line = tokio::select! {
                line = lines.next_line() => line.ok().flatten(),
                () = interrupt.clone() => None,
            };
            let Some(line) = line else { return print(self.audit().await) };
            match self.obey(&line).await {
                Ok(answer) => print(answer)?,
                Err(error) if self.is_json => print(json!({ "error": error.to_string() }))?,
                Err(error) => print(error)?,
            }
        }
    }

    async fn obey(&mut self, line: &str) -> anyhow::Result<String> {
        match line.split_whitespace().collect::<Vec<_>>().as_slice() {
            ["count"] | [] => {}
            ["use", nodes @ ..] => {
                let numbers: Result<Vec<usize>, _> = nodes.iter().map(|node| node.parse()).collect();
                self.load.use_nodes(&numbers.context("give the nodes by their numbers")?)?;
            }
            ["pause"] => self.load.pause().await,
            ["resume"] => self.load.resume(),
            ["audit"] => return Ok(self.audit().await),
            _ => bail!("type count, use, pause, resume or audit"),
        }
        Ok(self.tally())
    }

    fn tally(&self) -> String {
        let tally = self.load.tally();
        if self.is_json {
            return json!(tally).to_string();
        }
        let Tally { bucket, acknowledged_writes, failures, last_failure } = tally;
        let last = last_failure.map(|failure| format!("; the last was a {failure}")).unwrap_or_default();
        format!("{bucket}: {acknowledged_writes} writes acknowledged, {failures} requests failed{last}")
    }

    async fn audit(&mut self) -> String {
        let audit = self.load.audit().await;
        if self.verdict == Conclusion::Passed || audit.verdict == Conclusion::Violated {
            self.verdict = audit.verdict;
        }
        if self.is_json { json!(audit).to_string() } else { audit.to_string() }
    }
}
