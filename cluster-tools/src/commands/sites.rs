//! `mucuractl site`: links this site with others.

use std::fmt::Write as _;
use std::io::Write as _;

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::buckets::{AuditBucket, Difference, ListSharedBuckets, SharedBucket};
use mucura_admin_api::calls::sites::{
    AcceptSite, CheckSite, CloseSite, Exchanged, InviteSite, Lag, Lines, ListReturns, ListSites, RejoinSites,
    Rejoining, Returns, Site, TakeOverSite,
};
use mucura_admin_api::calls::switchover::PlanSwitchover;
use mucura_s3_wire::time::iso8601;
use mucura_types::text::escape;
use serde::Serialize;

use crate::clock::now_ms;
use crate::commands::nodes::confirm;
use crate::commands::one_space::OneSpaceArguments;
use crate::commands::{losses, switchover};
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::{bytes, parse_minutes_or_number, time_span};

/// The MTU of a path without tunnels, less what IP and UDP need.
const MTU_USUAL: u16 = 1400;
/// A line loses too much if it loses one datagram of so many.
const LOSS_SHARE: u64 = 100;
/// The most lost objects that `site lost` lists.
const LOSSES_SHOWN: usize = 20;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl site invite                  at one site
  mucuractl site accept mucura-site-1.…  at the other site
  mucuractl site list
  mucuractl site one-space beijing       at both sites: users' files appear at both
  mucuractl site resyncs                 what was replicated after each partition
  mucuractl site check beijing           tests the WAN link
  mucuractl site audit                   compares the replicated buckets
  mucuractl site switchover --to lyon    before a planned outage of this site
  mucuractl site takeover beijing        while beijing is unreachable
  mucuractl site failback                returns what either has moved here
  mucuractl site lost beijing            if beijing will never return
  mucuractl site losses                  what was lost with it
  mucuractl site close beijing";

