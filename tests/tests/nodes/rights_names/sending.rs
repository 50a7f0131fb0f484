//! No binding, target or move gives a user messages that he may not read, or fills a queue that he may not publish to.

use ticketrail_proto::v1::{self, Right};

use super::{binding, exchange, giving_up_to, lacks, queue, with_letter};
use crate::dead_letters::to_queue;
use crate::support::{Cluster, allow, item, seconds};

/// All that a team needs on its own names.
fn own() -> Vec<v1::Permission> {
    let rights = [
        Right::Configure,
        Right::Publish,
        Right::Consume,
        Right::Operate,
    ];
    rights.map(|right| allow(right, "mine*")).into()
}

fn redrive(from: &str, to: &str) -> v1::RedriveDeadLettersRequest {
    v1::RedriveDeadLettersRequest {
        queue: from.to_owned(),
        to: to_queue(to),
        ..Default::default()
    }
}

fn move_to(from: &str, message: v1::MessageReference, to: &str) -> v1::MoveMessagesRequest {
    v1::MoveMessagesRequest {
        queue: from.to_owned(),
        messages: vec![message],
        to_queue: to.to_owned(),
        ..Default::default()
    }
}

#[tokio::test]
async fn who_may_not_read_an_exchange_cannot_bind_his_own_queue_to_it() {
    let cluster = Cluster::start_closed(1).await;
    cluster
        .topology(0)
        .create_exchange(exchange("shop", ""))
        .await
        .unwrap();
    let mut rights = own();
    rights.extend([
        allow(Right::Publish, "shop"),
        allow(Right::Configure, "shop"),
    ]);
    let mut stranger = cluster.user("stranger", &rights).await.topology(0);
    stranger.create_queue(queue("mine")).await.unwrap();
    stranger
        .create_exchange(exchange("mine.rest", ""))
        .await
        .unwrap();

    lacks(
        stranger.create_binding(binding("shop", "mine")).await,
        "consume",
        "shop",
    );
    let alternate = v1::UpdateExchangeRequest {
        name: "shop".to_owned(),
        settings: Some(v1::ExchangeSettings {
            alternate_exchange: "mine.rest".to_owned(),
            ..Default::default()
        }),
        update_mask: Some(prost_types::FieldMask {
            paths: vec!["alternate_exchange".to_owned()],
        }),
        ..Default::default()
    };
    lacks(stranger.update_exchange(alternate).await, "consume", "shop");

    cluster
        .allow("stranger", &[allow(Right::Consume, "shop")])
        .await;
    stranger
        .create_binding(binding("shop", "mine"))
        .await
        .unwrap();
}

#[tokio::test]
async fn who_may_not_publish_to_a_queue_cannot_fill_it_in_another_way() {
    let (cluster, letter) = with_letter().await;
    cluster
        .topology(0)
        .create_exchange(exchange("shop", ""))
        .await
        .unwrap();
    let mut rights = own();
    rights.push(allow(Right::Configure, "*"));
    let stranger = cluster.user("stranger", &rights).await;
    let mut topology = stranger.topology(0);
    topology.create_queue(queue("mine")).await.unwrap();
    topology
        .create_exchange(exchange("mine.out", ""))
        .await
        .unwrap();

    let giving_up = v1::CreateQueueRequest {
        settings: Some(giving_up_to("orders")),
        ..queue("mine.new")
    };
    lacks(topology.create_queue(giving_up).await, "publish", "orders");
    let update = v1::UpdateQueueRequest {
        name: "mine".to_owned(),
        settings: Some(giving_up_to("orders")),
        update_mask: Some(prost_types::FieldMask {
            paths: vec!["dead_letter".to_owned()],
        }),
        ..Default::default()
    };
    lacks(topology.update_queue(update).await, "publish", "orders");
    lacks(
        topology.create_exchange(exchange("mine.new", "shop")).await,
        "publish",
        "shop",
    );
    lacks(
        topology.create_binding(binding("mine.out", "orders")).await,
        "publish",
        "orders",
    );
    let mut letters = stranger.dead_letters(0);
    lacks(
        letters
            .redrive_dead_letters(redrive("mine", "orders"))
            .await,
        "publish",
        "orders",
    );
    let moved = stranger
        .messages(0)
        .move_messages(move_to("mine", letter, "orders"))
        .await;
    lacks(moved, "publish", "orders");
}

