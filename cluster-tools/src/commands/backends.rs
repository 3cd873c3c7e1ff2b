//! `mucuractl backend`: lists, adds, drains and removes external back ends.

use anyhow::Context as _;
use clap::{ArgGroup, Subcommand};
use mucura_admin_api::Client;
use mucura_admin_api::calls::backends::{
    AddBackend, Backend, BackendAddress, Backends, ClaimBackend, DrainBackend, GiveUpBackend, ListBackends,
    RemoveBackend, SweepBackend, UpdateBackend,
};

use crate::commands::keys_file::StoreAccess;
use crate::commands::moves::MoveOptions;
use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::{bytes, counted};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl backend add lustre --directory /lustre/mucura
  mucuractl backend add archive --s3 https://s3.example.org/mucura --keys-file archive.keys
  mucuractl backend add cloud --swift https://keystone.example.org:5000/v3 --project physics --container mucura
  mucuractl backend list
  mucuractl backend drain archive --wait
  mucuractl backend remove archive

Without --keys-file, the keys come from MUCURA_BACKEND_ACCESS_KEY and MUCURA_BACKEND_SECRET_KEY. For Swift, they
are the user name and the password.";

#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("kind").args(["directory", "s3", "swift"]).required(true))]
pub(crate) struct Location {
    /// Name of the back end.
    name: String,
    /// Absolute path of a directory that every node has mounted.
    #[arg(long, value_name = "PATH", conflicts_with_all = ["keys_file", "region", "ca_file", "virtual_hosted"])]
    directory: Option<String>,
    /// URL of a bucket that has never had versioning.
    #[arg(long, value_name = "URL")]
    s3: Option<String>,
    /// URL of Keystone, or of Swift's own authentication.
    #[arg(long, value_name = "URL", requires = "container", conflicts_with = "virtual_hosted")]
    swift: Option<String>,
    /// Container of Swift.
    #[arg(long, conflicts_with_all = ["directory", "s3"])]
    container: Option<String>,
    /// Project at Keystone. Without it, Swift's own authentication is used.
    #[arg(long, conflicts_with_all = ["directory", "s3"])]
    project: Option<String>,
    /// Domain of the user and the project at Keystone [default: Default].
    #[arg(long, requires = "project")]
    domain: Option<String>,
    #[command(flatten)]
    access: StoreAccess,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Confirmed {
    /// Name of the back end.
    name: String,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum BackendCommand {
    /// Lists the back ends with their state.
    List,
    /// Tests a back end from every node, and adds it.
    Add(Location),
    /// Gives a back end other keys or another address. All its blobs must be at that address.
    Update {
        #[command(flatten)]
        location: Location,
        /// Accept an address that lacks some blobs. Their objects cannot be read there.
        #[arg(long)]
        accept_missing: bool,
    },
    /// Returns all classes of a back end to the default pool, and moves its objects.
    Drain {
        /// Name of the back end.
        name: String,
        #[command(flatten)]
        options: MoveOptions,
    },
    /// Removes a back end that holds no data any more.
    Remove {
        /// Name of the back end.
        name: String,
    },
    /// Lets a rebuilt or rolled-back site write to a back end again, and starts a hold on deletions. Never run it on a
    /// trial copy of a site that still runs.
    Claim(Confirmed),
    /// Declares a drained back end lost. Its objects are fetched from linked sites if possible.
    GiveUp(Confirmed),
    /// Deletes the blobs that no metadata record names. The command counts them and asks first.
    Sweep(Confirmed),
}

impl Location {
    fn into_parts(self) -> anyhow::Result<(String, BackendAddress)> {
        let Self { name, directory, s3, swift, container, project, domain, access } = self;
        let (access_key, secret_key) =
            directory.is_none().then(|| access.keys("MUCURA_BACKEND")).transpose()?.unzip();
        let s3_url = s3.map(|url| access.bucket_url(&url));
        let (ca_certificates, region) = (access.ca_certificates()?, access.region);
        Ok((
            name,
            BackendAddress {
                directory,
                s3_url,
                swift_auth_url: swift,
                container,
                project,
                domain,
                region,
                access_key,
                secret_key,
                ca_certificates,
            },
        ))
    }
}

impl Confirmed {
    async fn ask(
        self,
        client: &Client,
        verb: &str,
        warning: impl FnOnce(&Backend) -> String,
    ) -> anyhow::Result<String> {
        if !self.yes {
            let all = client.call(&ListBackends {}).await?.backends;
            let backend = all.iter().find(|backend| backend.name == self.name);
            let backend = backend.with_context(|| {
                format!("there is no back end {:?}; `mucuractl backend list` lists the back ends", self.name)
            })?;
            confirm(&warning(backend), &format!("{verb} {}", self.name))?;
        }
        Ok(self.name)
    }
}

impl BackendCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::List => out.print(&client.call(&ListBackends {}).await?, table),
            Self::Add(location) => {
                let (name, address) = location.into_parts()?;
                out.print(&client.call(&AddBackend { name, address }).await?, |Backend { name, .. }| {
                    format!("Back end {name} has passed its tests on all nodes, and is added. To use it:\n  mucuractl class set GLACIER --backend {name}\n")
                })
            }
            Self::Update { location, accept_missing } => {
                let (name, address) = location.into_parts()?;
                let request = UpdateBackend { name, address, accept_missing: accept_missing.then_some(true) };
                out.print(&client.call(&request).await?, |backend| {
                    format!("Back end {} is updated.\n", backend.name)
                })
            }
            Self::Drain { name, options } => {
                options
                    .run(
                        &DrainBackend {
                            name,
                            dry_run: Some(options.dry_run),
                            accept_risk: Some(options.force),
                        },
                        client,
                        out,
                    )
                    .await
            }
            Self::Remove { name } => out.print(&client.call(&RemoveBackend { name }).await?, |removed| {
                let warning = removed
                    .warning
                    .as_ref()
                    .map(|warning| format!("Warning: {warning}\n"))
                    .unwrap_or_default();
                format!("Back end {} is removed.\n{warning}", removed.name)
            }),
            Self::Claim(arguments) => {
                let warning = |backend: &Backend| {
                    format!(
                        "This site will write and delete blobs in {}. No other copy of the site may still be in use.",
                        backend.address
                    )
                };
                let name = arguments.ask(client, "claim", warning).await?;
                out.print(&client.call(&ClaimBackend { name }).await?, |backend| {
                    format!("This site writes to back end {} again. It deletes no older blobs until `mucuractl hold end`.\n", backend.name)
                })
            }
            Self::GiveUp(arguments) => {
                let warning = |backend: &Backend| {
                    format!(
                        "{} on back end {} will be unreadable, unless a linked site has the objects.",
                        bytes(backend.bytes),
                        backend.name
                    )
                };
                let name = arguments.ask(client, "give up", warning).await?;
                out.print(&client.call(&GiveUpBackend { name }).await?, |backend| {
                    format!("Back end {} is given up. `mucuractl unreadable` lists the objects that are still missing.\n", backend.name)
                })
            }
            Self::Sweep(arguments) => sweep(arguments, client, out).await,
        }
    }
}

