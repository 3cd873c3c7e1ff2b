//! All commands of `mucuractl`. Each file has the arguments of one group of commands, the calls of the
//! admin API that they make, and the tables that they print.
//!
//! To add a command to a group: add it to the `Subcommand` enum in the group's file.

pub(crate) mod accounts;
mod apply;
mod audit;
mod backends;
mod backups;
mod bench;
mod buckets;
mod classes;
mod clock;
mod config;
mod copies;
mod disks;
mod doctor;
mod drain;
mod drives;
mod dump;
mod encryption;
pub(crate) mod enrolments;
mod events;
mod every_node;
pub(crate) mod groups;
mod help_desk;
mod hold;
mod imports;
mod issuers;
pub(crate) mod keys;
mod keys_file;
mod locations;
mod losses;
mod metadata;
mod moves;
pub(crate) mod nodes;
mod one_space;
mod plans;
mod policy;
mod pools;
pub(crate) mod quotas;
mod roles;
mod rotate;
mod service_tests;
pub(crate) mod shares;
mod site;
mod sites;
mod status;
mod switchover;
mod top;
mod trace;
pub(crate) mod trash;
mod upgrade;
pub(crate) mod usage;
mod users;
mod vos;
mod webhooks;
mod work;

use clap::Subcommand;
use mucura_admin_api::Client;

use crate::output::{Outcome, Output};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    Site(site::SiteCommand),
    /// Compares the clocks of the nodes, and confirms the time after a clock jump.
    #[command(after_help = clock::EXAMPLES)]
    Clock(clock::ClockArguments),
    /// Shows and changes the site-wide settings.
    #[command(after_help = config::EXAMPLES)]
    Config(config::ConfigArguments),
    /// Prints the settings of the site as a TOML file for `apply`.
    #[command(after_help = apply::EXAMPLES)]
    Export,
    /// Shows how the site differs from a settings file, and makes it match.
    #[command(after_help = apply::EXAMPLES)]
    Apply(apply::ApplyArguments),
    /// Checks the disks, clock, limits, network and outside services of every node.
    #[command(after_help = doctor::EXAMPLES)]
    Doctor(doctor::DoctorArguments),
    /// Lists, adds, drains, removes and replaces drives.
    #[command(subcommand, after_help = drives::EXAMPLES)]
    Drive(drives::DriveCommand),
    /// Adds, drains, replaces and removes nodes, and configures racks and voters.
    #[command(subcommand, after_help = nodes::EXAMPLES)]
    Node(nodes::NodeCommand),
    /// Shows the age of the metadata copies, and creates and restores metadata backups.
    #[command(after_help = metadata::EXAMPLES)]
    Metadata(metadata::MetadataArguments),
    /// Shows, starts and ends the hold on deletions that follows a rebuild or a rollback.
    #[command(after_help = hold::EXAMPLES)]
    Hold(hold::HoldArguments),
    /// Shows the effect of a change without making it.
    #[command(subcommand, after_help = plans::EXAMPLES)]
    Plan(plans::PlanCommand),
    /// Lists drive pools, and puts drives into them.
    #[command(subcommand, after_help = pools::EXAMPLES)]
    Pool(pools::PoolCommand),
    /// Sets the pool, erasure code or back end of storage classes.
    #[command(subcommand, after_help = classes::EXAMPLES)]
    Class(classes::ClassCommand),
    /// Lists, adds, drains and removes external back ends: shared directories, S3 stores and Swift.
    #[command(subcommand, after_help = backends::EXAMPLES)]
    Backend(backends::BackendCommand),
    /// Gives stored data the erasure code that new data gets.
    #[command(subcommand, after_help = moves::REENCODE_EXAMPLES)]
    Reencode(moves::ReencodeCommand),
    /// Shows how much is left to move between pools, erasure codes and back ends.
    #[command(after_help = moves::EXAMPLES)]
    Moves(moves::MovesArguments),
    /// Imports buckets with their history, and users with their keys, from another S3 store.
    #[command(subcommand, after_help = imports::EXAMPLES)]
    Import(imports::ImportCommand),
    /// Links this site with other sites, and manages the links.
    #[command(name = "site", subcommand, after_help = sites::EXAMPLES)]
    Sites(sites::SitesCommand),
    /// Lists buckets, replicates them to other sites, and manages the copies of their buckets.
    #[command(subcommand, after_help = buckets::BUCKET_EXAMPLES)]
    Bucket(buckets::BucketCommand),
    /// Lists the versions that lost a conflict with a concurrent write at another site.
    #[command(after_help = buckets::CONFLICTS_EXAMPLES)]
    Conflicts(buckets::ConflictsCommand),
    /// Shows which sites have a file, or the files of a folder.
    #[command(after_help = locations::EXAMPLES)]
    Where(locations::WhereCommand),
    /// Restores deleted and overwritten objects from the trash of a bucket.
    #[command(after_help = trash::EXAMPLES)]
    Undelete(trash::UndeleteCommand),
    /// Shows usage, and sets quotas and limits on traffic for users, groups and buckets.
    #[command(subcommand, after_help = quotas::EXAMPLES)]
    Quota(quotas::QuotaCommand),
    /// Reports stored data and traffic for each day, by user, group or bucket.
    #[command(after_help = usage::EXAMPLES)]
    Usage(usage::UsageArguments),
    /// Lists, creates, invites, suspends and deletes users.
    #[command(subcommand, after_help = users::EXAMPLES)]
    User(users::UserCommand),
    /// Lists, creates, disables and deletes access keys of users.
    #[command(subcommand, after_help = keys::EXAMPLES)]
    Key(keys::KeyCommand),
    /// Manages groups, their members and their buckets.
    #[command(subcommand, after_help = groups::EXAMPLES)]
    Group(groups::GroupCommand),
    /// Makes users auditors or operators of this site.
    #[command(subcommand, after_help = roles::EXAMPLES)]
    Role(roles::RoleCommand),
    /// Manages the OpenID Connect providers through which people sign in.
    #[command(subcommand, after_help = issuers::EXAMPLES)]
    Issuer(issuers::IssuerCommand),
    /// Manages the virtual organisations of the grid, whose proxies and WLCG tokens the site accepts.
    #[command(subcommand, after_help = vos::EXAMPLES)]
    Vo(vos::VoCommand),
    /// Lists, approves and rejects requests for an account.
    #[command(subcommand, after_help = enrolments::EXAMPLES)]
    Enrolment(enrolments::EnrolmentCommand),
    /// Explains why a request would be allowed or denied.
    #[command(subcommand)]
    Policy(policy::PolicyCommand),
    /// Lists the queues of bucket notifications, or reads the events of one queue.
    #[command(after_help = events::EXAMPLES)]
    Events(events::EventsArguments),
    /// Lists, adds and removes the URLs that bucket notifications are sent to.
    #[command(subcommand, after_help = webhooks::EXAMPLES)]
    Webhook(webhooks::WebhookCommand),
    /// Compares the encryption keys of the nodes, and retires old keys.
    #[command(subcommand, after_help = encryption::EXAMPLES)]
    Encryption(encryption::EncryptionCommand),
    /// Replaces the root key, the site key or the CA.
    #[command(subcommand, after_help = rotate::EXAMPLES)]
    Rotate(rotate::RotateCommand),
    /// Shows a live view of the site: requests, drives, background jobs and the busiest users and buckets.
    #[command(after_help = top::EXAMPLES)]
    Top(top::TopArguments),
    /// Prints slow and failed requests as they happen.
    #[command(after_help = trace::EXAMPLES)]
    Trace(trace::TraceArguments),
    /// Prints the newest records of the audit logs of all nodes.
    #[command(after_help = audit::EXAMPLES)]
    Audit(audit::AuditArguments),
    /// Lists, pauses, resumes and starts background jobs, such as repair and scrub.
    #[command(visible_alias = "jobs", after_help = work::EXAMPLES)]
    Work(work::WorkArguments),
    /// Shows the progress of an upgrade, and whether the next node can be restarted.
    #[command(subcommand, after_help = upgrade::EXAMPLES)]
    Upgrade(upgrade::UpgradeCommand),
    /// Measures the throughput and latency of the site through S3, and compares them with another store.
    Bench(bench::BenchArguments),
}

