//! Three sites fetch and drop the data of one file while clients change it, and no job may destroy its last copy.
//!
//! A history is a list of steps such as `1 pull 0`, in which site 1 applies the changes of site 0. The trash is emptied as soon
//! as the state machine allows, which is the worst case.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_metadata::accounts::entries_after;
use mucura_metadata::cache::{
    FillState, SpareState, cache_size, copies_by_time, fill_state, held_versions, holds_request,
};
use mucura_metadata::keeping::{KeepingChange, is_scanning, keeping};
use mucura_metadata::placement::BodyCopy;
use mucura_metadata::replicas::DamagedBody;
use mucura_metadata::*;
use mucura_types::{LegalHold, NodeId, Order, Profile, SessionId, TableId, Timestamp, WriteId};
use proptest::prelude::*;

use crate::renames::rename_file;
use crate::rows::{delete_version, plain_put};
use crate::sites::{Mark, SITES, Site, World, changes_in};

const ALL_TIMES: (Option<&cache::SpareCopy>, Timestamp) = (None, Timestamp(u64::MAX));

struct Model {
    world: World,
    sessions: Vec<SessionId>,
    /// The command that each site will send after its keeper's last answer.
    answers: [Option<DropBodies>; SITES],
    /// The body whose shards are lost, and its site.
    rotten: Option<(usize, WriteId)>,
    added: BTreeSet<Mark>,
    removed: BTreeSet<Mark>,
}

fn run(site: &mut Site, command: impl Into<Command>) -> bool {
    site.one(command.into()).is_ok()
}

impl Model {
    fn new(has_locks: bool) -> Self {
        let mut world = World::new(Versioning::Never, has_locks);
        let (bucket, ids) = (world.bucket, Vec::from_iter(world.sites.iter().map(|site| site.id)));
        for (key, order, version) in world.sites[0].versions(bucket) {
            assert!(run(&mut world.sites[0], delete_version(bucket, &key, version.id(order), false)));
        }
        let mut sessions = Vec::new();
        for site in &mut world.sites {
            let open = OpenSession { node: NodeId(1), nonce: [1; 16], takes_over: true };
            let Ok(Reply::Session(session)) = site.one(open.into()) else { panic!("no session") };
            sessions.push(session);
            for &peer in &ids {
                run(site, SetOneSpace { peer, is_enabled: true });
            }
        }
        for [from, to] in [[1, 0], [2, 0]] {
            let page = entries_after(&world.sites[from].rows, ids[to], 0, 1 << 20).unwrap();
            assert!(run(&mut world.sites[to], TakeEntries { from: ids[from], page }));
        }
        let change = KeepingChange::Only(Vec::new());
        assert!(run(&mut world.sites[0], ChangeKeeping { bucket, change }));
        assert!(run(&mut world.sites[0], SpreadBucket { bucket, deletions_max: 100 }));
        world.heal();
        assert!(keeping(&world.sites[2].rows, bucket).unwrap().is_some());
        let (answers, rotten, added, removed) = <_>::default();
        Self { world, sessions, answers, rotten, added, removed }
    }

    fn new_body(&self, site: usize) -> Written {
        let here = &self.world.sites[site];
        let chunk = ChunkRecord {
            start: 0,
            len: 1,
            profile: Profile::new(1, 1),
            table: TableId(1),
            exceptions: Vec::new(),
        };
        let write = WriteId { session: self.sessions[site], counter: here.wall };
        Written::Chunks {
            write,
            chunks: vec![chunk],
            epoch: mucura_metadata::site(&here.rows).unwrap().unwrap().epoch,
        }
    }

    fn file(&self, site: usize) -> Option<(Bytes, Order, VersionRecord)> {
        self.world.sites[site].versions(self.world.bucket).into_iter().find(|it| !it.2.summary.delete_marker)
    }

