//! `mucuractl policy`: explains whether a user may do something.

use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use mucura_admin_api::Client;
use mucura_admin_api::calls::policy::{AccessExplained, ExplainAccess, ObjectState, Owner};

use crate::commands::accounts::groups_text;
use crate::commands::keys::scope_text;
use crate::output::{Outcome, Output};
use crate::table::{Table, or_dash};
use crate::text_file;

const EXPLAIN_EXAMPLES: &str = "Examples:
  mucuractl policy explain --user alice --action s3:GetObject --resource arn:aws:s3:::photos/a.jpg
  mucuractl policy explain --user anonymous --action s3:GetObject --resource photos/a.jpg --source-ip 192.0.2.7
  mucuractl policy explain --user bob --action s3:ListBucket --resource photos --prefix home/bob/
  mucuractl policy explain --user bob --action s3:PutObject --resource photos/b.jpg --secure --header x-amz-acl=private

The site evaluates the permissions for the request, but does not execute it.
Exit codes: 0 allowed, 3 denied, 1 failure, 2 wrong arguments.";

#[derive(Debug, Subcommand)]
pub(crate) enum PolicyCommand {
    /// Shows whether a user's request would be allowed, and why.
    #[command(after_help = EXPLAIN_EXAMPLES)]
    Explain(ExplainArguments),
}

#[derive(Debug, Args)]
pub(crate) struct ExplainArguments {
    /// Name or ID of a user, `root`, or `anonymous`.
    #[arg(long)]
    user: String,
    /// The action, named as in policies, such as s3:GetObject.
    #[arg(long)]
    action: String,
    /// BUCKET or BUCKET/KEY, or the ARN of either.
    #[arg(long)]
    resource: String,
    /// IP address of the client.
    #[arg(long, value_name = "IP")]
    source_ip: Option<IpAddr>,
    /// Assume that the request uses TLS.
    #[arg(long)]
    secure: bool,
    /// A header of the request; may be given several times.
    #[arg(long = "header", value_name = "NAME=VALUE", value_parser = parse_header)]
    headers: Vec<(String, String)>,
    /// The prefix of a listing.
    #[arg(long)]
    prefix: Option<String>,
    /// An access key of the user, whose scope and state then count.
    #[arg(long, value_name = "KEY")]
    access_key: Option<String>,
    /// File with a session policy that limits the request.
    #[arg(long, value_name = "FILE")]
    session_policy: Option<PathBuf>,
}

fn parse_header(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("a header must have the form NAME=VALUE".to_owned()),
    }
}

impl PolicyCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<Outcome> {
        let Self::Explain(arguments) = self;
        let read = |path: &PathBuf| text_file::read(path).with_context(|| format!("read {}", path.display()));
        let session_policy = arguments.session_policy.as_ref().map(read).transpose()?;
        let explained = client.call(&ExplainAccess { session_policy, ..arguments.into_request() }).await?;
        out.print(&explained, explained_text)?;
        Ok(if explained.allowed { Outcome::Done } else { Outcome::Negative })
    }
}

impl ExplainArguments {
    fn into_request(self) -> ExplainAccess {
        ExplainAccess {
            user: self.user,
            action: self.action,
            resource: self.resource,
            source_ip: self.source_ip,
            secure: Some(self.secure),
            headers: Some(self.headers.into_iter().collect()),
            prefix: self.prefix,
            access_key: self.access_key,
            session_policy: None,
        }
    }
}

fn explained_text(answer: &AccessExplained) -> String {
    let object = match answer.object {
        ObjectState::Found => format!("owned by {}", or_dash(answer.object_owner.as_ref().map(owner))),
        ObjectState::Missing => "does not exist; only users who may list the bucket are told so".to_owned(),
        ObjectState::NotAsked => "does not matter for this action".to_owned(),
    };
    let mut table = Table::new(&["SETTING", "VALUE"]);
    let mut row = |setting: &str, value: String| table.row([setting.to_owned(), value]);
    row("user", owner(&answer.user));
    if !answer.groups.is_empty() {
        row("groups", groups_text(&answer.groups));
    }
    if !answer.scope.is_empty() {
        row("scope of the key", scope_text(&answer.scope));
    }
    row("action", answer.action.clone());
    row("resource", answer.resource.clone());
    row("bucket owner", owner(&answer.bucket_owner));
    row("object", object);
    row("object ownership", answer.object_ownership.clone());
    row("public access block", join_or_none(&answer.public_access_block, ", "));
    row("ACL grants", join_or_none(&answer.acl_grants, "; "));
    row("bucket policy", answer.policy.clone());
    let verdict = if answer.allowed { "ALLOWED" } else { "DENIED" };
    format!("{verdict}: {}\n\n{table}", answer.reason)
}

fn owner(owner: &Owner) -> String {
    format!("{} ({})", owner.name, owner.id)
}

fn join_or_none(items: &[String], separator: &str) -> String {
    if items.is_empty() { "none".to_owned() } else { items.join(separator) }
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn the_verdict_stands_first_and_what_counted_below() {
        let mut answer = ExplainAccess::example().1;
        let text = explained_text(&answer);
        assert!(text.starts_with("ALLOWED: the bucket's ACL grants it\n\n"), "{text}");
        for part in ["owned by bob (81d4e0b7326fca59)", "BlockPublicPolicy", "grants READ", "ObjectWriter"] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
        answer.allowed = false;
        assert!(explained_text(&answer).starts_with("DENIED: "));
    }

    #[test]
    fn the_request_carries_every_argument() {
        let headers = vec![("referer".to_owned(), "http://a/?b=c".to_owned())];
        let arguments = ExplainArguments {
            user: "ann".into(),
            action: "s3:ListBucket".into(),
            resource: "b".into(),
            source_ip: Some("192.0.2.7".parse().unwrap()),
            secure: true,
            headers: headers.clone(),
            prefix: Some("p/".into()),
            access_key: Some("KEY".into()),
            session_policy: None,
        };
        let expected = ExplainAccess {
            user: "ann".into(),
            action: "s3:ListBucket".into(),
            resource: "b".into(),
            source_ip: Some("192.0.2.7".parse().unwrap()),
            secure: Some(true),
            headers: Some(headers.into_iter().collect()),
            prefix: Some("p/".into()),
            access_key: Some("KEY".into()),
            session_policy: None,
        };
        assert_eq!(arguments.into_request(), expected);
    }
}
