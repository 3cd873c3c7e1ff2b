//! Renames at one site, among uploads, deletions, restores, quotas and garbage collection.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::folders::{existing_folder, folder, visible_folder};
use mucura_metadata::merge::Dot;
use mucura_metadata::rename::{FOLDER_PAGE, FolderRename, Intent, Position, earlier_versions, intents};
use mucura_metadata::{
    Batch, BeginFolderRename, Body, BucketChange, ClockReading, Command, ContinueFolderRename, CountFolders,
    Envelope, FileAction, Garbage, LEVEL, Links, ListQuery, ReadCache, Rejection, RenamePage, RenameVersion,
    Replaces, Reply, UploadQuery, VacatePath, Versioning, all_trash, bucket, chunks_from, current_version,
    execute, list_files, list_objects, list_uploads, parts_of_upload, versions_from,
};
use mucura_types::{BucketId, Timestamp, WriteId};
use proptest::prelude::*;
use proptest::sample::Index;

use crate::agreement::all_garbage;
use crate::folder_records::{bucket_with, check_folders, count_all};
use crate::rows::{Counted, Node, OWNER, Rows, change_bucket, delete, put};
use crate::usage::{self, NAMES, Site, check_counters, pick};

const KEYS: [&str; 8] = ["a", "a/1", "a/b/", "a/b/1", "a/b/2", "a/c/1", "d/1", "d/b/1"];
const FOLDERS: [&str; 6] = ["a/", "a/b/", "a/c/", "d/", "d/b/", "e/f/"];

/// The command that renames the file at a key, if there is one.
pub fn rename_file(rows: &Rows, bucket: BucketId, from: &[u8], to: &[u8]) -> Option<RenameVersion> {
    Some(RenameVersion {
        bucket,
        source: current_version(rows, bucket, from).unwrap()?.0,
        from: Bytes::copy_from_slice(from),
        to: Bytes::copy_from_slice(to),
        replaces: Replaces::Anything,
        is_conditional: false,
        wrapped_key: None,
        token: None,
        links: Links::Follow,
        by: OWNER,
    })
}

fn page(rows: &Rows, rename: &FolderRename, after: Bytes, max: usize) -> RenamePage {
    let query = ListQuery { prefix: rename.from.clone(), after, max, ..ListQuery::default() };
    let listed = list_objects(rows, rename.bucket, &query).unwrap();
    let files = listed.objects.iter().map(|file| (file.order, FileAction::Rename { wrapped_key: None }));
    RenamePage { files: files.collect(), through: listed.truncated.then_some(listed.last), is_strict: true }
}

