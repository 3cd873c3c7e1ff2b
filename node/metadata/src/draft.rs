//! Tries commands out without proposing them.

use mucura_types::Timestamp;

use crate::batch::{Batch, Envelope};
use crate::command::Command;
use crate::execute::{ExecuteError, execute};
use crate::overlay::Overlay;
use crate::query::format_version;
use crate::reply::Rejection;
use crate::site_clock::ClockReading;
use crate::view::View;

/// The metadata as it would be after some commands. Their writes stay in memory.
pub struct Draft<'a>(Overlay<'a>);

impl<'a> Draft<'a> {
    pub fn new(base: &'a dyn View) -> Result<Self, ExecuteError> {
        Ok(Self(Overlay::new(base, format_version(base)?)))
    }

    pub fn view(&self) -> &dyn View {
        &self.0
    }

    /// Returns why the command would be rejected, if it would.
    pub fn execute(&self, command: Command, now: Timestamp) -> Result<Option<Rejection>, ExecuteError> {
        let batch = Batch { clock: ClockReading::agreed(now), commands: vec![Envelope::repeatable(command)] };
        let executed = execute(&batch, &self.0)?;
        self.0.apply(executed.writes);
        Ok(executed.replies.into_iter().find_map(Result::err))
    }
}
