//! Prints the answer to a command: as a table for people, or as JSON for programs.

use std::io::{ErrorKind, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Context as _;
use mucura_types::text::{escape_json, escape_lines};
use serde::Serialize;

/// How a command ended that did not fail. The exit code depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Done,
    /// The command is a check, and its answer is no: access is denied, data is unreadable, a restart is unsafe.
    Negative,
}

pub(crate) struct Output {
    /// Whether `--json` was given.
    pub(crate) json: bool,
    is_negative: AtomicBool,
    is_closed: AtomicBool,
}

impl Output {
    pub(crate) fn new(json: bool) -> Self {
        Self { json, is_negative: AtomicBool::new(false), is_closed: AtomicBool::new(false) }
    }

    /// Records the result of a check, which decides the exit code.
    pub(crate) fn verdict(&self, is_positive: bool) {
        self.is_negative.fetch_or(!is_positive, Ordering::Relaxed);
    }

    /// Whether the reader of the output has gone away.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed)
    }

    pub(crate) fn outcome(&self) -> Outcome {
        if self.is_negative.load(Ordering::Relaxed) { Outcome::Negative } else { Outcome::Done }
    }

    /// Prints an answer of the admin API: as JSON with `--json`, else as the text that `text` makes of it.
    pub(crate) fn print<T: Serialize>(
        &self,
        answer: &T,
        text: impl FnOnce(&T) -> String,
    ) -> anyhow::Result<()> {
        let text = match self.json {
            true => format!("{}\n", escape_json(&serde_json::to_string(answer)?)),
            false => escape_lines(&text(answer)).into_owned(),
        };
        match std::io::stdout().write_all(text.as_bytes()) {
            // Whoever reads has seen enough, as `head` does.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                self.is_closed.store(true, Ordering::Relaxed);
                Ok(())
            }
            written => written.context("write the output"),
        }
    }
}
