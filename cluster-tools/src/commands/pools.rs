//! `mucuractl pool`: lists drive pools, and puts drives into them.

use clap::Subcommand;
use mucura_admin_api::calls::placement::{GetPlacement, SetPool, SitePlacement};
use mucura_admin_api::{Client, ClientError, ErrorCode};
use mucura_types::DriveId;

use crate::commands::nodes::confirm;
use crate::commands::plans;
use crate::output::Output;
use crate::table::Table;
use crate::units::{bar, bytes};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl pool list
  mucuractl pool set ssd 7 8 9 --dry-run
  mucuractl pool set ssd 7 8 9
  mucuractl pool set default 7 8 9";

#[derive(Debug, Subcommand)]
pub(crate) enum PoolCommand {
    /// Lists the pools with their drives and raw space.
    List,
    /// Puts drives into a pool. Their shards move to the other drives of their former pool.
    Set {
        /// Name of the pool, which need not exist yet. `default` takes the drives out of their pool.
        pool: String,
        /// Numbers of the drives.
        #[arg(required = true, value_delimiter = ',')]
        drives: Vec<u32>,
        /// Only show what would be moved.
        #[arg(long)]
        dry_run: bool,
        /// Go ahead although the plan has objections. The command asks first.
        #[arg(long, conflicts_with = "dry_run")]
        force: bool,
    },
}

impl PoolCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let Self::Set { pool, drives, dry_run, force } = self else {
            return out.print(&client.call(&GetPlacement {}).await?, table);
        };
        let request = SetPool {
            pool,
            drives: drives.into_iter().map(DriveId).collect(),
            dry_run: Some(dry_run),
            accept_risk: None,
        };
        let plan = match client.call(&request).await {
            Err(ClientError::Refused(refusal)) if force && refusal.code == ErrorCode::Unsafe => {
                confirm(&refusal.message, &format!("set pool {}", request.pool))?;
                client.call(&SetPool { accept_risk: Some(true), ..request }).await?
            }
            other => other?,
        };
        out.verdict(!dry_run || plan.objections.is_empty());
        let done = if dry_run {
            "Nothing was changed."
        } else {
            "The drives are in the pool. `mucuractl status` shows the progress."
        };
        out.print(&plan, |plan| format!("{done}\n{}", plans::text(plan)))
    }
}

fn table(placement: &SitePlacement) -> String {
    let mut table = Table::new(&["POOL", "USED", "FREE", "SIZE", "DRIVES"]);
    for pool in &placement.pools {
        let drives: Vec<String> = pool.drives.iter().map(ToString::to_string).collect();
        let used = bar(pool.total_bytes.saturating_sub(pool.free_bytes), pool.total_bytes);
        table.row([
            pool.name.clone(),
            used,
            bytes(pool.free_bytes),
            bytes(pool.total_bytes),
            drives.join(", "),
        ]);
    }
    table.to_string()
}
