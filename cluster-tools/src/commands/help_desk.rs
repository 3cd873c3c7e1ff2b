//! The commands of `mucuractl user` that a help desk may run.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::buckets::Undeleted;
use mucura_admin_api::calls::help_desk::{
    ListUserComputers, ListUserRefusals, RestoreForUser, SendPasswordReset, UserRefusals,
};
use mucura_admin_api::calls::site::GetStatus;
use mucura_types::text::escape;

use crate::commands::every_node;
use crate::commands::trash::{Location, check_none_skipped, sum_of_pages, to_the_second};
use crate::output::Output;
use crate::self_service::computers::list_text;
use crate::table::{Table, or_dash};
use crate::units::{counted, parse_minutes};

#[derive(Debug, Subcommand)]
pub(crate) enum HelpDeskCommand {
    /// Lists the computers of a user that synchronise, each with its last error.
    Computers { user: String },
    /// Lists the recent requests of a user that have failed, at all nodes.
    Refusals { user: String },
    /// Mails a user a link for a new password. It needs a confirmed address, and does not print the link.
    SendReset { user: String },
    /// Restores deleted files with the permissions of a user. It replaces no file, and skips those that would get new readers.
    Restore {
        user: String,
        /// The bucket, and optionally the beginning of the keys.
        #[arg(value_name = "BUCKET[/PATH]")]
        location: Location,
        /// Restore only files that were deleted within this time, such as 90m, 2h or 1d.
        #[arg(long, default_value = "1d", value_parser = parse_minutes)]
        within: u32,
        /// Only count the files.
        #[arg(long)]
        dry_run: bool,
    },
}

impl HelpDeskCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Computers { user } => {
                out.print(&client.call(&ListUserComputers { user }).await?, list_text)
            }
            Self::Refusals { user } => {
                out.print(&refusals(client, &ListUserRefusals { user }).await?, refusals_text)
            }
            Self::SendReset { user } => out.print(&client.call(&SendPasswordReset { user }).await?, |sent| {
                format!("A link was sent to {}. It works for one hour.\n", escape(&sent.email))
            }),
            Self::Restore { user, location: Location { bucket, path }, within, dry_run } => {
                let first =
                    RestoreForUser { user, bucket, prefix: path, minutes: within, dry_run, place: None };
                let page = async |place| Ok(client.call(&RestoreForUser { place, ..first.clone() }).await?);
                report_restore(&sum_of_pages(page).await?, dry_run, out)
            }
        }
    }
}

async fn refusals(client: &Client, request: &ListUserRefusals) -> anyhow::Result<UserRefusals> {
    let responses = every_node::call(client, &client.call(&GetStatus {}).await?.nodes, request).await?;
    let mut requests = Vec::from_iter(responses.into_iter().flat_map(|found| found.requests));
    requests.sort_by(|one, other| other.time.cmp(&one.time));
    Ok(UserRefusals { requests })
}

fn refusals_text(UserRefusals { requests }: &UserRefusals) -> String {
    if requests.is_empty() {
        return "No node remembers a failed request of this user.\n".to_owned();
    }
    let mut table = Table::new(&["TIME (UTC)", "NODE", "OPERATION", "STATUS", "ERROR", "PATH"]);
    for it in requests {
        let (status, error) = (it.status.to_string(), or_dash(it.error.as_ref()));
        table.row([
            to_the_second(&it.time),
            it.node.clone(),
            it.operation.clone(),
            status,
            error,
            it.path.clone(),
        ]);
    }
    table.to_string()
}

fn report_restore(done: &Undeleted, is_dry_run: bool, out: &Output) -> anyhow::Result<()> {
    let verb = if is_dry_run { "Would restore" } else { "Restored" };
    out.print(done, |done| format!("{verb} {}.\n", counted(done.restored, "object")))?;
    if let Some(count) = done.withheld {
        anyhow::bail!(
            "skipped {}, which a share, link or policy would open to new readers; only the user or root can confirm that",
            counted(count, "object")
        );
    }
    check_none_skipped(done)
}
