//! Bundles the web application in `web` with npm and esbuild, and writes the table that embeds its files.
//!
//! It writes only to `OUT_DIR`. If the bundling fails, the store is built without the application and says why,
//! unless `MUCURA_CONSOLE` is `required`. With `off`, npm is not run.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

const SOURCES: [&str; 7] =
    ["package.json", "package-lock.json", ".npmrc", "tsconfig.json", "absent", "src", "tools"];
/// The operators' screens show these pages of the manual.
const RUNBOOKS: &str = "../../docs/runbooks";
/// On a closed network, npm must give up soon.
const INSTALL: [&str; 5] =
    ["ci", "--omit=dev", "--ignore-scripts", "--fetch-retries=1", "--fetch-retry-mintimeout=2000"];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-env-changed=MUCURA_CONSOLE");
    for source in SOURCES {
        println!("cargo::rerun-if-changed=web/{source}");
    }
    println!("cargo::rerun-if-changed={RUNBOOKS}");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let mode = env::var("MUCURA_CONSOLE").unwrap_or_default();
    let bundled = match mode.as_str() {
        "off" => Err("MUCURA_CONSOLE was off".to_owned()),
        "" | "required" => bundle(&out.join("web")),
        other => return Err(format!("MUCURA_CONSOLE must be required, off or empty, not {other}").into()),
    };
    let table = match bundled {
        Ok(table) => format!("Ok(&[{table}])"),
        Err(cause) if mode == "required" => {
            return Err(format!("the web console cannot be built: {cause}").into());
        }
        Err(cause) => {
            let why = format!(
                "this program was built without the web console, because {cause}. Install npm, and build again with \
                 MUCURA_CONSOLE=required"
            );
            println!("cargo::warning={why}");
            format!("Err({why:?})")
        }
    };
    Ok(fs::write(out.join("bundle.rs"), table)?)
}

/// Returns the elements of the table, or the cause of the failure.
fn bundle(work: &Path) -> Result<String, String> {
    let failed = |error: io::Error| format!("{} cannot be written: {error}", work.display());
    for source in SOURCES {
        copy(&Path::new("web").join(source), &work.join(source)).map_err(failed)?;
    }
    copy(Path::new(RUNBOOKS), &work.join("runbooks")).map_err(failed)?;
    let (lock, installed) = (work.join("package-lock.json"), work.join("node_modules/installed-lock.json"));
    if fs::read(&lock).ok() != fs::read(&installed).ok() {
        npm(work, &INSTALL)?;
        fs::copy(&lock, &installed).map_err(failed)?;
    }
    npm(work, &["run", "bundle"])?;
    let mut paths = Vec::new();
    for entry in fs::read_dir(work.join("dist")).map_err(failed)? {
        paths.push(entry.map_err(failed)?.path());
    }
    paths.sort();
    let mut table = String::new();
    for path in paths.iter().filter(|path| path.extension().is_none_or(|extension| extension != "gz")) {
        let (name, gzip) = (path.file_name().unwrap_or_default(), path.with_added_extension("gz"));
        table += &format!(
            "Asset {{ name: {name:?}, plain: include_bytes!({path:?}), gzip: include_bytes!({gzip:?}) }},\n"
        );
    }
    Ok(table)
}

/// Replaces `to` with a copy of a file or directory.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        to.parent().map_or(Ok(()), fs::create_dir_all)?;
        return fs::copy(from, to).map(drop);
    }
    if to.exists() {
        fs::remove_dir_all(to)?;
    }
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        copy(&from.join(&name), &to.join(&name))?;
    }
    Ok(())
}

fn npm(work: &Path, arguments: &[&str]) -> Result<(), String> {
    let output =
        Command::new("npm").args(arguments).current_dir(work).output().map_err(|error| {
            match error.kind() {
                io::ErrorKind::NotFound => "npm was not installed".to_owned(),
                _ => format!("npm could not be started ({error})"),
            }
        })?;
    if output.status.success() {
        return Ok(());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    eprintln!("{errors}");
    let first = errors.lines().find(|line| line.to_lowercase().contains("err")).unwrap_or_default();
    Err(format!("`npm {}` failed ({})", arguments.first().unwrap_or(&""), first.trim()))
}
