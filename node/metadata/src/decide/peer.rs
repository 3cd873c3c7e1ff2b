//! Links this site with others, and ends that.

use mucura_types::{SiteId, Timestamp};

use crate::command::LinkEnd;
use crate::decide::garbage::discard;
use crate::decide::topology::SECRETS_MAX;
use crate::decide::{Decided, check_text, copies, directory, feed, losses, recovery};
use crate::execute::ExecuteError;
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{
    BucketRecord, Garbage, GarbageClass, Invitation, Loss, LostSites, PeerRecord, Replication, Scope,
    ScopeRecord, WritingSites,
};
use crate::reply::{MalformedCommand, Rejection};
use crate::reply_type::Completion;
use crate::site_clock::Stamps;
use crate::sync::renew_fingerprint;
use crate::view::View;
use crate::{accounts, keeping, remote_buckets, stewards, usual_homes};

/// The most authorities that a peer may have, and the most nodes that are noted of it.
const PEER_PARTS_MAX: usize = 64;

/// Notes that another site may link itself to this one until a time. Invitations that are over are removed.
pub(crate) fn invite(invitation: [u8; 32], until: Timestamp, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    for (old, (until, _)) in query::invitations(rows)? {
        if until <= stamps.settled() {
            rows.delete(keys::invitation(old));
        }
    }
    rows.put(keys::invitation(invitation), &Invitation(until, None));
    Ok(())
}

pub(crate) fn link(
    (site, peer): (SiteId, &PeerRecord),
    invitation: Option<[u8; 32]>,
    managed_this: bool,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    if !site.is_valid() || site == stamps.site() {
        return Err(Rejection::Malformed(MalformedCommand::SiteNumber).into());
    }
    check(peer)?;
    let known = query::peers(rows)?;
    if let Some(invitation) = invitation {
        // A site that did not hear the answer may ask again, and no other site.
        let invited = query::invitations(rows)?.get(&invitation).copied();
        let holds = |(until, by): (Timestamp, Option<SiteId>)| {
            until > stamps.settled() && by.is_none_or(|by| by == site)
        };
        let Some((until, _)) = invited.filter(|invited| holds(*invited)) else {
            return Err(Rejection::NotInvited.into());
        };
        rows.put(keys::invitation(invitation), &Invitation(until, Some(site)));
    }
    if known.is_empty() {
        // Without peers no changes are noted, and the other site may have followed them before.
        let record = ScopeRecord { trimmed: stamps.clock().sequence, ..ScopeRecord::default() };
        rows.put(keys::scope(Scope::Directory), &record);
    }
    // The other site may have lost all that it had.
    forget_acknowledged(site, rows)?;
    accounts::forget_cursor(site, rows);
    if managed_this {
        let mut recovery = query::recovery(rows)?;
        recovery.pending.insert(site);
        recovery.managed_by.insert(site);
        // A site that this one did not know as a peer cannot have its latest users, and may be anybody.
        recovery.only_revokes |= !known.contains_key(&site);
        rows.put(keys::RECOVERY, &recovery);
    }
    rows.put(keys::peer(site), peer);
    if known.is_empty() {
        // The other site may know changes of this one from before it was set back.
        recovery::begin_run(0, stamps, rows)?;
    }
    Ok(())
}

pub(crate) fn note(site: SiteId, peer: &PeerRecord, rows: &Overlay<'_>) -> Decided {
    check(peer)?;
    if rows.get(&keys::peer(site))?.is_none() {
        return Err(Rejection::NoSuchPeer.into());
    }
    rows.put(keys::peer(site), peer);
    Ok(())
}

fn check(peer: &PeerRecord) -> Result<(), Rejection> {
    check_text(&peer.name)?;
    peer.nodes.iter().try_for_each(|(_, address)| check_text(address))?;
    let certificates: usize = peer.ca_certificates.iter().map(String::len).sum();
    if certificates > SECRETS_MAX || peer.nodes.len().max(peer.ca_certificates.len()) > PEER_PARTS_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TextLength));
    }
    Ok(())
}

