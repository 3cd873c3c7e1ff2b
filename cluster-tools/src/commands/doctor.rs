//! `mucuractl doctor`: has every node examine its machine, and shows what is wrong.

use std::collections::BTreeSet;

use anyhow::bail;
use futures_util::future::join_all;
use mucura_admin_api::Client;
use mucura_admin_api::calls::doctor::{Examination, ExamineNode, Finding, Severity};
use mucura_admin_api::calls::site::{GetStatus, Node};
use serde::Serialize;

use crate::output::Output;
use crate::table::Table;
use crate::units::counted;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl doctor
  mucuractl doctor --all";

#[derive(Debug, clap::Args)]
pub(crate) struct DoctorArguments {
    /// Also show the checks that passed.
    #[arg(long)]
    all: bool,
}

/// What all nodes found.
#[derive(Debug, Serialize)]
struct Report {
    nodes: Vec<Examination>,
}

impl DoctorArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let nodes = client.call(&GetStatus {}).await?.nodes;
        let nodes = join_all(nodes.iter().map(|node| examine(client, node))).await;
        let report = Report { nodes };
        out.print(&report, |report| text(report, self.all))?;
        match count(&report, Severity::Fault) {
            0 => Ok(()),
            faults => bail!("found {}", counted(faults, "fault")),
        }
    }
}

/// Has a node examine its machine. One that does not answer is a finding, too.
async fn examine(client: &Client, node: &Node) -> Examination {
    client.with_url(&node.admin).call(&ExamineNode {}).await.unwrap_or_else(|error| {
        let (subject, text) =
            ("admin API".to_owned(), format!("{} cannot be used from here: {error}", node.admin));
        let findings = vec![Finding { severity: Severity::Fault, subject, text }];
        Examination { node: node.id, version: String::new(), findings }
    })
}

fn count(report: &Report, severity: Severity) -> usize {
    report.nodes.iter().flat_map(|node| &node.findings).filter(|finding| finding.severity == severity).count()
}

fn text(report: &Report, all: bool) -> String {
    let mut table = Table::new(&["NODE", "", "WHAT", "FOUND"]);
    for node in &report.nodes {
        for finding in node.findings.iter().filter(|finding| all || finding.severity != Severity::Fine) {
            let Finding { severity, subject, text } = finding;
            table.row([node.node.to_string(), severity.to_string(), subject.clone(), text.clone()]);
        }
    }
    let versions: BTreeSet<&str> =
        report.nodes.iter().map(|node| node.version.as_str()).filter(|version| !version.is_empty()).collect();
    let versions = match versions.len() {
        0 | 1 => String::new(),
        _ => "The nodes run different versions: see `mucuractl upgrade check`.\n".to_owned(),
    };
    let checks: usize = report.nodes.iter().map(|node| node.findings.len()).sum();
    let (faults, warnings) = (count(report, Severity::Fault), count(report, Severity::Warning));
    let table = if all || faults + warnings > 0 { table.to_string() } else { String::new() };
    format!(
        "{table}{versions}{} on {}: {}, {}.\n",
        counted(checks, "check"),
        counted(report.nodes.len(), "node"),
        counted(faults, "fault"),
        counted(warnings, "warning")
    )
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn what_is_fine_is_only_counted() {
        let mut report = Report { nodes: vec![ExamineNode::example().1] };
        assert_eq!(text(&report, false), "1 check on 1 node: 0 faults, 0 warnings.\n");
        assert!(
            text(&report, true).contains("1  fine  /mnt/disk1  xfs, a sync takes 4.2 ms"),
            "{}",
            text(&report, true)
        );
        report.nodes[0].findings[0].severity = Severity::Fault;
        assert!(text(&report, false).contains("FAULT"));
    }
}
