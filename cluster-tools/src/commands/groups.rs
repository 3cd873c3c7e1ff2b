//! `mucuractl group`: manages groups, their members and their buckets.

use clap::{Subcommand, ValueEnum};
use mucura_admin_api::Client;
use mucura_admin_api::calls::groups::{
    CreateGroup, CreateGroupBucket, DeleteGroup, Group, GroupRole, ListGroups, SetGroupMapping,
    SetGroupMember,
};

use crate::commands::accounts::{labelled, list};
use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::table::Table;
use crate::units::counted;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl group create juno --manager alice
  mucuractl group add juno bob --role writer
  mucuractl group map juno --issuer iam --asserted /juno --role reader
  mucuractl group show juno";

/// A role in a group, as the command line names it.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum RoleArgument {
    /// Lists and reads objects.
    Reader,
    /// Also writes and deletes objects.
    Writer,
    /// Also configures the buckets and manages the members.
    Manager,
}

impl From<RoleArgument> for GroupRole {
    fn from(role: RoleArgument) -> Self {
        match role {
            RoleArgument::Reader => Self::Reader,
            RoleArgument::Writer => Self::Writer,
            RoleArgument::Manager => Self::Manager,
        }
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum GroupCommand {
    /// Lists all groups.
    List,
    /// Shows the members, mappings and buckets of a group.
    Show { group: String },
    /// Creates a group with a first bucket, group-NAME.
    Create {
        /// Name of the group, which no user or group may have.
        name: String,
        /// The user who manages the group.
        #[arg(long, value_name = "USER")]
        manager: Option<String>,
        /// Replicate the bucket to all linked sites.
        #[arg(long)]
        replicate: bool,
    },
    /// Adds a user to a group, or changes the user's role in it.
    Add {
        group: String,
        user: String,
        /// What the member may do.
        #[arg(long, default_value = "reader")]
        role: RoleArgument,
    },
    /// Removes a user from a group.
    Remove { group: String, user: String },
    /// Gives a role to everybody whom an issuer asserts to be in one of its groups.
    Map {
        group: String,
        /// Name of the issuer, or vo:NAME for a VO.
        #[arg(long)]
        issuer: String,
        /// The group at the issuer, exactly as its tokens name it, or an FQAN of the VO.
        #[arg(long, value_name = "GROUP")]
        asserted: String,
        /// What its members may do.
        #[arg(long, default_value = "reader")]
        role: RoleArgument,
    },
    /// Removes a mapping. The people whom it made members lose their role at once.
    Unmap {
        group: String,
        /// Name of the issuer, or vo:NAME for a VO.
        #[arg(long)]
        issuer: String,
        /// The group at the issuer.
        #[arg(long, value_name = "GROUP")]
        asserted: String,
    },
    /// Creates another bucket for a group.
    CreateBucket {
        group: String,
        bucket: String,
        /// Replicate the bucket to all linked sites.
        #[arg(long)]
        replicate: bool,
    },
    /// Deletes a group that owns no buckets.
    Delete {
        group: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

impl GroupCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let group = match self {
            Self::List => {
                return out.print(&client.call(&ListGroups {}).await?, |all| table(&all.groups).to_string());
            }
            Self::Delete { group, yes } => {
                let Group { name, members, buckets, .. } = find(client, &group).await?;
                if !yes && buckets.is_empty() {
                    let warning = format!(
                        "The group {name} with {} will be deleted.",
                        counted(members.len(), "member")
                    );
                    confirm(&warning, &format!("delete {name}"))?;
                }
                return out.print(&client.call(&DeleteGroup { group }).await?, |_| {
                    format!("Group {name} is deleted.\n")
                });
            }
            Self::Show { group } => find(client, &group).await?,
            Self::Create { name, manager, replicate } => {
                client.call(&CreateGroup { name, manager, replicate }).await?
            }
            Self::Add { group, user, role } => {
                client.call(&SetGroupMember { group, user, role: Some(role.into()) }).await?
            }
            Self::Remove { group, user } => client.call(&SetGroupMember { group, user, role: None }).await?,
            Self::Map { group, issuer, asserted, role } => {
                client.call(&SetGroupMapping { group, issuer, asserted, role: Some(role.into()) }).await?
            }
            Self::Unmap { group, issuer, asserted } => {
                client.call(&SetGroupMapping { group, issuer, asserted, role: None }).await?
            }
            Self::CreateBucket { group, bucket, replicate } => {
                client.call(&CreateGroupBucket { group, bucket, replicate }).await?
            }
        };
        out.print(&group, group_text)
    }
}

async fn find(client: &Client, name: &str) -> anyhow::Result<Group> {
    let found = client
        .call(&ListGroups {})
        .await?
        .groups
        .into_iter()
        .find(|group| group.name == name || group.id == name);
    found.ok_or_else(|| anyhow::anyhow!("there is no group {name}; see `mucuractl group list`"))
}

fn table(groups: &[Group]) -> Table {
    let mut table = Table::new(&["NAME", "HOME SITE", "MEMBERS", "MAPPINGS", "BUCKETS"]);
    for Group { name, home, members, mappings, buckets, .. } in groups {
        table.row([
            name.clone(),
            home.clone(),
            members.len().to_string(),
            mappings.len().to_string(),
            list(buckets),
        ]);
    }
    table
}

pub(crate) fn group_text(group: &Group) -> String {
    let first = [
        ("group", format!("{} ({})", group.name, group.id)),
        ("home site", group.home.clone()),
        ("buckets", list(&group.buckets)),
    ];
    let members = group.members.iter().map(|member| (member.role.as_str(), member.user.clone()));
    let mappings = group.mappings.iter();
    let mappings = mappings.map(|mapping| {
        (mapping.role.as_str(), format!("everybody in {} at {}", mapping.asserted, mapping.issuer_url))
    });
    labelled(first.into_iter().chain(members).chain(mappings))
}
