//! `mucuractl usage`: reports stored data and traffic for each day, as a table, JSON or CSV.

use anyhow::bail;
use clap::Args;
use mucura_admin_api::Client;
use mucura_admin_api::calls::quotas::ConsumerKind;
use mucura_admin_api::calls::reports::{GetUsageReport, UsageLine, UsageReport};

use crate::commands::quotas::{kinds, named};
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::bytes;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl usage
  mucuractl usage --by bucket --from 2027-03-01 --to 2027-03-31 --csv > march.csv
  mucuractl usage --group juno

Days are in UTC. Today's figures are up to a minute old.";

const REPORTED: &[ConsumerKind] = &[ConsumerKind::User, ConsumerKind::Group, ConsumerKind::Bucket];

/// The options that operators and users both have.
#[derive(Debug, Args)]
pub(crate) struct ReportArguments {
    /// What each line is about.
    #[arg(long, value_name = "KIND", default_value = "user", value_parser = kinds(REPORTED))]
    by: ConsumerKind,
    /// The first day, such as 2027-03-01. By default the report covers 30 days.
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// The last day; today by default.
    #[arg(long, value_name = "DAY")]
    to: Option<String>,
    /// Print CSV for a spreadsheet, with sizes in bytes.
    #[arg(long)]
    csv: bool,
}

#[derive(Debug, Args)]
pub(crate) struct UsageArguments {
    #[command(flatten)]
    report: ReportArguments,
    /// Report only on this user.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["by", "group", "bucket"])]
    user: Option<String>,
    /// Report only on this group.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["by", "bucket"])]
    group: Option<String>,
    /// Report only on this bucket.
    #[arg(long, value_name = "NAME", conflicts_with = "by")]
    bucket: Option<String>,
}

impl UsageArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let (kind, name) = named(self.user, self.group, self.bucket).unzip();
        let report = ReportArguments { by: kind.unwrap_or(self.report.by), ..self.report };
        report
            .print(out, async |request| {
                Ok(client.call(&GetUsageReport { name: name.clone(), ..request }).await?)
            })
            .await
    }
}

impl ReportArguments {
    /// Fetches all pages of the report, and prints it.
    pub(crate) async fn print(
        self,
        out: &Output,
        fetch: impl AsyncFn(GetUsageReport) -> anyhow::Result<UsageReport>,
    ) -> anyhow::Result<()> {
        if self.csv && out.json {
            bail!("choose either --csv or --json");
        }
        let mut report = UsageReport { lines: Vec::new(), place: None };
        loop {
            let (from, to, place) = (self.from.clone(), self.to.clone(), report.place.take());
            let page = fetch(GetUsageReport { kind: self.by, name: None, from, to, place }).await?;
            report.lines.extend(page.lines);
            report.place = page.place;
            if report.place.is_none() {
                break;
            }
        }
        report.lines.sort_by(|a, b| (&a.period, &a.name).cmp(&(&b.period, &b.name)));
        out.print(&report, |report| if self.csv { csv(&report.lines) } else { table(&report.lines) })
    }
}

fn table(lines: &[UsageLine]) -> String {
    if lines.is_empty() {
        return "Nothing was recorded in this period. New figures appear within a minute.\n".to_owned();
    }
    let mut table =
        Table::new(&["DAY", "NAME", "STORED", "OBJECTS", "UPLOADED", "DOWNLOADED", "REQUESTS", "OWNER"]);
    for line in lines {
        table.row([
            line.period.clone(),
            line.name.clone(),
            bytes(line.stored_bytes),
            line.stored_objects.to_string(),
            bytes(line.uploaded_bytes),
            bytes(line.downloaded_bytes),
            line.requests.to_string(),
            or_dash(line.owner.as_ref()),
        ]);
    }
    table.to_string()
}

fn csv(lines: &[UsageLine]) -> String {
    let mut text =
        "period,kind,name,owner,stored_bytes,stored_objects,uploaded_bytes,downloaded_bytes,requests\n"
            .to_owned();
    for line in lines {
        let [name, owner] = [&line.name, line.owner.as_deref().unwrap_or_default()].map(cell);
        let numbers = [
            line.stored_bytes,
            line.stored_objects,
            line.uploaded_bytes,
            line.downloaded_bytes,
            line.requests,
        ];
        text += &format!(
            "{},{},{name},{owner},{}\n",
            line.period,
            line.kind,
            numbers.map(|number| number.to_string()).join(",")
        );
    }
    text
}

/// Quotes a name. An apostrophe in front keeps a spreadsheet from running a name such as `-1-cmd` as a formula.
fn cell(text: &str) -> String {
    let is_plain = text.chars().next().is_none_or(char::is_alphanumeric);
    format!(
        "\"{}{}\"",
        if is_plain { "" } else { "'" },
        mucura_types::text::escape(text).replace('"', "\"\"")
    )
}

#[cfg(test)]
mod tests {
    use super::cell;

    #[test]
    fn a_name_stays_one_cell_of_text() {
        assert_eq!(cell("alice"), r#""alice""#);
        assert_eq!(cell(r#"a","b"#), r#""a"",""b""#);
        for formula in ["=1+1", "+1", "-2-3", "@sum", "\t=1", " =1", "\r=1"] {
            assert!(cell(formula).starts_with("\"'"), "{formula:?}");
        }
        assert!(!cell("a\n=1").contains('\n'));
    }
}
