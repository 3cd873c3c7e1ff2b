//! `mucuractl events`: lists the queues that hold events of buckets, or reads one of them.

use std::io::Write as _;
use std::time::Duration;

use clap::Args;
use mucura_admin_api::calls::events::{
    DropEvents, EventNumber, ListQueues, Queue, QueueKind, ReadEvents, ShareTarget,
};
use mucura_admin_api::{Client, ClientError, ErrorCode};
use mucura_types::Backoff;
use mucura_types::text::{escape, escape_json};
use serde_json::Value;
use tokio::time::sleep;

use crate::output::Output;
use crate::table::{Table, or_dash};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl events
  mucuractl events --queue uploads --follow --json
  mucuractl events --queue uploads --max 10 --no-ack
  mucuractl events --queue uploads --share alice,bob";

const POLL_PERIOD: Duration = Duration::from_millis(500);
/// The longest wait before another try while the site does not answer.
const RETRY_WAIT_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub(crate) struct EventsArguments {
    /// List all queues with the number and age of their waiting events, and the number of lost events. This
    /// is the default.
    #[arg(long, conflicts_with_all = ["queue", "follow", "max", "no_ack"])]
    list: bool,
    /// Print the events of this queue, one per line, and remove them from the queue.
    #[arg(long, value_name = "NAME")]
    queue: Option<String>,
    /// Wait for more events until the command is stopped.
    #[arg(long, requires = "queue")]
    follow: bool,
    /// Print at most this many events.
    #[arg(long, requires = "queue", value_name = "N")]
    max: Option<u64>,
    /// Leave the events in the queue.
    #[arg(long, requires = "queue")]
    no_ack: bool,
    /// Instead of reading the queue, set the users whose buckets may send events to it, in addition to its
    /// owner. `*` means all users, and an empty string means none.
    #[arg(long, requires = "queue", conflicts_with_all = ["follow", "max", "no_ack"])]
    #[arg(value_name = "USERS", value_delimiter = ',')]
    share: Option<Vec<String>>,
}

impl EventsArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match (&self.queue, &self.share) {
            (Some(queue), Some(users)) => {
                let users = users.iter().filter(|user| !user.is_empty()).cloned().collect();
                let request = ShareTarget { kind: QueueKind::Queue, name: queue.clone(), users };
                let shared = client.call(&request).await?;
                out.print(&shared, |shared| format!("Shared with: {}\n", or_nobody(&shared.users)))
            }
            (None, _) => {
                let queues = client.call(&ListQueues {}).await?;
                out.print(&queues, |answer| table(&answer.queues).to_string())
            }
            (Some(queue), None) => Reader::new(client, queue, &self).run(out).await,
        }
    }
}

/// Names of users for people to read.
pub(super) fn or_nobody(users: &[String]) -> String {
    if users.is_empty() { "nobody".to_owned() } else { users.join(", ") }
}

fn table(queues: &[Queue]) -> Table {
    let mut table =
        Table::new(&["QUEUE", "KIND", "OWNER", "SHARED WITH", "EVENTS WAITING", "OLDEST", "EVENTS LOST"]);
    for queue in queues {
        table.row([
            queue.name.clone(),
            queue.kind.to_string(),
            queue.owner.clone(),
            or_nobody(&queue.users),
            queue.waiting.to_string(),
            or_dash(queue.oldest.as_ref()),
            queue.lost.to_string(),
        ]);
    }
    table
}

/// Reads a queue from its first event on.
struct Reader<'a> {
    client: &'a Client,
    queue: &'a str,
    arguments: &'a EventsArguments,
    /// The number of the last event that was printed.
    after: EventNumber,
    /// The number of the last event that the site has removed because it was printed.
    acknowledged: EventNumber,
    printed: u64,
}

impl<'a> Reader<'a> {
    fn new(client: &'a Client, queue: &'a str, arguments: &'a EventsArguments) -> Self {
        let start = EventNumber::default();
        Self { client, queue, arguments, after: start, acknowledged: start, printed: 0 }
    }

