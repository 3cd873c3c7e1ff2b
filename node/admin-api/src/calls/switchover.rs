//! The calls that move all buckets and accounts to another site, and back.

use std::time::Duration;

use http::Method;

use crate::call::{Call, Declaration, Role, call};
use crate::description::object;

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<PlanSwitchover>(), Declaration::of::<SwitchOver>()];

object! {
    /// Shows what a switchover or a failback would move.
    #[serde(deny_unknown_fields)]
    pub struct PlanSwitchover {
        /// The name or number of the other site. A failback needs it only if several sites have something to get back.
        pub to: Option<String>,
        /// Whether to move only what a switchover or a takeover has brought from that site; `false` by default.
        #[serde(default)]
        pub failback: bool,
    }
}

object! {
    /// What a switchover or a failback moves.
    pub struct SwitchoverPlan {
        /// The name of the other site.
        pub to: String,
        /// The buckets whose home site it becomes.
        pub buckets: Vec<String>,
        /// The buckets that it has no replica of. They cannot be read there while this site is down.
        pub unreplicated: Vec<String>,
        /// The buckets of which it keeps only the marked folders. Their other files cannot be read while this site is down.
        #[serde(default)]
        pub partly_kept: Vec<String>,
        /// The names of the sites whose users and groups it will manage.
        pub accounts: Vec<String>,
        /// The names of the sites whose users and groups stay here, because one of the two sites is below format version 15,
        /// or the other site is not linked with them.
        pub immovable_accounts: Vec<String>,
    }
}

call!(PlanSwitchover => SwitchoverPlan, POST, Operator, {
    let plan = SwitchoverPlan {
        to: "beijing".to_owned(),
        buckets: vec!["runs".to_owned(), "user-alice".to_owned()],
        unreplicated: vec!["user-bob".to_owned()],
        partly_kept: vec!["user-alice".to_owned()],
        accounts: vec!["lyon".to_owned()],
        immovable_accounts: Vec::new(),
    };
    (Self { to: Some("beijing".to_owned()), failback: false }, plan)
});

object! {
    /// Moves up to 500 buckets to another site. Repeat the call with `place` until that is `null`: the last call moves the
    /// accounts, and succeeds only when the other site has confirmed everything.
    #[serde(deny_unknown_fields)]
    pub struct SwitchOver {
        /// The name or number of the other site.
        pub to: String,
        /// Whether to move only what a switchover or a takeover has brought from that site; `false` by default.
        #[serde(default)]
        pub failback: bool,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// The result of one call of a switchover or a failback.
    pub struct SwitchedOver {
        /// The buckets that have moved.
        pub moved: Vec<String>,
        /// The buckets that stay for now, because their changes did not reach all their sites within 20 seconds.
        pub delayed: Vec<String>,
        /// The different errors that have delayed them.
        pub causes: Vec<String>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

impl Call for SwitchOver {
    type Answer = SwitchedOver;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;
    /// The other site may take a minute to merge the accounts.
    const PATIENCE: Duration = Duration::from_secs(120);

    fn example() -> (Self, SwitchedOver) {
        let done = SwitchedOver {
            moved: vec!["runs".to_owned()],
            delayed: Vec::new(),
            causes: Vec::new(),
            place: Some("runs".to_owned()),
        };
        (Self { to: "beijing".to_owned(), failback: false, place: None }, done)
    }
}
