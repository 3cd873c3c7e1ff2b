//! `mucuractl quota`: shows usage, and sets quotas and limits on traffic.

mod text;

use anyhow::bail;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use mucura_admin_api::Client;
use mucura_admin_api::calls::quotas::{
    ConsumerKind, GetQuota, LimitName, Limits, ListBucketUsage, ListOwnerUsage, RecountBucket, SetQuota,
};
use mucura_types::units::parse_size;

use crate::output::Output;
use crate::units::parse_days;
pub(crate) use text::{bucket_table, details, warnings};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl quota set --default user --bytes 500GB --objects 1000000 --buckets 10
  mucuractl quota set --user alice --bytes 2TB
  mucuractl quota set --user alice --bytes default
  mucuractl quota set --group juno --bytes 200TB --requests 2000 --bandwidth 2GB
  mucuractl quota set --bucket public-data --bandwidth 100MB    limits anonymous clients and links
  mucuractl quota show --user alice
  mucuractl quota list --nearly-full";

#[derive(Debug, Subcommand)]
pub(crate) enum QuotaCommand {
    /// Lists the usage and the limits of all users and groups, and the defaults.
    List {
        /// List only users, groups and buckets that use at least 90 % of a quota.
        #[arg(long)]
        nearly_full: bool,
    },
    /// Shows the usage and the limits of one user, group or bucket.
    Show(Target),
    /// Changes limits. Each takes a value, `none` for no limit, or `default`. The others stay as they are.
    #[command(after_help = EXAMPLES)]
    Set(SetArguments),
    /// Compares the usage counter of a bucket with a recount. The exit code is 3 if they differ.
    Check {
        /// Name of the bucket.
        bucket: String,
    },
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Target {
    /// Name or ID of a user.
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Name or ID of a group.
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// Name of a bucket.
    #[arg(long, value_name = "NAME")]
    bucket: Option<String>,
    /// The default for all of a kind. Guests are the users and groups of other sites.
    #[arg(long, value_name = "KIND", value_parser = kinds(ConsumerKind::ALL))]
    default: Option<ConsumerKind>,
}

impl From<Target> for GetQuota {
    fn from(Target { user, group, bucket, default }: Target) -> Self {
        let (kind, name) = named(user, group, bucket).unzip();
        Self { kind: kind.or(default).unwrap_or(ConsumerKind::User), name }
    }
}

/// The one of the options `--user`, `--group` and `--bucket` that was given.
pub(super) fn named(
    user: Option<String>,
    group: Option<String>,
    bucket: Option<String>,
) -> Option<(ConsumerKind, String)> {
    let all = [(ConsumerKind::User, user), (ConsumerKind::Group, group), (ConsumerKind::Bucket, bucket)];
    all.into_iter().find_map(|(kind, name)| Some((kind, name?)))
}

pub(super) fn kinds(all: &'static [ConsumerKind]) -> impl TypedValueParser<Value = ConsumerKind> {
    let find =
        |text: String| all.iter().copied().find(|kind| kind.as_str() == text).unwrap_or(ConsumerKind::User);
    PossibleValuesParser::new(all.iter().map(|kind| kind.as_str())).map(find)
}

#[derive(Debug, Args)]
pub(crate) struct SetArguments {
    #[command(flatten)]
    target: Target,
    /// The most that may be stored, such as 500GB or 2TiB. Old versions and unfinished uploads count, the trash does not.
    #[arg(long, value_name = "SIZE", value_parser = size_limit)]
    bytes: Option<Limit>,
    /// The most objects. Versions, delete markers and unfinished uploads count as one each.
    #[arg(long, value_name = "COUNT", value_parser = count_limit)]
    objects: Option<Limit>,
    /// The most buckets that a user or group may own.
    #[arg(long, value_name = "COUNT", value_parser = count_limit)]
    buckets: Option<Limit>,
    /// Requests per second, through all nodes together.
    #[arg(long, value_name = "COUNT", value_parser = |text: &str| count_limit(text.trim_end_matches("/s")))]
    requests: Option<Limit>,
    /// Bytes per second for uploads and downloads, through all nodes together, such as 100MB.
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| size_limit(text.trim_end_matches("/s")))]
    bandwidth: Option<Limit>,
    /// For how many days the trash of the bucket keeps a version, from 0 to 90.
    #[arg(long, value_name = "DAYS", value_parser = parse_days, requires = "bucket")]
    trash: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Limit {
    Max(u64),
    Unlimited,
    Default,
}

fn limit(text: &str, parse: impl Fn(&str) -> Result<u64, String>) -> Result<Limit, String> {
    match text.trim().to_lowercase().as_str() {
        "none" | "unlimited" => Ok(Limit::Unlimited),
        "default" => Ok(Limit::Default),
        _ => parse(text.trim()).map(Limit::Max),
    }
}

fn size_limit(text: &str) -> Result<Limit, String> {
    limit(text, |text| {
        parse_size(text).map_err(|error| format!("{error}; `none` and `default` are also allowed"))
    })
}

fn count_limit(text: &str) -> Result<Limit, String> {
    limit(text, |text| {
        text.replace('_', "")
            .parse()
            .map_err(|_| format!("{text:?} is not a whole number, `none` or `default`"))
    })
}

impl SetArguments {
    fn into_request(self) -> anyhow::Result<SetQuota> {
        let all = [self.bytes, self.objects, self.buckets, self.requests, self.bandwidth];
        if all == [None; 5] && self.trash.is_none() {
            bail!("give at least one limit, such as --bytes 500GB");
        }
        let [bytes, objects, buckets, requests_per_s, bytes_per_s] =
            all.map(|limit| if let Some(Limit::Max(max)) = limit { Some(max) } else { None });
        let names = |wanted| {
            LimitName::ALL
                .iter()
                .zip(all)
                .filter(|(_, limit)| *limit == Some(wanted))
                .map(|(name, _)| *name)
                .collect()
        };
        let (GetQuota { kind, name }, set) =
            (self.target.into(), Limits { bytes, objects, buckets, requests_per_s, bytes_per_s });
        Ok(SetQuota {
            kind,
            name,
            set,
            unlimited: names(Limit::Unlimited),
            reset: names(Limit::Default),
            trash_days: self.trash,
        })
    }
}

impl QuotaCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::List { nearly_full } => {
                let mut all = client.call(&ListOwnerUsage {}).await?;
                if nearly_full {
                    all.quotas.extend(client.call(&ListBucketUsage {}).await?.quotas);
                    all.quotas.retain(|status| status.nearly_full);
                }
                out.print(&all, text::overview)
            }
            Self::Show(target) => out.print(&client.call(&GetQuota::from(target)).await?, details),
            Self::Set(arguments) => out.print(&client.call(&arguments.into_request()?).await?, details),
            Self::Check { bucket } => {
                let checked = client.call(&RecountBucket { bucket }).await?;
                out.verdict(checked.counter.as_ref().is_none_or(|counter| *counter == checked.recount));
                out.print(&checked, text::recount)
            }
        }
    }
}