    /// The versions and the trash of a site whose data can be read.
    fn readable(&self, site: usize) -> Vec<Order> {
        let here = &self.world.sites[site];
        let trash =
            all_trash(&here.rows, None, usize::MAX).unwrap().into_iter().map(|it| (it.1.order, it.2.version));
        let all = here.versions(self.world.bucket).into_iter().map(|it| (it.1, it.2)).chain(trash);
        let is_readable = |body| self.rotten != Some((site, body));
        all.filter(|(_, version)| version.body.write().is_some_and(is_readable)).map(|it| it.0).collect()
    }

    fn is_stored(&self) -> bool {
        (0..SITES).any(|site| !self.readable(site).is_empty())
    }

    fn marks(&self, site: usize) -> BTreeSet<Mark> {
        let (here, bucket) = (&self.world.sites[site], self.world.bucket);
        let files = BTreeSet::from_iter(
            here.versions(bucket).into_iter().filter(|it| !it.2.summary.delete_marker).map(|it| it.1),
        );
        here.marks(bucket).into_iter().filter(|mark| files.contains(&mark.1)).collect()
    }

    fn are_linked(&self, one: usize, other: usize) -> bool {
        let knows = |site: &Site, peer: &Site| peers(&site.rows).unwrap().contains_key(&peer.id);
        knows(&self.world.sites[one], &self.world.sites[other])
            && knows(&self.world.sites[other], &self.world.sites[one])
    }

    fn pull(&mut self, to: usize, from: usize) {
        // The first round may bring the changes, and the second the acknowledgement.
        for _ in 0..if self.are_linked(to, from) { 2 } else { 0 } {
            for mut command in self.world.exchange(to, from, 1 << 20) {
                let sent = match &mut command {
                    Command::Replication(ReplicationCommand::TakePageV2(take)) => take.0.0.page.lists_mut(),
                    command => changes_in(command).map(|take| take.changes.lists_mut()).unwrap_or_default(),
                };
                for version in sent.into_iter().flatten().filter_map(|sent| sent.version.as_mut()) {
                    version.body = version.body.write().map_or(version.body.clone(), |_| Body::Elsewhere);
                }
                run(&mut self.world.sites[to], command);
            }
        }
    }

    /// Fetches what the site is meant to keep, or else fills its cache.
    fn fetch(&mut self, site: usize) {
        for (key, order, _) in self.world.sites[site].versions(self.world.bucket) {
            if !(0..SITES).any(|other| self.are_linked(site, other) && self.readable(other).contains(&order))
            {
                continue;
            }
            let (bucket, body, version) =
                (self.world.bucket, self.new_body(site), VersionPlace { key, order });
            let take = TakeBody { bucket, key: version.key.clone(), order, part: None, body };
            let here = &mut self.world.sites[site];
            let state =
                fill_state(&here.rows, here.id, (bucket, &version), (10, Timestamp(here.wall))).unwrap();
            if !run(here, take.clone()) && state == FillState::Possible {
                assert!(run(here, BeginFill { bucket, version, node: NodeId(1), cache_bytes: 10 }));
                assert!(run(here, FillCache(take)));
            }
        }
    }

    fn ask(&mut self, site: usize) -> Option<DropBodies> {
        let (here, bucket) = (&self.world.sites[site], self.world.bucket);
        let copies = [true, false].map(|it| copies_by_time(&here.rows, it, ALL_TIMES, 10).unwrap()).concat();
        let asked = Timestamp(here.wall);
        let (keeper, request) = holds_request(&here.rows, here.id, (bucket, &copies), asked).unwrap()?;
        let keeper = self.world.sites.iter().find(|it| Some(it.id) == keeper)?;
        let held = held_versions(&keeper.rows, keeper.id, &request).unwrap()?;
        let confirmed =
            request.versions.into_iter().zip(held).map(|(it, held)| held.map_or(Vec::new(), |_| it.1));
        let copies = copies.into_iter().zip(confirmed).collect();
        Some(DropBodies { bucket, keeping: request.keeping, asked, cache_bytes: 0, copies })
    }

