//! Remembers in memory what the computers have last done at this node's sync endpoint.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use mucura_identity::Principal;
use mucura_types::Timestamp;

/// Beyond this number, all contacts are forgotten.
const CONTACTS_MAX: usize = 100_000;
/// The activity of a computer is stored at most once in this time, and so is each kind of refusal.
const WRITE_INTERVAL_MS: u64 = 60_000;
/// A run that finds this many unfinished folders counts all folders as unfinished.
const UNFINISHED_MAX: usize = 32;

/// The last run of a desktop client that has begun at this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyncRun {
    pub begun: Timestamp,
    /// The last transfer of the runs before it. The computer has no file that has arrived later.
    pub known_through: Option<Timestamp>,
}

#[derive(Default)]
struct Contact {
    last: Timestamp,
    last_transfer: Option<Timestamp>,
    run: Option<SyncRun>,
    /// Times cannot show this, because a run can begin in the millisecond of the last transfer before it.
    has_run_transferred: bool,
    /// The last run before `run` that has made a transfer. If that run found unfinished folders, it has the
    /// `known_through` of the run that left them.
    previous_run: Option<SyncRun>,
    /// The paths of the deepest folders that `run` has listed although they have not changed since `previous_run`.
    unfinished: Vec<String>,
    stored: Option<Timestamp>,
    /// When a refusal was last stored, for other requests and for uploads.
    refusals: [Timestamp; 2],
}

#[derive(Default)]
struct State {
    contacts: HashMap<String, Contact>,
    unstored: BTreeMap<String, Arc<Principal>>,
}

/// The contacts by access key.
#[derive(Default)]
pub struct Contacts(Mutex<State>);

/// A computer whose activity is to be stored, with its last transfer.
pub(crate) type Activity = (Arc<Principal>, Option<Timestamp>);

fn is_unfinished(unfinished: &[String], folder: &str) -> bool {
    unfinished.len() >= UNFINISHED_MAX || unfinished.iter().any(|other| other.starts_with(folder))
}

impl Contact {
    fn note_transfer(&mut self, now: Timestamp) {
        self.last_transfer = self.last_transfer.max(Some(now));
        self.has_run_transferred = true;
    }
}

impl State {
    fn touch(&mut self, access_key: &str, now: Timestamp) -> &mut Contact {
        if self.contacts.len() >= CONTACTS_MAX {
            *self = Self::default();
        }
        let contact = self.contacts.entry(access_key.to_owned()).or_default();
        contact.last = contact.last.max(now);
        contact
    }
}

impl Contacts {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn note_poll(&self, access_key: &str, now: Timestamp) {
        self.lock().touch(access_key, now);
    }

    /// Notes a request that is not a poll. `is_transfer` if a desktop client may have got files by it.
    pub fn note_request(&self, caller: &Arc<Principal>, now: Timestamp, is_transfer: bool) {
        let (Some(access_key), mut state) = (caller.parent_key(), self.lock()) else { return };
        let contact = state.touch(access_key, now);
        if is_transfer {
            contact.note_transfer(now);
        }
        if (is_transfer || contact.stored.is_none()) && !state.unstored.contains_key(access_key) {
            state.unstored.insert(access_key.to_owned(), caller.clone());
        }
    }

    /// `stored_transfer` is the last transfer that any node has stored.
    pub fn begin_run(&self, access_key: &str, now: Timestamp, stored_transfer: Option<Timestamp>) {
        let mut state = self.lock();
        let contact = state.touch(access_key, now);
        if let Some(run) = contact.run.filter(|_| contact.has_run_transferred) {
            let interrupted = contact.previous_run.filter(|_| !contact.unfinished.is_empty());
            contact.previous_run = Some(SyncRun { begun: run.begun, ..interrupted.unwrap_or(run) });
        }
        (contact.unfinished, contact.has_run_transferred) = (Vec::new(), false);
        contact.run = Some(SyncRun { begun: now, known_through: contact.last_transfer.max(stored_transfer) });
    }

