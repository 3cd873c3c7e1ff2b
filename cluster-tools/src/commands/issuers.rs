//! `mucuractl issuer`: manages the OpenID Connect providers through which people sign in.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use mucura_admin_api::Client;
use mucura_admin_api::calls::issuers::{
    EnrolmentRule, Issuer, Issuers, ListIssuers, RemoveIssuer, SetIssuer,
};

use crate::commands::accounts::labelled;
use crate::commands::nodes::confirm;
use crate::commands::service_tests::test_issuer;
use crate::output::Output;
use crate::text_file;
use crate::units::{parse_lifetime, time_span};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl issuer set iam --url https://iam.example.org/ --client-id mucura --client-secret-file secret \\
    --scope email --scope profile --scope wlcg.groups --groups-claim wlcg.groups --admit /juno --approve-all
  mucuractl issuer list";

#[derive(Debug, Subcommand)]
pub(crate) enum IssuerCommand {
    /// Lists the issuers with their rules, and the redirect URI to register with them.
    List,
    /// Adds an issuer, or replaces all its settings except the client secret.
    Set(Box<SetArguments>),
    /// Removes an issuer. Its users keep their accounts and keys, but cannot sign in through it.
    Remove {
        name: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct SetArguments {
    /// A short name, which the sign-in page shows.
    name: String,
    /// The URL of the issuer, exactly as in the claim `iss` of its tokens.
    #[arg(long)]
    url: String,
    /// An earlier URL of the issuer, whose users keep their accounts; may be given several times.
    #[arg(long = "former-url", value_name = "URL")]
    former_urls: Vec<String>,
    /// The client ID of this site at the issuer.
    #[arg(long, value_name = "ID")]
    client_id: String,
    /// File with the client secret, or /dev/stdin.
    #[arg(long, value_name = "FILE")]
    client_secret_file: Option<PathBuf>,
    /// Send the client secret in the body of requests (client_secret_post), for a provider that rejects it in a header.
    #[arg(long)]
    client_secret_post: bool,
    /// Keep the mail addresses of new users even without the claim email_verified. Use this only if people cannot choose
    /// their own address at the provider.
    #[arg(long)]
    trust_email: bool,
    /// An audience to accept in web identity tokens besides the client ID; may be given several times.
    #[arg(long = "audience", value_name = "AUDIENCE")]
    audiences: Vec<String>,
    /// A scope to ask for besides openid; may be given several times. The default is email and profile.
    #[arg(long = "scope", value_name = "SCOPE")]
    scopes: Vec<String>,
    /// The claim that lists the groups of a person. The default is groups.
    #[arg(long, value_name = "CLAIM")]
    groups_claim: Option<String>,
    /// Give the members of this group at the issuer an account at once; may be given several times.
    #[arg(long, value_name = "GROUP")]
    admit: Vec<String>,
    /// Give everybody an account at once.
    #[arg(long, conflicts_with_all = ["admit", "approve", "approve_all"])]
    admit_all: bool,
    /// Let the members of this group at the issuer ask for an account; may be given several times.
    #[arg(long, value_name = "GROUP")]
    approve: Vec<String>,
    /// Let everybody else ask for an account.
    #[arg(long)]
    approve_all: bool,
    #[command(flatten)]
    accounts: NewAccountArguments,
}

/// The options that apply to all enrolment rules of an issuer or a VO.
#[derive(Debug, Args)]
pub(super) struct NewAccountArguments {
    /// A group of this site whose managers may approve requests, besides operators.
    #[arg(long, value_name = "GROUP")]
    approvers: Option<String>,
    /// Time after which new accounts expire, such as 730d. By default they never do.
    #[arg(long, value_name = "DURATION", value_parser = parse_lifetime)]
    lifetime: Option<u64>,
    /// Replicate new personal buckets to all linked sites.
    #[arg(long)]
    replicate: bool,
}

impl NewAccountArguments {
    /// One rule for each of the groups, followed by one for everybody if `all` is set.
    pub(super) fn rules(&self, groups: Vec<String>, all: bool, needs_approval: bool) -> Vec<EnrolmentRule> {
        let rule = |group| EnrolmentRule {
            group,
            needs_approval,
            approvers: self.approvers.clone().filter(|_| needs_approval),
            lifetime_s: self.lifetime,
            replicate: self.replicate,
        };
        groups.into_iter().map(Some).chain(all.then_some(None)).map(rule).collect()
    }
}

impl SetArguments {
    fn into_request(self) -> anyhow::Result<SetIssuer> {
        let client_secret = self.client_secret_file.as_deref().map(read_client_secret).transpose()?;
        let mut rules = self.accounts.rules(self.admit, self.admit_all, false);
        rules.extend(self.accounts.rules(self.approve, self.approve_all, true));
        let Self { name, url, former_urls, client_id, audiences, scopes, groups_claim, .. } = self;
        Ok(SetIssuer {
            issuer: Issuer {
                name,
                url,
                former_urls,
                client_id,
                audiences,
                scopes,
                groups_claim,
                rules,
                trust_email: self.trust_email,
                client_secret_post: self.client_secret_post,
            },
            client_secret,
        })
    }
}

pub(super) fn read_client_secret(path: &Path) -> anyhow::Result<String> {
    let text = text_file::read(path).with_context(|| format!("read {}", path.display()))?;
    ensure!(
        text.trim().lines().count() == 1,
        "{} must contain the client secret on one line",
        path.display()
    );
    Ok(text.trim().to_owned())
}

impl IssuerCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::List => out.print(&client.call(&ListIssuers {}).await?, issuers_text),
            Self::Set(arguments) => {
                let request = arguments.into_request()?;
                test_issuer(client, &request.issuer.url).await?;
                out.print(&client.call(&request).await?, issuers_text)
            }
            Self::Remove { name, yes } => {
                if !yes {
                    confirm(
                        &format!("Nobody will be able to sign in through {name} at this site."),
                        &format!("remove {name}"),
                    )?;
                }
                out.print(&client.call(&RemoveIssuer { name }).await?, |removed| {
                    format!("Issuer {} is removed.\n", removed.deleted)
                })
            }
        }
    }
}

