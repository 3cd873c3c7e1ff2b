//! Reads the small text files that operators write.

use std::io::Read as _;
use std::path::Path;

use anyhow::ensure;
use mucura_types::text;

const BYTES_MAX: usize = 1 << 20;

/// The file may be a pipe, such as `/dev/stdin`.
pub(crate) fn read(path: &Path) -> anyhow::Result<String> {
    read_up_to(path, BYTES_MAX)
}

pub(crate) fn read_up_to(path: &Path, limit: usize) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= limit, "the file is larger than the limit of {limit} bytes");
    Ok(text::decode(&bytes)?)
}
