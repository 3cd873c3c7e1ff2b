//! The machines that ask a node to let them in, and those that the operator has admitted. A token alone lets nobody in: it
//! may have been seen by others.
//!
//! This is kept in memory. After a restart of the node, machines wait for the operator again.

use std::time::Duration;

use ring::digest::{SHA256, digest};
use tokio::time::Instant;

/// The most machines that wait, and the most that are admitted. Only holders of a token get onto the list.
const MACHINES_MAX: usize = 64;
/// How long a machine counts as waiting after it last asked. It asks every second.
const PATIENCE: Duration = Duration::from_secs(30);
/// How long an admitted machine may take to join.
const ADMITTED_FOR: Duration = Duration::from_secs(3600);

/// A machine that asks to be let in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applicant {
    pub name: String,
    /// Its mesh address, `HOST:PORT`.
    pub mesh: String,
    pub fingerprint: String,
}

#[derive(Debug, Default)]
pub(crate) struct Applicants {
    /// When each last asked.
    waiting: Vec<(Instant, Applicant)>,
    /// The fingerprints of admitted machines, and until when they may join.
    admitted: Vec<(Instant, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Admitted,
    /// The operator has to admit the machine first.
    Waits {
        /// Whether the machine has not asked before.
        is_new: bool,
    },
}

/// Why no machine was admitted.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdmitError {
    #[error("no machine with the name or fingerprint {0:?} is waiting to be admitted by this node")]
    NotWaiting(String),
    #[error("several machines called {name:?} are waiting: give the fingerprint instead, one of {}", fingerprints.join(", "))]
    Ambiguous { name: String, fingerprints: Vec<String> },
}

/// Identifies a machine by its request to certify its key, which it sends again unchanged each time.
pub(super) fn fingerprint(csr_pem: &str) -> String {
    hex::encode(&digest(&SHA256, csr_pem.as_bytes()).as_ref()[..16])
}

impl Applicants {
    /// Notes that a machine asks to be let in, and says whether it may.
    pub(super) fn ask(&mut self, applicant: Applicant) -> Verdict {
        let now = Instant::now();
        self.admitted.retain(|(until, _)| *until > now);
        if self.admitted.iter().any(|(_, admitted)| *admitted == applicant.fingerprint) {
            return Verdict::Admitted;
        }
        let before =
            self.waiting.iter().position(|(_, waiting)| waiting.fingerprint == applicant.fingerprint);
        if let Some(before) = before {
            self.waiting.remove(before);
        }
        push(&mut self.waiting, (now, applicant));
        Verdict::Waits { is_new: before.is_none() }
    }

    /// Admits the waiting machine that has this name or fingerprint.
    pub(super) fn admit(&mut self, machine: &str) -> Result<Applicant, AdmitError> {
        self.waiting.retain(|(asked, _)| asked.elapsed() < PATIENCE);
        let is_meant = |applicant: &Applicant| applicant.name == machine || applicant.fingerprint == machine;
        let mut meant = self.waiting.iter().filter(|(_, applicant)| is_meant(applicant));
        let Some((_, applicant)) = meant.next().cloned() else {
            return Err(AdmitError::NotWaiting(machine.to_owned()));
        };
        let others: Vec<String> = meant.map(|(_, other)| other.fingerprint.clone()).collect();
        if !others.is_empty() {
            let fingerprints = [vec![applicant.fingerprint], others].concat();
            return Err(AdmitError::Ambiguous { name: machine.to_owned(), fingerprints });
        }
        self.waiting.retain(|(_, waiting)| waiting.fingerprint != applicant.fingerprint);
        self.expect(applicant.fingerprint.clone(), ADMITTED_FOR);
        Ok(applicant)
    }

    /// Admits a machine that has not asked yet.
    pub(super) fn expect(&mut self, fingerprint: String, life: Duration) {
        push(&mut self.admitted, (Instant::now() + life, fingerprint));
    }
}

/// Adds an item, in place of the oldest if there are too many.
fn push<T>(items: &mut Vec<T>, item: T) {
    if items.len() == MACHINES_MAX {
        items.remove(0);
    }
    items.push(item);
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    fn machine(name: &str, fingerprint: &str) -> Applicant {
        Applicant { name: name.into(), mesh: "127.0.0.1:1".into(), fingerprint: fingerprint.into() }
    }

    #[tokio::test(start_paused = true)]
    async fn a_machine_waits_until_the_operator_admits_it() {
        let mut applicants = Applicants::default();
        let (one, thief) = (machine("n4", "aa"), machine("n4", "bb"));
        assert_eq!(applicants.ask(one.clone()), Verdict::Waits { is_new: true });
        assert_eq!(applicants.ask(one.clone()), Verdict::Waits { is_new: false });
        assert_eq!(applicants.admit("n5"), Err(AdmitError::NotWaiting("n5".into())));
        applicants.ask(thief.clone());
        assert!(
            matches!(applicants.admit("n4"), Err(AdmitError::Ambiguous { fingerprints, .. }) if fingerprints.len() == 2)
        );
        assert_eq!(applicants.admit("aa"), Ok(one.clone()));
        assert_eq!(applicants.ask(one.clone()), Verdict::Admitted);
        assert_eq!(applicants.ask(one.clone()), Verdict::Admitted, "the answer may have been lost");
        assert_eq!(applicants.ask(thief), Verdict::Waits { is_new: false });
        advance(PATIENCE).await;
        assert!(applicants.admit("bb").is_err(), "it has gone away");
        advance(ADMITTED_FOR).await;
        assert_eq!(applicants.ask(one), Verdict::Waits { is_new: true });
    }

    #[tokio::test(start_paused = true)]
    async fn an_expected_machine_need_not_wait() {
        let mut applicants = Applicants::default();
        applicants.expect("aa".into(), Duration::from_secs(60));
        assert_eq!(applicants.ask(machine("n4", "bb")), Verdict::Waits { is_new: true });
        assert_eq!(applicants.ask(machine("n4", "aa")), Verdict::Admitted);
        for n in 0..2 * MACHINES_MAX {
            applicants.ask(machine("n", &n.to_string()));
        }
        assert_eq!(applicants.waiting.len(), MACHINES_MAX);
    }
}
