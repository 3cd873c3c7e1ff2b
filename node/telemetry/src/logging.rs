//! Writes the log to standard error, as text or as JSON.

use std::fmt::Debug;
use std::io::{IsTerminal, Write};
use std::str::FromStr;

use mucura_types::text::{escape, escape_json};
use tracing::field::Field;
use tracing::{Level, Metadata};
use tracing_subscriber::field::MakeExt as _;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::format::{FormatFields, Writer, debug_fn};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{Layer as _, fmt, registry};

/// How the names of the crates that write to the log begin.
const LOGGING_CRATES: [&str; 7] = ["mucura", "openraft", "quinn", "rustls", "hyper", "axum", "sled"];
/// Filters that were written for earlier releases expect the lines of these crates under `mucura_s3`.
const BUILT_ON_S3: [&str; 2] = ["mucura_dav", "mucura_files"];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Lines for people to read, coloured on a terminal.
    #[default]
    Text,
    /// One JSON object for each line, for log collectors.
    Json,
}

/// Why logging cannot start.
#[derive(Debug, thiserror::Error)]
pub enum LoggingError {
    #[error("log filter {filter:?}: {reason}")]
    Filter {
        /// The filter from the configuration.
        filter: String,
        reason: String,
    },
    #[error("log format {0:?} is neither text nor json")]
    Format(String),
    /// [`start_logging`] was called before in this process.
    #[error("logging was already started")]
    Started,
}

impl FromStr for LogFormat {
    type Err = LoggingError;

    fn from_str(text: &str) -> Result<Self, LoggingError> {
        match text {
            "text" => Ok(Self::Text),
            "json" => Ok(Self::Json),
            _ => Err(LoggingError::Format(text.to_owned())),
        }
    }
}

/// Checks the syntax of a log filter, such as `info` or
/// `warn,mucura_mesh=debug`.
///
/// # Errors
/// [`LoggingError::Filter`], with the reason.
pub fn check_filter(filter: &str) -> Result<(), LoggingError> {
    parse(filter).map(drop)
}

fn parse(filter: &str) -> Result<Targets, LoggingError> {
    let error = |reason: String| LoggingError::Filter { filter: filter.to_owned(), reason };
    let directives =
        filter.split(',').map(str::trim).filter(|directive| !directive.is_empty()).map(|directive| {
            match (directive.split_once('='), level(directive)) {
                (Some((target, name)), _) => Ok(format!("{}={}", target.trim(), level(name).unwrap_or(name))),
                (None, Some(level)) => Ok(level.to_owned()),
                (None, None) if is_target(directive) || directive.parse::<u8>().is_ok() => {
                    Ok(directive.to_owned())
                }
                // The library would take the word for the name of a module, and log nothing else.
                (None, None) => Err(error(format!(
                    "{directive:?} is not a log level: use error, warn, info, debug or trace"
                ))),
            }
        });
    let named: Targets =
        directives.collect::<Result<Vec<_>, _>>()?.join(",").parse().map_err(|e| error(format!("{e}")))?;
    let of_s3 = named.iter().filter(|(target, _)| *target == "mucura_s3");
    let implied: Vec<_> = of_s3.flat_map(|(_, level)| BUILT_ON_S3.map(|target| (target, level))).collect();
    let is_unnamed = |(implied, _): &(&str, _)| named.iter().all(|(target, _)| target != *implied);
    Ok(named.clone().with_targets(implied.into_iter().filter(is_unnamed)))
}

/// The level of this name, which may also be the one that syslog or Python uses.
fn level(name: &str) -> Option<&'static str> {
    match name.trim().to_lowercase().as_str() {
        "off" | "none" => Some("off"),
        "error" | "err" | "critical" | "fatal" => Some("error"),
        "warn" | "warning" => Some("warn"),
        "info" | "notice" => Some("info"),
        "debug" => Some("debug"),
        "trace" => Some("trace"),
        _ => None,
    }
}

fn is_target(word: &str) -> bool {
    word.contains("::") || LOGGING_CRATES.iter().any(|name| word.starts_with(name))
}

/// Standard error. The formatter writes each line in one call.
#[derive(Clone, Copy)]
struct Lines {
    format: LogFormat,
    is_journal: bool,
    /// The journal takes this prefix as the priority of the line.
    priority: &'static str,
}

/// Whether systemd has connected standard error to its journal. The variable alone may be inherited.
fn is_journal() -> bool {
    let Ok(stream) = std::env::var("JOURNAL_STREAM") else { return false };
    rustix::fs::fstat(std::io::stderr())
        .is_ok_and(|file| stream == format!("{}:{}", file.st_dev, file.st_ino))
}

