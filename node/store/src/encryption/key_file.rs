//! The key file: the text in which operators give a site its encryption keys.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use zeroize::Zeroizing;

use crate::encryption::keys::{KeyId, KeyRing};

/// The longest key file that is accepted, bytes.
pub const KEY_FILE_BYTES_MAX: usize = 64 << 10;

/// The word that marks the key which wraps the data keys of new objects.
const ACTIVE: &str = "active";

/// What is wrong with a line of a key file. It never holds text of the file, which is secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyFileReason {
    /// The file is longer than [`KEY_FILE_BYTES_MAX`].
    #[error("longer than {KEY_FILE_BYTES_MAX} bytes")]
    TooLong,
    /// The file is not UTF-8.
    #[error("it is not valid UTF-8")]
    NotText,
    /// The line is not `id:key` or `id:key active`.
    #[error("it is not of the form `id:key` or `id:key active`")]
    Form,
    /// The id is not a number, or it is 0, the number of the key that every site has.
    #[error("the ID must be a number from 1 to 4000000000")]
    Id,
    /// The key is not the base64 of 32 bytes.
    #[error("the key must be the base64 of 32 bytes")]
    Key,
    /// An earlier line has the same id.
    #[error("the ID is already used in line {first}")]
    SameId { first: usize },
    /// An earlier line has the same key with another id.
    #[error("the key is already used in line {first}")]
    SameKey { first: usize },
    /// An earlier key is marked active too.
    #[error("the key in line {first} is also marked active")]
    SecondActive { first: usize },
    /// No key in the file is marked active.
    #[error("no key is marked active")]
    NoActive,
    /// The cipher does not take a key.
    #[error("the cipher rejects a key")]
    Cipher,
}

/// One thing that is wrong with a key file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyFileFault {
    /// The number of the line, from 1; `None` if the fault is not of one line.
    pub line: Option<usize>,
    pub reason: KeyFileReason,
}

/// All that is wrong with a key file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyFileError {
    /// There is at least one fault.
    pub faults: Vec<KeyFileFault>,
}

impl std::error::Error for KeyFileError {}

impl std::fmt::Display for KeyFileError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("site encryption keys:")?;
        for KeyFileFault { line, reason } in &self.faults {
            match line {
                Some(line) => write!(f, "\n  line {line}: {reason}")?,
                None => write!(f, "\n  {reason}")?,
            }
        }
        Ok(())
    }
}

/// A line of the file that holds a key.
struct Entry {
    id: KeyId,
    key: Zeroizing<[u8; 32]>,
    active: bool,
}

/// The text of a key file, or the output of a key command. It never moves in memory, and is wiped when it is
/// dropped.
pub struct KeyText {
    /// Has room for one byte more than is accepted, so that a text that is too long is recognised.
    bytes: Zeroizing<Box<[u8]>>,
    len: usize,
}

impl KeyText {
    /// An empty text, to be filled through [`KeyText::spare`].
    pub fn empty() -> Self {
        Self { bytes: Zeroizing::new(vec![0; KEY_FILE_BYTES_MAX + 1].into()), len: 0 }
    }

    /// The memory that the next bytes of the text go to; empty if the text is too long already.
    pub fn spare(&mut self) -> &mut [u8] {
        self.bytes.get_mut(self.len..).unwrap_or_default()
    }

    /// Notes that `count` more bytes were written to [`KeyText::spare`].
    pub fn filled(&mut self, count: usize) {
        self.len = self.len.saturating_add(count).min(self.bytes.len());
    }

    /// The text that was read so far.
    pub fn as_bytes(&self) -> &[u8] {
        self.bytes.get(..self.len).unwrap_or_default()
    }

    /// Reads the keys in the text.
    ///
    /// # Errors
    /// Those of [`KeyRing::parse`], and that the text is not UTF-8.
    pub fn parse(&self) -> Result<KeyRing, KeyFileError> {
        let fault = |reason| KeyFileError { faults: vec![KeyFileFault { line: None, reason }] };
        if self.len > KEY_FILE_BYTES_MAX {
            return Err(fault(KeyFileReason::TooLong));
        }
        // `text::decode` would leave copies of the keys in freed memory.
        let text = std::str::from_utf8(self.as_bytes()).map_err(|_| fault(KeyFileReason::NotText))?;
        KeyRing::parse(text.trim_start_matches('\u{feff}'))
    }
}

