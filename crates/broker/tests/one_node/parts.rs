//! What would hold up others takes several entries, and is answered as one.

use std::collections::BTreeSet;

use futures::future::try_join_all;
use ticketrail_broker::Valid;
use ticketrail_core::command::SettleRange;
use ticketrail_core::{ExchangeSettings, Offset, QueueChanges, SettleStatus, State, limits};

use crate::letters::bind;
use crate::{Node, names, soon};

impl Node {
    /// Starts a node with thousands of messages of `q` in flight. Also returns the range that would acknowledge the first.
    async fn with_leases(thousands: usize) -> (Self, SettleRange) {
        let node = Self::start().await;
        node.change(QueueChanges {
            lease_ms: Some(limits::LEASE_MS_MAX),
            ..QueueChanges::default()
        })
        .await;
        let mut held = Vec::new();
        for _ in 0..thousands {
            node.publish(1_000).await;
            held.extend(node.hold(1_000).await);
        }
        (node, held.remove(0))
    }

    pub(crate) fn entries(&self) -> u64 {
        self.broker.node.replica().with_state(State::applied_index)
    }
}

#[tokio::test]
async fn a_large_settlement_takes_several_entries_and_names_its_own_ranges() {
    let (node, first) = Node::with_leases(11).await;
    let ranges = [1, 11_003, 2].map(|count| SettleRange { count, ..first });
    let before = node.entries();
    let settled = node.settle(ranges.into()).await.unwrap();
    assert!(node.entries() >= before + 3);
    let told: Vec<_> = settled
        .exceptions
        .iter()
        .map(|e| (e.range, e.first_offset, e.count, e.status))
        .collect();
    let (again, none) = (SettleStatus::AlreadySettled, SettleStatus::NotFound);
    assert_eq!(
        told,
        [
            (1, Offset(0), 1, again),
            (1, Offset(11_000), 3, none),
            (2, Offset(0), 2, again)
        ]
    );
}

#[tokio::test]
async fn dear_commands_that_come_together_get_an_entry_each() {
    let (node, _) = Node::with_leases(3).await;
    let purges =
        try_join_all((0..8).map(|_| node.broker.purge_queue(names::name("", "q"), true, soon())))
            .await
            .unwrap();
    let entries: BTreeSet<u64> = purges
        .iter()
        .map(|purge| purge.position.unwrap().index)
        .collect();
    assert_eq!(entries.len(), 8);
}

#[tokio::test]
async fn what_is_deleted_in_parts_is_counted_as_a_whole() {
    let (node, _) = Node::with_leases(6).await;
    let broker = &node.broker;
    for exchange in ["one", "other"] {
        broker
            .create_exchange(
                names::name("", exchange),
                broker.valid(ExchangeSettings::default()),
                Valid::no_labels(),
                soon(),
            )
            .await
            .unwrap();
        let mut bound = (0..5_001).map(|n| {
            broker.create_binding(
                names::namespace(""),
                broker.valid(bind(exchange, &n.to_string(), "q")),
                Valid::no_labels(),
                soon(),
            )
        });
        // In steps, so that no call's deadline has to cover all the others.
        while bound.len() > 0 {
            try_join_all(bound.by_ref().take(500)).await.unwrap();
        }
    }
    let before = node.entries();
    assert_eq!(
        broker
            .delete_exchange(names::name("", "one"), true, soon())
            .await
            .unwrap()
            .value,
        5_001
    );
    let gone = broker
        .delete_queue(names::queue("", "q"), false, soon())
        .await
        .unwrap()
        .value;
    assert_eq!((gone.messages, gone.bindings), (6_000, 5_001));
    assert!(node.entries() >= before + 5);
}
