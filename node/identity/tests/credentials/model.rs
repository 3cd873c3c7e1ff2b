//! Issues and revokes credentials at two sites that exchange their entries late, and are rolled back.
//!
//! After every step, each credential is tried at both sites:
//! - It is accepted exactly if the site knows it and knows of nothing that ends it.
//! - A token never has a longer life than its parent, nor may it do anything that its parent may not.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mucura_access::policy::{Action, PolicyQuestion};
use mucura_access::{Context, Resource};
use mucura_identity::identities::Link;
use mucura_identity::keys::{self, KeyRequest, NamedScope};
use mucura_identity::sessions::{self, NewSession};
use mucura_identity::{Principal, cleanup, users};
use mucura_metadata::OpenSession;
use mucura_s3_wire::sts::SessionRequest;
use mucura_types::{BucketId, NodeId};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, TestError, TestRunner};

use super::site::{Site, linked_sites};

const PREFIXES: [&str; 3] = ["", "a/", "b/"];

#[derive(Clone, Debug)]
pub enum Step {
    CreateKey { site: usize, prefix: Option<usize>, write: bool, minutes: Option<u64> },
    Issue { site: usize, parent: Index, prefix: Option<usize>, minutes: u32 },
    DeleteKey { site: usize, key: Index },
    RevokeAll { site: usize },
    Pull { site: usize },
    Clean { site: usize },
    Copy { site: usize },
    RollBack { site: usize },
    Wait { minutes: u64 },
}

fn step() -> impl Strategy<Value = Step> {
    let (site, prefix) = (|| 0..2usize, || prop::option::of(0..PREFIXES.len()));
    prop_oneof![
        4 => (site(), prefix(), any::<bool>(), prop::option::of(20..200u64))
            .prop_map(|(site, prefix, write, minutes)| Step::CreateKey { site, prefix, write, minutes }),
        5 => (site(), any::<Index>(), prefix(), 15..720u32)
            .prop_map(|(site, parent, prefix, minutes)| Step::Issue { site, parent, prefix, minutes }),
        2 => (site(), any::<Index>()).prop_map(|(site, key)| Step::DeleteKey { site, key }),
        1 => site().prop_map(|site| Step::RevokeAll { site }),
        4 => site().prop_map(|site| Step::Pull { site }),
        1 => site().prop_map(|site| Step::Clean { site }),
        1 => site().prop_map(|site| Step::Copy { site }),
        1 => site().prop_map(|site| Step::RollBack { site }),
        1 => prop_oneof![9 => 1..90u64, 1 => Just(50_000)].prop_map(|minutes| Step::Wait { minutes }),
    ]
}

struct Credential {
    access_key: String,
    secret: String,
    token: Option<String>,
    /// The credential that it was issued to; a key is its own parent.
    parent: usize,
    /// The key at the root of the chain.
    key: usize,
    expires_ms: u64,
    /// The last revocation of everything by each site that its issuer knew.
    seen: [u64; 2],
}

/// What a site has heard of.
#[derive(Clone, Default)]
struct Knowledge {
    keys: BTreeSet<usize>,
    deleted: BTreeSet<usize>,
    revoked_all: [u64; 2],
}

impl Knowledge {
    fn learn(&mut self, other: &Self) {
        self.keys.extend(&other.keys);
        self.deleted.extend(&other.deleted);
        self.revoked_all = [0, 1].map(|site| self.revoked_all[site].max(other.revoked_all[site]));
    }

    fn has_revoked(&self, credential: &Credential) -> bool {
        self.deleted.contains(&credential.key)
            || (0..2).any(|site| credential.seen[site] < self.revoked_all[site])
    }
}

struct World {
    sites: [Site; 2],
    user: Link,
    credentials: Vec<Credential>,
    knowledge: [Knowledge; 2],
    copies: [Option<(BTreeMap<Bytes, Bytes>, Knowledge)>; 2],
    /// Whether a site was rolled back since the two last exchanged their entries.
    is_rolled_back: bool,
}

impl World {
    fn take(&mut self, step: &Step) {
        let minutes = if let Step::Wait { minutes } = step { *minutes } else { 1 };
        self.sites.iter_mut().for_each(|site| site.now_ms += minutes * 60_000 + 1);
        match *step {
            Step::CreateKey { site, prefix, write, minutes } => self.create_key(site, prefix, write, minutes),
            Step::Issue { site, parent, prefix, minutes } if !self.credentials.is_empty() => {
                self.issue(site, parent.index(self.credentials.len()), prefix, minutes);
            }
            Step::DeleteKey { site, key } if !self.credentials.is_empty() => {
                let (key, user) = (key.get(&self.credentials).key, self.user.user);
                if self.sites[site]
                    .change(|plan| keys::delete(plan, user, &self.credentials[key].access_key))
                    .is_ok()
                {
                    self.knowledge[site].deleted.insert(key);
                }
            }
            Step::RevokeAll { site } => {
                let user = self.user.user;
                self.sites[site]
                    .change(|plan| users::revoke_credentials(plan, &users::user(plan, user)?))
                    .unwrap();
                self.knowledge[site].revoked_all[site] = self.sites[site].now_ms;
            }
            Step::Pull { site } => self.pull(site),
            Step::Clean { site } => {
                drop(self.sites[site].change(|plan| cleanup::page(plan, None, &BTreeSet::new())).unwrap())
            }
            Step::Copy { site } => {
                self.copies[site] = Some((self.sites[site].rows.clone(), self.knowledge[site].clone()))
            }
            // A second rollback before the sites have met again is beyond what replication promises.
            Step::RollBack { site } if !self.is_rolled_back => self.roll_back(site),
            _ => {}
        }
    }

