//! Lets many callers share the result of one piece of work.

use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};

/// How many callers may wait for the next round.
const WAITERS_MAX: usize = 4096;
/// How often other tasks may run before a round begins.
const YIELDS_MAX: usize = 3;

/// Runs the same work again and again for all who want its result. One round
/// runs at a time; everybody who asks meanwhile shares the next, so each caller
/// gets a result that was begun after it requests.
pub(crate) struct Rounds<T> {
    waiting: mpsc::Sender<oneshot::Sender<T>>,
}

impl<T> Clone for Rounds<T> {
    fn clone(&self) -> Self {
        Self { waiting: self.waiting.clone() }
    }
}

impl<T: Clone + Send + 'static> Rounds<T> {
    /// Returns the handle and the task that does the work, which the caller
    /// must run.
    pub(crate) fn new(
        mut round: impl FnMut() -> BoxFuture<'static, T> + Send + 'static,
    ) -> (Self, impl Future<Output = ()> + Send + 'static) {
        let (waiting, mut requests) = mpsc::channel::<oneshot::Sender<T>>(WAITERS_MAX);
        let task = async move {
            let mut waiters = Vec::new();
            let mut is_busy = false;
            while requests.recv_many(&mut waiters, WAITERS_MAX).await > 0 {
                if is_busy {
                    gather(&mut requests, &mut waiters).await;
                }
                waiters.retain(|waiter| !waiter.is_closed());
                if waiters.is_empty() {
                    continue;
                }
                let result = round().await;
                is_busy = waiters.len() + requests.len() > 1;
                for waiter in waiters.drain(..) {
                    // Fails only if the caller is gone.
                    drop(waiter.send(result.clone()));
                }
            }
        };
        (Self { waiting }, task)
    }

    /// Waits for the result of a round that begins after this call. Returns
    /// `None` if the task has ended.
    pub(crate) async fn join(&self) -> Option<T> {
        let (waiter, result) = oneshot::channel();
        self.waiting.send(waiter).await.ok()?;
        result.await.ok()
    }
}

/// Lets the tasks that are ready to run join the next round. tokio runs a woken task first, so the first of several
/// requests that arrive together would otherwise get a round of its own.
async fn gather<W>(requests: &mut mpsc::Receiver<W>, waiters: &mut Vec<W>) {
    for _ in 0..YIELDS_MAX {
        tokio::task::yield_now().await;
        let before = waiters.len();
        waiters.extend(std::iter::from_fn(|| requests.try_recv().ok()).take(WAITERS_MAX - before));
        if waiters.len() == before {
            break;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    use futures_util::FutureExt as _;
    use futures_util::future::join_all;
    use tokio::sync::Semaphore;

    use super::*;

    #[tokio::test]
    async fn all_who_wait_share_one_round_that_began_after_they_came() {
        let begun = Arc::new(AtomicU32::new(0));
        let gate = Arc::new(Semaphore::new(0));
        let (count, open) = (begun.clone(), gate.clone());
        let (rounds, task) = Rounds::new(move || {
            let number = count.fetch_add(1, Ordering::SeqCst) + 1;
            let open = open.clone();
            Box::pin(async move {
                open.acquire().await.unwrap().forget();
                number
            })
        });
        let task = tokio::spawn(task);
        let first = tokio::spawn({
            let rounds = rounds.clone();
            async move { rounds.join().await }
        });
        while begun.load(Ordering::SeqCst) == 0 {
            tokio::task::yield_now().await;
        }
        // The first round is running already, so these calls share the second.
        let late = join_all((0..100).map(|_| rounds.join()));
        gate.add_permits(2);
        let late = late.await;
        assert_eq!(first.await.unwrap(), Some(1));
        assert!(late.iter().all(|number| *number == Some(2)), "{late:?}");
        drop(rounds);
        task.await.unwrap();
    }

    #[tokio::test]
    async fn a_round_waits_for_ready_callers_only_after_a_shared_one() {
        let mut begun = 0;
        let (rounds, task) = Rounds::new(move || {
            begun += 1;
            Box::pin(std::future::ready(begun))
        });
        let mut task = Box::pin(task);
        // Each group of callers joins between two polls of the task.
        let mut results = |groups: &[usize]| {
            let mut calls = Vec::new();
            for callers in groups.iter().chain(&[0; YIELDS_MAX]) {
                for _ in 0..*callers {
                    let mut call = Box::pin(rounds.join());
                    assert!((&mut call).now_or_never().is_none());
                    calls.push(call);
                }
                assert!((&mut task).now_or_never().is_none());
            }
            calls.into_iter().map(|call| call.now_or_never().flatten().unwrap()).collect::<Vec<u32>>()
        };
        assert_eq!(results(&[1, 2]), [1, 2, 2]);
        assert_eq!(results(&[1; YIELDS_MAX + 2]), [3, 3, 3, 3, 4]);
    }
}
