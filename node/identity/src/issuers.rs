//! The OpenID Connect providers that this site trusts. Each site has its own list.

use mucura_metadata::accounts::{
    AREA_FORMAT_VERSION, Entry, Issuer, IssuerMetadata, IssuerOptions, Kind, Value, entries_of,
};

use crate::accounts::{Accounts, check_text, to_text};
use crate::error::{AccountError, Message};
use crate::plan::Plan;

const ISSUERS_MAX: usize = 20;
const LIST_MAX: usize = 20;

/// An issuer with what it has published, if that could be fetched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownIssuer {
    pub name: String,
    pub issuer: Issuer,
    pub options: IssuerOptions,
    pub metadata: Option<IssuerMetadata>,
}

pub fn all(accounts: &Accounts<'_>) -> Result<Vec<KnownIssuer>, AccountError> {
    let mut issuers = Vec::new();
    for Entry { id, record } in entries_of(accounts.view, accounts.own_subject(), Kind::Issuer)? {
        let Some(Value::Issuer(issuer)) = record.value else { continue };
        issuers.push(with_metadata(accounts, id.name, issuer)?);
    }
    Ok(issuers)
}

pub(crate) fn with_metadata(
    accounts: &Accounts<'_>,
    name: String,
    issuer: Issuer,
) -> Result<KnownIssuer, AccountError> {
    let metadata = match accounts.value(accounts.own_subject(), Kind::IssuerMetadata, &name)? {
        Some(Value::IssuerMetadata(metadata)) => Some(metadata),
        _ => None,
    };
    let options = match accounts.value(accounts.own_subject(), Kind::IssuerOptions, &name)? {
        Some(Value::IssuerOptions(options)) => options,
        _ => IssuerOptions::default(),
    };
    Ok(KnownIssuer { name, issuer, options, metadata })
}

pub(crate) fn set_options(
    plan: &mut Plan<'_>,
    name: &str,
    options: IssuerOptions,
) -> Result<(), AccountError> {
    if options == IssuerOptions::default() {
        return plan.delete_own(plan.own_subject(), Kind::IssuerOptions, name).map(drop);
    }
    plan.require_format(AREA_FORMAT_VERSION, "--trust-email, --client-secret-post and --full-paths")?;
    plan.put(plan.own_subject(), name, Value::IssuerOptions(options));
    Ok(())
}

/// All issuers whose keys the site stores: those for signing in, and those of VOs.
pub fn with_those_of_vos(accounts: &Accounts<'_>) -> Result<Vec<KnownIssuer>, AccountError> {
    let mut issuers = all(accounts)?;
    for known in crate::vos::all(accounts)? {
        issuers.extend(known.token_issuer(accounts)?);
    }
    Ok(issuers)
}

pub fn named(accounts: &Accounts<'_>, name: &str) -> Result<KnownIssuer, AccountError> {
    let found = all(accounts)?.into_iter().find(|known| known.name == name);
    found.ok_or_else(|| {
        AccountError::NotFound(Message::because("ProviderFailed", format!("there is no issuer {name}")))
    })
}

/// The client secret; empty if Mucura is a public client of the issuer.
pub fn client_secret(accounts: &Accounts<'_>, name: &str) -> Result<String, AccountError> {
    let entry = accounts.entry(accounts.own_subject(), Kind::Issuer, name)?;
    entry.map_or(Ok(String::new()), |entry| to_text(accounts.secret(&entry)?))
}

/// Checks a URL that a node will call. Plain HTTP is accepted only for this machine.
pub fn check_url(url: &str) -> Result<(), AccountError> {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    let host = authority
        .rsplit_once(':')
        .filter(|(_, port)| port.parse::<u16>().is_ok())
        .map_or(authority, |(host, _)| host);
    let is_safe =
        scheme == "https" || (scheme == "http" && ["127.0.0.1", "localhost", "[::1]"].contains(&host));
    let is_plain = url.len() <= 512 && url.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'#');
    if is_safe && is_plain && !host.is_empty() && !authority.contains('@') {
        return Ok(());
    }
    Err(AccountError::Invalid(format!("{url:?} is not an https:// URL of at most 512 characters").into()))
}

/// Checks the name and the settings of an issuer.
pub fn check(name: &str, issuer: &Issuer) -> Result<(), AccountError> {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if !(1..=32).contains(&name.len()) || !name.bytes().all(is_plain) {
        return Err(AccountError::Invalid(
            "the name of an issuer must have 1 to 32 lower-case letters, digits and hyphens".into(),
        ));
    }
    [&issuer.url].into_iter().chain(&issuer.former_urls).try_for_each(|url| check_url(url))?;
    check_lists(issuer)
}

