//! A terminal that shows one page at a time, and is left as it was found.

use std::io::{Write as _, stdout};
use std::time::Duration;

use anyhow::Context as _;
use crossterm::event::{Event, KeyCode, KeyModifiers, poll, read};
use crossterm::terminal::{
    Clear, ClearType, EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode, size,
};
use crossterm::{cursor, execute, queue};
use tokio::time::Instant;

pub(super) struct Screen {
    page: String,
}

impl Screen {
    pub(super) fn open() -> anyhow::Result<Self> {
        // From here on, dropping the screen restores the terminal.
        let screen = Self { page: String::new() };
        enable_raw_mode().context("prepare the terminal")?;
        execute!(stdout(), EnterAlternateScreen, cursor::Hide).context("prepare the terminal")?;
        Ok(screen)
    }

    /// Shows as much of a page as fits.
    pub(super) fn show(&mut self, page: &str) -> anyhow::Result<()> {
        page.clone_into(&mut self.page);
        let (width, height) = size().context("ask the terminal for its size")?;
        let mut out = stdout().lock();
        queue!(out, cursor::MoveTo(0, 0))?;
        for line in page.lines().take(usize::from(height.saturating_sub(1))) {
            let line: String = mucura_types::text::escape(line).chars().take(usize::from(width)).collect();
            // A line is cleared only behind its text, so that the screen does not flicker.
            write!(out, "{line}")?;
            queue!(out, Clear(ClearType::UntilNewLine), cursor::MoveToNextLine(1))?;
        }
        queue!(out, Clear(ClearType::FromCursorDown))?;
        out.flush().context("write to the terminal")
    }

    /// Waits so long, and returns early, with true, if somebody wants to end.
    pub(super) fn ends_within(&mut self, time: Duration) -> anyhow::Result<bool> {
        let until = Instant::now() + time;
        while poll(until.saturating_duration_since(Instant::now())).context("read from the terminal")? {
            match read().context("read from the terminal")? {
                Event::Key(key) => match key.code {
                    KeyCode::Char('q') | KeyCode::Esc => return Ok(true),
                    KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => return Ok(true),
                    _ => {}
                },
                Event::Resize(..) => {
                    let page = std::mem::take(&mut self.page);
                    self.show(&page)?;
                }
                _ => {}
            }
        }
        Ok(false)
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // There is nobody left to tell.
        execute!(stdout(), LeaveAlternateScreen, cursor::Show).ok();
        disable_raw_mode().ok();
    }
}
