//! A client of one of several linked sites: changes and reads objects there, and notes what it did and saw.

use std::ops::Range;

use mucura_metadata::keeping::KeepingRefusal;
use mucura_metadata::{ETag, ListedVersion, Rejection, VersionId, WriteCondition};
use mucura_types::Order;
use tokio::time::sleep;

use super::ledger::{Change, Decision, FoundVersion, Ledger, OnOthers, Span};
use super::shape::{SitesShape, site_name};
use crate::answer::BUCKET;
use crate::choices::Choices;
use crate::client::{Client, LIMIT};
use crate::history::{Begun, NoAnswer};
use crate::requests::{Ask, NodeClient, Reply, Sent};
use crate::value::ValueId;
use crate::world::elapsed;

/// Operations and their outcomes that a run of many seeds must meet.
pub(crate) const OPERATIONS: [&str; 20] = [
    "put",
    "put unknown",
    "put refused",
    "conditional put",
    "conditional put that another site decides",
    "get",
    "copy",
    "delete",
    "delete unknown",
    "deletion of a version",
    "list of versions",
    "part",
    "complete",
    "change of a setting",
    "tags",
    "change of a mark",
    "legal hold",
    "deletion that a hold refused",
    "write that waits until the bucket is handed over",
    "versions beside each other that had not seen each other",
];

/// The keys that clients use.
const KEYS: [&str; 5] = ["a", "b", "c", "d", "e"];
/// Versions are deleted and held only of the keys from this one on. A version that is held, or is below a deleted one,
/// stays also if another site deletes it without having seen that; so there is less to check of these keys.
const FIRST_WITH_DELETED_VERSIONS: usize = 3;

pub(super) struct SiteClient {
    pub(super) client: Client,
    pub(super) site: usize,
    pub(super) shape: SitesShape,
    pub(super) ledger: Ledger,
    /// What the site listed last.
    pub(super) listed: Vec<ListedVersion>,
}

/// What a change does to a key, as far as its answer tells.
pub(super) struct Effect {
    pub(super) made: Option<Order>,
    pub(super) is_null: bool,
    pub(super) value: Option<ValueId>,
    pub(super) on_others: OnOthers,
}

impl SiteClient {
    /// Works until all faults are over.
    pub(super) async fn work(&mut self) {
        while !self.client.shared.is_healed() {
            let pause = self.client.choices.millis(0..400);
            sleep(pause).await;
            self.act().await;
        }
    }

    async fn act(&mut self) {
        let choices = &mut self.client.choices;
        let number = choices.below(KEYS.len());
        let (key, other) = (KEYS[number], KEYS[choices.below(KEYS.len())]);
        let of_key: Vec<ListedVersion> =
            self.listed.iter().filter(|listed| listed.key == key.as_bytes()).cloned().collect();
        let current = of_key.first().filter(|newest| !newest.version.delete_marker).cloned();
        match choices.below(36) {
            0..11 => self.put(key).await,
            11..15 => self.get(key, None).await,
            15..20 => self.delete(key).await,
            20..26 => self.list().await,
            26..28 => {
                if let Some(current) = current {
                    self.copy(key, current.version.etag, other).await;
                }
            }
            28..30 => {
                if let Some(current) = current.filter(|_| number < FIRST_WITH_DELETED_VERSIONS) {
                    self.put_if(key, &current).await;
                }
            }
            30..32 => self.visit_one_of(key, &of_key, number >= FIRST_WITH_DELETED_VERSIONS).await,
            32..34 => self.put_parts(key).await,
            34 if self.shape.keeps_by_folder => self.mark(key).await,
            _ => self.set_tagging().await,
        }
    }

    /// Marks a key or all keys, or stops keeping them. The sites must agree on the result at the end.
    async fn mark(&mut self, key: &str) {
        let choices = &mut self.client.choices;
        let (prefix, is_kept) =
            (if choices.below(4) == 0 { "" } else { key }.to_owned(), choices.below(5) < 2);
        let text = format!("keep {prefix:?} at all sites: {is_kept}");
        self.change_setting("change of a mark", &text, Ask::Mark { prefix, is_kept }).await;
    }

