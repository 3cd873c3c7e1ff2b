//! The commands of `mucura-chaos`: their arguments, and what they print.

pub(crate) mod check;
pub(crate) mod compare;
pub(crate) mod hardware;
pub(crate) mod hold;
pub(crate) mod line;
pub(crate) mod list;
pub(crate) mod load;
pub(crate) mod schedule;
pub(crate) mod up;

use std::io::Write as _;

/// The command line, or a file that it names, asks for what cannot be done. The program ends with 4.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
pub(crate) struct Usage(pub(crate) anyhow::Error);

fn print(text: impl std::fmt::Display) -> anyhow::Result<()> {
    match writeln!(std::io::stdout(), "{text}") {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        result => Ok(result?),
    }
}