async fn sweep(arguments: Confirmed, client: &Client, out: &Output) -> anyhow::Result<()> {
    let mut request = SweepBackend { name: arguments.name.clone(), dry_run: Some(!arguments.yes) };
    let mut swept = client.call(&request).await?;
    if !arguments.yes && swept.orphans > 0 {
        let warning = format!(
            "This deletes {} that no metadata record names. If the metadata is outdated, they are data.",
            counted(swept.orphans, "blob")
        );
        arguments.ask(client, "sweep", |_| warning).await?;
        request.dry_run = None;
        swept = client.call(&request).await?;
    }
    out.print(&swept, |swept| {
        let kept = (swept.kept > 0).then(|| {
            format!(
                "Kept {} that may be the only copy of some data: see docs/runbooks/backend.md.\n",
                counted(swept.kept, "blob")
            )
        });
        format!("Deleted {}.\n{}", counted(swept.orphans, "orphaned blob"), kept.unwrap_or_default())
    })
}

/// What needs attention, if anything does.
fn trouble(backend: &Backend) -> Vec<String> {
    let first = backend.faults.first().map(|fault| match backend.faults.len() {
        1 => format!("node {}: {}", fault.node, fault.reason),
        nodes => format!("{nodes} nodes, such as node {}: {}", fault.node, fault.reason),
    });
    let damage = (backend.damaged_blobs > 0).then(|| {
        format!(
            "{}, {} of them lost: see `mucuractl unreadable`",
            counted(backend.damaged_blobs, "damaged blob"),
            backend.lost_blobs
        )
    });
    let orphans = (backend.orphans > 0).then(|| {
        format!("the last scrub left {} for `mucuractl backend sweep`", counted(backend.orphans, "orphan"))
    });
    first.into_iter().chain(backend.warnings.iter().cloned()).chain(damage).chain(orphans).collect()
}

/// The line of a back end in `mucuractl status`.
pub(super) fn status_line(backend: &Backend) -> String {
    let summary = format!(
        "Back end {}: {}, {} stored, {} queued",
        backend.name,
        backend.state,
        bytes(backend.bytes),
        bytes(backend.queued_bytes)
    );
    [vec![summary], trouble(backend)].concat().join("; ")
}

fn table(Backends { backends }: &Backends) -> String {
    let mut table =
        Table::new(&["NAME", "KIND", "STATE", "STORED", "QUEUED", "CLASSES", "SCRUBBED", "ADDRESS"]);
    let mut notes = String::new();
    for backend in backends {
        table.row([
            backend.name.clone(),
            backend.kind.clone(),
            backend.state.to_string(),
            bytes(backend.bytes),
            bytes(backend.queued_bytes),
            or_dash(Some(backend.classes.join(", ")).filter(|classes| !classes.is_empty())),
            or_dash(backend.compared.as_ref().and_then(|time| time.get(..10))),
            backend.address.clone(),
        ]);
        notes.extend(trouble(backend).into_iter().map(|text| format!("{}: {text}\n", backend.name)));
    }
    format!("{table}{notes}")
}