    async fn run(mut self, out: &Output) -> anyhow::Result<()> {
        let mut backoff = Backoff::new(POLL_PERIOD, RETRY_WAIT_MAX);
        while self.wants_more() {
            match self.step(out).await {
                Ok(0) if !self.arguments.follow => break,
                Ok(0) => sleep(POLL_PERIOD).await,
                Ok(_) => backoff.reset(),
                // `--follow` goes on until the operator stops it, even while the site does not answer.
                Err(error) if self.arguments.follow && !is_final(&error) => {
                    eprintln!("mucuractl: {error:#}; trying again");
                    sleep(backoff.after_failure()).await;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn wants_more(&self) -> bool {
        self.arguments.max.is_none_or(|max| self.printed < max)
    }

    /// Prints the next events, and only then has the site remove them. Returns the number of events.
    async fn step(&mut self, out: &Output) -> anyhow::Result<usize> {
        // If the last acknowledgement failed, it is repeated now. Else printed events would stay in the queue
        // until another one comes.
        self.acknowledge().await?;
        let request = ReadEvents { queue: self.queue.to_owned(), after: Some(self.after) };
        let mut events = match self.client.call(&request).await {
            // A queue that no bucket names disappears with its last event.
            Err(ClientError::Refused(refusal))
                if refusal.code == ErrorCode::NotFound && self.printed > 0 && !self.arguments.follow =>
            {
                Vec::new()
            }
            other => other?.events,
        };
        let left = self.arguments.max.map_or(u64::MAX, |max| max - self.printed);
        events.truncate(usize::try_from(left).unwrap_or(usize::MAX));
        let Some(last) = events.last() else { return Ok(0) };
        let lines: String = events.iter().map(|event| line(&event.record, out.json)).collect();
        let mut stdout = std::io::stdout();
        stdout.write_all(lines.as_bytes()).and_then(|()| stdout.flush()).map_err(OutputFailed)?;
        (self.after, self.printed) = (last.number, self.printed + events.len() as u64);
        self.acknowledge().await?;
        Ok(events.len())
    }

    /// Has the site remove the events that were printed.
    async fn acknowledge(&mut self) -> anyhow::Result<()> {
        if self.arguments.no_ack || self.acknowledged == self.after {
            return Ok(());
        }
        self.client.call(&DropEvents { queue: self.queue.to_owned(), through: self.after }).await?;
        self.acknowledged = self.after;
        Ok(())
    }
}

/// Standard output is closed or full. The events stay in the queue.
#[derive(Debug)]
struct OutputFailed(std::io::Error);

impl std::error::Error for OutputFailed {}

impl std::fmt::Display for OutputFailed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "print events: {}", self.0)
    }
}

/// Whether trying again would not help.
fn is_final(error: &anyhow::Error) -> bool {
    let refused = matches!(
        error.downcast_ref(),
        Some(ClientError::Refused(refusal)) if refusal.code.status().is_client_error()
    );
    refused || error.is::<OutputFailed>()
}

/// An event in one line. The record has the form that S3 defines, or that of a test message.
fn line(record: &Value, as_json: bool) -> String {
    if as_json {
        return format!("{}\n", escape_json(&record.to_string()));
    }
    let text = |path: &str| match record.pointer(path) {
        Some(Value::String(text)) => escape(text).into_owned(),
        Some(other) => other.to_string(),
        None => "-".to_owned(),
    };
    if record.get("Event").is_some() {
        return format!("{}  {}  {}\n", text("/Time"), text("/Event"), text("/Bucket"));
    }
    let (bucket, key) = (text("/s3/bucket/name"), text("/s3/object/key"));
    let mut line = format!("{}  {}  {bucket}/{key}", text("/eventTime"), text("/eventName"));
    for (path, unit) in [("/s3/object/size", " bytes"), ("/s3/object/versionId", "")] {
        if record.pointer(path).is_some() {
            line.push_str(&format!("  {}{unit}", text(path)));
        }
    }
    line + "\n"
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Refusal;
    use mucura_admin_api::fake_node::FakeNode;
    use mucura_s3_wire::sigv4::Credentials;
    use serde_json::json;

    use super::*;
    use crate::clock::now_ms;

    #[test]
    fn an_event_is_one_line_for_people_and_for_programs() {
        let record = json!({
            "eventTime": "2013-05-24T00:00:00.000Z", "eventName": "ObjectCreated:Put",
            "s3": { "bucket": { "name": "b" }, "object": { "key": "a+b", "size": 7, "versionId": "v" } },
        });
        assert_eq!(line(&record, false), "2013-05-24T00:00:00.000Z  ObjectCreated:Put  b/a+b  7 bytes  v\n");
        assert_eq!(line(&record, true), format!("{record}\n"));
        let test = json!({ "Event": "s3:TestEvent", "Time": "T", "Bucket": "b" });
        assert_eq!(line(&test, false), "T  s3:TestEvent  b\n");
    }

    #[tokio::test]
    async fn an_acknowledgement_that_failed_is_repeated() {
        let credentials = Credentials { access_key: "a".into(), secret_key: "b".into(), session_token: None };
        let answers = [
            (200, r#"{"events":[{"number":"7","record":{"Event":"s3:TestEvent"}}]}"#),
            (500, r#"{"code":"InternalError","message":"m"}"#),
            (200, r#"{"through":"7"}"#),
            (200, r#"{"events":[]}"#),
        ];
        let node = FakeNode::start(&credentials, answers).await;
        let client = Client::new(vec![node.url.clone()], credentials, now_ms);
        let arguments = EventsArguments {
            list: false,
            queue: Some("q".into()),
            follow: true,
            max: None,
            no_ack: false,
            share: None,
        };
        let out = Output::new(true);
        let mut reader = Reader::new(&client, "q", &arguments);
        assert!(reader.step(&out).await.is_err());
        assert_eq!(reader.step(&out).await.unwrap(), 0);
        let expected = [
            r#"ReadEvents {"queue":"q","after":"0"}"#,
            r#"DropEvents {"queue":"q","through":"7"}"#,
            r#"DropEvents {"queue":"q","through":"7"}"#,
            r#"ReadEvents {"queue":"q","after":"7"}"#,
        ];
        assert_eq!(node.calls(), expected);
    }

    #[test]
    fn a_refusal_is_final_and_a_site_that_is_away_is_not() {
        let refused = |code| {
            let refusal = Refusal::new(code, "m");
            anyhow::Error::new(ClientError::Refused(refusal)).context("read events")
        };
        assert!(is_final(&refused(ErrorCode::NotFound)));
        assert!(!is_final(&refused(ErrorCode::TimedOut)));
        assert!(!is_final(&ClientError::NoNode { reasons: Vec::new() }.into()));
    }
}
