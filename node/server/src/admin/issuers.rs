//! Handlers of the calls about identity providers and enrolment.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::issuers::{
    DecideEnrolment, EnrolmentDecided, EnrolmentRule, Enrolments, Issuer, Issuers, ListEnrolments,
    ListIssuers, RemoveIssuer, SetIssuer,
};
use mucura_console::describe;
use mucura_identity::enrolment::{self, Decision};
use mucura_identity::issuers::{self, KnownIssuer};
use mucura_identity::{AccountError, Accounts, groups};
use mucura_metadata::accounts::{self as stored, NewAccount, Rule};
use mucura_people::CALLBACK_PATH;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListIssuers>(),
    Route::to::<SetIssuer>(),
    Route::to::<RemoveIssuer>(),
    Route::to::<ListEnrolments>(),
    Route::to::<DecideEnrolment>(),
];

const DEFAULT_SCOPES: [&str; 3] = ["openid", "email", "profile"];
const DEFAULT_GROUPS_CLAIM: &str = "groups";

impl Handler for ListIssuers {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Issuers, AdminError> {
        let all = |accounts: &Accounts<'_>| {
            issuers::all(accounts)?.into_iter().map(|known| to_api(accounts, known)).collect()
        };
        let redirect_uri =
            node.accounts.config().console_url.as_ref().map(|url| format!("{url}{CALLBACK_PATH}"));
        Ok(Issuers { issuers: node.accounts.read(all).await?, redirect_uri })
    }
}

impl Handler for SetIssuer {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Issuers, AdminError> {
        let Self { issuer, client_secret } = self;
        let mut known = node.accounts.read(move |accounts| to_stored(accounts, issuer.clone())).await?;
        issuers::check(&known.name, &known.issuer)?;
        known.metadata = Some(node.accounts.discover(&known.issuer.url).await?);
        node.accounts.change(move |plan| issuers::set(plan, &known, client_secret.as_deref())).await?;
        ListIssuers {}.handle(node, deadline).await
    }
}

impl Handler for RemoveIssuer {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Deleted, AdminError> {
        let deleted = self.name.clone();
        node.accounts.change(move |plan| issuers::remove(plan, &self.name)).await?;
        Ok(Deleted { deleted })
    }
}

impl Handler for ListEnrolments {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Enrolments, AdminError> {
        Ok(describe::enrolments(node.accounts.read(enrolment::waiting).await?))
    }
}

impl Handler for DecideEnrolment {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<EnrolmentDecided, AdminError> {
        let decision = Decision { id: self.id, approve: self.approve, name: self.name };
        Ok(describe::decided(node.accounts.decide_enrolment(decision, None).await?))
    }
}

pub(super) fn to_stored(accounts: &Accounts<'_>, issuer: Issuer) -> Result<KnownIssuer, AccountError> {
    let options = stored::IssuerOptions {
        trusts_email: issuer.trust_email,
        posts_secret: issuer.client_secret_post,
        has_full_paths: false,
    };
    let Issuer { name, url, former_urls, client_id, audiences, mut scopes, groups_claim, rules, .. } = issuer;
    if scopes.is_empty() {
        scopes = DEFAULT_SCOPES.map(str::to_owned).into();
    } else if !scopes.iter().any(|scope| scope == "openid") {
        scopes.insert(0, "openid".to_owned());
    }
    let rules = rules_to_stored(accounts, rules)?;
    let groups_claim = groups_claim.unwrap_or_else(|| DEFAULT_GROUPS_CLAIM.to_owned());
    let issuer = stored::Issuer { url, former_urls, client_id, audiences, scopes, groups_claim, rules };
    Ok(KnownIssuer { name, issuer, options, metadata: None })
}

fn to_api(accounts: &Accounts<'_>, known: KnownIssuer) -> Result<Issuer, AccountError> {
    let stored::Issuer { url, former_urls, client_id, audiences, scopes, groups_claim, rules } = known.issuer;
    let rules = rules_to_api(accounts, rules)?;
    Ok(Issuer {
        name: known.name,
        url,
        former_urls,
        client_id,
        audiences,
        scopes,
        groups_claim: Some(groups_claim),
        rules,
        trust_email: known.options.trusts_email,
        client_secret_post: known.options.posts_secret,
    })
}

pub(super) fn rules_to_stored(
    accounts: &Accounts<'_>,
    rules: Vec<EnrolmentRule>,
) -> Result<Vec<Rule>, AccountError> {
    let rule = |EnrolmentRule { group, needs_approval, approvers, lifetime_s, replicate }| {
        let approvers =
            approvers.map(|name| groups::named(accounts, &name)).transpose()?.map(|group| group.id);
        Ok(Rule { group, needs_approval, approvers, account: NewAccount { lifetime_s, replicate } })
    };
    rules.into_iter().map(rule).collect()
}

pub(super) fn rules_to_api(
    accounts: &Accounts<'_>,
    rules: Vec<Rule>,
) -> Result<Vec<EnrolmentRule>, AccountError> {
    let rule = |Rule { group, needs_approval, approvers, account: NewAccount { lifetime_s, replicate } }| {
        let approvers = approvers.map(|group| accounts.name_of(group)).transpose()?.flatten();
        Ok(EnrolmentRule { group, needs_approval, approvers, lifetime_s, replicate })
    };
    rules.into_iter().map(rule).collect()
}
