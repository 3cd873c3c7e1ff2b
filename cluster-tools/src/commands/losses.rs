//! `mucuractl site losses`: what was lost with another site, or by a takeover.

use mucura_admin_api::Client;
use mucura_admin_api::calls::losses::{ListLosses, Losses};

use crate::table::{Table, or_dash};
use crate::units::{bytes, counted};

/// Reads all pages of the report.
pub(super) async fn read(client: &Client) -> anyhow::Result<Losses> {
    let mut all = client.call(&ListLosses { place: None }).await?;
    while let Some(place) = all.place.take() {
        let page = client.call(&ListLosses { place: Some(place) }).await?;
        all.objects.extend(page.objects);
        all.place = page.place;
    }
    all.objects.sort_by(|a, b| (&a.bucket, &a.key).cmp(&(&b.bucket, &b.key)));
    Ok(all)
}

/// The report for people. It lists at most `objects_max` buckets, and as many objects.
pub(super) fn report(losses: &Losses, objects_max: usize) -> String {
    let mut parts: Vec<String> = Vec::new();
    for site in &losses.sites {
        parts.push(format!(
            "{} was declared lost at {}.\n{}\n",
            site.site,
            site.at,
            unknown_changes(&site.site, site.in_step.as_deref())
        ));
    }
    if !losses.settings.is_empty() {
        let mut table = Table::new(&["BUCKET", "SETTING", "REPLACED AT", "TAKEN OVER BY"]);
        for lost in &losses.settings {
            table.row([&lost.bucket, &lost.setting, &lost.at, &lost.site].map(Clone::clone));
        }
        parts.push(format!(
            "Settings that a takeover has replaced (--json has the previous documents):\n{table}"
        ));
    }
    if !losses.accounts.is_empty() {
        let mut table = Table::new(&["ACCOUNT", "SETTING", "CHANGED AT", "REPLACED AT"]);
        for lost in &losses.accounts {
            table.row([&lost.account, &lost.setting, &lost.site, &lost.at].map(Clone::clone));
        }
        parts.push(format!("Changes to accounts that another site's change has replaced:\n{table}"));
    }
    if !losses.buckets.is_empty() {
        let mut table = Table::new(&["BUCKET", "OWNER", "SITE"]);
        for lost in losses.buckets.iter().take(objects_max) {
            table.row([lost.bucket.clone(), or_dash(lost.owner.clone()), lost.site.clone()]);
        }
        parts.push(format!(
            "This site had no replica of {}, whose files are lost unless a third site has one:\n{table}{}",
            counted(losses.buckets.len(), "bucket"),
            rest(losses.buckets.len(), objects_max)
        ));
    }
    if !losses.incomplete.is_empty() {
        let mut table = Table::new(&["OWNER", "BUCKET", "VERSIONS", "SIZE"]);
        for it in losses.incomplete.iter().take(objects_max) {
            table.row([
                or_dash(it.owner.clone()),
                it.bucket.clone(),
                it.absent_versions.to_string(),
                bytes(it.absent_bytes),
            ]);
        }
        parts.push(format!(
            "This site has the names of these files, but not their data:\n{table}{}\
             They stay listed, and come back if a site with their data is linked. `mucuractl where BUCKET` names them, and \
             `mucuractl bucket purge BUCKET` removes them.\n",
            rest(losses.incomplete.len(), objects_max)
        ));
    }
    if !losses.objects.is_empty() {
        let mut table = Table::new(&["BUCKET", "KEY", "SIZE", "WRITTEN", "THE KEY NOW"]);
        for lost in losses.objects.iter().take(objects_max) {
            let now = if lost.replaced { "has its previous version" } else { "does not exist" };
            table.row([
                lost.bucket.clone(),
                lost.key.clone(),
                bytes(lost.size),
                lost.modified.clone(),
                now.to_owned(),
            ]);
        }
        let more = rest(losses.objects.len(), objects_max);
        parts.push(format!(
            "The data of {} never arrived:\n{table}{more}\
             If an object was renamed, its previous version is under its old name, or `mucuractl undelete` restores it there.\n",
            counted(losses.objects.len(), "object version")
        ));
    }
    if parts.is_empty() { "No loss is recorded at this site.\n".to_owned() } else { parts.join("\n") }
}

fn rest(count: usize, shown: usize) -> String {
    match count.saturating_sub(shown) {
        0 => String::new(),
        more => format!("and {more} more, which `mucuractl site losses` lists\n"),
    }
}

/// Says which changes of another site may be missing.
pub(super) fn unknown_changes(site: &str, in_sync: Option<&str>) -> String {
    let when = in_sync.map_or_else(|| "at any time".to_owned(), |time| format!("after {time}"));
    format!("Objects, bucket settings, users and access keys that {site} changed {when} may be missing here.")
}
