//! Bugs that are planted on purpose, to test the simulation and the drills: if these did not find them, they would
//! not find real ones either.
//!
//! They are compiled in only with the feature `planted-bugs`, with which no release of `mucura` can be built.
//! Even then none has an effect until [`plant`] chooses it.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum PlantedBug {
    /// Log entries are acknowledged before they are synced.
    LogAckBeforeSync = 1,
    /// A shard is acknowledged and never synced.
    ShardAckBeforeSync,
    /// A node votes in a Raft election before the vote is synced.
    VoteNotSynced,
    /// The log is purged up to entries that no snapshot holds.
    LogPurgedAhead,
    /// A follower reads without asking the leader up to which log entry it must have applied.
    StaleRead,
    /// The bytes of shards are not compared with their hashes.
    UncheckedCells,
    /// A conditional write does not notice that the object has changed meanwhile.
    LostUpdate,
    /// A command that is sent again is carried out twice.
    ForgottenResult,
    /// The record of a chunk does not name the shards that were written to other drives than planned.
    UnrecordedHandOff,
    /// Shards of a write that is still running are deleted as garbage.
    CollectedInFlight,
    /// A snapshot lacks the rows that changed while it was taken.
    SnapshotMissesWrites,
    /// Repair replaces a correct shard by a wrong one whose hashes match.
    BadRepair,
    /// Every node takes its own clock for right, whatever those of the others say.
    ClockNotCompared,
    /// A site forgets that a version of another one was removed if the version comes only later.
    EarlyRemovalForgotten,
    /// The position in the changes of another site moves on though the changes were refused.
    PositionWithoutRows,
    /// What another site does not have counts as removed there, also if it is new here.
    AbsenceTakenForRemoval,
    /// A write replaces only the newest of several versions that had not seen each other.
    ConflictNotReplaced,
    /// A deletion at another site removes also older versions, which that site had not seen.
    UnseenRemoved,
    /// A new version has the time of its site's clock, also if that is before the version that it replaces.
    OrderedByClock,
    /// A delete marker has the time of the deletion, and so hides what its maker had not seen.
    MarkerAtOwnTime,
    /// Every site carries out writes with conditions, and not the home of the bucket alone.
    DecidedAnywhere,
    /// A site says that it has all bytes as soon as it has the metadata.
    WholeWithoutBytes,
    /// A legal hold gives a version no new name, so that a deletion reaches it whose maker had not seen the hold.
    HoldOverlooked,
    /// A site stores and serves the bytes that another site sends, without comparing them with their MD5.
    PeerBytesUnchecked,
    /// A session token does not inherit the scope of the access key that it was issued for.
    TokenWithoutScope,
    /// A site applies the revocations that it made itself, and ignores those of other sites.
    PeerRevocationIgnored,
    /// The usage counters keep a noncurrent version that was deleted, or that became current again.
    OldVersionStaysCounted,
    /// A quota is compared with the total before a write, so the last write passes it.
    QuotaCheckedBeforeWrite,
    /// The bytes of a removed version are freed without a grace period.
    RemovedBytesFreedAtOnce,
    /// The leader and any one other node confirm a read, even if they are not a majority of the voters.
    ReadIndexWithoutMajority,
    /// The scrub of a back end deletes the blobs of a move that is still running.
    BlobsSweptInFlight,
    /// A move does not notice that its back end was unmounted during the upload.
    MarkerNotReadAgain,
    /// A drive of another pool stands in for one that is down.
    HandOffLeavesPool,
    /// A version that a rebuilt site finds becomes current, whatever was written to its key later.
    FoundVersionOnTop,
    /// A rebuilt site recovers versions that another site has received and removed.
    PeerRemovalReverted,
    /// A rebuilt site forgets the deletions that clients make while it searches.
    DeletionDuringSearchForgotten,
    /// The trash is emptied during a hold.
    TrashNotHeld,
    /// A stale copy of a site does not notice that the live site has advanced a back end's marker.
    StaleMarkerAccepted,
    /// A link keeps working after its maker has lost the role that making it needed.
    LinkOutlivesRole,
    /// Only the front end checks whether the deletion of a bucket would discard a protected trash.
    TrashCheckedBeforeDeletion,
    /// The ceiling of the trash also rejects restores.
    CeilingRefusesRestore,
    /// A trash above its ceiling drops its oldest versions first, whatever they are.
    OldestTrashDroppedFirst,
    /// A rename also puts its source into the trash, so two records own one body.
    RenamedSourceTrashed,
    /// The body that a rename from another site takes over stays in the trash too.
    ClaimedBodyStaysInTrash,
    /// The changes of another site do not update the folder records.
    ReplicationSkipsFolders,
    /// A received share is in force before the site has the changes on which it rests.
    ShareDoesNotWait,
    /// A share stays at a path that another site has renamed or deleted.
    ShareIgnoresDepartures,
    /// A share opens whatever arrives under its path.
    ShareIncludesForeignFiles,
    /// Versions reach a site before the anchors and departures that came first.
    SharePathsNotSentAhead,
    /// Of two concurrent places of a share, one wins.
    ShareIgnoresRivals,
    /// A share opens all old versions under its path.
    ShareOpensAllHistory,
    /// A foreign file becomes part of a waiting share when it is renamed or touched.
    ShareSkipsSourceCheck,
    /// A file that was concurrently renamed into a shared folder counts as uploaded there.
    ShareTakesRenameForUpload,
    /// A concurrent upload counts as shared although its writer did not know the folder.
    ShareIgnoresBirth,
    /// A site confirms that it has a version although it is not the keeper.
    AnySiteConfirms,
    /// A copy is dropped on the answer of a keeper that has been replaced since.
    KeeperEpochIgnored,
    /// The keeper confirms a renamed version because it has the data under the old name.
    ConfirmedByBody,
    /// The keeper confirms a version whose lock it has not seen.
    ConfirmedWithoutDots,
    /// The keeper confirms a version whose shards it has lost.
    ConfirmedByRecord,
    /// A site renames a version whose data it does not have.
    FarVersionRenamed,
    /// The versions whose data only a lost keeper has are removed without an operator.
    LostKeepersFilesRemoved,
    /// The trash frees a deleted version that another site may have locked.
    RemovalNotWatched,
}

