//! Lists the trash of a bucket, and restores from it.

use bytes::Bytes;
use mucura_admin_api::calls::buckets::Undeleted;
use mucura_admin_api::calls::trash::{Trash, TrashedVersion};
use mucura_admin_api::self_service::storage::{DeletedFile, DeletedFiles};
use mucura_identity::trash::{ListedTrash, Restorable, TrashGrant};
use mucura_identity::{AccountError, Accounts};
use mucura_metadata::TrashPlace;
use mucura_people::ServiceError;
use mucura_s3::front_end::writer;
use mucura_store::{Store, Undelete, UndeletePlace, UndeletedPage};

use tokio::time::Instant;

use super::{name_of, time};

const PAGE: usize = 1000;
/// Few versions are hidden, so a call examines more of them.
const VERSIONS_EXAMINED: usize = 5000;

fn bad_place() -> AccountError {
    AccountError::Invalid("`place` must be the continuation token from the previous response".into())
}

/// Short enough to type. It only has to tell the versions of one key apart.
fn id_of(place: &TrashPlace) -> String {
    blake3::hash(format!("{}:{}", place.change, place.order).as_bytes()).to_hex()[..10].to_owned()
}

fn parse_place(text: &str) -> Option<TrashPlace> {
    let [change, order, key] = Vec::from_iter(text.splitn(3, ':'))[..] else { return None };
    Some(TrashPlace {
        key: Bytes::copy_from_slice(key.as_bytes()),
        change: change.parse().ok()?,
        order: order.parse().ok()?,
    })
}

pub fn list(accounts: &Accounts<'_>, grant: &TrashGrant, place: Option<&str>) -> Result<Trash, AccountError> {
    let after = place.map(|text| parse_place(text).ok_or_else(bad_place)).transpose()?;
    versions(accounts, grant, &grant.list(accounts, after.as_ref(), PAGE)?)
}

/// The prefix of the grant is the key of the file.
pub(crate) fn history(accounts: &Accounts<'_>, grant: &TrashGrant) -> Result<Trash, AccountError> {
    versions(accounts, grant, &grant.history(accounts, PAGE)?)
}

fn versions(
    accounts: &Accounts<'_>,
    grant: &TrashGrant,
    found: &[ListedTrash],
) -> Result<Trash, AccountError> {
    let mut trash = Trash { versions: Vec::new(), place: None };
    for ListedTrash { place, trashed, is_replaced, destination, remover } in found {
        let key = String::from_utf8_lossy(&place.key).into_owned();
        trash.place = (found.len() == PAGE).then(|| format!("{}:{}:{key}", place.change, place.order));
        trash.versions.push(TrashedVersion {
            id: id_of(place),
            size: trashed.version.summary.size,
            modified: time(trashed.version.summary.modified),
            removed: time(trashed.removed),
            replaced: *is_replaced,
            restores_to: (*destination != place.key)
                .then(|| String::from_utf8_lossy(destination).into_owned()),
            new_readers: grant.trashed_needs_consent((place, trashed), destination),
            removed_by: name_of(accounts, remover.map(|it| it.user))?,
            written_by: name_of(accounts, Some(writer::of(&trashed.version)))?,
            key,
        });
    }
    Ok(trash)
}

pub(crate) fn deleted(
    accounts: &Accounts<'_>,
    grant: &TrashGrant,
    place: Option<&str>,
) -> Result<DeletedFiles, AccountError> {
    // The token comes from the client, and must not lead outside the prefix of the grant.
    let within = |after: Option<Bytes>| match after {
        Some(key) if !key.starts_with(grant.prefix().as_bytes()) => Err(bad_place()),
        after => Ok(after),
    };
    let (found, next) = match restore_place(place)? {
        UndeletePlace::Renamed { after }
        | UndeletePlace::RenamedInTrash { after }
        | UndeletePlace::Markers { after } => {
            match grant.hidden(accounts, within(after)?.as_deref(), VERSIONS_EXAMINED)? {
                (found, None) => (found, Some(UndeletePlace::Removed { after: None })),
                (found, after) => (found, Some(UndeletePlace::Markers { after })),
            }
        }
        UndeletePlace::Removed { after } => {
            let (found, last) = grant.deleted(accounts, within(after)?.as_deref(), PAGE)?;
            (found, last.map(|key| UndeletePlace::Removed { after: Some(key) }))
        }
    };
    let describe = |Restorable { key, size, removed, markers, place, needs_consent, removed_by }| {
        Ok(DeletedFile {
            removed_by: name_of(accounts, removed_by)?,
            new_readers: needs_consent,
            key: String::from_utf8_lossy(&key).into_owned(),
            size,
            removed: time(removed),
            id: place.as_ref().map(id_of),
            markers: markers.iter().map(ToString::to_string).collect(),
        })
    };
    Ok(DeletedFiles {
        files: found.into_iter().map(describe).collect::<Result<_, AccountError>>()?,
        place: next.as_ref().map(UndeletePlace::to_token),
    })
}

/// Finds the version that has this id in a listing. The prefix of the grant is its key.
pub(crate) fn find(
    accounts: &Accounts<'_>,
    grant: &TrashGrant,
    id: &str,
) -> Result<TrashPlace, AccountError> {
    let (key, mut after) = (grant.prefix(), None);
    loop {
        let page = grant.list(accounts, after.as_ref(), PAGE)?;
        let places =
            Vec::from_iter(page.into_iter().map(|listed| listed.place).filter(|place| place.key == key));
        if let Some(place) = places.iter().find(|place| id_of(place) == id.trim()) {
            return Ok(place.clone());
        }
        let missing = || AccountError::NotFound(format!("the trash has no version {id} of {key}").into());
        after = Some(places.into_iter().nth(PAGE - 1).ok_or_else(missing)?);
    }
}

/// Reads the continuation token of a restore.
pub fn restore_place(token: Option<&str>) -> Result<UndeletePlace, AccountError> {
    UndeletePlace::parse(token).ok_or_else(bad_place)
}

pub async fn restore(store: &Store, wanted: &Undelete, deadline: Instant) -> Result<Undeleted, ServiceError> {
    let UndeletedPage { restored, denied, withheld, unreadable, next, .. } =
        store.undelete(wanted, deadline).await?;
    Ok(Undeleted {
        restored,
        denied: (denied > 0).then_some(denied),
        withheld: (withheld > 0).then_some(withheld),
        unreadable: (unreadable > 0).then_some(unreadable),
        place: next.as_ref().map(UndeletePlace::to_token),
    })
}