/// The command that begins to rename a folder with up to `max` of its keys.
pub fn begin(rows: &Rows, bucket: BucketId, [from, to]: [&'static str; 2], max: usize) -> BeginFolderRename {
    let rename =
        FolderRename { bucket, from: from.into(), to: to.into(), by: OWNER, requester: Bytes::new() };
    let page = Some(page(rows, &rename, Bytes::new(), max));
    BeginFolderRename { rename, is_conditional: false, stamp: None, shares_follow: true, page }
}

fn next(rows: &Rows, Intent { rename, position, .. }: Intent, max: usize) -> ContinueFolderRename {
    let page = match &position {
        Position::Files(after) => page(rows, &rename, after.clone(), max),
        Position::Folders(_) => RenamePage::default(),
    };
    ContinueFolderRename { bucket: rename.bucket, from: rename.from, position, page }
}

fn running(rows: &Rows, bucket: BucketId) -> Vec<Intent> {
    intents(rows, Some(bucket), usize::MAX).unwrap()
}

/// The identity and the body of the file at each key.
fn files(rows: &Rows, bucket: BucketId) -> BTreeMap<Bytes, (Dot, Body)> {
    let listed = list_files(rows, bucket, &ListQuery { max: usize::MAX, ..ListQuery::default() }).unwrap();
    listed.objects.into_iter().map(|it| (it.key, (it.summary.file(it.order), it.summary.body))).collect()
}

/// Checks that the chunks of each write belong to exactly one version, part or item of garbage.
fn check_owners(site: &Site) {
    let rows = &site.rows;
    let mut bodies =
        Vec::from_iter(all_trash(rows, None, usize::MAX).unwrap().into_iter().map(|it| it.2.version.body));
    for bucket in &site.buckets {
        bodies.extend(
            versions_from(rows, *bucket, None, usize::MAX).unwrap().into_iter().map(|it| it.version.body),
        );
        let uploads = list_uploads(rows, *bucket, &UploadQuery { max: usize::MAX, ..UploadQuery::default() });
        bodies.extend(uploads.unwrap().uploads.iter().map(|upload| Body::Parts(upload.id)));
    }
    bodies.extend(all_garbage(rows).into_iter().filter_map(|item| match item.garbage {
        Garbage::Write(write) => Some(Body::Chunks(write)),
        Garbage::Upload(upload) => Some(Body::Parts(upload)),
        _ => None,
    }));
    let mut owned: Vec<WriteId> = Vec::new();
    while let Some(body) = bodies.pop() {
        match body {
            Body::Chunks(write) => owned.push(write),
            Body::Parts(upload) => {
                bodies.extend(
                    parts_of_upload(rows, upload, 0, usize::MAX).unwrap().into_iter().map(|it| it.1.body),
                );
            }
            Body::Inline(_) | Body::Elsewhere => {}
        }
    }
    owned.sort_unstable();
    assert_eq!(
        owned,
        Vec::from_iter(chunks_from(rows, None, usize::MAX).unwrap().iter().map(|(id, _)| id.write))
    );
}

#[derive(Clone, Debug)]
enum Step {
    Other(usize, usage::Step),
    File(Index, &'static str),
    Begin([&'static str; 2], usize),
    Continue(Index, usize),
    Vacate(&'static str),
    CountFolders,
}

/// Puts one of the steps about renames after some of the other steps.
fn steps() -> impl Strategy<Value = Vec<Step>> {
    let (folder, index) = (|| prop::sample::select(&FOLDERS[..]), any::<Index>);
    let step = prop_oneof![
        4 => (index(), prop::sample::select(&KEYS[..])).prop_map(|(from, to)| Step::File(from, to)),
        4 => ([folder(), folder()], 1..5usize).prop_map(|(names, max)| Step::Begin(names, max)),
        2 => (index(), 1..3usize).prop_map(|(which, max)| Step::Continue(which, max)),
        1 => folder().prop_map(Step::Vacate),
        1 => Just(Step::CountFolders),
    ];
    (usage::steps(0..8), prop::collection::vec(prop::option::of(step), 80)).prop_map(|(others, own)| {
        let pairs = others.into_iter().zip(own);
        pairs.flat_map(|((bucket, other), own)| [Step::Other(bucket, other)].into_iter().chain(own)).collect()
    })
}

fn take(site: &mut Site, step: &Step) {
    let before = site.rows.clone();
    match (step, bucket(&before, NAMES[0]).unwrap()) {
        (Step::Other(bucket, step), found) => {
            site.take(*bucket, step);
            if let (usage::Step::Put { .. }, Some(found)) = (step, found) {
                let now = files(&site.rows, found.id);
                for (key, (file, _)) in files(&before, found.id) {
                    assert_eq!(now[&key].0, file, "an overwrite keeps the identity");
                }
            }
        }
        (_, Some(found)) => rename(site, found.id, step),
        (_, None) => {}
    }
    check_owners(site);
    check_counters(&site.rows, site.buckets.iter().copied());
    site.buckets.iter().for_each(|bucket| check_folders(&before, &site.rows, *bucket));
}

/// Takes a step about renames, and compares the files with what a file system would have.
fn rename(site: &mut Site, bucket: BucketId, step: &Step) {
    site.wall += 100;
    let (before, mut expected) = (site.rows.clone(), files(&site.rows, bucket));
    let keys = Vec::from_iter(expected.keys().cloned());
    let moves_of = |rename: &FolderRename, page: &RenamePage| {
        let is_in_page = |key: &&Bytes| {
            let order = current_version(&before, bucket, key).unwrap().unwrap().0;
            page.files.iter().any(|(listed, _)| *listed == order)
        };
        let moves = keys.iter().filter(is_in_page).map(|key| (key.clone(), rename.new_key(key)));
        Vec::from_iter(moves.filter(|(_, to)| !keys.contains(to)))
    };
    let (command, moves): (Command, _) = match *step {
        Step::File(from, to) => {
            let Some(from) = pick(from, &keys) else { return };
            (
                rename_file(&before, bucket, &from, to.as_bytes()).unwrap().into(),
                vec![(from, Bytes::from(to))],
            )
        }
        Step::Begin(names, max) => {
            let begin = begin(&before, bucket, names, max);
            let moves = moves_of(&begin.rename, begin.page.as_ref().unwrap());
            (begin.into(), moves)
        }
        Step::Continue(which, max) => {
            let Some(intent) = pick(which, &running(&before, bucket)) else { return };
            let next = next(&before, intent.clone(), max);
            let moves = moves_of(&intent.rename, &next.page);
            (next.into(), moves)
        }
        Step::Vacate(path) => (VacatePath { bucket, path: path.into(), moved_to: None }.into(), Vec::new()),
        Step::CountFolders | Step::Other(..) => (CountFolders { bucket }.into(), Vec::new()),
    };
    let mut replaced = 0;
    match (site.rows.one(site.wall, command), step) {
        (Ok(reply), _) => {
            for (from, to) in moves {
                let file = expected.remove(&from).unwrap();
                replaced += usize::from(expected.insert(to, file).is_some());
            }
            if let (Step::Begin([from, to], _), Reply::Renamed { .. }) = (step, reply) {
                assert!(!keys.iter().any(|key| key.starts_with(to.as_bytes())), "a folder was replaced");
                let id =
                    |rows, path: &str| folder(rows, bucket, path.as_bytes()).unwrap().map(|it| it.record.id);
                if running(&site.rows, bucket).iter().all(|intent| intent.rename.from != *from) {
                    // An empty destination that sync clients still list keeps its own identity, and so does the source.
                    // A folder that returns to its last name takes its identity along.
                    let is_listed = existing_folder(&before, bucket, to.as_bytes()).unwrap().is_some()
                        && (visible_folder(&before, bucket, to.as_bytes(), None).unwrap().is_some()
                            || id(&site.rows, to) != id(&before, from));
                    for (old, new) in if is_listed { vec![(from, from), (to, to)] } else { vec![(from, to)] }
                    {
                        assert_eq!(id(&site.rows, new), id(&before, old), "the folder keeps its identity");
                    }
                }
            }
        }
        (Err(Rejection::PreconditionFailed), Step::File(from, to)) => assert_eq!(from.get(&keys), to),
        (
            Err(
                Rejection::PreconditionFailed
                | Rejection::NoSuchKey
                | Rejection::RenameInProgress
                | Rejection::Malformed(_),
            ),
            Step::Begin(..),
        ) => {}
        (Err(other), _) => panic!("{step:?}: {other}"),
    }
    assert_eq!(files(&site.rows, bucket), expected, "{step:?}");
    assert_eq!(
        chunks_from(&site.rows, None, usize::MAX).unwrap(),
        chunks_from(&before, None, usize::MAX).unwrap()
    );
    if bucket_keeps_no_versions(&before) {
        let trash = |rows| all_trash(rows, None, usize::MAX).unwrap().len();
        assert_eq!(trash(&site.rows), trash(&before) + replaced, "only a replaced file enters the trash");
    }
}

fn bucket_keeps_no_versions(rows: &Rows) -> bool {
    bucket(rows, NAMES[0]).unwrap().is_some_and(|bucket| bucket.versioning == Versioning::Never)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(crate::cases(1500)) })]

    #[test]
    fn each_file_has_one_name_each_body_one_owner_and_each_folder_its_count(steps in steps()) {
        let mut site = Site::with_objects(0);
        (site.level, site.key_of) = (LEVEL, |number| KEYS[usize::from(number)].into());
        site.take(0, &usage::Step::Count);
        steps.iter().for_each(|step| take(&mut site, step));
        site.finish();
    }
}

#[test]
fn a_thousand_keys_move_in_one_command_and_any_node_can_move_the_rest() {
    for (count, steps) in [(1000, 0), (1001, 1), (2500, 3)] {
        let (mut rows, bucket) = bucket_with((0..count).map(|number| format!("old/{number:04}/file")));
        count_all(&mut rows, bucket);
        let id = |rows: &Rows, path: &[u8]| folder(rows, bucket, path).unwrap().map(|it| it.record.id);
        let (before, last) = (rows.clone(), format!("/{:04}/", count - 1));
        rows.one(30, begin(&rows, bucket, ["old/", "new/"], FOLDER_PAGE)).unwrap();
        for _ in 0..steps {
            let overlapping = rows.one(30, begin(&rows, bucket, ["new/0001/", "other/"], FOLDER_PAGE));
            assert_eq!(overlapping, Err(Rejection::RenameInProgress));
            let step = next(&rows, running(&rows, bucket).remove(0), FOLDER_PAGE);
            rows.one(30, step.clone()).unwrap();
            assert_eq!(rows.one(30, step), Err(Rejection::OutOfTurn), "a second node sends the same page");
        }
        assert_eq!(running(&rows, bucket), []);
        assert!(files(&rows, bucket).keys().all(|key| key.starts_with(b"new/")));
        assert!(files(&rows, bucket).values().eq(files(&before, bucket).values()));
        for path in ["/", &last] {
            let [old, new] = ["old", "new"].map(|name| format!("{name}{path}").into_bytes());
            assert_eq!(id(&rows, &new), id(&before, &old));
            assert_eq!(visible_folder(&rows, bucket, &old, None).unwrap(), None);
        }
        check_folders(&before, &rows, bucket);
    }
}

#[test]
fn a_page_reads_each_file_from_the_store_once() {
    let (mut rows, bucket) = bucket_with((0..1000).map(|number| format!("old/{number:04}")));
    count_all(&mut rows, bucket);
    let commands = vec![Envelope::repeatable(begin(&rows, bucket, ["old/", "new/"], FOLDER_PAGE))];
    let (batch, store) =
        (Batch { clock: ClockReading::agreed(Timestamp(30)), commands }, Counted::new(&rows));

    assert!(execute(&batch, &ReadCache::new(&store)).unwrap().replies[0].is_ok());

    let cost = (store.read.get(), store.seeks.get());
    assert!(cost.0 < 1100 && cost.1 < 50, "{cost:?} reads and scans");
}

#[test]
fn a_file_that_changes_after_it_was_authorised_is_not_renamed() {
    let (mut rows, bucket) = bucket_with(["a/1", "a/2", "b"]);
    let (file, folder) =
        (rename_file(&rows, bucket, b"a/1", b"c").unwrap(), begin(&rows, bucket, ["a/", "d/"], 9));
    let over =
        RenameVersion { replaces: Replaces::Nothing, ..rename_file(&rows, bucket, b"a/2", b"b").unwrap() };
    rows.one(20, put(bucket, b"a/1", 2, <_>::default())).unwrap();
    let before = files(&rows, bucket);

    assert_eq!(rows.one(30, file), Err(Rejection::PreconditionFailed));
    assert_eq!(rows.one(30, over), Err(Rejection::PreconditionFailed));
    assert_eq!(rows.one(30, folder), Err(Rejection::OutOfTurn));
    assert_eq!(rows.one(30, begin(&rows, bucket, ["a/", "b/"], 9)), Err(Rejection::PreconditionFailed));
    assert_eq!(files(&rows, bucket), before);
}

#[test]
fn the_history_of_a_file_continues_through_its_earlier_names_and_has_no_other_file() {
    let (mut rows, bucket) = bucket_with([""; 0]);
    rows.one(10, change_bucket(bucket, BucketChange::Versioning(Versioning::Enabled))).unwrap();
    let mut wall = 20;
    let mut run = |rows: &mut Rows, command: Command| {
        wall += 10;
        rows.one(wall, command).unwrap();
    };
    let write = |key: &str, content| put(bucket, key.as_bytes(), content, <_>::default());
    for command in [write("a", 1), delete(bucket, b"a", <_>::default()), write("a", 2), write("a", 3)] {
        run(&mut rows, command);
    }
    for (from, to, contents) in [("a", "b", &[4][..]), ("b", "c", &[]), ("c", "d", &[5])] {
        let rename = rename_file(&rows, bucket, from.as_bytes(), to.as_bytes()).unwrap();
        run(&mut rows, rename.into());
        contents.iter().for_each(|content| run(&mut rows, write(to, *content)));
    }
    run(&mut rows, write("a", 9));

    let history = |key: &[u8]| {
        let versions = earlier_versions(&rows, bucket, key).unwrap().into_iter();
        Vec::from_iter(versions.map(|it| (it.key, it.version.summary.etag.md5[0])))
    };
    assert_eq!(history(b"d"), [("b".into(), 3), ("a".into(), 2)]);
    assert_eq!(history(b"a"), []);
}