impl PlantedBug {
    pub const ALL: [Self; 62] = [
        Self::LogAckBeforeSync,
        Self::ShardAckBeforeSync,
        Self::VoteNotSynced,
        Self::LogPurgedAhead,
        Self::StaleRead,
        Self::UncheckedCells,
        Self::LostUpdate,
        Self::ForgottenResult,
        Self::UnrecordedHandOff,
        Self::CollectedInFlight,
        Self::SnapshotMissesWrites,
        Self::BadRepair,
        Self::ClockNotCompared,
        Self::EarlyRemovalForgotten,
        Self::PositionWithoutRows,
        Self::AbsenceTakenForRemoval,
        Self::ConflictNotReplaced,
        Self::UnseenRemoved,
        Self::OrderedByClock,
        Self::MarkerAtOwnTime,
        Self::DecidedAnywhere,
        Self::WholeWithoutBytes,
        Self::HoldOverlooked,
        Self::PeerBytesUnchecked,
        Self::TokenWithoutScope,
        Self::PeerRevocationIgnored,
        Self::OldVersionStaysCounted,
        Self::QuotaCheckedBeforeWrite,
        Self::RemovedBytesFreedAtOnce,
        Self::ReadIndexWithoutMajority,
        Self::BlobsSweptInFlight,
        Self::MarkerNotReadAgain,
        Self::HandOffLeavesPool,
        Self::FoundVersionOnTop,
        Self::PeerRemovalReverted,
        Self::DeletionDuringSearchForgotten,
        Self::TrashNotHeld,
        Self::StaleMarkerAccepted,
        Self::LinkOutlivesRole,
        Self::TrashCheckedBeforeDeletion,
        Self::CeilingRefusesRestore,
        Self::OldestTrashDroppedFirst,
        Self::RenamedSourceTrashed,
        Self::ClaimedBodyStaysInTrash,
        Self::ReplicationSkipsFolders,
        Self::ShareDoesNotWait,
        Self::ShareIgnoresDepartures,
        Self::ShareIncludesForeignFiles,
        Self::SharePathsNotSentAhead,
        Self::ShareIgnoresRivals,
        Self::ShareOpensAllHistory,
        Self::ShareSkipsSourceCheck,
        Self::ShareTakesRenameForUpload,
        Self::ShareIgnoresBirth,
        Self::AnySiteConfirms,
        Self::KeeperEpochIgnored,
        Self::ConfirmedByBody,
        Self::ConfirmedWithoutDots,
        Self::ConfirmedByRecord,
        Self::FarVersionRenamed,
        Self::LostKeepersFilesRemoved,
        Self::RemovalNotWatched,
    ];

