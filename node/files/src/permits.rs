//! Limits how many requests plan or rename whole folders at once.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mucura_s3_wire::ErrorCode;
use mucura_types::UserId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::time::timeout;

const TREES_AT_ONCE: usize = 8;
/// A VO counts as one user.
const TREES_OF_USER_MAX: usize = 3;
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct TreePermits {
    of_node: Semaphore,
    of_users: Mutex<BTreeMap<UserId, Arc<Semaphore>>>,
}

pub(crate) struct TreePermit<'a> {
    _of_user: OwnedSemaphorePermit,
    _of_node: SemaphorePermit<'a>,
}

impl Default for TreePermits {
    fn default() -> Self {
        Self { of_node: Semaphore::new(TREES_AT_ONCE), of_users: Mutex::default() }
    }
}

impl TreePermits {
    /// A request first waits for those of its own user, so that it takes no place in the queue of the node.
    pub(crate) async fn acquire(&self, user: UserId) -> Result<TreePermit<'_>, ErrorCode> {
        let both = async {
            let of_user = self.of_user(user).acquire_owned().await.ok()?;
            Some(TreePermit { _of_user: of_user, _of_node: self.of_node.acquire().await.ok()? })
        };
        timeout(WAIT_TIMEOUT, both).await.ok().flatten().ok_or(ErrorCode::SlowDown)
    }

    fn of_user(&self, user: UserId) -> Arc<Semaphore> {
        let mut of_users = self.of_users.lock().unwrap_or_else(PoisonError::into_inner);
        of_users.retain(|_, permits| Arc::strong_count(permits) > 1);
        of_users.entry(user).or_insert_with(|| Arc::new(Semaphore::new(TREES_OF_USER_MAX))).clone()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_user_with_many_requests_leaves_permits_for_others() {
        let permits = TreePermits::default();
        let requests = |user| join_all([UserId(user); 20].map(|user| permits.acquire(user)));
        let granted = join_all([10, 11, 12].map(requests)).await;
        assert_eq!(
            granted.iter().map(|of_user| of_user.iter().flatten().count()).collect::<Vec<_>>(),
            [3, 3, 2]
        );
        drop(granted);
        assert!(permits.acquire(UserId(10)).await.is_ok());
        assert_eq!(permits.of_users.lock().unwrap().len(), 1);
    }
}
