//! Examines the back ends from this node.

use mucura_admin_api::calls::doctor::Finding;
use mucura_backends::BackendError;
use mucura_store::{BackendExamination, BackendState};

use super::{fault, fine, warning};
use crate::serve::Node;

pub(super) async fn examine(node: &Node) -> Vec<Finding> {
    match node.store.examine_backends().await {
        Ok(all) => all.into_iter().flat_map(judge).collect(),
        Err(error) => vec![warning("back ends", format!("their state is unknown: {error}"))],
    }
}

fn judge(examination: BackendExamination) -> Vec<Finding> {
    let BackendExamination { status, state, location, write_failure } = examination;
    let subject = format!("back end {}", status.record.name);
    let mut findings = match state {
        BackendState::Down { reason } => {
            return vec![fault(&subject, format!("it is unreachable: {reason}"))];
        }
        BackendState::Unmarked => {
            return vec![fault(&subject, "its owner marker is missing: is it mounted?")];
        }
        BackendState::Unclaimed => vec![warning(&subject, "it is read-only until `mucuractl backend claim`")],
        BackendState::Up | BackendState::Unknown => Vec::new(),
    };
    findings.extend(location.err().map(|error| match error {
        BackendError::Unsuitable { reason } => fault(&subject, reason),
        other => warning(&subject, format!("it is unknown whether it can keep the blobs: {other}")),
    }));
    findings.extend(write_failure.map(|reason| fault(&subject, format!("uploads fail: {reason}"))));
    let (damaged, blobs) = (status.stored.damaged, status.stored.blobs);
    if damaged > 0 {
        let text = format!("damaged blobs: {damaged} of {blobs}. `mucuractl unreadable` lists their objects");
        findings.push(fault(&subject, text));
    }
    if findings.is_empty() {
        findings.push(fine(&subject, "it responds, and no damaged blob is known"));
    }
    findings
}