impl std::fmt::Debug for KeyText {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("KeyText")
    }
}

impl KeyRing {
    /// Reads the text of a key file or the output of a key command: lines `id:key`, the key in base64, one of
    /// them followed by `active`. Empty lines and those that begin with `#` are skipped.
    ///
    /// # Errors
    /// All that is wrong with the text.
    pub fn parse(text: &str) -> Result<Self, KeyFileError> {
        if text.len() > KEY_FILE_BYTES_MAX {
            let faults = vec![KeyFileFault { line: None, reason: KeyFileReason::TooLong }];
            return Err(KeyFileError { faults });
        }
        let mut reading = Reading::default();
        for (number, line) in (1..).zip(text.lines()) {
            let line = line.trim();
            if !line.is_empty() && !line.starts_with('#') {
                reading.take(number, line);
            }
        }
        reading.finish()
    }
}

/// The entries read so far, and the faults.
#[derive(Default)]
struct Reading {
    entries: BTreeMap<KeyId, (usize, Entry)>,
    /// The line of each key, by a hash of the key, so that no second copy of the key is in memory.
    keys: BTreeMap<[u8; 32], usize>,
    active: Option<(usize, KeyId)>,
    faults: Vec<KeyFileFault>,
}

impl Reading {
    fn take(&mut self, line: usize, text: &str) {
        match entry(text) {
            Ok(entry) => {
                if let Some((first, _)) = self.entries.get(&entry.id) {
                    let first = *first;
                    return self.fault(line, KeyFileReason::SameId { first });
                }
                if let Some(first) = self.keys.insert(blake3::hash(&entry.key[..]).into(), line) {
                    self.fault(line, KeyFileReason::SameKey { first });
                }
                match self.active {
                    Some((first, _)) if entry.active => {
                        self.fault(line, KeyFileReason::SecondActive { first })
                    }
                    None if entry.active => self.active = Some((line, entry.id)),
                    _ => {}
                }
                self.entries.insert(entry.id, (line, entry));
            }
            Err(reason) => self.fault(line, reason),
        }
    }

    fn fault(&mut self, line: usize, reason: KeyFileReason) {
        self.faults.push(KeyFileFault { line: Some(line), reason });
    }

    fn finish(mut self) -> Result<KeyRing, KeyFileError> {
        let active = self.active.and_then(|(_, id)| self.entries.remove(&id));
        let Some((_, active)) = active else {
            self.faults.push(KeyFileFault { line: None, reason: KeyFileReason::NoActive });
            return Err(KeyFileError { faults: self.faults });
        };
        if !self.faults.is_empty() {
            return Err(KeyFileError { faults: self.faults });
        }
        let ring = KeyRing::new(active.id, &active.key).and_then(|ring| {
            self.entries.into_values().try_fold(ring, |ring, (_, entry)| ring.with(entry.id, &entry.key))
        });
        ring.map_err(|_| KeyFileError {
            faults: vec![KeyFileFault { line: None, reason: KeyFileReason::Cipher }],
        })
    }
}

fn entry(text: &str) -> Result<Entry, KeyFileReason> {
    let (id, rest) = text.split_once(':').ok_or(KeyFileReason::Form)?;
    let mut words = rest.split_whitespace();
    let key = words.next().ok_or(KeyFileReason::Form)?;
    let active = match (words.next(), words.next()) {
        (None, _) => false,
        (Some(ACTIVE), None) => true,
        _ => return Err(KeyFileReason::Form),
    };
    let id = id.trim();
    if !id.bytes().all(|b| b.is_ascii_digit()) {
        return Err(KeyFileReason::Id);
    }
    let id = id.parse().ok().map(KeyId).filter(|id| !id.is_of_site_key()).ok_or(KeyFileReason::Id)?;
    let key = decode(key).ok_or(KeyFileReason::Key)?;
    Ok(Entry { id, key, active })
}

/// Decodes the base64 of 32 bytes (RFC 4648, section 4). For each key only one text is accepted.
fn decode(text: &str) -> Option<Zeroizing<[u8; 32]>> {
    // The decoder wants room for the 33 bytes that a text of this length could hold without padding.
    let mut bytes = Zeroizing::new([0; 33]);
    let len = STANDARD.decode_slice(text, &mut bytes[..]).ok()?;
    bytes.get(..len)?.try_into().ok().map(Zeroizing::new)
}

#[cfg(test)]
#[path = "key_file_tests.rs"]
mod tests;
