//! Futures and results whose types are erased, which keeps the build fast.
//!
//! The compiler generates the body of an `async fn`, and the code that drops it, again in every crate that
//! awaits it. It also generates tokio's task machinery for every type of closure or future that is spawned.
//! A function that many callers await therefore is not generic and returns a [`BoxFuture`]. If it runs its
//! caller's closure, it takes the closure in a box and returns an [`AnyResult`], which [`Typed`] unpacks.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

/// A future of any type, on the heap.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// What a caller's closure returned, on its way through code that is not generic.
pub type AnyResult = Box<dyn Any + Send>;

/// Waits for an [`AnyResult`] and gives it back its type `T`.
#[must_use = "futures do nothing unless they are awaited"]
pub struct Typed<'a, T, E> {
    future: BoxFuture<'a, Result<AnyResult, E>>,
    result: PhantomData<fn() -> T>,
}

impl<'a, T, E> Typed<'a, T, E> {
    /// `future` must yield a boxed `T`. Anything else is a bug in the caller, and panics.
    pub fn new(future: BoxFuture<'a, Result<AnyResult, E>>) -> Self {
        Self { future, result: PhantomData }
    }
}

impl<T: 'static, E> Future for Typed<'_, T, E> {
    type Output = Result<T, E>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let result = std::task::ready!(self.future.as_mut().poll(context))?;
        match result.downcast() {
            Ok(result) => Poll::Ready(Ok(*result)),
            Err(_) => unreachable!("a boxed result has another type than its closure returns"),
        }
    }
}