    /// The weaker rules for dropping a copy, which the model of three sites in `mucura-metadata` catches.
    pub const FOR_DROPS: [Self; 8] = [
        Self::AnySiteConfirms,
        Self::KeeperEpochIgnored,
        Self::ConfirmedByBody,
        Self::ConfirmedWithoutDots,
        Self::ConfirmedByRecord,
        Self::FarVersionRenamed,
        Self::LostKeepersFilesRemoved,
        Self::RemovalNotWatched,
    ];

    /// The weaker rules for shares, which the model of three sites in `mucura-identity` catches.
    pub const FOR_SHARES: [Self; 9] = [
        Self::ShareDoesNotWait,
        Self::ShareIgnoresDepartures,
        Self::ShareIncludesForeignFiles,
        Self::SharePathsNotSentAhead,
        Self::ShareIgnoresRivals,
        Self::ShareOpensAllHistory,
        Self::ShareSkipsSourceCheck,
        Self::ShareTakesRenameForUpload,
        Self::ShareIgnoresBirth,
    ];

    /// Those that need a rebuild, a stale copy of a site, or renames between sites.
    pub const OF_RECOVERY: [Self; 7] = [
        Self::FoundVersionOnTop,
        Self::PeerRemovalReverted,
        Self::DeletionDuringSearchForgotten,
        Self::TrashNotHeld,
        Self::StaleMarkerAccepted,
        Self::ClaimedBodyStaysInTrash,
        Self::ReplicationSkipsFolders,
    ];

    /// Those that the model test of `mucura-identity` catches, as the clients of the simulation have no credentials.
    pub const FOR_CREDENTIALS: [Self; 2] = [Self::TokenWithoutScope, Self::PeerRevocationIgnored];

    /// Those that only a drill of `mucura-chaos` catches, as the simulation lacks the fault that shows them.
    pub const FOR_DRILLS: [Self; 1] = [Self::PeerBytesUnchecked];

    /// Those that need pools or back ends.
    pub const OF_MOVES: [Self; 3] =
        [Self::BlobsSweptInFlight, Self::MarkerNotReadAgain, Self::HandOffLeavesPool];

    /// Those that only clients of linked sites can meet.
    pub const BETWEEN_SITES: [Self; 10] = [
        Self::EarlyRemovalForgotten,
        Self::PositionWithoutRows,
        Self::AbsenceTakenForRemoval,
        Self::ConflictNotReplaced,
        Self::UnseenRemoved,
        Self::OrderedByClock,
        Self::MarkerAtOwnTime,
        Self::DecidedAnywhere,
        Self::WholeWithoutBytes,
        Self::HoldOverlooked,
    ];
}

/// Whether this program was built with the feature `planted-bugs`.
pub const CAN_HAVE_PLANTED_BUGS: bool = cfg!(feature = "planted-bugs");

#[cfg(feature = "planted-bugs")]
static CHOSEN: std::sync::atomic::AtomicU8 = std::sync::atomic::AtomicU8::new(0);

/// Chooses the bug that this process has from now on.
#[cfg(feature = "planted-bugs")]
pub fn plant(bug: PlantedBug) {
    CHOSEN.store(bug as u8, std::sync::atomic::Ordering::SeqCst);
}

/// Whether this process has the bug. Without the feature this is the constant `false`, so the compiler
/// removes the bug.
#[inline]
pub fn is_planted(bug: PlantedBug) -> bool {
    #[cfg(feature = "planted-bugs")]
    return CHOSEN.load(std::sync::atomic::Ordering::Relaxed) == bug as u8;
    #[cfg(not(feature = "planted-bugs"))]
    {
        let _: PlantedBug = bug;
        false
    }
}
