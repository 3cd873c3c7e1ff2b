//! `mucuractl share`: shares folders with colleagues, and makes links and drop boxes for people without an account.

use std::io::IsTerminal as _;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use mucura_admin_api::self_service::storage::{
    CreateDropBox, CreateLink, CreateShare, GetOwnLink, LinkCreated, LinkOptions, ListOwnShares,
    RevokeOwnShare,
};
use mucura_types::units::parse_size;

use super::login_file::LoginArgument;
use super::resume::ResumeArguments;
use crate::commands::shares::{shares_text, table};
use crate::commands::trash::Location;
use crate::output::Output;
use crate::units::parse_lifetime;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl share add user-alice/plots --with bob
  mucuractl share add user-alice/paper --with juno --write --lifetime 90d
  mucuractl share link user-alice/plots/mass.pdf --lifetime 7d
  mucuractl share link user-alice/plots --password --count 3
  mucuractl share drop-box alice-inbox --bytes 10GB
  mucuractl share list
  mucuractl share resume --all
  mucuractl share resume 7be35a689f2c --path figures
  mucuractl share revoke 7be35a689f2c";

#[derive(Debug, Args)]
pub(crate) struct ShareArguments {
    #[command(subcommand)]
    command: ShareCommand,
    #[command(flatten)]
    file: LoginArgument,
}

#[derive(Debug, Subcommand)]
enum ShareCommand {
    /// Lists your shares and links, and what others have shared with you.
    List,
    /// Shares a file, a folder or a whole bucket with a user or group. It appears in their list of buckets.
    Add {
        #[arg(value_name = "BUCKET[/PATH]")]
        location: Location,
        /// The exact name of a user or group, or the mail address of a user.
        #[arg(long, value_name = "NAME")]
        with: String,
        /// Also let them upload, overwrite and delete. What they upload counts towards the owner's quota.
        #[arg(long)]
        write: bool,
        /// End the share after this time, such as 90d. By default it does not end.
        #[arg(long, value_name = "DURATION", value_parser = parse_lifetime)]
        lifetime: Option<u64>,
    },
    /// Makes a link with which anybody can download a file or folder.
    Link {
        #[arg(value_name = "BUCKET[/PATH]")]
        location: Location,
        #[command(flatten)]
        options: LinkArguments,
    },
    /// Makes a link with which anybody can send you files, but not see any.
    DropBox {
        /// Name of the bucket that takes the files.
        bucket: String,
        /// Create the bucket with this quota, such as 10GB. Leave it out to make another link to a drop box.
        #[arg(long, value_name = "SIZE", value_parser = parse_size)]
        bytes: Option<u64>,
        #[command(flatten)]
        options: LinkArguments,
    },
    /// Prints the URL of a link or drop box that you made at this site.
    Url {
        /// The ID that `share list` shows.
        id: String,
    },
    /// Shows what suspended shares and links would open, and resumes them. Links keep their URLs.
    Resume(ResumeArguments),
    /// Ends a share or link, or declines one that somebody made for you or for a group that you manage.
    Revoke {
        /// The ID that `share list` shows, or the URL of a link.
        id: String,
    },
}

#[derive(Debug, Args)]
struct LinkArguments {
    /// End the link after this time; 30d by default.
    #[arg(long, value_name = "DURATION", value_parser = parse_lifetime)]
    lifetime: Option<u64>,
    /// Protect the link with a password of at least 12 characters, which is read from standard input.
    #[arg(long)]
    password: bool,
    /// Let the link be opened only this often.
    #[arg(long, value_name = "COUNT")]
    count: Option<u64>,
}

impl LinkArguments {
    fn read(self) -> anyhow::Result<Option<LinkOptions>> {
        let password = self.password.then(read_password).transpose()?;
        Ok(Some(LinkOptions { lifetime_s: self.lifetime, password, openings_max: self.count }))
    }
}

fn read_password() -> anyhow::Result<String> {
    if std::io::stdin().is_terminal() {
        eprint!("Password for the link (it is shown as you type): ");
    }
    let line = std::io::stdin().lines().next().context("--password needs a password on standard input")?;
    Ok(line.context("read the password")?.trim_start_matches('\u{feff}').to_owned())
}

fn link_text(LinkCreated { url, link }: &LinkCreated) -> String {
    format!("{}\nThe URL is:\n{url}\n", table(std::slice::from_ref(link)))
}

impl ShareArguments {
    pub(super) async fn run(self, out: &Output) -> anyhow::Result<()> {
        let login = self.file.load()?;
        match self.command {
            ShareCommand::List => out.print(&login.call(&ListOwnShares {}).await?, shares_text),
            ShareCommand::Add { location: Location { bucket, path }, with, write, lifetime } => {
                let request =
                    CreateShare { bucket, folder: path, recipient: with, write, lifetime_s: lifetime };
                out.print(&login.call(&request).await?, |share| table(std::slice::from_ref(share)))
            }
            ShareCommand::Link { location: Location { bucket, path }, options } => out
                .print(&login.call(&CreateLink { bucket, path, options: options.read()? }).await?, link_text),
            ShareCommand::DropBox { bucket, bytes, options } => out.print(
                &login.call(&CreateDropBox { bucket, bytes, options: options.read()? }).await?,
                link_text,
            ),
            ShareCommand::Url { id } => {
                out.print(&login.call(&GetOwnLink { id }).await?, |link| format!("{}\n", link.url))
            }
            ShareCommand::Resume(arguments) => arguments.run(&login, out).await,
            ShareCommand::Revoke { id } => out.print(&login.call(&RevokeOwnShare { id }).await?, |revoked| {
                format!("{} is revoked.\n", revoked.deleted)
            }),
        }
    }
}
