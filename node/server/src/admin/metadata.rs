//! Handlers of the calls about the copies of the metadata.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use mucura_admin_api::calls::metadata::{
    CopyPart, Finding, Findings, FoundObject, FoundWhat, GetMetadata, ListFindings, MetadataState,
    NodeCopies, Outcome, ReadMetadataCopy, Rebuilt,
};
use mucura_metadata::hold::HoldCause;
use mucura_metadata::search::{Doubt, Fate, FateGroup};
use mucura_store::{METADATA_COPIES, NamedFinding, RebuildReport, WorkStatus};
use mucura_types::NodeId;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] =
    &[Route::to::<GetMetadata>(), Route::to::<ListFindings>(), Route::to::<ReadMetadataCopy>()];

/// The most findings in one response.
const PAGE: usize = 1000;

impl Handler for GetMetadata {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<MetadataState, AdminError> {
        let of_nodes = node.store.works().await?.into_iter().filter_map(|answer| {
            let copies = answer.works?.into_iter().find(|work| work.name == METADATA_COPIES)?;
            Some(copies_answer(answer.node, copies))
        });
        let copies = of_nodes.collect();
        let (report, findings) =
            (node.store.rebuild_report().await?, node.store.findings(Vec::new(), PAGE).await?);
        let backups = Some(node.store.read_accounts(super::backups::describe).await??);
        let mut rebuilt = report.map(|report| rebuilt_answer(report, findings));
        if let Some(rebuilt) = rebuilt.as_mut().filter(|rebuilt| rebuilt.searched_ms.is_none())
            && let Some(sites) = &node.member.sites
        {
            let paused = sites.buckets().await?.into_iter().filter(|shared| shared.held.is_some());
            rebuilt.paused_buckets = paused.map(|shared| shared.bucket).collect();
            rebuilt.paused_buckets.dedup();
        }
        Ok(MetadataState { copies, backups, rebuilt })
    }
}

fn copies_answer(node: NodeId, work: WorkStatus) -> NodeCopies {
    let (current, wanted) =
        work.progress.map_or((0, 0), |progress| (progress.done, progress.total.unwrap_or(0)));
    let failure = work.last_failure.filter(|_| current < wanted).map(|failure| failure.reason);
    NodeCopies { node, current, wanted, current_ms: work.completed_ms, failure }
}

fn rebuilt_answer(report: RebuildReport, findings: Vec<NamedFinding>) -> Rebuilt {
    let RebuildReport { record, objects, counts, lost_and_found } = report;
    let found =
        findings.into_iter().map(finding_answer).filter_map(|Finding { outcome, bucket, key, .. }| {
            let what = match outcome {
                Outcome::NotStored | Outcome::InTrash | Outcome::LostAndFound => FoundWhat::Unknown,
                Outcome::Recovered | Outcome::AtOtherSite => FoundWhat::Back,
                Outcome::RemovedAgain => return None,
            };
            Some(FoundObject { what, bucket, key })
        });
    let object = |(what, bucket, key)| {
        let what = match what {
            mucura_metadata::FoundWhat::CameBack => FoundWhat::Back,
            mucura_metadata::FoundWhat::Lost => FoundWhat::Lost,
            mucura_metadata::FoundWhat::Unknown => FoundWhat::Unknown,
        };
        FoundObject { what, bucket, key }
    };
    Rebuilt {
        rolled_back: record.is_rollback(),
        begun_ms: record.begun.0,
        copied_ms: record.copied.0,
        compared_ms: record.compared.map(|at| at.0),
        searched_ms: record.searched.map(|at| at.0),
        paused_buckets: Vec::new(),
        moved_chunks: record.found.moved,
        lost_chunks: record.found.lost,
        objects_back: record.found.objects + counts.of(FateGroup::Recovered),
        objects_unknown: record.found.unknown + counts.of(FateGroup::NotStored),
        objects_in_lost_and_found: lost_and_found,
        objects_in_trash: counts.of(FateGroup::InTrash),
        objects_at_other_site: counts.of(FateGroup::AtOtherSite),
        removed_again: counts.of(FateGroup::RemovedAgain),
        objects: objects.into_iter().map(object).chain(found).take(PAGE).collect(),
    }
}

impl Handler for ListFindings {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Findings, AdminError> {
        let after = BASE64_STANDARD.decode(self.place.unwrap_or_default()).map_err(|_| {
            AdminError::invalid("`place` must be the continuation token from the previous response")
        })?;
        let findings = node.store.findings(after, PAGE).await?;
        let place = findings.get(PAGE - 1).map(|last| BASE64_STANDARD.encode(&last.position));
        Ok(Findings { findings: findings.into_iter().map(finding_answer).collect(), place })
    }
}

