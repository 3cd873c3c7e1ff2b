//! Tests of the judgement over clocks, and of nodes whose clocks are wrong.

use std::time::Duration;

use mucura_metadata::{ClockAgreement, bucket};
use mucura_types::{NodeId, Timestamp};
use tokio::time::sleep;

use super::judgement::{Judgement, Offset, judge};
use crate::ConsensusError;
use crate::shared::Phase;
use crate::tests::cluster::{Cluster, LONG, Machine, until};

const DAY_MS: i64 = 86_400_000;
const START_MS: u64 = 1_800_000_000_000;

/// The judgement of a node, whose own clock is the first, over clocks in seconds.
fn of(clocks: &[i64], silent: &[i64], voters: usize) -> Judgement {
    let own = clocks[0];
    let offset = |answers| move |clock: &i64| Offset { ahead_ms: (clock - own) * 1000, answers };
    let offsets: Vec<_> = clocks.iter().map(offset(true)).chain(silent.iter().map(offset(false))).collect();
    judge(&offsets, voters).unwrap()
}

#[test]
fn the_middle_clock_is_right() {
    let year = 31_536_000;
    for (clocks, silent, is_right) in [
        (&[0, 0, year][..], &[][..], true),
        (&[year, 0, 0], &[], false),
        (&[-year, 0, 0, 0], &[], false),
        (&[9, 0, 0], &[], true),
        (&[10, 0, 0], &[], false),
        // All drift apart: the middle one leads.
        (&[0, 20, 40], &[], false),
        (&[20, 0, 40], &[], true),
        // The middle one is down: the others may lead, as they are equally good.
        (&[0, 40], &[20], true),
        (&[40, 0], &[20], true),
        // One is down that was right: only the other one that is right may lead.
        (&[0, year], &[0], true),
        (&[year, 0], &[0], false),
        // Nobody can say which of the two is right, or which pair.
        (&[0, year], &[], true),
        (&[year, 0], &[], true),
        (&[year, 0, 0, year], &[], true),
    ] {
        let voters = clocks.len() + silent.len();
        assert_eq!(of(clocks, silent, voters).is_right(0), is_right, "{clocks:?}, silent {silent:?}");
    }
    let one_of_three = [Offset { ahead_ms: 0, answers: true }];
    assert_eq!(judge(&one_of_three, 3), None, "no majority was compared");
    assert!(judge(&one_of_three, 1).is_some());
}

#[test]
fn what_ends_by_time_goes_by_the_earlier_of_two_clocks() {
    let own_ms = 1_000_000_000;
    let reading = |clocks: &[i64]| of(clocks, &[], clocks.len()).reading(own_ms).unwrap();
    let ahead = reading(&[500, 0]);
    assert_eq!(ahead.settled, Timestamp(999_500_000));
    assert_eq!((ahead.wall, ahead.agreement), (Timestamp(1_000_000_000), ClockAgreement::Disputed));
    let behind = reading(&[0, 500]);
    assert_eq!(behind.settled, Timestamp(1_000_000_000));
    assert_eq!(behind.wall, Timestamp(1_000_500_000), "objects are dated alike, whoever leads");
    assert_eq!(reading(&[5, 0]).agreement, ClockAgreement::Few);
    assert_eq!(reading(&[5, 0, 0]).agreement, ClockAgreement::Majority);
    // Two clocks of five are wrong, and two were not compared yet: the middle one of three proves nothing.
    let year_ms = 31_536_000_000;
    let three_of_five = [0, 0, -year_ms].map(|ahead_ms| Offset { ahead_ms, answers: true });
    let reading_of_three = judge(&three_of_five, 5).unwrap().reading(own_ms + year_ms).unwrap();
    assert_eq!(reading_of_three.agreement, ClockAgreement::Disputed);
    assert_eq!(reading_of_three.settled, Timestamp(1_000_000_000));
    // Nor does the middle one of three that all differ.
    assert_eq!(reading(&[0, -year_ms / 1_000, 3 * year_ms / 1_000]).agreement, ClockAgreement::Disputed);
    // A clock that leads only because the middle one is silent does not take the time further ahead.
    assert_eq!(of(&[40, 0], &[20], 3).reading(own_ms).unwrap().wall, Timestamp(999_990_000));
}

/// Sets the clock of a node ahead, or back.
fn set_clock(cluster: &Cluster, node: u64, by_ms: i64) {
    let Machine::Simulated(machine) = &cluster.nodes[&node].machine else { panic!("a real clock") };
    machine.clock.set_ms(START_MS.saturating_add_signed(by_ms));
}