    /// Notes that the current run has listed a subfolder. The client skips each unchanged folder that it has
    /// synchronised completely, so listing one shows that an earlier run has not finished it.
    pub fn note_listing(&self, access_key: &str, folder: String, changed: Timestamp) {
        let mut state = self.lock();
        let Some(Contact { previous_run: Some(previous), unfinished, .. }) =
            state.contacts.get_mut(access_key)
        else {
            return;
        };
        // Equal times leave the order open. Counting the folder as unfinished then only spares more files.
        if changed <= previous.begun && !is_unfinished(unfinished, &folder) {
            unfinished.retain(|other| !folder.starts_with(other));
            unfinished.push(folder);
        }
    }

    /// The earlier run that has not finished this folder or one below it, if the current run has shown that.
    pub fn interrupted_run(&self, access_key: &str, folder: &str) -> Option<SyncRun> {
        let state = self.lock();
        let contact = state.contacts.get(access_key)?;
        contact.previous_run.filter(|_| is_unfinished(&contact.unfinished, folder))
    }

    /// The current run; `None` if another node has served the computer since its last run here.
    pub fn run(&self, access_key: &str, stored_transfer: Option<Timestamp>) -> Option<SyncRun> {
        let state = self.lock();
        let contact = state.contacts.get(access_key)?;
        contact.run.filter(|run| stored_transfer <= contact.last_transfer.max(Some(run.begun)))
    }

    pub fn last(&self, access_key: &str) -> Option<Timestamp> {
        self.lock().contacts.get(access_key).map(|contact| contact.last)
    }

    /// Notes a refusal, and returns whether it is to be stored.
    pub fn note_refusal(&self, access_key: &str, now: Timestamp, is_upload: bool) -> bool {
        let mut state = self.lock();
        let [of_other, of_upload] = &mut state.touch(access_key, now).refusals;
        let last = if is_upload { of_upload } else { of_other };
        let is_due = now.since_ms(*last) >= WRITE_INTERVAL_MS;
        if is_due {
            *last = now;
        }
        is_due
    }

    /// Takes up to `max` computers whose activity is due to be stored.
    pub(crate) fn take_unstored(&self, now: Timestamp, max: usize) -> Vec<Activity> {
        let State { contacts, unstored } = &mut *self.lock();
        let is_due =
            |contact: &Contact| contact.stored.is_none_or(|at| now.since_ms(at) >= WRITE_INTERVAL_MS);
        let due =
            Vec::from_iter(unstored.extract_if(.., |key, _| contacts.get(key).is_some_and(is_due)).take(max));
        let take = |(access_key, caller)| {
            let contact = contacts.get_mut(&access_key)?;
            contact.stored = Some(now);
            Some((caller, contact.last_transfer))
        };
        due.into_iter().filter_map(take).collect()
    }

    /// Takes back activity that could not be stored.
    pub(crate) fn put_back(&self, activity: &[Activity]) {
        let mut state = self.lock();
        for (caller, _) in activity {
            state.unstored.extend(caller.parent_key().map(|key| (key.to_owned(), caller.clone())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A folder changes between a complete run and one that lists it. A run without transfers follows, and then one that
    /// lists the folder again.
    #[test]
    fn an_unfinished_folder_is_recognised_whichever_later_steps_share_a_millisecond() {
        for ticks in 0..1_u64 << 6 {
            let time = |step: u32| Timestamp(100 + u64::from((ticks % (1 << step)).count_ones()));
            let contacts = Contacts::default();
            let transfer = |now| contacts.lock().touch("key", now).note_transfer(now);
            let list = |now| {
                contacts.note_listing("key", "bucket/folder/".to_owned(), time(0));
                transfer(now);
            };
            contacts.begin_run("key", Timestamp(1), None);
            transfer(Timestamp(2));
            contacts.begin_run("key", time(1), None);
            list(time(2));
            contacts.begin_run("key", time(3), None);
            contacts.begin_run("key", time(4), None);
            list(time(5));

            let interrupted = contacts.interrupted_run("key", "bucket/folder/");
            assert_eq!(interrupted.map(|run| run.known_through), Some(Some(Timestamp(2))), "{ticks:06b}");
        }
    }
}
