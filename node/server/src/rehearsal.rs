//! `mucura rebuild-metadata --verify`: tries a rebuild beside a site that runs, and tells what it would lose.

use std::path::Path;

use anyhow::{Context as _, ensure};
use mucura_admin_api::{Client, CopyDownload};
use mucura_member::{Difference, Fate, SiteCopy};
use mucura_metadata::EntryKind;
use mucura_runtime::{OpenMode, Runtime};
use mucura_s3_wire::time::iso8601;

use crate::admin_client::admin_client;
use crate::cli::RebuildMetadata;
use crate::config::Environment;
use crate::formats;
use crate::rebuild::{Choice, kept_files};

/// A rehearsal needs up to this many times the size of the copy: for it, two snapshots and two state stores. It must not
/// fill the disk of a node that runs.
const SPACE_FACTOR: u64 = 12;

/// Rehearses a rebuild in a directory below `--dir`, which is gone afterwards, and returns the report.
pub(crate) async fn rehearse(
    runtime: &Runtime,
    arguments: &RebuildMetadata,
    environment: &Environment,
) -> anyhow::Result<String> {
    let node = &arguments.new_node;
    formats::check(runtime, &node.dir).await?;
    let choice = Choice::make(runtime, arguments.copy.as_deref(), &node.drives).await?;
    let copy = &choice.copy;
    let (kept, root) = kept_files(runtime, &arguments.kept, environment).await?;
    let named = (!node.admin.is_empty()).then(|| format!("https://{}", node.admin));
    let urls = named.into_iter().chain(copy.nodes().values().map(|node| node.admin.clone())).collect();
    let scratch = node.dir.join(format!("mucura-rehearsal-{:x}", runtime.entropy.number()?));
    let compared = async {
        let live = download(runtime, &admin_client(urls, &root), &scratch).await?;
        anyhow::Ok(Box::pin(copy.rehearse(runtime, &live, &scratch, &kept)).await?)
    };
    let compared = compared.await;
    let (disk, dir) = (runtime.disk.clone(), scratch.clone());
    let removed = runtime.blocking.run(move || disk.remove_dir_all(&dir)).await?;
    let difference = compared?;
    removed.with_context(|| format!("remove {}", scratch.display()))?;
    Ok(if arguments.json {
        json(&choice, &difference)
    } else {
        format!("{}\n{}", choice.text(), text(copy, &difference))
    })
}

async fn download(runtime: &Runtime, client: &Client, scratch: &Path) -> anyhow::Result<SiteCopy> {
    let mut copy =
        CopyDownload::begin(client).await.context("download the site's metadata with the saved root.key")?;
    let (disk, dir, path) = (runtime.disk.clone(), scratch.to_owned(), scratch.join(&copy.name));
    let create = move || {
        disk.create_dir_all(&dir)?;
        std::io::Result::Ok((disk.space(&dir)?, disk.open(&path, OpenMode::CreateNew)?))
    };
    let (space, file) =
        runtime.blocking.run(create).await?.with_context(|| format!("write in {}", scratch.display()))?;
    let needed = copy.bytes.saturating_mul(SPACE_FACTOR);
    ensure!(space.free > needed, "the test needs {} MiB: choose a --dir with more free space", needed >> 20);
    while let Some((offset, bytes)) = copy.next().await? {
        let file = file.clone();
        runtime.blocking.run(move || file.write_at(&bytes, offset)).await??;
    }
    let live = Choice::make(runtime, Some(scratch), &[]).await?;
    ensure!(live.warnings.is_empty(), "the site has sent damaged metadata: {}", live.warnings.join(" "));
    Ok(live.copy)
}

fn text(copy: &SiteCopy, difference: &Difference) -> String {
    let (site, path, time) = (copy.site_name(), copy.path().display(), iso8601(copy.last_change().0));
    let mut lines = vec![format!(
        "Site {site} can be rebuilt to its state at {time} with the saved key files, from\n{path}"
    )];
    let mut last = None;
    for ((fate, kind), (count, names)) in difference {
        if last.replace(fate) != Some(fate) {
            lines.push(format!("\n{}:", words(*fate).1));
        }
        lines.push(format!("  {}: {count}", plural(*kind)));
        lines.extend(names.iter().map(|name| format!("    {}", name.escape_debug())));
        lines.extend((1..*count).contains(&(names.len() as u64)).then(|| "    and more".to_owned()));
    }
    if difference.keys().all(|(fate, _)| *fate == Fate::Same) {
        lines.push("\nNothing would be lost.".to_owned());
    }
    lines.join("\n")
}

fn json(Choice { copy, warnings, .. }: &Choice, difference: &Difference) -> String {
    let rows = difference.iter().map(|((fate, kind), (count, names))| {
        serde_json::json!({ "fate": words(*fate).0, "kind": plural(*kind), "count": count, "names": names })
    });
    let (path, time) = (copy.path().display().to_string(), iso8601(copy.last_change().0));
    serde_json::json!({ "copy": path, "last_change": time, "warnings": warnings, "entries": rows.collect::<Vec<_>>() }).to_string()
}

/// What a fate is called for programs, and for people.
fn words(fate: Fate) -> (&'static str, &'static str) {
    match fate {
        Fate::Same => ("same", "Unchanged since the copy"),
        Fate::InShards => ("in_shards", "Newer than the copy; would be recovered from the drives"),
        Fate::AtOtherSite => ("at_other_site", "Newer than the copy; would be fetched from a linked site"),
        Fate::InTrash => ("in_trash", "Restored since the copy; would be in the trash again"),
        Fate::Renamed => ("renamed", "Renamed since the copy; would have its old name again"),
        Fate::Lost => ("lost", "Newer than the copy; WOULD BE LOST"),
        Fate::Reverted => ("reverted", "Changed since the copy; would be reverted"),
        Fate::Revived => ("revived", "Deleted, overwritten or renamed since the copy; would be listed again"),
    }
}

fn plural(kind: EntryKind) -> &'static str {
    match kind {
        EntryKind::Setting => "settings",
        EntryKind::User => "users",
        EntryKind::AccessKey => "access keys",
        EntryKind::Bucket => "buckets",
        EntryKind::BucketDocument => "bucket policies and rules",
        EntryKind::Webhook => "webhooks",
        EntryKind::Version => "objects",
    }
}
