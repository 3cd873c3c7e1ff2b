//! Links for people without an account, and drop boxes.
//!
//! A link is a share for whoever has its secret, and is named by a hash of it. Only the site that made it keeps the
//! secret, encrypted. Opening a link yields a session token. Its holder is a requester of its own, and each request looks
//! up the link and what its maker may do now.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use mucura_access::{Action, LinkLimit, LinkMaker};
use mucura_metadata::accounts::{Audience, Entry, EntryId, Generations, Kind, Value, entries_named, indexed};
use mucura_metadata::stewards::{Cause, steward};
use mucura_metadata::usage::{Class, Quota, default_quota};
use mucura_metadata::{BucketRecord, ListQuery, current_version, list_objects};
use mucura_s3_wire::time::amz_date;
use mucura_types::units::SizeUnits;
use mucura_types::{GroupRole, PlantedBug, SiteId, is_planted};

use crate::accounts::{Accounts, to_text};
use crate::authenticate::{credential, limits, of_token};
use crate::error::{AccountError, Denial, Message};
use crate::grant::Caller;
use crate::plan::Plan;
use crate::principal::{ANONYMOUS_NAME, ANONYMOUS_USER, Credential, CredentialKind, Parent, Principal};
use crate::sessions::{self, LIFETIME_MAX_MS, NewSession, TemporaryCredentials};
use crate::shares::{self, KnownShare};
use crate::standing::Standing;
use crate::{groups, link_urls, macaroon, quotas, users};

/// For how long a link works unless its maker chooses otherwise.
pub const DEFAULT_LIFETIME_S: u64 = 30 * 86_400;
/// Without this limit, visitors could fill the metadata with empty files.
pub const DROP_BOX_OBJECTS: u64 = 10_000;

/// The settings of a link that is to be made.
#[derive(Clone, Debug, Default)]
pub struct NewLink {
    pub bucket: String,
    /// An object or a folder.
    pub path: String,
    pub is_drop_box: bool,
    pub lifetime_s: Option<u64>,
    pub openings_max: Option<u64>,
}

impl NewLink {
    fn check(&self, accounts: &Accounts<'_>) -> Result<u64, AccountError> {
        if self.openings_max == Some(0) {
            return Err(AccountError::Invalid(Message::because(
                "NoOpenings",
                "a link must open at least once",
            )));
        }
        let lifetime_s = self.lifetime_s.unwrap_or(DEFAULT_LIFETIME_S);
        users::expiry(accounts, lifetime_s).map(|_| lifetime_s)
    }
}

fn name_of(secret: &str) -> String {
    format!("link {}", &blake3::hash(secret.as_bytes()).to_hex()[..32])
}

/// Creates the bucket of a drop box. Its link is made in a second change, when the bucket has an id.
pub fn create_drop_box(
    plan: &mut Plan<'_>,
    caller: &Principal,
    new: &NewLink,
    bytes: u64,
) -> Result<(), AccountError> {
    caller.check_signed_in_here(plan)?;
    quotas::check_enabled(plan)?;
    new.check(plan)?;
    shares::check_count(plan, caller.user)?;
    // The quota of the new bucket takes the place of the operator's default, so it must not be higher.
    let default = default_quota(plan.view, plan.site, Class::Bucket)?.effective();
    if let Some(limit) = default.bytes.filter(|limit| bytes > *limit) {
        let limit = SizeUnits::of(limit).format(limit);
        return Err(AccountError::Invalid(Message::about(
            "DropBoxTooLarge",
            &limit,
            format!("a bucket can hold at most {limit} at this site; make the drop box smaller"),
        )));
    }
    let objects = default.objects.map_or(DROP_BOX_OBJECTS, |limit| limit.min(DROP_BOX_OBJECTS));
    let quota = Quota { bytes: Some(bytes), objects: Some(objects), buckets: None };
    groups::create_enforced_bucket(plan, caller.user, &new.bucket, quota, Vec::new())
}

pub(crate) fn check_not_blocked(bucket: &BucketRecord, name: &str) -> Result<(), AccountError> {
    if bucket.public_access.is_some_and(|block| block.block_public_policy || block.restrict_public_buckets) {
        return Err(AccountError::Forbidden(Message::because(
            "LinksBlocked",
            format!("the public access block of {name} forbids links"),
        )));
    }
    Ok(())
}

