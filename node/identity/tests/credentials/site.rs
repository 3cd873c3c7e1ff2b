//! A site whose metadata is in memory, with the real state machine and the real exchange of entries.

use std::cell::Cell;
use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_identity::identities::{self, Link};
use mucura_identity::{
    AccountError, Accounts, Denial, Plan, PolicyCache, Principal, Vault, authenticate, sessions,
};
use mucura_metadata::accounts::{NewAccount, entries_after, followed_entries};
use mucura_metadata::{
    Batch, ClockReading, Command, EndRecovery, Envelope, InitSite, LEVEL, LinkPeer, NodeRecord, NoteSetBack,
    Outcome, PeerRecord, ReportNode, SiteSeed, Software, TakeDirectory, TakeEntries, directory_after,
    directory_page, execute, followed_directory, was_set_back,
};
use mucura_types::{NodeId, SiteId, Timestamp};

pub const START_MS: u64 = 1_800_000_000_000;
pub const ROOT_KEY: &str = "ROOTKEY";

/// Does not encrypt, but binds each secret to its purpose as the real one does. Its random bytes never repeat.
pub struct TestVault {
    site: SiteId,
    drawn: Cell<u64>,
    pub site_key: u32,
}

impl Vault for TestVault {
    fn seal(&self, purpose: &[u8], plain: &[u8]) -> Result<Vec<u8>, AccountError> {
        Ok([purpose, plain].concat())
    }

    fn open(&self, purpose: &[u8], sealed: &[u8]) -> Result<Vec<u8>, AccountError> {
        Ok(sealed.strip_prefix(purpose).unwrap().to_vec())
    }

    fn fill_random(&self, bytes: &mut [u8]) -> Result<(), AccountError> {
        let seed = format!("{} {}", self.site, self.drawn.replace(self.drawn.get() + 1));
        blake3::Hasher::new().update(seed.as_bytes()).finalize_xof().fill(bytes);
        Ok(())
    }

    fn site_key_number(&self) -> u32 {
        self.site_key
    }

    fn configured_root(&self) -> (&str, &str) {
        (ROOT_KEY, "root secret")
    }
}

fn node(level: u32) -> NodeRecord {
    NodeRecord {
        name: "node1".into(),
        mesh: "192.0.2.1:7400".into(),
        s3: "http://192.0.2.1:9000".into(),
        admin: "https://192.0.2.1:9400".into(),
        sites: String::new(),
        store: None,
        key: None,
        software: Software { version: "test".into(), level },
    }
}

pub struct Site {
    pub id: SiteId,
    pub rows: BTreeMap<Bytes, Bytes>,
    pub now_ms: u64,
    pub vault: TestVault,
    policies: PolicyCache,
}

impl Site {
    pub fn new(number: u16) -> Self {
        Self::at_format(number, LEVEL)
    }

    pub fn at_format(number: u16, level: u32) -> Self {
        let id = SiteId(number);
        let vault = TestVault { site: id, drawn: Cell::new(0), site_key: 0 };
        let mut site =
            Self { id, rows: BTreeMap::new(), now_ms: START_MS, vault, policies: PolicyCache::default() };
        let (name, ca_certificate) = (format!("site{number}"), String::new());
        site.run(InitSite(SiteSeed {
            site: id,
            name,
            ca_certificate,
            sealed_secrets: Bytes::new(),
            nodes: vec![node(level)],
        }))
        .unwrap();
        site.change(sessions::keep_keys).unwrap();
        site
    }

    pub fn upgrade(&mut self) {
        self.run(ReportNode { id: NodeId(1), node: node(LEVEL) }).unwrap();
    }

    pub fn link(&mut self, other: SiteId) {
        let peer =
            PeerRecord { name: format!("site{other}"), ca_certificates: Vec::new(), nodes: Vec::new() };
        self.run(LinkPeer { site: other, peer, invitation: None, managed_this: false }).unwrap();
    }

