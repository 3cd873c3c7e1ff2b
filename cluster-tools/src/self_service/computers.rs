//! `mucuractl account computers`: the computers that synchronise, and what they show.

use anyhow::Context as _;
use clap::Args;
use mucura_admin_api::self_service::computers::{ChangeOwnComputer, Computer, Computers, ListOwnComputers};

use super::login_file::Login;
use crate::commands::accounts::labelled;
use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::units::counted;

#[derive(Debug, Args)]
pub(super) struct ChangeArguments {
    /// The computer's access key, as `mucuractl account computers` prints it.
    access_key: String,
    /// Show this entry of Shared on the computer.
    #[arg(long, value_name = "NAME")]
    show: Vec<String>,
    /// Remove this entry of Shared from the computer, with any work that it has not uploaded.
    #[arg(long, value_name = "NAME")]
    hide: Vec<String>,
    /// Let the computer's held mass deletion go on.
    #[arg(long)]
    allow_deletions: bool,
    /// Decline that deletion. The computer fetches the remaining files again.
    #[arg(long, conflicts_with = "allow_deletions")]
    keep_files: bool,
    /// End the recovery that follows a restore of the site, once the computer has uploaded everything.
    #[arg(long)]
    end_recovery: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

fn held_text(computer: &Computer) -> String {
    let held = computer
        .held_deletions
        .iter()
        .map(|it| format!("{} of {} in {}", it.files, counted(it.out_of, "file"), it.folder));
    Vec::from_iter(held).join(", ")
}

fn computer_text(computer: &Computer) -> String {
    let names = |state| {
        let folders = computer.folders.iter().filter(|folder| (folder.shown, folder.accessible) == state);
        Vec::from_iter(folders.map(|it| if it.name.is_empty() { &it.id[..] } else { &it.name })).join(", ")
    };
    let refusal = computer.refusal.as_ref().map(|it| format!("{} /{}: {}", it.at, it.path, it.message));
    let facts = [
        ("computer", computer.name.clone()),
        ("access key", computer.access_key.clone()),
        ("last contact", computer.last_contact.clone().unwrap_or_else(|| "never".to_owned())),
        ("last error", refusal.unwrap_or_default()),
        ("recovery ends", computer.recovery_until.clone().unwrap_or_default()),
        ("held deletion", held_text(computer)),
        ("shows", names((true, true))),
        ("hides", names((false, true))),
        ("no access", names((true, false))),
    ];
    labelled(facts.into_iter().filter(|(_, value)| !value.is_empty()))
}

pub(crate) fn list_text(Computers { computers, lapse }: &Computers) -> String {
    let mut parts = Vec::from_iter(computers.iter().map(computer_text));
    parts.extend(computers.is_empty().then(|| "No computer has synchronised with this site.\n".to_owned()));
    parts.extend(lapse.as_ref().map(|it| {
        format!(
            "Sign in through your institute to keep these groups after {}: {}\n",
            it.at,
            it.groups.join(", ")
        )
    }));
    parts.join("\n")
}

impl ChangeArguments {
    pub(super) async fn run(self, login: &Login, out: &Output) -> anyhow::Result<()> {
        let find = async || {
            let computers = login.call(&ListOwnComputers {}).await?.computers;
            let found = computers.into_iter().find(|computer| computer.access_key == self.access_key);
            found.context("no computer has this access key; see `mucuractl account computers`")
        };
        let computer = find().await?;
        let id_of = |name: &String| {
            let name = name.trim_end_matches('/');
            let name = name.strip_prefix("Shared/").unwrap_or(name);
            let found = computer.folders.iter().find(|folder| folder.name == name || folder.id == name);
            found.map(|folder| folder.id.clone()).with_context(|| format!("Shared has no entry {name:?}"))
        };
        let request = ChangeOwnComputer {
            access_key: self.access_key.clone(),
            show: self.show.iter().map(id_of).collect::<Result<_, _>>()?,
            hide: self.hide.iter().map(id_of).collect::<Result<_, _>>()?,
            allow_deletions: (self.allow_deletions || self.keep_files).then_some(self.allow_deletions),
            end_recovery: self.end_recovery,
        };
        if !self.hide.is_empty() && !self.yes {
            let names = self.hide.join(", ");
            confirm(
                &format!(
                    "The computer will delete its copy of {names}, with any work that it has not uploaded."
                ),
                "remove",
            )?;
        }
        if self.allow_deletions && !computer.held_deletions.is_empty() && !self.yes {
            confirm(
                &format!("The computer will delete files for everybody: at least {}.", held_text(&computer)),
                "delete",
            )?;
        }
        login.call(&request).await?;
        out.print(&find().await?, computer_text)
    }
}
