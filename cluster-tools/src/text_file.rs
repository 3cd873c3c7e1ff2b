//! Reads the small text files that operators write.

use std::io::Read as _;
use std::path::Path;

use anyhow::ensure;
use mucura_types::text;

const BYTES_MAX: usize = 1 << 20;

/// The file may be a pipe, such as `/dev/stdin`.
pub(crate) fn read(path: &Path) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= BYTES_MAX, "the file is larger than the limit of {BYTES_MAX} bytes");
    Ok(text::decode(&bytes)?)
}
