//! One request in the metrics and in the access log.

use std::sync::Arc;

use mucura_metadata::usage::Traffic;
use mucura_s3_wire::request::{Address, Route};
use mucura_store::Pacer;
use mucura_telemetry::{Metrics, S3Request};
use tokio::time::Instant;
use tracing::Span;

use crate::request::audit::AuditNote;
use crate::request::fair_use::ActivityNote;

/// The HTTP status that a request is counted under when its client disconnects.
const CLIENT_GONE: u16 = 499;

/// One request from its head to the last byte of its answer. However it ends,
/// dropping this counts it and writes its line in the access log.
pub struct Account {
    metrics: Arc<Metrics>,
    span: Span,
    began: Instant,
    operation: &'static str,
    /// The status of the answer; none before there is one.
    status: Option<u16>,
    bytes_in: u64,
    bytes_out: u64,
    end: End,
    /// None if there is no audit log.
    audit: Option<AuditNote>,
    activity: Option<ActivityNote>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// The client disconnected before the last byte.
    Open,
    /// The last byte was sent.
    Whole,
    /// The bytes could not be read.
    Failed,
}

impl Account {
    pub(crate) fn begin(metrics: Arc<Metrics>, span: Span) -> Self {
        metrics.s3.begun();
        Self {
            metrics,
            span,
            began: Instant::now(),
            operation: mucura_telemetry::OTHER_OPERATION,
            status: None,
            bytes_in: 0,
            bytes_out: 0,
            end: End::Open,
            audit: None,
            activity: None,
        }
    }

    /// Notes the request in the audit log when it has ended.
    pub(crate) fn audit(&mut self, note: Option<AuditNote>) {
        self.audit = note;
    }

    /// Notes the request in the node's record of activity when it has ended.
    pub(crate) fn observe(&mut self, note: ActivityNote) {
        self.activity = Some(note);
    }

    pub(crate) fn pacer(&self) -> Option<Pacer> {
        self.activity.as_ref()?.sender.pacer()
    }

    /// Notes for the audit log what the request asks for, which is known before its sender is.
    pub(crate) fn asks_for(&mut self, route: &Route) {
        self.note_target(route.name.as_str(), &route.bucket, &route.key);
    }

    /// Like [`Account::asks_for`], for a request of WebDAV.
    pub fn asks_at(&mut self, operation: &'static str, address: &Address) {
        self.note_target(operation, &address.bucket, &address.key);
    }

    pub fn note_target(&mut self, operation: &'static str, bucket: &Option<String>, key: &Option<String>) {
        if let Some(note) = &mut self.audit {
            note.operation = Some(operation);
            note.bucket.clone_from(bucket);
            note.key.clone_from(key);
        }
    }

    /// Counts a third-party copy by its outcome, which is known only long after its status was sent.
    pub(crate) fn copied(&mut self, status: u16, bytes_in: u64, bytes_out: u64) {
        self.status = Some(status);
        self.bytes_in += bytes_in;
        self.bytes_out += bytes_out;
    }

    pub(crate) fn operation(&mut self, operation: &'static str) {
        self.operation = operation;
    }

    /// `error` is the code of the error, if the answer is one.
    pub(crate) fn answered(&mut self, status: u16, error: Option<&'static str>, bytes_in: u64) {
        self.status = Some(status);
        if let Some(note) = &mut self.audit {
            note.error = error;
        }
        if let Some(note) = &mut self.activity {
            note.error = error;
        }
        self.bytes_in = bytes_in;
    }

    pub(crate) fn sent(&mut self, bytes: usize) {
        self.bytes_out += bytes as u64;
    }

    pub(crate) fn end(&mut self, end: End) {
        self.end = end;
    }

    fn counted_status(&self) -> u16 {
        match (self.end, self.status) {
            (End::Failed, _) => 500,
            (End::Whole, Some(status)) => status,
            (End::Open, _) | (End::Whole, None) => CLIENT_GONE,
        }
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        let status = self.counted_status();
        let duration = self.began.elapsed();
        self.metrics.s3.ended();
        self.metrics.s3.finished(&S3Request {
            operation: self.operation,
            status,
            duration,
            bytes_in: self.bytes_in,
            bytes_out: self.bytes_out,
        });
        if let Some(note) = &self.audit {
            note.finish(note.operation.unwrap_or(self.operation), status, self.bytes_in, self.bytes_out);
        }
        if let Some(note) = self.activity.take() {
            let traffic = Traffic { requests: 1, uploaded: self.bytes_in, downloaded: self.bytes_out };
            note.finish(self.operation, status, duration, traffic);
        }
        let duration_us = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        let (bytes_in, bytes_out) = (self.bytes_in, self.bytes_out);
        tracing::debug!(parent: &self.span, status, duration_us, bytes_in, bytes_out, "request");
    }
}
