//! `mucuractl account`: a user's own account and keys, and the groups that the user manages.

use clap::{Args, Subcommand};
use mucura_admin_api::calls::reports::GetUsageReport;
use mucura_admin_api::self_service::computers::ListOwnComputers;
use mucura_admin_api::self_service::storage::{GetOwnUsage, GetOwnUsageReport};
use mucura_admin_api::self_service::{
    CreateManagedBucket, CreateOwnKey, DecideManagedEnrolment, DeleteOwnKey, GetAccount,
    ListManagedEnrolments, ListManagedGroups, ListOwnKeys, RevokeOwnCredentials, SetManagedMember,
    UnlinkOwnIdentity,
};

use super::computers;
use super::login_file::LoginArgument;
use crate::commands::accounts::{details_text, labelled};
use crate::commands::enrolments::{self, decided_text};
use crate::commands::groups::{RoleArgument, group_text};
use crate::commands::keys::{self, KeyLimits, created_text};
use crate::commands::nodes::confirm;
use crate::commands::quotas;
use crate::commands::usage::ReportArguments;
use crate::output::Output;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl account show
  mucuractl account usage
  mucuractl account report --by bucket --csv
  mucuractl account create-key jobs --lifetime 30d --read group-juno --write user-alice/out/
  mucuractl account keys
  mucuractl account computers
  mucuractl account change-computer ACCESS_KEY --hide group-juno

For managers of a group:
  mucuractl account add-member juno bob --role writer
  mucuractl account requests";

#[derive(Debug, Args)]
pub(crate) struct AccountArguments {
    #[command(subcommand)]
    command: AccountCommand,
    #[command(flatten)]
    file: LoginArgument,
}

#[derive(Debug, Subcommand)]
enum AccountCommand {
    /// Shows your account, groups and buckets.
    Show,
    /// Shows what you and your groups store, and your quotas.
    Usage,
    /// Reports your stored data and traffic for each day.
    Report(ReportArguments),
    /// Lists your access keys, and the computers that are signed in.
    Keys,
    /// Lists the computers that synchronise, with the groups and shares that each shows.
    Computers,
    /// Chooses what a computer shows, or decides about its mass deletion.
    ChangeComputer(computers::ChangeArguments),
    /// Creates an access key. This needs a login within the last ten minutes.
    CreateKey {
        /// A name that says what the key is for.
        name: String,
        #[command(flatten)]
        limits: KeyLimits,
    },
    /// Deletes an access key, or signs another computer out. Its temporary credentials stop working.
    DeleteKey { access_key: String },
    /// Revokes all your keys, tokens and sessions at all sites, as after a theft.
    RevokeAll {
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Removes one of your identities. This needs a login within the last ten minutes.
    Unlink {
        /// The identity, as `mucuractl account show` prints it.
        identity: String,
    },
    /// Shows the groups that you manage.
    Groups,
    /// Adds a user to a group that you manage, or changes the user's role in it.
    AddMember {
        group: String,
        user: String,
        /// What the member may do.
        #[arg(long, default_value = "reader")]
        role: RoleArgument,
    },
    /// Removes a user from a group that you manage.
    RemoveMember { group: String, user: String },
    /// Creates another bucket for a group that you manage.
    CreateBucket { group: String, bucket: String },
    /// Lists the requests for an account that you may approve.
    Requests,
    /// Approves a request for an account.
    Approve {
        /// ID of the request.
        id: String,
    },
    /// Rejects a request for an account.
    Reject {
        /// ID of the request.
        id: String,
    },
}

impl AccountArguments {
    pub(super) async fn run(self, out: &Output) -> anyhow::Result<()> {
        use AccountCommand as Command;
        let login = self.file.load()?;
        let decide = async |id, approve| {
            out.print(&login.call(&DecideManagedEnrolment { id, approve, name: None }).await?, decided_text)
        };
        let set_member = async |group, user, role| {
            out.print(&login.call(&SetManagedMember { group, user, role }).await?, group_text)
        };
        match self.command {
            Command::Usage => out.print(&login.call(&GetOwnUsage {}).await?, quotas::details),
            Command::Report(report) => {
                let fetch = async |GetUsageReport { kind, from, to, place, .. }| {
                    login.call(&GetOwnUsageReport { kind, from, to, place }).await
                };
                report.print(out, fetch).await
            }
            Command::Show => {
                let (account, warnings) = (login.call(&GetAccount {}).await?, login.quota_warnings().await);
                out.print(&account, |account| {
                    details_text(&account.user)
                        + &labelled([
                            ("S3 endpoint", account.s3_url.clone()),
                            ("region", account.region.clone()),
                        ])
                        + &warnings
                })
            }
            Command::Keys => {
                out.print(&login.call(&ListOwnKeys {}).await?, |own| keys::table(&own.keys).to_string())
            }
            Command::Computers => out.print(&login.call(&ListOwnComputers {}).await?, computers::list_text),
            Command::ChangeComputer(change) => change.run(&login, out).await,
            Command::CreateKey { name, limits } => {
                let request = CreateOwnKey { name, lifetime_s: limits.lifetime, scope: limits.scope() };
                out.print(&login.call(&request).await?, created_text)
            }
            Command::DeleteKey { access_key } => out
                .print(&login.call(&DeleteOwnKey { access_key }).await?, |key| {
                    format!("Key {} is deleted.\n", key.deleted)
                }),
            Command::RevokeAll { yes } => {
                if !yes {
                    confirm(
                        "All your keys, tokens and sessions will stop working, and running jobs will fail.",
                        "revoke all",
                    )?;
                }
                let revoked = login.call(&RevokeOwnCredentials {}).await?;
                login.remove()?;
                out.print(&revoked, |_| {
                    format!("Everything is revoked. To go on, run `mucuractl login {}`.\n", login.stored.url)
                })
            }
            Command::Unlink { identity } => out
                .print(&login.call(&UnlinkOwnIdentity { identity }).await?, |_| {
                    "The identity is removed.\n".to_owned()
                }),
            Command::Groups => out.print(&login.call(&ListManagedGroups {}).await?, |all| {
                Vec::from_iter(all.groups.iter().map(group_text)).join("\n")
            }),
            Command::AddMember { group, user, role } => set_member(group, user, Some(role.into())).await,
            Command::RemoveMember { group, user } => set_member(group, user, None).await,
            Command::CreateBucket { group, bucket } => {
                out.print(&login.call(&CreateManagedBucket { group, bucket }).await?, group_text)
            }
            Command::Requests => out.print(&login.call(&ListManagedEnrolments {}).await?, enrolments::table),
            Command::Approve { id } => decide(id, true).await,
            Command::Reject { id } => decide(id, false).await,
        }
    }
}
