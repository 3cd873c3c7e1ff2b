//! Joining: how a machine that holds a token becomes a node of a site.
//!
//! The exchange runs over TLS, which the joiner checks against the fingerprint in its token. The node that
//! made the token checks it, and has the machine wait until the operator has admitted it. Then it has the site give the
//! machine a number, signs the machine's key, and hands over what all nodes share.

mod applicants;
mod attempt;
mod doorkeeper;
mod joiner;
mod tokens;

use mucura_types::NodeId;
use serde::{Deserialize, Serialize};

pub use applicants::{AdmitError, Applicant};
pub(crate) use doorkeeper::Doorkeeper;
pub use joiner::{Joined, join, machine_fingerprint};

use crate::error::MemberError;
use crate::node_dir::{KnownNode, SiteKeys};

#[derive(Debug, Serialize, Deserialize)]
struct JoinRequest {
    token: String,
    /// A request to certify the joiner's own key, PEM.
    csr_pem: String,
    node: KnownNode,
}

#[derive(Debug, Serialize, Deserialize)]
enum JoinAnswer {
    /// The operator has not admitted the machine yet: it is to ask again.
    Wait,
    LetIn(Box<Welcome>),
}

/// All that a machine gets which is let in.
#[derive(Debug, Serialize, Deserialize)]
struct Welcome {
    node: NodeId,
    site_name: String,
    ca_cert_pem: String,
    cert_pem: String,
    site_keys: SiteKeys,
    root_access_key: String,
    root_secret_key: String,
    region: String,
    nodes: Vec<(NodeId, KnownNode)>,
    removed: Vec<NodeId>,
}

/// The version of the exchange: the first byte of each message.
const VERSION: u8 = 1;

fn encode(message: &impl Serialize) -> Result<Vec<u8>, MemberError> {
    let mut bytes = vec![VERSION];
    serde_json::to_writer(&mut bytes, message).map_err(|e| MemberError::JoinMessage(e.to_string()))?;
    Ok(bytes)
}

fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, MemberError> {
    match bytes.split_first() {
        Some((&VERSION, body)) => {
            serde_json::from_slice(body).map_err(|e| MemberError::JoinMessage(e.to_string()))
        }
        _ => Err(MemberError::JoinMessage("the other side uses another protocol version".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authority::{Certified, CertifyRequest};

    #[test]
    fn the_messages_of_version_1_are_understood() {
        mucura_recorded::replay!("member", Json: JoinRequest, JoinAnswer, CertifyRequest, Certified);
    }
}
