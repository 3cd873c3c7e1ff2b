//! Carries out the commands of `mucura`: checks their arguments, and prints what an operator needs next.

use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use mucura_admin_api::calls::nodes::CreateJoinToken;
use mucura_member::{NodeDir, SiteCopy, machine_fingerprint};
use mucura_runtime::{Runtime, read_file};
use mucura_s3_wire::time::iso8601;
use mucura_telemetry::{LogFormat, start_logging};

use crate::admin_client::admin_client;
use crate::boot_disk::machine;
use crate::cli::{
    Arguments, Command, Demo, DemoNode, Fingerprint, Init, Join, JoinToken, MetadataCopies, NewNode,
    RebuildMetadata, RenewCertificate, Serve,
};
use crate::config::{CONFIG_BYTES_MAX, Environment, RootKey, Settings, example};
use crate::demo::{self, DemoOptions};
use crate::found::{NodePlan, found_site};
use crate::site_keys::KeySource;
use crate::tls::CertificateFiles;
use crate::{formats, join, rebuild, rehearsal, serve};

/// Prints a line. Whoever reads may have gone away, as `head` does, which must not end a command half-way.
macro_rules! say {
    ($($text:tt)*) => {
        writeln!(std::io::stdout(), $($text)*).ok()
    };
}

/// Threads for blocking work of the commands that do not run a node.
const THREADS: usize = 8;

/// Carries out a command.
///
/// # Errors
/// The text is for the operator, and the chain of causes says what went wrong.
pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let environment = Environment::of_process();
    match arguments.command {
        Command::Serve(serve) => serve_node(serve, environment).await,
        Command::Init(arguments) => init(arguments, &environment).await,
        Command::JoinToken(arguments) => join_token(arguments, &environment).await,
        Command::Fingerprint(Fingerprint { dir }) => {
            let runtime = machine(THREADS, &environment);
            let dir = absolute(&dir)?;
            formats::check(&runtime, &dir).await?;
            say!("{}", machine_fingerprint(&runtime, &NodeDir::at(dir)).await?);
            Ok(())
        }
        Command::Join(arguments) => join_site(arguments).await,
        Command::MetadataCopies(arguments) => metadata_copies(arguments, &environment).await,
        Command::RebuildMetadata(arguments) => rebuild_metadata(arguments, &environment).await,
        Command::RenewCertificate(arguments) => renew_certificate(arguments, &environment).await,
        Command::Demo(arguments) => run_demo(arguments).await,
        Command::DemoNode(DemoNode { node, action, dir, no_wait }) => {
            say!("{}", demo::node_command(&dir, node, action, !no_wait).await?);
            Ok(())
        }
    }
}

async fn serve_node(arguments: Serve, environment: Environment) -> anyhow::Result<()> {
    if arguments.print_example_config {
        say!("{}", example().trim_end());
        return Ok(());
    }
    let path = arguments.config.context("--config is missing")?;
    let settings = read_settings(&machine(THREADS, &environment), &path, &environment).await?;
    if arguments.print_config {
        say!("{}", settings.to_toml().trim_end());
    } else if arguments.check_config {
        let runtime = machine(THREADS, &environment);
        formats::check_node(&runtime, &settings.node.dir, &settings.storage.drives).await?;
        check_certificate(&runtime, &path, &settings).await?;
        check_keys(&runtime, &settings).await?;
        say!("{} is valid", path.display());
    } else {
        start_logging(settings.log.format.parse()?, &settings.log.filter)?;
        let runtime = machine(usize::try_from(settings.node.threads)?, &environment);
        let served = serve::serve(settings, runtime, &environment, arguments.until_stdin_ends).await;
        // The error goes to the terminal, but an operator of a service often reads only its log.
        if let Err(error) = &served {
            tracing::error!(error = format!("{error:#}"), "node ends");
        }
        return served;
    }
    Ok(())
}

async fn read_settings(
    runtime: &Runtime,
    path: &Path,
    environment: &Environment,
) -> anyhow::Result<Settings> {
    let path = std::path::absolute(path)?;
    let text = read_text(runtime, &path).await?;
    // Another format version has other keys, and complaints about them would hide the real cause.
    formats::check(runtime, &formats::configured_dir(&path, &text, environment)).await?;
    Ok(Settings::read(&text, &path, environment)?)
}

async fn read_text(runtime: &Runtime, path: &Path) -> anyhow::Result<String> {
    let (disk, file) = (runtime.disk.clone(), path.to_owned());
    let read = runtime.blocking.run(move || read_file(&*disk, &file, CONFIG_BYTES_MAX)).await?;
    let bytes = read.with_context(|| format!("read {}", path.display()))?;
    String::from_utf8(bytes).with_context(|| format!("{} is not text", path.display()))
}

