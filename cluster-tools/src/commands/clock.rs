//! `mucuractl clock`: compares the clocks of the nodes, and accepts the time of the site after a jump.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::clock::{AcceptClock, Clocks, GetClocks, NodeClock};
use mucura_s3_wire::time::iso8601;
use mucura_types::NodeId;

use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::time_span;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl clock
  mucuractl clock accept";

/// What an operator is told after a jump of the time.
pub(super) const JUMPED: &str = "The site's time has jumped by more than a month, so lifecycle rules and \
                                 the expiry of retention periods are suspended. If the time is correct, run \
                                 `mucuractl clock accept`.";
/// The length of the day in a time as ISO 8601 has it, such as `2026-12-21`.
const DAY_LEN: usize = 10;
/// Smaller differences are not worth a warning.
const DIFFERENCE_MS: u64 = 1000;

#[derive(Debug, clap::Args)]
pub(crate) struct ClockArguments {
    #[command(subcommand)]
    command: Option<ClockCommand>,
}

#[derive(Debug, Subcommand)]
enum ClockCommand {
    /// Compares the clocks of all nodes. This is the default command.
    List,
    /// Confirms that the current time is correct, after the site was off for more than a month or its clocks
    /// were changed. The command shows the time and asks first.
    Accept,
}

impl ClockArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let clocks = client.call(&GetClocks {}).await?;
        match self.command.unwrap_or(ClockCommand::List) {
            ClockCommand::List => {
                let is_wrong = |clock: &_| matches!(state(clock), "WRONG" | "disputed");
                out.verdict(!clocks.has_jumped && !clocks.nodes.iter().any(is_wrong));
                out.print(&clocks, list)
            }
            ClockCommand::Accept => {
                let day = iso8601(clocks.now_ms).chars().take(DAY_LEN).collect::<String>();
                confirm(&list(&clocks), &format!("it is {day}"))?;
                let accepted = client.call(&AcceptClock { now_ms: clocks.now_ms }).await?;
                out.print(&accepted, |accepted| {
                    format!("The site has accepted its current time, {}.\n", iso8601(accepted.now_ms))
                })
            }
        }
    }
}

fn state(clock: &NodeClock) -> &'static str {
    match clock.ahead_ms {
        None => "not compared",
        Some(_) if !clock.is_right => "WRONG",
        Some(_) if clock.disputed_ms >= DIFFERENCE_MS => "disputed",
        Some(_) => "correct",
    }
}

fn list(clocks: &Clocks) -> String {
    let mut table = Table::new(&["NODE", "NAME", "CLOCK", "AHEAD"]);
    for clock in &clocks.nodes {
        let ahead = clock.ahead_ms.map(|ms| format!("{}{}", if ms < 0 { "-" } else { "" }, span(ms)));
        table.row([clock.node.to_string(), clock.name.clone(), state(clock).to_owned(), or_dash(ahead)]);
    }
    let jumped = if clocks.has_jumped { format!("{JUMPED}\n") } else { String::new() };
    format!("Time of the site: {}\n{jumped}\n{table}", iso8601(clocks.now_ms))
}

/// Says how wrong the clock of a node is; none if it is right.
pub(super) fn difference(node: NodeId, ahead_ms: Option<i64>, disputed_ms: u64) -> Option<String> {
    let ahead_ms = ahead_ms?;
    if ahead_ms.unsigned_abs() >= DIFFERENCE_MS {
        let side = if ahead_ms < 0 { "behind" } else { "ahead" };
        return Some(format!("The clock of node {node} is {} {side}.", span(ahead_ms)));
    }
    (disputed_ms >= DIFFERENCE_MS).then(|| {
        let differ = time_span(disputed_ms / 1000);
        format!("Node {node} sees clocks that differ by {differ}, and cannot determine which is correct.")
    })
}

fn span(ms: i64) -> String {
    match ms.unsigned_abs() {
        ms if ms < DIFFERENCE_MS => format!("{ms} ms"),
        ms => time_span(ms / 1000),
    }
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn a_wrong_clock_meets_the_eye() {
        let mut clocks = GetClocks::example().1;
        let text = list(&clocks);
        for part in ["Time of the site: 2026-", "-3 ms", "WRONG    200 d 0 h"] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
        assert!(!text.contains("accept"), "{text}");
        clocks.has_jumped = true;
        assert!(list(&clocks).contains("mucuractl clock accept"));
    }

    #[test]
    fn small_differences_are_no_warning() {
        let of = |ahead_ms, disputed_ms| difference(NodeId(2), ahead_ms, disputed_ms);
        assert_eq!([of(None, 0), of(Some(-999), 999)], [None, None]);
        assert_eq!(of(Some(-61_000), 0).unwrap(), "The clock of node 2 is 1 min behind.");
        assert!(of(Some(0), 86_400_000).unwrap().contains("differ by 1 d 0 h"));
    }
}
