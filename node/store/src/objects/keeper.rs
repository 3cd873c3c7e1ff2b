//! Has the keeper of a bucket rename, restore or lock the versions whose data is not at this site.
//!
//! This site has authorised the request, as for any other write to its replica. The command then travels instead of the data.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use mucura_identity::ROOT_USER;
use mucura_metadata::keeping::other_keeper;
use mucura_metadata::{
    BeginFolderRename, ChangeKeeping, Command, ExecuteError, ListQuery, NoteForwarded, ObjectCommand, Origin,
    OriginKind, Outcome, Rejection, RenameCommand, Reply, ReplyType, TrashPlace, VersionChange,
    VersionSource, View, bucket_by_id, list_files, refusal_of_write, site_name, trashed_at, version_at,
};
use mucura_types::{BucketId, Order};
use serde::{Deserialize, Serialize};
use tokio::time::{Duration, Instant};

use crate::error::StoreError;
use crate::objects::folder_rename::{FolderFile, Verdict};
use crate::objects::forwarding::{ForwardedApi, ForwardedBody, ForwardedRequest, ForwardedResponse};
use crate::store::Store;

/// The most commands in one request, and the most bytes.
const COMMANDS_MAX: usize = 1000;
const REQUEST_BYTES_MAX: usize = 8 << 20;
const AT_ONCE: usize = 32;
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Serialize, Deserialize)]
struct Request {
    origin: Origin,
    commands: Vec<Command>,
}

/// Another site that has all data of a bucket.
#[derive(Clone, Debug)]
pub struct Keeper {
    bucket: BucketId,
    name: String,
}

/// The version that a command moves, and its keys before and after.
struct Moved<'a> {
    source: Source<'a>,
    /// The new key, and the data key as it must be wrapped for it.
    to: Option<(&'a Bytes, &'a mut Option<Bytes>)>,
}

enum Source<'a> {
    Stored(&'a Bytes, Order),
    Trashed(&'a mut TrashPlace),
}

/// `None` for a command that neither renames nor restores a version of this bucket.
fn moved(command: &mut Command, bucket: BucketId) -> Option<Moved<'_>> {
    let (of, source, to) = match command {
        Command::Object(ObjectCommand::RestoreVersion(it)) => {
            (it.bucket, Source::Trashed(&mut it.place), None)
        }
        Command::Object(ObjectCommand::RestoreOver(it)) => (it.bucket, Source::Trashed(&mut it.place), None),
        Command::Rename(RenameCommand::RestoreTo(it)) => {
            (it.bucket, Source::Trashed(&mut it.place), Some((&it.to, &mut it.wrapped_key)))
        }
        Command::Rename(RenameCommand::RenameVersion(it)) => {
            (it.bucket, Source::Stored(&it.from, it.source), Some((&it.to, &mut it.wrapped_key)))
        }
        Command::Rename(RenameCommand::UndoRename(it)) => {
            let source = match &mut it.source {
                VersionSource::Stored(place) => Source::Stored(&place.key, place.order),
                VersionSource::Trashed(place) => Source::Trashed(place),
            };
            (it.bucket, source, Some((&it.to, &mut it.wrapped_key)))
        }
        _ => return None,
    };
    (of == bucket).then_some(Moved { source, to })
}

/// The calling site's side.
impl Store {
    pub async fn change_keeping(&self, change: ChangeKeeping, deadline: Instant) -> Result<(), StoreError> {
        self.metadata().gateway.repeatable(change, deadline).await
    }

    /// The keeper that acts for this caller, if it is another site. Root's requests stay at their site.
    pub async fn keeper(&self, bucket: BucketId, origin: &Origin) -> Result<Option<Keeper>, StoreError> {
        let (own, is_root) = (self.site(), origin.user.is_none_or(|user| user == ROOT_USER));
        let read = move |view: &dyn View| {
            let Some(record) = bucket_by_id(view, bucket)?.filter(|_| !is_root) else { return Ok(None) };
            if refusal_of_write(view, &record, false)?.is_some() {
                return Ok(None);
            }
            let name = other_keeper(view, own, &record)?.map(|site| site_name(view, site)).transpose()?;
            Ok(name.map(|name| Keeper { bucket, name }))
        };
        self.metadata().read(read).await
    }

