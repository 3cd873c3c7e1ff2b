//! The file that says which node of which site a directory belongs to.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use mucura_metadata::{NodeRecord, Software};
use mucura_types::{NodeId, PublicKeyHash, SiteId, StoreId};
use serde::{Deserialize, Serialize};

/// Which node of which site this is, and the nodes that it knew when it was made or last ran: enough to reach
/// the others before it can read the metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    pub site: SiteId,
    pub site_name: String,
    pub node: NodeId,
    pub store: StoreId,
    /// All nodes of the site, this one included.
    pub nodes: BTreeMap<NodeId, KnownNode>,
    /// The nodes that were removed from the site. They are refused, also before the metadata can be read.
    pub removed: BTreeSet<NodeId>,
    /// This node's drives as the metadata lists them, including those that were added while the node ran.
    pub drives: Vec<PathBuf>,
}

/// The name, the addresses and the key by which other nodes know a node.
pub type KnownNode = NodeRecord;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct MembershipFile {
    site: u16,
    site_name: String,
    node: u64,
    store: String,
    #[serde(default)]
    drives: Vec<PathBuf>,
    #[serde(default)]
    removed: BTreeSet<u64>,
    nodes: Vec<NodeFile>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeFile {
    node: u64,
    name: String,
    mesh: String,
    s3: String,
    admin: String,
    #[serde(default)]
    sites: String,
    store: Option<String>,
    key: Option<String>,
}

impl Membership {
    /// Returns the name and addresses by which other nodes know this one.
    pub fn own(&self) -> Option<&KnownNode> {
        self.nodes.get(&self.node)
    }

    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let file: MembershipFile = toml::from_str(text).map_err(|e| e.to_string())?;
        let store = |text: &str| text.parse::<StoreId>().map_err(|e| e.to_string());
        let key = |text: &str| text.parse::<PublicKeyHash>().map_err(|e| e.to_string());
        let mut nodes = BTreeMap::new();
        for node in file.nodes {
            let known = KnownNode {
                name: node.name,
                mesh: node.mesh,
                s3: node.s3,
                admin: node.admin,
                sites: node.sites,
                store: node.store.as_deref().map(store).transpose()?,
                key: node.key.as_deref().map(key).transpose()?,
                software: Software::default(),
            };
            nodes.insert(NodeId(node.node), known);
        }
        Ok(Self {
            site: SiteId(file.site),
            site_name: file.site_name,
            node: NodeId(file.node),
            store: store(&file.store)?,
            nodes,
            removed: file.removed.into_iter().map(NodeId).collect(),
            drives: file.drives,
        })
    }

    pub(super) fn to_toml(&self) -> String {
        let node_file = |(id, known): (&NodeId, &KnownNode)| NodeFile {
            node: id.0,
            name: known.name.clone(),
            mesh: known.mesh.clone(),
            s3: known.s3.clone(),
            admin: known.admin.clone(),
            sites: known.sites.clone(),
            store: known.store.map(|store| store.to_string()),
            key: known.key.map(|key| key.to_string()),
        };
        let file = MembershipFile {
            site: self.site.0,
            site_name: self.site_name.clone(),
            node: self.node.0,
            store: self.store.to_string(),
            drives: self.drives.clone(),
            removed: self.removed.iter().map(|node| node.0).collect(),
            nodes: self.nodes.iter().map(node_file).collect(),
        };
        // Plain values like these can always be written as TOML.
        let body = toml::to_string(&file).unwrap_or_default();
        format!("# The identity of this node. Written by mucura; do not edit.\n{body}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_membership_reads_back_as_it_was_written() {
        let known = |name: &str, store| KnownNode {
            name: name.to_owned(),
            mesh: "10.0.0.1:7400".to_owned(),
            s3: "http://10.0.0.1:9000".to_owned(),
            admin: "http://10.0.0.1:9400".to_owned(),
            sites: "10.0.0.1:7500".to_owned(),
            store,
            key: store.map(|_| PublicKeyHash([8; 32])),
            software: Software::default(),
        };
        let membership = Membership {
            site: SiteId(1),
            site_name: "lyon".to_owned(),
            node: NodeId(2),
            store: StoreId([7; 16]),
            nodes: BTreeMap::from([
                (NodeId(1), known("a \"b\"", None)),
                (NodeId(2), known("b", Some(StoreId([7; 16])))),
            ]),
            removed: BTreeSet::from([NodeId(3)]),
            drives: vec![PathBuf::from("/mnt/a")],
        };
        assert_eq!(Membership::parse(&membership.to_toml()).unwrap(), membership);
        assert!(Membership::parse("site = 1").is_err());
    }
}
