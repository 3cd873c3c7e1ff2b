//! Gives a name to the files and folders that a file system cannot show under their own.
//!
//! Invariant: a name that looks escaped is escaped itself, so no two entries of a folder get the same one.

use crate::uri::decode_utf8;

const OF_FILE: &str = "(escaped file)";
const OF_FOLDER: &str = "(escaped folder)";

/// One name of a key, with what it must stand for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unescaped {
    pub name: String,
    pub is_folder: bool,
}

/// Whether a name must be escaped wherever it is.
pub fn needs_escape(name: &str) -> bool {
    ["", ".", ".."].contains(&name) || name.contains('\0') || unescape(name).is_some()
}

pub fn escape(name: &str, is_folder: bool) -> String {
    let kind = if is_folder { OF_FOLDER } else { OF_FILE };
    match name {
        "" => kind.to_owned(),
        // Windows drops the dots at the end of a name.
        "." | ".." => format!("{kind} {}", name.replace('.', "%2E")),
        _ => format!("{kind} {}", name.replace('%', "%25").replace('\0', "%00")),
    }
}

/// Accepts exactly the results of [`escape`]. A file cannot have an empty name.
pub fn unescape(shown: &str) -> Option<Unescaped> {
    let (rest, is_folder) =
        shown.strip_prefix(OF_FILE).zip(Some(false)).or(shown.strip_prefix(OF_FOLDER).zip(Some(true)))?;
    let name = decode_utf8(rest.strip_prefix(' ').unwrap_or(rest), false).ok()?;
    (escape(&name, is_folder) == shown && (is_folder || !name.is_empty()))
        .then_some(Unescaped { name, is_folder })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_is_found_again_and_no_other_text_is_taken_for_one() {
        for name in ["", ".", "..", "a\0b", "100%", "%2E", " é ", "(escaped file) x", "(escaped folder)"] {
            let shown = escape(name, true);
            assert_eq!(unescape(&shown), Some(Unescaped { name: name.to_owned(), is_folder: true }));
            assert!(needs_escape(&shown) && !shown.contains('\0'));
        }
        for plain in ["x", "(escaped file)", "(escaped file)x", "(escaped file) a%2Fb", "(escaped folder) ."]
        {
            assert!(!needs_escape(plain), "{plain}");
        }
    }
}