    /// Sends commands with the sizes of their files, and returns when this site has applied their changes.
    ///
    /// # Errors
    /// `Elsewhere`: the keeper is unreachable. `TimedOut`: the commands may have taken effect.
    pub(crate) async fn all_at_keeper(
        &self,
        keeper: &Keeper,
        origin: &Origin,
        commands: Vec<(Command, u64)>,
    ) -> Result<Vec<Outcome>, StoreError> {
        let mut outcomes = Vec::new();
        for batch in commands.chunks(COMMANDS_MAX) {
            let sent =
                self.send_to_keeper(keeper, origin, batch.iter().map(|(it, _)| it.clone()).collect()).await?;
            let mut notes = Vec::new();
            for ((mut command, size), _) in batch.iter().cloned().zip(&sent).filter(|(_, it)| it.is_ok()) {
                let restored = match moved(&mut command, keeper.bucket).map(|moved| moved.source) {
                    Some(Source::Trashed(place)) => Some(place.clone()),
                    Some(Source::Stored(..)) if origin.kind.operation().is_some() => None,
                    _ => continue,
                };
                let (note, deadline) = (
                    NoteForwarded { bucket: keeper.bucket, size, restored },
                    Instant::now() + COMMAND_TIMEOUT,
                );
                notes.push(self.metadata().gateway.once_from(origin.clone(), note, deadline));
            }
            // The changes have been made, and a lost note leaves only a count or an entry of the trash outdated.
            stream::iter(notes).buffered(AT_ONCE).count().await;
            outcomes.extend(sent);
        }
        Ok(outcomes)
    }

    /// As [`Store::all_at_keeper`], for one command.
    pub fn at_keeper<'a, R: ReplyType>(
        &'a self,
        keeper: &'a Keeper,
        origin: &'a Origin,
        (command, size): (impl mucura_metadata::TypedCommand<Reply = R>, u64),
    ) -> BoxFuture<'a, Result<R, StoreError>> {
        let commands = vec![(command.into(), size)];
        Box::pin(async move {
            let outcome =
                self.all_at_keeper(keeper, origin, commands).await?.pop().ok_or(StoreError::TimedOut)?;
            R::from_wire(outcome?).map_err(StoreError::internal)
        })
    }

    async fn send_to_keeper(
        &self,
        Keeper { bucket, name }: &Keeper,
        origin: &Origin,
        commands: Vec<Command>,
    ) -> Result<Vec<Outcome>, StoreError> {
        // The keeper does not know this site's operations.
        let kind = if origin.kind.operation().is_some() { OriginKind::Plain } else { origin.kind };
        let (count, origin) = (commands.len(), Origin { kind, ..origin.clone() });
        let body = postcard::to_vec(&Request { origin, commands }).map_err(StoreError::internal)?;
        let request = ForwardedRequest {
            api: ForwardedApi::Keeper,
            id: None,
            method: String::new(),
            target: String::new(),
            headers: Vec::new(),
            source_ip: None,
            is_secure: true,
            credential: None,
            signature: None,
        };
        let response =
            self.forward((name, vec![*bucket]), request, stream::iter([Ok(body.into())]).boxed()).await?;
        let outcomes = postcard::from_bytes::<Vec<Outcome>>(&response.body).ok();
        outcomes.filter(|outcomes| outcomes.len() == count).ok_or(StoreError::TimedOut)
    }
}

/// The keeper's side.
impl Store {
    /// Executes the commands that a site of this bucket sends. After a failure the response has no body.
    pub async fn serve_as_keeper(&self, bucket: BucketId, body: ForwardedBody<'_>) -> ForwardedResponse {
        let (status, body) = match self.execute_request(bucket, body).await {
            Ok(body) => (200, body),
            Err(error) => {
                tracing::info!(%bucket, %error, "a request of another site to the keeper has failed");
                (503, Bytes::new())
            }
        };
        ForwardedResponse { status, headers: Vec::new(), body }
    }

