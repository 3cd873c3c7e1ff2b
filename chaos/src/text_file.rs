//! Reads the text files that operators write, in the encodings that their editors save.
//!
//! The drills share no code with the programs that they check, so this does not use the decoder of those.

use std::path::Path;

use anyhow::Context as _;

/// Reads UTF-8, or UTF-16 with a byte order mark, and gives all lines the same ending.
pub(crate) fn read(path: &Path) -> anyhow::Result<String> {
    let bytes = std::fs::read(path)?;
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16(&units).context("the file is not valid UTF-16")
    };
    let text = match bytes[..] {
        [0xff, 0xfe, ..] => utf16(u16::from_le_bytes)?,
        [0xfe, 0xff, ..] => utf16(u16::from_be_bytes)?,
        _ => match std::str::from_utf8(&bytes) {
            Ok(text) => text.to_owned(),
            Err(error) => {
                let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
                anyhow::bail!("line {line} is not valid UTF-8");
            }
        },
    };
    Ok(text.replace('\u{feff}', "").replace("\r\n", "\n").replace('\r', "\n"))
}
