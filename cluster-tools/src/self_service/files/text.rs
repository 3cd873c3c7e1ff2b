//! The texts of plans, operations and activity.

use mucura_admin_api::calls::shares::Share;
use mucura_admin_api::self_service::files::{
    FileAction, FileEvent, FileEventKind, FilePlace, Operation, OperationPlan, OperationState, Readers,
    SkipReason, SkippedFile, StopReason,
};

use crate::commands::trash::to_the_second;
use crate::table::Table;
use crate::units::{bar, bytes, counted};

fn past_tense(action: FileAction) -> &'static str {
    match action {
        FileAction::Move => "moved",
        FileAction::Copy => "copied",
        FileAction::Delete => "deleted",
        FileAction::Restore | FileAction::Undo | FileAction::Resume => "restored",
    }
}

fn share(share: &Share) -> String {
    format!(
        "{} ({}/{})",
        share.recipient.as_deref().unwrap_or("anybody with the link"),
        share.bucket,
        share.path
    )
}

fn readers(readers: &Readers) -> Vec<String> {
    let unnamed = [
        (readers.by_link, "anybody with a link"),
        (readers.by_policy, "those named in a bucket policy or an ACL, which may be everybody"),
        (readers.others, "other people"),
    ];
    let owners =
        readers.user.iter().cloned().chain(readers.group.iter().map(|name| format!("the group {name}")));
    let unnamed = unnamed.into_iter().filter(|(is_set, _)| *is_set).map(|(_, text)| text.to_owned());
    owners.chain(readers.shares.iter().map(share)).chain(unnamed).collect()
}

fn section(title: &str, items: impl IntoIterator<Item = String>) -> String {
    let lines = Vec::from_iter(items.into_iter().map(|item| format!("  {item}\n"))).concat();
    if lines.is_empty() { lines } else { format!("{title}:\n{lines}") }
}

fn skipped(count: u64, files: &[SkippedFile]) -> String {
    let describe = |SkippedFile { key, reason }: &SkippedFile| {
        let reason = match reason {
            SkipReason::NameTaken => "its new name is taken",
            SkipReason::Changed => "it was added or changed meanwhile",
            SkipReason::Denied => "a permission is missing, or it is locked",
            SkipReason::Unreadable => "its data cannot be read at this site",
            SkipReason::CustomerKey => "it is encrypted with a customer's key",
            SkipReason::NewReaders => "it would get new readers",
            SkipReason::Rejected => "the site has rejected the change",
        };
        format!("{key}: {reason}")
    };
    let more = count.saturating_sub(files.len() as u64);
    section(
        "Skipped",
        files.iter().map(describe).chain((more > 0).then(|| format!("and {}", counted(more, "other file")))),
    )
}

/// What a user must confirm. It is empty for a plan that only does what was asked.
pub(super) fn consequences(plan: &OperationPlan) -> String {
    let counts = [
        (plan.new_readers, "would get new readers through a share, link or policy"),
        (plan.missing, "cannot be found where the operation left them"),
        (plan.carried, "changed or arrived since, and will go back with their folder"),
    ];
    let counts = counts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, what)| format!("{} {what}.\n", counted(count, "file")));
    let sections = [
        section("These get access", readers(&plan.gains)),
        section("These lose access", readers(&plan.losses)),
        section("These shares and links end", plan.ending.iter().map(share)),
        section(&format!("This replaces {}", counted(plan.replaced, "file")), plan.replaced_keys.clone()),
        skipped(plan.skipped, &plan.skipped_files),
    ];
    sections.into_iter().chain(counts).collect()
}

pub(super) fn plan(plan: &OperationPlan) -> String {
    let (more, files) = (if plan.truncated { "more than " } else { "" }, counted(plan.files, "file"));
    let size =
        if plan.action == FileAction::Restore { String::new() } else { format!(" ({})", bytes(plan.bytes)) };
    format!("Plan: {} {more}{files}{size}.\n{}", plan.action, consequences(plan))
}