/// Ends the link with another site. Unless that is lost, access keys of its users go at once, and then step by step all else
/// that it decides over.
pub(crate) fn close(site: SiteId, end: LinkEnd, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    if rows.get(&keys::peer(site))?.is_none() {
        return Err(Rejection::NoSuchPeer.into());
    }
    let shared = shared_with(site, rows)?;
    let in_the_way = match end {
        LinkEnd::InOrder => shared.len(),
        LinkEnd::Forced => 0,
        LinkEnd::Lost => shared.iter().filter(|(_, bucket)| home(bucket) == Some(site)).count(),
    };
    if in_the_way > 0 {
        return Err(Rejection::SharesBuckets { count: in_the_way }.into());
    }
    keeping::set_one_space(site, false, stamps, rows)?;
    let keeps_users = stewards::unlink(site, end == LinkEnd::Lost, stamps, rows)?;
    let mut lost = query::lost_sites(rows)?;
    if end == LinkEnd::Lost {
        lost.insert(site, false);
        renew_fingerprint(stamps, rows)?;
        if rows.format_version() >= 2 {
            let in_sync = Some(query::exchange(rows, site)?.in_step).filter(|at| *at != Timestamp::default());
            losses::note(site, Loss::ChangesAfter(in_sync), stamps, rows)?;
        }
    } else {
        // Its users go, so that there is nothing to give back to it.
        lost.remove(&site);
        if !keeps_users {
            directory::forget_keys(site, stamps, rows)?;
        }
        for bucket in remote_buckets::of_site(rows, site)? {
            remote_buckets::note(bucket, site, None, rows)?;
        }
        discard(GarbageClass::AtOnce, Garbage::Site(site), stamps, rows);
    }
    rows.put(keys::LOST_SITES, &LostSites(lost));
    forget_acknowledged(site, rows)?;
    accounts::forget_cursor(site, rows);
    let own = stamps.site();
    for (name, bucket) in shared.iter().filter(|(_, bucket)| home(bucket) == Some(own)) {
        let Some(before) = &bucket.replication else { continue };
        let sites = before.sites.iter().copied().filter(|other| *other != site).collect();
        let new = Replication { sites, writes: before.writes.without_move(), ..before.clone() };
        feed::change_sites(bucket.id, Some(before), &new, stamps, rows)?;
        rows.put_bucket(name, &BucketRecord { replication: Some(new), ..bucket.clone() });
    }
    let mut recovery = query::recovery(rows)?;
    if recovery.pending.remove(&site) || recovery.managed_by.remove(&site) {
        recovery.managed_by.remove(&site);
        rows.put(keys::RECOVERY, &recovery);
    }
    copies::forget_site(site, rows)?;
    rows.delete(keys::peer(site));
    rows.delete(keys::exchange(site));
    rows.delete(keys::followed_directory(site));
    Ok(())
}

/// Makes this site the steward of the accounts and the home of the buckets that the other one cannot decide over now. If that site comes back, it hears of it.
pub(crate) fn take_over(site: SiteId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided<Completion> {
    if rows.get(&keys::peer(site))?.is_none() {
        return Err(Rejection::NoSuchPeer.into());
    }
    stewards::claim_from(site, stamps, rows)?;
    let shared = shared_with(site, rows)?;
    let mut theirs = shared.iter().filter(|(_, bucket)| home(bucket) == Some(site));
    // One at a time: what tells other sites of it must fit one message, with all documents.
    if let Some((name, bucket)) = theirs.next()
        && let Some(before) = bucket.replication.clone()
    {
        // The other site may have writes that are not here. They must come before its copy may go.
        let writes = match before.writes.without_move() {
            WritingSites::Any => WritingSites::Any,
            _ => WritingSites::Returning { writes_anywhere: false },
        };
        usual_homes::note_move(bucket.id, stamps.site(), true, stamps, rows)?;
        let new = Replication { home: stamps.site(), epoch: before.epoch + 1, writes, ..before };
        let bucket = BucketRecord { replication: Some(new), ..bucket.clone() };
        rows.put_bucket(name, &bucket);
        rows.tell_documents(&bucket);
    }
    Ok(if theirs.next().is_some() { Completion::More } else { Completion::Done })
}

fn home(bucket: &BucketRecord) -> Option<SiteId> {
    bucket.replication.as_ref().map(|replication| replication.home)
}

/// The buckets that this site shares with another, with their names.
fn shared_with(site: SiteId, rows: &Overlay<'_>) -> Result<Vec<(String, BucketRecord)>, ExecuteError> {
    let mut found = Vec::new();
    for (bucket, _) in query::shared_with(rows, site)? {
        if let Some(name) = query::bucket_name(rows, bucket)?
            && let Some(record) = query::bucket(rows, &name)?
        {
            found.push((name, record));
        }
    }
    Ok(found)
}

/// Forgets what another site said that it has. Objects would else count as replicated that it has lost since.
fn forget_acknowledged(site: SiteId, rows: &Overlay<'_>) -> Result<(), ExecuteError> {
    rows.delete(keys::acknowledged(Scope::Directory, site));
    for (bucket, _) in query::shared_with(rows, site)? {
        crate::replicas::forget_peer(bucket, site, rows);
    }
    Ok(())
}

/// Notes that a site which was taken for lost has got how its users were managed meanwhile. It decides over them again.
pub(crate) fn note_returned(site: SiteId, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let mut lost = query::lost_sites(rows)?;
    if let Some(has_returned) = lost.get_mut(&site) {
        stewards::give_back(site, stamps, rows)?;
        *has_returned = true;
        rows.put(keys::LOST_SITES, &LostSites(lost));
    }
    Ok(())
}
