//! Commands about the links with other sites, and about recovery after a site was lost or rolled back.

use mucura_types::{SiteId, Timestamp};
use serde::{Deserialize, Serialize};

use super::DirectoryRange;
use super::declaration::commands;
use crate::decide::{exchange, peer, recovery};
use crate::record::{Exchanged, PeerRecord, SentItem};
use crate::reply_type::Completion;

commands! {
    pub enum PeerCommand {
        InviteSite {
            number: 40, since: 1, reply: (),
            decide: |c, cx| peer::invite(c.invitation, c.until, cx.stamps, cx.rows),
        }
        LinkPeer {
            number: 41, since: 1, reply: (),
            decide: |c, cx| peer::link((c.site, &c.peer), c.invitation, c.managed_this, cx.stamps, cx.rows),
        }
        ClosePeer {
            number: 47, since: 1, reply: (),
            decide: |c, cx| peer::close(c.site, c.end, cx.stamps, cx.rows),
        }
        NotePeer {
            number: 48, since: 1, reply: (),
            decide: |c, cx| peer::note(c.site, &c.peer, cx.rows),
        }
        TakeOver {
            number: 49, since: 1, reply: Completion,
            decide: |c, cx| peer::take_over(c.site, cx.stamps, cx.rows),
        }
        NoteInStep {
            number: 50, since: 1, reply: (),
            decide: |c, cx| exchange::note_in_step(c.site, c.given, c.was_away, cx.stamps, cx.rows),
        }
        NoteSetBack {
            number: 53, since: 1, reply: (),
            decide: |c, cx| recovery::note_set_back(c.seen, cx.stamps, cx.rows),
        }
        TakeBack {
            number: 54, since: 1, reply: (),
            content_since: |c| SentItem::since_of_all(&c.items),
            decide: |c, cx| recovery::take_back(c, cx.stamps, cx.rows),
        }
        EndRecovery {
            number: 56, since: 1, reply: (),
            decide: |_, cx| recovery::end(cx.stamps, cx.rows),
        }
        NoteReturned {
            number: 55, since: 1, reply: (),
            decide: |c, cx| peer::note_returned(c.site, cx.stamps, cx.rows),
        }
    }
}

/// Lets another site link itself to this one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InviteSite {
    /// The BLAKE3 of the secret that the invitation holds.
    pub invitation: [u8; 32],
    pub until: Timestamp,
}

/// Links another site with this one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkPeer {
    pub site: SiteId,
    pub peer: PeerRecord,
    /// The invitation that the other site used, which is over with this. None: this site was invited.
    pub invitation: Option<[u8; 32]>,
    /// Whether the other site took this one for lost, and has managed its users since.
    pub managed_this: bool,
}

/// Ends the link with another site. Its users and access keys are removed here, and its buckets are detached.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClosePeer {
    pub site: SiteId,
    pub end: LinkEnd,
}

/// Notes what has changed of a site that is linked with this one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NotePeer {
    pub site: SiteId,
    pub peer: PeerRecord,
}

/// Makes this site the home of all buckets that both sites have and whose home is the other one. Answers
/// [`Completion::More`] while some are left.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakeOver {
    pub site: SiteId,
}

/// Notes that this site and another have all changes of each other.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteInStep {
    pub site: SiteId,
    /// What the other site has taken of this one so far.
    pub given: Exchanged,
    /// Whether the other site may not have answered for a while before.
    pub was_away: bool,
}

/// Notes that this site was set back to an old state: a peer has seen a change of it that it does not know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteSetBack {
    pub seen: u64,
}

/// Takes over what another site knows of this one's users, access keys and buckets.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakeBack {
    pub from: SiteId,
    /// The last change of this site's directory that the other one has taken.
    pub through: u64,
    /// All items in the range.
    pub items: Vec<SentItem>,
    pub range: DirectoryRange,
}

/// Goes on with what this site has, though it could not get back all that it has lost.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EndRecovery;

/// Notes that a site which was taken for lost has got how its users were managed meanwhile.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteReturned {
    pub site: SiteId,
}

/// How the link with another site ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkEnd {
    /// Only if the sites have no buckets in common.
    InOrder,
    /// Copies of the other site's buckets are detached. At format version 1 they are removed.
    Forced,
    /// The other site will never come back. Its users stay, and this site decides over them from now on.
    Lost,
}