    async fn execute_request(
        &self,
        bucket: BucketId,
        mut body: ForwardedBody<'_>,
    ) -> Result<Bytes, StoreError> {
        let mut bytes = Vec::new();
        while let Some(piece) = body.next().await {
            bytes.extend_from_slice(&piece.map_err(|_| StoreError::Body)?);
            if bytes.len() > REQUEST_BYTES_MAX {
                return Err(StoreError::Body);
            }
        }
        let Request { origin, commands } = postcard::from_bytes(&bytes).map_err(|_| StoreError::Body)?;
        if commands.len() > COMMANDS_MAX || origin.kind.operation().is_some() {
            return Err(StoreError::Body);
        }
        let running =
            Vec::from_iter(commands.into_iter().map(|command| self.execute(bucket, &origin, command)));
        let outcomes: Vec<Outcome> = stream::iter(running).buffered(AT_ONCE).try_collect().await?;
        Ok(postcard::to_vec(&outcomes).map_err(StoreError::internal)?.into())
    }

    async fn execute(
        &self,
        bucket: BucketId,
        origin: &Origin,
        command: Command,
    ) -> Result<Outcome, StoreError> {
        let result = match command {
            Command::Rename(RenameCommand::BeginFolderRename(begin)) if begin.rename.bucket == bucket => {
                self.rename_folder_as_keeper(begin).await
            }
            command => match self.for_this_site(bucket, command).await {
                Ok(command) => {
                    self.metadata()
                        .gateway
                        .send_once(origin.clone(), command, Instant::now() + COMMAND_TIMEOUT)
                        .await
                }
                Err(error) => Err(error),
            },
        };
        match result {
            Err(StoreError::Rejected(rejection)) => Ok(Err(rejection)),
            other => other.map(Ok),
        }
    }

    /// Refuses all commands but renames, restores and locks. Each site has its own places in the trash, and its own keys.
    async fn for_this_site(&self, bucket: BucketId, mut command: Command) -> Result<Command, StoreError> {
        if let Command::Object(ObjectCommand::ChangeVersion(it)) = &command
            && it.bucket == bucket
            && matches!(it.change, VersionChange::Retention { .. } | VersionChange::LegalHold(_))
        {
            return Ok(command);
        }
        let Moved { source, to } = moved(&mut command, bucket).ok_or(StoreError::Body)?;
        let (key, order, is_trashed) = match &source {
            Source::Stored(key, order) => ((*key).clone(), *order, false),
            Source::Trashed(place) => (place.key.clone(), place.order, true),
        };
        let name = key.clone();
        let read = move |view: &dyn View| {
            Ok::<_, ExecuteError>(match is_trashed {
                true => trashed_at(view, bucket, &name, order)?.map(|(place, it)| (Some(place), it.version)),
                false => version_at(view, bucket, &name, order)?.map(|version| (None, version)),
            })
        };
        let gone = if is_trashed { Rejection::NoSuchVersion } else { Rejection::PreconditionFailed };
        let (own_place, version) = self.metadata().read(read).await?.ok_or(gone)?;
        if let (Source::Trashed(place), Some(own_place)) = (source, own_place) {
            *place = own_place;
        }
        if let Some((to, wrapped_key)) = to {
            let wrap = |encryption| self.node_keys().wrap_for(encryption, bucket, [&key, to]);
            *wrapped_key = version.attributes.encryption.as_ref().map(wrap).transpose()?;
        }
        Ok(command)
    }

    async fn rename_folder_as_keeper(&self, begin: BeginFolderRename) -> Result<Reply, StoreError> {
        let authority = self.objects().remote.rename_authority.get().and_then(std::sync::Weak::upgrade);
        let authority = authority.ok_or(Rejection::NotRenamable)?;
        // The shares move at the beginning, so a caller whom this site refuses must not get that far.
        let (bucket, query) = (
            begin.rename.bucket,
            ListQuery { prefix: begin.rename.from.clone(), max: 1, ..ListQuery::default() },
        );
        let first = self.metadata().read(move |view| list_files(view, bucket, &query)).await?.objects;
        let first = Vec::from_iter(first.into_iter().map(FolderFile::from));
        if authority.judge(&begin.rename, &first).await?.0.contains(&Verdict::Denied) {
            return Err(Rejection::NotRenamable.into());
        }
        let begin = BeginFolderRename { stamp: None, page: None, ..begin };
        Ok(Reply::Renamed { is_complete: true, left: self.rename_folder(begin, &*authority).await? })
    }
}
