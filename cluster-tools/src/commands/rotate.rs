//! `mucuractl rotate`: replaces the keys that all nodes share, after a machine was stolen or a key became known.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::rotate::{
    AuthorityRotated, RootKeyRotated, RotateAuthority, RotateRootKey, RotateSiteKey, SiteKeyRotated,
};

use crate::commands::site::numbers;
use crate::output::Output;

pub(super) const EXAMPLES: &str = "Examples, after a machine was stolen:
  mucuractl node remove 5 --alive
  mucuractl rotate root-key
  mucuractl rotate site-key
  mucuractl rotate ca
All steps are in docs/runbooks/stolen-machine.md.";

const COPY: &str = "Copy the file site.key from one node to the safe place where you keep the old file.";

#[derive(Debug, Subcommand)]
pub(crate) enum RotateCommand {
    /// Replaces the root key, which signs the requests of mucuractl, and prints the new key. The old key
    /// becomes invalid.
    RootKey,
    /// Replaces the site key, with which nodes encrypt secrets and small objects. All nodes must be running.
    SiteKey,
    /// Replaces the CA that issues the certificates of the nodes. The node at --admin gets the CA's private
    /// key.
    #[command(visible_alias = "ca")]
    Authority,
}

impl RotateCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::RootKey => out.print(&client.call(&RotateRootKey {}).await?, root_key_text),
            Self::SiteKey => out.print(&client.call(&RotateSiteKey {}).await?, site_key_text),
            Self::Authority => out.print(&client.call(&RotateAuthority {}).await?, authority_text),
        }
    }
}

fn root_key_text(key: &RootKeyRotated) -> String {
    format!(
        "The root user has a new key. Replace the old key wherever you keep it, such as in \
         ~/.config/mucura/profile.toml:\naccess_key = \"{}\"\nsecret_key = \"{}\"\n",
        key.access_key, key.secret_key
    )
}

fn site_key_text(key: &SiteKeyRotated) -> String {
    match numbers(&key.waits_for) {
        _ if key.is_used => format!("All nodes have the new site key, and use it. {COPY}\n"),
        None => format!("All nodes have the new site key, and will use it within seconds. {COPY}\n"),
        Some(nodes) => format!(
            "The new site key will be used as soon as all nodes have it. Missing: node {nodes}. Start or \
             remove these nodes.\n"
        ),
    }
}

fn authority_text(authority: &AuthorityRotated) -> String {
    format!(
        "The nodes will get new certificates within seconds. The private key of the new CA is on node {} \
         only:\n  {}\nCopy the file to the safe place where you keep the old file.\n",
        authority.node,
        authority.file.display()
    )
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn an_operator_reads_what_is_left_to_do() {
        let mut key = RotateSiteKey::example().1;
        assert!(site_key_text(&key).contains("Missing: node 3."));
        key.waits_for.clear();
        assert!(site_key_text(&key).contains("within seconds"));
        assert!(
            authority_text(&RotateAuthority::example().1)
                .contains("on node 1 only:\n  /srv/mucura/recovery.pem")
        );
        assert!(root_key_text(&RotateRootKey::example().1).contains("access_key = \"MUC7Q2M4XKZB3VNT6RWA\""));
    }
}
