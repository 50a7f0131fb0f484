//! Each administrative act is in the audit log.

use ticketrail_proto::v1::user_service_client::UserServiceClient;
use ticketrail_proto::v1::{self, Right};

use super::{BODY, apply, binding, exchange, queue, with_letter};
use crate::support::{Cluster, PATIENCE, allow};

/// What a user did, the oldest first.
async fn acts_of(cluster: &Cluster, place: usize, user: &str) -> Vec<v1::AuditEntry> {
    let mut users = UserServiceClient::new(cluster.channel(place));
    let request = v1::ListAuditEntriesRequest {
        user: user.to_owned(),
        ..Default::default()
    };
    let listed = async {
        loop {
            match users.list_audit_entries(request.clone()).await {
                // While a leader is chosen.
                Err(status) if status.code() == tonic::Code::Unavailable => {}
                answer => return answer.unwrap().into_inner().entries,
            }
        }
    };
    let mut entries = tokio::time::timeout(PATIENCE, listed).await.unwrap();
    entries.reverse();
    entries
}

fn in_short(entries: &[v1::AuditEntry]) -> Vec<String> {
    let short = |entry: &v1::AuditEntry| format!("{} {}", entry.action, entry.name);
    entries.iter().map(short).collect()
}

fn purge(queue: &str) -> v1::PurgeQueueRequest {
    v1::PurgeQueueRequest {
        queue: queue.to_owned(),
        ..Default::default()
    }
}

#[tokio::test]
async fn the_audit_log_says_who_purged_a_queue_when_the_node_that_took_the_call_is_gone() {
    let mut cluster = Cluster::start_closed(3).await;
    cluster.queue("orders").await;
    let alice = cluster
        .user("alice", &[allow(Right::Operate, "orders")])
        .await;
    alice.admin(2).purge_queue(purge("orders")).await.unwrap();
    cluster.stop(2).await.unwrap();

    let entries = acts_of(&cluster, 0, "alice").await;
    assert_eq!(in_short(&entries), ["PurgeQueue orders"]);
    let entry = &entries[0];
    assert_eq!((entry.namespace.as_str(), entry.node_id), ("default", 3));
    assert!(entry.address.starts_with("127.0.0.1:"), "{entry:?}");
    assert!(entry.time.is_some());
}

#[tokio::test]
async fn each_change_has_one_entry_and_what_changes_nothing_has_none() {
    let (cluster, _) = with_letter().await;
    let right = v1::Permission {
        right: Right::Admin as i32,
        ..Default::default()
    };
    let alice = cluster.user("alice", &[right]).await;
    let mut topology = alice.topology(0);
    for _ in 0..2 {
        topology.create_queue(queue("mail")).await.unwrap();
        topology
            .create_exchange(exchange("shop", ""))
            .await
            .unwrap();
        topology
            .create_binding(binding("shop", "mail"))
            .await
            .unwrap();
        topology
            .apply_topology(apply(&["mail", "post"]))
            .await
            .unwrap();
    }
    alice
        .admin(0)
        .purge_queue(purge("missing"))
        .await
        .unwrap_err();
    let pause = v1::PauseQueueRequest {
        queue: "mail".to_owned(),
        ..Default::default()
    };
    alice.admin(0).pause_queue(pause).await.unwrap();
    let delete = v1::DeleteDeadLettersRequest {
        queue: "orders.dead".to_owned(),
        filter: Some(v1::MessageFilter {
            body_text: BODY.to_owned(),
            ..Default::default()
        }),
        ..Default::default()
    };
    alice
        .dead_letters(0)
        .delete_dead_letters(delete)
        .await
        .unwrap();
    let delete = v1::DeleteQueueRequest {
        name: "mail".to_owned(),
        ..Default::default()
    };
    topology.delete_queue(delete).await.unwrap();
    let backup = alice.cluster(0).backup(v1::BackupRequest::default()).await;
    let mut frames = backup.unwrap().into_inner();
    while frames.message().await.unwrap().is_some() {}

    let entries = acts_of(&cluster, 0, "alice").await;
    let wanted = [
        "CreateQueue mail",
        "CreateExchange shop",
        "CreateBinding mail",
        "ApplyTopology post",
        "PauseQueue mail",
        "DeleteDeadLetters orders.dead",
        "DeleteQueue mail",
        "Backup ",
    ];
    assert_eq!(in_short(&entries), wanted);
    assert!(!format!("{entries:?}").contains(BODY));
}

#[tokio::test]
async fn a_change_of_the_members_has_its_entry() {
    let cluster = Cluster::start_closed(3).await;
    let follower = (cluster.leader().await + 1) % 3;
    let node_id = cluster.nodes[follower].id;
    let demote = v1::DemoteNodeRequest { node_id };
    cluster.cluster(0).demote_node(demote).await.unwrap();
    let entries = in_short(&acts_of(&cluster, 0, "admin").await);
    assert_eq!(entries.last(), Some(&format!("DemoteNode {node_id}")));
}
