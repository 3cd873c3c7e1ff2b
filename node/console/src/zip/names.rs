//! Gives the entries of an archive names that Windows accepts, that differ also where case is ignored, and that no
//! program unpacks outside its folder.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher as _};

const NAME_BYTES_MAX: usize = 255;
const EXTENSION_BYTES_MAX: usize = 16;
/// The memory for each file and folder, with the overhead of the map.
const ENTRY_BYTES: usize = 32;

/// Maps each path in the archive, in upper case, to the key or prefix that has it. Only hashes are kept, to save memory.
#[derive(Default)]
pub(super) struct Names(BTreeMap<u64, u64>);

impl Names {
    /// All keys of a folder get the same name for that folder.
    pub(super) fn assign(&mut self, key: &str, is_folder: bool) -> String {
        let key = key.strip_suffix('/').filter(|_| is_folder).unwrap_or(key);
        let (mut parts, mut path, mut place, mut owner) = (key.split('/').peekable(), String::new(), 0, 0);
        while let Some(part) = parts.next() {
            let slash = if is_folder || parts.peek().is_some() { "/" } else { "" };
            owner = hash((owner, part, slash));
            // Counting the names up would take quadratic time.
            let suffixes = (0..u32::MAX).map(|attempt| format!("~{:08x}", hash((owner, attempt)) >> 32));
            for name in [String::new()].into_iter().chain(suffixes).map(|suffix| portable(part, &suffix)) {
                let wanted = hash((place, name.to_uppercase()));
                if *self.0.entry(wanted).or_insert(owner) == owner {
                    (place, path) = (wanted, path + &name + slash);
                    break;
                }
            }
        }
        path
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.0.len() * ENTRY_BYTES
    }
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The suffix goes before the extension.
fn portable(name: &str, suffix: &str) -> String {
    let mut name = name.replace(|letter: char| "\\:*?\"<>|".contains(letter) || letter.is_control(), "_");
    if name.trim_matches(['.', ' ']).is_empty() || is_device(&name) {
        name.insert(0, '_');
    }
    let dot = name.rfind('.').filter(|dot| *dot > 0 && name.len() - dot <= EXTENSION_BYTES_MAX);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    let stem = stem.split_at(stem.floor_char_boundary(NAME_BYTES_MAX - suffix.len() - extension.len())).0;
    let name = format!("{stem}{suffix}{extension}");
    // Windows would drop a dot or a space at the end.
    name.strip_suffix(['.', ' ']).map_or_else(|| name.clone(), |start| format!("{start}_"))
}

fn is_device(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default().trim_end().to_ascii_uppercase();
    let port = stem.strip_suffix(|digit: char| digit.is_ascii_digit() || "¹²³".contains(digit));
    matches!(&*stem, "CON" | "PRN" | "AUX" | "NUL" | "CONIN$" | "CONOUT$")
        || matches!(port, Some("COM" | "LPT"))
}
