//! `mucuractl user`: lists, creates, renames and deletes users.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::shares::{ListShares, RevokeShare};
use mucura_admin_api::calls::users::{CreateUser, DeleteUser, ListUsers, RenameUser, SetUserEmail, User};

use crate::commands::accounts::AccountCommand;
use crate::commands::help_desk::HelpDeskCommand;
use crate::commands::keys::secret_text;
use crate::commands::shares::shares_text;
use crate::output::Output;
use crate::table::{Table, or_dash};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl user create alice --email alice@example.org
  mucuractl user invite bob --email bob@example.org --lifetime 365d
  mucuractl user list
  mucuractl user show bob
  mucuractl user refusals bob
  mucuractl user restore bob user-bob/thesis/ --within 2h
  mucuractl user suspend bob --reason \"laptop stolen\"
  mucuractl user hand-over bob --to juno
  mucuractl user rename alice--24415 alice.lyon
  mucuractl user set-email alice alice.martin@example.org
  mucuractl user delete alice";

#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Creates a user with an access key. The secret key cannot be printed again later.
    Create {
        /// Name of the user, which must be unique.
        name: String,
        /// Email address, by which ACLs can name the user.
        #[arg(long)]
        email: Option<String>,
    },
    /// Lists all users.
    List,
    /// Renames a user. Access keys and policies continue to refer to the same user.
    ///
    /// If two linked sites have users of the same name, the older user keeps the name. The other user is
    /// shown with the number of its home site until an operator there renames it.
    Rename {
        /// Name or ID of the user.
        user: String,
        /// The new name, which must be unique.
        name: String,
    },
    /// Changes the address at which a user gets mail, and by which others can share with the user.
    SetEmail {
        /// Name or ID of the user.
        user: String,
        /// The new address, or "" to remove the address.
        email: String,
    },
    /// Deletes a user who owns no buckets, together with the user's keys.
    Delete {
        /// Name or ID of the user.
        user: String,
    },
    /// Lists the shares and links of a user or group.
    Shares {
        /// Name or ID of the user or group.
        owner: String,
    },
    /// Revokes a share or link of a user or group, or a link by its URL.
    #[command(
        after_help = "Examples:\n  mucuractl user revoke-share alice 7be35a689f2c\n  mucuractl user revoke-share https://console.example.org/link/SECRET/"
    )]
    RevokeShare {
        /// Name or ID of the user or group that owns the bucket, or only the URL of a link.
        owner: String,
        /// The ID that `user shares` shows.
        id: Option<String>,
    },
    #[command(flatten)]
    Account(AccountCommand),
    #[command(flatten)]
    HelpDesk(HelpDeskCommand),
}

impl UserCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Account(command) => command.run(client, out).await,
            Self::HelpDesk(command) => command.run(client, out).await,
            Self::Create { name, email } => {
                let created = client.call(&CreateUser { name, email }).await?;
                out.print(&created, |created| {
                    let keys = secret_text(&created.access_key, &created.secret_key);
                    format!("User {} has the id {}.\n{keys}", created.name, created.id)
                })
            }
            Self::Shares { owner } => out.print(&client.call(&ListShares { owner }).await?, shares_text),
            Self::RevokeShare { owner, id } => {
                let request = match id {
                    Some(id) => RevokeShare { owner: Some(owner), id },
                    None if owner.contains('/') || owner.contains('%') => {
                        RevokeShare { owner: None, id: owner }
                    }
                    None => anyhow::bail!(
                        "give the owner and the ID that `mucuractl user shares OWNER` shows, or the URL of a link"
                    ),
                };
                out.print(&client.call(&request).await?, |revoked| {
                    format!("{} is revoked.\n", revoked.deleted)
                })
            }
            Self::List => {
                let users = client.call(&ListUsers {}).await?;
                out.print(&users, |answer| table(&answer.users).to_string())
            }
            Self::Rename { user, name } => {
                let renamed = client.call(&RenameUser { user: user.clone(), name }).await?;
                out.print(&renamed, |renamed| format!("User {user} is now called {}.\n", renamed.name))
            }
            Self::SetEmail { user, email } => {
                out.print(&client.call(&SetUserEmail { user, email }).await?, |user| {
                    match user.email.as_str() {
                        "" => format!("User {} has no mail address.\n", user.name),
                        email => format!("User {} has the mail address {email}.\n", user.name),
                    }
                })
            }
            Self::Delete { user } => {
                let deleted = client.call(&DeleteUser { user: user.clone() }).await?;
                out.print(&deleted, |_| format!("User {user} is deleted.\n"))
            }
        }
    }
}

fn table(users: &[User]) -> Table {
    let mut table = Table::new(&["ID", "NAME", "EMAIL", "CREATED", "STATE"]);
    for user in users {
        table.row([
            user.id.clone(),
            user.name.clone(),
            user.email.clone(),
            user.created.clone(),
            or_dash(user.state),
        ]);
    }
    table
}