#[derive(Debug, Subcommand)]
pub(crate) enum SitesCommand {
    /// Lists the linked sites and their replication lag.
    List,
    /// Lists the resynchronisations after partitions of over a minute, and what was replicated in each.
    #[command(visible_alias = "resyncs")]
    Returns,
    /// Lists the buckets, objects and settings that were lost with another site, or by a takeover.
    Losses,
    /// Measures the speed, loss and packet size of the WAN link to another site, and shows which firewall rules are missing.
    Check {
        /// Name or number of the other site.
        site: String,
    },
    /// Compares the replicated buckets with their copies at other sites, and repairs differences. The site
    /// also does this daily.
    Audit {
        /// Name of a bucket; by default all replicated buckets.
        bucket: Option<String>,
    },
    /// Shows what this site is still recovering from other sites after it was rolled back to an earlier
    /// state. The recovery starts automatically as soon as another site is reachable.
    Rejoin {
        /// End the recovery although it is incomplete, because the other sites are lost or were rolled back
        /// too. Changes of this site that only they still have are then treated as deleted.
        #[arg(long)]
        alone: bool,
    },
    /// Prints an invitation with which one other site can link to this site.
    Invite {
        /// How long the invitation is valid, in minutes.
        #[arg(long, default_value_t = 60, value_parser = parse_minutes_or_number)]
        minutes: u32,
    },
    /// Links this site with the site that created an invitation. The command shows that site and asks first.
    Accept {
        /// The invitation that `mucuractl site invite` printed at the other site.
        invitation: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Lets the files of users and groups appear at another site, which keeps the folders that they mark. Run it at both
    /// sites. Without a site, it shows what this one stores for others.
    OneSpace(OneSpaceArguments),
    /// Moves the homes of all replicated buckets, and the management of all users and groups, to another site. It
    /// returns when that site has confirmed, so this one can then be shut down.
    Switchover {
        /// Name or number of the other site.
        #[arg(long)]
        to: String,
        #[command(flatten)]
        options: switchover::Options,
    },
    /// Returns the buckets and accounts that a switchover or a takeover has moved to this site.
    Failback {
        /// Name or number of the site that gets them back. It is needed only if there are several.
        #[arg(long)]
        to: Option<String>,
        #[command(flatten)]
        options: switchover::Options,
    },
    /// Takes over the replicated buckets, the users and the groups of an unreachable site. If that site returns,
    /// it accepts the new home site, and no write of either site is lost.
    Takeover {
        /// Name or number of the other site.
        site: String,
        /// Continue even if the other site is connected.
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Declares another site permanently lost. This site takes over its buckets and its users. Changes that
    /// it had not sent are lost.
    Lost {
        /// Name or number of the other site.
        site: String,
        /// Continue even if the other site is connected.
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Ends the link with another site. Its users and access keys become invalid here. Run the command at
    /// both sites.
    Close {
        /// Name or number of the other site.
        site: String,
        /// End the link even if buckets are replicated between the sites. The copies of the other site's
        /// buckets stay here, detached and read-only.
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

impl SitesCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::List => out.print(&client.call(&ListSites {}).await?, |answer| table(&answer.sites)),
            Self::OneSpace(arguments) => arguments.run(client, out).await,
            Self::Returns => out.print(&client.call(&ListReturns {}).await?, returns),
            Self::Losses => out.print(&losses::read(client).await?, |all| losses::report(all, usize::MAX)),
            Self::Check { site } => {
                let lines = client.call(&CheckSite { site: site.clone() }).await?;
                out.verdict(!lines.lines.is_empty() && lines.lines.iter().all(|line| line.failure.is_none()));
                out.print(&lines, |lines| lines_and_advice(lines, &site))
            }
            Self::Audit { bucket } => audit(bucket.as_deref(), client, out).await,
            Self::Rejoin { alone } => {
                let answer = client.call(&RejoinSites { alone: Some(alone) }).await?;
                out.verdict(answer.sites.is_empty() && answer.buckets.is_empty());
                out.print(&answer, rejoining)
            }
            Self::Invite { minutes } => {
                let invitation = client.call(&InviteSite { minutes: Some(minutes) }).await?;
                if let Some(fingerprint) = invitation.fingerprint.as_ref().filter(|_| !out.json) {
                    // Scripts read the invitation from the standard output.
                    let note = "At the other site, run `mucuractl site accept` with the invitation on the last line.\n\
                                That command must show this fingerprint:";
                    writeln!(std::io::stderr(), "{note}\n{}", escape(fingerprint)).ok();
                }
                out.print(&invitation, |invitation| format!("{}\n", invitation.invitation))
            }
            Self::Accept { invitation, yes } => {
                if !yes {
                    let request = AcceptSite { invitation: invitation.clone(), link: None };
                    let other = client.call(&request).await?;
                    let warning = format!(
                        "The invitation is from the site {} (number {}), whose CA has the \
                         fingerprint\n{}\nThe users and access keys of each site will be valid at both \
                         sites.",
                        other.name, other.number, other.fingerprint
                    );
                    confirm(&warning, &format!("link {}", other.name))?;
                }
                let linked = client.call(&AcceptSite { invitation, link: Some(true) }).await?;
                out.print(&linked, |other| format!("This site is linked with {}.\n", other.name))
            }
            Self::Switchover { to, options } => {
                switchover::run(PlanSwitchover { to: Some(to), failback: false }, options, client, out).await
            }
            Self::Failback { to, options } => {
                switchover::run(PlanSwitchover { to, failback: true }, options, client, out).await
            }
            Self::Takeover { site, force, yes } => take_over(site, false, force, yes, client, out).await,
            Self::Lost { site, force, yes } => take_over(site, true, force, yes, client, out).await,
            Self::Close { site, force, yes } => {
                if !yes {
                    let copies = match force {
                        true => " The copies of its buckets stay here, detached and read-only.",
                        false => "",
                    };
                    let warning =
                        format!("The users and access keys of {site} will no longer be valid here.{copies}");
                    confirm(&warning, &format!("close {site}"))?;
                }
                let closed = client.call(&CloseSite { site, force: Some(force) }).await?;
                out.print(&closed, |site| format!("This site is no longer linked with {}.\n", site.name))
            }
        }
    }
}

async fn take_over(
    site: String,
    is_lost: bool,
    force: bool,
    yes: bool,
    client: &Client,
    out: &Output,
) -> anyhow::Result<()> {
    if !yes {
        let warning = match is_lost {
            true => format!(
                "The link with {site} will end, and this site will manage its users unless another site does. Changes \
                 that it has not sent are lost."
            ),
            false => format!(
                "This site will become the home site of the buckets, users and groups of {site}, until you run \
                 `mucuractl site failback` here."
            ),
        };
        confirm(&warning, &format!("take over {site}"))?;
    }
    let taken = client.call(&TakeOverSite { site, lost: Some(is_lost), force: Some(force) }).await?;
    let report = if is_lost && !out.json { losses::read(client).await.ok() } else { None };
    out.print(&taken, |taken| {
        let missing = match report.filter(|report| !report.sites.is_empty()) {
            Some(report) => losses::report(&report, LOSSES_SHOWN),
            None => losses::unknown_changes(&taken.name, taken.in_step.as_deref()) + "\n",
        };
        let accounts = match &taken.steward {
            Some(steward) if *steward != taken.name => {
                format!("Its users and groups are managed at {steward}.")
            }
            _ => "Its users and groups cannot move, because that needs format version 15 at both sites."
                .to_owned(),
        };
        format!(
            "This site is now the home site of the replicated buckets of {}: {}.\n{accounts}\n{missing}",
            taken.name, taken.buckets
        )
    })
}

fn table(sites: &[Site]) -> String {
    let mut table = Table::new(&[
        "SITE",
        "NUMBER",
        "NODES",
        "CONNECTED",
        "ROUND TRIP",
        "BUCKETS",
        "BEHIND",
        "CHANGES",
        "BYTES",
    ]);
    for site in sites {
        let [behind, changes, bytes] = lag(&site.behind);
        table.row([
            site.name.clone(),
            site.number.to_string(),
            site.nodes.to_string(),
            site.connected.len().to_string(),
            or_dash(site.round_trip_ms.map(|ms| format!("{ms} ms"))),
            site.buckets.to_string(),
            behind,
            changes,
            bytes,
        ]);
    }
    table.to_string()
}

/// What another site lacks: since when, how many changes, and how many bytes.
pub(super) fn lag(lag: &Lag) -> [String; 3] {
    let behind = lag.seconds.map_or_else(|| "syncing".to_owned(), time_span);
    [behind, lag.changes.to_string(), bytes(lag.bytes)]
}

/// The table of the lines to a site, and what to do about those that do not work well.
const BYTES_PER_MBIT: u64 = 125_000;
/// A firewall's usual limit of 1,000 packets a second allows less than this.
const SPEED_LOW_MBIT: u64 = 12;
/// The test fills the link, and so causes some loss itself.
const TEST_LOSS_PER_MILLE: u64 = 30;

fn lines_and_advice(answer: &Lines, site: &str) -> String {
    let mut table =
        Table::new(&["NODE", "ADDRESS", "ROUND TRIP", "DATAGRAMS", "LOST", "MTU", "SPEED", "LOSS IN TEST"]);
    let mut advice = Vec::new();
    for line in &answer.lines {
        let times = line.least_ms.zip(line.most_ms).map(|(least, most)| format!("{least} to {most} ms"));
        let test = line.test_lost.zip(line.test_sent);
        let per_mille = test.and_then(|(lost, sent)| lost.saturating_mul(1000).checked_div(sent));
        table.row([
            line.node.to_string(),
            line.address.clone(),
            or_dash(times),
            line.sent.to_string(),
            line.lost.to_string(),
            or_dash(line.mtu.map(|mtu| format!("{mtu} B"))),
            or_dash(line.bytes_per_s.map(|bytes| format!("{} Mbit/s", bytes / BYTES_PER_MBIT))),
            or_dash(per_mille.map(|share| format!("{}.{} %", share / 10, share % 10))),
        ]);
        if let Some(failure) = &line.failure {
            advice.push(format!(
                "Node {}: {failure}\n  If the sites were linked in the last minute, try again. Otherwise check that the \
                 node is running, and that the firewalls of both sites allow UDP to {}, and its replies.\n",
                line.node, line.address
            ));
        } else if per_mille
            .map_or(line.lost.saturating_mul(LOSS_SHARE) > line.sent, |share| share > TEST_LOSS_PER_MILLE)
        {
            advice.push(format!(
                "Many datagrams to node {} are lost: contact the operator of the WAN link.\n",
                line.node
            ));
        }
        if line.bytes_per_s.is_some_and(|bytes| bytes < SPEED_LOW_MBIT * BYTES_PER_MBIT) {
            advice.push(format!(
                "The link to node {} is slow. If it is idle and should be faster, check that no firewall limits the rate of UDP packets.\n",
                line.node
            ));
        }
        if line.mtu.is_some_and(|mtu| mtu < MTU_USUAL) {
            advice.push(format!(
                "Only short datagrams reach node {}: ask the operator of the WAN link for an MTU of 1500 \
                 bytes.\n",
                line.node
            ));
        }
    }
    if answer.lines.is_empty() {
        return format!("{site} advertises no node address: set sites.advertise there.\n");
    }
    table.to_string() + &advice.concat()
}

fn rejoining(answer: &Rejoining) -> String {
    if answer.sites.is_empty() && answer.buckets.is_empty() {
        return "This site has nothing to recover from other sites.\n".to_owned();
    }
    let list = |what: &str, names: &[String]| match names {
        [] => String::new(),
        names => format!("{what}: {}\n", names.join(", ")),
    };
    list("Users and settings are still being recovered from", &answer.sites)
        + &list("Buckets that are still being synchronised", &answer.buckets)
}

/// What came of comparing one bucket with one site.
#[derive(Serialize)]
struct Audited {
    bucket: String,
    site: String,
    versions: u64,
    differences: Vec<Difference>,
    /// Why the two could not be compared to the end.
    failure: Option<String>,
    at: String,
}

async fn audit(bucket: Option<&str>, client: &Client, out: &Output) -> anyhow::Result<()> {
    let shared = client.call(&ListSharedBuckets {}).await?.buckets;
    let wanted = shared.into_iter().filter(|shared| bucket.is_none_or(|bucket| bucket == shared.bucket));
    let mut all = Vec::new();
    for SharedBucket { bucket, site, .. } in wanted {
        let mut request = AuditBucket { bucket: bucket.clone(), site: site.clone(), place: None };
        let mut audited =
            Audited { bucket, site, versions: 0, differences: Vec::new(), failure: None, at: String::new() };
        loop {
            let part = match client.call(&request).await {
                Ok(part) => part,
                Err(error) => {
                    audited.failure = Some(error.to_string());
                    break;
                }
            };
            audited.versions += part.versions;
            audited.differences.extend(part.differences);
            request.place = part.place;
            if request.place.is_none() {
                break;
            }
        }
        audited.at = iso8601(now_ms());
        all.push(audited);
    }
    let is_found = bucket.is_none() || !all.is_empty();
    out.verdict(
        is_found && all.iter().all(|audited| audited.failure.is_none() && audited.differences.is_empty()),
    );
    out.print(&all, |all| {
        if all.is_empty() {
            return "There is no replicated bucket to compare.\n".to_owned();
        }
        let mut text = String::new();
        for Audited { bucket, site, versions, differences, failure, at } in all {
            match differences.len() {
                _ if failure.is_some() => {
                    let reason = failure.as_deref().unwrap_or_default();
                    writeln!(text, "{bucket} at {site}: not compared: {reason}")
                }
                0 => writeln!(text, "{bucket} at {site}: equal, {versions} versions, as of {at}"),
                count => writeln!(
                    text,
                    "{bucket} at {site}: {count} of {versions} versions differed, and were repaired:"
                ),
            }
            .ok();
            for difference in differences {
                let place = match (difference.here, difference.there) {
                    (true, false) => "only here",
                    (false, true) => "only there",
                    _ => "changed at one site only",
                };
                writeln!(text, "  {} {} {place}", difference.version, escape(&difference.key)).ok();
            }
        }
        text
    })
}

fn returns(answer: &Returns) -> String {
    let pending: String = answer.pending.iter().map(|line| format!("{line}\n")).collect();
    if answer.returns.is_empty() {
        return if pending.is_empty() {
            "There has been no partition of over a minute.\n".to_owned()
        } else {
            pending
        };
    }
    let mut table = Table::new(&[
        "SITE",
        "FROM",
        "UNTIL",
        "DIRECTION",
        "VERSIONS",
        "BYTES",
        "REMOVED",
        "CONFLICTS",
        "KEPT",
    ]);
    for returned in &answer.returns {
        for (direction, sum) in [("here", &returned.taken), ("there", &returned.given)] {
            let Exchanged { versions, removed, conflicts, kept, .. } = sum;
            let [versions, removed, conflicts, kept] =
                [versions, removed, conflicts, kept].map(ToString::to_string);
            let (site, from, until) = (&returned.site, &returned.from, &returned.until);
            table.row([
                site.clone(),
                from.clone(),
                until.clone(),
                direction.to_owned(),
                versions,
                bytes(sum.bytes),
                removed,
                conflicts,
                kept,
            ]);
        }
    }
    table.to_string() + &pending
}