#[tokio::test]
async fn an_operator_cannot_send_messages_that_he_may_not_read_to_his_own_queue() {
    let (cluster, letter) = with_letter().await;
    cluster.queue("mine").await;
    let mut rights = own();
    rights.push(allow(Right::Operate, "orders.dead"));
    let operator = cluster.user("operator", &rights).await;
    let (mut letters, mut messages) = (operator.dead_letters(0), operator.messages(0));

    let redriven = letters
        .redrive_dead_letters(redrive("orders.dead", "mine"))
        .await;
    lacks(redriven, "consume", "orders.dead");
    let moving = move_to("orders.dead", letter, "mine");
    lacks(
        messages.move_messages(moving.clone()).await,
        "consume",
        "orders.dead",
    );

    cluster
        .allow("operator", &[allow(Right::Peek, "orders.dead")])
        .await;
    messages.move_messages(moving).await.unwrap();
    assert_eq!(cluster.ready("mine").await, 1);
}

#[tokio::test]
async fn a_corrected_dead_letter_goes_back_only_with_a_right_on_its_queue() {
    let (cluster, letter) = with_letter().await;
    let rights = [Right::Operate, Right::Peek].map(|right| allow(right, "orders.dead"));
    let mut letters = cluster.user("operator", &rights).await.dead_letters(0);
    let replace = v1::ReplaceDeadLetterRequest {
        queue: "orders.dead".to_owned(),
        message_id: letter.message_id,
        message: Some(v1::Message::default()),
        ..Default::default()
    };
    let replaced = letters.replace_dead_letter(replace.clone()).await;
    lacks(replaced, "publish", "orders");
    let to_a_group = v1::ReplaceDeadLetterRequest {
        routing_key: "sales\u{1f}billing".to_owned(),
        ..replace.clone()
    };
    lacks(
        letters.replace_dead_letter(to_a_group).await,
        "operate",
        "sales",
    );

    cluster
        .allow("operator", &[allow(Right::Operate, "orders")])
        .await;
    letters.replace_dead_letter(replace).await.unwrap();
    assert_eq!(cluster.ready("orders").await, 1);
}

#[tokio::test]
async fn a_publisher_cancels_delayed_messages_only_in_his_own_queues() {
    let cluster = Cluster::start_closed(1).await;
    let mut items = Vec::new();
    for name in ["mine", "orders"] {
        cluster.queue(name).await;
        let mut delayed = item(name, "later");
        delayed.message.as_mut().unwrap().properties = Some(v1::Properties {
            delay: seconds(3_600),
            ..Default::default()
        });
        items.push(delayed);
    }
    let publish = v1::PublishRequest {
        items,
        ..Default::default()
    };
    let published = cluster.publisher(0).publish(publish).await.unwrap();
    let ids: Vec<u64> = published
        .get_ref()
        .results
        .iter()
        .map(|it| it.message_id)
        .collect();

    let mut stranger = cluster.user("stranger", &own()).await.publisher(0);
    let cancel = |queue: &str| v1::CancelDelayedRequest {
        queue: queue.to_owned(),
        message_ids: ids.clone(),
        ..Default::default()
    };
    lacks(
        stranger.cancel_delayed(cancel("orders")).await,
        "publish",
        "orders",
    );
    let cancelled = stranger.cancel_delayed(cancel("")).await.unwrap();
    assert_eq!(cancelled.get_ref().missing_message_ids, [ids[1]]);
    assert_eq!(cluster.stats(0, "orders").await.delayed, 1);
}
