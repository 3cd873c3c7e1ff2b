//! Puts the versions of a key in order. S3 does not promise that a listing interleaves versions and delete markers.

use mucura_s3_wire::xml::foreign::ListedEntry;

/// Sorts the entries of one key, oldest first: by date, and the one with `IsLatest` last. Of equal dates, the one that was listed
/// first is the newer. Returns what is doubtful about the last one, if anything is.
pub(crate) fn sort_history(history: &mut [ListedEntry]) -> Option<&'static str> {
    history.reverse();
    history.sort_by_key(|entry| (entry.is_latest == Some(true), entry.modified));
    let [.., previous, current] = &*history else { return None };
    match (previous.is_latest, current.is_latest) {
        (Some(true), _) => Some(
            "the source lists several current versions, and the one with the newest date is current here",
        ),
        (_, Some(false)) => {
            Some("the source lists no current version, and the one with the newest date is current here")
        }
        _ if previous.modified > current.modified => {
            Some("it is current, as at the source, although another version has a newer date")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use mucura_types::Timestamp;

    use super::*;

    /// Each word is a version's name, its date, and `+` or `-` for `IsLatest`.
    fn sorted(listing: &str) -> (String, bool) {
        let entry = |word: &str| ListedEntry {
            key: "key".to_owned(),
            version: word[..1].to_owned(),
            is_delete_marker: false,
            is_latest: Some(&word[2..]).filter(|flag| !flag.is_empty()).map(|flag| flag == "+"),
            modified: Timestamp(word[1..2].parse().unwrap()),
            size: 0,
            etag: String::new(),
            owner: None,
            storage_class: None,
        };
        let mut history: Vec<_> = listing.split(' ').map(entry).collect();
        let is_doubtful = sort_history(&mut history).is_some();
        (history.into_iter().map(|entry| entry.version).collect(), is_doubtful)
    }

    #[test]
    fn the_flag_decides_first_then_the_date_and_then_the_listing() {
        for (listing, order, is_doubtful) in [
            ("c3+ b2- a1-", "abc", false),
            ("b2- c3+ a1-", "abc", false),
            ("a1- c3+ b2-", "abc", false),
            ("b1- c1+ a1-", "abc", false),
            ("c1 b1 a1", "abc", false),
            ("c1+ b3- a2-", "abc", true),
            ("a1- b2-", "ab", true),
            ("a1+ b2+", "ab", true),
        ] {
            assert_eq!(sorted(listing), (order.to_owned(), is_doubtful), "{listing}");
        }
    }
}
