//! The rules for the names of users and groups, which every way of creating or renaming one applies.

use mucura_metadata::accounts::{Kind, entries_of};
use mucura_metadata::{ExecuteError, View, remote_buckets, user_by_name};
use mucura_s3_wire::request::check_bucket_name;
use mucura_types::UserId;

use crate::accounts::Accounts;
use crate::error::{AccountError, Message};
use crate::principal::{ANONYMOUS_NAME, ROOT_NAME, ROOT_USER};
use crate::standing::Standing;
use crate::users;

/// Who is to get a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bearer {
    /// A new user who gets a personal bucket.
    User,
    /// A new group, which gets a first bucket.
    Group,
    /// A new user without a bucket, or the existing user with this id. Root may have prepared the bucket for them.
    UserWithoutBucket(Option<UserId>),
}

/// Refuses capitals, so that no two names differ only in them, and names that look like a user id, as such a
/// name could mean two users.
pub fn check_form(name: &str) -> Result<(), AccountError> {
    let plain =
        |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || matches!(b, b'-' | b'_' | b'.' | b'@');
    let fits = (1..=64).contains(&name.len()) && name.bytes().all(plain);
    if !fits || name.parse::<UserId>().is_ok() {
        let rule = "a user name must have 1 to 64 lower-case letters, digits and - _ . @, and must not look like a user ID";
        return Err(AccountError::Invalid(Message::because("InvalidUserName", rule)));
    }
    Ok(())
}

/// Fails, with the reason, unless the bearer can have this name.
pub fn check(accounts: &Accounts<'_>, name: &str, bearer: Bearer) -> Result<(), AccountError> {
    check_form(name)?;
    if [ROOT_NAME, ANONYMOUS_NAME].contains(&name) {
        return Err(AccountError::Invalid(Message::because(
            "NameUnavailable",
            format!("the name {name} is reserved"),
        )));
    }
    let own = if let Bearer::UserWithoutBucket(id) = bearer { id } else { None };
    match user_by_name(accounts.view, name)? {
        Some(holder) if Some(holder) == own => return Ok(()),
        Some(_) => return Err(AccountError::NameTaken(name.to_owned())),
        None => {}
    }
    // The manual tells people to upload to this bucket, so its owner would receive their files.
    let bucket = bucket_name(name, bearer);
    let is_harmless =
        |owner| Some(owner) == own || (owner == ROOT_USER && matches!(bearer, Bearer::UserWithoutBucket(_)));
    let elsewhere = remote_buckets::named(accounts.view, &bucket)?.into_iter().map(|found| found.owner);
    let here = mucura_metadata::bucket(accounts.view, &bucket)?.map(|found| found.owner);
    match elsewhere.chain(here).find(|owner| !is_harmless(*owner)) {
        None => Ok(()),
        Some(_) => Err(AccountError::Conflict(Message::because(
            "NameUnavailable",
            format!(
                "the name {name} cannot be used, because the bucket {bucket} belongs to somebody else; choose another name"
            ),
        ))),
    }
}

/// The first of `base`, `base-2`, `base-3` and so on that a new user can have.
pub(crate) fn first_free(accounts: &Accounts<'_>, base: &str) -> Result<String, AccountError> {
    for name in [base.to_owned()].into_iter().chain((2..100_000).map(|number| format!("{base}-{number}"))) {
        match check(accounts, &name, Bearer::User) {
            Err(AccountError::Invalid(_) | AccountError::NameTaken(_) | AccountError::Conflict(_)) => {}
            checked => return checked.map(|()| name),
        }
    }
    Err(AccountError::NameTaken(base.to_owned()))
}

/// `user-NAME` or `group-NAME`, made into a valid bucket name.
pub fn bucket_name(name: &str, bearer: Bearer) -> String {
    let prefix = if bearer == Bearer::Group { "group" } else { "user" };
    let short: String = name.chars().take(48).collect();
    let words = short.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let bucket = [prefix].into_iter().chain(words).collect::<Vec<_>>().join("-");
    // S3 reserves a few endings.
    if check_bucket_name(&bucket).is_ok() { bucket } else { format!("{bucket}-2") }
}

/// The owner of a bucket of this name at another site, if that keeps `creator` from using the name here. Root may use any name.
pub fn owner_elsewhere(
    view: &dyn View,
    bucket: &str,
    creator: UserId,
) -> Result<Option<UserId>, ExecuteError> {
    if creator == ROOT_USER || mucura_metadata::bucket(view, bucket)?.is_some() {
        return Ok(None);
    }
    Ok(remote_buckets::named(view, bucket)?.pop().map(|found| found.owner))
}

/// Whether this is the name of the first bucket of a user or group other than `owner`. That bucket may be at another site,
/// and its users would upload to the namesake. Root may prepare such a bucket, and an existing one keeps its name.
pub fn is_reserved_for_other(view: &dyn View, bucket: &str, owner: UserId) -> Result<bool, ExecuteError> {
    let bearer = match bucket.split_once('-') {
        Some(("user", _)) => Bearer::User,
        Some(("group", _)) => Bearer::Group,
        _ => return Ok(false),
    };
    if owner == ROOT_USER || mucura_metadata::bucket(view, bucket)?.is_some() {
        return Ok(false);
    }
    let mut is_reserved = false;
    for (id, record) in mucura_metadata::users(view)? {
        if bucket_name(&record.name, bearer) == bucket
            && entries_of(view, id, Kind::Group)?.is_empty() == (bearer == Bearer::User)
        {
            if id == owner {
                return Ok(false);
            }
            is_reserved = true;
        }
    }
    Ok(is_reserved)
}

/// Finds the user or group that a person has typed: by the exact name, the id, or the mail address. So nobody can list
/// the users. A text with an `@` is always an address, because whoever chooses names could otherwise intercept it.
pub fn resolve(accounts: &Accounts<'_>, text: &str) -> Result<Standing, AccountError> {
    let text = text.trim().to_lowercase();
    let (is_address, named) = (text.contains('@'), users::find(accounts, &text)?);
    let holders = if is_address { users::with_address(accounts, &text)? } else { Vec::new() };
    match (&holders[..], named) {
        ([holder], _) => Ok(holder.clone()),
        ([], Some(found)) if !is_address => Ok(found),
        ([], Some(_)) => Err(AccountError::NotFound(Message::about(
            "NoSuchAccount",
            &text,
            format!("no user has the address {text}; for the user who has it as a name, give the user ID"),
        ))),
        ([], None) => Err(AccountError::NotFound(Message::about(
            "NoSuchAccount",
            &text,
            format!("there is no user or group {text}"),
        ))),
        _ => Err(AccountError::Conflict(Message::because(
            "AmbiguousAccount",
            format!("several users have the address {text}; give the user name"),
        ))),
    }
}