    /// Reads or changes one of the versions of a key.
    async fn visit_one_of(&mut self, key: &str, versions: &[ListedVersion], may_be_deleted: bool) {
        if versions.is_empty() {
            return;
        }
        let choices = &mut self.client.choices;
        let (chosen, way) = (&versions[choices.below(versions.len())], choices.below(6));
        let is_object = !chosen.version.delete_marker;
        match way {
            0..3 if may_be_deleted && !chosen.version.null => self.delete_version(key, chosen.order).await,
            3 if may_be_deleted && is_object && self.shape.keeps_versions => self.hold(key, chosen).await,
            0..4 if !may_be_deleted && is_object => self.tag(key, chosen).await,
            _ if is_object => self.get(key, Some(chosen)).await,
            _ => {}
        }
    }

    /// One of the nodes of the site, if it is up.
    pub(super) fn node(&mut self) -> Option<(usize, NodeClient)> {
        let nodes: Range<usize> = self.shape.machines_of(self.site);
        let node = nodes.start + self.client.choices.below(nodes.len());
        Some((node, self.client.shared.node_client(node)?))
    }

    /// Notes a change, unless it was refused: then it has changed nothing.
    pub(super) fn note<T>(
        &self,
        begun: &Begun,
        key: &str,
        answer: Result<T, NoAnswer>,
        effect: impl FnOnce(Option<T>) -> Effect,
    ) {
        let history = &self.client.history;
        let answer = match answer {
            Ok(answer) => Some(answer),
            Err(NoAnswer::Unknown) => None,
            Err(NoAnswer::Rejected(Rejection::WrittenElsewhere { .. })) => {
                history.coverage.count("write that waits until the bucket is handed over");
                return history.drop_it(begun);
            }
            Err(NoAnswer::Refused | NoAnswer::Rejected(_)) => return history.drop_it(begun),
        };
        let is_known = answer.is_some();
        let Effect { made, is_null, value, on_others } = effect(answer);
        let outcome = made.map_or_else(|| "done".to_owned(), |order| format!("done: {order}"));
        let end = if is_known { Some(history.close(begun, true, &outcome)) } else { None };
        if !is_known {
            history.drop_it(begun);
        }
        let time = Span { start: begun.start, end, from: begun.at, until: end.map(|_| elapsed()) };
        let outcome = if is_known { &outcome } else { "unknown" };
        let description = format!("{} {outcome}", begun.describe(end));
        let (site, key) = (self.site, key.to_owned());
        let change = Change { site, key, time, made, is_null, value, on_others, description };
        self.ledger.records().changes.push(change);
    }

    /// The reasons for which the site may refuse a change: `others`, and those that name the site which has to make it.
    pub(super) fn no(&self, others: &[Rejection]) -> Vec<Rejection> {
        let homes = (0..self.shape.sites()).map(site_name);
        let elsewhere = homes.flat_map(|home| {
            [
                Rejection::WrittenElsewhere { home: home.clone() },
                Rejection::DecidedElsewhere { home: home.clone() },
                Rejection::ManagedElsewhere { home },
            ]
        });
        // The site may be giving the bucket back, or its home moves, or was set back to an old state.
        let passing = [Rejection::NoSuchBucket, Rejection::BucketMoves, Rejection::BucketRecovers];
        others.iter().cloned().chain(passing).chain(elsewhere).collect()
    }

    /// What a write did. If no answer told, it may have replaced others, unless the bucket always keeps versions.
    pub(super) fn written(&self, value: ValueId, made: Option<(Order, bool)>) -> Effect {
        let is_null = made.map_or(!self.shape.keeps_versions, |(_, null)| null);
        let on_others = if is_null { OnOthers::RemovesNull } else { OnOthers::Nothing };
        Effect { made: made.map(|(order, _)| order), is_null, value: Some(value), on_others }
    }

    /// Puts a new value to one of the keys.
    pub(super) async fn put_any(&mut self) {
        let key = KEYS[self.client.choices.below(KEYS.len())];
        self.put(key).await;
    }

    async fn put(&mut self, key: &str) {
        let size = size(&mut self.client.choices);
        let Some((node, node_client)) = self.node() else { return };
        let Client { name, history, .. } = &self.client;
        let at = self.client.at(node, &node_client, LIMIT);
        let (value, bytes) = history.written(|written| written.draw(key, size, name));
        let begun = history.begin(at, "put", &format!("put {key} = {} ({size} bytes)", value.0));
        let ask = Ask::Put { key: key.to_owned(), body: Sent::at_once(bytes), condition: Default::default() };
        let answer = history.ask(at, &begun, ask, stored, &self.no(&[])).await;
        self.note(&begun, key, answer, |made| self.written(value, made));
    }

