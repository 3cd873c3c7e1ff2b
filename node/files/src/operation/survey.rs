//! Counts the files of a request, and checks their permissions, locks and names, with one page in memory at a time.

use std::collections::BTreeSet;

use mucura_access::Action as Permission;
use mucura_metadata::operations::{Action, Entry, SkipReason, Skips, Total};
use mucura_s3::front_end::{Failure, Step, clash_error, intent};
use mucura_s3_wire::request::{OperationName, check_new_key};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{FolderFile, NameClash};
use mucura_types::HybridTime;

use super::walk::{Choice, Walk, is_folder, item, new_key};
use crate::files::PAGE_OBJECTS;
use crate::locks::{self, Change, HeldLocks};
use crate::path::{Path, denied};

/// A plan looks at no more objects than this. The operation checks the others when it reaches them.
const OBJECTS_MAX: u64 = 250_000;
/// The highest number in the name of a copy, as in `fit (2).py`.
const COPY_NUMBER_MAX: u32 = 100;

#[derive(Default)]
pub(super) struct Survey {
    /// The entries that there is something to do for, with their final destinations.
    pub(super) entries: Vec<Entry>,
    pub(super) total: Total,
    pub(super) skips: Skips,
    /// As in [`super::Plan`].
    pub(super) opened: u64,
    pub(super) carried: u64,
    pub(super) newest: HybridTime,
    /// Whether a file with an ACL leaves its bucket. Its copy has none.
    pub(super) drops_acl: bool,
    pub(super) examined: u64,
    /// The destinations so far, without a slash at their end.
    pub(super) names: BTreeSet<String>,
    /// Whether the destination is taken as it is given, without a look at what is there.
    pub(super) is_placed: bool,
}

fn name_taken(key: &str) -> Failure {
    let name = key.trim_end_matches('/');
    let error = S3Error::with_message(ErrorCode::PathConflict, format!("{name} exists already."));
    error.because("NameTaken", name.rsplit('/').next().unwrap_or_default()).into()
}

/// Puts a number before the extension of a file, or at the end of a folder's name.
fn numbered(path: &str, number: u32) -> String {
    let name_start = path.rfind('/').map_or(0, |slash| slash + 1);
    let extension = path.rfind('.').filter(|dot| *dot > name_start && dot + 1 < path.len());
    let extension = extension.map(|dot| {
        path[..dot].strip_suffix(".tar").map(str::len).filter(|tar| *tar > name_start).unwrap_or(dot)
    });
    let (stem, end) = path.split_at(extension.unwrap_or(path.strip_suffix('/').unwrap_or(path).len()));
    format!("{stem} ({number}){end}")
}

impl Survey {
    pub(super) async fn of(walk: &Walk<'_>, entries: Vec<Entry>) -> Result<Self, Failure> {
        let (mut survey, first) = (Self::default(), entries.first().map(|entry| entry.from.clone()));
        for entry in entries {
            match walk.action {
                Action::Restore { .. } => Box::pin(survey.add_restored(walk, entry)).await?,
                _ => Box::pin(survey.add(walk, entry)).await?,
            }
            tokio::task::yield_now().await;
        }
        if survey.entries.is_empty() && walk.undoes.is_none() {
            return Err(S3Error::new(ErrorCode::NoSuchKey).field("Key", first.unwrap_or_default()).into());
        }
        Ok(survey)
    }

    /// For a protocol, which has checked the destination by its own rules.
    pub(super) async fn of_folder(walk: &Walk<'_>, entry: Entry) -> Result<Self, Failure> {
        let mut survey = Self { is_placed: true, ..Self::default() };
        Box::pin(survey.add(walk, entry)).await.map(|()| survey)
    }

    /// Whether there is more to look at, but the limit is reached.
    pub(super) fn is_cut_short(&mut self) -> bool {
        self.total.is_partial |= self.examined >= OBJECTS_MAX;
        self.total.is_partial
    }