fn issuers_text(all: &Issuers) -> String {
    let redirect = match &all.redirect_uri {
        Some(uri) => format!("The redirect URI to register with each issuer is {uri}\n"),
        None => "This node has no console (console.listen), so only web identity tokens work with it.\n"
            .to_owned(),
    };
    all.issuers.iter().map(|issuer| issuer_text(issuer) + "\n").chain([redirect]).collect()
}

fn issuer_text(issuer: &Issuer) -> String {
    let mut lines = vec![
        ("issuer", issuer.name.clone()),
        ("URL", issuer.url.clone()),
        ("client ID", issuer.client_id.clone()),
        ("scopes", issuer.scopes.join(" ")),
        ("groups claim", issuer.groups_claim.clone().unwrap_or_default()),
    ];
    lines.extend(issuer.trust_email.then(|| ("mail addresses", "trusted".to_owned())));
    lines.extend(issuer.client_secret_post.then(|| ("client secret", "sent in the body".to_owned())));
    lines.extend(issuer.former_urls.iter().map(|url| ("former URL", url.clone())));
    lines.extend(issuer.audiences.iter().map(|audience| ("audience", audience.clone())));
    lines.extend(issuer.rules.iter().map(|rule| ("rule", rule_text(rule))));
    lines.extend(issuer.rules.is_empty().then(|| ("rule", "none, so nobody can enrol".to_owned())));
    labelled(lines)
}

pub(super) fn rule_text(rule: &EnrolmentRule) -> String {
    let who = rule.group.as_ref().map_or("everybody".to_owned(), |group| format!("members of {group}"));
    let how = match (rule.needs_approval, &rule.approvers) {
        (false, _) => "admitted at once".to_owned(),
        (true, None) => "approved by an operator".to_owned(),
        (true, Some(group)) => format!("approved by an operator or a manager of {group}"),
    };
    let lifetime = rule.lifetime_s.map(|seconds| format!(", for {}", time_span(seconds))).unwrap_or_default();
    format!("{who}: {how}{lifetime}{}", if rule.replicate { ", with a replicated bucket" } else { "" })
}
