//! All commands of `mucuractl`. Each file has the arguments of one group of commands, the calls of the
//! admin API that they make, and the tables that they print.
//!
//! To add a command to a group: add it to the `Subcommand` enum in the group's file.

mod bench;
mod buckets;
mod clock;
mod config;
mod copies;
mod doctor;
mod drain;
mod drives;
mod encryption;
mod events;
mod keys;
mod losses;
mod metadata;
mod nodes;
mod plans;
mod policy;
mod rotate;
mod site;
mod sites;
mod status;
mod top;
mod upgrade;
mod users;
mod webhooks;
mod work;

use clap::Subcommand;
use mucura_admin_api::Client;

use crate::output::{Outcome, Output};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    Site(site::SiteCommand),
    /// Compares the clocks of the nodes, and accepts the time after a jump.
    #[command(after_help = clock::EXAMPLES)]
    Clock(clock::ClockArguments),
    /// Shows and changes the settings that hold for all nodes of the site.
    #[command(after_help = config::EXAMPLES)]
    Config(config::ConfigArguments),
    /// Has every node examine its disks, clock, limits, and the way to the others.
    #[command(after_help = doctor::EXAMPLES)]
    Doctor(doctor::DoctorArguments),
    /// Lists, adds, empties, removes and replaces drives.
    #[command(subcommand, after_help = drives::EXAMPLES)]
    Drive(drives::DriveCommand),
    /// Lets machines join the site, empties, replaces and removes them, and sets their racks and votes.
    #[command(subcommand, after_help = nodes::EXAMPLES)]
    Node(nodes::NodeCommand),
    /// Shows how old the copies of the metadata are, and makes and restores back-ups of it.
    #[command(after_help = metadata::EXAMPLES)]
    Metadata(metadata::MetadataArguments),
    /// Shows what a change would mean, before it is made.
    #[command(subcommand, after_help = plans::EXAMPLES)]
    Plan(plans::PlanCommand),
    /// Links this site with others.
    #[command(name = "site", subcommand, after_help = sites::EXAMPLES)]
    Sites(sites::SitesCommand),
    /// Shares buckets with other sites.
    #[command(subcommand, after_help = buckets::BUCKET_EXAMPLES)]
    Bucket(buckets::BucketCommand),
    /// Lists versions that somebody at another site replaced without having seen them
    #[command(after_help = buckets::CONFLICTS_EXAMPLES)]
    Conflicts(buckets::ConflictsCommand),
    /// Brings back objects that were deleted from a bucket which several sites have
    #[command(after_help = buckets::UNDELETE_EXAMPLES)]
    Undelete(buckets::UndeleteCommand),
    /// Lists, creates and deletes users.
    #[command(subcommand, after_help = users::EXAMPLES)]
    User(users::UserCommand),
    /// Lists, creates, disables and deletes access keys of users.
    #[command(subcommand, after_help = keys::EXAMPLES)]
    Key(keys::KeyCommand),
    /// Explains whether a user may do something.
    #[command(subcommand)]
    Policy(policy::PolicyCommand),
    /// Lists the queues that hold events of buckets, or reads one of them.
    #[command(after_help = events::EXAMPLES)]
    Events(events::EventsArguments),
    /// Lists, adds and removes URLs that events of buckets are sent to.
    #[command(subcommand, after_help = webhooks::EXAMPLES)]
    Webhook(webhooks::WebhookCommand),
    /// Compares the encryption keys of the nodes, and retires old ones.
    #[command(subcommand, after_help = encryption::EXAMPLES)]
    Encryption(encryption::EncryptionCommand),
    /// Replaces the keys that all nodes share.
    #[command(subcommand, after_help = rotate::EXAMPLES)]
    Rotate(rotate::RotateCommand),
    /// Shows the site live: requests, drives, and the work that is under way.
    #[command(after_help = top::EXAMPLES)]
    Top(top::TopArguments),
    /// Lists the background work of the nodes, such as repair and scrub, and pauses, resumes or starts it.
    #[command(after_help = work::EXAMPLES)]
    Work(work::WorkArguments),
    /// Shows how far an upgrade is, and whether to go on.
    #[command(subcommand, after_help = upgrade::EXAMPLES)]
    Upgrade(upgrade::UpgradeCommand),
    /// Measures the throughput and latency of the site through S3.
    Bench(bench::BenchArguments),
}

impl Command {
    pub(crate) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<Outcome> {
        match self {
            Self::Site(command) => command.run(client, out).await,
            Self::Clock(arguments) => arguments.run(client, out).await,
            Self::Config(arguments) => arguments.run(client, out).await,
            Self::Doctor(arguments) => arguments.run(client, out).await,
            Self::Drive(command) => command.run(client, out).await,
            Self::Node(command) => command.run(client, out).await,
            Self::Metadata(arguments) => arguments.run(client, out).await,
            Self::Plan(command) => command.run(client, out).await,
            Self::Sites(command) => command.run(client, out).await,
            Self::Bucket(command) => command.run(client, out).await,
            Self::Conflicts(command) => command.run(client, out).await,
            Self::Undelete(command) => command.run(client, out).await,
            Self::User(command) => command.run(client, out).await,
            Self::Key(command) => command.run(client, out).await,
            Self::Policy(command) => return command.run(client, out).await,
            Self::Events(arguments) => arguments.run(client, out).await,
            Self::Webhook(command) => command.run(client, out).await,
            Self::Encryption(command) => command.run(client, out).await,
            Self::Rotate(command) => command.run(client, out).await,
            Self::Work(arguments) => arguments.run(client, out).await,
            Self::Upgrade(command) => command.run(client, out).await,
            Self::Top(arguments) => arguments.run(client, out).await,
            Self::Bench(arguments) => bench::run(client, arguments, out).await,
        }?;
        Ok(out.outcome())
    }
}
