//! The conformance suite of back ends. Every node runs it before a back end is added.

use std::time::Duration;

use bytes::Bytes;
use mucura_types::Backoff;
use tokio::time::sleep;

use crate::backend::{Backend, BackendError};

/// A listing may lag behind the writes, as in Swift under load. It gets about 18 s to catch up.
const LISTING_BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(3));
const LISTING_RETRIES: u32 = 10;

/// Tests all operations in an empty folder, and leaves it empty. The error names the test that failed.
pub async fn check_conformance(backend: &dyn Backend, folder: &str) -> Result<(), BackendError> {
    let names = ["a-1", "b_2", "c.3"].map(|name| format!("{folder}/{name}"));
    let tested = check_operations(backend, folder, &names).await;
    if tested.is_err() {
        for name in &names {
            backend.delete(name).await.ok();
        }
    }
    tested
}

async fn check_operations(
    backend: &dyn Backend,
    folder: &str,
    names: &[String; 3],
) -> Result<(), BackendError> {
    let [first, second, third] = names;
    let data: Bytes = (0..200_000_u32).map(|index| (index % 251).to_le_bytes()[0]).collect();
    expect("read a missing blob", backend.get(first, 0..1).await, Err(BackendError::NotFound))?;
    expect_listing("list an empty folder", || list_all(backend, folder), &[]).await?;
    expect(
        "write a blob",
        backend.put(second, vec![data.slice(..70_000), data.slice(70_000..)]).await,
        Ok(()),
    )?;
    for name in [first, third, first] {
        expect("write a small blob", backend.put(name, vec![data.slice(..1)]).await, Ok(()))?;
    }
    for (test, start, end) in [
        ("read a whole blob", 0, 200_000),
        ("read a range", 65_535, 131_073),
        ("read the last byte", 199_999, 200_000),
        ("read across the end", 150_000, 300_000),
        ("read beyond the end", 200_000, 200_001),
    ] {
        let read = backend.get(second, start as u64..end as u64).await;
        expect(test, read, Ok(data.slice(start..data.len().min(end))))?;
    }
    expect_listing("list in pages", || list_all(backend, folder), names).await?;
    let rest = || async move { Ok(backend.list(folder, Some(second), 10).await?.names) };
    expect_listing("list after a name", rest, &names[2..]).await?;
    for name in names {
        expect("delete a blob", backend.delete(name).await, Ok(()))?;
    }
    expect("delete a missing blob", backend.delete(first).await, Ok(()))?;
    expect("read a deleted blob", backend.get(second, 0..1).await, Err(BackendError::NotFound))
}

async fn list_all(backend: &dyn Backend, folder: &str) -> Result<Vec<String>, BackendError> {
    let mut names: Vec<String> = Vec::new();
    for _ in 0..4 {
        let page = backend.list(folder, names.last().map(String::as_str), 2).await?;
        names.extend(page.names);
        if !page.has_more {
            return Ok(names);
        }
    }
    Err(BackendError::failed("the listing does not end"))
}

async fn expect_listing<F: Future<Output = Result<Vec<String>, BackendError>>>(
    test: &str,
    list: impl Fn() -> F,
    wanted: &[String],
) -> Result<(), BackendError> {
    let mut delays = LISTING_BACKOFF.retries(LISTING_RETRIES);
    loop {
        match (list().await, delays.next()) {
            (Ok(names), Some(delay)) if names != wanted => sleep(delay).await,
            (listed, _) => return expect(test, listed, Ok(wanted.to_vec())),
        }
    }
}

fn expect<T: PartialEq>(
    test: &str,
    got: Result<T, BackendError>,
    wanted: Result<T, BackendError>,
) -> Result<(), BackendError> {
    match got {
        _ if got == wanted => Ok(()),
        Ok(_) => Err(BackendError::failed(format_args!("{test}: the result is wrong"))),
        Err(error) => Err(BackendError::failed(format_args!("{test}: {error}"))),
    }
}