    async fn add(&mut self, walk: &Walk<'_>, mut entry: Entry) -> Result<(), Failure> {
        let page_len = if self.examined < OBJECTS_MAX { PAGE_OBJECTS } else { 1 };
        let (mut files, mut next) = walk.list(&entry, "", page_len).await?;
        if files.is_empty() && !is_folder(&entry.from) {
            // People type the name of a folder without its slash.
            entry.from.push('/');
            if walk.undoes.is_none() {
                (files, next) = walk.list(&entry, "", page_len).await?;
            }
            if files.is_empty() {
                return Ok(());
            }
        }
        if walk.is_transfer() {
            entry.to = format!(
                "{}{}",
                entry.to.strip_suffix('/').unwrap_or(&entry.to),
                if is_folder(&entry.from) { "/" } else { "" }
            );
        }
        // A copy into the same folder will get a number, and S3 refuses even to authorise it without one.
        let is_duplicate = walk.action == Action::Copy && entry.to == entry.from;
        let probe = Entry {
            to: if is_duplicate { numbered(&entry.to, 2) } else { entry.to.clone() },
            ..entry.clone()
        };
        authorise_entry(walk, &probe, files.first()).await?;
        let is_free = !walk.is_transfer() || self.is_placed || self.place(walk, &mut entry).await?;
        check_locks(walk, &entry).await?;

        // The undo of a folder's rename takes the whole folder back, so that its shares follow.
        let goes_whole = walk.is_rename() && is_folder(&entry.from) && is_free;
        let (mut is_needed, mut others) = (files.is_empty() || walk.undoes.is_none(), Skips::default());
        loop {
            for file in &files {
                self.examined += 1;
                self.newest = self.newest.max(file.info.order.time);
                match walk.choose(&entry, file) {
                    Choice::Take => {
                        is_needed = true;
                        self.add_file(walk, &entry, file, is_free).await?;
                    }
                    Choice::Skip(SkipReason::Changed) if goes_whole => {
                        others.add(&file.key, SkipReason::Changed)
                    }
                    Choice::Skip(reason) => self.skips.add(&file.key, reason),
                    Choice::Ignore => {}
                }
            }
            let Some(after) = next.filter(|_| !self.is_cut_short()) else { break };
            (files, next) = walk.list(&entry, &after, PAGE_OBJECTS).await?;
        }
        if is_needed {
            (self.carried, self.total.files) = (self.carried + others.count, self.total.files + others.count);
            self.entries.push(entry);
        } else {
            self.skips.append(&others);
        }
        Ok(())
    }

    async fn add_file(
        &mut self,
        walk: &Walk<'_>,
        entry: &Entry,
        file: &FolderFile,
        is_free: bool,
    ) -> Result<(), Failure> {
        let (key, version, to) = (&file.key, &file.info.record, new_key(entry, &file.key));
        if walk.is_transfer() {
            check_new_key(&to)?;
        }
        if !is_plainly_allowed(walk, file, &to)? {
            authorise_file(walk, entry, file).await?;
        }
        if is_folder(key) {
            return Ok(());
        }
        if !is_free && walk.is_in_the_way(file, &to, None).await? {
            self.skips.add(key, SkipReason::NameTaken);
            return Ok(());
        }
        self.total.files += 1;
        self.total.bytes = self.total.bytes.saturating_add(version.summary.size);
        self.drops_acl |=
            walk.action == Action::Move && !walk.is_rename() && version.attributes.acl.is_some();
        Ok(())
    }

    /// Decides what happens if the destination exists. Returns whether no file of the entry can meet another one.
    async fn place(&mut self, walk: &Walk<'_>, entry: &mut Entry) -> Result<bool, Failure> {
        let (wanted, mut number) = (entry.to.clone(), 1);
        loop {
            let name = entry.to.strip_suffix('/').unwrap_or(&entry.to).to_owned();
            let is_file = walk.call.destination_of_move(&walk.destination, &name).await?.is_some();
            let is_a_folder = match walk.call.name_clash(&walk.destination, &name).await? {
                Some(clash @ NameClash::File(_)) => return Err(clash_error(&clash)),
                clash => clash.is_some(),
            };
            let is_repeated = !self.names.insert(name);
            match (is_file || is_a_folder || is_repeated, walk.action) {
                (false, _) => return Ok(true),
                _ if walk.undoes.is_some() => return Ok(false),
                (_, Action::Copy) if number < COPY_NUMBER_MAX => number += 1,
                (_, Action::Move) if !is_repeated && is_file != is_folder(&entry.from) => {
                    entry.replaces = walk.is_rename() && is_file;
                    // Between buckets, folders are merged and no file is replaced.
                    return if walk.is_rename() && !is_file {
                        Err(name_taken(&wanted))
                    } else {
                        Ok(entry.replaces)
                    };
                }
                _ => return Err(name_taken(&wanted)),
            }
            entry.to = numbered(&wanted, number);
        }
    }
}

