//! The commands with which users sign in and manage their own accounts, through the self-service API.

mod account;
mod client_config;
pub(crate) mod computers;
mod credentials;
mod files;
mod grid_config;
mod keep;
mod login;
mod login_file;
mod proxy;
mod resume;
mod share;
mod trash;

use clap::Subcommand;

use crate::output::Output;
use login_file::LoginArgument;

#[derive(Debug, Subcommand)]
pub(crate) enum UserAction {
    /// Signs this computer in to a site for 30 days. The browser can be on another machine.
    #[command(after_help = login::EXAMPLES)]
    Login(login::LoginArguments),
    /// Signs this computer out. Its temporary credentials stop working.
    Logout(LoginArgument),
    /// Prints temporary credentials, in the format of `credential_process` in ~/.aws/config.
    #[command(after_help = credentials::EXAMPLES)]
    Credentials(credentials::CredentialsArguments),
    /// Prints a configuration for an S3 client or a grid tool.
    #[command(after_help = client_config::EXAMPLES)]
    ClientConfig(client_config::ClientConfigArguments),
    /// Shows and manages your own account and keys, and the groups that you manage.
    #[command(after_help = account::EXAMPLES)]
    Account(account::AccountArguments),
    /// Moves, copies and deletes your files and folders, undoes that, and shows who has changed what.
    #[command(after_help = files::EXAMPLES)]
    Files(files::FilesArguments),
    /// Keeps a folder at all linked sites, and shows how much of it is safe there.
    #[command(after_help = keep::EXAMPLES)]
    Keep(keep::KeepArguments),
    /// Lists and restores your deleted and overwritten files.
    #[command(after_help = trash::EXAMPLES)]
    Trash(trash::TrashArguments),
    /// Shares your folders with users and groups, and makes links and drop boxes.
    #[command(after_help = share::EXAMPLES)]
    Share(share::ShareArguments),
}

impl UserAction {
    pub(crate) async fn run(self, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Login(arguments) => arguments.run(out).await,
            Self::Logout(file) => login::log_out(&file, out).await,
            Self::Credentials(arguments) => arguments.run().await,
            Self::ClientConfig(arguments) => arguments.run(out).await,
            Self::Account(arguments) => arguments.run(out).await,
            Self::Files(arguments) => arguments.run(out).await,
            Self::Keep(arguments) => arguments.run(out).await,
            Self::Trash(arguments) => arguments.run(out).await,
            Self::Share(arguments) => arguments.run(out).await,
        }
    }
}
