//! Finds a running operation that works on the same files as a new one.

use std::collections::BTreeSet;

use mucura_metadata::operations::{Action, Entry, Operation, Task, entries, running};
use mucura_metadata::{ExecuteError, View};
use mucura_types::BucketId;

use super::walk::is_folder;

/// A path that an operation uses, and whether it changes what is there.
type Place<'a> = (BucketId, bool, &'a str);

fn places<'a>(task: &Task, entry: &'a Entry) -> impl Iterator<Item = Place<'a>> + use<'a> {
    let destination = matches!(task.action, Action::Move | Action::Copy).then_some((
        task.destination,
        true,
        entry.to.as_str(),
    ));
    [(task.source, task.action != Action::Copy, entry.from.as_str())].into_iter().chain(destination)
}

/// Whether one of the places is this path, lies above it, or lies in it. Two readers do not conflict.
fn conflicts(own: &BTreeSet<Place<'_>>, (bucket, is_changed, path): Place<'_>) -> bool {
    let above = path.match_indices('/').map(|(slash, _)| &path[..=slash]).chain([path]);
    [true, false].into_iter().filter(|own_changes| *own_changes || is_changed).any(|changes| {
        let next = own.range((bucket, changes, path)..).next();
        above.clone().any(|path| own.contains(&(bucket, changes, path)))
            || (is_folder(path)
                && next.is_some_and(|it| (it.0, it.1) == (bucket, changes) && it.2.starts_with(path)))
    })
}

/// Returns the number of the author's running operations, and the first running one that conflicts with the task.
pub(super) fn rivals(
    view: &dyn View,
    task: &Task,
    own: &[Entry],
) -> Result<(usize, Option<Operation>), ExecuteError> {
    let (own, running) =
        (BTreeSet::from_iter(own.iter().flat_map(|entry| places(task, entry))), running(view)?);
    let of_author = running.iter().filter(|it| it.task.author == task.author).count();
    for other in running {
        let shares_bucket = [other.task.source, other.task.destination]
            .iter()
            .any(|id| [task.source, task.destination].contains(id));
        for number in (other.position.page..other.task.pages).filter(|_| shares_bucket) {
            let page = entries(view, other.id, number)?.0;
            if page.iter().flat_map(|entry| places(&other.task, entry)).any(|place| conflicts(&own, place)) {
                return Ok((of_author, Some(other)));
            }
        }
    }
    Ok((of_author, None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_conflict_if_one_contains_the_other_and_one_of_them_is_changed() {
        let (bucket, other) = (BucketId(1), BucketId(2));
        let own = BTreeSet::from([(bucket, true, "a/b/"), (bucket, false, "read/"), (bucket, true, "file")]);
        for path in ["a/", "a/b/", "a/b/c", "file"] {
            assert!(
                conflicts(&own, (bucket, false, path)) && !conflicts(&own, (other, true, path)),
                "{path}"
            );
        }
        for path in ["a/bc/", "a/c", "fil", "file2", "read/x"] {
            assert!(!conflicts(&own, (bucket, false, path)), "{path}");
        }
        assert!(conflicts(&own, (bucket, true, "read/x")));
    }
}