/// Checks that the certificate and the key of the S3 endpoint can be used, if it speaks HTTPS.
async fn check_certificate(runtime: &Runtime, path: &Path, settings: &Settings) -> anyhow::Result<()> {
    let Some(files) = CertificateFiles::of(&settings.s3) else { return Ok(()) };
    let (disk, path) = (runtime.disk.clone(), std::path::absolute(path)?);
    let read = move || files.read(&*disk).and_then(|contents| files.server_config(&contents));
    runtime.blocking.run(read).await?.map(drop).map_err(|error| error.in_config(path).into())
}

/// Checks that the encryption keys can be read and parsed, if the settings name a source of them.
async fn check_keys(runtime: &Runtime, settings: &Settings) -> anyhow::Result<()> {
    let Some(source) = KeySource::of(&settings.encryption) else { return Ok(()) };
    source.parse(&source.read(runtime).await?)?;
    Ok(())
}

async fn init(arguments: Init, environment: &Environment) -> anyhow::Result<()> {
    let runtime = machine(THREADS, environment);
    let root = match (environment.get("MUCURA_ROOT_ACCESS_KEY"), environment.get("MUCURA_ROOT_SECRET_KEY")) {
        (Some(access), Some(secret)) => {
            RootKey::new(access, secret).map_err(|e| anyhow::anyhow!("root key: {e}"))?
        }
        _ => RootKey::random(&runtime).context("make the root key")?,
    };
    let plan = plan(arguments.new_node)?;
    let founded = found_site(&runtime, &arguments.site, &root, std::slice::from_ref(&plan)).await?;
    let config = plan.dir.join(mucura_member::CONFIG_FILE);
    say!("Site {} is created. Its first node is in {}.", arguments.site, plan.dir.display());
    say!("\nCopy these files to a safe place. They are needed to rebuild the site if it loses its metadata:");
    for path in &founded.recovery_files {
        say!("  {}", path.display());
    }
    say!("\nThe root user's keys are in {}.", plan.dir.join("root.key").display());
    say!("\nStart the node:\n  mucura serve --config {}", config.display());
    say!("\nTo let another machine join, run on this one\n  mucura join-token --config {}", config.display());
    say!(
        "and on the other\n  mucura join --token TOKEN --dir DIR --mesh ADDRESS:PORT --s3 ADDRESS:PORT --admin ADDRESS:PORT --drive PATH"
    );
    say!("which waits until you let it in with\n  mucuractl node admit FINGERPRINT");
    Ok(())
}

async fn join_token(arguments: JoinToken, environment: &Environment) -> anyhow::Result<()> {
    let runtime = machine(THREADS, environment);
    let settings = read_settings(&runtime, &arguments.config, environment).await?;
    let root = RootKey::load(&runtime, &settings.root.key_file, environment).await?;
    let answer = admin_client(vec![settings.admin.url.clone()], &root)
        .call(&CreateJoinToken { minutes: None, machine: arguments.machine })
        .await?;
    say!("{}", answer.token);
    Ok(())
}

async fn metadata_copies(arguments: MetadataCopies, environment: &Environment) -> anyhow::Result<()> {
    let runtime = machine(THREADS, environment);
    let dirs = arguments.dirs.iter().map(|dir| absolute(dir)).collect::<anyhow::Result<Vec<_>>>()?;
    let (copies, faults) = rebuild::find_copies(&runtime, &dirs).await?;
    if arguments.json {
        let json = |copy: &SiteCopy| {
            let (term, entry) = copy.position();
            let (last_change, path) = (iso8601(copy.last_change().0), copy.path().display().to_string());
            serde_json::json!({
                "site": copy.site_name(), "path": path, "last_change": last_change, "term": term, "entry": entry
            })
        };
        let copies: Vec<_> = copies.iter().map(json).collect();
        say!("{}", serde_json::json!({ "copies": copies, "unusable": faults }));
        return Ok(());
    }
    if copies.is_empty() {
        say!("There is no copy of a site's metadata that can be used.");
    } else {
        say!("{:<20} {:<26} {:>12}  COPY", "SITE", "LAST CHANGE", "LOG ENTRY");
    }
    for copy in &copies {
        let (last_change, entry) = (iso8601(copy.last_change().0), copy.position().1);
        say!("{:<20} {last_change:<26} {entry:>12}  {}", copy.site_name(), copy.path().display());
    }
    for fault in faults {
        say!("Cannot be used: {fault}");
    }
    Ok(())
}