    /// Puts a new value on the condition that the key still holds what the client saw. Only the home of the bucket may
    /// decide that.
    async fn put_if(&mut self, key: &str, seen: &ListedVersion) {
        let size = size(&mut self.client.choices);
        let Some((node, node_client)) = self.node() else { return };
        let Client { name, history, .. } = &self.client;
        let at = self.client.at(node, &node_client, LIMIT);
        let tag = seen.version.etag;
        let Ok(expected) = history.by_tag(key, tag, seen.version.size) else { return };
        let (value, bytes) = history.written(|written| written.draw(key, size, name));
        let what = format!("put {key} = {} if there is {}", value.0, expected.0);
        let begun = history.begin(at, "conditional put", &what);
        let condition = WriteCondition { if_match: Some(vec![tag]), if_none_match: None };
        let ask = Ask::Put { key: key.to_owned(), body: Sent::at_once(bytes), condition };
        let no = self.no(&[Rejection::PreconditionFailed, Rejection::NoSuchKey]);
        let answer = history.ask(at, &begun, ask, stored, &no).await;
        match &answer {
            Err(NoAnswer::Rejected(Rejection::DecidedElsewhere { .. })) => {
                history.coverage.count("conditional put that another site decides");
            }
            Ok(_) => {
                let (site, key, description) = (self.site, key.to_owned(), begun.describe(None));
                let mut records = self.ledger.records();
                let copy = records.copy_at(site, begun.start);
                records.decisions.push(Decision { site, copy, key, expected, description });
            }
            Err(_) => {}
        }
        self.note(&begun, key, answer, |made| self.written(value, made));
    }

    async fn copy(&mut self, from: &str, tag: ETag, to: &str) {
        let Some((node, node_client)) = self.node() else { return };
        let history = &self.client.history;
        let at = self.client.at(node, &node_client, LIMIT);
        let value = history.written(|written| written.value_of(tag).map(|value| written.copied(value, to)));
        let Some(value) = value else { return };
        let begun = history.begin(at, "copy", &format!("copy {from} to {to} = {}", value.0));
        let ask = Ask::Copy { from: from.to_owned(), tag, to: to.to_owned() };
        let answer = history.ask(at, &begun, ask, stored, &self.no(&[])).await;
        self.note(&begun, to, answer, |made| self.written(value, made));
    }

    async fn delete(&mut self, key: &str) {
        let Some((node, node_client)) = self.node() else { return };
        let history = &self.client.history;
        let at = self.client.at(node, &node_client, LIMIT);
        let begun = history.begin(at, "delete", &format!("delete {key}"));
        let wanted = |reply| match reply {
            Reply::Deleted { marker, .. } => Ok(marker),
            other => Err(format!("answered {other:?}")),
        };
        let ask = Ask::Delete { key: key.to_owned() };
        let answer = history.ask(at, &begun, ask, wanted, &self.no(&[])).await;
        self.note(&begun, key, answer, |marker| {
            let (made, is_null) = match marker {
                Some(Some(VersionId::At(order))) => (Some(order), false),
                Some(_) => (None, true),
                None => (None, !self.shape.keeps_versions),
            };
            let on_others = if is_null { OnOthers::RemovesNull } else { OnOthers::Nothing };
            Effect { made, is_null, value: None, on_others }
        });
    }

    /// Changes a setting of the bucket, which is refused where the bucket does not have its home.
    async fn set_tagging(&mut self) {
        let text = format!("{} at {:?}", self.client.name, elapsed());
        let description = format!("set the tags of the bucket: {text}");
        self.change_setting("change of a setting", &description, Ask::SetTagging { text }).await;
    }

    async fn change_setting(&mut self, kind: &'static str, description: &str, ask: Ask) {
        let Some((node, node_client)) = self.node() else { return };
        let history = &self.client.history;
        let at = self.client.at(node, &node_client, LIMIT);
        let begun = history.begin(at, kind, description);
        let wanted = |reply| match reply {
            Reply::Done => Ok(()),
            other => Err(format!("answered {other:?}")),
        };
        // The bucket then went to all sites whole, without waiting for the arrival of their consent.
        let sites = (1..self.shape.sites()).filter(|_| self.shape.has_older_peer).map(site_name);
        let older = Vec::from_iter(sites.map(|site| Rejection::Keeping(KeepingRefusal::NotAgreed { site })));
        match history.ask(at, &begun, ask, wanted, &self.no(older.as_slice())).await {
            Ok(()) => {
                history.close(&begun, true, "done");
            }
            Err(_) => history.drop_it(&begun),
        }
    }

