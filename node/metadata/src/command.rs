//! Everything that the state machine can be asked to do, grouped by domain.
//!
//! Each command is a struct, declared in the file of its domain with its wire number, reply type and lowest
//! format version. `docs/formats/metadata.md` explains how to add one.

mod accounts;
mod buckets;
mod cache;
mod copies;
mod declaration;
mod events;
mod imports;
mod keeping;
mod lineages;
mod maintenance;
mod objects;
mod operations;
mod peers;
mod placement;
mod rebuild;
mod renames;
mod replicas;
mod replication;
mod sessions;
mod shares;
mod site;
mod stewards;
mod sync;
#[cfg(test)]
mod tests;
mod topology;
mod uploads;
mod usage;
mod users;

use std::fmt;

use mucura_types::NodeId;
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

pub use accounts::*;
pub use buckets::*;
pub use cache::*;
pub use copies::*;
pub(crate) use declaration::Execution;
pub use declaration::{Returning, TypedCommand};
pub use events::*;
pub use imports::*;
pub use keeping::*;
pub use lineages::{HoldsVersions, WithLineages};
pub use maintenance::*;
pub use objects::*;
pub use operations::*;
pub use peers::*;
pub use placement::*;
pub use rebuild::*;
pub use renames::*;
pub use replicas::*;
pub use replication::*;
pub use sessions::*;
pub use shares::*;
pub use site::*;
pub use stewards::*;
pub use sync::*;
pub use topology::*;
pub use uploads::*;
pub use usage::*;
pub use users::*;

use crate::decide::Decided;
use crate::reply::Reply;
use declaration::{Declared, domains};

domains! {
    /// Any command, as the log holds it: the wire number, then the fields.
    pub enum Command {
        Site(SiteCommand),
        Topology(TopologyCommand),
        Session(SessionCommand),
        User(UserCommand),
        Bucket(BucketCommand),
        Object(ObjectCommand),
        Upload(UploadCommand),
        Event(EventCommand),
        Maintenance(MaintenanceCommand),
        Peer(PeerCommand),
        Replication(ReplicationCommand),
        Rebuild(RebuildCommand),
        Copy(CopyCommand),
        Account(AccountCommand),
        Usage(UsageCommand),
        Placement(PlacementCommand),
        Import(ImportCommand),
        Rename(RenameCommand),
        Sync(SyncCommand),
        Share(ShareCommand),
        Steward(StewardCommand),
        Replica(ReplicaCommand),
        Operation(OperationCommand),
        Keeping(KeepingCommand),
        Cache(CacheCommand),
    }
}

impl Command {
    /// The name of the command, for messages.
    pub fn name(&self) -> &'static str {
        self.declared().kind().name
    }

    /// The lowest format version of a site whose log may hold this command. Nodes that do not understand that
    /// version would stop at the command, so it must not be proposed earlier.
    pub fn since(&self) -> u32 {
        self.declared().since()
    }

    /// Whether a node may send this command. A command that describes a node must come from that node, or one
    /// node could redirect the clients and shards of the others.
    pub fn may_come_from(&self, sender: NodeId) -> bool {
        self.declared().sender().is_none_or(|node| node == sender)
    }

    /// Whether the command adds data to the metadata for a client. While the disks are nearly full, such
    /// commands are refused; deletions and background jobs go on.
    pub fn stores_data(&self) -> bool {
        self.declared().stores_data()
    }

    pub(crate) fn decide(&self, execution: &mut Execution<'_>) -> Decided<Reply> {
        self.declared().decide(execution)
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.declared().fmt(f)
    }
}

impl<'de> Deserialize<'de> for Command {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(2, CommandVisitor)
    }
}

struct CommandVisitor;

impl<'de> Visitor<'de> for CommandVisitor {
    type Value = Command;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a wire number and the fields of that command")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut input: A) -> Result<Command, A::Error> {
        let number = input.next_element()?.ok_or_else(|| A::Error::invalid_length(0, &self))?;
        let command = Command::read(number, &mut input)?;
        command.ok_or_else(|| A::Error::custom(format_args!("unknown command number {number}")))
    }
}
