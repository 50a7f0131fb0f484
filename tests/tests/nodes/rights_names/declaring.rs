//! To declare what is there needs only `watch`, and creates nothing.

use ticketrail_proto::v1::{self, Right};

use super::{all_queues, apply, binding, create_stream, exchange, group, lacks, queue};
use crate::support::{Cluster, allow, seconds};

fn labelled(name: &str, team: &str) -> v1::CreateQueueRequest {
    v1::CreateQueueRequest {
        labels: [("team".to_owned(), team.to_owned())].into(),
        ..queue(name)
    }
}

#[tokio::test]
async fn a_program_that_declares_what_is_there_needs_no_right_to_create_it() {
    let cluster = Cluster::start_closed(3).await;
    let program = cluster.user("program", &[allow(Right::Publish, "*")]).await;
    let expiring = v1::CreateQueueRequest {
        settings: Some(v1::QueueSettings {
            idle_expiry: seconds(3_600),
            ..Default::default()
        }),
        ..queue("answers")
    };
    let queues = [queue("orders"), labelled("mail", "shop"), expiring];
    let mut admin = cluster.topology(0);
    for request in &queues {
        admin.create_queue(request.clone()).await.unwrap();
    }
    admin.create_exchange(exchange("shop", "")).await.unwrap();
    admin
        .create_binding(binding("shop", "orders"))
        .await
        .unwrap();
    create_stream(&cluster).await;
    cluster
        .streams(0)
        .create_group(group("billing"))
        .await
        .unwrap();

    for place in 0..3 {
        let mut topology = program.topology(place);
        let namespace = v1::CreateNamespaceRequest {
            name: "default".to_owned(),
            ..Default::default()
        };
        let found = topology.create_namespace(namespace).await.unwrap();
        assert!(found.get_ref().already_existed);
        for request in &queues {
            let found = topology.create_queue(request.clone()).await.unwrap();
            assert!(found.get_ref().already_existed);
        }
        let found = topology.create_exchange(exchange("shop", "")).await;
        assert!(found.unwrap().get_ref().already_existed);
        let found = topology.create_binding(binding("shop", "orders")).await;
        assert!(found.unwrap().get_ref().already_existed);
        let found = program.streams(place).create_group(group("billing")).await;
        assert!(found.unwrap().get_ref().already_existed);
        let applied = topology.apply_topology(apply(&["orders", "mail"])).await;
        assert!(applied.unwrap().get_ref().changes.is_empty());
    }

    let mut topology = program.topology(0);
    lacks(
        topology.create_queue(queue("new")).await,
        "configure",
        "new",
    );
    // No permission would help with other settings.
    let differs = topology.create_queue(queue("answers")).await;
    assert_eq!(differs.unwrap_err().code(), tonic::Code::AlreadyExists);
    lacks(
        topology.create_queue(labelled("mail", "mine")).await,
        "operate",
        "mail",
    );
    lacks(
        program.streams(0).create_group(group("new")).await,
        "operate",
        "events",
    );
}

#[tokio::test]
async fn who_creates_a_queue_gives_it_labels_and_later_ones_need_operate() {
    let cluster = Cluster::start_closed(1).await;
    let maker = cluster.user("maker", &[allow(Right::Configure, "*")]).await;
    let operator = cluster
        .user("operator", &[allow(Right::Operate, "*")])
        .await;
    maker
        .topology(0)
        .create_queue(labelled("mail", "shop"))
        .await
        .unwrap();
    let changed = maker
        .topology(0)
        .create_queue(labelled("mail", "post"))
        .await;
    lacks(changed, "operate", "mail");
    let changed = operator
        .topology(0)
        .create_queue(labelled("mail", "post"))
        .await;
    assert_eq!(
        changed.unwrap().into_inner().queue.unwrap().labels["team"],
        "post"
    );
}

#[tokio::test]
async fn a_topology_with_one_part_that_is_not_allowed_changes_nothing() {
    let cluster = Cluster::start_closed(1).await;
    let rights = [allow(Right::Configure, "mail*"), allow(Right::Watch, "*")];
    let mut shop = cluster.user("shop", &rights).await.topology(0);
    let applied = shop.apply_topology(apply(&["mail", "orders"])).await;
    lacks(applied, "configure", "orders");
    assert!(all_queues(&cluster).await.is_empty());

    cluster.queue("orders").await;
    let pruning = v1::ApplyTopologyRequest {
        delete_others: true,
        ..apply(&["mail"])
    };
    lacks(shop.apply_topology(pruning).await, "configure", "orders");
    assert_eq!(all_queues(&cluster).await, ["orders"]);
    shop.apply_topology(apply(&["mail", "orders"]))
        .await
        .unwrap();
}
