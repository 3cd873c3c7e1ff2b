//! Matches names as people type them: without regard to case, accents or Unicode normalisation, and with `*`.

use icu_normalizer::DecomposingNormalizerBorrowed;
use mucura_s3_wire::{ErrorCode, S3Error};

/// Each word is compared with each name.
const WORDS_MAX: usize = 32;

/// The words of a search, all of which must match.
pub(super) struct Search(Vec<String>);

impl Search {
    pub(super) fn new(text: &str) -> Result<Self, S3Error> {
        let text = fold(text);
        let words = Vec::from_iter(text.split_whitespace().map(str::to_owned));
        if words.len() > WORDS_MAX || text.matches('*').count() > WORDS_MAX {
            let message = format!("A search can have at most {WORDS_MAX} words and {WORDS_MAX} asterisks.");
            return Err(
                S3Error::with_message(ErrorCode::InvalidArgument, message).because("SearchTooLong", "")
            );
        }
        Ok(Self(words))
    }

    /// A plain word may be anywhere in the path. A pattern must match the whole name, or the whole path if it has a slash.
    pub(super) fn matches(&self, path: &[u8]) -> bool {
        if self.0.is_empty() {
            return true;
        }
        let path = fold(&String::from_utf8_lossy(path));
        let name = path.rsplit('/').find(|name| !name.is_empty()).unwrap_or_default();
        self.0.iter().all(|word| match word.split_once('*') {
            None => path.contains(word),
            Some(pattern) => fits(pattern, if word.contains('/') { &path } else { name }),
        })
    }
}

/// The pattern is split at its first `*`.
fn fits((start, rest): (&str, &str), text: &str) -> bool {
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(inner) = text.strip_prefix(start).and_then(|text| text.strip_suffix(end)) else { return false };
    middle.split('*').try_fold(inner, |text, part| Some(text.split_once(part)?.1)).is_some()
}

fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(text.len());
    let decomposed = DecomposingNormalizerBorrowed::new_nfkd().normalize(text);
    for letter in decomposed.chars().flat_map(char::to_lowercase) {
        match letter {
            '\u{300}'..='\u{36f}' => {}
            // Unicode does not decompose these.
            'ß' => folded.push_str("ss"),
            'æ' => folded.push_str("ae"),
            'œ' => folded.push_str("oe"),
            'ø' => folded.push('o'),
            'ł' => folded.push('l'),
            'ς' => folded.push('σ'),
            '’' => folded.push('\''),
            other => folded.push(other),
        }
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found_as_people_type_them() {
        for (text, path, is_found) in [
            ("étalonnage", "E\u{301}TALONNAGE.txt", true),
            ("resume coeur", "Cœur/Résumé.pdf", true),
            ("ＲＵＮ＊", "a/run7", true),
            ("探测", "中心探测器.csv", true),
            ("*.dat", "runs/1.DAT", true),
            ("*.dat", "runs/1.data", false),
            ("run*", "runs/1.dat", false),
            ("run*/*.dat", "runs/1.dat", true),
            ("a*b*c", "a-c-b-c", true),
            ("a*b**c*d", "acbd", false),
            ("ab*ba", "aba", false),
            ("fit mass", "fit.py", false),
        ] {
            assert_eq!(Search::new(text).unwrap().matches(path.as_bytes()), is_found, "{text} in {path}");
        }
    }
}