/// Whether the bucket was made at the right time.
async fn is_dated_well(cluster: &Cluster, node: u64, name: &'static str) -> bool {
    cluster.node(node).linearize(LONG).await.unwrap();
    let made = cluster.node(node).read(|view, _| bucket(view, name).unwrap().unwrap().created).await.unwrap();
    made.0.abs_diff(START_MS) < 60_000
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_clock_becomes_wrong_stamps_nothing_and_gives_the_lead_away() {
    for by_ms in [200 * DAY_MS, -4000 * DAY_MS] {
        let mut cluster = Cluster::simulated(3, 21);
        cluster.begin().await;
        let wrong = cluster.leader().await;
        set_clock(&cluster, wrong, by_ms);
        cluster.put(wrong, "a").await.1.unwrap();
        let leader = cluster.leader().await;
        assert_ne!(leader, wrong);
        assert!(is_dated_well(&cluster, leader, "a").await);
        let to = NodeId(wrong);
        until(|| (!cluster.node(leader).shared.parts.clocks.is_right(to)).then_some(())).await;
        let asked = cluster.node(leader).transfer_leader(Some(to), LONG).await;
        assert_eq!(asked, Err(ConsensusError::WrongClock { to }));
        assert!(!cluster.node(wrong).clock_status().is_right);
        set_clock(&cluster, wrong, 0);
        until(|| cluster.node(leader).shared.parts.clocks.is_right(to).then_some(())).await;
        cluster.node(leader).transfer_leader(Some(to), LONG).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn the_lead_is_not_handed_to_a_node_that_has_just_become_unfit() {
    let mut cluster = Cluster::simulated(3, 24);
    cluster.begin().await;
    let (leader, to) = (cluster.leader().await, NodeId(cluster.follower().await));
    let seems_fit = |cluster: &Cluster| cluster.node(leader).shared.parts.clocks.can_lead(to).then_some(());

    until(|| seems_fit(&cluster)).await;
    set_clock(&cluster, to.0, 200 * DAY_MS);
    assert_eq!(
        cluster.node(leader).transfer_leader(Some(to), LONG).await,
        Err(ConsensusError::WrongClock { to })
    );

    set_clock(&cluster, to.0, 0);
    until(|| seems_fit(&cluster)).await;
    let phase = &cluster.node(to.0).shared.phase;
    let running = phase.send_replace(Phase::Stopped);
    assert_eq!(
        cluster.node(leader).transfer_leader(Some(to), LONG).await,
        Err(ConsensusError::Silent { to })
    );
    phase.send_replace(running);

    cluster.kill(to.0).await;
    assert_eq!(
        cluster.node(leader).transfer_leader(Some(to), LONG).await,
        Err(ConsensusError::Silent { to })
    );
    assert_eq!(cluster.leader().await, leader);
    cluster.node(leader).transfer_leader(None, LONG).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_node_that_starts_with_a_wrong_clock_does_not_lead() {
    let mut cluster = Cluster::simulated(3, 22);
    cluster.begin().await;
    for node in 1..=3 {
        cluster.shut_down(node).await;
    }
    set_clock(&cluster, 2, 500 * DAY_MS);
    for node in [2, 1, 3] {
        cluster.start(node).await;
    }
    for _ in 0..50 {
        cluster.put(2, "a").await.1.ok();
        assert_ne!(cluster.leader().await, 2);
        sleep(Duration::from_millis(300)).await;
    }
    assert!(is_dated_well(&cluster, 1, "a").await);
}

#[tokio::test(start_paused = true)]
async fn the_only_node_with_the_newest_entries_hands_them_over_though_its_clock_is_wrong() {
    let mut cluster = Cluster::simulated(3, 23);
    cluster.begin().await;
    let behind = cluster.follower().await;
    cluster.network.isolate(&[behind]);
    let others: Vec<u64> = (1..=3).filter(|node| *node != behind).collect();
    cluster.put(others[0], "a").await.1.unwrap();
    set_clock(&cluster, others[0], 300 * DAY_MS);
    sleep(Duration::from_secs(2)).await;
    cluster.kill(others[1]).await;
    cluster.network.heal();
    cluster.put(behind, "b").await.1.unwrap();
    assert_eq!(cluster.leader().await, behind);
    assert!(cluster.sees(behind, "a").await);
    assert!(is_dated_well(&cluster, behind, "b").await);
}

#[tokio::test(start_paused = true)]
async fn two_nodes_whose_clocks_disagree_go_on_to_serve() {
    let mut cluster = Cluster::simulated(2, 24);
    cluster.begin().await;
    set_clock(&cluster, 2, 100 * DAY_MS);
    sleep(Duration::from_secs(5)).await;
    for through in 1..=2 {
        cluster.put(through, &format!("b{through}")).await.1.unwrap();
        assert!(cluster.node(through).clock_status().is_right);
    }
    let settled = cluster.node(2).clock_reading().unwrap().settled;
    assert!(settled.0 < START_MS + 60_000, "nothing ends by the clock that is ahead");
    let is_near =
        |now_ms: u64, right_ms: u64| if now_ms.abs_diff(right_ms) < 60_000 { Ok(()) } else { Err(now_ms) };
    for node in 1..=2 {
        let clock = cluster.node(node).clock();
        for by_ms in [0, 100 * DAY_MS] {
            let signed_ms = START_MS.saturating_add_signed(by_ms);
            clock.check(|now_ms| is_near(now_ms, signed_ms)).unwrap();
        }
        clock.check(|now_ms| is_near(now_ms, START_MS + 50 * 86_400_000)).unwrap_err();
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_voter_does_not_get_the_lead() {
    let mut cluster = Cluster::simulated(3, 25);
    cluster.begin().await;
    let (leader, silent) = (cluster.leader().await, cluster.follower().await);
    let clocks = cluster.node(leader).shared.parts.clocks.clone();
    until(|| clocks.can_lead(NodeId(silent)).then_some(())).await;
    cluster.network.isolate(&[silent]);
    sleep(Duration::from_secs(7)).await;
    assert!(clocks.is_right(NodeId(silent)) && !clocks.can_lead(NodeId(silent)));
}

#[tokio::test(start_paused = true)]
async fn a_new_voter_is_asked_for_its_time_at_once() {
    let mut cluster = Cluster::simulated(3, 26);
    cluster.begin().await;
    let clocks = cluster.node(1).shared.parts.clocks.clone();
    let knows_all = || clocks.status().others_ahead_ms.len() == 2;
    until(|| knows_all().then_some(())).await;
    for _ in 0..5 {
        // The node looks up who votes ten times a second.
        clocks.set_voters([NodeId(1), NodeId(2)].into());
        assert!(!knows_all());
        sleep(Duration::from_millis(300)).await;
        assert!(knows_all());
    }
}
