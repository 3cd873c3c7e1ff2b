//! Plans groups, issuers, VOs, their mappings and roles.

use std::collections::{BTreeMap, BTreeSet};

use mucura_admin_api::Role;
use mucura_admin_api::calls::groups::{CreateGroup, CreateGroupBucket, SetGroupMapping};
use mucura_admin_api::calls::issuers::{EnrolmentRule, Issuer, RemoveIssuer, SetIssuer};
use mucura_admin_api::calls::roles::{GrantRole, RevokeRole};
use mucura_admin_api::calls::settings_file::StepAction;
use mucura_admin_api::calls::users::CreateUser;
use mucura_admin_api::calls::vos::{RemoveArea, RemoveVo, SetArea, SetVo, Vo};
use mucura_admin_api::settings_file::{GroupSection, IssuerSection, MappingSection, RuleSection, VoSection};
use mucura_grid::normalise_fqan;
use mucura_identity::names::{self, Bearer};
use mucura_identity::{admin_keys, areas, groups, issuers, users, vos};
use mucura_types::units::parse_duration;

use super::export;
use super::planner::{Check, Planner, Secret, lacking, one_of};
use crate::admin::error::AdminError;
use crate::admin::groups::set_mapping;
use crate::admin::vos::set_area;

impl Planner<'_> {
    /// Removals come first, so that a renamed item can have the URL or the path of the old one.
    pub(super) fn plan_accounts(&mut self) -> Result<(), AdminError> {
        for name in lacking(&self.site.groups, &self.file.groups) {
            self.enter(&["groups", name]);
            self.keep("only `mucuractl group delete` removes a group");
        }
        self.site.groups.iter().try_for_each(|(name, group)| self.remove_mappings(name, &group.mappings))?;
        self.remove_vos_and_issuers()?;
        let file = self.file;
        file.groups.iter().try_for_each(|(name, group)| self.create_group(name, group))?;
        file.issuers.iter().try_for_each(|(name, issuer)| self.set_issuer(name, issuer))?;
        // A new VO can share the issuer of another only after that one has full paths.
        let (known, new): (Vec<_>, Vec<_>) =
            file.vos.iter().partition(|(name, _)| self.site.vos.contains_key(*name));
        known.into_iter().chain(new).try_for_each(|(name, vo)| self.set_vo(name, vo))?;
        self.remove_revived_mappings()?;
        file.groups.iter().try_for_each(|(name, group)| self.set_mappings(name, &group.mappings))?;
        self.plan_roles()
    }

    /// Removes those of the `present` mappings of a group that the file lacks.
    fn remove_mappings(&mut self, name: &str, present: &[MappingSection]) -> Result<(), AdminError> {
        let wanted = self.file.groups.get(name).into_iter().flat_map(|group| &group.mappings);
        let wanted: BTreeSet<_> = wanted.map(source).collect();
        for mapping in present.iter().filter(|mapping| !wanted.contains(&source(mapping))) {
            self.enter(&["groups", name, "mappings", &source(mapping)]);
            let request = SetGroupMapping { role: None, ..mapping_request(name, mapping) };
            if self.remove(&format!("its members lose the role {}", mapping.role), &request) {
                self.rehearse(|plan| set_mapping(plan, groups::named(plan, name)?.id, &request))?;
            }
        }
        Ok(())
    }

    /// An issuer or VO that was removed has left its mappings behind, which apply again when it is added.
    fn remove_revived_mappings(&mut self) -> Result<(), AdminError> {
        for (name, before) in &self.site.groups {
            let group = groups::describe(&self.accounts, &groups::named(&self.accounts, name)?)?;
            let mut revived = export::mappings(&self.accounts, &group)?;
            revived.retain(|mapping| !before.mappings.contains(mapping));
            self.remove_mappings(name, &revived)?;
        }
        Ok(())
    }

    fn remove_vos_and_issuers(&mut self) -> Result<(), AdminError> {
        for (name, vo) in &self.site.vos {
            let Some(wanted) = self.file.vos.get(name) else {
                self.enter(&["vos", name]);
                if self.remove(
                    "its tokens and proxies are refused; its data stays",
                    &RemoveVo { name: name.clone() },
                ) {
                    self.rehearse(|plan| vos::remove(plan, name))?;
                }
                continue;
            };
            for area in lacking(&vo.areas, &wanted.areas) {
                self.enter(&["vos", name, "areas", area]);
                if self.remove(
                    "its data stays, and all writers of its bucket can change it",
                    &RemoveArea { name: area.clone() },
                ) {
                    self.rehearse(|plan| areas::remove(plan, area))?;
                }
            }
        }
        for name in lacking(&self.site.issuers, &self.file.issuers) {
            self.enter(&["issuers", name]);
            if self.remove("nobody can sign in through it", &RemoveIssuer { name: name.clone() }) {
                self.rehearse(|plan| issuers::remove(plan, name))?;
            }
        }
        Ok(())
    }

    fn create_group(&mut self, name: &str, section: &GroupSection) -> Result<(), AdminError> {
        let replicate = section.replicate;
        self.enter(&["groups", name]);
        names::check_form(name)?;
        if !users::find(&self.accounts, name)?.is_some_and(|found| found.is_group) {
            let bucket = self.rehearse(|plan| groups::create(plan, name, None, replicate))?.bucket;
            let request = CreateGroup { name: name.to_owned(), manager: None, replicate };
            self.step(StepAction::Add, vec![format!("with the bucket {bucket}")], &request);
        }
        let id = groups::named(&self.accounts, name)?.id;
        for bucket in &section.buckets {
            self.enter(&["groups", name, "buckets", bucket]);
            if mucura_metadata::bucket(self.accounts.view, bucket)?.is_none_or(|found| found.owner != id) {
                self.rehearse(|plan| groups::create_bucket(plan, id, bucket, replicate))?;
                self.step(
                    StepAction::Add,
                    Vec::new(),
                    &CreateGroupBucket { group: name.to_owned(), bucket: bucket.clone(), replicate },
                );
            }
        }
        Ok(())
    }

    fn set_issuer(&mut self, name: &str, section: &IssuerSection) -> Result<(), AdminError> {
        self.enter(&["issuers", name]);
        let stored = issuers::client_secret(&self.accounts, name)?;
        let (secret, client_secret) =
            match self.secret(section.client_secret_file.as_ref(), !stored.is_empty())? {
                Secret::Given(given) if given != stored => (Secret::Given(given), Some(given.to_owned())),
                Secret::Removed => (Secret::Removed, Some(String::new())),
                _ => (Secret::Stored, None),
            };
        let section = section.clone();
        let issuer = Issuer {
            name: name.to_owned(),
            url: section.url,
            former_urls: section.former_urls,
            client_id: section.client_id,
            audiences: section.audiences,
            scopes: section.scopes,
            groups_claim: section.groups_claim,
            rules: rules(section.rules)?,
            trust_email: section.trust_email,
            client_secret_post: section.client_secret_post,
        };
        let known = crate::admin::issuers::to_stored(&self.accounts, issuer.clone())?;
        self.rehearse(|plan| issuers::set(plan, &known, client_secret.as_deref()))?;
        let new = export::issuer(&self.accounts, known)?;
        if self.set_with_secret(
            self.site.issuers.get(name),
            &new,
            secret,
            &SetIssuer { issuer, client_secret },
        ) {
            self.check(Check::Issuer { url: new.url });
        }
        Ok(())
    }

    fn set_vo(&mut self, name: &str, section: &VoSection) -> Result<(), AdminError> {
        self.enter(&["vos", name]);
        let VoSection { area, issuer, audiences, full_paths, .. } = section.clone();
        let vo = Vo {
            name: name.to_owned(),
            area,
            issuer,
            audiences,
            rules: rules(section.rules.clone())?,
            full_paths,
        };
        let known = crate::admin::vos::to_stored(&self.accounts, vo.clone())?;
        self.rehearse(|plan| vos::set(plan, &known, None, full_paths))?;
        let without_areas = |vo: VoSection| VoSection { areas: BTreeMap::new(), ..vo };
        let (old, new) = (self.site.vos.get(name), without_areas(export::vo(&self.accounts, known.clone())?));
        if self.set(old.cloned().map(without_areas).as_ref(), &new, &SetVo { vo })
            && let Some(url) = new.issuer
        {
            self.check(Check::Issuer { url });
        }
        for (area, section) in section.areas.clone() {
            self.enter(&["vos", name, "areas", &area]);
            let request = SetArea {
                name: area.clone(),
                vo: name.to_owned(),
                path: section.path,
                only_writers_of: section.only_writers_of,
            };
            self.rehearse(|plan| set_area(plan, &request))?;
            let old = old.and_then(|old| old.areas.get(&area));
            if old.is_some_and(|old| old.only_writers_of.is_some()) && request.only_writers_of.is_none() {
                self.path.push("only_writers_of".to_owned());
                if !self.remove(&format!("all writers of its bucket can change {}", request.path), &request) {
                    return Err(AdminError::invalid(
                        "the site has this key: name it, or remove it with --prune",
                    ));
                }
            } else if let Some(new) = export::vo(&self.accounts, known.clone())?.areas.get(&area) {
                self.set(old, new, &request);
            }
        }
        Ok(())
    }

    fn set_mappings(&mut self, name: &str, mappings: &[MappingSection]) -> Result<(), AdminError> {
        let group = groups::describe(&self.accounts, &groups::named(&self.accounts, name)?)?;
        let (present, mut seen) = (export::mappings(&self.accounts, &group)?, BTreeSet::new());
        for (index, mapping) in mappings.iter().enumerate() {
            self.enter(&["groups", name, "mappings", &index.to_string()]);
            if !seen.insert(source(mapping)) {
                return Err(AdminError::invalid(format!("{} is mapped twice", source(mapping))));
            }
            let old = present.iter().find(|old| source(old) == source(mapping)).map(|old| old.role);
            // The group may be that of a linked site with the same file. Only that site can change its mappings.
            if old != Some(mapping.role) {
                let request = mapping_request(name, mapping);
                self.rehearse(|plan| set_mapping(plan, group.id, &request))?;
                self.enter(&["groups", name, "mappings", &source(mapping)]);
                self.set(old.as_ref(), &mapping.role, &request);
            }
        }
        Ok(())
    }

    fn plan_roles(&mut self) -> Result<(), AdminError> {
        for name in self.file.users.keys() {
            self.enter(&["users", name]);
            if users::find(&self.accounts, name)?.is_none() {
                names::check(&self.accounts, name, Bearer::UserWithoutBucket(None))?;
                self.step(StepAction::Add, Vec::new(), &CreateUser { name: name.clone(), email: None });
            }
        }
        for (user, role) in &self.file.roles {
            self.enter(&["roles", user]);
            if admin_keys::has_holder_left(&self.accounts, user)? {
                return Err(AdminError::invalid(format!(
                    "the account {user} that had this role was deleted or renamed; remove it from the file, or give \
                     the role to its successor with `mucuractl role grant`"
                )));
            }
            self.check_user(user)?;
            if groups::named(&self.accounts, user).is_ok() {
                return Err(AdminError::invalid("a group cannot have a role"));
            }
            let role = one_of(&[Role::Auditor, Role::Operator, Role::HelpDesk], &role.to_lowercase())?;
            self.set(self.site.roles.get(user), &role.to_string(), &GrantRole { user: user.clone(), role });
        }
        for user in lacking(&self.site.roles, &self.file.roles) {
            self.enter(&["roles", user]);
            self.remove("the admin key stops working", &RevokeRole { user: user.clone() });
        }
        Ok(())
    }

    /// Fails unless a user or group of this name exists, or will be created.
    pub(super) fn check_user(&self, name: &str) -> Result<(), AdminError> {
        names::check_form(name)?;
        if self.file.users.contains_key(name) || users::find(&self.accounts, name)?.is_some() {
            return Ok(());
        }
        Err(AdminError::not_found(format!(
            "there is no user {name}; a table [users.{name:?}] would create one"
        )))
    }
}

/// What identifies a mapping within its group.
fn source(MappingSection { issuer, asserted, .. }: &MappingSection) -> String {
    format!(
        "{issuer} {}",
        if issuer.starts_with(vos::NAME_PREFIX) { normalise_fqan(asserted) } else { asserted }
    )
}

fn mapping_request(group: &str, mapping: &MappingSection) -> SetGroupMapping {
    let MappingSection { issuer, asserted, role } = mapping.clone();
    SetGroupMapping { group: group.to_owned(), issuer, asserted, role: Some(role) }
}

fn rules(sections: Vec<RuleSection>) -> Result<Vec<EnrolmentRule>, AdminError> {
    let rule = |RuleSection { group, needs_approval, approvers, lifetime, replicate }| {
        let lifetime = lifetime.as_deref().map(parse_duration).transpose();
        let lifetime_s =
            lifetime.map_err(|error| AdminError::invalid(error.to_string()))?.map(|time| time.as_secs());
        Ok(EnrolmentRule { group, needs_approval, approvers, lifetime_s, replicate })
    };
    sections.into_iter().map(rule).collect()
}
