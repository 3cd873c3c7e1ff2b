//! Handlers of the calls about virtual organisations.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::vos::{ListVos, RemoveVo, SetVo, Vo, VoDetails, Vos};
use mucura_grid::{Trust, normalise_fqan};
use mucura_identity::vos::{self, KnownVo};
use mucura_identity::{AccountError, Accounts};
use mucura_metadata::accounts as stored;
use mucura_types::GroupRole;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::issuers::{rules_to_api, rules_to_stored};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<ListVos>(), Route::to::<SetVo>(), Route::to::<RemoveVo>()];

impl Handler for ListVos {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Vos, AdminError> {
        let grid = &node.accounts.config().grid;
        let trust = grid.trust.current();
        let all = move |accounts: &Accounts<'_>| {
            vos::all(accounts)?.into_iter().map(|known| to_api(accounts, &trust, known)).collect()
        };
        Ok(Vos {
            vos: node.accounts.read(all).await?,
            audiences: grid.audiences.clone(),
            grid_url: grid.url.clone(),
        })
    }
}

impl Handler for SetVo {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Vos, AdminError> {
        let known = node.accounts.read(move |accounts| to_stored(accounts, self.vo.clone())).await?;
        vos::check(&known)?;
        let metadata = match &known.vo.issuer {
            Some(url) => Some(node.accounts.discover(url).await?),
            None => None,
        };
        node.accounts.change(move |plan| vos::set(plan, &known, metadata.as_ref())).await?;
        ListVos {}.handle(node, deadline).await
    }
}

impl Handler for RemoveVo {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Deleted, AdminError> {
        let deleted = self.name.clone();
        node.accounts.change(move |plan| vos::remove(plan, &self.name)).await?;
        Ok(Deleted { deleted })
    }
}

fn to_stored(accounts: &Accounts<'_>, vo: Vo) -> Result<KnownVo, AccountError> {
    let Vo { name, area, issuer, audiences, mut rules } = vo;
    let (group, bucket, prefix) = vos::area(accounts, &area)?;
    for fqan in rules.iter_mut().filter_map(|rule| rule.group.as_mut()) {
        *fqan = normalise_fqan(fqan).to_owned();
    }
    let (rules, since) = (rules_to_stored(accounts, rules)?, accounts.now);
    Ok(KnownVo { name, vo: stored::Vo { group, bucket, prefix, issuer, audiences, rules, since } })
}

fn to_api(accounts: &Accounts<'_>, trust: &Trust, known: KnownVo) -> Result<VoDetails, AccountError> {
    let (readers, writers): (Vec<_>, Vec<_>) =
        known.mappings(accounts)?.into_iter().partition(|(_, role)| *role == GroupRole::Reader);
    let [readers, writers] = [readers, writers].map(|list| list.into_iter().map(|(name, _)| name).collect());
    let KnownVo { name, vo: stored::Vo { group, bucket, prefix, issuer, audiences, rules, .. } } = known;
    let bucket =
        mucura_metadata::bucket_name(accounts.view, bucket)?.unwrap_or_else(|| "(deleted)".to_owned());
    let area = format!("{bucket}/{prefix}").trim_end_matches('/').to_owned();
    let has_voms_server = trust.has_voms_server(&name);
    let settings = Vo { name, area, issuer, audiences, rules: rules_to_api(accounts, rules)? };
    Ok(VoDetails { settings, group: accounts.name_of(group)?, readers, writers, has_voms_server })
}
