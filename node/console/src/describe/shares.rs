//! Describes shares and links.

use mucura_admin_api::calls::shares::{Share, ShareAccess, Shares};
use mucura_identity::links::{self, Link};
use mucura_identity::shares::KnownShare;
use mucura_identity::{AccountError, Accounts};
use mucura_metadata::accounts::Audience;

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
        path: known.share.path.clone(),
        stopped: recipient.is_none() && Link::of(accounts, known.clone())?.is_none(),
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

pub fn shares(
    accounts: &Accounts<'_>,
    given: &[KnownShare],
    received: &[KnownShare],
) -> Result<Shares, AccountError> {
    let all = |list: &[KnownShare]| list.iter().map(|known| share(accounts, known)).collect::<Result<_, _>>();
    Ok(Shares { given: all(given)?, received: all(received)? })
}