async fn rebuild_metadata(arguments: RebuildMetadata, environment: &Environment) -> anyhow::Result<()> {
    let runtime = machine(THREADS, environment);
    if arguments.verify {
        say!("{}", rehearsal::rehearse(&runtime, &arguments, environment).await?);
        return Ok(());
    }
    let RebuildMetadata { kept, copy, new_node, .. } = arguments;
    let plan = plan(new_node)?;
    let (membership, copy) = rebuild::rebuild(&runtime, &plan, &kept, copy.as_deref(), environment).await?;
    let config = plan.dir.join(mucura_member::CONFIG_FILE);
    say!("Site {} is as it was at {}.", copy.site_name(), iso8601(copy.last_change().0));
    say!("This machine is its node {}, in {}.", membership.node, plan.dir.display());
    say!("\nStart the node:\n  mucura serve --config {}", config.display());
    say!("\nThen have each other machine join again, with the drives that it had:");
    say!("  mucura join-token --config {}", config.display());
    say!(
        "  mucura join --token TOKEN --dir DIR --mesh ADDRESS:PORT --s3 ADDRESS:PORT --admin ADDRESS:PORT --drive PATH"
    );
    say!(
        "\nOnce all drives are back, objects that are newer than the copy are looked for:\n  mucuractl metadata"
    );
    Ok(())
}

async fn renew_certificate(arguments: RenewCertificate, environment: &Environment) -> anyhow::Result<()> {
    let runtime = machine(THREADS, environment);
    let settings = read_settings(&runtime, &arguments.config, environment).await?;
    let authority = read_text(&runtime, &std::path::absolute(arguments.recovery)?).await?;
    mucura_member::renew_certificate(&runtime, NodeDir::at(settings.node.dir), &authority).await?;
    say!("The certificate of the node is renewed. Start the node now.");
    Ok(())
}

async fn join_site(arguments: Join) -> anyhow::Result<()> {
    let runtime = machine(THREADS, &Environment::of_process());
    let plan = plan(arguments.new_node)?;
    let waits = |fingerprint: &str| {
        say!(
            "This machine waits to be let in. Where you operate the site, run\n  mucuractl node admit {fingerprint}"
        );
    };
    let joined = join::join(&runtime, &arguments.token, &plan, waits).await?;
    say!("This machine is node {} of site {}, in {}.", joined.node, joined.site_name, plan.dir.display());
    say!(
        "\nStart the node:\n  mucura serve --config {}",
        plan.dir.join(mucura_member::CONFIG_FILE).display()
    );
    Ok(())
}

fn plan(new_node: NewNode) -> anyhow::Result<NodePlan> {
    let dir = absolute(&new_node.dir)?;
    let mut settings = Settings::default();
    let name = match new_node.name {
        Some(name) => name,
        None => rustix::system::uname().nodename().to_string_lossy().into_owned(),
    };
    settings.mesh.listen = new_node.mesh;
    settings.s3.listen = new_node.s3;
    settings.admin.listen = new_node.admin;
    settings.health.listen = new_node.health.unwrap_or_default();
    settings.storage.drives =
        new_node.drives.iter().map(|drive| absolute(drive)).collect::<anyhow::Result<_>>()?;
    for drive in settings.storage.drives.iter().filter(|drive| is_on_system_disk(drive)) {
        let drive = drive.display();
        writeln!(std::io::stderr(), "Note: {drive} is on the system disk. Is its own disk mounted?").ok();
    }
    Ok(NodePlan { name, dir, settings })
}

fn is_on_system_disk(path: &Path) -> bool {
    let device = |path: &Path| rustix::fs::stat(path).ok().map(|stat| stat.st_dev);
    path.ancestors().find_map(device) == device(Path::new("/"))
}

fn absolute(path: &Path) -> anyhow::Result<PathBuf> {
    std::path::absolute(path).with_context(|| format!("path {}", path.display()))
}

async fn run_demo(arguments: Demo) -> anyhow::Result<()> {
    start_logging(LogFormat::Text, "warn,mucura_server=info")?;
    let options = DemoOptions {
        dir: arguments.dir,
        name: arguments.name,
        nodes: arguments.nodes,
        drives: arguments.drives,
        tls: arguments.tls,
        s3_port: arguments.s3_port,
        access_key: arguments.access_key,
        secret_key: arguments.secret_key,
        json: arguments.json,
        sites: arguments.sites,
        wan: arguments.wan,
        sites_advertise: arguments.sites_advertise,
    };
    demo::run(&machine(THREADS, &Environment::of_process()), options).await
}
