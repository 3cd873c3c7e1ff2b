//! Links two sites: one invites, the other accepts. Each then trusts the certificate authority of the other.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use mucura_mesh::{BoxFuture, CallError, JoinHandler, Refusal, identity};
use mucura_metadata::{Command, InviteSite, LinkPeer, PeerRecord, TypedCommand, lost_sites};
use mucura_types::{SiteId, Timestamp};
use tokio::time::Instant;

use crate::error::SitesError;
use crate::invitation::Invitation;
use crate::protocol::{AboutSite, AskLink, Linked, decode, encode};
use crate::sites::{PROPOSE, Sites};

/// How long one node of the other site may take to answer.
const ANSWER: Duration = Duration::from_secs(10);

/// A site that an operator is about to link, or has linked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherSite {
    pub site: SiteId,
    pub name: String,
    /// The SHA-256 of the certificate of its authority, in hexadecimal digits.
    pub fingerprint: String,
    pub nodes: usize,
}

/// An invitation that this site has made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewInvitation {
    pub text: String,
    /// The Unix time in milliseconds at which it expires.
    pub until_ms: u64,
    /// What the invited site shows as [`OtherSite::fingerprint`].
    pub fingerprint: String,
}

impl OtherSite {
    fn of(about: &AboutSite) -> Result<Self, SitesError> {
        let authority = about.record.ca_certificates.first().ok_or(SitesError::Malformed)?;
        let fingerprint = identity::fingerprint(authority)?;
        Ok(Self {
            site: about.site,
            name: about.record.name.clone(),
            fingerprint: fingerprint.iter().map(|byte| format!("{byte:02x}")).collect(),
            nodes: about.record.nodes.len(),
        })
    }
}

impl Sites {
    /// Makes a text by which one other site can link itself to this one, within `life`.
    ///
    /// # Errors
    /// `NoAddress`, `Store`.
    pub fn invite(&self, life: Duration) -> BoxFuture<'_, Result<NewInvitation, SitesError>> {
        Box::pin(async move {
            let about = self.about().await?;
            let fingerprint = OtherSite::of(&about)?.fingerprint;
            let PeerRecord { ca_certificates, nodes, .. } = about.record;
            if nodes.is_empty() {
                return Err(SitesError::NoAddress);
            }
            let authority = ca_certificates.first().ok_or(SitesError::Malformed)?;
            let mut secret = [0; 16];
            let entropy = &self.inner().runtime.entropy;
            entropy.fill(&mut secret).map_err(|_| {
                SitesError::Invitation("the operating system's random number generator failed")
            })?;
            let life_ms = u64::try_from(life.as_millis()).unwrap_or(u64::MAX);
            let until = self.inner().consensus.clock().now_ms().saturating_add(life_ms);
            let command = InviteSite { invitation: Invitation::hash(&secret), until: Timestamp(until) };
            self.propose(command).await?;
            let invitation = Invitation {
                secret,
                ca_fingerprint: identity::fingerprint(authority)?,
                contacts: nodes.into_iter().map(|(_, address)| address).collect(),
            };
            Ok(NewInvitation { text: invitation.to_string(), until_ms: until, fingerprint })
        })
    }

    /// Asks who has made an invitation. If `links`, then also links the two sites.
    ///
    /// # Errors
    /// `Invitation`, `Unreachable`, `NoAddress`, `Store`.
    pub fn accept<'a>(
        &'a self,
        invitation: &'a str,
        links: bool,
    ) -> BoxFuture<'a, Result<OtherSite, SitesError>> {
        Box::pin(async move {
            let Invitation { secret, ca_fingerprint, contacts } = invitation.parse()?;
            let own = self.about().await?;
            if links && own.record.nodes.is_empty() {
                return Err(SitesError::NoAddress);
            }
            let manages = self.read(lost_sites).await?.into_keys().collect();
            let request = encode(&AskLink { secret, from: links.then_some(own), manages });
            let mut last =
                CallError::Unreachable { reason: "the invitation contains no node address".to_owned() };
            for contact in contacts {
                let Some(address) = self.mesh().resolve(&contact).await else {
                    last = CallError::Unreachable { reason: format!("{contact} does not resolve") };
                    continue;
                };
                for address in self.mesh().with_alternatives(address) {
                    match self
                        .mesh()
                        .ask(address, ca_fingerprint, request.clone(), Instant::now() + ANSWER)
                        .await
                    {
                        Ok(answer) => return self.take_link(decode(&answer)?, links).await,
                        // The site has refused; its other nodes would say the same.
                        Err(error @ CallError::Refused(_)) => return Err(SitesError::Unreachable(error)),
                        Err(error) => last = error,
                    }
                }
            }
            Err(SitesError::Unreachable(last))
        })
    }

    async fn take_link(&self, linked: Linked, links: bool) -> Result<OtherSite, SitesError> {
        let Linked { about, managed_you: managed_this } = linked;
        let other = OtherSite::of(&about)?;
        if links {
            let AboutSite { site, record: peer } = about;
            self.propose(LinkPeer { site, peer, invitation: None, managed_this }).await?;
            tracing::info!(site = %other.site, name = other.name, "linked with another site");
        }
        Ok(other)
    }

    pub(crate) fn propose(
        &self,
        command: impl TypedCommand<Reply = ()>,
    ) -> BoxFuture<'_, Result<(), SitesError>> {
        self.propose_any(command.into())
    }

    fn propose_any(&self, command: Command) -> BoxFuture<'_, Result<(), SitesError>> {
        Box::pin(async move {
            self.inner().store.about_sites(command, Instant::now() + PROPOSE).await?;
            Ok(())
        })
    }

    async fn answer_link(&self, request: &[u8]) -> Result<Bytes, SitesError> {
        let AskLink { secret, from, manages } = decode(request)?;
        let invitation = Invitation::hash(&secret);
        let mut managed_you = false;
        match from {
            Some(AboutSite { site, record }) => {
                let name = record.name.clone();
                managed_you = self.read(move |view| Ok(lost_sites(view)?.contains_key(&site))).await?;
                let (invitation, managed_this) = (Some(invitation), manages.contains(&self.inner().site));
                let peer = LinkPeer { site, peer: record, invitation, managed_this };
                self.propose(peer).await?;
                tracing::info!(%site, name, "another site has accepted an invitation");
            }
            None if !self.read(move |view| mucura_metadata::is_invited(view, invitation)).await? => {
                return Err(SitesError::Invitation("it has expired or was already used"));
            }
            None => {}
        }
        Ok(encode(&Linked { about: self.about().await?, managed_you }))
    }
}

/// Answers sites that were invited and are not linked yet.
pub(crate) struct LinkHandler(pub(crate) Sites);

impl JoinHandler for LinkHandler {
    fn join(&self, from: SocketAddr, request: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(async move {
            self.0.answer_link(&request).await.map_err(|error| {
                tracing::warn!(%from, %error, "another site was not linked");
                Refusal::Failed(error.to_string())
            })
        })
    }
}
