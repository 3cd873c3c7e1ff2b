//! Carries out the commands of `mucura`: checks their arguments, and prints what an operator needs next.

use std::io::Write as _;
use std::path::Path;

use anyhow::{Context as _, ensure};
use clap::CommandFactory as _;
use mucura_admin_api::calls::nodes::CreateJoinToken;
use mucura_member::{NodeDir, SiteCopy, machine_fingerprint};
use mucura_runtime::{Runtime, read_file};
use mucura_s3_wire::time::iso8601;
use mucura_telemetry::{LogFormat, start_logging};
use mucura_types::text::error_chain;

use crate::admin_client::admin_client;
use crate::boot_disk::machine;
use crate::check_config::check_config;
use crate::cli::{
    Arguments, Command, Demo, DemoNode, ExportUsers, Fingerprint, Init, Join, JoinToken, MetadataCopies,
    RebuildMetadata, RenewCertificate, Serve,
};
use crate::config::{CONFIG_BYTES_MAX, Environment, RootKey, Settings, example};
use crate::demo::{self, DemoOptions};
use crate::export_users::export_users;
use crate::found::found_site;
use crate::new_node::{absolute, as_service_user, plan, start_command};
use crate::{formats, join, rebuild, rehearsal, serve};

/// Prints a line. Whoever reads may have gone away, as `head` does, which must not end a command half-way.
macro_rules! say {
    ($($text:tt)*) => {
        writeln!(std::io::stdout(), $($text)*).ok()
    };
}