    fn client_step(&mut self, site: usize, verb: &str) {
        let (bucket, body, file) = (self.world.bucket, self.new_body(site), self.file(site));
        let here = &mut self.world.sites[site];
        let command: Command = match (verb, file) {
            ("put", _) => PutObject { body, ..plain_put(bucket, b"a", 1, <_>::default()) }.into(),
            (_, None) => return,
            ("delete", Some((key, order, version))) => delete_version(bucket, &key, version.id(order), false),
            ("renew", Some((key, order, _))) => RenewVersion { bucket, key, order }.into(),
            ("rename", Some((key, ..))) => {
                match rename_file(&here.rows, bucket, &key, &[&key[..], b"x"].concat()) {
                    Some(rename) => rename.into(),
                    None => return,
                }
            }
            (_, Some((key, order, version))) => {
                let change =
                    VersionChange::LegalHold(if verb == "lock" { LegalHold::On } else { LegalHold::Off });
                ChangeVersion { bucket, key, version: Some(version.id(order)), at: None, change }.into()
            }
        };
        run(here, command);
    }

    fn act(&mut self, site: usize, verb: &str, other: usize) {
        let (bucket, other_id) = (self.world.bucket, self.world.sites[other].id);
        let here = &mut self.world.sites[site];
        match verb {
            "pull" => self.pull(site, other),
            "fetch" => self.fetch(site),
            "ask" => self.answers[site] = self.ask(site),
            "drop" => drop(self.answers[site].take().map(|command| run(here, command))),
            "empty" => {
                let places =
                    all_trash(&here.rows, None, usize::MAX).unwrap().into_iter().map(|it| it.1).collect();
                run(here, EmptyTrash { bucket, places });
            }
            "keeper" => drop(run(here, ChangeKeeping { bucket, change: KeepingChange::Keeper(other_id) })),
            "mark" | "unmark" => {
                let change = KeepingChange::Mark { prefix: Bytes::new(), is_kept: verb == "mark" };
                run(here, ChangeKeeping { bucket, change });
            }
            "lose" if other != site => {
                run(here, TakeOver { site: other_id });
                run(here, ClosePeer { site: other_id, end: LinkEnd::Lost });
            }
            "lose" => {}
            "giveup" => self.give_up(site),
            "rot" => self.rot(site),
            _ => self.client_step(site, verb),
        }
        let here = &mut self.world.sites[site];
        while is_scanning(&here.rows, bucket).unwrap() {
            run(here, ScanKeeping { bucket });
        }
    }

    /// As the job that fetches data does when all other sites of the bucket say that they lack it.
    fn give_up(&mut self, site: usize) {
        let (bucket, Some((key, order, _))) = (self.world.bucket, self.file(site)) else { return };
        let sites = &self.world.sites;
        let asked = bucket_by_id(&sites[site].rows, bucket).unwrap().unwrap().replication.unwrap().sites;
        let lacks = |other: &Site| lacks_data(&other.rows, bucket, &key, order).unwrap();
        if sites.iter().filter(|other| asked.contains(&other.id)).all(lacks) {
            run(
                &mut self.world.sites[site],
                GiveUpBody { bucket, version: VersionPlace { key, order }, asked },
            );
        }
    }

    /// One body is lost, but not between an answer and its drop. The keeper's check of its drives sees that.
    fn rot(&mut self, site: usize) {
        let Some((_, order, version)) = self.file(site) else { return };
        let is_asked = self.answers.iter().any(Option::is_some);
        let Some(body) = version.body.write().filter(|_| self.rotten.is_none() && !is_asked) else { return };
        let (bucket, copy) = (self.world.bucket, BodyCopy { write: body, backend: None });
        let found = vec![DamagedBody { bucket, body_of: version.body_of(order), body, copy }];
        assert!(run(&mut self.world.sites[site], NoteDamage { found, ended: Vec::new() }));
        self.rotten = Some((site, body));
    }