/// Makes a link. Returns its id and its secret.
pub fn create(
    plan: &mut Plan<'_>,
    caller: &Caller,
    new: &NewLink,
    password_hash: Option<&str>,
) -> Result<(String, String), AccountError> {
    if new.is_drop_box && mucura_metadata::bucket(plan.view, &new.bucket)?.is_none() {
        let message =
            format!("there is no bucket {}; to create a drop box, give its size with --bytes", new.bucket);
        return Err(AccountError::NotFound(message.into()));
    }
    let granted = |path: &str| shares::grant(plan, caller, Action::CreateLink, (&new.bucket, path));
    let bucket = granted(&new.path)?.bucket().clone();
    let lifetime_s = new.check(plan)?;
    check_not_blocked(&bucket, &new.bucket)?;
    let mut path = new.path.clone();
    if new.is_drop_box {
        let quota = quotas::settings(plan, quotas::Target::Bucket(bucket.id))?.quota.effective();
        if quota.bytes.is_none() {
            return Err(AccountError::Conflict(Message::because(
                "NoQuota",
                format!("the bucket {} has no quota, so it cannot be a drop box", new.bucket),
            )));
        }
        path = shares::as_folder(&path);
    } else if !path.is_empty() && current_version(plan.view, bucket.id, path.as_bytes())?.is_none() {
        path = shares::as_folder(&path);
        let query = ListQuery { prefix: path.clone().into(), max: 1, ..ListQuery::default() };
        if list_objects(plan.view, bucket.id, &query)?.objects.is_empty() {
            return Err(AccountError::NotFound(
                format!("there is no file or folder {}/{}", new.bucket, new.path).into(),
            ));
        }
    }
    let grant = granted(&path)?;
    let secret = URL_SAFE_NO_PAD.encode(plan.random::<16>()?);
    let generations = users::user(plan, caller.principal.user)?.generations;
    let audience =
        Audience::Link { is_drop_box: new.is_drop_box, openings_max: new.openings_max, generations };
    let name = name_of(&secret);
    let id = shares::store(plan, &grant, (&name, password_hash), audience, Some(lifetime_s))?;
    if mucura_metadata::format_version(plan.view)? >= mucura_metadata::shares::FORMAT_VERSION {
        plan.put_secret(bucket.owner, &name, Value::LinkSecret, secret.as_bytes(), None)?;
    }
    Ok((id, secret))
}

/// Finds the link with this id, if the caller could make it now.
pub(crate) fn managed_by(
    accounts: &Accounts<'_>,
    caller: &Caller,
    id: &str,
) -> Result<KnownShare, AccountError> {
    let is_wanted =
        |known: &KnownShare| known.id() == id && matches!(known.share.audience, Audience::Link { .. });
    let known = shares::given(accounts, &caller.principal)?.into_iter().find(is_wanted);
    let known = known.ok_or_else(|| AccountError::NotFound("there is no link with this ID".into()))?;
    let grant = shares::grant(accounts, caller, Action::CreateLink, (&known.bucket_name, &known.share.path))?;
    check_not_blocked(grant.bucket(), &known.bucket_name)?;
    Ok(known)
}

/// The secret of a link. Only its maker gets it, because another manager could still use it after leaving the group.
pub fn secret(accounts: &Accounts<'_>, caller: &Caller, id: &str) -> Result<String, AccountError> {
    let known = managed_by(accounts, caller, id)?;
    if known.share.maker != caller.principal.user {
        let message = Message::because("NotLinkMaker", "only the person who made a link can see its URL");
        return Err(AccountError::Forbidden(message));
    }
    let EntryId { subject, name, .. } = &known.entry.id;
    let entry = accounts.entry(*subject, Kind::LinkSecret, name)?.ok_or_else(|| {
        AccountError::NotFound(Message::because(
            "LinkUrlUnknown",
            "this site does not know the URL of the link, because another site or an earlier release made it",
        ))
    })?;
    to_text(accounts.secret(&entry)?)
}

/// Whether this entry is the secret of a link that is revoked or gone.
pub(crate) fn is_unused_secret(accounts: &Accounts<'_>, entry: &Entry) -> Result<bool, AccountError> {
    let EntryId { subject, kind, name, .. } = &entry.id;
    if *kind != Kind::LinkSecret {
        return Ok(false);
    }
    let links = entries_named(accounts.view, *subject, Kind::Share, name)?;
    Ok(links.is_empty() || links.iter().any(|link| link.value() == Some(&Value::ShareRevoked)))
}

