//! The calls that the file layer carries out.

use std::time::Duration;

use axum::response::Response;
use futures_util::future::BoxFuture;
use http::StatusCode;
use mucura_admin_api::self_service::files::{
    self as api, BucketActivity, FileAction, FileRequest, GetOperation, ListBucketActivity,
    ListOwnOperations, OperationPlan, Operations, PlanOperation, StartOperation, StopOperation,
};
use mucura_files::{Client, Files, Request, invalid};
use mucura_identity::{AccountError, Principal};
use mucura_metadata::operations::{Index, Operation, OperationId, RestoreScope, latest};
use mucura_people::ServiceError;
use mucura_s3::Connection;
use mucura_s3::front_end::{Call, Failure};
use mucura_s3_wire::ErrorCode;
use mucura_types::Timestamp;

use super::{Route, json, parse};
use crate::describe::operations as describe;
use crate::error::from_s3;
use crate::visit::Visit;

/// How long a call waits for the end of an operation.
const WAIT: Duration = Duration::from_secs(1);
const OWN_OPERATIONS_MAX: usize = 50;

pub(super) const ROUTES: &[Route] = &[
    route::<PlanOperation>(),
    route::<StartOperation>(),
    route::<GetOperation>(),
    route::<StopOperation>(),
    route::<ListOwnOperations>(),
    route::<ListBucketActivity>(),
];

trait FileHandler: mucura_admin_api::Call {
    fn handle(
        self,
        files: &Files,
        call: &Call<'_>,
    ) -> impl Future<Output = Result<Self::Answer, Failure>> + Send;
}

const fn route<C: FileHandler>() -> Route {
    Route::with::<C>(run::<C>)
}

fn run<C: FileHandler>(visit: &Visit, caller: Principal) -> BoxFuture<'_, Result<Response, ServiceError>> {
    Box::pin(async move {
        let (request, files) = (parse::<C>(&visit.body)?, visit.console.dav.files());
        let is_secure =
            visit.parts.extensions.get::<Connection>().is_some_and(|connection| connection.secure);
        let client = Client::new(files, visit.address(), is_secure, &visit.parts.headers);
        let result = async { request.handle(files, &client.call(files, caller).await?).await };
        Ok(json(StatusCode::OK, &result.await.map_err(|failure| from_s3(client.describe(files, failure)))?))
    })
}

fn parse_id(id: &str) -> Result<OperationId, Failure> {
    OperationId::parse(id).ok_or_else(|| invalid("The ID of an operation has 16 hexadecimal digits."))
}

/// The new path of a file or folder that goes into `folder`. The file layer adds the slash of a folder.
fn destination(path: &str, folder: &str, new_name: Option<&str>) -> String {
    let name = new_name
        .unwrap_or_else(|| path.strip_suffix('/').unwrap_or(path).rsplit('/').next().unwrap_or_default());
    format!("{folder}{}{name}", if folder.is_empty() || folder.ends_with('/') { "" } else { "/" })
}

fn to_request(request: FileRequest) -> Result<Request, Failure> {
    let FileRequest {
        action,
        bucket,
        paths,
        to_bucket,
        to_folder,
        new_name,
        prefix,
        since_ms,
        replaced,
        operation,
    } = request;
    let id = || parse_id(operation.as_deref().unwrap_or_default());
    let bucket = match (action, bucket) {
        (FileAction::Undo, _) => return id().map(Request::Undo),
        (FileAction::Resume, _) => return id().map(Request::Resume),
        (_, bucket) => bucket.ok_or_else(|| invalid("The request names no bucket."))?,
    };
    if new_name.as_ref().is_some_and(|name| name.is_empty() || name.contains('/') || paths.len() > 1) {
        return Err(invalid("A new name is for a single path, and cannot be empty or contain a slash."));
    }
    let since = Timestamp(since_ms.unwrap_or(0));
    Ok(match (action, prefix) {
        (FileAction::Restore, Some(prefix)) if paths.is_empty() => {
            let scope = if replaced { RestoreScope::PrefixesWithReplaced } else { RestoreScope::Prefixes };
            Request::Restore { bucket, paths: vec![prefix], since, scope }
        }
        (_, prefix) if prefix.is_some() || replaced => {
            return Err(invalid("`prefix` and `replaced` are only for a restore without `paths`."));
        }
        (FileAction::Restore, _) => Request::Restore { bucket, paths, since, scope: RestoreScope::Paths },
        (FileAction::Delete, _) => Request::Delete { bucket, paths },
        _ => {
            let to =
                |path: &str| destination(path, to_folder.as_deref().unwrap_or_default(), new_name.as_deref());
            let entries = paths.iter().map(|path| [path.clone(), to(path)]).collect();
            Request::Transfer {
                is_move: action == FileAction::Move,
                buckets: [bucket.clone(), to_bucket.unwrap_or(bucket)],
                entries,
            }
        }
    })
}

/// Runs a description with the accounts and the caller.
async fn described<T: Send + 'static>(
    call: &Call<'_>,
    describe: impl FnOnce(&mucura_identity::Accounts<'_>, &Principal) -> Result<T, AccountError> + Send + 'static,
) -> Result<T, Failure> {
    let caller = call.principal().ok_or(ErrorCode::AccessDenied)?.clone();
    Ok(call.fresh.read_accounts(move |accounts| describe(accounts, &caller)).await?)
}

async fn operation(call: &Call<'_>, found: Operation) -> Result<api::Operation, Failure> {
    Ok(described(call, move |accounts, caller| describe::operation(accounts, caller, &found))
        .await?
        .ok_or(ErrorCode::AccessDenied)?)
}

impl FileHandler for PlanOperation {
    async fn handle(self, files: &Files, call: &Call<'_>) -> Result<OperationPlan, Failure> {
        let plan = files.plan(call, to_request(self.request)?, None).await?;
        described(call, move |accounts, _| describe::plan(accounts, &plan)).await
    }
}

impl FileHandler for StartOperation {
    async fn handle(self, files: &Files, call: &Call<'_>) -> Result<api::Operation, Failure> {
        match files.start_operation(call, to_request(self.request)?, self.consent.as_deref()).await? {
            (started, true) => operation(call, files.await_operation(call, started.id, WAIT).await?).await,
            (done, false) => Ok(api::Operation { id: None, can_undo: false, ..operation(call, done).await? }),
        }
    }
}

impl FileHandler for GetOperation {
    async fn handle(self, files: &Files, call: &Call<'_>) -> Result<api::Operation, Failure> {
        operation(call, files.await_operation(call, parse_id(&self.id)?, WAIT).await?).await
    }
}

impl FileHandler for StopOperation {
    async fn handle(self, files: &Files, call: &Call<'_>) -> Result<api::Operation, Failure> {
        operation(call, files.stop_operation(call, parse_id(&self.id)?).await?).await
    }
}

impl FileHandler for ListOwnOperations {
    async fn handle(self, _: &Files, call: &Call<'_>) -> Result<Operations, Failure> {
        let list = described(call, |accounts, caller| {
            describe::operations(
                accounts,
                caller,
                &latest(accounts.view, Index::Author(caller.user), OWN_OPERATIONS_MAX)?,
            )
        });
        Ok(Operations { operations: list.await? })
    }
}

impl FileHandler for ListBucketActivity {
    async fn handle(self, files: &Files, call: &Call<'_>) -> Result<BucketActivity, Failure> {
        let activity = files.activity(call, &self.bucket).await?;
        described(call, move |accounts, caller| describe::activity(accounts, caller, activity)).await
    }
}
