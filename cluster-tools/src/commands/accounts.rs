//! The commands of `mucuractl user` that change the state and the identities of an account.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::accounts::{
    BanUser, GetUser, HandOverUser, HandedOver, InviteUser, LinkIdentity, ResetPassword, RevokeCredentials,
    SetUserLifetime, SuspendUser, UnlinkIdentity, UserDetails, UserGroup, UserInvited,
};
use mucura_types::text::escape;

use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::units::{bytes, counted, parse_lifetime};

#[derive(Debug, Subcommand)]
pub(crate) enum AccountCommand {
    /// Shows the state, identities, groups and buckets of a user.
    Show { user: String },
    /// Creates a user with a personal bucket, and prints a link with which the user chooses a password.
    Invite {
        /// Name of the user, which must be unique.
        name: String,
        /// Email address, to which the link is sent if the site sends mail.
        #[arg(long)]
        email: Option<String>,
        /// Time after which the account expires, such as 365d.
        #[arg(long, value_name = "DURATION", value_parser = parse_lifetime)]
        lifetime: Option<u64>,
        /// Replicate the personal bucket to all linked sites.
        #[arg(long)]
        replicate: bool,
    },
    /// Prints a link with which an existing user chooses a first or a new password.
    ResetPassword { user: String },
    /// Suspends an account at all sites. Its keys and tokens are rejected until it is resumed.
    Suspend {
        user: String,
        /// A note for other operators.
        #[arg(long)]
        reason: Option<String>,
    },
    /// Ends the suspension of an account.
    Resume { user: String },
    /// Sets when an account expires.
    Expire {
        user: String,
        /// Time from now, such as 90d.
        #[arg(long, value_name = "DURATION", value_parser = parse_lifetime, required_unless_present = "never")]
        after: Option<u64>,
        /// The account does not expire.
        #[arg(long, conflicts_with = "after")]
        never: bool,
    },
    /// Bans a user of any site at this site alone.
    Ban {
        user: String,
        /// A note for other operators.
        #[arg(long)]
        reason: Option<String>,
    },
    /// Lifts the ban of a user.
    Unban { user: String },
    /// Revokes all keys, tokens and sessions of a user for good. The user can still sign in.
    Revoke {
        user: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Lets a person at an issuer, or the holder of a certificate, sign in as an existing user.
    Link {
        user: String,
        /// Name of the issuer, or x509 for a certificate.
        #[arg(long)]
        issuer: String,
        /// The claim `sub` of the person at the issuer, or the subject of the certificate, as in /C=FR/CN=Name.
        #[arg(long)]
        subject: String,
    },
    /// Removes an identity of a user, which ends the sessions and tokens that came from it.
    Unlink {
        user: String,
        /// The identity, as `mucuractl user show` prints it.
        identity: String,
    },
    /// Gives the buckets of a user who leaves to another user or a group, and closes the account.
    HandOver {
        user: String,
        /// Name or ID of the new owner.
        #[arg(long, value_name = "USER_OR_GROUP")]
        to: String,
        /// Only show what would change.
        #[arg(long)]
        dry_run: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

impl AccountCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let details = match self {
            Self::Invite { name, email, lifetime, replicate } => {
                let invited =
                    client.call(&InviteUser { name, email, lifetime_s: lifetime, replicate }).await?;
                return out.print(&invited, invitation_text);
            }
            Self::ResetPassword { user } => {
                return out.print(&client.call(&ResetPassword { user }).await?, invitation_text);
            }
            Self::HandOver { user, to, dry_run, yes } => {
                return hand_over(client, HandOverUser { user, to, dry_run }, yes, out).await;
            }
            Self::Revoke { user, yes } => {
                let name = client.call(&GetUser { user: user.clone() }).await?.name;
                if !yes {
                    let warning = format!(
                        "All keys, tokens and sessions of {name} will stop working, and running jobs will fail."
                    );
                    confirm(&warning, &format!("revoke {name}"))?;
                }
                let revoked = client.call(&RevokeCredentials { user }).await?;
                return out
                    .print(&revoked, |_| format!("All keys, tokens and sessions of {name} are revoked.\n"));
            }
            Self::Show { user } => client.call(&GetUser { user }).await,
            Self::Suspend { user, reason } => {
                client.call(&SuspendUser { user, suspended: true, reason }).await
            }
            Self::Resume { user } => client.call(&SuspendUser { user, suspended: false, reason: None }).await,
            Self::Expire { user, after, .. } => {
                client.call(&SetUserLifetime { user, lifetime_s: after }).await
            }
            Self::Ban { user, reason } => client.call(&BanUser { user, banned: true, reason }).await,
            Self::Unban { user } => client.call(&BanUser { user, banned: false, reason: None }).await,
            Self::Link { user, issuer, subject } => {
                client.call(&LinkIdentity { user, issuer, subject }).await
            }
            Self::Unlink { user, identity } => client.call(&UnlinkIdentity { user, identity }).await,
        };
        out.print(&details?, details_text)
    }
}

async fn hand_over(client: &Client, request: HandOverUser, yes: bool, out: &Output) -> anyhow::Result<()> {
    let HandOverUser { user, to, dry_run } = &request;
    let changes = |handed: &HandedOver| {
        let identities = if handed.identities == 1 {
            "1 identity".to_owned()
        } else {
            format!("{} identities", handed.identities)
        };
        let elsewhere = match handed.elsewhere[..] {
            [] => String::new(),
            _ => {
                format!("\n  Run this command at the sites of these buckets too: {}", list(&handed.elsewhere))
            }
        };
        let quota = match handed.quota_percent {
            None => String::new(),
            Some(percent @ ..100) => format!(" {to} then uses {percent} % of the quota."),
            Some(percent) => {
                format!(" {to} then uses {percent} % of the quota, and cannot upload until it is raised.")
            }
        };
        format!(
            "  Buckets that belong to {to} afterwards, with their ACLs disabled: {}\n  \
             They hold {}.{quota}\n  \
             Shares and links that end for good: {}\n  \
             {user} loses {identities}, {} and all memberships, and stays suspended.{elsewhere}",
            list(&handed.buckets),
            bytes(handed.bytes),
            handed.shares,
            counted(handed.keys, "key"),
        )
    };
    if !dry_run && !yes {
        let plan = client.call(&HandOverUser { dry_run: true, ..request.clone() }).await?;
        confirm(
            &format!("This closes the account {user}:\n{}", changes(&plan)),
            &format!("hand over {user}"),
        )?;
    }
    let title = if *dry_run { "Nothing was changed. The plan is:" } else { "The account was handed over:" };
    out.print(&client.call(&request).await?, |handed| format!("{title}\n{}\n", changes(handed)))
}

fn invitation_text(invited: &UserInvited) -> String {
    let created =
        invited.bucket.as_ref().map(|bucket| format!("User {} has the bucket {bucket}.\n", invited.name));
    let delivery =
        if invited.mailed { "This link was mailed to the user" } else { "Send this link to the user" };
    let warning = invited
        .mail_failure
        .as_ref()
        .map(|reason| format!("Warning: the mail has not been sent: {reason}\n"));
    format!(
        "{}{}{delivery}. It works once, until {}:\n{}\n",
        created.unwrap_or_default(),
        warning.unwrap_or_default(),
        invited.expires,
        invited.url
    )
}

/// The items on one line, or `none`.
pub(crate) fn list(items: &[String]) -> String {
    if items.is_empty() { "none".to_owned() } else { items.join(", ") }
}

pub(crate) fn groups_text(groups: &[UserGroup]) -> String {
    list(&Vec::from_iter(groups.iter().map(|group| format!("{} ({})", group.group, group.role))))
}

/// Lines of a label and a value, with the values aligned.
pub(crate) fn labelled(lines: impl IntoIterator<Item = (&'static str, String)>) -> String {
    lines.into_iter().map(|(label, value)| format!("{label:<14}{}\n", escape(&value))).collect()
}

pub(crate) fn details_text(user: &UserDetails) -> String {
    let or = |value: &Option<String>, otherwise: &str| value.clone().unwrap_or_else(|| otherwise.to_owned());
    let reason = user.reason.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
    let lines = [
        ("user", format!("{} ({})", user.name, user.id)),
        ("email", if user.email.is_empty() { "none".to_owned() } else { user.email.clone() }),
        ("home site", user.home.clone()),
        ("state", format!("{}{reason}", user.state)),
        ("expires", or(&user.expires, "never")),
        ("last sign-in", or(&user.last_sign_in, "never")),
        ("groups", groups_text(&user.groups)),
        ("buckets", list(&user.buckets)),
    ];
    labelled(lines.into_iter().chain(user.identities.iter().map(|identity| ("identity", identity.clone()))))
}
