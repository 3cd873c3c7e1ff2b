//! Changes what the nodes of the site share in secret: the root user's key, the site key, and the certificate authority.

use bytes::Bytes;

use crate::decide::topology::check_authority;
use crate::decide::{Decided, check_text};
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{NewSiteKey, RootKeyRecord, SharedKeysRecord, SiteRecord};
use crate::reply::Rejection;

pub(crate) fn change_root_key(key: &RootKeyRecord, rows: &Overlay<'_>) -> Decided {
    check_text(&key.access_key)?;
    if query::user_by_key(rows, &key.access_key)?.is_some() {
        return Err(Rejection::AccessKeyExists.into());
    }
    put(&SharedKeysRecord { root: Some(key.clone()), ..query::shared_keys(rows)? }, rows)
}

pub(crate) fn add_site_key(key: &NewSiteKey, rows: &Overlay<'_>) -> Decided {
    check_text(&key.fingerprint)?;
    let known = query::shared_keys(rows)?;
    match &known.last_site_key {
        Some(last) if last == key => return Ok(()),
        // The number has stood for another key, which some nodes may have.
        Some(last) if last.number >= key.number => return Err(Rejection::PreconditionFailed.into()),
        _ => {}
    }
    put(&SharedKeysRecord { last_site_key: Some(key.clone()), ..known }, rows)
}

pub(crate) fn use_site_key(key: &NewSiteKey, rows: &Overlay<'_>) -> Decided {
    let known = query::shared_keys(rows)?;
    if known.last_site_key.as_ref() != Some(key) {
        return Err(Rejection::PreconditionFailed.into());
    }
    put(&SharedKeysRecord { site_key: Some(key.clone()), ..known }, rows)
}

pub(crate) fn change_authority(
    replaces: &str,
    ca_certificate: &str,
    sealed_secrets: &Bytes,
    rows: &Overlay<'_>,
) -> Decided {
    check_authority(ca_certificate, sealed_secrets)?;
    let site = query::site(rows)?.ok_or(Rejection::NotInitialised)?;
    if site.ca_certificate == ca_certificate {
        return Ok(());
    }
    if site.ca_certificate != replaces {
        return Err(Rejection::PreconditionFailed.into());
    }
    let (ca_certificate, sealed_secrets) = (ca_certificate.to_owned(), sealed_secrets.clone());
    rows.put(keys::SITE, &SiteRecord { ca_certificate, sealed_secrets, ..site });
    Ok(())
}

fn put(record: &SharedKeysRecord, rows: &Overlay<'_>) -> Decided {
    rows.put(keys::SHARED_KEYS, record);
    Ok(())
}
