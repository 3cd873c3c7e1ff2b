//! Handlers of the calls about other sites.

use std::time::Duration;

use mucura_admin_api::calls::sites::{
    AcceptSite, CheckSite, CloseSite, ClosedSite, Exchanged, Invitation, InviteSite, InvitingSite, Lag, Line,
    Lines, ListReturns, ListSites, RejoinSites, Rejoining, Return, Returns, Site, Sites, TakeOverSite,
    TakenOver,
};
use mucura_metadata::ReturnReport;
use mucura_s3_wire::time::iso8601;
use mucura_sites::{CheckedLine, PeerStatus, Recovery, SitesError};
use mucura_types::Timestamp;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListSites>(),
    Route::to::<InviteSite>(),
    Route::to::<AcceptSite>(),
    Route::to::<CloseSite>(),
    Route::to::<TakeOverSite>(),
    Route::to::<ListReturns>(),
    Route::to::<CheckSite>(),
    Route::to::<RejoinSites>(),
];

const MINUTES: u32 = 60;
const MINUTES_MAX: u32 = 7 * 24 * 60;

pub(super) fn sites(node: &Node) -> Result<&mucura_sites::Sites, AdminError> {
    Ok(node.member.sites.as_ref().ok_or(SitesError::NotListening)?)
}

impl Handler for ListSites {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Sites, AdminError> {
        let Some(sites) = &node.member.sites else { return Ok(Sites { sites: Vec::new() }) };
        let now = Timestamp(node.runtime.clock.now_ms());
        let count = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
        let show = |peer: PeerStatus| Site {
            number: peer.site.0,
            name: peer.record.name,
            nodes: count(peer.record.nodes.len()),
            connected: peer.connected,
            round_trip_ms: peer.round_trip.map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
            buckets: count(peer.buckets),
            behind: lag(&peer.behind, now),
            in_step: peer.in_step.map(|at| iso8601(at.0)),
            has_directory: peer.has_directory,
        };
        Ok(Sites { sites: sites.peers().await?.into_iter().map(show).collect() })
    }
}

impl Handler for InviteSite {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Invitation, AdminError> {
        let minutes = self.minutes.unwrap_or(MINUTES);
        if !(1..=MINUTES_MAX).contains(&minutes) {
            return Err(AdminError::invalid(format!("minutes must be 1 to {MINUTES_MAX}")));
        }
        let new = sites(node)?.invite(Duration::from_secs(u64::from(minutes) * 60)).await?;
        Ok(Invitation {
            invitation: new.text,
            expires: iso8601(new.until_ms),
            fingerprint: Some(new.fingerprint),
        })
    }
}

impl Handler for AcceptSite {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<InvitingSite, AdminError> {
        let linked = self.link.unwrap_or(false);
        let other = sites(node)?.accept(&self.invitation, linked).await?;
        Ok(InvitingSite { number: other.site.0, name: other.name, fingerprint: other.fingerprint, linked })
    }
}

impl Handler for CloseSite {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<ClosedSite, AdminError> {
        let (site, name) = sites(node)?.close(&self.site, self.force.unwrap_or(false)).await?;
        Ok(ClosedSite { number: site.0, name })
    }
}

impl Handler for TakeOverSite {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<TakenOver, AdminError> {
        let (is_lost, is_forced) = (self.lost.unwrap_or(false), self.force.unwrap_or(false));
        let taken = sites(node)?.take_over(&self.site, is_lost, is_forced).await?;
        let buckets = u64::try_from(taken.buckets).unwrap_or(u64::MAX);
        Ok(TakenOver {
            number: taken.site.0,
            name: taken.name,
            buckets,
            steward: Some(taken.steward),
            in_step: taken.in_step.map(|at| iso8601(at.0)),
        })
    }
}

/// What another site lacks, as calls answer it.
pub(super) fn lag(lag: &mucura_metadata::Lag, now: Timestamp) -> Lag {
    Lag { seconds: lag.ms(now).map(|ms| ms / 1000), changes: lag.changes, bytes: lag.bytes }
}

impl Handler for ListReturns {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Returns, AdminError> {
        let sites = sites(node)?;
        let names = sites.names().await?;
        let exchanged = |sum: mucura_metadata::Exchanged| Exchanged {
            versions: sum.versions,
            bytes: sum.bytes,
            removed: sum.removed,
            conflicts: sum.conflicts,
            kept: sum.kept,
        };
        let show = |report: ReturnReport| Return {
            site: names.get(&report.site).cloned().unwrap_or_else(|| report.site.to_string()),
            from: iso8601(report.from.0),
            until: iso8601(report.until.0),
            taken: exchanged(report.taken),
            given: exchanged(report.given),
        };
        let pending = sites.sites_out_of_sync(false).await?.into_iter().map(|problem| problem.text).collect();
        Ok(Returns { returns: sites.reports().await?.into_iter().rev().map(show).collect(), pending })
    }
}

impl Handler for CheckSite {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Lines, AdminError> {
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let show = |line: CheckedLine| Line {
            node: line.node,
            address: line.address,
            least_ms: line.round_trip.map(|(least, _)| ms(least)),
            most_ms: line.round_trip.map(|(_, most)| ms(most)),
            mtu: line.mtu,
            sent: line.sent,
            lost: line.lost,
            bytes_per_s: line.speed.map(|test| test.bytes_per_s),
            test_sent: line.speed.map(|test| test.sent),
            test_lost: line.speed.map(|test| test.lost),
            failure: line.failure,
        };
        Ok(Lines { lines: sites(node)?.check(&self.site).await?.into_iter().map(show).collect() })
    }
}

impl Handler for RejoinSites {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Rejoining, AdminError> {
        let sites = sites(node)?;
        if self.alone.unwrap_or(false) {
            sites.end_recovery().await?;
        }
        let Recovery { sites, buckets } = sites.recovery().await?;
        Ok(Rejoining { sites, buckets })
    }
}