impl Command {
    pub(crate) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<Outcome> {
        match self {
            Self::Site(command) => command.run(client, out).await,
            Self::Audit(arguments) => arguments.run(client, out).await,
            Self::Clock(arguments) => arguments.run(client, out).await,
            Self::Config(arguments) => arguments.run(client, out).await,
            Self::Export => apply::export(client, out).await,
            Self::Apply(arguments) => arguments.run(client, out).await,
            Self::Doctor(arguments) => arguments.run(client, out).await,
            Self::Drive(command) => command.run(client, out).await,
            Self::Node(command) => command.run(client, out).await,
            Self::Metadata(arguments) => arguments.run(client, out).await,
            Self::Hold(arguments) => arguments.run(client, out).await,
            Self::Plan(command) => command.run(client, out).await,
            Self::Pool(command) => command.run(client, out).await,
            Self::Class(command) => command.run(client, out).await,
            Self::Backend(command) => command.run(client, out).await,
            Self::Reencode(command) => command.run(client, out).await,
            Self::Moves(command) => command.run(client, out).await,
            Self::Import(command) => command.run(client, out).await,
            Self::Sites(command) => command.run(client, out).await,
            Self::Bucket(command) => command.run(client, out).await,
            Self::Conflicts(command) => command.run(client, out).await,
            Self::Where(command) => command.run(client, out).await,
            Self::Undelete(command) => command.run(client, out).await,
            Self::Quota(command) => command.run(client, out).await,
            Self::Usage(arguments) => arguments.run(client, out).await,
            Self::Trace(arguments) => arguments.run(client, out).await,
            Self::User(command) => command.run(client, out).await,
            Self::Key(command) => command.run(client, out).await,
            Self::Group(command) => command.run(client, out).await,
            Self::Role(command) => command.run(client, out).await,
            Self::Issuer(command) => command.run(client, out).await,
            Self::Vo(command) => command.run(client, out).await,
            Self::Enrolment(command) => command.run(client, out).await,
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
