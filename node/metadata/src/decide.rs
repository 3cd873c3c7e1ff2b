//! What each command does to the rows. A command may write before it has checked
//! everything: if it is refused, none of its writes count.

mod bucket;
pub(crate) mod chunk;
mod directory;
mod event_queue;
mod exchange;
mod feed;
mod garbage;
pub(crate) mod merger;
mod missing;
pub(crate) mod notification;
mod object;
mod peer;
mod rebuild;
pub(crate) mod recovery;
mod session;
mod shared_keys;
mod topology;
mod trash;
mod upload;
mod users;
mod version;
mod webhook;

use bytes::Bytes;

use crate::batch::Envelope;
use crate::changes;
use crate::codec::{decode, encode};
use crate::command::Command;
use crate::execute::ExecuteError;
use crate::keys;
use crate::overlay::Overlay;
use crate::record::{CounterRecord, Origin};
use crate::reply::{MalformedCommand, Rejection, Reply};
use crate::site_clock::Stamps;
use crate::view::View;

type Decided = Result<Reply, Refused>;

/// Why a command was not carried out.
pub(crate) enum Refused {
    /// The sender asked for something that cannot be done. The sender is told so, and the log goes on.
    Rejection(Rejection),
    /// This node cannot read its own rows, and must stop.
    Broken(ExecuteError),
}

impl From<Rejection> for Refused {
    fn from(rejection: Rejection) -> Self {
        Self::Rejection(rejection)
    }
}

impl<E: Into<ExecuteError>> From<E> for Refused {
    fn from(error: E) -> Self {
        Self::Broken(error.into())
    }
}

/// The most bytes of a name, an address or a path in a record.
const TEXT_MAX: usize = 1024;

/// Carries out a command, and then writes what it changed to the feed and the queues.
pub(crate) fn decide(envelope: &Envelope, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    notification::check_request(&envelope.origin.request)?;
    let reply = carry_out(&envelope.command, &envelope.origin, stamps, rows)?;
    // Nobody deletes by mistake what is lost, so that other sites need not ask an operator.
    let is_lost = matches!(envelope.command, Command::GiveUpBody { .. });
    changes::close(&envelope.origin, is_lost, stamps, rows)?;
    Ok(reply)
}

