//! The messages between nodes, in postcard after a format byte and the group
//! (`docs/formats/consensus.md`).

use bytes::Bytes;
use mucura_metadata::{Envelope, Outcome};
use mucura_types::GroupId;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest};
use openraft::raft::{TransferLeaderResponse, VoteRequest, VoteResponse};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::encoding::{self, Malformed, WireLogId, WireSnapshotMeta, WireVote};
use crate::raft_types::{LogId, Types, Vote};
use crate::rollback::Ballot;

/// The methods of the metadata log. Their numbers are part of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    Append = 1,
    Vote = 2,
    PreVote = 3,
    TransferLeader = 4,
    Snapshot = 5,
    Propose = 6,
    ReadIndex = 7,
    ChangeMembers = 8,
    Clock = 9,
    Position = 10,
    ReadIndexWithVote = 11,
    CurrentVote = 12,
}

impl Method {
    pub(crate) fn number(self) -> u16 {
        self as u16
    }

    pub(crate) fn of(number: u16) -> Option<Self> {
        use Method::{
            Append, ChangeMembers, Clock, CurrentVote, Position, PreVote, Propose, ReadIndex,
            ReadIndexWithVote, Snapshot, TransferLeader, Vote,
        };
        [
            Append,
            Vote,
            PreVote,
            TransferLeader,
            Snapshot,
            Propose,
            ReadIndex,
            ChangeMembers,
            Clock,
            Position,
            ReadIndexWithVote,
            CurrentVote,
        ]
        .into_iter()
        .find(|method| method.number() == number)
    }
}

pub(crate) fn encode_call<T: Serialize>(group: GroupId, body: &T) -> Bytes {
    encoding::encode(&(group, body))
}

