//! `mucuractl import`: imports buckets and users from another S3 store.

mod user_files;
mod users;

use std::ops::ControlFlow;
use std::path::PathBuf;

use anyhow::bail;
use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::imports::{
    CancelImport, FinishImport, GetImport, Import, ImportReport, ImportState, Imports, ListImports,
    ProblemKind, StartImport,
};

use crate::commands::keys_file::{self, StoreAccess};
use crate::commands::nodes::confirm;
use crate::commands::service_tests::test_import;
use crate::output::Output;
use crate::progress;
use crate::table::{Table, or_dash};
use crate::units::{bytes, counted};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl import users users.json
  mucuractl import start runs --from https://minio.example.org:9000 --owner alice --wait
  mucuractl import status runs
  mucuractl import finish runs

Without --keys-file, the keys of the source come from MUCURA_IMPORT_ACCESS_KEY and MUCURA_IMPORT_SECRET_KEY.
For the cut-over, make the source read-only, run `import start` once more, and then `import finish`.";

#[derive(Debug, Subcommand)]
pub(crate) enum ImportCommand {
    /// Creates users with their existing keys, from files of Ceph, MinIO, Garage or `mucura export-users`.
    Users(users::UsersArguments),
    /// Creates a bucket and copies a source bucket into it. Run it again to copy what has changed since.
    Start(StartArguments),
    /// Lists the imports, or shows one with all that it could not copy.
    Status {
        /// Name of the bucket.
        bucket: Option<String>,
    },
    /// Opens an imported bucket to clients. The command shows what was not copied, and asks first.
    Finish {
        /// Name of the bucket.
        bucket: String,
        /// Accept what was not copied without asking.
        #[arg(long)]
        yes: bool,
    },
    /// Deletes a bucket whose import is not finished. The source is not changed.
    Cancel {
        /// Name of the bucket.
        bucket: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct StartArguments {
    /// Name of the bucket at this site.
    bucket: String,
    /// URL of the source bucket. Without a path, the source bucket has the same name.
    #[arg(long, value_name = "URL")]
    from: String,
    /// User or group that owns the bucket here. By default it is the imported user who owns it at the source, or root.
    #[arg(long, value_name = "USER")]
    owner: Option<String>,
    /// Takes a user ID in the source's ACLs and policy for a user here. May be repeated.
    #[arg(long = "map", value_name = "ID=USER", value_parser = parse_pair)]
    users: Vec<(String, String)>,
    /// File with the keys of SSE-C objects, one on each line, in base64 or hexadecimal.
    #[arg(long, value_name = "FILE")]
    sse_c_keys: Option<PathBuf>,
    /// Leave out the bucket policy.
    #[arg(long)]
    skip_policy: bool,
    /// Show the progress until the pass has ended, and exit with 3 if something was not copied.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    access: StoreAccess,
}

fn parse_pair(text: &str) -> Result<(String, String), &'static str> {
    let pair = text.rsplit_once('=').map(|(id, user)| (id.trim().to_owned(), user.trim().to_owned()));
    pair.filter(|(id, user)| !id.is_empty() && !user.is_empty()).ok_or("expected ID=USER")
}

impl ImportCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Users(arguments) => arguments.run(client, out).await,
            Self::Start(arguments) => arguments.run(client, out).await,
            Self::Status { bucket: None } => out.print(&client.call(&ListImports {}).await?, table),
            Self::Status { bucket: Some(bucket) } => {
                out.print(&client.call(&GetImport { bucket, count_expired: None }).await?, text_with_hint)
            }
            Self::Finish { bucket, yes } => finish(bucket, yes, client, out).await,
            Self::Cancel { bucket, yes } => {
                let Import { source, state, .. } =
                    client.call(&GetImport { bucket: bucket.clone(), count_expired: None }).await?.import;
                if !yes && state != ImportState::Finished {
                    confirm(
                        &format!("This deletes the bucket {bucket} with all that was copied from {source}."),
                        &format!("cancel {bucket}"),
                    )?;
                }
                out.print(&client.call(&CancelImport { bucket }).await?, |done| {
                    format!("The bucket {} is deleted.\n", done.deleted)
                })
            }
        }
    }
}

impl StartArguments {
    async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let (access_key, secret_key) = self.access.keys("MUCURA_IMPORT")?;
        let lines = |text: String| {
            text.lines()
                .map(str::trim)
                .filter(|line| !line.is_empty() && !line.starts_with('#'))
                .map(str::to_owned)
                .collect()
        };
        let request = StartImport {
            bucket: self.bucket.clone(),
            from: self.access.bucket_url(&self.from),
            access_key,
            secret_key,
            secret_customer_keys: self.sse_c_keys.as_deref().map(keys_file::read).transpose()?.map(lines),
            ca_certificates: self.access.ca_certificates()?,
            region: self.access.region,
            owner: self.owner,
            users: Some(self.users.into_iter().collect()),
            skip_policy: Some(self.skip_policy),
        };
        test_import(client, &request).await?;
        let import = client.call(&request).await?;
        if !self.wait {
            let report = ImportReport {
                import,
                problems: Vec::new(),
                failure: None,
                expired_versions: None,
                expired_bytes: None,
            };
            return out.print(&report, |ImportReport { import: Import { pass, bucket, .. }, .. }| {
                format!("Pass {pass} has started. `mucuractl import status {bucket}` shows the progress.\n")
            });
        }
        let report = wait(&self.bucket, client).await?;
        out.verdict(is_all_copied(&report));
        out.print(&report, text_with_hint)
    }
}