impl fmt::MakeWriter<'_> for Lines {
    type Writer = Self;

    fn make_writer(&self) -> Self {
        *self
    }

    fn make_writer_for(&self, event: &Metadata<'_>) -> Self {
        let priority = match *event.level() {
            _ if !self.is_journal => "",
            Level::ERROR => "<3>",
            Level::WARN => "<4>",
            Level::INFO => "<6>",
            _ => "<7>",
        };
        Self { priority, ..*self }
    }
}

impl Write for Lines {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        let (priority, text) = (self.priority, String::from_utf8_lossy(line));
        let text = match self.format {
            LogFormat::Text => format!("{priority}{text}"),
            LogFormat::Json => format!("{priority}{}", escape_json(&text)),
        };
        std::io::stderr().write_all(text.as_bytes())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Writes the log of this process to standard error, as far as `filter` lets it
/// pass. Call it once.
///
/// # Errors
/// [`LoggingError`].
pub fn start_logging(format: LogFormat, filter: &str) -> Result<(), LoggingError> {
    let layer = fmt::layer().with_writer(Lines { format, is_journal: is_journal(), priority: "" });
    let layer = match format {
        LogFormat::Text => layer.with_ansi(std::io::stderr().is_terminal()).fmt_fields(text_fields()).boxed(),
        LogFormat::Json => layer.json().flatten_event(true).boxed(),
    };
    let filtered = layer.with_filter(parse(filter)?);
    registry().with(filtered).try_init().map_err(|_| LoggingError::Started)
}

/// Writes the fields of a line as `name=value`, with control characters escaped. Otherwise a client who sends a line
/// break could write lines of its own into the log.
fn text_fields() -> impl for<'w> FormatFields<'w> + Send + Sync + 'static {
    let write_field = |writer: &mut Writer<'_>, field: &Field, value: &dyn Debug| {
        let value = format!("{value:?}");
        let value = escape(&value);
        match field.name() {
            "message" => write!(writer, "{value}"),
            name => write!(writer, "{name}={value}"),
        }
    };
    debug_fn(write_field).delimited(" ")
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    #[derive(Clone, Default)]
    struct Lines(Arc<Mutex<Vec<u8>>>);

    impl Write for Lines {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn what_a_client_sends_stays_in_one_line() {
        let (lines, sent) = (Lines::default(), "a\n2026-01-01 ERROR forged\r\u{1b}[31m\u{85}");
        let writer = lines.clone();
        let layer =
            fmt::layer().with_ansi(false).with_writer(move || writer.clone()).fmt_fields(text_fields());
        tracing::subscriber::with_default(registry().with(layer), || {
            let span = tracing::info_span!("s3", key = %sent);
            let _inside = span.enter();
            tracing::info!(message_of_client = %sent, text = sent, number = 7, "refuse {sent}");
        });
        let text = String::from_utf8(lines.0.lock().unwrap().clone()).unwrap();
        assert!(
            text.ends_with('\n') && text.trim_end_matches('\n').chars().all(|char| !char.is_control()),
            "{text}"
        );
        assert!(text.contains("refuse a\\n2026") && text.contains("message_of_client=a\\n2026"), "{text}");
        assert!(text.contains("number=7"), "{text}");
    }

    #[test]
    fn a_filter_never_silences_the_log_by_mistake() {
        for filter in
            ["warning", "WARN", "warn, mucura_mesh = debug", "off,mucura_store=Warning", "mucura_store"]
        {
            assert!(parse(filter).unwrap().would_enable("mucura_store", &tracing::Level::WARN), "{filter}");
        }
        for filter in ["verbose", "inf", "info,warnings"] {
            assert!(check_filter(filter).unwrap_err().to_string().contains("is not a log level"), "{filter}");
        }
    }

    #[test]
    fn the_level_of_s3_applies_to_the_crates_built_on_it_unless_they_have_their_own() {
        let filter = parse("warn,mucura_files=info,mucura_s3=debug").unwrap();
        let targets = ["mucura_dav::sync", "mucura_files::copy", "mucura_store"];
        assert_eq!(targets.map(|it| filter.would_enable(it, &Level::DEBUG)), [true, false, false]);
    }

    #[test]
    fn an_invalid_filter_is_refused() {
        assert!(check_filter("info").is_ok());
        assert!(check_filter("warn,mucura_mesh=debug").is_ok());
        assert!(check_filter("mucura_mesh=loud").is_err());
        assert!("xml".parse::<LogFormat>().is_err());
    }
}