/// Checks the entry as a whole, before anything is revealed about its destination.
pub(super) async fn authorise_entry(
    walk: &Walk<'_>,
    entry: &Entry,
    first: Option<&FolderFile>,
) -> Result<(), Failure> {
    let (call, [from, to], is_move) = (walk.call, walk.buckets(), walk.action == Action::Move);
    if walk.is_transfer() {
        check_new_key(&entry.to)?;
        Path::new(to, &entry.to).check_names()?;
        let is_inside = is_folder(&entry.from) && entry.to.starts_with(&entry.from);
        if from == to && (entry.to == entry.from || is_inside) {
            return Err(denied("Access Denied: the destination is the source, or lies inside it."));
        }
    }
    if is_move && is_folder(&entry.from) {
        call.refuse_moving_share(&walk.source, &entry.from)?;
    }
    match first {
        Some(file) => authorise_file(walk, entry, file).await?,
        // A shared folder exists even without keys.
        None if walk.is_transfer() => drop(
            Step::new(call, OperationName::PutObject, to, &entry.to)
                .intending(intent(is_move, &entry.to))
                .authorise()
                .await?,
        ),
        None => drop(Step::new(call, OperationName::DeleteObject, from, &entry.from).authorise().await?),
    }
    if walk.is_rename() && is_folder(&entry.from) {
        walk.source.check_keeps_denials([&entry.from, &entry.to])?;
    }
    Ok(())
}

/// A quick test that needs no metadata. A policy may still allow the file because of the headers of its copy.
fn is_plainly_allowed(walk: &Walk<'_>, file: &FolderFile, to: &str) -> Result<bool, Failure> {
    let allows = |bucket, permission, key, object| {
        walk.call.decide_on_key(bucket, permission, key, None, object).map(|it| it.allowed)
    };
    let may_copy = !walk.is_transfer()
        || (allows(&walk.source, Permission::GetObject, &file.key, Some(&file.info))?
            && allows(&walk.destination, Permission::PutObject, to, None)?);
    Ok(may_copy
        && (walk.action == Action::Copy || allows(&walk.source, Permission::DeleteObject, &file.key, None)?))
}

async fn authorise_file(walk: &Walk<'_>, entry: &Entry, file: &FolderFile) -> Result<(), Failure> {
    let (call, item, is_move) = (walk.call, item(entry, file), walk.action == Action::Move);
    if !walk.is_transfer() {
        return walk.deletion(call, file).authorise().await.map(drop);
    }
    let read = Step::new(call, OperationName::GetObject, &walk.source.name, &file.key);
    let to = new_key(entry, &file.key);
    match read.intending(intent(is_move, &to)).authorise().await {
        Err(failure) if !failure.is_missing() => return Err(failure),
        _ => drop(item.copy(call, walk.buckets(), is_move).authorise().await?),
    }
    if is_move {
        item.deletion(call, &walk.source.name).authorise().await?;
    }
    Ok(())
}

/// A user's own locks do not stop them.
pub(super) async fn check_locks(walk: &Walk<'_>, entry: &Entry) -> Result<(), Failure> {
    let (held, [from, to]) = (HeldLocks { tokens: Vec::new(), all_of_user: true }, walk.buckets());
    if walk.action != Action::Copy {
        locks::check(walk.call, &Path::new(from, &entry.from), Change::Remove, &held).await?;
    }
    if walk.is_transfer() {
        locks::check(walk.call, &Path::new(to, &entry.to), Change::Write, &held).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::numbered;

    #[test]
    fn the_number_of_a_copy_comes_before_the_extension() {
        for (path, expected) in [
            ("a/fit.py", "a/fit (2).py"),
            ("run.tar.gz", "run (2).tar.gz"),
            ("v1.2/", "v1.2 (2)/"),
            ("v1.2/Makefile", "v1.2/Makefile (2)"),
            ("a/.bashrc", "a/.bashrc (2)"),
            ("é.", "é. (2)"),
        ] {
            assert_eq!(numbered(path, 2), expected);
        }
    }
}
