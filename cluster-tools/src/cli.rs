//! The command line of `mucuractl`: options that every command takes, and where the site is found.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::{Args, CommandFactory as _, Parser, Subcommand};
use mucura_admin_api::{Client, openapi_document, self_service_openapi_document};
use mucura_manual::ManualCommand;

use crate::access::Access;
use crate::clock::now_ms;
use crate::commands::Command;
use crate::output::{Outcome, Output};
use crate::self_service::UserAction;

const EXAMPLES: &str = "Examples for users:
  mucuractl login https://console.example.org
  mucuractl client-config aws
  mucuractl account show
  mucuractl share add user-alice/plots --with bob
  mucuractl trash restore user-alice/thesis/ --within 2h

Examples for operators:
  mucuractl status
  mucuractl user create alice --email alice@example.org
  mucuractl quota set --user alice --bytes 500GB
  mucuractl drive replace 3 /mnt/new-disk
  mucuractl policy explain --user alice --action s3:GetObject --resource photos/a.jpg
  mucuractl bench put --size 4MiB --concurrency 16 --duration 30
The help of each command has more examples, such as `mucuractl user --help`.

Exit codes: 0 success, 1 failure, 2 wrong arguments, 3 a check has a negative result.

The admin URLs and the root key or admin key come from --admin, from MUCURA_ADMIN, MUCURA_ACCESS_KEY and
MUCURA_SECRET_KEY, or from ~/.config/mucura/profile.toml:
  admin = [\"https://10.0.0.1:9400\", \"https://10.0.0.2:9400\"]
  access_key = \"...\"
  secret_key = \"...\"";

#[derive(Debug, Parser)]
#[command(name = "mucuractl", about = "Operates a Mucura site, and connects its users.", after_help = EXAMPLES)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) access: AccessArguments,
    /// Print the response of the admin API as JSON.
    #[arg(long, global = true)]
    pub(crate) json: bool,
    #[command(subcommand)]
    command: Action,
}

/// Only the commands of `Site` need the address and the keys of a site.
#[derive(Debug, Subcommand)]
enum Action {
    #[command(flatten)]
    Site(Box<Command>),
    #[command(flatten)]
    User(UserAction),
    /// Prints the OpenAPI document of the admin API.
    Openapi {
        /// Print that of the self-service API instead.
        #[arg(long)]
        self_service: bool,
    },
    #[command(flatten)]
    Manual(ManualCommand),
}

#[derive(Clone, Debug, Default, Args)]
pub(crate) struct AccessArguments {
    /// Admin URL of a node, or several URLs separated by commas, which are tried in turn.
    #[arg(long, global = true, value_name = "URL", env = "MUCURA_ADMIN")]
    pub(crate) admin: Option<String>,
    /// File with the admin URLs and the root key.
    #[arg(long, global = true, value_name = "FILE", env = "MUCURA_PROFILE")]
    pub(crate) profile: Option<PathBuf>,
}

/// Carries out a command line.
pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<Outcome> {
    let output = Output::new(arguments.json);
    let command = match arguments.command {
        Action::Site(command) => *command,
        Action::User(action) => return action.run(&output).await.map(|()| Outcome::Done),
        Action::Openapi { self_service } => {
            let document = if self_service { self_service_openapi_document() } else { openapi_document() };
            let printed = output.print(document, |document| format!("{document:#}\n"));
            return printed.map(|()| Outcome::Done);
        }
        Action::Manual(command) => {
            return command.run(Arguments::command()).context("write the output").map(|()| Outcome::Done);
        }
    };
    if let Command::Metadata(metadata) = &command
        && let Some(restore) = metadata.restore()
    {
        // This needs neither the address of a site nor its keys.
        return restore.run().map(|()| Outcome::Done);
    }
    let access = Access::find(&arguments.access)?;
    let client = Client::new(access.admin, access.credentials, now_ms);
    command.run(&client, &output).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_arguments_are_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn no_command_has_an_argument_with_the_name_of_a_global_one() {
        let program = Arguments::command();
        let mut commands: Vec<_> = program.get_subcommands().collect();
        while let Some(command) = commands.pop() {
            for global in program.get_arguments() {
                assert!(command.get_arguments().all(|own| own.get_id() != global.get_id()), "{command}");
            }
            commands.extend(command.get_subcommands());
        }
    }

    #[test]
    fn json_and_admin_may_stand_anywhere() {
        let parse = |line: &str| Arguments::try_parse_from(line.split(' '));
        for line in [
            "mucuractl status --json",
            "mucuractl --json status",
            "mucuractl user create bob --email b@example.org --json",
            "mucuractl node remove 5 --force",
            "mucuractl drive replace 3 --json --admin https://127.0.0.1:1",
            "mucuractl key disable AK",
            "mucuractl policy explain --user u --action s3:GetObject --resource b/k --header a=b --header c=d=e",
            "mucuractl events",
            "mucuractl events --list --json",
            "mucuractl events --queue q --follow --max 3 --no-ack",
            "mucuractl events --queue q --share alice,bob",
            "mucuractl webhook add hook http://127.0.0.1/ --secret-file f --user alice --user bob",
            "mucuractl webhook share hook alice bob",
            "mucuractl bench mixed --size 1MiB --concurrency 4 --count 10 --verify",
        ] {
            parse(line).unwrap_or_else(|e| panic!("{line}: {e}"));
        }
        assert!(parse("mucuractl events --follow").is_err());
        assert!(parse("mucuractl user create").is_err());
        assert!(parse("mucuractl frobnicate").is_err());
        assert!(parse("mucuractl policy explain --user u --action a --resource b --header c").is_err());
        assert!(parse("mucuractl policy explain --user u --action a --resource b --source-ip c").is_err());
    }
}
