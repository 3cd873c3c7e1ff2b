//! Combines the entries that all sites have written about the state of one account.

use std::collections::BTreeMap;

use mucura_metadata::UserRecord;
use mucura_metadata::accounts::{
    Account, Asserted, Generations, SignIn, Value, is_known_site, standing_entries,
};
use mucura_types::{PlantedBug, Timestamp, UserId, is_planted};

use crate::DAY_MS;
use crate::accounts::Accounts;
use crate::error::{AccountError, Denial};
use crate::identities::PASSWORD;

/// The keys of an enrolled user stop working this long after the last sign-in through an issuer.
const LAPSE_MS: u64 = 400 * DAY_MS;
/// How long the groups that an issuer asserted at a sign-in count for the user's keys.
const ASSERTED_MS: u64 = 30 * DAY_MS;

/// Begins the reason for which a hand-over suspends the account.
pub(crate) const HANDED_OVER: &str = "handed over to ";

/// The state of an account, as far as this site knows it.
#[derive(Clone, Debug)]
pub struct Standing {
    pub id: UserId,
    pub record: UserRecord,
    pub account: Account,
    /// The reason, if the user is banned at this site.
    pub ban: Option<String>,
    pub is_group: bool,
    pub(crate) generations: Generations,
    /// The last sign-in of each identity, at any site.
    sign_ins: BTreeMap<String, SignIn>,
}

impl Standing {
    /// `None` if there is no such user or group, or if the link to its home site has ended.
    pub fn of(accounts: &Accounts<'_>, id: UserId) -> Result<Option<Self>, AccountError> {
        if !is_known_site(accounts.view, accounts.site, id.site())? {
            return Ok(None);
        }
        mucura_metadata::user(accounts.view, id)?.map(|record| Self::read(accounts, id, record)).transpose()
    }

    pub(crate) fn read(
        accounts: &Accounts<'_>,
        id: UserId,
        record: UserRecord,
    ) -> Result<Self, AccountError> {
        let mut standing = Self {
            id,
            record,
            account: Account::default(),
            ban: None,
            is_group: false,
            generations: Generations::new(),
            sign_ins: BTreeMap::new(),
        };
        for entry in standing_entries(accounts.view, id)? {
            if is_planted(PlantedBug::PeerRevocationIgnored) && entry.id.author != accounts.site {
                continue;
            }
            match entry.record.value {
                Some(Value::Account(account)) => standing.account = account,
                Some(Value::Ban { reason }) => standing.ban = Some(reason),
                Some(Value::Group) => standing.is_group = true,
                Some(Value::Generation(number)) => drop(standing.generations.insert(entry.id.author, number)),
                Some(Value::SignIn(new))
                    if standing.sign_ins.get(&entry.id.name).is_none_or(|old| old.at < new.at) =>
                {
                    standing.sign_ins.insert(entry.id.name, new);
                }
                _ => {}
            }
        }
        Ok(standing)
    }

    /// Why the user's credentials are not accepted at this site, if they are not.
    pub fn denial(&self, now: Timestamp) -> Option<Denial> {
        self.ban.as_ref().map(|_| Denial::Banned).or(self.denial_everywhere(now))
    }

    /// Like [`Standing::denial`], without a ban, which counts at one site only.
    pub(crate) fn denial_everywhere(&self, now: Timestamp) -> Option<Denial> {
        let through_issuer = self.sign_ins.iter().filter(|(identity, _)| *identity != PASSWORD);
        let confirmed = through_issuer.map(|(_, sign_in)| sign_in.at).fold(self.record.created, Ord::max);
        if self.account.suspended.is_some() {
            Some(Denial::Suspended)
        } else if self.account.expires.is_some_and(|expires| expires <= now) {
            Some(Denial::AccountExpired)
        } else {
            (self.account.needs_sign_in && now.since_ms(confirmed) > LAPSE_MS).then_some(Denial::Lapsed)
        }
    }

    /// Whether all credentials were revoked, at any site, after one was issued that had `seen` these numbers.
    pub(crate) fn has_revoked(&self, seen: &Generations) -> bool {
        self.generations.iter().any(|(site, current)| seen.get(site).is_none_or(|seen| seen < current))
    }

    /// Whether the user has left, and the buckets were handed over.
    pub(crate) fn is_closed(&self) -> bool {
        self.account.suspended.as_ref().is_some_and(|reason| reason.starts_with(HANDED_OVER))
    }

    pub fn last_sign_in(&self) -> Option<Timestamp> {
        self.sign_ins.values().map(|sign_in| sign_in.at).max()
    }

    /// Whether groups from the last sign-in of this identity still count.
    pub(crate) fn has_groups_through(&self, identity: &str, now: Timestamp) -> bool {
        self.sign_ins
            .get(identity)
            .is_some_and(|last| !last.groups.is_empty() && now.since_ms(last.at) <= ASSERTED_MS)
    }

    /// When the groups of each identity's last sign-in stop counting.
    pub(crate) fn lapse_times(&self) -> impl Iterator<Item = Timestamp> {
        let with_groups = self.sign_ins.values().filter(|sign_in| !sign_in.groups.is_empty());
        with_groups.map(|sign_in| Timestamp(sign_in.at.0.saturating_add(ASSERTED_MS)))
    }

    /// The groups that issuers have asserted at the last sign-ins.
    pub(crate) fn asserted(&self, now: Timestamp) -> Vec<Asserted> {
        let recent = self.sign_ins.values().filter(|sign_in| now.since_ms(sign_in.at) <= ASSERTED_MS);
        recent.flat_map(|sign_in| sign_in.groups.iter().copied()).collect()
    }
}