    fn create_key(&mut self, site: usize, prefix: Option<usize>, write: bool, minutes: Option<u64>) {
        let part = |prefix: usize| NamedScope {
            bucket: "*".to_owned(),
            prefix: PREFIXES[prefix].to_owned(),
            read: true,
            write,
        };
        let request = KeyRequest {
            label: String::new(),
            lifetime_s: minutes.map(|minutes| minutes * 60),
            scope: Vec::from_iter(prefix.map(part)),
        };
        let person = self.sites[site].person(&self.user);
        // Users have a limit of keys.
        let Ok(key) = self.sites[site].change(|plan| keys::create_own(plan, &person, &request)) else {
            return;
        };
        let number = self.credentials.len();
        self.knowledge[site].keys.insert(number);
        self.credentials.push(Credential {
            access_key: key.access_key,
            secret: key.secret_key,
            token: None,
            parent: number,
            key: number,
            expires_ms: key.expires.map_or(u64::MAX, |expires| expires.0),
            seen: self.knowledge[site].revoked_all,
        });
    }

    fn issue(&mut self, site: usize, parent: usize, prefix: Option<usize>, minutes: u32) {
        let Some(caller) = self.principal(site, parent) else { return };
        let policy = |prefix: usize| {
            format!(
                r#"{{"Statement":{{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::b/{}*"}}}}"#,
                PREFIXES[prefix]
            )
        };
        let request =
            SessionRequest { duration_s: minutes * 60, name: "job".to_owned(), policy: prefix.map(policy) };
        // A chain has a limit of policies.
        let Ok(session) = NewSession::of(request, Some(&caller)) else { return };
        let issued = sessions::issue(&self.sites[site].accounts(), &caller, &session).unwrap();
        assert!(issued.expires.0 <= self.credentials[parent].expires_ms, "a token outlives its parent");
        self.credentials.push(Credential {
            access_key: issued.access_key,
            secret: issued.secret_key,
            token: Some(issued.token),
            parent,
            expires_ms: issued.expires.0,
            ..self.credentials[parent]
        });
    }

    fn pull(&mut self, site: usize) {
        // A site learns of its rollback when the other one asks, and only then gets its own entries back.
        let turns = if std::mem::take(&mut self.is_rolled_back) {
            vec![site, 1 - site, site, 1 - site]
        } else {
            vec![site]
        };
        for to in turns {
            let [to_site, from_site] = self.sites.get_disjoint_mut([to, 1 - to]).unwrap();
            to_site.pull_entries(from_site);
            let theirs = self.knowledge[1 - to].clone();
            self.knowledge[to].learn(&theirs);
        }
    }

    fn roll_back(&mut self, site: usize) {
        let Some((rows, knowledge)) = self.copies[site].take() else { return };
        (self.sites[site].rows, self.knowledge[site], self.is_rolled_back) = (rows, knowledge, true);
        let nonce = u128::from(self.sites[site].now_ms).to_be_bytes();
        self.sites[site].run(OpenSession { node: NodeId(1), nonce, takes_over: true }).unwrap();
    }

    fn principal(&self, site: usize, credential: usize) -> Option<Principal> {
        let Credential { access_key, secret, token, .. } = &self.credentials[credential];
        self.sites[site].signer(access_key, secret, token.as_deref()).ok()
    }

    fn check(&self) -> Result<(), TestCaseError> {
        for (site, knowledge) in self.knowledge.iter().enumerate() {
            for (number, credential) in self.credentials.iter().enumerate() {
                let principal = self.principal(site, number);
                let is_valid = knowledge.keys.contains(&credential.key)
                    && !knowledge.has_revoked(credential)
                    && self.sites[site].now_ms < credential.expires_ms;
                prop_assert_eq!(
                    principal.is_some(),
                    is_valid,
                    "revocation: credential {} at site {}",
                    number,
                    site
                );
                if let Some(principal) = principal {
                    let parent = self
                        .principal(site, credential.parent)
                        .map(|parent| allowed(&parent))
                        .unwrap_or_default();
                    prop_assert!(
                        allowed(&principal).is_subset(&parent),
                        "scope: credential {number} is wider than its parent"
                    );
                }
            }
        }
        Ok(())
    }
}

/// The requests of a fixed set that the limits of the principal allow.
fn allowed(principal: &Principal) -> BTreeSet<(Action, &'static str)> {
    let requests = [Action::GetObject, Action::PutObject, Action::PutObjectAcl]
        .map(|action| ["a/1", "b/1", "c"].map(|key| (action, key)));
    let is_allowed = |(action, key): &(Action, &str)| {
        let (resource, context) = (Resource { bucket: "b", key: Some(key) }, &Context::default());
        let question =
            PolicyQuestion { requester: principal.requester(), action: *action, resource, context };
        principal.limits.objection(&question, Some(BucketId(1))).is_none()
    };
    requests.into_iter().flatten().filter(is_allowed).collect()
}

/// Runs random histories, and returns the shortest one that violates an invariant.
pub fn search(cases: u32) -> Result<(), TestError<Vec<Step>>> {
    let mut runner = TestRunner::new(Config { cases, failure_persistence: None, ..Config::default() });
    runner.run(&prop::collection::vec(step(), 1..40), |steps| {
        let (sites, user) = linked_sites();
        let (knowledge, copies) = Default::default();
        let mut world =
            World { sites, user, credentials: Vec::new(), knowledge, copies, is_rolled_back: false };
        steps.iter().try_for_each(|step| {
            world.take(step);
            world.check()
        })
    })
}
