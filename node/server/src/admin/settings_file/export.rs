//! Describes a site as a settings file. The planner compares items in this form, so spelling makes no difference.

use std::collections::BTreeMap;

use mucura_admin_api::calls::issuers::EnrolmentRule;
use mucura_admin_api::calls::quotas::ConsumerKind;
use mucura_admin_api::calls::vos::{AreaDetails, Vo};
use mucura_admin_api::settings_file::{
    AreaSection, BackendSection, ClassSection, GroupSection, IssuerSection, MappingSection, RuleSection,
    SettingsFile, UserSection, VoSection, WebhookSection,
};
use mucura_console::describe::{self, quotas::class_of};
use mucura_grid::Trust;
use mucura_identity::issuers::{self, KnownIssuer};
use mucura_identity::names::{Bearer, bucket_name};
use mucura_identity::quotas::Target;
use mucura_identity::vos::{self, KnownVo, NAME_PREFIX};
use mucura_identity::{AccountError, Accounts, admin_keys, groups};
use mucura_metadata::accounts::is_managed_here;
use mucura_metadata::placement::{self, ClassTarget, DEFAULT_POOL};
use mucura_metadata::{EventTarget, OtherUsers};
use mucura_types::Endpoint;
use serde_json::{Value, json};

use super::limits;
use crate::admin::authority::role_of_key;
use crate::admin::events::ALL_USERS;
use crate::admin::issuers::rules_to_api;

type Table<T> = Result<BTreeMap<String, T>, AccountError>;

pub(super) fn site(accounts: &Accounts<'_>) -> Result<SettingsFile, AccountError> {
    let holders = admin_keys::holders(accounts)?.into_iter();
    let roles: BTreeMap<_, _> =
        holders.map(|holder| (holder.user, role_of_key(holder.role).to_string())).collect();
    let (webhooks, groups) = (webhooks(accounts)?, own_groups(accounts)?);
    let named = roles.keys().chain(webhooks.values().flat_map(|webhook| &webhook.users));
    let users = named
        .filter(|name| *name != ALL_USERS && !groups.contains_key(*name))
        .map(|name| (name.clone(), UserSection {}))
        .collect();
    let mut default_quotas = BTreeMap::new();
    for kind in ConsumerKind::ALL {
        default_quotas.insert(kind.to_string(), limits::quota(accounts, Target::Default(class_of(*kind)))?);
    }
    default_quotas.retain(|_, limits| !limits.is_empty());
    let backends = placement::backends(accounts.view)?.into_values();
    Ok(SettingsFile {
        settings: limits::site_settings(accounts)?,
        default_quotas,
        users,
        roles,
        groups,
        issuers: issuers::all(accounts)?
            .into_iter()
            .map(|known| Ok((known.name.clone(), issuer(accounts, known)?)))
            .collect::<Table<_>>()?,
        vos: vos::all(accounts)?
            .into_iter()
            .map(|known| Ok((known.name.clone(), vo(accounts, known)?)))
            .collect::<Table<_>>()?,
        pools: pools(accounts)?,
        backends: backends
            .map(|record| (record.name.clone(), backend(&record.name, record.endpoint)))
            .collect(),
        classes: classes(accounts)?,
        webhooks,
    })
}

fn own_groups(accounts: &Accounts<'_>) -> Table<GroupSection> {
    let mut sections = BTreeMap::new();
    for mut group in groups::all(accounts)? {
        if is_managed_here(accounts.view, accounts.site, group.id)? {
            group.buckets.retain(|bucket| *bucket != bucket_name(&group.name, Bearer::Group));
            let (quota, mappings) =
                (limits::quota(accounts, Target::Owner(group.id))?, mappings(accounts, &group)?);
            sections.insert(
                group.name,
                GroupSection { buckets: group.buckets, replicate: false, quota, mappings },
            );
        }
    }
    Ok(sections)
}

/// Leaves out the mappings of issuers and VOs that this site does not have, which have no effect here.
pub(super) fn mappings(
    accounts: &Accounts<'_>,
    group: &groups::GroupInfo,
) -> Result<Vec<MappingSection>, AccountError> {
    let of_vos = vos::all(accounts)?.into_iter().map(|known| format!("{NAME_PREFIX}{}", known.name));
    let mut names: BTreeMap<_, _> = of_vos.map(|name| (name.clone(), name)).collect();
    for KnownIssuer { name, issuer, .. } in issuers::all(accounts)? {
        names.extend(issuer.former_urls.into_iter().chain([issuer.url]).map(|url| (url, name.clone())));
    }
    let sections = describe::group(group.clone()).mappings.into_iter().filter_map(|mapping| {
        Some(MappingSection {
            issuer: names.get(&mapping.issuer_url)?.clone(),
            asserted: mapping.asserted,
            role: mapping.role,
        })
    });
    let mut sections = Vec::from_iter(sections);
    sections.sort_by_key(|mapping| (mapping.issuer.clone(), mapping.asserted.clone()));
    Ok(sections)
}

