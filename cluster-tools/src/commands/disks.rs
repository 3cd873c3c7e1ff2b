//! `mucuractl drive disks`: says which disk has which drive.

use mucura_admin_api::Client;
use mucura_admin_api::calls::drives::{Disks, ListDisks};
use mucura_admin_api::calls::site::{GetStatus, SiteStatus};
use mucura_s3_wire::time::iso8601;

use crate::commands::every_node;
use crate::commands::trash::to_the_second;
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::bytes;

pub(super) async fn list(client: &Client, out: &Output) -> anyhow::Result<()> {
    let status = client.call(&GetStatus {}).await?;
    let of_nodes = every_node::call(client, &status.nodes, &ListDisks {}).await?;
    let mut disks = Vec::from_iter(of_nodes.into_iter().flat_map(|found| found.disks));
    disks.sort_by_key(|disk| disk.drive);
    out.print(&Disks { disks }, |all| table(all, &status))
}

fn table(Disks { disks }: &Disks, status: &SiteStatus) -> String {
    let mut table = Table::new(&["DRIVE", "NODE", "DEVICE", "SERIAL", "SIZE", "OUT SINCE (UTC)", "PATH"]);
    for disk in disks {
        let drive = status.drives.iter().find(|drive| drive.id == disk.drive);
        let node = drive.and_then(|drive| status.nodes.iter().find(|node| node.id == drive.node));
        table.row([
            disk.drive.to_string(),
            or_dash(node.map(|node| &node.name)),
            or_dash(disk.device.as_ref()),
            or_dash(disk.serial.as_ref()),
            or_dash(disk.bytes_total.map(bytes)),
            or_dash(disk.failed_ms.map(|ms| to_the_second(&iso8601(ms)))),
            or_dash(drive.map(|drive| &drive.path)),
        ]);
    }
    table.to_string()
}
