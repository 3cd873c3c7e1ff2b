//! Lists a whole folder, and runs the steps for its files.

use futures_util::future::join_all;
use mucura_access::Intent;
use mucura_metadata::ListedObject;
use mucura_s3::front_end::{Call, Failure, Step};

use crate::files::Files;
use crate::path::{Path, invalid};
use crate::permits::TreePermit;

/// The most objects in a folder that one request deletes or copies.
pub const TREE_OBJECTS_MAX: usize = 10_000;
/// A page has the whole records, with the contents of small files.
pub const PAGE_OBJECTS: usize = 1000;
/// How many steps of one request run at once.
const STEPS_AT_ONCE: usize = 8;

pub(crate) fn too_many_objects(max: usize) -> Failure {
    invalid(format!("The folder holds more than {max} objects. Work on its subfolders, or use an S3 client."))
}

impl Files {
    /// Lists all objects below a folder. The caller keeps the permit for as long as it works on them.
    pub(crate) async fn tree(
        &self,
        call: &Call<'_>,
        path: &Path,
        intent: Intent<'_>,
    ) -> Result<(Vec<ListedObject>, TreePermit<'_>), Failure> {
        let listing = Step::listing(call, &path.bucket, &path.prefix(), true)?.intending(intent);
        let bucket = listing.authorise().await?.2.bucket()?;
        let turn = self.tree_permit(call).await?;
        let page = path.first_keys(call, &bucket, TREE_OBJECTS_MAX).await?;
        if page.truncated {
            return Err(too_many_objects(TREE_OBJECTS_MAX));
        }
        Ok((page.objects, turn))
    }
}

/// Checks all steps first, so that a missing permission changes nothing.
pub(crate) async fn authorise_all(steps: &[Step<'_>]) -> Result<(), Failure> {
    for step in steps {
        step.authorise().await?;
    }
    Ok(())
}

/// Performs the steps, each of which counts towards the rate limits unless it is the only one. After a failure no further step begins, but those that run are finished.
pub(crate) async fn perform_all(steps: &[Step<'_>]) -> Result<(), Failure> {
    for batch in steps.chunks(STEPS_AT_ONCE) {
        for step in batch.iter().filter(|_| steps.len() > 1) {
            step.await_turn().await?;
        }
        join_all(batch.iter().map(Step::perform)).await.into_iter().collect::<Result<(), _>>()?;
    }
    Ok(())
}
