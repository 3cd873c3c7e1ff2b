//! Commands that set up the site and change its settings, clock and shared keys.

use bytes::Bytes;
use mucura_types::{SiteId, Timestamp};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::decide::{self, shared_keys, topology};
use crate::record::{NewSiteKey, NodeRecord, RootKeyRecord};

commands! {
    pub enum SiteCommand {
        InitSite {
            number: 0, since: 1, reply: (),
            decide: |c, cx| topology::init_site(&c.0, cx.stamps, cx.rows),
        }
        AcceptClock {
            number: 34, since: 1, reply: (),
            decide: |c, cx| Ok(cx.stamps.accept_clock(c.seen)?),
        }
        ChangeRootKey {
            number: 36, since: 1, reply: (),
            decide: |c, cx| shared_keys::change_root_key(&c.0, cx.rows),
        }
        AddSiteKey {
            number: 37, since: 1, reply: (),
            decide: |c, cx| shared_keys::add_site_key(&c.0, cx.rows),
        }
        UseSiteKey {
            number: 38, since: 1, reply: (),
            decide: |c, cx| shared_keys::use_site_key(&c.0, cx.rows),
        }
        ChangeAuthority {
            number: 39, since: 1, reply: (),
            decide: |c, cx| {
                shared_keys::change_authority(&c.replaces, &c.ca_certificate, &c.sealed_secrets, cx.rows)
            },
        }
        ChangeSetting {
            number: 70, since: 1, reply: (),
            decide: |c, cx| decide::change_setting(&c.name, c.value, cx.rows),
        }
    }
}

/// Sets up the site. This can be done only once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InitSite(pub SiteSeed);

/// Believes the present time after a jump, so that retentions end and lifecycle rules apply again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AcceptClock {
    /// The time that the operator has seen. The command is refused if the site has another one by now.
    pub seen: Timestamp,
}

/// Gives the root user another access key. The one before counts no more.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeRootKey(pub RootKeyRecord);

/// Announces a new site key, so that all nodes get it from each other. Its number must be higher than the
/// last.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AddSiteKey(pub NewSiteKey);

/// Has all nodes seal with the last new site key, which all of them have.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UseSiteKey(pub NewSiteKey);

/// Replaces the certificate authority of the site, and the secret that join tokens are made with.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeAuthority {
    /// The certificate of the authority that is replaced, PEM.
    pub replaces: String,
    pub ca_certificate: String,
    pub sealed_secrets: Bytes,
}

/// Gives a setting of the site a value, or its default again. Who proposes this knows which settings and
/// values there are.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeSetting {
    pub name: String,
    pub value: Option<u64>,
}

/// What a new site begins with.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteSeed {
    pub site: SiteId,
    pub name: String,
    /// The certificate authority's certificate, PEM.
    pub ca_certificate: String,
    /// The secrets of the site, sealed by the site key (see `SiteRecord`).
    pub sealed_secrets: Bytes,
    /// The first nodes. They are numbered in this order, from 1.
    pub nodes: Vec<NodeRecord>,
}
