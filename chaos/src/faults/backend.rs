//! Faults of external back ends.

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{Fault, Injection, Need, Radius};
use crate::deployment::Site;
use crate::program::quoted;
use crate::testbed::insist;
use crate::timing::wait_until;

pub(super) const FAULTS: &[Fault] = &[Fault {
    name: "backend-gone",
    about: "All large objects move to a back end, which is then unmounted. It returns, and is drained and removed.",
    radius: Radius::Drive,
    needs: &[Need::Testbed],
    inject: |fault| Box::pin(gone(fault)),
}];

const UNMOUNTED: &[&str] = &["a back end", "back end drill:"];

async fn gone(fault: &Injection<'_>) -> anyhow::Result<()> {
    let ([machine], site, safe) = (fault.choose()?, fault.site, fault.testbed()?.safe(fault.site));
    // The link is replaced in one step, as a mount is.
    let point_to = |target: &str| format!("cd {}; ln -s {target} next; mv -T next backend", quoted(&safe));
    let create = format!("cd {}; rm -rf mounted unmounted; mkdir mounted unmounted", quoted(&safe));
    machine.run(&format!("{create}; {}", point_to("mounted"))).await?;
    insist(site, &format!("backend add drill --directory {}/backend", safe.display())).await?;
    insist(site, "class set STANDARD --backend drill --allow-locked").await?;
    let has_data = async || {
        ensure!(site.query::<Value>("moves").await?["settled"] == true, "objects are still moving");
        backend(site).await?["blobs"].as_u64().filter(|blobs| *blobs > 0).context("it has no blobs")
    };
    wait_until("the objects are on the back end", fault.patience, has_data).await?;

    fault.logs.expect(UNMOUNTED);
    fault.install(machine, &point_to("unmounted"), &point_to("mounted")).await?;
    let is_down = async || (backend(site).await?["state"] == "down").then_some(()).context("it is up");
    fault.verify("the site shows the back end as down", is_down).await;
    fault.hold().await;
    fault.undo().await?;

    insist(site, "backend drain drill").await?;
    let is_empty = async || {
        let blobs = &backend(site).await?["blobs"];
        ensure!(*blobs == 0, "it holds {blobs} blobs");
        Ok(())
    };
    wait_until("the back end is drained", fault.patience, is_empty).await?;
    insist(site, "backend remove drill").await
}

async fn backend(site: &Site) -> anyhow::Result<Value> {
    Ok(site.query::<Value>("backend list").await?["backends"][0].clone())
}
