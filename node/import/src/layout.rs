//! Finds out how the source has cut an object into parts, which its ETag depends on.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use http::StatusCode;
use mucura_backends::S3Request;
use mucura_s3_wire::xml::foreign::parse_parts;
use tokio::time::timeout;

use crate::error::ImportError;
use crate::source::{Source, TIMEOUT, timed_out};

const MIB: u64 = 1 << 20;
/// The part sizes of common clients, the likeliest first.
const USUAL_PART_BYTES: [u64; 10] =
    [8 * MIB, 5 * MIB, 16 * MIB, 15 * MIB, 64 * MIB, 50 * MIB, 100 * MIB, 10 * MIB, 32 * MIB, 128 * MIB];
/// Each wrong guess costs a transfer of the whole object.
const GUESSES_MAX: usize = 3;
const HEADS_AT_ONCE: usize = 8;

/// The number and size of each part.
pub(crate) type Layout = Vec<(u16, u64)>;

fn fits(layout: &Layout, count: u16, size: u64) -> bool {
    layout.len() == usize::from(count)
        && layout.is_sorted_by(|a, b| a.0 < b.0)
        && layout.iter().try_fold(0_u64, |sum, (_, size)| sum.checked_add(*size)) == Some(size)
}

impl Source {
    /// The parts of an object as the source tells them. `get` and `head` are requests for it.
    pub(crate) async fn layout(
        &self,
        get: &S3Request,
        head: &S3Request,
        count: u16,
        size: u64,
    ) -> Result<Option<Layout>, ImportError> {
        if count == 1 {
            return Ok(Some(vec![(1, size)]));
        }
        // Only this call knows part numbers with gaps, but many stores lack it or list no parts.
        let listed = self.listed_parts(get, count).await?;
        if fits(&listed, count, size) {
            return Ok(Some(listed));
        }
        let heads: Vec<_> = (1..=count).map(|number| self.part_size(head, number)).collect();
        let sizes: Vec<_> = stream::iter(heads).buffered(HEADS_AT_ONCE).try_collect().await?;
        Ok(Some(sizes.into_iter().flatten().collect()).filter(|layout| fits(layout, count, size)))
    }

    async fn listed_parts(&self, get: &S3Request, count: u16) -> Result<Layout, ImportError> {
        let mut layout = Layout::new();
        while layout.len() < usize::from(count) {
            let after = layout.last().map_or(0, |(number, _)| *number);
            let request =
                get.clone().query("attributes", "").header("x-amz-object-attributes", "ObjectParts");
            let request = request
                .header("x-amz-max-parts", "1000")
                .header("x-amz-part-number-marker", after.to_string());
            // A store that does not know the call sends the object instead.
            let body = match self.with_retries(|| self.open(request.clone())).await {
                Ok(reply) if reply.header("etag").is_none() || reply.header("accept-ranges").is_none() => {
                    timeout(TIMEOUT, reply.collect()).await.map_err(|_| timed_out())?.ok()
                }
                Ok(_) | Err(ImportError::Refused { .. }) => None,
                Err(error) => return Err(error),
            };
            let page = body.and_then(|reply| parse_parts(&reply.body).ok()).unwrap_or_default();
            if page.first().is_none_or(|(number, _)| *number <= after) {
                break;
            }
            layout.extend(page);
        }
        Ok(layout)
    }

    async fn part_size(&self, head: &S3Request, number: u16) -> Result<Option<(u16, u64)>, ImportError> {
        let reply = self.exchange(head.clone().query("partNumber", &number.to_string())).await?;
        let is_success = matches!(reply.status, StatusCode::OK | StatusCode::PARTIAL_CONTENT);
        Ok(reply
            .header("content-length")
            .filter(|_| is_success)
            .and_then(|len| Some((number, len.parse().ok()?))))
    }
}

/// Likely layouts of an object whose source does not tell its parts, such as Ceph before release 19.
pub(crate) fn guesses(count: u16, size: u64) -> Vec<Layout> {
    let parts = u64::from(count.max(1));
    let smallest = size.div_ceil(parts).next_multiple_of(MIB);
    let unusual = Some(smallest).filter(|bytes| *bytes > 0 && !USUAL_PART_BYTES.contains(bytes));
    let sizes = USUAL_PART_BYTES.into_iter().chain(unusual).filter(|bytes| size.div_ceil(*bytes) == parts);
    let layout = |bytes: u64| {
        (1..=count).map(|number| (number, bytes.min(size - u64::from(number - 1) * bytes))).collect()
    };
    sizes.take(GUESSES_MAX).map(layout).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guesses_have_the_count_and_size_of_the_object() {
        assert_eq!(guesses(3, 20 * MIB)[0], [(1, 8 * MIB), (2, 8 * MIB), (3, 4 * MIB)]);
        assert_eq!(guesses(100, 2299 * MIB + 1)[0][0], (1, 23 * MIB));
        for (count, size) in [(2, 0), (2, 1), (2, 9 * MIB), (10_000, 5 << 40), (7, 777_777_777)] {
            assert!(guesses(count, size).iter().all(|layout| fits(layout, count, size)), "{count} {size}");
        }
    }
}