fn finding_answer(NamedFinding { finding, bucket, owner, location, .. }: NamedFinding) -> Finding {
    let outcome = match finding.fate.group() {
        FateGroup::NotStored => Outcome::NotStored,
        FateGroup::InTrash => Outcome::InTrash,
        FateGroup::LostAndFound => Outcome::LostAndFound,
        FateGroup::RemovedAgain => Outcome::RemovedAgain,
        FateGroup::Recovered => Outcome::Recovered,
        FateGroup::AtOtherSite => Outcome::AtOtherSite,
    };
    let (code, reason) = reason(&finding.fate);
    let key = String::from_utf8_lossy(&finding.key).into_owned();
    let (size, written_ms) = (finding.size, finding.written.map(|at| at.0));
    Finding { outcome, code: code.to_owned(), reason, bucket, key, size, written_ms, owner, location }
}

/// What a fate is called for programs, and for people.
fn reason(fate: &Fate) -> (&'static str, String) {
    let (code, reason) = match fate {
        Fate::Current => ("current", "it became the current version"),
        Fate::Overwrote => {
            ("current", "it became the current version; the one that it had overwritten is in the trash")
        }
        Fate::LostAndFound { doubt, .. } => match doubt {
            Doubt::Unverified => ("unverified", "nothing shows whether its upload was complete"),
            Doubt::Truncated => return reason(&Fate::Incomplete),
            Doubt::NameTaken => {
                ("name-taken", "another file has its name; one of them may have been renamed")
            }
            Doubt::Overwritten => {
                ("overwritten", "a found file has overwritten it, unless it was renamed just before")
            }
            Doubt::RolledBack => {
                ("rolled-back", "it was written after the snapshot, and no linked site has it")
            }
            Doubt::NoBucket => return reason(&Fate::NoBucket),
            Doubt::NotWritable => ("not-writable", "its bucket is detached, or lacks Object Lock"),
        },
        Fate::Older => ("older", "it became an older version"),
        Fate::Completed => ("completed", "a linked site had the version, but not its data"),
        Fate::AtOtherSite => ("sent-again", "a linked site or an import has sent it again"),
        Fate::Superseded => ("superseded", "its key was written or deleted later"),
        Fate::MaybeRemoved => {
            ("removed-elsewhere", "it was deleted or overwritten, or did not reach the linked site")
        }
        Fate::NoBucket => ("no-bucket", "the metadata copy does not have its bucket"),
        Fate::Part => {
            ("multipart", "it belongs to a multipart upload that is open again, or that cannot be assembled")
        }
        Fate::CustomerKey => ("customer-key", "it is encrypted with a customer's key"),
        Fate::UnknownSize => ("unknown-size", "its size was not given, so it may be incomplete"),
        Fate::Incomplete => ("incomplete", "its upload broke off, or a part of its data is lost"),
        Fate::UnknownKey(number) => {
            return ("unknown-key", format!("the site lacks the site key or encryption key {number}"));
        }
        Fate::Copy => ("copy", "it came from another site or store, which has not sent it again"),
        Fate::RemovedBeforeCopy => {
            ("removed-earlier", "it had been removed before the metadata copy was made")
        }
        Fate::Failed(error) => ("failed", &**error),
        Fate::ObjectRemoved => ("object", "this version was deleted or overwritten after the copy"),
        Fate::UserRemoved => ("user", "this user was deleted after the copy"),
        Fate::AccessKeyRevoked => ("access-key", "this access key was deleted or disabled after the copy"),
        Fate::ShareRevoked => ("share", "this share or link was revoked after the copy"),
    };
    (code, reason.to_owned())
}

impl Handler for ReadMetadataCopy {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<CopyPart, AdminError> {
        let is_current = self.copy.is_none() || self.current == Some(true);
        let piece = node.store.read_metadata_copy(self.copy.as_deref(), self.offset, is_current).await?;
        let piece = piece.ok_or_else(|| {
            AdminError::not_found("the metadata copy was replaced or is damaged: start the backup again")
        })?;
        let hold = node.store.hold().await?;
        Ok(CopyPart {
            copy: piece.name,
            keep_backups: hold.is_some_and(|status| status.hold.causes.contains(&HoldCause::Rebuild)),
            site: Some(node.membership.site_name.clone()),
            copy_bytes: piece.copy_bytes,
            part: BASE64_STANDARD.encode(&piece.bytes),
        })
    }
}
