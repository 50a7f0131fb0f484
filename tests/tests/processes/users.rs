//! Who may do what, and who did it: in one closed cluster, whose nodes are killed, cut off and restored on the way.
//!
//! `upgrade/closing.rs` closes a cluster that was open. The right that each call needs is in `tests/tests/nodes/rights_table.rs`.

mod closed;
mod passwords;
mod restarts;
mod revocation;
mod secrets;

use std::net::SocketAddr;
use std::time::Instant;

use ticketrail_proto::v1::{ListAuditEntriesRequest, PurgeQueueRequest, Right};
use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::{Authorization, NodeId, READY_WITHIN, until};

use self::closed::Closed;
use crate::tls::assert_says;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_closed_cluster_keeps_its_rights_its_audit_and_its_secrets() {
    let began = Instant::now();
    let done = |what: &str| println!("{:?}: {what}", began.elapsed());
    let mut closed = Closed::start().await;

    revocation::a_right_ends_on_each_node_with_the_change(&closed).await;
    done("a right was taken away");
    passwords::many_wrong_ones_disturb_nobody(&closed).await;
    done("passwords were guessed");
    revocation::a_node_that_is_cut_off_serves_no_deleted_user(&closed).await;
    revocation::a_short_partition_lets_no_publish_of_a_deleted_user_through(&closed).await;
    done("a node was cut off");

    let killed = the_audit_outlives_the_node_that_took_the_call(&closed).await;
    passwords::a_lost_one_is_replaced_through_the_admin_socket(&closed).await;
    closed.cluster.restart(killed).await;
    agreed(&closed.cluster).await;
    done("a node was killed");

    secrets::none_is_shown(&closed).await;
    secrets::a_restore_brings_users_back_and_no_file_has_a_secret(&mut closed).await;
    done("the cluster was restored");
}

/// Returns the node, which stays dead.
async fn the_audit_outlives_the_node_that_took_the_call(closed: &Closed) -> NodeId {
    let cluster = &closed.cluster;
    cluster.queue("drafts").create().await;
    let token = closed.user("olga", &[Right::Operate], "drafts").await;
    let taker = cluster.leader().await;
    let mut olga = cluster.on(taker).logged_in(&Authorization::token(&token));
    let purge = PurgeQueueRequest {
        queue: "drafts".to_owned(),
        ..PurgeQueueRequest::default()
    };
    olga.admin.purge_queue(purge).await.unwrap();
    cluster.kill(taker);

    let purges = ListAuditEntriesRequest {
        action: "PurgeQueue".to_owned(),
        name: "drafts".to_owned(),
        ..ListAuditEntriesRequest::default()
    };
    for id in cluster.running() {
        let page = until("the audit log", READY_WITHIN, async || {
            let mut users = cluster.on(id).users;
            users.list_audit_entries(purges.clone()).await
        });
        let entries = page.await.into_inner().entries;
        let [entry] = &entries[..] else {
            panic!("node {id} has {entries:#?}");
        };
        assert_eq!(
            (&*entry.user, &*entry.namespace, &*entry.name, entry.node_id),
            ("olga", "default", "drafts", taker)
        );
        let address: SocketAddr = entry.address.parse().unwrap();
        assert!(address.ip().is_loopback(), "{entry:?}");
        assert_ne!(entry.address, cluster.address(taker));
        assert!(entry.time.is_some(), "{entry:?}");
    }
    let shown = cluster.ok(&["audit", "--user", "olga"]).await;
    assert_says(&shown, &["olga", "drafts", "127.0.0.1"]);
    taker
}
