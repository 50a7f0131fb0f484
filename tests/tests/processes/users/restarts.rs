//! Logins at a node that was away, and at one whose majority is gone.

use ticketrail_proto::v1::{DeleteUserRequest, GetClusterRequest, PublishRequest, Right};
use ticketrail_tests::cluster::producer::item;
use ticketrail_tests::cluster::{
    Authorization, Cluster, NodeId, READY_WITHIN, secs, until, within,
};
use tonic::Code;

use super::closed::Closed;

const KEEP_LITTLE: &str = "[snapshots]\nevery_bytes = 1048576\nlog_bytes_kept = 1048576";

/// Gives the node as much time as `cluster status` does.
async fn status(cluster: &Cluster, node: NodeId, login: &Authorization) -> Code {
    let mut client = cluster.on(node).logged_in(login).cluster;
    let answer = client
        .get_cluster(within(secs(2), GetClusterRequest {}))
        .await;
    answer.map_or_else(|status| status.code(), |_| Code::Ok)
}

async fn comes_to(code: Code, cluster: &Cluster, node: NodeId, login: &Authorization) {
    until("the answer to a login", READY_WITHIN, async || {
        let answer = status(cluster, node, login).await;
        (answer == code).then_some(()).ok_or(answer)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_learns_its_users_from_a_snapshot_and_knows_them_without_a_majority() {
    let closed = Closed::start_with(KEEP_LITTLE).await;
    let cluster = &closed.cluster;
    let gone = Authorization::token(&closed.user("gone", &[Right::Watch], "*").await);
    let away = cluster.follower().await;
    comes_to(Code::Ok, cluster, away, &gone).await;
    cluster.queue("backlog").create().await;
    cluster.terminate(away);
    cluster.ended(away, READY_WITHIN).await;

    let delete = DeleteUserRequest {
        name: "gone".to_owned(),
    };
    cluster
        .on(cluster.leader().await)
        .users
        .delete_user(delete)
        .await
        .unwrap();
    closed.person("ada", "open sesame").await;
    let mut round = 0;
    until("the log to be purged", READY_WITHIN, async || {
        // A change of users makes a checkpoint due, which a snapshot needs.
        round += 1;
        closed.user(&format!("user {round}"), &[], "").await;
        let leader = cluster.leader().await;
        let publish = PublishRequest {
            items: vec![item("backlog", vec![0; 512 << 10])],
            ..PublishRequest::default()
        };
        let published = cluster.on(leader).publisher.publish(publish).await;
        let is_purged = cluster
            .log_text(leader)
            .contains("it is offered a snapshot");
        is_purged.then_some(()).ok_or(published.err())
    })
    .await;

    cluster.spawn(away);
    let began = std::time::Instant::now();
    until("the deleted user to be refused", READY_WITHIN, async || {
        let answer = status(cluster, away, &gone).await;
        // Later, a node that has heard of no leader goes by its disk.
        assert!(answer != Code::Ok || began.elapsed() >= secs(3));
        (answer == Code::Unauthenticated)
            .then_some(())
            .ok_or(answer)
    })
    .await;
    cluster.says(away, "a snapshot was installed").await;

    for node in cluster.ids().into_iter().filter(|id| *id != away) {
        cluster.kill(node);
    }
    comes_to(
        Code::Ok,
        cluster,
        away,
        &Authorization::password("ada", "open sesame"),
    )
    .await;
    comes_to(
        Code::Unauthenticated,
        cluster,
        away,
        &Authorization::default(),
    )
    .await;
}
