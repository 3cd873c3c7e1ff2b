//! The names of backups, `GROUP-INDEX-SITE-LABEL.snap`, and which of them are kept.

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::{fs, io};

use mucura_s3_wire::time::{iso8601, parse_amz_date};

/// The label of the backup that follows the site. All others have a date.
pub(super) const LATEST: &str = "latest";

pub(super) struct Listed {
    pub(super) path: PathBuf,
    /// The name of the node's copy from which it was made.
    pub(super) copy: String,
    pub(super) label: String,
}

pub(super) fn date_label(at_ms: u64) -> String {
    format!("{:.15}Z", iso8601(at_ms).replace(['-', ':'], ""))
}

/// The name begins and ends like that of the copy.
pub(super) fn file_name(copy: &str, site: &str, label: &str) -> String {
    format!("{}-{site}-{label}.snap", copy.trim_end_matches(".snap"))
}

pub(super) fn list(dir: &Path, site: &str) -> io::Result<Vec<Listed>> {
    let parse = |path: PathBuf| {
        let (index, rest) =
            path.file_name()?.to_str()?.strip_prefix("g0-")?.strip_suffix(".snap")?.split_once('-')?;
        let (_, label) =
            rest.rsplit_once('-').filter(|(named, _)| *named == site && index.parse::<u64>().is_ok())?;
        Some(Listed { copy: format!("g0-{index}.snap"), label: label.to_owned(), path })
    };
    fs::read_dir(dir)?.filter_map(|entry| entry.map(|entry| parse(entry.path())).transpose()).collect()
}

/// The dated backups of a site with their times, oldest first.
pub(super) fn dated(dir: &Path, site: &str) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut all = Vec::from_iter(
        list(dir, site)?.into_iter().filter_map(|it| Some((parse_amz_date(&it.label)?, it.path))),
    );
    all.sort();
    Ok(all)
}

/// The new backup stays even if a wrong clock has given others a later date.
pub(super) fn prune(dir: &Path, site: &str, new: &Path, keep: NonZeroUsize) -> io::Result<Vec<PathBuf>> {
    let mut others = dated(dir, site)?;
    others.retain(|(_, path)| path != new);
    others.truncate(others.len().saturating_sub(keep.get() - 1));
    others.into_iter().map(|(_, path)| fs::remove_file(&path).map(|()| path)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pruning_spares_the_new_backup_and_all_files_of_others() {
        let dir = tempfile::tempdir().unwrap();
        let file = |name: &str| {
            fs::write(dir.path().join(name), "").unwrap();
            dir.path().join(name)
        };
        let backup = |site, day: u64| file(&file_name("g0-0069.snap", site, &date_label(day * 86_400_000)));
        let [new, oldest, _] = [1, 2, 3].map(|day| backup("lyon", day));
        assert!(new.ends_with("g0-0069-lyon-19700102T000000Z.snap"), "{new:?}");
        let others = [
            backup("lyon-2", 0),
            backup("cc-lyon", 0),
            file("g0-0001.snap"),
            file("notes"),
            file("g0-0001-lyon-latest.snap"),
        ];

        assert_eq!(prune(dir.path(), "lyon", &new, NonZeroUsize::new(2).unwrap()).unwrap(), [oldest]);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), others.len() + 2);
    }
}
