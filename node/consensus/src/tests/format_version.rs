//! A command enters the log only once the site has enabled its format version.

use mucura_metadata::{Command, Envelope, LEVEL, PauseWork, ReportNode, node, paused_works};
use mucura_types::{NodeId, SessionId};

use super::cluster::{Cluster, FOUNDERS, LONG};
use crate::ConsensusError;

/// The format version of the next release.
pub(crate) const FUTURE: u32 = LEVEL + 1;

/// Stands for a command of the next release: in tests, proposing it needs the format version [`FUTURE`].
pub(crate) fn future_command() -> Command {
    PauseWork { work: "future".into(), paused: true }.into()
}

/// Reports that a node runs the next release.
async fn upgrade(cluster: &Cluster, id: u64) {
    let (id, leader) = (NodeId(id), cluster.node(cluster.leader().await));
    leader.linearize(LONG).await.unwrap();
    let mut node = leader.read(move |view, _| node(view, id).unwrap().unwrap()).await.unwrap();
    node.software.level = FUTURE;
    leader.propose_one(ReportNode { id, node }, LONG).await.unwrap().1.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_command_is_refused_until_all_nodes_understand_its_format_version() {
    let mut cluster = Cluster::simulated(3, 1);
    cluster.begin().await;
    for id in 1..FOUNDERS {
        upgrade(&cluster, id).await;
    }
    let before = cluster.node(1).linearize(LONG).await.unwrap();
    for through in 1..=3 {
        let commands =
            vec![cluster.create_bucket(SessionId(0), 0, "b"), Envelope::repeatable(future_command())];
        let error = cluster.node(through).propose(commands, LONG).await.unwrap_err();
        assert_eq!(
            error,
            ConsensusError::FormatNotEnabled { command: "PauseWork", needed: FUTURE, enabled: 1 }
        );
    }
    assert_eq!(cluster.node(1).linearize(LONG).await.unwrap(), before, "the log has grown");

    // The follower may not have applied the last report yet when it proposes.
    let follower = cluster.node(cluster.follower().await);
    upgrade(&cluster, FOUNDERS).await;
    follower.propose_one(future_command(), LONG).await.unwrap().1.unwrap();
    follower.linearize(LONG).await.unwrap();
    assert!(follower.read(|view, _| paused_works(view).unwrap().contains("future")).await.unwrap());
}
