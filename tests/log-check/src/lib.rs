//! Fails a test whose nodes log an error or panic, in whichever task.
//!
//! The tests of a program share one log, but each has its own tokio runtime. That runtime tells which test an error
//! belongs to. An error on a thread without a runtime fails the next test that is checked.

use std::fmt::{Debug, Write as _};
use std::sync::{Mutex, MutexGuard, Once, PoisonError};

use tokio::runtime::{Handle, Id};
use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::{Event, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};
use tracing_subscriber::util::SubscriberInitExt as _;

/// Texts with the runtime that they belong to.
type Lines = Vec<(Option<Id>, String)>;

static ERRORS: Mutex<Lines> = Mutex::new(Vec::new());
static EXPECTED: Mutex<Lines> = Mutex::new(Vec::new());

/// Panics when it is dropped, if an unexpected error or a panic has occurred in this test.
#[must_use]
pub struct LogCheck(Option<Id>);

impl LogCheck {
    /// Starts to watch the log. With `RUST_LOG=info`, the log is also printed.
    pub fn start() -> Self {
        static INSTALL: Once = Once::new();
        INSTALL.call_once(|| {
            let level = std::env::var("RUST_LOG").ok().and_then(|level| level.parse().ok());
            let printer = tracing_subscriber::fmt::layer().with_filter(level.unwrap_or(LevelFilter::OFF));
            // As in the default log filter of a node: openraft logs errors during an orderly shutdown.
            let errors =
                Targets::new().with_default(LevelFilter::ERROR).with_target("openraft", LevelFilter::OFF);
            tracing_subscriber::registry().with(printer).with(Recorder.with_filter(errors)).init();
            let print = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |panic| {
                // A test that fails without a runtime is reported anyway, and must not fail another one.
                if runtime().is_some() {
                    lock(&ERRORS).push((runtime(), panic.to_string()));
                }
                print(panic);
            }));
        });
        Self(runtime())
    }
}

impl Drop for LogCheck {
    fn drop(&mut self) {
        let is_own = |(of, _): &mut (Option<Id>, String)| of.is_none() || *of == self.0;
        let errors: Vec<String> = lock(&ERRORS).extract_if(.., is_own).map(|(_, text)| text).collect();
        assert!(errors.is_empty() || std::thread::panicking(), "unexpected errors:\n{}", errors.join("\n"));
    }
}

/// Excuses this test's errors that contain a text, until it is dropped.
#[must_use]
pub struct ExpectedError((Option<Id>, String));

impl ExpectedError {
    pub fn new(text: &str) -> Self {
        let entry = (runtime(), text.to_owned());
        lock(&EXPECTED).push(entry.clone());
        Self(entry)
    }
}

impl Drop for ExpectedError {
    fn drop(&mut self) {
        lock(&EXPECTED).retain(|entry| *entry != self.0);
    }
}

struct Recorder;

impl<S: Subscriber> Layer<S> for Recorder {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut line = format!("{}:", event.metadata().target());
        event.record(&mut |field: &Field, value: &dyn Debug| {
            write!(line, " {field}={value:?}").ok();
        });
        if !lock(&EXPECTED).iter().any(|(of, text)| *of == runtime() && line.contains(text)) {
            lock(&ERRORS).push((runtime(), line));
        }
    }
}

fn runtime() -> Option<Id> {
    Handle::try_current().ok().map(|handle| handle.id())
}

fn lock(lines: &Mutex<Lines>) -> MutexGuard<'_, Lines> {
    lines.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[should_panic(expected = "a job has a bug")]
    async fn a_panic_in_another_task_fails_the_test() {
        let _check = LogCheck::start();
        tokio::spawn(async { panic!("a job has a bug") }).await.ok();
    }

    #[tokio::test(flavor = "multi_thread")]
    #[should_panic(expected = "errors:\nmucura_log_check::tests: message=drive lost drive=2")]
    async fn an_error_is_excused_only_while_it_is_expected() {
        let _check = LogCheck::start();
        let expected = ExpectedError::new("drive lost");
        tracing::error!(drive = 1, "drive lost");
        drop(expected);
        tokio::spawn(async { tracing::error!(drive = 2, "drive lost") }).await.ok();
    }

    #[test]
    fn an_error_does_not_fail_another_test() {
        let [one, other] = [(); 2].map(|()| tokio::runtime::Builder::new_current_thread().build().unwrap());
        let [guilty, innocent] = [&one, &other].map(|runtime| runtime.block_on(async { LogCheck::start() }));
        one.block_on(async { tracing::error!("drive lost") });
        drop(innocent);
        assert!(std::panic::catch_unwind(|| drop(guilty)).is_err());
    }
}
