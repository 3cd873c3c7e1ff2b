//! The text that the programs print for `--version`: release, commit and format version.
//!
//! This is a macro and not a build script because Cargo recompiles a whole package, including its library,
//! whenever its build script runs again. Only the `main.rs` of each program uses [`version!`], so a new
//! commit recompiles those few lines and nothing else.
//!
//! Invariant: this crate has no dependencies, because they would be compiled a second time for the host.

mod commit;

use std::path::PathBuf;

use proc_macro::{Literal, TokenStream, TokenTree};

use crate::commit::Commit;

/// Repeats `mucura_metadata::LEVEL` for the programs that do not link that crate. The server does not
/// compile if the two differ.
const FORMAT_VERSION: u32 = 15;
/// How many hexadecimal digits of the commit id are printed.
const COMMIT_DIGITS: usize = 12;

/// Expands to a `&'static str` such as `0.3.0 (commit 0123456789ab, format version 2)`.
#[proc_macro]
pub fn version(_: TokenStream) -> TokenStream {
    let package = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let root = package.ancestors().find(|dir| dir.join(commit::ARCHIVE_FILE).exists());
    let Commit { id, sources } = root.map(Commit::find).unwrap_or_default();
    let id = id.as_deref().and_then(|id| id.get(..COMMIT_DIGITS)).unwrap_or("unknown");
    let text = format!("{} (commit {id}, format version {FORMAT_VERSION})", env!("CARGO_PKG_VERSION"));
    // Cargo recompiles a crate when a file changes that it includes. Unused constants are not linked.
    let includes: String = sources
        .iter()
        .filter_map(|path| path.to_str())
        .map(|path| format!("const _: &[u8] = include_bytes!({path:?});"))
        .collect();
    format!("{{ {includes} {text:?} }}").parse().unwrap_or_default()
}

/// Expands to the format version that [`version!`] prints, as a `u32`.
#[proc_macro]
pub fn format_version(_: TokenStream) -> TokenStream {
    TokenTree::from(Literal::u32_suffixed(FORMAT_VERSION)).into()
}
