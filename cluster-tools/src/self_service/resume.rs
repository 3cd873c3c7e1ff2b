//! `mucuractl share resume`: shows what suspended shares would open, and puts them back in force.

use clap::Args;
use mucura_admin_api::self_service::storage::{
    ListOwnShares, PreviewOwnShare, ReinstateOwnShare, SharePreview,
};
use mucura_types::text::escape;

use super::login_file::Login;
use crate::commands::nodes::confirm;
use crate::commands::shares::table;
use crate::output::Output;
use crate::units::{bytes, counted};

const LISTED_MAX: usize = 10;

#[derive(Debug, Args)]
pub(super) struct ResumeArguments {
    /// The ID that `share list` shows.
    #[arg(required_unless_present = "all")]
    id: Option<String>,
    /// Resume all your suspended shares and links.
    #[arg(long, conflicts_with_all = ["id", "path"])]
    all: bool,
    /// Resume it for this folder or file of the same bucket, such as its new name.
    #[arg(long)]
    path: Option<String>,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

impl ResumeArguments {
    pub(super) async fn run(self, login: &Login, out: &Output) -> anyhow::Result<()> {
        let mut ids = Vec::from_iter(self.id);
        if self.all {
            ids.extend(login.call(&ListOwnShares {}).await?.suspended.into_iter().map(|share| share.id));
        }
        let (mut previews, mut resumed) = (Vec::new(), Vec::new());
        for id in ids {
            previews.push(login.call(&PreviewOwnShare { id, path: self.path.clone() }).await?);
        }
        if !self.yes && !previews.is_empty() {
            confirm(&Vec::from_iter(previews.iter().map(describe)).join("\n\n"), "resume")?;
        }
        for SharePreview { share, .. } in previews {
            resumed.push(login.call(&ReinstateOwnShare { id: share.id, path: Some(share.path) }).await?);
        }
        out.print(&resumed, |shares| match shares[..] {
            [] => "No share or link is suspended.\n".to_owned(),
            _ => format!("Resumed:\n{}", table(shares)),
        })
    }
}

fn describe(preview: &SharePreview) -> String {
    let SharePreview { share, keys, .. } = preview;
    let mut text = format!(
        "{} was stopped because {}.\nAt {}/{} it would open {}{} ({}) to {}.",
        share.id,
        preview.explanation.as_deref().unwrap_or("its folder or file was deleted"),
        share.bucket,
        escape(&share.path),
        if preview.truncated { "more than " } else { "" },
        counted(preview.files, "file"),
        bytes(preview.bytes),
        share.recipient.as_deref().unwrap_or("anybody with the link"),
    );
    if keys.len() > LISTED_MAX {
        text += " The newest are:";
    }
    keys.iter().take(LISTED_MAX).fold(text, |text, key| format!("{text}\n  {}", escape(key)))
}