/// Whether everything is known to be copied. The report does not have the kinds of the problems that it only counts.
fn is_all_copied(report: &ImportReport) -> bool {
    let differences = report.problems.iter().filter(|problem| problem.kind == ProblemKind::Differs);
    differences.count() as u64 == report.import.problems
}

async fn wait(bucket: &str, client: &Client) -> anyhow::Result<ImportReport> {
    let begun = tokio::time::Instant::now();
    // Unlike the report, the list leaves no record in the audit log.
    progress::wait(async || {
        let Imports { imports, failure } = client.call(&ListImports {}).await?;
        let Some(import) =
            imports.iter().find(|import| import.bucket == bucket && import.state == ImportState::Copying)
        else {
            return Ok(ControlFlow::Break(
                client.call(&GetImport { bucket: bucket.to_owned(), count_expired: None }).await?,
            ));
        };
        let (size, speed) =
            (bytes(import.copied_bytes), bytes(import.copied_bytes / begun.elapsed().as_secs().max(1)));
        let failure = failure.map(|failure| format!("; retrying: {failure}")).unwrap_or_default();
        Ok(ControlFlow::Continue(format!(
            "copied {} ({size}, {speed}/s), compared {}{failure}",
            counted(import.copied, "version"),
            import.compared
        )))
    })
    .await
}

async fn finish(bucket: String, yes: bool, client: &Client, out: &Output) -> anyhow::Result<()> {
    let report = client.call(&GetImport { bucket: bucket.clone(), count_expired: Some(true) }).await?;
    match report.import.state {
        ImportState::Copying => bail!(
            "pass {} is still running; `mucuractl import status {bucket}` shows the progress",
            report.import.pass
        ),
        ImportState::Finished => bail!("the import of {bucket} is already finished"),
        ImportState::Copied if report.import.blocking > 0 => {
            bail!(
                "the import has a blocking problem; `mucuractl import status {bucket}` shows it. Solve it, and run `import start` again"
            )
        }
        ImportState::Copied if yes => {}
        ImportState::Copied => {
            confirm(&format!("{}{FINISH_WARNING}", text(&report)), &format!("finish {bucket}"))?
        }
    }
    let import = client.call(&FinishImport { bucket, pass: report.import.pass }).await?;
    out.print(&ImportReport { import, ..report }, |report| {
        let shown = if yes { text(report) } else { String::new() };
        format!("{shown}The bucket {} is open to clients.\n", report.import.bucket)
    })
}

const FINISH_WARNING: &str = "After this, no further pass can run: what is written to the source stays there.
IAM policies and the source's other grants to keys are never copied.";

fn table(Imports { imports, .. }: &Imports) -> String {
    let mut table =
        Table::new(&["BUCKET", "STATE", "PASS", "COMPARED", "COPIED", "SIZE", "PROBLEMS", "SOURCE"]);
    for import in imports {
        let [pass, compared, copied, problems] =
            [import.pass.into(), import.compared, import.copied, import.problems]
                .map(|count: u64| count.to_string());
        table.row([
            import.bucket.clone(),
            import.state.to_string(),
            pass,
            compared,
            copied,
            bytes(import.copied_bytes),
            problems,
            import.source.clone(),
        ]);
    }
    table.to_string()
}

fn text(report: &ImportReport) -> String {
    let import = &report.import;
    let expired = report.expired_versions.zip(report.expired_bytes).filter(|(versions, _)| *versions > 0);
    let lines = [
        ("bucket", Some(format!("{}, owned by {}", import.bucket, import.owner))),
        ("source", Some(import.source.clone())),
        ("state", Some(format!("{}; pass {} began at {}", import.state, import.pass, import.begun))),
        (
            "compared",
            Some(format!("{}, {}", counted(import.compared, "version"), bytes(import.compared_bytes))),
        ),
        ("copied", Some(format!("{}, {}", counted(import.copied, "version"), bytes(import.copied_bytes)))),
        ("changed", Some(import.changed.to_string())),
        ("removed", Some(import.removed.to_string())),
        ("problems", Some(import.problems.to_string())),
        ("retrying", report.failure.clone()),
        (
            "lifecycle",
            expired.map(|(versions, size)| {
                format!(
                    "the bucket's rules will EXPIRE {} ({}) at once",
                    counted(versions, "version"),
                    bytes(size)
                )
            }),
        ),
    ];
    let head: String =
        lines.into_iter().filter_map(|(name, value)| Some(format!("{name:<9}  {}\n", value?))).collect();
    let mut table = Table::new(&["PROBLEM", "KEY", "VERSION", "REASON"]);
    for problem in &report.problems {
        table.row([
            problem.kind.to_string(),
            or_dash(problem.key.as_ref()),
            or_dash(problem.version.as_ref()),
            problem.reason.clone(),
        ]);
    }
    match import.problems.saturating_sub(report.problems.len() as u64) {
        _ if report.problems.is_empty() => head,
        0 => format!("{head}\n{table}"),
        more => format!("{head}\n{table}and {more} more\n"),
    }
}

fn text_with_hint(report: &ImportReport) -> String {
    let hint = match report.import.state {
        ImportState::Copied if report.import.blocking > 0 => {
            "Solve the blocking problem, and run `import start` again.\n".to_owned()
        }
        ImportState::Copied => {
            format!("The bucket is read-only until `mucuractl import finish {}`.\n", report.import.bucket)
        }
        ImportState::Copying | ImportState::Finished => String::new(),
    };
    text(report) + &hint
}
