//! `mucuractl export` and `mucuractl apply`: keep the settings of a site in a file.

mod source;

use std::io::IsTerminal as _;
use std::path::PathBuf;

use anyhow::Context as _;
use mucura_admin_api::calls::keys::KeyCreated;
use mucura_admin_api::calls::roles::GrantRole;
use mucura_admin_api::calls::settings_file::{ExportSettings, PlanSettings, SettingsStep, StepAction};
use mucura_admin_api::settings_file::SettingsFile;
use mucura_admin_api::{Client, DescribedObject as _, calls};
use mucura_types::text::{escape, escape_lines};
use serde_json::json;

use self::source::{Source, item_name};
use crate::commands::keys::created_text;
use crate::commands::nodes::confirm;
use crate::commands::service_tests::test_issuer;
use crate::output::Output;
use crate::units::counted;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl export > site.toml
  mucuractl apply site.toml --dry-run
  mucuractl apply site.toml
  mucuractl apply site.toml --prune";

const HEADER: &str = "# The settings of a Mucura site, for `mucuractl apply`.
# Keys that end in _file name files that you provide, relative to this one. Keep them out of version control.
# Pools list drives by their numbers at this site. For another site, check them or write \"NODE:PATH\".
";

#[derive(Debug, clap::Args)]
pub(crate) struct ApplyArguments {
    /// The settings file, in TOML.
    file: PathBuf,
    /// Only check the file and show the differences. The exit code is 3 if there are any.
    #[arg(long)]
    dry_run: bool,
    /// Also remove the settings that the file lacks, after a confirmation. Users, groups, buckets and objects always stay.
    #[arg(long)]
    prune: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn export(client: &Client, out: &Output) -> anyhow::Result<()> {
    let exported = client.call(&ExportSettings {}).await?;
    out.print(&exported.file, |_| format!("{HEADER}\n{}", exported.toml))
}

impl ApplyArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let source = Source::read(self.file)?;
        let steps = plan(client, &source, self.prune).await?;
        let listing = String::from_iter(steps.iter().map(step_text));
        if !out.json {
            out.print(&(), |()| listing.clone())?;
        }
        let count = |action| steps.iter().filter(|step| step.action == action).count();
        let (removals, kept) = (count(StepAction::Remove), count(StepAction::Keep));
        if self.dry_run {
            out.verdict(steps.is_empty());
        } else {
            if removals > 0 && !self.yes {
                let warning = format!(
                    "{}This removes what is marked with a minus sign.",
                    if out.json { &listing } else { "" }
                );
                confirm(&warning, &format!("remove {}", counted(removals, "setting")))?;
            }
            execute(client, &source, &steps).await?;
        }
        let applied = if self.dry_run { 0 } else { steps.len() - kept };
        let differences = steps
            .iter()
            .map(|step| json!({ "action": step.action, "path": step.path, "details": step.details }));
        out.print(&json!({ "differences": Vec::from_iter(differences), "applied": applied }), |_| {
            match (steps.len(), kept) {
                (0, _) => "The site matches the file.\n".to_owned(),
                (all, _) if self.dry_run => {
                    format!("Found {}. Nothing was changed.\n", counted(all, "difference"))
                }
                (_, 0) => format!("Applied {}.\n", counted(applied, "change")),
                _ => format!(
                    "Applied {}, and kept {} that the file lacks.\n",
                    counted(applied, "change"),
                    counted(kept, "setting")
                ),
            }
        })
    }
}

/// Makes all checks that are possible without changing the site.
async fn plan(client: &Client, source: &Source, prune: bool) -> anyhow::Result<Vec<SettingsStep>> {
    let file = source.parse()?;
    let references = source.references(&file)?;
    let request = PlanSettings { file, secret_files: references.found, prune };
    let plan = client.call(&request).await?;
    if let Some(fault) = plan.fault {
        return Err(source.error(&fault.path, &format!("{}\nNothing was changed.", fault.message)));
    }
    for step in &plan.steps {
        if let Some(url) = issuer_url(&request.file, &step.path) {
            test_issuer(client, url).await.map_err(|error| source.error(&step.path, &error.to_string()))?;
        }
    }
    for path in references.missing {
        eprintln!(
            "Warning: {} does not exist, so the site keeps what it has stored.",
            escape(&path.to_string_lossy())
        );
    }
    Ok(plan.steps)
}

fn issuer_url<'a>(file: &'a SettingsFile, item: &[String]) -> Option<&'a String> {
    match item {
        [table, name] if table == "issuers" => Some(&file.issuers.get(name)?.url),
        [table, name] if table == "vos" => file.vos.get(name)?.issuer.as_ref(),
        _ => None,
    }
}

async fn execute(client: &Client, source: &Source, steps: &[SettingsStep]) -> anyhow::Result<()> {
    let mut planned = Vec::new();
    for step in steps {
        let Some(name) = &step.call else { continue };
        let call = calls::groups().iter().flat_map(|(_, calls)| *calls).find(|call| call.name == name);
        planned.push((step, call.with_context(|| format!("the call {name} needs a newer mucuractl"))?));
    }
    for (done, (step, call)) in planned.iter().enumerate() {
        let response = client.call_untyped(call, &step.request).await.map_err(|error| {
            let progress = format!(
                "Applied {done} of {}. Correct the cause, and run the command again.",
                counted(planned.len(), "change")
            );
            source.error(&step.path, &format!("{error}\n{progress}"))
        })?;
        if call.name == GrantRole::NAME {
            report_key(&serde_json::from_value(step.request.clone())?, &serde_json::from_value(response)?);
        }
    }
    Ok(())
}

/// A key must not end up in the log of a pipeline.
fn report_key(GrantRole { user, role }: &GrantRole, key: &KeyCreated) {
    let text = match std::io::stdin().is_terminal() && std::io::stderr().is_terminal() {
        true => format!("With this key, {user} is an {role} of this site.\n{}", created_text(key)),
        false => format!("To give {user} a working admin key, run: mucuractl role grant {user} {role}\n"),
    };
    eprint!("{}", escape_lines(&text));
}

fn step_text(step: &SettingsStep) -> String {
    let sign = match step.action {
        StepAction::Add => '+',
        StepAction::Change => '~',
        StepAction::Remove => '-',
        StepAction::Keep => '?',
    };
    let details = match &step.details[..] {
        [only] => format!(": {}", escape(only)),
        all => all.iter().map(|line| format!("\n    {}", escape(line))).collect(),
    };
    format!("{sign} {}{details}\n", escape(&item_name(&step.path)))
}
