//! `mucuractl files`: moves, copies and deletes a user's files at the site, undoes that, and shows who has changed what.

mod text;

use std::io::Write as _;
use std::ops::ControlFlow;

use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand};
use mucura_admin_api::self_service::files::{
    FileAction, FileRequest, GetOperation, ListBucketActivity, ListOwnOperations, Operation, OperationState,
    PlanOperation, StartOperation, StopOperation,
};
use mucura_types::text::escape_lines;

use super::login_file::{Login, LoginArgument};
use crate::commands::nodes::confirm;
use crate::commands::trash::Location;
use crate::output::Output;
use crate::progress;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl files move user-alice/plots group-juno/2027/     into a folder, because of the slash
  mucuractl files move user-alice/draft.tex user-alice/thesis.tex
  mucuractl files copy group-juno/calibration user-alice --dry-run
  mucuractl files delete user-alice/scratch user-alice/core.dump
  mucuractl files undo 1a40c29e5b07f3d1
  mucuractl files activity group-juno

The site does the work, and completes it even if this command is interrupted.";

#[derive(Debug, Args)]
pub(crate) struct FilesArguments {
    #[command(subcommand)]
    command: FilesCommand,
    #[command(flatten)]
    file: LoginArgument,
}

#[derive(Debug, Subcommand)]
enum FilesCommand {
    /// Moves or renames files and folders.
    #[command(after_help = EXAMPLES)]
    Move(Transfer),
    /// Copies files and folders. A copy whose name is taken gets a number.
    #[command(after_help = EXAMPLES)]
    Copy(Transfer),
    /// Deletes files and folders, and ends their shares and links.
    Delete {
        #[arg(value_name = "BUCKET/PATH", required = true)]
        paths: Vec<Location>,
        #[command(flatten)]
        options: Options,
    },
    /// Reverses a move, a copy or a deletion, and says what has changed since.
    Undo(Earlier),
    /// Continues an operation that has stopped.
    Resume(Earlier),
    /// Stops a running operation. It can then be resumed or undone.
    Stop {
        /// The ID that `files operations` shows.
        id: String,
    },
    /// Lists your latest operations, with their progress.
    Operations,
    /// Shows who has changed, moved, deleted or shared what in a bucket.
    Activity {
        /// Name of the bucket.
        bucket: String,
    },
}

#[derive(Debug, Args)]
struct Transfer {
    #[arg(value_name = "BUCKET/PATH", required = true)]
    paths: Vec<Location>,
    /// A bucket, a folder with a slash at its end, or the new path of a single file or folder.
    #[arg(value_name = "DESTINATION")]
    to: Location,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Args)]
struct Earlier {
    /// The ID that `files operations` or `files activity` shows.
    id: String,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, Args)]
struct Options {
    /// Only show the plan.
    #[arg(long, conflicts_with_all = ["yes", "no_wait"])]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    /// Return once the operation has begun.
    #[arg(long)]
    no_wait: bool,
}

fn selection(action: FileAction, locations: Vec<Location>) -> anyhow::Result<FileRequest> {
    let mut request = FileRequest::new(action);
    for Location { bucket, path } in locations {
        request
            .paths
            .push(path.with_context(|| format!("{bucket} is a bucket; name a file or a folder in it"))?);
        ensure!(
            *request.bucket.get_or_insert_with(|| bucket.clone()) == bucket,
            "all paths must be in one bucket"
        );
    }
    Ok(request)
}

impl Transfer {
    async fn run(self, action: FileAction, login: &Login, out: &Output) -> anyhow::Result<()> {
        let (request, path) = (selection(action, self.paths)?, self.to.path.unwrap_or_default());
        let (folder, name) = match request.paths.len() {
            1 => path.split_at(path.rfind('/').map_or(0, |slash| slash + 1)),
            _ => (path.as_str(), ""),
        };
        let (to_folder, new_name) = (Some(folder.to_owned()), (!name.is_empty()).then(|| name.to_owned()));
        self.options
            .run(FileRequest { to_bucket: Some(self.to.bucket), to_folder, new_name, ..request }, login, out)
            .await
    }
}

impl Earlier {
    async fn run(self, action: FileAction, login: &Login, out: &Output) -> anyhow::Result<()> {
        self.options
            .run(FileRequest { operation: Some(self.id), ..FileRequest::new(action) }, login, out)
            .await
    }
}

impl Options {
    async fn run(self, request: FileRequest, login: &Login, out: &Output) -> anyhow::Result<()> {
        let plan = login.call(&PlanOperation { request: request.clone() }).await?;
        if self.dry_run {
            return out.print(&plan, text::plan);
        }
        if !self.yes && (plan.action == FileAction::Delete || !text::consequences(&plan).is_empty()) {
            confirm(text::plan(&plan).trim_end(), request.action.as_str())?;
        } else {
            write!(std::io::stderr(), "{}", escape_lines(&text::plan(&plan))).context("show the plan")?;
        }
        let mut operation = login.call(&StartOperation { request, consent: Some(plan.consent) }).await?;
        if let Some(id) =
            operation.id.clone().filter(|_| operation.state == OperationState::Running && !self.no_wait)
        {
            let poll = async || {
                let found = login.try_call(&GetOperation { id: id.clone() }).await?;
                Ok(if found.state == OperationState::Running {
                    ControlFlow::Continue(text::progress(&found))
                } else {
                    ControlFlow::Break(found)
                })
            };
            operation = progress::wait(poll).await?;
        }
        out.print(&operation, text::result)?;
        check_complete(&operation)
    }
}

fn check_complete(operation: &Operation) -> anyhow::Result<()> {
    match (operation.state, operation.skipped) {
        (OperationState::Stopped, _) => bail!("the operation has stopped before its end"),
        (OperationState::Done, 1..) => bail!("some files were skipped"),
        _ => Ok(()),
    }
}

impl FilesArguments {
    pub(super) async fn run(self, out: &Output) -> anyhow::Result<()> {
        let login = &self.file.load()?;
        match self.command {
            FilesCommand::Move(transfer) => transfer.run(FileAction::Move, login, out).await,
            FilesCommand::Copy(transfer) => transfer.run(FileAction::Copy, login, out).await,
            FilesCommand::Delete { paths, options } => {
                options.run(selection(FileAction::Delete, paths)?, login, out).await
            }
            FilesCommand::Undo(earlier) => earlier.run(FileAction::Undo, login, out).await,
            FilesCommand::Resume(earlier) => earlier.run(FileAction::Resume, login, out).await,
            FilesCommand::Stop { id } => out.print(&login.call(&StopOperation { id }).await?, text::result),
            FilesCommand::Operations => out
                .print(&login.call(&ListOwnOperations {}).await?, |found| text::list(&found.operations, &[])),
            FilesCommand::Activity { bucket } => {
                out.print(&login.call(&ListBucketActivity { bucket }).await?, |found| {
                    let note = if found.truncated { "There were more changes than are shown.\n" } else { "" };
                    text::list(&found.operations, &found.events) + note
                })
            }
        }
    }
}
