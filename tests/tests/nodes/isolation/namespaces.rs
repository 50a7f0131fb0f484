//! Queues, exchanges and whole topologies of the same names in two namespaces, and a namespace that is made again.

use ticketrail_proto::v1::{self, ExchangeType, SettleKind, SettleOutcome};

use super::{NOTHING, Side, through};
use crate::routing::binding;
use crate::streams::{Consume, open};
use crate::support::{Cluster, bodies, item};

fn mask(path: &str) -> Option<prost_types::FieldMask> {
    let paths = vec![path.to_owned()];
    Some(prost_types::FieldMask { paths })
}

impl Side<'_> {
    /// Makes this all that the namespace has: how many changes that takes.
    async fn apply(self, topology: &v1::Topology) -> usize {
        let apply = async |validate_only| {
            call!(
                self,
                topology.apply_topology,
                ApplyTopologyRequest {
                    topology: Some(topology.clone()),
                    delete_others: true,
                    validate_only
                }
            )
        };
        let planned = apply(true).await;
        assert_eq!(apply(false).await, planned);
        planned.changes.len()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_done_to_a_queue_leaves_its_namesake_alone() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    one.publish("orders", &["a"]).await;
    two.publish("orders", &["b", "c"]).await;
    let orders = || "orders".to_owned();
    call!(
        two,
        admin.pause_queue,
        PauseQueueRequest { queue: orders() }
    );
    let settings = Some(v1::QueueSettings {
        max_messages: Some(2),
        ..Default::default()
    });
    call!(
        two,
        topology.update_queue,
        UpdateQueueRequest {
            name: orders(),
            settings,
            update_mask: mask("max_messages")
        }
    );
    for (side, ready, paused, limit) in [(one, 1, false, None), (two, 2, true, Some(2))] {
        let got = call!(side, topology.get_queue, GetQueueRequest { name: orders() });
        let listed = call!(
            side,
            topology.list_queues,
            ListQueuesRequest { with_stats: true }
        )
        .queues;
        assert_eq!(listed.len(), 2);
        assert_eq!(listed[1].stats.as_ref().unwrap().ready, ready);
        for queue in [&got.queue.unwrap(), &listed[1]] {
            assert_eq!((&*queue.namespace, queue.paused), (side.namespace, paused));
            assert_eq!(queue.settings.as_ref().unwrap().max_messages, limit);
        }
    }
    call!(
        two,
        admin.resume_queue,
        ResumeQueueRequest { queue: orders() }
    );
    assert_eq!(bodies(&two.receive("orders", "", 1).await), ["b"]);
    call!(
        two,
        admin.purge_queue,
        PurgeQueueRequest { queue: orders() }
    );
    assert_eq!(two.holds("orders").await, ["b"]);
    call!(
        two,
        topology.delete_queue,
        DeleteQueueRequest { name: orders() }
    );

    // The name is free there, also for a queue that a consumer has for itself.
    let own = v1::ConsumeOpen {
        namespace: two.namespace.into(),
        exclusive: true,
        ..open(1)
    };
    let (mut consumer, _) = Consume::open(&cluster, 0, own).await;
    two.publish("orders", &["d"]).await;
    assert_eq!(bodies(&consumer.deliveries(1).await), ["d"]);
    assert_eq!(bodies(&one.receive("orders", "", 9).await), ["a"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_done_to_an_exchange_leaves_its_namesake_alone() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    for side in [one, two] {
        side.exchange("in", ExchangeType::Topic).await;
        side.exchange("rest", ExchangeType::Fanout).await;
        side.bind(binding("in", "orders", "eu.*")).await;
        side.bind(binding("rest", "late", "")).await;
    }
    let before = one.export().await;
    call!(
        two,
        topology.delete_binding,
        DeleteBindingRequest {
            binding: Some(binding("in", "orders", "eu.*"))
        }
    );
    let settings = Some(v1::ExchangeSettings {
        alternate_exchange: "rest".into(),
        ..Default::default()
    });
    call!(
        two,
        topology.update_exchange,
        UpdateExchangeRequest {
            name: "in".into(),
            settings,
            update_mask: mask("alternate_exchange")
        }
    );
    for (side, queue, bindings) in [(one, "orders", 1), (two, "late", 0)] {
        let route = call!(
            side,
            topology.explain_route,
            ExplainRouteRequest {
                exchange: "in".into(),
                routing_key: "eu.new".into()
            }
        );
        assert_eq!(route.queues, [queue]);
        side.request("", through("in", "eu.new", side.namespace))
            .await
            .unwrap();
        assert_eq!(side.holds(queue).await, [side.namespace]);
        let got = call!(
            side,
            topology.get_exchange,
            GetExchangeRequest { name: "in".into() }
        );
        assert_eq!(got.exchange.unwrap().bindings, bindings);
        let listed = call!(side, topology.list_exchanges, ListExchangesRequest {}).exchanges;
        assert_eq!((listed.len(), listed[0].bindings), (2, bindings));
        let listed = call!(side, topology.list_bindings, ListBindingsRequest {}).bindings;
        assert_eq!(listed.len() as u64, bindings + 1);
    }
    call!(
        two,
        topology.delete_exchange,
        DeleteExchangeRequest {
            name: "in".into(),
            with_bindings: true
        }
    );
    assert_eq!(one.export().await, before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_topology_is_compared_with_its_own_namespace_and_applied_there() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    one.queue("mail", None).await;
    one.exchange("in", ExchangeType::Direct).await;
    one.bind(binding("in", "mail", "new")).await;
    // They would keep these queues from being deleted.
    one.publish("mail", &["a"]).await;
    one.publish("orders", &["b"]).await;
    let original = one.export().await;

    let topology = Some(original.clone());
    let copied = call!(
        two,
        topology.apply_topology,
        ApplyTopologyRequest { topology }
    );
    assert_eq!(copied.changes.len(), 3);
    assert_eq!(two.export().await, original);

    let mut changed = original.clone();
    changed.queues[0].settings.as_mut().unwrap().max_messages = Some(7);
    changed.exchanges[0].name = "In".into();
    changed.bindings[0].exchange = "In".into();
    for topology in [changed, v1::Topology::default()] {
        assert_eq!(two.apply(&topology).await, 5);
        assert_eq!(two.export().await, topology);
        assert_eq!(one.apply(&original).await, 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_namespace_that_is_made_again_knows_nothing_and_its_neighbour_all() {
    let cluster = Cluster::start(1).await;
    let (gone, stays) = (
        Side::new(&cluster, "shop").await,
        Side::new(&cluster, "shop2").await,
    );
    for side in [gone, stays] {
        side.request("once", item("orders", "a")).await.unwrap();
        side.open_producer("till").await;
        call!(
            side,
            dead_letters.redrive_dead_letters,
            RedriveDeadLettersRequest {
                queue: "late".into()
            }
        );
    }
    let held = gone.receive("orders", "try", 1).await;
    for name in ["orders", "late"].map(String::from) {
        call!(gone, topology.delete_queue, DeleteQueueRequest { name });
    }
    let delete = v1::DeleteNamespaceRequest {
        name: "shop".into(),
    };
    cluster.topology(0).delete_namespace(delete).await.unwrap();

    let again = Side::new(&cluster, "shop").await;
    assert_eq!(again.holds("orders").await, NOTHING);
    for (side, remembers) in [(again, false), (stays, true)] {
        let stored = side.request("once", item("orders", "a")).await.unwrap();
        assert_eq!(stored.duplicate, remembers);
        assert_eq!(side.producers("").await.len(), usize::from(remembers));
        assert_eq!(side.jobs().await.len(), usize::from(remembers));
    }
    assert_eq!(bodies(&again.receive("orders", "try", 1).await), ["a"]);
    let stale = again
        .settle("orders", &held, SettleKind::Ack)
        .await
        .unwrap();
    assert_eq!(stale.results[0].outcome(), SettleOutcome::NotFound);
    assert_eq!(again.holds("orders").await, ["a"]);
}