fn rules(rules: Vec<EnrolmentRule>) -> Vec<RuleSection> {
    const DAY_S: u64 = 86_400;
    let duration = |seconds: u64| {
        if seconds.is_multiple_of(DAY_S) { format!("{}d", seconds / DAY_S) } else { format!("{seconds}s") }
    };
    let rule = |EnrolmentRule { group, needs_approval, approvers, lifetime_s, replicate }| RuleSection {
        group,
        needs_approval,
        approvers,
        lifetime: lifetime_s.map(duration),
        replicate,
    };
    rules.into_iter().map(rule).collect()
}

pub(super) fn issuer(accounts: &Accounts<'_>, known: KnownIssuer) -> Result<IssuerSection, AccountError> {
    let KnownIssuer { name, issuer, options, .. } = known;
    let has_secret = !issuers::client_secret(accounts, &name)?.is_empty();
    Ok(IssuerSection {
        url: issuer.url,
        former_urls: issuer.former_urls,
        client_id: issuer.client_id,
        client_secret_file: has_secret.then(|| format!("secrets/issuer-{name}")),
        client_secret_post: options.posts_secret,
        trust_email: options.trusts_email,
        audiences: issuer.audiences,
        scopes: issuer.scopes,
        groups_claim: Some(issuer.groups_claim),
        rules: rules(rules_to_api(accounts, issuer.rules)?),
    })
}

pub(super) fn vo(accounts: &Accounts<'_>, known: KnownVo) -> Result<VoSection, AccountError> {
    let details = crate::admin::vos::to_api(accounts, &Trust::default(), known)?;
    let section =
        |AreaDetails { name, path, only_writers_of, .. }| (name, AreaSection { path, only_writers_of });
    let areas = details.further_areas.into_iter().map(section).collect();
    let Vo { area, issuer, audiences, full_paths, .. } = details.settings;
    Ok(VoSection { area, issuer, audiences, full_paths, rules: rules(details.settings.rules), areas })
}

fn pools(accounts: &Accounts<'_>) -> Table<Vec<Value>> {
    let (drives, mut pools) = (mucura_metadata::drives(accounts.view)?, BTreeMap::<_, Vec<_>>::new());
    for (drive, pool) in placement::pools_of_drives(accounts.view)? {
        if pool != DEFAULT_POOL && drives.contains_key(&drive) {
            pools.entry(pool).or_default().push(json!(drive));
        }
    }
    Ok(pools)
}

pub(super) fn backend(name: &str, endpoint: Endpoint) -> BackendSection {
    let remote = |ca_certificates: &Option<String>| BackendSection {
        directory: None,
        s3: None,
        swift: None,
        container: None,
        project: None,
        domain: None,
        region: None,
        keys_file: Some(format!("secrets/backend-{name}")),
        ca_file: ca_certificates.as_ref().map(|_| format!("secrets/backend-{name}.pem")),
    };
    match endpoint {
        Endpoint::Directory { path } => {
            BackendSection { directory: Some(path), keys_file: None, ..remote(&None) }
        }
        Endpoint::S3(s3) => BackendSection {
            s3: Some(s3.to_string()),
            region: Some(s3.region),
            ..remote(&s3.ca_certificates)
        },
        Endpoint::Swift(swift) => BackendSection {
            swift: Some(swift.auth_url),
            container: Some(swift.container),
            project: swift.project,
            domain: Some(swift.domain),
            region: swift.region,
            ..remote(&swift.ca_certificates)
        },
    }
}

fn classes(accounts: &Accounts<'_>) -> Table<ClassSection> {
    let backends = placement::backends(accounts.view)?;
    let section = |target| match target {
        ClassTarget::Drives { pool, profile } => ClassSection {
            pool: Some(pool),
            code: Some(profile.to_string()),
            backend: None,
            allow_locked: false,
        },
        ClassTarget::Backend { backend, takes_locked } => {
            let backend = backends.get(&backend).map(|record| record.name.clone());
            ClassSection { pool: None, code: None, backend, allow_locked: takes_locked }
        }
    };
    Ok(placement::classes(accounts.view)?.into_iter().map(|(name, target)| (name, section(target))).collect())
}

fn webhooks(accounts: &Accounts<'_>) -> Table<WebhookSection> {
    let mut sections = BTreeMap::new();
    for (name, record) in mucura_metadata::webhooks(accounts.view)? {
        let shared = mucura_metadata::target_users(accounts.view, &EventTarget::Webhook(name.clone()))?;
        let mut users = match shared.map(|users| users.others) {
            Some(OtherUsers::All) => vec![ALL_USERS.to_owned()],
            Some(OtherUsers::Only(ids)) => {
                ids.into_iter().filter_map(|id| accounts.name_of(id).transpose()).collect::<Result<_, _>>()?
            }
            None => Vec::new(),
        };
        users.sort();
        users.dedup();
        let secret_file = record.sealed_secret.map(|_| format!("secrets/webhook-{name}"));
        sections.insert(name, WebhookSection { url: record.url, secret_file, users });
    }
    Ok(sections)
}