    fn step(&mut self, site: usize, verb: &str, other: usize) -> Result<(), String> {
        let (before, was_stored) = (self.marks(site), self.is_stored());
        self.act(site, verb, other);
        let after = self.marks(site);
        if matches!(verb, "put" | "delete" | "rename" | "renew" | "lock" | "unlock") {
            self.added.extend(after.difference(&before).cloned());
            self.removed.extend(before.difference(&after).cloned());
        } else if verb == "giveup" && was_stored && after != before && !self.added.is_subset(&self.removed) {
            return Err("a job has removed a file whose data a site has".to_owned());
        }
        let mut alive = BTreeSet::from_iter(self.added.difference(&self.removed));
        if self.rotten.is_some() {
            // Only Object Lock has the trash wait for a site that renames the file and then loses its shards.
            let has_locks = bucket_by_id(&self.world.sites[site].rows, self.world.bucket)
                .unwrap()
                .unwrap()
                .lock
                .is_some();
            alive.retain(|mark| was_stored && verb != "rot" && (has_locks || before.contains(mark)));
        }
        if !alive.is_empty() && !self.is_stored() {
            return Err("the last copy is gone".to_owned());
        }
        self.check_index(site)
    }

    /// Every version with data that a site is not meant to keep is listed, and the cache is counted.
    fn check_index(&self, site: usize) -> Result<(), String> {
        let (here, bucket) = (&self.world.sites[site], self.world.bucket);
        let copies = [true, false].map(|it| copies_by_time(&here.rows, it, ALL_TIMES, 10).unwrap()).concat();
        let Some(record) = bucket_by_id(&here.rows, bucket).unwrap() else { return Ok(()) };
        let is_guest = keeping::other_keeper(&here.rows, here.id, &record).unwrap().is_some();
        let marks = keeping(&here.rows, bucket).unwrap().unwrap();
        for (key, _, version) in here.versions(bucket).into_iter().filter(|it| it.2.body.write().is_some()) {
            assert_eq!(
                copies.iter().any(|it| Some(it.body) == version.body.write()),
                is_guest && !marks.is_marked(&key)
            );
        }
        assert!(copies.iter().all(|copy| copy.version(&here.rows).unwrap().is_some()));
        let cached = copies.iter().filter(|copy| copy.state == SpareState::Cached).count() as u64;
        let size = cache_size(&here.rows).unwrap();
        if (size.cached, size.reserved) == (cached, 0) {
            Ok(())
        } else {
            Err(format!("{size:?} for {copies:?}"))
        }
    }

    fn play(&mut self, history: &str) -> Result<(), String> {
        for (number, step) in history.split("; ").enumerate() {
            let words = Vec::from_iter(step.split(' '));
            let other = words.get(2).map_or(0, |word| word.parse().unwrap());
            let played = self.step(words[0].parse().unwrap(), words[1], other);
            played.map_err(|why| format!("{why} at step {number}, `{step}`, of: {history}"))?;
        }
        Ok(())
    }
}

/// For each bug of `PlantedBug::FOR_DROPS`, a history in which the weaker rule loses the file.
const HARD_HISTORIES: [&str; 8] = [
    "0 put; 1 pull 0; 1 fetch; 0 keeper 1; 0 ask; 1 ask; 0 drop; 1 drop",
    "0 put; 1 pull 0; 1 fetch; 1 ask; 0 keeper 1; 1 pull 0; 0 ask; 0 drop; 0 keeper 0; 1 pull 0; 1 drop",
    "0 put; 1 pull 0; 1 fetch; 1 rename; 1 ask; 1 drop; 0 delete; 0 empty",
    "0 put; 1 pull 0; 1 fetch; 1 renew; 1 ask; 1 drop; 0 delete; 0 empty",
    "1 put; 0 pull 1; 0 fetch; 0 rot; 1 ask; 1 drop",
    "0 put; 1 pull 0; 0 delete; 0 empty; 1 rename",
    "0 put; 1 pull 0; 2 pull 0; 1 lose 0; 1 giveup",
    "0 put; 1 pull 0; 2 pull 0; 1 fetch; 2 fetch; 2 lock; 2 rot; 1 ask; 0 delete; 0 empty; 1 drop",
];

fn play_hard_history(number: usize) -> Result<(), String> {
    Model::new(HARD_HISTORIES[number].contains("lock")).play(HARD_HISTORIES[number])
}

