//! `mucura-load` fills a stopped site of one node with copies of one small object. It proposes the same commands as the
//! S3 front end, through the node's own log, but hundreds at a time. `tests/speed/growth.py` runs it.

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use clap::Parser;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use mucura_consensus::{Consensus, ConsensusConfig, StoreKind, Transport, TransportError};
use mucura_metadata::{Body, Envelope, PutObject, View, WriteCondition, Written, bucket, newest_version};
use mucura_runtime::Runtime;
use mucura_types::NodeId;

/// Objects in one log entry.
const RUN: u64 = 250;
const ENTRIES_IN_FLIGHT: usize = 4;
/// Snapshots hold up writes when they cannot keep up.
const TIMEOUT: Duration = Duration::from_secs(600);
const CACHE_BYTES: u64 = 64 << 20;

type Failure = Box<dyn Error + Send + Sync>;

/// Adds the objects loaded/0000000000, loaded/0000000001 and so on to a bucket.
#[derive(Parser)]
struct Arguments {
    /// The directory `meta` of node 1, which must be the only node of its site.
    dir: PathBuf,
    /// A bucket with an object named `template`, of at most 8 KiB.
    bucket: String,
    /// Number of objects.
    objects: u64,
    /// Whether the node's engine is redb, and not sled.
    #[arg(long)]
    redb: bool,
}

struct NoOtherNodes;

impl Transport for NoOtherNodes {
    fn call(
        &self,
        node: NodeId,
        _: u16,
        _: Bytes,
        _: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        Box::pin(async move {
            Err(TransportError::Unreachable { node, reason: "the loader has no network".into() })
        })
    }
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let Arguments { dir, bucket, objects, redb } = Arguments::parse();
    let store = match redb {
        true => StoreKind::Redb { cache_bytes: CACHE_BYTES },
        false => StoreKind::Sled { cache_bytes: CACHE_BYTES },
    };
    let config = ConsensusConfig { store, ..ConsensusConfig::new(NodeId(1), dir) };
    let log = Consensus::open(config, Runtime::real(4), Arc::new(NoOtherNodes)).await?;
    log.linearize(TIMEOUT).await?;
    let template = log.read(move |view, _| template(view, &bucket)).await??;
    // The runs arrive out of order, as those of many users do, so the store does not merely append.
    let mut runs: Vec<u64> = (0..objects.div_ceil(RUN)).collect();
    runs.sort_by_key(|run| run.reverse_bits());
    let (log, template) = (&log, &template);
    let entries = stream::iter(runs).map(|run| async move {
        let copy = |number: u64| PutObject { key: format!("loaded/{number:010}").into(), ..template.clone() };
        let commands = (run * RUN..objects.min((run + 1) * RUN)).map(copy).map(Envelope::repeatable);
        for outcome in log.propose(commands.collect(), TIMEOUT).await?.outcomes {
            outcome?;
        }
        Ok::<(), Failure>(())
    });
    entries.buffered(ENTRIES_IN_FLIGHT).try_collect::<()>().await?;
    Ok(log.shutdown(TIMEOUT).await?)
}

fn template(view: &dyn View, name: &str) -> Result<PutObject, Failure> {
    let bucket = bucket(view, name)?.ok_or("there is no such bucket")?.id;
    let (_, record) =
        newest_version(view, bucket, b"template")?.ok_or("the bucket has no object `template`")?;
    let Body::Inline(bytes) = record.body else { return Err("the template is larger than 8 KiB".into()) };
    let summary = record.summary;
    Ok(PutObject {
        bucket,
        key: Bytes::new(),
        owner: summary.owner,
        size: summary.size,
        etag: summary.etag,
        checksum: summary.checksum,
        adler32: summary.adler32,
        attributes: record.attributes,
        body: Written::Inline(bytes),
        seal: record.seal,
        condition: WriteCondition::default(),
    })
}
