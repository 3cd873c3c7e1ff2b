//! `mucuractl class`: sets where the objects of storage classes are stored.

use clap::{ArgGroup, Subcommand};
use mucura_admin_api::Client;
use mucura_admin_api::calls::placement::{GetPlacement, SetClass, SitePlacement};

use crate::commands::moves::{self, MoveOptions};
use crate::output::Output;
use crate::table::{Table, or_dash};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl class list
  mucuractl class set STANDARD --pool ssd --dry-run
  mucuractl class set STANDARD_IA --code 8+3
  mucuractl class set GLACIER --backend archive --wait
  mucuractl class reset GLACIER";

#[derive(Debug, Subcommand)]
pub(crate) enum ClassCommand {
    /// Lists where each storage class is stored.
    List,
    /// Stores a class in a pool or on a back end, and moves its objects there.
    #[command(group = ArgGroup::new("place").args(["pool", "code", "backend"]).required(true).multiple(true))]
    Set {
        /// A storage class of AWS, or one that s3.storage_classes names.
        class: String,
        /// Pool of drives [default: default].
        #[arg(long)]
        pool: Option<String>,
        /// Erasure code, such as 4+2. By default the site chooses one for the pool.
        #[arg(long, value_name = "K+M")]
        code: Option<String>,
        /// Back end. Objects under 128 KiB stay on the drives.
        #[arg(long, conflicts_with_all = ["pool", "code"])]
        backend: Option<String>,
        /// Also move locked versions to the back end, whose administrator could delete them.
        #[arg(long, requires = "backend")]
        allow_locked: bool,
        #[command(flatten)]
        options: MoveOptions,
    },
    /// Returns a class to the default pool, and moves its objects there.
    Reset {
        /// Name of the storage class.
        class: String,
        #[command(flatten)]
        options: MoveOptions,
    },
}

impl ClassCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let (class, pool, code, backend, allow_locked, options) = match self {
            Self::List => return out.print(&client.call(&GetPlacement {}).await?, table),
            Self::Set { class, pool, code, backend, allow_locked, options } => {
                (class, pool, code, backend, Some(allow_locked), options)
            }
            Self::Reset { class, options } => (class, None, None, None, None, options),
        };
        let (dry_run, accept_risk) = (Some(options.dry_run), Some(options.force));
        options
            .run(&SetClass { class, pool, code, backend, allow_locked, dry_run, accept_risk }, client, out)
            .await
    }
}

fn table(placement: &SitePlacement) -> String {
    let mut table = Table::new(&["CLASS", "STORED IN", "CODE", "NOTE"]);
    for class in &placement.classes {
        let note = match &class.code_in_use {
            _ if class.backend.is_some() && !class.takes_locked => {
                "locked versions stay on the drives".to_owned()
            }
            in_use if *in_use == class.code => String::new(),
            Some(code) => format!("too few drives: new data gets {code}"),
            None => "no drives: new data goes to the default pool".to_owned(),
        };
        table.row([
            class.name.clone(),
            moves::place(class.pool.as_ref(), class.backend.as_ref()),
            or_dash(class.code.as_ref()),
            note,
        ]);
    }
    let others = if placement.classes.is_empty() { "(all)" } else { "(all others)" };
    table.row([others.to_owned(), "pool default".to_owned(), or_dash(placement.default_code.as_ref())]);
    format!("{table}{}\n", moves::line(&placement.moves))
}