#[test]
fn the_histories_that_defeat_weaker_rules_lose_nothing() {
    (0..HARD_HISTORIES.len()).try_for_each(play_hard_history).unwrap();
}

#[test]
fn a_copy_is_dropped_and_the_trash_is_emptied_once_the_other_sites_have_answered() {
    let mut model = Model::new(true);
    model.play("1 put; 1 ask; 1 drop; 0 pull 1; 1 ask; 1 drop").unwrap();
    assert_eq!(model.readable(1).len(), 1);
    model.play("0 fetch; 1 ask; 1 drop").unwrap();
    assert_eq!(model.readable(1), []);

    model.play("2 pull 1; 1 delete; 0 pull 1; 1 pull 0; 2 pull 0; 0 pull 1; 0 pull 2; 0 empty").unwrap();
    assert!(model.is_stored(), "the third site has not applied the deletion");
    model.play("2 pull 1; 0 pull 2; 0 empty").unwrap();
    assert!(!model.is_stored());
}

#[test]
fn an_answer_counts_for_a_minute_and_not_during_a_hold_or_for_a_locked_version() {
    let is_dropped = |before: &str, change: fn(&mut World)| {
        let mut model = Model::new(true);
        model.play(&format!("1 put; {before}0 pull 1; 0 fetch; 1 ask")).unwrap();
        change(&mut model.world);
        model.play("1 drop").unwrap();
        model.readable(1).is_empty()
    };
    assert!(is_dropped("", |world| world.sites[1].wall += 59_000));
    assert!(!is_dropped("", |world| world.sites[1].wall += 61_000));
    assert!(!is_dropped("", |world| assert!(run(&mut world.sites[1], StartHold))));
    assert!(!is_dropped("1 lock; ", |_| {}));
    assert!(!is_dropped("0 mark; ", |_| {}));

    let mut model = Model::new(false);
    model.play("1 put; 0 pull 1; 0 fetch").unwrap();
    assert!(run(&mut model.world.sites[0], StartHold));
    assert_eq!(model.ask(1), None);
}

/// A planted bug holds for the whole process, so each gets one of its own.
#[cfg(feature = "planted-bugs")]
#[test]
fn each_weaker_rule_loses_the_file() {
    use mucura_types::{PlantedBug, plant};
    if let Ok(number) = std::env::var("MUCURA_WEAKER_RULE").map(|text| text.parse::<usize>().unwrap()) {
        plant(PlantedBug::FOR_DROPS[number]);
        let found = play_hard_history(number).unwrap_err();
        assert!(found.starts_with("the last copy") || found.starts_with("a job has removed"), "{found}");
        return;
    }
    let is_missed = |(number, _): &(usize, PlantedBug)| {
        let mut test = std::process::Command::new(std::env::current_exe().unwrap());
        let output =
            test.arg("each_weaker_rule").env("MUCURA_WEAKER_RULE", number.to_string()).output().unwrap();
        !String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed")
    };
    assert_eq!(Vec::from_iter(PlantedBug::FOR_DROPS.into_iter().enumerate().filter(is_missed)), []);
}

fn step() -> impl Strategy<Value = String> {
    let often = prop::sample::select(&["pull", "pull", "pull", "fetch", "ask", "drop", "empty"][..]);
    let seldom = [
        "rename", "renew", "lock", "unlock", "delete", "keeper", "keeper", "mark", "unmark", "rot", "giveup",
        "lose",
    ];
    let verb = prop_oneof![5 => often, 1 => prop::sample::select(seldom.to_vec())];
    (0..SITES, verb, 0..SITES).prop_map(|(site, verb, other)| format!("{site} {verb} {other}"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::cases(2000)))]

    #[test]
    fn no_job_destroys_the_last_copy(has_locks: bool, writer in 0..SITES, steps in prop::collection::vec(step(), 1..90)) {
        let played = Model::new(has_locks).play(&format!("{writer} put; {}", steps.join("; ")));
        prop_assert_eq!(played, Ok(()));
    }
}
