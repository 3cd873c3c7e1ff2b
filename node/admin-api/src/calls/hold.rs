//! Calls about the hold on deletions.

use http::Method;

use crate::call::{Call, Declaration, Role};
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<GetHold>(), Declaration::of::<StartHold>(), Declaration::of::<EndHold>()];

object! {
    /// Returns the hold on deletions.
    #[serde(deny_unknown_fields)]
    pub struct GetHold {}
}

object! {
    /// Starts a hold on deletions, or extends the present one to all data that the site has now. Use it after the
    /// disks of the whole site were restored from snapshots.
    #[serde(deny_unknown_fields)]
    pub struct StartHold {}
}

object! {
    /// Ends the hold on deletions. Background jobs then delete expired trash and versions, and the shards and blobs
    /// that the metadata does not know. The call fails while a rebuilt site is searching its drives.
    #[serde(deny_unknown_fields)]
    pub struct EndHold {
        /// The `since_ms` of the hold that the operator has reviewed. The call fails if the hold was extended since.
        pub since_ms: u64,
    }
}

object! {
    /// Whether deletions are on hold.
    pub struct HoldState {
        /// The hold; `null` if there is none.
        pub hold: Option<Hold>,
    }
}

object! {
    /// A hold on deletions: no background job deletes shards, blobs, trash or expired versions from before it.
    pub struct Hold {
        /// When its latest cause occurred, in milliseconds since 1970.
        pub since_ms: u64,
        /// Why the site's metadata may be outdated.
        pub causes: Vec<HoldCause>,
        /// Whether a rebuilt site is still searching its drives and back ends. The hold cannot be ended before.
        pub searching: bool,
    }
}

object! {
    /// One cause of a hold.
    pub struct HoldCause {
        /// The event that has started or extended the hold.
        pub event: HoldEvent,
        /// The name of the back end; `null` if the event concerns none.
        pub backend: Option<String>,
    }
}

choice! {
    /// What has started a hold.
    pub enum HoldEvent {
        /// The site was rebuilt from a copy of its metadata.
        Rebuild = "rebuild",
        /// A linked site has revealed that this site was rolled back.
        Rollback = "rollback",
        /// An operator has claimed a back end.
        Claim = "claim",
        /// Another copy of the site has advanced the marker of a back end.
        StaleCopy = "stale-copy",
        /// An operator has started the hold.
        Operator = "operator",
    }
}

impl Hold {
    pub fn example() -> Self {
        let cause = |event, backend: Option<&str>| HoldCause { event, backend: backend.map(str::to_owned) };
        let causes = vec![cause(HoldEvent::Rebuild, None), cause(HoldEvent::Claim, Some("archive"))];
        Self { since_ms: 1_798_120_800_000, causes, searching: false }
    }
}

impl Call for GetHold {
    type Answer = HoldState;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, HoldState) {
        (Self {}, HoldState { hold: Some(Hold::example()) })
    }
}

impl Call for StartHold {
    type Answer = HoldState;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, HoldState) {
        let causes = vec![HoldCause { event: HoldEvent::Operator, backend: None }];
        (Self {}, HoldState { hold: Some(Hold { causes, ..Hold::example() }) })
    }
}

impl Call for EndHold {
    type Answer = HoldState;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, HoldState) {
        (Self { since_ms: Hold::example().since_ms }, HoldState { hold: None })
    }
}