pub(super) fn progress(operation: &Operation) -> String {
    match operation.total_files {
        Some(total) => {
            format!("{} {} of {}", bar(operation.files, total), operation.files, counted(total, "file"))
        }
        None => format!("{} so far", counted(operation.files, "file")),
    }
}

fn state(operation: &Operation) -> String {
    match (operation.state, operation.stop_reason) {
        _ if operation.undone_by.is_some() => "undone".to_owned(),
        (OperationState::Running, _) => format!("running: {}", progress(operation)),
        (_, Some(StopReason::Requested)) => "stopped on request".to_owned(),
        (_, Some(StopReason::Revoked)) => "stopped: its login was revoked".to_owned(),
        (_, Some(StopReason::Quota)) => "stopped: a quota is full".to_owned(),
        (_, Some(StopReason::NewReaders)) => "stopped: the destination has new readers".to_owned(),
        (_, Some(StopReason::Denied)) => "stopped: a permission is missing, or a file is locked".to_owned(),
        (_, Some(StopReason::Failed)) => "stopped: the site has failed for ten minutes".to_owned(),
        (_, None) if operation.skipped > 0 => format!("done, {} skipped", operation.skipped),
        (_, None) => "done".to_owned(),
    }
}

pub(super) fn result(operation: &Operation) -> String {
    let commands =
        [(operation.can_stop, "stop"), (operation.can_resume, "resume"), (operation.can_undo, "undo")];
    let id = operation.id.as_deref().unwrap_or_default();
    let hints = commands
        .iter()
        .filter(|(can, _)| *can)
        .map(|(_, name)| format!("To {name} it: mucuractl files {name} {id}\n"));
    let state = if operation.state == OperationState::Done {
        String::new()
    } else {
        format!("; {}", state(operation))
    };
    let done = format!("{} {}{state}.\n", counted(operation.files, "file"), past_tense(operation.action));
    [done, skipped(operation.skipped, &operation.skipped_files)].into_iter().chain(hints).collect()
}

fn operation_row(operation: &Operation) -> [String; 7] {
    let place = |place: &Option<FilePlace>| {
        place.as_ref().map_or("another bucket".to_owned(), |it| format!("{}/{}", it.bucket, it.key))
    };
    let mut path = place(&operation.from);
    if matches!(operation.action, FileAction::Move | FileAction::Copy) {
        path = format!("{path} -> {}", place(&operation.to));
    }
    if operation.paths > 1 {
        path = format!("{path} and {} more", operation.paths - 1);
    }
    let what = format!(
        "{}{}",
        past_tense(operation.action),
        if operation.undoes.is_some() { " (undo)" } else { "" }
    );
    let (time, id) = (to_the_second(&operation.started), operation.id.clone().unwrap_or_default());
    [time, operation.author.clone(), what, operation.files.to_string(), id, state(operation), path]
}

fn event_row(event: &FileEvent) -> [String; 7] {
    let what = event.recipient.as_ref().map_or(event.kind.to_string(), |name| format!("shared with {name}"));
    let files = if matches!(event.kind, FileEventKind::Shared | FileEventKind::Linked) {
        "-".to_owned()
    } else {
        event.files.to_string()
    };
    let (user, path) = (event.user.clone().unwrap_or_else(|| "-".to_owned()), format!("/{}", event.path));
    [to_the_second(&event.time), user, what, files, "-".to_owned(), "-".to_owned(), path]
}

pub(super) fn list(operations: &[Operation], events: &[FileEvent]) -> String {
    let of_operations = operations.iter().map(|it| (&it.started, operation_row(it)));
    let mut rows = Vec::from_iter(of_operations.chain(events.iter().map(|it| (&it.time, event_row(it)))));
    if rows.is_empty() {
        return "Nothing has happened recently.\n".to_owned();
    }
    rows.sort_by(|a, b| b.0.cmp(a.0));
    let mut table = Table::new(&["TIME (UTC)", "USER", "WHAT", "FILES", "ID", "STATE", "PATH"]);
    for (_, row) in rows {
        table.row(row);
    }
    table.to_string()
}
