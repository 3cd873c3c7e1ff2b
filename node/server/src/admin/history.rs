//! Handlers of the calls about this node's recent traffic and audit log, and about the reports of drills.

use std::cmp::Reverse;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use mucura_admin_api::ErrorCode;
use mucura_admin_api::calls::history::{
    AuditRecords, DRILL_BUCKET, DrillReport, DrillReports, GetTrafficHistory, ListDrillReports,
    ReadOperatorLog, ReadRequestLog, TrafficHistory,
};
use mucura_metadata::ListQuery;
use mucura_store::{Fresh, ROOT_USER, StoreError};
use mucura_types::BucketId;
use serde_json::Value;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::audit::Log;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<GetTrafficHistory>(),
    Route::to::<ReadOperatorLog>(),
    Route::to::<ReadRequestLog>(),
    Route::to::<ListDrillReports>(),
];

const REPORTS_MAX: usize = 20;
const REPORT_BYTES_MAX: u64 = 4 << 20;
/// The directory of one run has about a dozen files.
const REPORT_KEYS_MAX: usize = 20_000;

impl Handler for GetTrafficHistory {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<TrafficHistory, AdminError> {
        Ok(node.traffic.history())
    }
}

impl Handler for ReadOperatorLog {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<AuditRecords, AdminError> {
        read_log(node, Log::Operators, self.contains).await
    }
}

impl Handler for ReadRequestLog {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<AuditRecords, AdminError> {
        read_log(node, Log::Requests, self.contains).await
    }
}

async fn read_log(node: &Node, log: Log, contains: Option<String>) -> Result<AuditRecords, AdminError> {
    let off =
        || AdminError::new(ErrorCode::Conflict, "this node keeps no audit log, because audit.max_mib is 0");
    let audit = node.audit.clone().ok_or_else(off)?;
    let read = node.runtime.blocking.run(move || audit.read(log, &contains.unwrap_or_default())).await;
    read.map_err(|error| AdminError::unavailable(error.to_string()))?.map_err(|error| {
        tracing::error!(%error, "the audit log cannot be read");
        AdminError::internal()
    })
}

impl Handler for ListDrillReports {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<DrillReports, AdminError> {
        let fresh = node.store.fresh(deadline).await?;
        // Any user could create a bucket of this name, and make up reports.
        let Some(bucket) = fresh.bucket(DRILL_BUCKET).await?.filter(|bucket| bucket.owner == ROOT_USER)
        else {
            return Ok(DrillReports { reports: Vec::new() });
        };
        let none = Bytes::new;
        let query = ListQuery { prefix: none(), delimiter: none(), after: none(), max: REPORT_KEYS_MAX };
        let mut found = fresh.list_objects(bucket.id, query).await?.objects;
        found.retain(|object| object.key.rsplit(|byte| *byte == b'/').next() == Some(b"report.json"));
        found.sort_by_key(|object| Reverse(object.summary.modified));
        let mut reports = Vec::new();
        for object in found.iter().take(REPORTS_MAX) {
            let key = String::from_utf8_lossy(&object.key).into_owned();
            let read = tokio::time::timeout_at(deadline, read_report(&fresh, bucket.id, &key)).await;
            let report = read.map_err(|_| AdminError::unavailable("reading the reports took too long"))??;
            reports.push(DrillReport { key, report });
        }
        Ok(DrillReports { reports })
    }
}

async fn read_report(fresh: &Fresh, bucket: BucketId, key: &str) -> Result<Value, StoreError> {
    let found = fresh.object(bucket, key, None).await?;
    let Some(object) = found.filter(|object| object.record.summary.size <= REPORT_BYTES_MAX) else {
        return Ok(Value::Null);
    };
    let Ok(reader) = fresh.reader(bucket, key, &object, None) else { return Ok(Value::Null) };
    let pieces: Vec<Bytes> =
        reader.open_for_client(0..object.record.summary.size).await?.try_collect().await?;
    let mut report: Value = serde_json::from_slice(&pieces.concat()).unwrap_or_default();
    report.as_object_mut().and_then(|fields| fields.remove("samples"));
    Ok(report)
}
