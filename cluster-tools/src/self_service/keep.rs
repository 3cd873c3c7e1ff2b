//! `mucuractl keep`: chooses the folders that all sites keep, and shows their progress.

use std::ops::ControlFlow;

use clap::Args;
use mucura_admin_api::self_service::keeping::{GetKeeping, KeepFolder, Keeping};

use super::login_file::{Login, LoginArgument};
use crate::commands::trash::Location;
use crate::output::Output;
use crate::progress;
use crate::table::Table;
use crate::units::{bar, bytes, counted};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl keep user-alice/thesis/            keeps the folder at all sites
  mucuractl keep user-alice/thesis/ --wait     and waits until all its files are safe
  mucuractl keep user-alice/thesis/tmp/ --off  leaves a folder to the bucket's keeper
  mucuractl keep user-alice --show             lists the marked folders";

#[derive(Debug, Args)]
pub(crate) struct KeepArguments {
    /// A folder, or a whole bucket.
    #[arg(value_name = "BUCKET[/FOLDER]")]
    location: Location,
    /// Stop keeping it at the other sites. Its files stay readable there while the keeper is reachable.
    #[arg(long, conflicts_with_all = ["show", "wait"])]
    off: bool,
    /// Change nothing, and show the marks and the progress.
    #[arg(long)]
    show: bool,
    /// Return only when all marked files of the folder are safe at all sites. Exit with 3 if a quota prevents that.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    file: LoginArgument,
}

impl KeepArguments {
    pub(super) async fn run(self, out: &Output) -> anyhow::Result<()> {
        let (login, Location { bucket, path }) = (self.file.load()?, self.location);
        let folder = path.unwrap_or_default();
        if !self.show {
            login
                .call(&KeepFolder { bucket: bucket.clone(), folder: folder.clone(), kept: !self.off })
                .await?;
        }
        let keeping = progress::wait(async || {
            Ok(match count(&login, &bucket, &folder).await {
                Ok(it) if self.wait && it.safe_files < it.files && it.quota_full_at.is_empty() => {
                    ControlFlow::Continue(format!("{} {}", bar(it.safe_bytes, it.bytes), progress_line(&it)))
                }
                result => ControlFlow::Break(result),
            })
        })
        .await??;
        out.verdict(!self.wait || keeping.safe_files == keeping.files);
        out.print(&keeping, |keeping| text(keeping, &bucket, &folder))
    }
}

async fn count(login: &Login, bucket: &str, folder: &str) -> anyhow::Result<Keeping> {
    let request = |place| GetKeeping { bucket: bucket.to_owned(), folder: Some(folder.to_owned()), place };
    let mut sum = login.call(&request(None)).await?;
    while let Some(place) = sum.place.take() {
        let page = login.call(&request(Some(place))).await?;
        (sum.files, sum.bytes) = (sum.files + page.files, sum.bytes + page.bytes);
        (sum.safe_files, sum.safe_bytes) =
            (sum.safe_files + page.safe_files, sum.safe_bytes + page.safe_bytes);
        sum.quota_full_at.extend(page.quota_full_at);
        sum.place = page.place;
    }
    sum.quota_full_at.sort_unstable();
    sum.quota_full_at.dedup();
    Ok(sum)
}

fn progress_line(it: &Keeping) -> String {
    let (files, size) = (counted(it.files, "marked file"), bytes(it.bytes));
    format!("{} of {files} safe at all sites ({} of {size})", it.safe_files, bytes(it.safe_bytes))
}

fn text(keeping: &Keeping, bucket: &str, folder: &str) -> String {
    let all = if keeping.sites.len() > 1 { keeping.sites.join(" and ") } else { "all sites".to_owned() };
    let keeper = keeping.keeper.as_ref().or(keeping.sites.first()).cloned().unwrap_or_default();
    let mut table = Table::new(&["FOLDER", "KEPT AT"]);
    if keeping.marks.first().is_none_or(|mark| !mark.path.is_empty()) {
        table.row([format!("{bucket}/"), keeper.clone()]);
    }
    for mark in &keeping.marks {
        table.row([format!("{bucket}/{}", mark.path), if mark.kept { all.clone() } else { keeper.clone() }]);
    }
    let mut text = match keeping.files {
        0 => format!("{table}\n{bucket}/{folder} has no marked file.\n"),
        _ => format!("{table}\n{bucket}/{folder}: {}.\n", progress_line(keeping)),
    };
    for site in &keeping.quota_full_at {
        text += &format!(
            "The rest waits, because your quota as a guest at {site} is used up. Ask its operator for more.\n"
        );
    }
    text
}
