//! Copies the logs of the nodes into the report, and finds the warnings and errors that no fault so far explains.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;

use anyhow::Context as _;

use super::Deployment;

const PAGE_LINES: usize = 20_000;
const UNEXPECTED_MAX: usize = 50;
const ALARMS: [&str; 5] = ["panicked at", " WARN ", " ERROR ", r#""level":"WARN""#, r#""level":"ERROR""#];
/// This tells of the machine's settings, and comes at every start.
const SMALL_BUFFERS: &str = "buffer is too small";

pub(crate) struct Logs {
    folder: PathBuf,
    lines_read: RefCell<BTreeMap<String, usize>>,
    expected: RefCell<BTreeSet<&'static str>>,
    unexpected: RefCell<Vec<String>>,
}

impl Logs {
    pub(crate) fn new(folder: PathBuf) -> Self {
        let expected = RefCell::new(BTreeSet::from([SMALL_BUFFERS]));
        Self { folder, lines_read: RefCell::default(), expected, unexpected: RefCell::default() }
    }

    /// Lines with these texts are in order until the end of the drill, as a node may notice damage late.
    pub(crate) fn expect(&self, messages: &[&'static str]) {
        self.expected.borrow_mut().extend(messages);
    }

    pub(crate) fn lines(&self) -> usize {
        self.lines_read.borrow().values().sum()
    }

    pub(crate) fn take_unexpected(&self) -> Vec<String> {
        self.unexpected.take()
    }

    /// Fetches what was logged since the last time.
    pub(crate) async fn collect(&self, deployment: &Deployment) -> anyhow::Result<()> {
        for site in &deployment.sites {
            for machine in &site.machines {
                let file = format!("{}.{}.log", site.name, machine.name).replace('/', "-");
                loop {
                    let read = self.lines_read.borrow().get(&file).copied().unwrap_or(0);
                    let page = machine
                        .run(&format!("node_log | tail -n +{} | head -n {PAGE_LINES}", read + 1))
                        .await?;
                    // A line that is still being written comes with the next page.
                    let page = &page[..page.rfind('\n').map_or(0, |end| end + 1)];
                    self.add(&file, &machine.name, page).with_context(|| format!("write {file}"))?;
                    if page.lines().count() < PAGE_LINES {
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    fn add(&self, file: &str, node: &str, page: &str) -> std::io::Result<()> {
        *self.lines_read.borrow_mut().entry(file.to_owned()).or_default() += page.lines().count();
        let mut unexpected = self.unexpected.borrow_mut();
        unexpected.extend(
            page.lines().filter(|line| self.is_unexpected(line)).map(|line| format!("{node}: {line}")),
        );
        unexpected.truncate(UNEXPECTED_MAX);
        std::fs::create_dir_all(&self.folder)?;
        File::options().create(true).append(true).open(self.folder.join(file))?.write_all(page.as_bytes())
    }

    fn is_unexpected(&self, line: &str) -> bool {
        let is_explained = || self.expected.borrow().iter().any(|message| line.contains(message));
        ALARMS.iter().any(|alarm| line.contains(alarm)) && !is_explained()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_errors_and_panics_need_a_fault_that_explains_them() {
        let logs = Logs::new(PathBuf::new());
        assert!(!logs.is_unexpected("12:00  INFO drive out of service"));
        assert!(logs.is_unexpected("12:00 ERROR drive out of service"));
        assert!(logs.is_unexpected(r#"{"level":"WARN","message":"drive out of service"}"#));
        logs.expect(&["drive out of service"]);
        assert!(!logs.is_unexpected("12:00 ERROR drive out of service"));
        assert!(logs.is_unexpected("thread 'main' panicked at a.rs:7:1:"));
    }
}
