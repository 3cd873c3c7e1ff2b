//! Recovers the found objects and uploads in the order in which they were written.

use futures_util::future::join_all;
use mucura_metadata::RebuildRecord;
use mucura_types::{BackendId, ChunkId};

use super::compare::before;
use super::{BODIES_MAX, Search, ShardFinder, Stage};
use crate::shards::encode;
use crate::site::topology::Topology;
use crate::upkeep::found_bodies::{FoundBody, sort_for_recovery};
use crate::upkeep::recover_body::Attempt;
use crate::work::StepFailed;

const PARTS_AT_ONCE: usize = 8;
const NOT_YET: &str = "some objects cannot be recovered yet: the import of their bucket must be finished again, \
    or other sites have not reported which changes this site has lost";

impl ShardFinder {
    /// Searches the next folder of the back ends, or goes on to bring back what was found.
    pub(super) async fn search_next_folder(
        &self,
        search: &mut Search,
        state: &RebuildRecord,
        topology: &Topology,
    ) -> Result<(), StepFailed> {
        let in_use = |(from, folder): (BackendId, u8)| {
            let (id, _) = topology.backends.range(from..).find(|(_, record)| !record.is_given_up)?;
            Some((*id, folder))
        };
        search.next_folder = search.next_folder.and_then(in_use);
        let Some((backend, folder)) = search.next_folder.filter(|_| search.bodies.len() < BODIES_MAX) else {
            sort_for_recovery(&mut search.bodies);
            search.stage = Stage::BringsBack;
            return Ok(());
        };
        search.bodies.extend(self.search_folder(backend, folder, state).await?);
        search.next_folder =
            Some(folder.checked_add(1).map_or((BackendId(backend.0 + 1), 0), |next| (backend, next)));
        Ok(())
    }

    /// Brings the next object or the next parts back, or goes on to the next stage.
    pub(super) async fn bring_next_back(&self, search: &mut Search) -> Result<(), StepFailed> {
        let name = |body: &FoundBody| {
            let [first, second, third, ..] =
                *blake3::hash(&encode(&(body.label.bucket, &body.label.key))).as_bytes();
            [first, second, third]
        };
        if let Some(next) = search.bodies.last() {
            // The order matters only among whole objects.
            let parts = search
                .bodies
                .iter()
                .rev()
                .take(PARTS_AT_ONCE)
                .take_while(|body| body.part(self.part_bytes_max).is_some())
                .count();
            if parts == 0
                && search.after_uploads.len() < BODIES_MAX
                && search.keys_with_parts.contains(&name(next))
            {
                search.after_uploads.extend(search.bodies.pop());
                return Ok(());
            }
            search.keys_with_parts.extend(search.bodies.iter().rev().take(parts).map(name));
            let (mut bodies, mut result) =
                (search.bodies.split_off(search.bodies.len() - parts.max(1)), Ok(()));
            let attempts = join_all(Vec::from_iter(bodies.iter_mut().map(|body| self.recover(body)))).await;
            for (body, attempt) in bodies.into_iter().zip(attempts) {
                match attempt {
                    Ok(Attempt::Done) => {}
                    Ok(Attempt::Later) => search.later.push(body),
                    Err(error) => {
                        search.bodies.push(body);
                        result = Err(error.into());
                    }
                }
            }
            return result;
        }
        if !search.later.is_empty() {
            search.bodies = search.later.drain(..).rev().collect();
            return Err(StepFailed::new(NOT_YET));
        }
        if search.next_folder.is_some() {
            search.stage = Stage::SearchesBackends;
        } else if let Some(write) = search.more_from.take() {
            let from = before(ChunkId { write, number: 0 });
            (search.stage, search.after, search.is_again) = (Stage::Compares, Some(from), true);
        } else {
            (search.uploads, search.stage) = (self.pending_uploads().await?, Stage::AssemblesUploads);
            search.after_uploads.sort_by_key(|body| body.written);
            search.bodies = search.after_uploads.drain(..).rev().collect();
        }
        Ok(())
    }

    /// Makes a file of the oldest upload or waiting object, or ends the search if there is none.
    pub(super) async fn assemble_next(
        &self,
        search: &mut Search,
        state: &RebuildRecord,
    ) -> Result<(), StepFailed> {
        if let Some(body) = search.bodies.last_mut()
            && search.uploads.last().is_none_or(|upload| body.written < upload.written)
        {
            let attempt = self.recover(body).await?;
            search.later.extend(search.bodies.pop().filter(|_| attempt == Attempt::Later));
            return Ok(());
        }
        if let Some(upload) = search.uploads.last_mut() {
            let attempt = Box::pin(self.recover_upload(upload, state)).await?;
            search.later_uploads.extend(search.uploads.pop().filter(|_| attempt == Attempt::Later));
            return Ok(());
        }
        if !search.later_uploads.is_empty() || !search.later.is_empty() {
            search.bodies = search.later.drain(..).rev().collect();
            search.uploads = search.later_uploads.drain(..).rev().collect();
            return Err(StepFailed::new(NOT_YET));
        }
        search.last_upload = self.report_open_uploads(search.last_upload.clone(), state).await?;
        if search.last_upload.is_none() {
            self.finish(search).await?;
        }
        Ok(())
    }
}
