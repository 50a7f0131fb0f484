//! What operators see of the transactions that producers have open, and who may abort them.

use std::sync::Arc;

use ticketrail_broker::{
    Credentials, NewUser, RequestedSecret, SecretRequest, Source, TransactionCall, Valid,
};
use ticketrail_core::command::RequestOrigin;
use ticketrail_core::{Permission, QueueKind, QueueSettings, Right};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1::{
    AbortTransactionRequest, ListTransactionsRequest, ProducerTransaction, ProducerTransactionState,
};

use crate::handle::Handle;
use crate::{Node, names, soon};

async fn with_streams() -> Node {
    let node = Node::start().await;
    for stream in ["invoices", "orders"] {
        let settings = node.broker.valid(QueueSettings {
            kind: QueueKind::Stream,
            ..QueueSettings::default()
        });
        let name = names::name("", stream);
        let created = node
            .broker
            .create_queue(name, settings, Valid::no_labels(), soon());
        created.await.unwrap();
    }
    node
}

/// Logs in a new user, who has each right on a pattern of names.
async fn user(node: &Node, name: &str, rights: &[(Right, &str)]) -> Handle {
    let permission = |(right, pattern): &(Right, &str)| Permission {
        name: (*pattern).to_owned(),
        ..Permission::everywhere(*right)
    };
    let user = node.broker.valid(NewUser {
        name: name.to_owned(),
        description: String::new(),
        permissions: rights.iter().map(permission).collect(),
        secret: Some(SecretRequest {
            kind: RequestedSecret::Token,
            valid_for_ms: None,
        }),
        max_connections: 0,
        home: String::new(),
    });
    let created = node.broker.create_user(user, soon()).await.unwrap();
    let token = created.value.issued.token;
    let source = Arc::new(Source::network(([127, 0, 0, 1], 1).into(), true));
    let broker = &node.broker.node;
    let caller = broker.log_in(Credentials::Token(&token), &source, soon());
    Handle {
        user: broker.authorized_for(&caller.await.unwrap()),
        node: broker.clone(),
    }
}

/// Starts a producer on a new connection, and adds partition 0 of these streams to its transaction.
async fn begin(client: &Handle, name: &str, streams: &[&str]) {
    let connected_at = client.applied_position().index;
    let call = |serial| TransactionCall {
        namespace: "default",
        name,
        origin: RequestOrigin {
            connection: connected_at,
            connected_at,
            serial,
        },
    };
    let producer = client.init_transactional(call(1), None, 600_000, soon());
    let producer = producer.await.unwrap();
    let partitions = streams.iter().map(|stream| ((*stream).to_owned(), vec![0]));
    let added = client.add_to_transaction(call(2), producer, partitions.collect(), false, soon());
    added.await.unwrap();
}

/// Reads the list in pages of one.
async fn list(client: &Handle, stream: &str) -> Vec<ProducerTransaction> {
    let mut request = ListTransactionsRequest {
        stream: stream.to_owned(),
        page_size: Some(1),
        ..ListTransactionsRequest::default()
    };
    let mut all = Vec::new();
    loop {
        let page = client
            .list_open_transactions(&request, soon())
            .await
            .unwrap();
        all.extend(page.transactions);
        if page.next_page_token.is_empty() {
            return all;
        }
        request.page_token = page.next_page_token;
    }
}

fn ids(all: &[ProducerTransaction]) -> Vec<String> {
    let id = |one: &ProducerTransaction| format!("{}/{}", one.user, one.transactional_id);
    all.iter().map(id).collect()
}

async fn abort(client: &Handle, one: &ProducerTransaction) -> Result<(), Reason> {
    let request = AbortTransactionRequest {
        namespace: String::new(),
        transactional_id: one.transactional_id.clone(),
        user: one.user.clone(),
        began_index: one.began_index,
    };
    let aborted = client.abort_open_transaction(&request, soon()).await;
    aborted.map(drop).map_err(|problem| problem.reason())
}

#[tokio::test]
async fn a_user_sees_the_transactions_of_its_streams_the_oldest_first() {
    let node = with_streams().await;
    let ada = user(&node, "ada", &[(Right::Publish, "*")]).await;
    let bob = user(&node, "bob", &[(Right::Publish, "invoices")]).await;
    begin(&ada, "shop", &["orders"]).await;
    begin(&bob, "billing", &["invoices"]).await;
    begin(&ada, "billing", &["invoices", "orders"]).await;

    let all = list(&node.broker, "").await;
    assert_eq!(ids(&all), ["ada/shop", "bob/billing", "ada/billing"]);
    assert_eq!(all[2].state(), ProducerTransactionState::Open);
    assert_eq!((all[2].streams.len(), all[2].unlisted_streams), (2, 0));
    assert_eq!(all[2].streams[0].partitions, [0]);
    assert!(all[2].streams[0].written_partitions.is_empty());
    assert_eq!(
        ids(&list(&ada, "orders").await),
        ["ada/shop", "ada/billing"]
    );

    let seen = list(&bob, "").await;
    assert_eq!(ids(&seen), ["bob/billing", "ada/billing"]);
    assert_eq!(seen[1].unlisted_streams, 1);
    assert!(!format!("{seen:?}").contains("orders"), "{seen:?}");
}

#[tokio::test]
async fn an_abort_needs_operate_on_each_stream_and_never_ends_the_next_transaction() {
    use Right::{Operate, Publish, Watch};

    let node = with_streams().await;
    let ada = user(&node, "ada", &[(Publish, "*")]).await;
    begin(&ada, "billing", &["invoices", "orders"]).await;
    let first = list(&ada, "").await.remove(0);
    for (name, rights, reason) in [
        ("watches", &[(Watch, "*")][..], Reason::NotAllowed),
        (
            "half",
            &[(Operate, "orders"), (Watch, "*")][..],
            Reason::NotAllowed,
        ),
        ("half-blind", &[(Operate, "orders")][..], Reason::NotAllowed),
        (
            "elsewhere",
            &[(Operate, "other")][..],
            Reason::TransactionNotOpen,
        ),
    ] {
        let user = user(&node, name, rights).await;
        assert_eq!(abort(&user, &first).await, Err(reason), "{name}");
    }

    let operator = user(
        &node,
        "operator",
        &[(Operate, "invoices"), (Operate, "orders")],
    )
    .await;
    assert_eq!(abort(&operator, &first).await, Ok(()));
    assert!(list(&ada, "").await.is_empty());

    begin(&ada, "billing", &["orders"]).await;
    assert_eq!(
        abort(&operator, &first).await,
        Err(Reason::TransactionNotOpen)
    );
    assert_eq!(ids(&list(&ada, "").await), ["ada/billing"]);
}
