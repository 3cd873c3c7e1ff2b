//! `mucura-chaos up`: linked sites on this machine, for people and for test suites.

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::signal::unix::{SignalKind, signal};

use super::line::LineQuality;
use crate::{Plan, Stage};

pub(crate) const EXAMPLES: &str = "Examples:
  mucura-chaos up                                            Lyon and Beijing, with 250 ms between them
  mucura-chaos up --nodes 3 --mbit 200 --loss-percent 0.1
Then type cut, heal or count, and press Enter. Ctrl-C stops the sites. The next start reuses their data.";

#[derive(Debug, clap::Args)]
pub(crate) struct UpArguments {
    /// Directory for the data, keys and logs of all sites
    #[arg(long, default_value = ".sites")]
    dir: PathBuf,
    /// Name of a site; can be given several times
    #[arg(long = "site", value_name = "NAME", default_values = ["lyon", "beijing"])]
    sites: Vec<String>,
    /// Nodes of each site
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    /// Drives of each node
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=16))]
    drives: u16,
    /// First port; each node uses five [default: free ports]
    #[arg(long)]
    s3_port: Option<u16>,
    #[command(flatten)]
    line: LineQuality,
    /// Print the sites as one line of JSON, and one more line for each command
    #[arg(long)]
    json: bool,
}

pub(crate) async fn run(arguments: UpArguments) -> anyhow::Result<()> {
    let program = std::env::current_exe().context("find the other programs")?;
    let plan = Plan {
        programs: program.parent().context("find the other programs")?.to_owned(),
        dir: std::path::absolute(&arguments.dir)?,
        names: arguments.sites,
        nodes: arguments.nodes,
        drives: arguments.drives,
        first_port: arguments.s3_port,
        quality: arguments.line.quality(Duration::from_millis(250)),
    };
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    // Dropping the stage, or one that is half built, ends its processes.
    let stage = tokio::select! {
        stage = Stage::build(&plan) => stage?,
        _ = terminate.recv() => return Ok(()),
        _ = interrupt.recv() => return Ok(()),
    };
    print(&if arguments.json { described(&stage).to_string() } else { welcome(&stage) })?;
    let mut words = BufReader::new(tokio::io::stdin()).lines();
    let mut has_words = true;
    loop {
        tokio::select! {
            word = words.next_line(), if has_words => match word {
                Ok(Some(word)) => print(&answer(&stage, word.trim(), arguments.json))?,
                _ => has_words = false,
            },
            _ = terminate.recv() => break,
            _ = interrupt.recv() => break,
        }
    }
    stage.stop().await
}

fn answer(stage: &Stage, word: &str, is_json: bool) -> String {
    let said = match word {
        "cut" => {
            stage.cut(true);
            "The sites are partitioned."
        }
        "heal" | "mend" => {
            stage.cut(false);
            "The partition has ended."
        }
        "count" => "",
        _ => return "Type cut, heal or count.".to_owned(),
    };
    let counts = stage.counts();
    match (is_json, said) {
        (true, _) => json!(counts).to_string(),
        (false, "") => {
            let lost = counts.lost + counts.queue_full;
            format!("{} packets, {} MB; {lost} were lost", counts.carried, counts.carried_bytes / 1_000_000)
        }
        (false, said) => said.to_owned(),
    }
}

fn described(stage: &Stage) -> serde_json::Value {
    let site = |(name, access)| {
        let mut site = json!(access);
        site["name"] = json!(name);
        site
    };
    json!({ "sites": stage.sites().map(site).collect::<Vec<_>>() })
}

fn welcome(stage: &Stage) -> String {
    let mut text =
        "The sites are running and linked. Try them with any S3 client, or with mucuractl:\n".to_owned();
    for (name, access) in stage.sites() {
        let (s3, admin) = (access.endpoints.join(" "), access.admin.first().map_or("", String::as_str));
        let (key, secret) = (&access.access_key, &access.secret_key);
        text += &format!(
            "\n{name}: {s3}\n  export MUCURA_ADMIN={admin} MUCURA_ACCESS_KEY={key} MUCURA_SECRET_KEY={secret}\n"
        );
    }
    text + "\nType cut, heal or count, and press Enter. Ctrl-C stops the sites."
}

fn print(text: &str) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{text}")?;
    Ok(out.flush()?)
}
