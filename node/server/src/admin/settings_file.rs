//! Handlers of the calls about settings files.
//!
//! A plan is a list of ordinary calls, which the client makes. So the audit log has each change, and what an operator
//! confirms is exactly what is done. To find mistakes before anything changes, the planner makes the changes of accounts
//! in a draft of the metadata, with the code that the calls use.

mod accounts;
mod backends;
mod export;
mod limits;
mod placement;
mod planner;
mod webhooks;

use mucura_admin_api::ErrorCode;
use mucura_admin_api::calls::settings_file::{
    ExportSettings, ExportedSettings, PlanSettings, SettingsFault, SettingsPlan,
};
use mucura_identity::{AccountError, Accounts};
use mucura_metadata::Draft;
use mucura_store::Apply;
use tokio::time::Instant;

use self::planner::{Check, Planned, Planner};
use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::plans::plan_answer;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<ExportSettings>(), Route::to::<PlanSettings>()];

impl Handler for ExportSettings {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<ExportedSettings, AdminError> {
        let file = node.accounts.read(export::site).await?;
        let toml = toml::to_string(&file).map_err(|error| AccountError::Internal(error.to_string()))?;
        Ok(ExportedSettings { toml, file: serde_json::json!(file) })
    }
}

impl Handler for PlanSettings {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<SettingsPlan, AdminError> {
        let (store, classes) = (node.store.clone(), node.importer.storage_classes.clone());
        let planning = node.store.read_accounts(move |accounts| {
            let (draft, site) = (Draft::new(accounts.view)?, export::site(accounts)?);
            let accounts = Accounts { view: draft.view(), ..*accounts };
            let mut planner = Planner {
                request: &self,
                file: &self.file,
                site: &site,
                draft: &draft,
                accounts,
                store: &store,
                path: Vec::new(),
                planned: Planned::default(),
            };
            let result = planner.plan_all(&classes);
            Ok::<_, AdminError>(result.map(|()| planner.planned).map_err(|error| (planner.path, error)))
        });
        let mut planned = match planning.await?? {
            Ok(planned) => planned,
            Err((path, error)) => return refuse(path, error),
        };
        for (path, check) in std::mem::take(&mut planned.checks) {
            if let Err(error) = run_check(node, &planned, check).await {
                return refuse(path, error);
            }
        }
        Ok(SettingsPlan { steps: planned.steps, fault: None })
    }
}

async fn run_check(node: &Node, planned: &Planned, check: Check) -> Result<(), AdminError> {
    match check {
        Check::Issuer { url } => drop(node.accounts.discover(&url).await?),
        Check::Backend { name, endpoint, secret } => {
            node.store.check_backend(name, *endpoint, secret).await?
        }
        Check::Code { pool, code } => node.store.check_pool(&planned.moved_drives, &pool, code).await?,
        Check::Pool { pool, drives } => {
            let objections = plan_answer(node.store.set_pool(pool, drives, Apply::Never).await?).objections;
            if !objections.is_empty() {
                let message =
                    format!("{}. Only `mucuractl pool set --force` accepts this", objections.join("; "));
                return Err(AdminError::invalid(message));
            }
        }
    }
    Ok(())
}

/// Blames an item of the file, unless the node itself has failed.
fn refuse(path: Vec<String>, error: AdminError) -> Result<SettingsPlan, AdminError> {
    if matches!(
        error.refusal().code,
        ErrorCode::ServiceUnavailable | ErrorCode::TimedOut | ErrorCode::InternalError
    ) {
        return Err(error);
    }
    Ok(SettingsPlan {
        steps: Vec::new(),
        fault: Some(SettingsFault { path, message: error.refusal().message.clone() }),
    })
}