/// Decodes a call. One for another group is an error.
pub(crate) fn decode_call<T: DeserializeOwned>(group: GroupId, bytes: &[u8]) -> Result<T, Malformed> {
    let (to, body): (GroupId, T) = encoding::decode("call", bytes)?;
    if to == group {
        Ok(body)
    } else {
        Err(Malformed { what: "call", detail: format!("it is for group {to}, this is group {group}") })
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Append {
    vote: WireVote,
    previous: Option<WireLogId>,
    /// Encoded as in the log.
    entries: Vec<Bytes>,
    commit: Option<WireLogId>,
}

impl From<&AppendEntriesRequest<Types>> for Append {
    fn from(request: &AppendEntriesRequest<Types>) -> Self {
        Self {
            vote: (&request.vote).into(),
            previous: request.prev_log_id.as_ref().map(WireLogId::from),
            entries: request.entries.iter().map(encoding::encode_entry).collect(),
            commit: request.leader_commit.as_ref().map(WireLogId::from),
        }
    }
}

impl TryFrom<Append> for AppendEntriesRequest<Types> {
    type Error = Malformed;

    fn try_from(append: Append) -> Result<Self, Malformed> {
        Ok(Self {
            vote: append.vote.into(),
            prev_log_id: append.previous.map(LogId::from),
            entries: append.entries.iter().map(encoding::decode_entry).collect::<Result<_, _>>()?,
            leader_commit: append.commit.map(LogId::from),
        })
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum AppendReply {
    Success,
    Partial(Option<WireLogId>),
    Conflict,
    HigherVote(WireVote),
}

impl From<AppendResult<Types>> for AppendReply {
    /// A node always accepts a whole request, so it never replies with `Partial`.
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote((&vote).into()),
        }
    }
}

impl AppendReply {
    /// Adds the log ids that the reply leaves out. Returns `None` if it cannot be a reply to `request`.
    pub(crate) fn into_result(self, request: &AppendEntriesRequest<Types>) -> Option<AppendResult<Types>> {
        let previous = request.prev_log_id;
        let last = request.entries.last().map(|entry| entry.log_id).or(previous);
        match self {
            Self::Success => Some(Ok(last)),
            Self::Partial(id) => {
                Some(id.map(LogId::from)).filter(|id| (previous..=last).contains(id)).map(Ok)
            }
            Self::Conflict => previous.map(|log_id| Err(AppendError::Conflict { log_id, hint: None })),
            Self::HigherVote(vote) => Some(Err(AppendError::HigherVote(vote.into()))),
        }
    }
}

/// A request for a vote or a pre-vote.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RequestVote {
    vote: WireVote,
    last: Option<WireLogId>,
    transfer: bool,
}

impl From<&VoteRequest<Types>> for RequestVote {
    fn from(request: &VoteRequest<Types>) -> Self {
        Self {
            vote: (&request.vote).into(),
            last: request.last_log_id.as_ref().map(WireLogId::from),
            transfer: request.leadership_transfer_from.is_some(),
        }
    }
}

impl RequestVote {
    /// The message does not name the leader that transfers its leadership. It is the leader of the term before the
    /// candidate's, so the transfer overrides a voter's lease only while the voter's `own_vote` is of that term.
    pub(crate) fn into_request(self, own_vote: Vote) -> VoteRequest<Types> {
        let mut request = VoteRequest::<Types>::new(self.vote.into(), self.last.map(LogId::from));
        let is_next_term = own_vote.leader_id.term.checked_add(1) == Some(request.vote.leader_id.term);
        request.leadership_transfer_from = (self.transfer && is_next_term).then_some(own_vote);
        request
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct VoteReply {
    vote: WireVote,
    granted: bool,
    last: Option<WireLogId>,
}

impl From<&VoteResponse<Types>> for VoteReply {
    fn from(response: &VoteResponse<Types>) -> Self {
        Self {
            vote: (&response.vote).into(),
            granted: response.vote_granted,
            last: response.last_log_id.as_ref().map(WireLogId::from),
        }
    }
}

impl From<VoteReply> for VoteResponse<Types> {
    fn from(reply: VoteReply) -> Self {
        Self::new(Vote::from(reply.vote), reply.last.map(LogId::from), reply.granted)
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Transfer {
    from: WireVote,
    to: u64,
    last: Option<WireLogId>,
}

impl From<&TransferLeaderRequest<Types>> for Transfer {
    fn from(request: &TransferLeaderRequest<Types>) -> Self {
        Self {
            from: request.from_leader().into(),
            to: *request.to_node_id(),
            last: request.last_log_id().map(WireLogId::from),
        }
    }
}

impl From<Transfer> for TransferLeaderRequest<Types> {
    fn from(transfer: Transfer) -> Self {
        Self::new(transfer.from.into(), transfer.to, transfer.last.map(LogId::from))
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum TransferReply {
    Accepted,
    VoteChanged { expected: WireVote, actual: WireVote },
    LogNotFlushed { expected: Option<WireLogId>, actual: Option<WireLogId> },
}

impl From<TransferLeaderResponse<Types>> for TransferReply {
    fn from(response: TransferLeaderResponse<Types>) -> Self {
        use openraft::raft::TransferLeaderError::{LogNotFlushed, VoteChanged};
        match response {
            Ok(()) => Self::Accepted,
            Err(VoteChanged { expected, actual }) => {
                Self::VoteChanged { expected: (&expected).into(), actual: (&actual).into() }
            }
            Err(LogNotFlushed { expected, actual }) => Self::LogNotFlushed {
                expected: expected.as_ref().map(WireLogId::from),
                actual: actual.as_ref().map(WireLogId::from),
            },
        }
    }
}

impl From<TransferReply> for TransferLeaderResponse<Types> {
    fn from(reply: TransferReply) -> Self {
        use openraft::raft::TransferLeaderError::{LogNotFlushed, VoteChanged};
        match reply {
            TransferReply::Accepted => Ok(()),
            TransferReply::VoteChanged { expected, actual } => {
                Err(VoteChanged { expected: expected.into(), actual: actual.into() })
            }
            TransferReply::LogNotFlushed { expected, actual } => {
                Err(LogNotFlushed { expected: expected.map(LogId::from), actual: actual.map(LogId::from) })
            }
        }
    }
}

/// One piece of a snapshot file.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SnapshotPiece {
    pub(crate) vote: WireVote,
    pub(crate) meta: WireSnapshotMeta,
    /// The length of the whole file.
    pub(crate) length: u64,
    pub(crate) offset: u64,
    pub(crate) bytes: Bytes,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum SnapshotReply {
    /// Send the piece at this offset next.
    Continue { offset: u64 },
    /// The snapshot is installed. `vote` is the newest vote that the node
    /// knows.
    Done { vote: WireVote },
    /// The whole file has arrived but is damaged.
    Damaged,
}

/// Commands to be proposed by the leader.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Propose {
    pub(crate) commands: Vec<Envelope>,
    /// How long the sender waits for the answer.
    pub(crate) timeout_ms: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ProposeReply {
    /// The commands were applied at this log index.
    Applied { index: u64, outcomes: Vec<Outcome> },
    /// The node is not the leader, or no longer. Whether the commands were
    /// proposed is unknown.
    NotLeader { hint: Option<u64> },
    /// The commands were not applied in time. Whether they will be is unknown.
    Timeout,
}

/// Asks the leader for the log index that a linearizable read must wait for.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReadIndex {
    /// How long the sender waits for the answer.
    pub(crate) timeout_ms: u32,
}

/// The same from a voter, with the vote that it held after the read began.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReadIndexWithVote {
    pub(crate) timeout_ms: u32,
    pub(crate) vote: Ballot,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ReadIndexReply {
    At { index: u64 },
    NotLeader { hint: Option<u64> },
    Timeout,
}

/// Asks the leader to add or remove a voter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChangeMembers {
    pub(crate) change: MemberChange,
    /// How long the sender waits for the answer.
    pub(crate) timeout_ms: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum MemberChange {
    AddVoter {
        node: u64,
        address: String,
    },
    /// Removes a voter or a learner.
    Remove {
        node: u64,
    },
    /// Ends a change that its leader did not end.
    Finish,
    AddLearner {
        node: u64,
        address: String,
    },
    /// Makes a voter a learner.
    TakeVote {
        node: u64,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ChangeMembersReply {
    Done,
    NotLeader { hint: Option<u64> },
    Refused { reason: String },
    Timeout,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft_types::{Entry, LeaderId};
    use crate::rollback::Position;

    #[test]
    fn a_reply_gets_the_log_ids_of_its_request() {
        let id = |index| LogId::new(LeaderId { term: 1, node_id: 1 }, index);
        let result = |reply: AppendReply, prev_log_id, indexes: &[u64]| {
            let entry = |index: &u64| Entry { log_id: id(*index), payload: openraft::EntryPayload::Blank };
            let (vote, entries) = (Vote::new_committed(1, 1), indexes.iter().map(entry).collect());
            reply.into_result(&AppendEntriesRequest { vote, prev_log_id, entries, leader_commit: None })
        };
        let partial = |index| AppendReply::Partial(Some((&id(index)).into()));
        assert_eq!(result(AppendReply::Success, Some(id(4)), &[5, 6]), Some(Ok(Some(id(6)))));
        assert_eq!(result(AppendReply::Success, Some(id(4)), &[]), Some(Ok(Some(id(4)))));
        assert_eq!(result(partial(5), Some(id(4)), &[5, 6]), Some(Ok(Some(id(5)))));
        assert_eq!(result(partial(7), Some(id(4)), &[5, 6]), None);
        let conflict = AppendError::Conflict { log_id: id(4), hint: None };
        assert_eq!(result(AppendReply::Conflict, Some(id(4)), &[5]), Some(Err(conflict)));
        assert_eq!(result(AppendReply::Conflict, None, &[0]), None);
    }

    #[test]
    fn a_transfer_overrides_only_the_lease_of_the_term_before_it() {
        let overrides = |transfer, own_term| {
            let (own, vote) = (Vote::new_committed(own_term, 1), (&Vote::new(6, 2)).into());
            RequestVote { vote, last: None, transfer }.into_request(own).leadership_transfer_from == Some(own)
        };
        assert!(overrides(true, 5));
        assert!(!overrides(false, 5) && !overrides(true, 4) && !overrides(true, 6));
    }

    #[test]
    fn the_messages_of_version_1_are_understood() {
        mucura_recorded::replay!("consensus", Postcard:
            Append, AppendReply, RequestVote, VoteReply, Transfer, TransferReply, SnapshotPiece, SnapshotReply,
            ReadIndex, ReadIndexReply, ChangeMembers, ChangeMembersReply, Propose, ProposeReply, Position,
        );
    }
}