/// A link that works now.
#[derive(Clone, Debug)]
pub struct Link {
    pub known: KnownShare,
    pub is_drop_box: bool,
    pub openings_max: Option<u64>,
    maker: LinkMaker,
}

impl Link {
    /// Finds the link with this secret. All reasons for which there is none look the same.
    pub fn find(accounts: &Accounts<'_>, secret: &str) -> Result<Self, AccountError> {
        Self::named(accounts, &name_of(secret))?.ok_or_else(gone)
    }

    fn named(accounts: &Accounts<'_>, name: &str) -> Result<Option<Self>, AccountError> {
        let known =
            shares::in_force(accounts, indexed(accounts.view, Kind::Share, Some(name))?)?.into_iter().next();
        Ok(known.map(|known| Self::of(accounts, known)).transpose()?.flatten())
    }

    /// `None` if the share is no link, or if its maker's account or role, or the bucket's public access block stops it.
    pub fn of(accounts: &Accounts<'_>, known: KnownShare) -> Result<Option<Self>, AccountError> {
        let Audience::Link { is_drop_box, openings_max, generations } = known.share.audience.clone() else {
            return Ok(None);
        };
        let is_active =
            |maker: &Standing| maker.denial(accounts.now).is_none() && !maker.has_revoked(&generations);
        let is_blocked = known.bucket.public_access.is_some_and(|block| block.restrict_public_buckets);
        let Some(maker) =
            Standing::of(accounts, known.share.maker)?.filter(|maker| !is_blocked && is_active(maker))
        else {
            return Ok(None);
        };
        let groups = groups::memberships(accounts, maker.id, &maker.asserted(accounts.now))?;
        let (mut maker, owner) =
            (LinkMaker { id: maker.id, name: maker.record.name, groups }, known.bucket.owner);
        if is_planted(PlantedBug::LinkOutlivesRole) {
            maker.id = owner;
        }
        let has_role = maker.id == owner || maker.requester().role_in(owner) == Some(GroupRole::Manager);
        Ok(has_role.then_some(Self { known, is_drop_box, openings_max, maker }))
    }

    /// Whether the link opens without a form, so that a plain GET can use it.
    pub fn is_direct(&self) -> bool {
        self.openings_max.is_none() && !self.known.has_password()
    }

    pub fn password_hash(&self, accounts: &Accounts<'_>) -> Result<Option<String>, AccountError> {
        self.known.has_password().then(|| to_text(accounts.secret(&self.known.entry)?)).transpose()
    }

    /// Fails if the link is counted, and cannot be opened here or any more.
    pub fn check_openings(&self, accounts: &Accounts<'_>) -> Result<(), AccountError> {
        let (Some(max), author) = (self.openings_max, self.known.entry.id.author) else { return Ok(()) };
        let author = managing_site(accounts, author)?;
        if author != accounts.site {
            let site = accounts.site_name(author)?;
            return Err(AccountError::Conflict(Message::about(
                "LinkOfOtherSite",
                &site,
                format!("this link opens only at the site {site}, which counts its uses"),
            )));
        }
        if openings(accounts, &self.known)? >= max {
            return Err(AccountError::Forbidden(Message::because(
                "LinkUsedUp",
                "this link has been opened as often as its maker allowed",
            )));
        }
        Ok(())
    }
}

/// The link that a URL belongs to, also if it is stopped. The URL can be that of the link, or that of a visit.
pub fn with_url(accounts: &Accounts<'_>, url: &str) -> Result<Option<KnownShare>, AccountError> {
    let Some(secret) = link_urls::find_secret(url).and_then(|range| url.get(range)) else { return Ok(None) };
    let name = match macaroon::open(accounts, secret).map(|signed| signed.value.parent) {
        Ok(Parent::Link { name, .. }) => name,
        _ => name_of(secret),
    };
    Ok(shares::unrevoked(accounts, indexed(accounts.view, Kind::Share, Some(&name))?)?.pop())
}

/// The site that counts and changes the links of `author`: that site itself, or the one that has adopted it after its loss.
pub(crate) fn managing_site(accounts: &Accounts<'_>, author: SiteId) -> Result<SiteId, AccountError> {
    Ok(steward(accounts.view, author)?.filter(|it| it.cause == Cause::Loss).map_or(author, |it| it.usual))
}