fn carry_out(command: &Command, origin: &Origin, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    match command {
        Command::InitSite(seed) => topology::init_site(seed, stamps, rows),
        Command::AddNode { node } => topology::add_node(node, rows),
        Command::ReportNode { id, node } => topology::report_node(*id, node, rows),
        Command::AddDrive { node, store, weight, path } => {
            topology::add_drive(*node, *store, *weight, path, rows)
        }
        Command::ReplaceDrive { drive, replaces, store, path } => {
            topology::replace_drive(*drive, *replaces, *store, path, rows)
        }
        Command::SetTable { table, replaces, for_new_chunks } => {
            topology::set_table(table, *replaces, *for_new_chunks, rows)
        }
        Command::RemoveNode { node } => topology::remove_node(*node, rows),
        Command::SetLeaving { drives, leaves } => topology::set_leaving(drives, *leaves, rows),
        Command::RemoveDrives { drives } => topology::remove_drives(drives, rows),
        Command::OpenSession { node, nonce, takes_over } => {
            session::open(*node, *nonce, *takes_over, stamps, rows)
        }
        Command::EndSession { session } => session::end(*session, rows),
        Command::CreateUser(user) => users::create(user, stamps, rows),
        Command::RenameUser { user, name } => users::rename(*user, name, stamps, rows),
        Command::DeleteUser { user } => users::delete(*user, stamps, rows),
        Command::CreateKey { user, key } => users::create_key(*user, key, stamps, rows),
        Command::DeleteKey { access_key } => users::delete_key(access_key, stamps, rows),
        Command::SetKeyEnabled { access_key, enabled } => {
            users::set_key_enabled(access_key, *enabled, stamps, rows)
        }
        Command::CreateBucket { name, owner, limit, settings } => {
            bucket::create(name, *owner, *limit, settings, stamps, rows)
        }
        Command::DeleteBucket { name, id } => bucket::delete(name, *id, stamps, rows),
        Command::PutObject(put) => object::put(put, None, stamps, rows),
        Command::DeleteObject(delete) => object::delete(delete, stamps, rows),
        Command::CreateUpload(create) => upload::create(create, stamps, rows),
        Command::PutPart(part) => upload::put_part(part, stamps, rows),
        Command::CompleteUpload(complete) => upload::complete(complete, stamps, rows),
        Command::AbortUpload { bucket, key, upload } => upload::abort(*bucket, key, *upload, stamps, rows),
        Command::ShardHome { chunk, position, drive, store } => {
            chunk::shard_home(*chunk, *position, *drive, *store, rows)
        }
        Command::MoveChunks { chunks, table } => chunk::move_to_table(chunks, *table, rows),
        Command::ForgetGarbage { item } => garbage::forget(*item, stamps, rows),
        Command::RedateGarbage { item } => garbage::redate(*item, stamps, rows),
        Command::ChangeBucket { bucket, change } => bucket::change(*bucket, change, origin, stamps, rows),
        Command::ChangeVersion(change) => object::change(change, stamps, rows),
        Command::NoteProgress { work, place } => note_progress(work, place, rows),
        Command::AddWebhook(webhook) => webhook::add(webhook, stamps, rows),
        Command::RemoveWebhook { name } => webhook::remove(name, rows),
        Command::DropEvents { target, through } => event_queue::drop_events(target, *through, rows),
        Command::RewrapUpload { bucket, key, upload, rewrap } => {
            upload::rewrap(*bucket, key, *upload, rewrap, rows)
        }
        Command::PauseWork { work, paused } => pause_work(work, *paused, rows),
        Command::SetTargetUsers { target, others } => event_queue::set_other_users(target, others, rows),
        Command::ChangeRootKey(key) => shared_keys::change_root_key(key, rows),
        Command::AddSiteKey(key) => shared_keys::add_site_key(key, rows),
        Command::UseSiteKey(key) => shared_keys::use_site_key(key, rows),
        Command::ChangeAuthority { replaces, ca_certificate, sealed_secrets } => {
            shared_keys::change_authority(replaces, ca_certificate, sealed_secrets, rows)
        }
        Command::InviteSite { invitation, until } => peer::invite(*invitation, *until, stamps, rows),
        Command::LinkPeer { site, peer, invitation, managed_this } => {
            peer::link((*site, peer), *invitation, *managed_this, stamps, rows)
        }
        Command::NotePeer { site, peer } => peer::note(*site, peer, rows),
        Command::ClosePeer { site, end } => peer::close(*site, *end, stamps, rows),
        Command::TakeOver { site } => peer::take_over(*site, stamps, rows),
        Command::TakeChanges(take) => merger::take_changes(take, stamps, rows),
        Command::TrimFeed { scope, through } => feed::trim_feed(*scope, *through, rows),
        Command::TakeDirectory(take) => directory::take(take, stamps, rows),
        Command::TakeBody(take) => missing::take_body(take, stamps, rows),
        Command::GiveUpBody { bucket, version, asked } => {
            missing::give_up(*bucket, version, asked, stamps, rows)
        }
        Command::NoteInStep { site, given, was_away } => {
            exchange::note_in_step(*site, *given, *was_away, stamps, rows)
        }
        Command::HoldChanges { bucket, from } => exchange::hold(*bucket, *from, stamps, rows),
        Command::ReleaseChanges { bucket, until } => exchange::release(*bucket, *until, rows),
        Command::NoteSetBack { seen } => recovery::note_set_back(*seen, stamps, rows),
        Command::TakeBack(take) => recovery::take_back(take, stamps, rows),
        Command::NoteReturned { site } => peer::note_returned(*site, rows),
        Command::EndRecovery => recovery::end(stamps, rows),
        Command::RestoreVersion { bucket, place } => trash::restore(*bucket, place, stamps, rows),
        Command::EmptyTrash { bucket, places } => trash::empty(*bucket, places, stamps, rows),
        Command::RenewVersion { bucket, key, order } => object::renew(*bucket, key, *order, stamps, rows),
        Command::TakePage(take) => merger::take_page(take, stamps, rows),
        Command::RebuildSite { id, node } => rebuild::begin(*id, node, stamps, rows),
        Command::AdoptDrive { drive, store, node, weight, path } => {
            rebuild::adopt_drive((*drive, *store), *node, *weight, path, rows)
        }
        Command::GiveUpDrives { drives, given_up } => topology::give_up(drives, *given_up, rows),
        Command::SetMaintenance { node, until } => topology::set_maintenance(*node, *until, stamps, rows),
        Command::LabelNodes { nodes, label } => topology::label_nodes(nodes, label, rows),
        Command::WeighDrive { drive, weight } => topology::weigh_drive(*drive, *weight, rows),
        Command::ChangeSetting { name, value } => change_setting(name, *value, rows),
        Command::BringBack { put, written } => rebuild::bring_back(put, *written, stamps, rows),
        Command::PlaceShards(found) => rebuild::place_shards(found, stamps, rows),
        Command::AcceptClock { seen } => {
            stamps.accept_clock(*seen)?;
            Ok(Reply::Done)
        }
    }
}

/// Counts one of the counters up, and gives its new value.
fn next_number<T>(
    rows: &Overlay<'_>,
    count: impl FnOnce(&mut CounterRecord) -> T,
) -> Result<T, ExecuteError> {
    let mut counters = match rows.get(keys::COUNTERS)? {
        Some(bytes) => decode("counters", &bytes)?,
        None => CounterRecord::default(),
    };
    let number = count(&mut counters);
    rows.put(keys::COUNTERS, encode(&counters));
    Ok(number)
}

fn note_progress(work: &str, place: &Bytes, rows: &Overlay<'_>) -> Decided {
    check_text(work)?;
    if place.len() > 2 * TEXT_MAX {
        return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
    }
    match place.is_empty() {
        true => rows.delete(keys::progress(work)),
        false => rows.put(keys::progress(work), place.clone()),
    }
    Ok(Reply::Done)
}

fn pause_work(work: &str, paused: bool, rows: &Overlay<'_>) -> Decided {
    check_text(work)?;
    match paused {
        true => rows.put(keys::paused_work(work), Bytes::new()),
        false => rows.delete(keys::paused_work(work)),
    }
    Ok(Reply::Done)
}

fn change_setting(name: &str, value: Option<u64>, rows: &Overlay<'_>) -> Decided {
    check_text(name)?;
    match value {
        Some(value) => rows.put(keys::setting(name), encode(&value)),
        None => rows.delete(keys::setting(name)),
    }
    Ok(Reply::Done)
}

fn check_text(text: &str) -> Result<(), Rejection> {
    match text.len() {
        1..=TEXT_MAX => Ok(()),
        _ => Err(Rejection::Malformed(MalformedCommand::TextLength)),
    }
}
