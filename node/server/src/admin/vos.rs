//! Handlers of the calls about virtual organisations.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::vos::{
    AreaDetails, ListVos, RemoveArea, RemoveVo, SetArea, SetVo, Vo, VoDetails, Vos,
};
use mucura_grid::{Trust, normalise_fqan};
use mucura_identity::areas::{self, KnownArea};
use mucura_identity::vos::{self, KnownVo};
use mucura_identity::{AccountError, Accounts, Plan, groups};
use mucura_metadata::accounts as stored;
use mucura_types::GroupRole;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::issuers::{rules_to_api, rules_to_stored};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListVos>(),
    Route::to::<SetVo>(),
    Route::to::<RemoveVo>(),
    Route::to::<SetArea>(),
    Route::to::<RemoveArea>(),
];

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
        let has_full_paths = self.vo.full_paths;
        let known = node.accounts.read(move |accounts| to_stored(accounts, self.vo.clone())).await?;
        vos::check(&known)?;
        let metadata = match &known.vo.issuer {
            Some(url) => Some(node.accounts.discover(url).await?),
            None => None,
        };
        node.accounts.change(move |plan| vos::set(plan, &known, metadata.as_ref(), has_full_paths)).await?;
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

impl Handler for SetArea {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Vos, AdminError> {
        node.accounts.change(move |plan| set_area(plan, &self)).await?;
        ListVos {}.handle(node, deadline).await
    }
}

impl Handler for RemoveArea {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Deleted, AdminError> {
        let deleted = self.name.clone();
        node.accounts.change(move |plan| areas::remove(plan, &self.name)).await?;
        Ok(Deleted { deleted })
    }
}

pub(super) fn set_area(plan: &mut Plan<'_>, request: &SetArea) -> Result<(), AccountError> {
    let (owner, bucket, prefix) = areas::locate(plan, &request.path)?;
    let writers = request.only_writers_of.as_ref().map(|name| groups::named(plan, name)).transpose()?;
    let area =
        stored::Area { vo: request.vo.clone(), bucket, prefix, writers: writers.map(|group| group.id) };
    areas::set(plan, &KnownArea { name: request.name.clone(), owner, area })
}

pub(super) fn to_stored(accounts: &Accounts<'_>, vo: Vo) -> Result<KnownVo, AccountError> {
    let Vo { name, area, issuer, audiences, mut rules, .. } = vo;
    let (group, bucket, prefix) = areas::locate(accounts, &area)?;
    for fqan in rules.iter_mut().filter_map(|rule| rule.group.as_mut()) {
        *fqan = normalise_fqan(fqan).to_owned();
    }
    let (rules, since) = (rules_to_stored(accounts, rules)?, accounts.now);
    Ok(KnownVo { name, vo: stored::Vo { group, bucket, prefix, issuer, audiences, rules, since } })
}

pub(super) fn to_api(
    accounts: &Accounts<'_>,
    trust: &Trust,
    known: KnownVo,
) -> Result<VoDetails, AccountError> {
    let describe = |area| area_to_api(accounts, &known, area);
    let AreaDetails { path, group, readers, writers, .. } = describe(known.main_area())?;
    let further_areas = known.further_areas(accounts)?.into_iter().map(describe).collect::<Result<_, _>>()?;
    let (has_voms_server, full_paths) = (trust.has_voms_server(&known.name), known.has_full_paths(accounts)?);
    let KnownVo { name, vo: stored::Vo { issuer, audiences, rules, .. } } = known;
    let settings =
        Vo { name, area: path, issuer, audiences, rules: rules_to_api(accounts, rules)?, full_paths };
    Ok(VoDetails { settings, group, readers, writers, has_voms_server, further_areas })
}

fn area_to_api(accounts: &Accounts<'_>, vo: &KnownVo, known: KnownArea) -> Result<AreaDetails, AccountError> {
    const DELETED: &str = "(deleted)";
    let (readers, writers): (Vec<_>, Vec<_>) =
        vo.mappings(accounts, known.owner)?.into_iter().partition(|(_, role)| *role == GroupRole::Reader);
    let [readers, writers] = [readers, writers].map(|list| list.into_iter().map(|(name, _)| name).collect());
    let second_group = known.area.writers.map(|group| accounts.name_of(group)).transpose()?;
    let without_bucket = || format!("{DELETED}/{}", known.area.prefix).trim_end_matches('/').to_owned();
    Ok(AreaDetails {
        path: known.path(accounts)?.unwrap_or_else(without_bucket),
        name: known.name,
        group: accounts.name_of(known.owner)?,
        readers,
        writers,
        only_writers_of: second_group.map(|name| name.unwrap_or_else(|| DELETED.to_owned())),
    })
}
