//! Describes shares and links.

use mucura_admin_api::calls::shares::{Share, ShareAccess, Shares, SuspensionReason};
use mucura_admin_api::self_service::storage::SharePreview;
use mucura_identity::links::{self, Link};
use mucura_identity::shares::{KnownShare, RemoteShare};
use mucura_identity::suspensions::explanation;
use mucura_identity::{AccountError, Accounts};
use mucura_metadata::ListPage;
use mucura_metadata::accounts::Audience;
use mucura_metadata::shares::Suspension;
use mucura_types::UserId;

use super::{owner_name, time};

pub fn share(accounts: &Accounts<'_>, known: &KnownShare) -> Result<Share, AccountError> {
    let (recipient, access, openings_max) = match known.share.audience {
        Audience::Account { id, may_write } => (
            Some(owner_name(accounts, id)?),
            if may_write { ShareAccess::Write } else { ShareAccess::Read },
            None,
        ),
        Audience::Link { is_drop_box, openings_max, .. } => {
            (None, if is_drop_box { ShareAccess::Upload } else { ShareAccess::Read }, openings_max)
        }
    };
    Ok(Share {
        id: known.id().to_owned(),
        bucket: known.bucket_name.clone(),
        site: None,
        site_url: None,
        path: known.share.path.clone(),
        stopped: recipient.is_none() && Link::of(accounts, known.clone())?.is_none(),
        waiting: known.is_waiting,
        suspended: known.suspension().map(reason),
        recipient,
        access,
        maker: owner_name(accounts, known.share.maker)?,
        created: time(known.share.created),
        expires: known.share.expires.map(time),
        password: known.has_password(),
        openings: openings_max.map(|_| links::openings(accounts, known)).transpose()?,
        openings_max,
    })
}

/// The shares with these recipients in buckets that only other sites have.
pub fn received_elsewhere(
    accounts: &Accounts<'_>,
    recipients: &[UserId],
) -> Result<Vec<Share>, AccountError> {
    let found = mucura_identity::shares::received_elsewhere(accounts, recipients)?;
    found.into_iter().map(|share| remote_share(accounts, share)).collect()
}

fn remote_share(
    accounts: &Accounts<'_>,
    RemoteShare { id, share, bucket }: RemoteShare,
) -> Result<Share, AccountError> {
    let (recipient, may_write) = match share.audience {
        Audience::Account { id, may_write } => (Some(owner_name(accounts, id)?), may_write),
        Audience::Link { .. } => (None, false),
    };
    Ok(Share {
        id,
        bucket: bucket.name,
        site: Some(accounts.site_name(bucket.site)?),
        site_url: accounts.console_url(bucket.site)?,
        path: share.path,
        recipient,
        access: if may_write { ShareAccess::Write } else { ShareAccess::Read },
        maker: owner_name(accounts, share.maker)?,
        created: time(share.created),
        expires: share.expires.map(time),
        password: false,
        openings: None,
        openings_max: None,
        stopped: false,
        waiting: false,
        suspended: None,
    })
}

pub fn shares(
    accounts: &Accounts<'_>,
    given: &[KnownShare],
    received: &[KnownShare],
) -> Result<Shares, AccountError> {
    let all =
        |list: &[KnownShare]| list.iter().map(|known| share(accounts, known)).collect::<Result<Vec<_>, _>>();
    let (suspended, given) = all(given)?.into_iter().partition(|share| share.suspended.is_some());
    Ok(Shares { given, received: all(received)?, suspended })
}

fn reason(suspension: Suspension) -> SuspensionReason {
    match suspension {
        Suspension::Departed => SuspensionReason::Departed,
        Suspension::ForeignFile => SuspensionReason::ForeignFile,
        Suspension::Conflict => SuspensionReason::Conflict,
        Suspension::LostChanges => SuspensionReason::LostChanges,
        Suspension::Recovered => SuspensionReason::Recovered,
        Suspension::DenyLifted => SuspensionReason::DenyLifted,
    }
}

pub(crate) fn preview(
    accounts: &Accounts<'_>,
    known: &KnownShare,
    mut page: ListPage,
) -> Result<SharePreview, AccountError> {
    const LISTED_MAX: usize = 100;
    page.objects.sort_by_key(|file| std::cmp::Reverse(file.order));
    Ok(SharePreview {
        share: share(accounts, known)?,
        explanation: known.suspension().map(|reason| explanation(reason).to_owned()),
        files: page.objects.len() as u64,
        bytes: page.objects.iter().map(|file| file.summary.size).sum(),
        truncated: page.truncated,
        keys: page
            .objects
            .iter()
            .take(LISTED_MAX)
            .map(|file| String::from_utf8_lossy(&file.key).into_owned())
            .collect(),
    })
}