fn gone() -> AccountError {
    AccountError::NotFound(Message::because(
        "NoSuchLink",
        "this link does not exist, has expired or was revoked",
    ))
}

/// How often a counted link was opened.
pub fn openings(accounts: &Accounts<'_>, known: &KnownShare) -> Result<u64, AccountError> {
    let id = &known.entry.id;
    let counts = entries_named(accounts.view, id.subject, Kind::LinkOpenings, &id.name)?.into_iter();
    Ok(counts
        .filter_map(|entry| {
            if let Some(Value::LinkOpenings(count)) = entry.record.value { Some(count) } else { None }
        })
        .max()
        .unwrap_or(0))
}

/// Opens a link whose password, if it has one, was verified. Returns the text that stands for the visit.
pub fn open(plan: &mut Plan<'_>, secret: &str) -> Result<String, AccountError> {
    let link = Link::find(plan, secret)?;
    link.check_openings(plan)?;
    let id = &link.known.entry.id;
    if link.openings_max.is_some() {
        let count = Value::LinkOpenings(openings(plan, &link.known)? + 1);
        plan.put_until(id.subject, &id.name, count, link.known.share.expires);
    }
    let folder = match link.is_drop_box {
        true => format!("{}-{}/", amz_date(plan.now.0), hex::encode(plan.random::<8>()?)),
        false => String::new(),
    };
    let parent = Parent::Link { name: id.name.clone(), folder };
    let base = credential(plan, CredentialKind::WebIdentity, parent, &Generations::new());
    let visitor = principal(plan, Credential { expires: link.known.share.expires, ..base })?;
    let session = NewSession::plain(u32::try_from(LIFETIME_MAX_MS / 1000).unwrap_or(u32::MAX));
    Ok(macaroon::bearer(&sessions::sign(plan, &visitor, &session)?))
}

/// The principal of a credential whose parent is a link, by the present state of that link.
pub(crate) fn principal(accounts: &Accounts<'_>, credential: Credential) -> Result<Principal, AccountError> {
    let Parent::Link { name, folder } = &credential.parent else { return Err(Denial::InvalidToken.into()) };
    let Link { known, is_drop_box, maker, .. } = Link::named(accounts, name)?.ok_or(Denial::TokenRevoked)?;
    let mut limits = limits(accounts, &credential, Vec::new())?;
    limits.link = Some(LinkLimit {
        bucket: known.bucket.id,
        path: format!("{}{folder}", known.share.path),
        is_drop_box,
        maker,
        is_waiting: known.is_waiting,
    });
    Ok(Principal {
        user: ANONYMOUS_USER,
        name: ANONYMOUS_NAME.to_owned(),
        groups: Vec::new(),
        limits,
        credential,
    })
}

/// Whether the visitor's link still opens what it did when the request was authenticated.
pub fn is_unchanged(accounts: &Accounts<'_>, visitor: &Principal) -> Result<bool, AccountError> {
    match principal(accounts, visitor.credential.clone()) {
        Err(AccountError::Denied(_)) => Ok(false),
        now => Ok(now?.limits.link == visitor.limits.link),
    }
}

/// An opened link, with credentials for S3.
#[derive(Clone)]
pub struct LinkVisit {
    pub bucket: String,
    pub limit: LinkLimit,
    pub credentials: TemporaryCredentials,
}

/// Verifies the text that [`open`] has returned.
pub fn visit(accounts: &Accounts<'_>, text: &str) -> Result<LinkVisit, AccountError> {
    let find = || {
        let signed = macaroon::open(accounts, text)?;
        let credentials = sessions::credentials(&signed);
        let limit =
            of_token(accounts, signed, CredentialKind::SessionToken)?.0.limits.link.ok_or_else(gone)?;
        Ok(LinkVisit {
            bucket: mucura_metadata::bucket_name(accounts.view, limit.bucket)?.ok_or_else(gone)?,
            limit,
            credentials,
        })
    };
    find().map_err(|error| match error {
        AccountError::Denied(Denial::TokenExpired) => AccountError::NotFound(Message::because(
            "VisitEnded",
            "this visit has ended; open the link again",
        )),
        AccountError::Denied(_) => gone(),
        other => other,
    })
}
