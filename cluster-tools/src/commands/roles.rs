//! `mucuractl role`: makes users auditors, members of the help desk or operators of a site.

use clap::{Subcommand, ValueEnum};
use mucura_admin_api::calls::roles::{GrantRole, ListRoles, RevokeRole, RoleHolders};
use mucura_admin_api::{Client, Role};

use crate::commands::keys::created_text;
use crate::output::Output;
use crate::table::Table;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl role grant alice operator
  mucuractl role list
  mucuractl role revoke alice

The user puts the key that is printed into MUCURA_ACCESS_KEY and MUCURA_SECRET_KEY, or into a profile file.";

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum RoleArgument {
    /// Reads the status and the settings.
    Auditor,
    /// Also sees why requests of a user fail, mails links for new passwords, and restores deleted files.
    HelpDesk,
    /// Also looks after nodes, drives, background jobs, approvals and suspensions.
    Operator,
}

#[derive(Debug, Subcommand)]
pub(crate) enum RoleCommand {
    /// Lists the users who have a role at this site.
    List,
    /// Gives a user a role, and prints an admin key for it. An earlier admin key of the user stops working.
    Grant { user: String, role: RoleArgument },
    /// Takes the role of a user away.
    Revoke { user: String },
}

impl RoleCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::List => out.print(&client.call(&ListRoles {}).await?, table),
            Self::Grant { user, role } => {
                let role = match role {
                    RoleArgument::Auditor => Role::Auditor,
                    RoleArgument::HelpDesk => Role::HelpDesk,
                    RoleArgument::Operator => Role::Operator,
                };
                let created = client.call(&GrantRole { user: user.clone(), role }).await?;
                out.print(&created, |created| {
                    format!(
                        "With this key, {user} has the role {role} at this site.\n{}",
                        created_text(created)
                    )
                })
            }
            Self::Revoke { user } => out.print(&client.call(&RevokeRole { user }).await?, |revoked| {
                format!("User {} has no role now.\n", revoked.deleted)
            }),
        }
    }
}

fn table(all: &RoleHolders) -> String {
    let mut table = Table::new(&["USER", "ROLE", "ACCESS KEY", "GRANTED"]);
    for holder in &all.holders {
        table.row([
            holder.user.clone(),
            holder.role.to_string(),
            holder.access_key.clone(),
            holder.granted.clone(),
        ]);
    }
    table.to_string()
}