    pub fn run(&mut self, command: impl Into<Command>) -> Outcome {
        let clock = ClockReading::agreed(Timestamp(self.now_ms));
        let mut done =
            execute(&Batch { clock, commands: vec![Envelope::repeatable(command)] }, &self.rows).unwrap();
        for (key, value) in done.writes {
            match value {
                Some(value) => self.rows.insert(key, value),
                None => self.rows.remove(&key),
            };
        }
        done.replies.remove(0)
    }

    pub fn accounts(&self) -> Accounts<'_> {
        Accounts {
            view: &self.rows,
            site: self.id,
            now: Timestamp(self.now_ms),
            vault: &self.vault,
            policies: &self.policies,
        }
    }

    pub fn change<T>(
        &mut self,
        change: impl FnOnce(&mut Plan<'_>) -> Result<T, AccountError>,
    ) -> Result<T, AccountError> {
        let mut plan = Plan::new(self.accounts())?;
        let result = change(&mut plan)?;
        if let Some(command) = plan.finish() {
            self.run(command).unwrap();
        }
        Ok(result)
    }

    /// Creates a user with a password and a personal bucket.
    pub fn add_user(&mut self, name: &str) -> Link {
        let account = NewAccount { lifetime_s: None, replicate: true };
        let (_, invitation) = self.change(|plan| identities::invite(plan, name, "", &account)).unwrap();
        self.change(|plan| identities::accept_invitation(plan, &invitation.secret, "a hash")).unwrap()
    }

    /// Returns the cookie of a new browser session.
    pub fn sign_in(&self, link: &Link) -> Result<String, AccountError> {
        sessions::begin_browser_session(&self.accounts(), &identities::proved(&self.accounts(), link, None)?)
    }

    pub fn person(&self, link: &Link) -> Principal {
        sessions::browser_session(&self.accounts(), &self.sign_in(link).unwrap()).unwrap()
    }

    /// The principal of a request that is signed with this secret.
    pub fn signer(&self, access_key: &str, secret: &str, token: Option<&str>) -> Result<Principal, Denial> {
        match authenticate::signer(&self.accounts(), access_key, token) {
            Ok(candidate) => {
                assert_eq!(candidate.secret, secret);
                candidate.verified()
            }
            Err(AccountError::Denied(denial)) => Err(denial),
            Err(error) => panic!("{error}"),
        }
    }

    /// Applies the users, plain keys and buckets of another site.
    pub fn pull_directory(&mut self, from: &Self) {
        let changes = match followed_directory(&self.rows, from.id).unwrap() {
            None => directory_page(&from.rows, self.id, None, None, usize::MAX),
            Some(followed) => directory_after(&from.rows, self.id, followed.through, usize::MAX),
        };
        self.run(TakeDirectory { from: from.id, changes: changes.unwrap().unwrap(), acknowledged: None })
            .unwrap();
    }

    /// Applies all entries of another site, in the smallest pages. That site may notice that it was rolled back.
    pub fn pull_entries(&mut self, from: &mut Self) {
        loop {
            let after = followed_entries(&self.rows, from.id).unwrap().unwrap_or(0);
            if was_set_back(&from.rows, after).unwrap() {
                from.run(NoteSetBack { seen: after }).unwrap();
                from.run(EndRecovery).unwrap();
            }
            let page = entries_after(&from.rows, self.id, after, 1).unwrap();
            let is_last = page.through == after;
            self.run(TakeEntries { from: from.id, page }).unwrap();
            if is_last {
                return;
            }
        }
    }
}

/// Two linked sites, and a user of the first who is known at both.
pub fn linked_sites() -> ([Site; 2], Link) {
    let [mut lyon, mut beijing] = [2, 3].map(Site::new);
    lyon.link(beijing.id);
    beijing.link(lyon.id);
    let ada = lyon.add_user("ada");
    exchange(&mut lyon, &mut beijing);
    ([lyon, beijing], ada)
}

pub fn exchange(one: &mut Site, other: &mut Site) {
    other.pull_directory(one);
    one.pull_directory(other);
    other.pull_entries(one);
    one.pull_entries(other);
}