/// Checks the number and the texts of rules, scopes and audiences.
pub(crate) fn check_lists(issuer: &Issuer) -> Result<(), AccountError> {
    if [issuer.former_urls.len(), issuer.audiences.len(), issuer.scopes.len(), issuer.rules.len()]
        .iter()
        .any(|len| *len > LIST_MAX)
    {
        return Err(AccountError::Invalid(
            format!("an issuer can have at most {LIST_MAX} rules, scopes, audiences and former URLs").into(),
        ));
    }
    let texts =
        [&issuer.client_id, &issuer.groups_claim].into_iter().chain(&issuer.audiences).chain(&issuer.scopes);
    for text in texts.chain(issuer.rules.iter().flat_map(|rule| &rule.group)) {
        if text.is_empty() {
            return Err(AccountError::Invalid(
                "a client ID, claim, audience, scope or group must not be empty".into(),
            ));
        }
        check_text("a client ID, claim, audience, scope or group", text, 256)?;
        check_typing(text)?;
    }
    Ok(())
}

/// Refuses the typing mistakes after which a text would never match a token.
pub(crate) fn check_typing(text: &str) -> Result<(), AccountError> {
    let problem = if text.trim() != text {
        "has a space before or after it"
    } else if text.starts_with('/') && text.replace(' ', "").contains(",/") {
        "looks like a list; give each group by itself"
    } else {
        return Ok(());
    };
    Err(AccountError::Invalid(format!("{text:?} {problem}").into()))
}

/// Adds an issuer or replaces its settings. Without a secret, the stored one stays.
pub fn set(plan: &mut Plan<'_>, known: &KnownIssuer, secret: Option<&str>) -> Result<(), AccountError> {
    let KnownIssuer { name, issuer, options, metadata } = known;
    check(name, issuer)?;
    check_text("a client secret", secret.unwrap_or_default(), 1024)?;
    for lifetime_s in issuer.rules.iter().filter_map(|rule| rule.account.lifetime_s) {
        crate::users::expiry(plan, lifetime_s)?;
    }
    let subject = plan.own_subject();
    plan.depend_on(subject, Kind::Issuer);
    let (same, others): (Vec<_>, Vec<_>) = all(plan)?.into_iter().partition(|other| other.name == *name);
    if others.len() >= ISSUERS_MAX {
        return Err(AccountError::Conflict(format!("a site can have at most {ISSUERS_MAX} issuers").into()));
    }
    if let Some(other) = others.iter().find(|other| other.issuer.url == issuer.url) {
        return Err(AccountError::Conflict(format!("the issuer {} already has this URL", other.name).into()));
    }
    if let Some(old) = same
        .first()
        .filter(|old| old.issuer.url != issuer.url && !issuer.former_urls.contains(&old.issuer.url))
    {
        return Err(AccountError::Conflict(format!(
            "the issuer {name} has the URL {}; name it as a former URL to keep its users, or remove the issuer first",
            old.issuer.url
        ).into()));
    }
    let secret = secret.map_or_else(|| client_secret(plan, name), |secret| Ok(secret.to_owned()))?;
    plan.put_secret(subject, name, Value::Issuer(issuer.clone()), secret.as_bytes(), None)?;
    set_options(plan, name, *options)?;
    if let Some(metadata) = metadata {
        plan.put(subject, name, Value::IssuerMetadata(metadata.clone()));
    }
    Ok(())
}

/// Stores what an issuer has published at `url`, unless that is known or the issuer has changed meanwhile.
pub fn update_metadata(
    plan: &mut Plan<'_>,
    name: &str,
    url: &str,
    metadata: &IssuerMetadata,
) -> Result<(), AccountError> {
    let known = with_those_of_vos(plan)?.into_iter().find(|known| known.name == name);
    if known.is_some_and(|known| known.issuer.url == url && known.metadata.as_ref() != Some(metadata)) {
        plan.put(plan.own_subject(), name, Value::IssuerMetadata(metadata.clone()));
    }
    Ok(())
}

/// Removes an issuer. Its users keep their accounts and keys, but cannot sign in through it.
pub fn remove(plan: &mut Plan<'_>, name: &str) -> Result<(), AccountError> {
    named(plan, name)?;
    for kind in [Kind::Issuer, Kind::IssuerOptions, Kind::IssuerMetadata] {
        plan.delete_own(plan.own_subject(), kind, name)?;
    }
    Ok(())
}