    async fn delete_version(&mut self, key: &str, version: Order) {
        let Some((node, node_client)) = self.node() else { return };
        let history = &self.client.history;
        let at = self.client.at(node, &node_client, LIMIT);
        let begun = history.begin(at, "deletion of a version", &format!("delete {key} version {version}"));
        let id = VersionId::At(version);
        let ask = Ask::DeleteVersion { bucket: BUCKET, key: key.to_owned(), version: id };
        let wanted = |reply| match reply {
            Reply::Deleted { existed, .. } => Ok(existed),
            other => Err(format!("answered {other:?}")),
        };
        let answer = history.ask(at, &begun, ask, wanted, &self.no(&[Rejection::Locked])).await;
        if answer == Err(NoAnswer::Rejected(Rejection::Locked)) {
            history.coverage.count("deletion that a hold refused");
        }
        self.note(&begun, key, answer, |existed| {
            let on_others =
                if existed == Some(false) { OnOthers::Nothing } else { OnOthers::Removes(version) };
            Effect { made: None, is_null: false, value: None, on_others }
        });
    }

    /// Reads the current version of a key, or one that was listed.
    async fn get(&mut self, key: &str, version: Option<&ListedVersion>) {
        let Some((node, node_client)) = self.node() else { return };
        let history = &self.client.history;
        let at = self.client.at(node, &node_client, LIMIT);
        let of = version.map_or_else(String::new, |listed| format!(" version {}", listed.order));
        let begun = history.begin(at, "get", &format!("get {key}{of}"));
        let range = 0..u64::MAX;
        let ask = Ask::Get { key: key.to_owned(), version: version.map(id_of), range: range.clone() };
        let wanted = |reply| match reply {
            Reply::Got(None) => Ok(None),
            Reply::Got(Some(got)) => Ok(Some((got.order, history.recognise(key, &range, &got)?))),
            other => Err(format!("answered {other:?}")),
        };
        match history.ask(at, &begun, ask, wanted, &[]).await {
            Ok(None) => {
                history.close(&begun, false, "nothing");
            }
            Ok(Some((order, value))) => {
                let end = history.close(&begun, false, &format!("= {}: {order}", value.0));
                let found = vec![(order, FoundVersion { key: key.to_owned(), value: Some(value) })];
                self.ledger.note_look(self.site, (begun.start, end), found, false);
            }
            Err(_) => history.drop_it(&begun),
        }
    }

    /// Lists all versions of all keys.
    async fn list(&mut self) {
        let Some((node, node_client)) = self.node() else { return };
        let history = &self.client.history;
        let at = self.client.at(node, &node_client, LIMIT);
        let begun = history.begin(at, "list of versions", "list all versions");
        let wanted = |reply| match reply {
            Reply::Versions(versions) => {
                let found: Result<Vec<_>, String> = versions
                    .iter()
                    .map(|ListedVersion { key, order, version, .. }| {
                        let key = String::from_utf8_lossy(key).into_owned();
                        let value = match version.delete_marker {
                            true => None,
                            false => Some(history.by_tag(&key, version.etag, version.size)?),
                        };
                        Ok((*order, FoundVersion { key, value }))
                    })
                    .collect();
                Ok((versions, found?))
            }
            other => Err(format!("answered {other:?}")),
        };
        match history.ask(at, &begun, Ask::Versions, wanted, &[]).await {
            Ok((versions, found)) => {
                let end = history.close(&begun, false, &format!("{} versions", versions.len()));
                self.ledger.note_look(self.site, (begun.start, end), found, true);
                self.listed = versions;
            }
            Err(_) => history.drop_it(&begun),
        }
    }
}

/// The id by which clients know a version.
pub(super) fn id_of(listed: &ListedVersion) -> VersionId {
    if listed.version.null { VersionId::Null } else { VersionId::At(listed.order) }
}

/// The version that a write made, and whether clients know it as `null`.
pub(super) fn stored(reply: Reply) -> Result<(Order, bool), String> {
    match reply {
        Reply::Stored { order, null } => Ok((order, null)),
        other => Err(format!("answered {other:?}")),
    }
}

/// The size of a new object, bytes. Half of them are so small that they lie in the metadata.
fn size(choices: &mut Choices) -> usize {
    match choices.below(8) {
        0..4 => 20 + choices.below(8000),
        4..7 => 8 * 1024 + choices.below(50_000),
        _ => 100_000 + choices.below(200_000),
    }
}