/// Threads for blocking work of the commands that do not run a node.
const THREADS: usize = 8;
const NO_COPY: &str = "no usable metadata copy was found";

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
        Command::ExportUsers(ExportUsers { dir, out }) => {
            let runtime = machine(THREADS, &environment);
            let (disk, file) = (runtime.disk.clone(), out.clone());
            let users = runtime.blocking.run(move || export_users(&*disk, &dir, &file)).await??;
            say!(
                "Wrote {users} users to {}. The file contains their secret keys: delete it after the import.",
                out.display()
            );
            Ok(())
        }
        Command::RenewCertificate(arguments) => renew_certificate(arguments, &environment).await,
        Command::Demo(arguments) => run_demo(arguments).await,
        Command::DemoNode(DemoNode { node, action, dir, no_wait }) => {
            say!("{}", demo::node_command(&dir, node, action, !no_wait).await?);
            Ok(())
        }
        Command::ConsoleLicences => {
            say!("{}", mucura_console::licences().map_err(anyhow::Error::msg)?);
            Ok(())
        }
        Command::Manual(command) => command.run(Arguments::command()).context("write the output"),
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
        say!("{}", check_config(path, settings, environment).await?);
    } else {
        start_logging(settings.log.format.parse()?, &settings.log.filter)?;
        let runtime = machine(usize::try_from(settings.node.threads)?, &environment);
        let served = serve::serve(
            settings,
            runtime,
            &environment,
            arguments.until_stdin_ends,
            arguments.drives_per_disk,
        )
        .await;
        // The error goes to the terminal, but an operator of a service often reads only its log.
        if let Err(error) = &served {
            tracing::error!(error = error_chain(error.as_ref()), "node stopped with an error");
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
    mucura_types::text::decode(&bytes).with_context(|| format!("read {}", path.display()))
}

async fn init(arguments: Init, environment: &Environment) -> anyhow::Result<()> {
    let runtime = machine(THREADS, environment);
    let root = match (environment.get("MUCURA_ROOT_ACCESS_KEY"), environment.get("MUCURA_ROOT_SECRET_KEY")) {
        (Some(access), Some(secret)) => {
            RootKey::new(access, secret).map_err(|e| anyhow::anyhow!("root key: {e}"))?
        }
        _ => RootKey::random(&runtime).context("generate the root key")?,
    };
    let plan = plan(arguments.new_node).await?;
    let founded = found_site(&runtime, &arguments.site, &root, std::slice::from_ref(&plan)).await?;
    let config = plan.dir.join(mucura_member::CONFIG_FILE);
    say!("Site {} is created. Its first node is in {}.", arguments.site, plan.dir.display());
    say!("\nCopy these files to a safe place. They are needed to rebuild the site if it loses its metadata:");
    for path in &founded.recovery_files {
        say!("  {}", path.display());
    }
    say!("\nThe root user's keys are in {}.", plan.dir.join("root.key").display());
    say!("\nStart the node:\n  {}", start_command(&plan.dir));
    say!(
        "\nTo add another machine, create a token with `mucuractl node token`, or here with:\n  mucura join-token --config {}",
        config.display()
    );
    say!(
        "Then run this command on the other machine:\n  {}mucura join --token TOKEN --dir DIR --mesh \
         HOST:PORT --s3 HOST:PORT --admin HOST:PORT --health HOST:PORT --drive PATH",
        as_service_user(&plan.dir)
    );
    say!("That command waits until you admit the machine:\n  mucuractl node admit FINGERPRINT");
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
    let sources = rebuild::Sources::find(&runtime, &dirs).await?;
    if arguments.json {
        let json = |copy: &SiteCopy| {
            let (term, entry) = copy.position();
            let (last_change, path) = (iso8601(copy.last_change().0), copy.path().display().to_string());
            serde_json::json!({
                "site": copy.site_name(), "path": path, "last_change": last_change, "term": term, "entry": entry,
                "damage": copy.damage()
            })
        };
        let copies: Vec<_> = sources.copies.iter().map(json).collect();
        say!("{}", serde_json::json!({ "copies": copies, "unusable": sources.unusable }));
    } else {
        say!("{}", sources.table(runtime.clock.now_ms()));
    }
    ensure!(!sources.copies.is_empty(), NO_COPY);
    Ok(())
}

async fn rebuild_metadata(arguments: RebuildMetadata, environment: &Environment) -> anyhow::Result<()> {
    let runtime = machine(THREADS, environment);
    if arguments.verify {
        say!("{}", rehearsal::rehearse(&runtime, &arguments, environment).await?);
        return Ok(());
    }
    let RebuildMetadata { kept, copy, new_node, .. } = arguments;
    let plan = plan(new_node).await?;
    let show = |choice: &rebuild::Choice| {
        say!("{}Rebuilding from {}.\n", choice.text(), choice.copy.path().display());
    };
    let (membership, copy) =
        rebuild::rebuild(&runtime, &plan, &kept, copy.as_deref(), environment, show).await?;
    let config = plan.dir.join(mucura_member::CONFIG_FILE);
    say!("Site {} is restored to its state at {}.", copy.site_name(), iso8601(copy.last_change().0));
    say!("This machine is its node {}, in {}.", membership.node, plan.dir.display());
    say!("\nStart the node:\n  {}", start_command(&plan.dir));
    say!("\nThen join each other machine again, with the drives that it had:");
    say!("  mucura join-token --config {}", config.display());
    say!(
        "  {}mucura join --token TOKEN --dir DIR --mesh HOST:PORT --s3 HOST:PORT --admin HOST:PORT --health HOST:PORT --drive PATH",
        as_service_user(&plan.dir)
    );
    say!(
        "\nOnce all drives are back, the site recovers objects that are newer than the copy. To see the \
         progress:\n  mucuractl metadata"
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
    let plan = plan(arguments.new_node).await?;
    let waits = |fingerprint: &str| {
        say!(
            "This machine is waiting to be admitted. On an admin machine, run\n  mucuractl node admit \
             {fingerprint}"
        );
    };
    let joined = join::join(&runtime, &arguments.token, &plan, waits).await?;
    say!("This machine is node {} of site {}, in {}.", joined.node, joined.site_name, plan.dir.display());
    say!("\nStart the node:\n  {}", start_command(&plan.dir));
    Ok(())
}

async fn run_demo(arguments: Demo) -> anyhow::Result<()> {
    start_logging(LogFormat::Text, "warn,mucura_server=info")?;
    let options = DemoOptions {
        dir: arguments.dir,
        name: arguments.name,
        nodes: arguments.nodes,
        drives: arguments.drives,
        engines: arguments.engine,
        shard_transport: arguments.shard_transport,
        tls: arguments.tls,
        s3_port: arguments.s3_port,
        access_key: arguments.access_key,
        secret_key: arguments.secret_key,
        json: arguments.json,
        samples: !arguments.json && !arguments.no_samples,
        sites: arguments.sites,
        wan: arguments.wan,
        sites_advertise: arguments.sites_advertise,
    };
    demo::run(&machine(THREADS, &Environment::of_process()), options).await
}
