//! Lists the files of an operation's entries, and chooses those that it works on. Plans and steps share this.

use mucura_access::Intent;
use mucura_metadata::ListQuery;
use mucura_metadata::operations::{Action, Entry, SkipReason, Spares, Task, Undone, is_made_by};
use mucura_s3::front_end::{Bucket, Call, Failure, Item, Step, asks_for_copy, has_customer_key, text};
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::request::OperationName;
use mucura_store::FolderFile;

use crate::delete::is_unseen;
use crate::path::denied;

pub(super) struct Walk<'a> {
    pub(super) call: &'a Call<'a>,
    pub(super) action: Action,
    pub(super) undoes: Option<Undone>,
    pub(super) source: Bucket,
    pub(super) destination: Bucket,
}

/// What an operation does about a file in one of its entries.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Choice {
    Take,
    /// It has nothing to do with the operation.
    Ignore,
    Skip(SkipReason),
}

pub(super) fn is_folder(path: &str) -> bool {
    path.ends_with('/')
}

/// The key that a file of this entry is moved or copied to.
pub(super) fn new_key(entry: &Entry, key: &str) -> String {
    format!("{}{}", entry.to, key.strip_prefix(&entry.from).unwrap_or_default())
}

impl<'a> Walk<'a> {
    pub(super) async fn of(call: &'a Call<'a>, task: &Task) -> Result<Self, Failure> {
        let ids = [task.source, task.destination];
        let names = call.fresh.read_accounts(move |accounts| {
            let [source, destination] = ids.map(|id| mucura_metadata::bucket_name(accounts.view, id));
            Ok(source?.zip(destination?))
        });
        let (source, destination) = names.await?.ok_or(ErrorCode::NoSuchBucket)?;
        Self::between(call, task.action, task.undoes, [&source, &destination]).await
    }

    pub(super) async fn between(
        call: &'a Call<'a>,
        action: Action,
        undoes: Option<Undone>,
        [from, to]: [&str; 2],
    ) -> Result<Self, Failure> {
        let (source, destination) =
            (Bucket::find(call, from, None).await?, Bucket::find(call, to, None).await?);
        Ok(Self { call, action, undoes, source, destination })
    }

    pub(super) fn is_transfer(&self) -> bool {
        matches!(self.action, Action::Move | Action::Copy)
    }

    /// Whether files are moved within one bucket, which usually needs no copies.
    pub(super) fn is_rename(&self) -> bool {
        self.action == Action::Move
            && self.source.record.id == self.destination.record.id
            && !asks_for_copy(self.call)
    }

    pub(super) fn buckets(&self) -> [&str; 2] {
        [&self.source.name, &self.destination.name]
    }

    /// Up to `max` files of an entry after a key, and the key after which the listing goes on.
    pub(super) async fn list(
        &self,
        entry: &Entry,
        after: &str,
        max: usize,
    ) -> Result<(Vec<FolderFile>, Option<String>), Failure> {
        let (call, bucket) = (self.call, &self.source.name);
        let intent = if self.action == Action::Move { Intent::Move { to: &entry.to } } else { Intent::Stat };
        if !is_folder(&entry.from) {
            let step = Step::new(call, OperationName::HeadObject, bucket, &entry.from).intending(intent);
            return match step.authorise().await.and_then(|(_, _, subject)| subject.object()) {
                Ok(file) => {
                    Ok((vec![FolderFile { key: entry.from.clone(), info: file.into_inner().info }], None))
                }
                Err(failure) if failure.is_missing() => Ok((Vec::new(), None)),
                Err(failure) => Err(failure),
            };
        }
        let granted = Step::listing(call, bucket, &entry.from, true)?
            .intending(intent)
            .authorise()
            .await?
            .2
            .bucket()?;
        if granted.only_folders.is_some() && self.is_rename() {
            return Err(denied("Access Denied: only a part of this folder is shared with you."));
        }
        let query = ListQuery {
            prefix: entry.from.clone().into(),
            after: after.to_owned().into(),
            max,
            ..ListQuery::default()
        };
        let page = granted.files(&call.fresh.fork(call.deadline()), query).await?;
        Ok((
            page.objects.into_iter().map(FolderFile::from).collect(),
            page.truncated.then(|| text(&page.last)),
        ))
    }

    pub(super) fn choose(&self, entry: &Entry, file: &FolderFile) -> Choice {
        let version = &file.info.record;
        let changed = if is_folder(&file.key) { Choice::Ignore } else { Choice::Skip(SkipReason::Changed) };
        match (self.action, self.undoes) {
            (_, Some(undone)) if !self.was_put_here(undone, entry, file) => {
                if version.arrived() >= undone.started { changed } else { Choice::Ignore }
            }
            (Action::Delete { through, .. }, _) if file.info.order.time > through => changed,
            (Action::Delete { spares: Spares::Unseen { known_through }, .. }, _)
                if is_unseen(
                    (&entry.from, known_through),
                    file.key.as_bytes(),
                    (file.info.order, version),
                ) =>
            {
                Choice::Ignore
            }
            _ if self.is_transfer() && has_customer_key(version) && !asks_for_copy(self.call) => {
                Choice::Skip(SkipReason::CustomerKey)
            }
            _ => Choice::Take,
        }
    }

    /// Whether the operation has copied or renamed this very version to the key that it has now.
    fn was_put_here(&self, undone: Undone, entry: &Entry, FolderFile { key, info }: &FolderFile) -> bool {
        let former = info.record.lineage.renamed.as_ref().map_or(&[][..], |renamed| &renamed.former_keys);
        let was_here = |index: usize| former.get(index).is_none_or(|it| it.key == key.as_bytes());
        if is_made_by(&info.record, self.call.store().site(), undone.id) && was_here(0) {
            return true;
        }
        let origin = new_key(entry, key);
        let renamed = former.iter().position(|it| it.left >= undone.started && it.key == origin);
        self.is_rename() && renamed.is_some_and(|index| was_here(index + 1))
    }

    /// The step that removes a file, unless it has been written since it was listed.
    pub(super) fn deletion<'s>(&'s self, call: &'s Call<'s>, file: &FolderFile) -> Step<'s> {
        Step::new(call, OperationName::DeleteObject, &self.source.name, &file.key)
            .only_of_version(file.info.order)
    }
}

pub(super) fn item(entry: &Entry, file: &FolderFile) -> Item {
    Item::new(file.key.clone(), new_key(entry, &file.key), &file.info)
}
