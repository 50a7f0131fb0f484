//! What goes wrong with streams and their groups. It goes wrong beside the troubles of queues and disks, since each phase takes time.

use ticketrail_proto::v1::{ReceiveRequest, SettleKind};
use ticketrail_tests::cluster::consumer::settle;
use ticketrail_tests::cluster::producer::item;
use ticketrail_tests::cluster::{Cluster, secs, within};

use super::troubles::{send, verbs};

/// The alerts for what [`begin`] and [`overrun`] do.
pub(super) const OF_GROUPS: [&str; 4] = [
    "TicketrailGroupBehind",
    "TicketrailGroupNearCut",
    "TicketrailGroupCut",
    "TicketrailGroupGivenUp",
];

/// It stays for the whole test, and trips no alert: it is at its limit, has cut, and keeps a message that grows old without a worker.
pub(super) async fn create_a_healthy_one(cluster: &Cluster) {
    verbs(
        cluster,
        &["queue create archive --kind stream --keep-messages 1"],
    )
    .await;
    send(cluster, vec![item("archive", "x"); 2]).await;
    verbs(cluster, &["group create archive done --from latest"]).await;
}

/// One group has no worker, one parks a message, and one is on a stream that keeps little.
pub(super) async fn begin(cluster: &Cluster) {
    let lines = [
        "queue create history --kind stream --keep forever",
        "group create history stands --from earliest",
        "group create history parks --from earliest --on-reject park",
        "queue create ticks --kind stream --keep-messages 1",
        "group create ticks late --from earliest",
    ];
    verbs(cluster, &lines).await;
    send(cluster, vec![item("history", "x")]).await;
    let mut node = cluster.on(cluster.leader().await);
    let request = ReceiveRequest {
        queue: "history".to_owned(),
        group: "parks".to_owned(),
        ..ReceiveRequest::default()
    };
    let taken = node.consumer.receive(within(secs(15), request)).await;
    let receipt = taken.unwrap().into_inner().deliveries.remove(0).receipt;
    let rejected = settle(&node, "history", &[receipt], SettleKind::Reject).await;
    rejected.unwrap();
}

pub(super) async fn overrun(cluster: &Cluster) {
    send(cluster, vec![item("ticks", "x"); 2]).await;
}

/// The stream `history` stays, for [`grow`].
pub(super) async fn mend(cluster: &Cluster) {
    let lines = [
        "group seek history stands --to latest --yes",
        "dead delete history --group parks --yes",
        "group seek ticks late --to latest --yes",
    ];
    verbs(cluster, &lines).await;
}

/// A stream without a limit gets more and more.
pub(super) async fn grow(cluster: &Cluster) {
    send(cluster, vec![item("history", vec![7; 64 << 10])]).await;
}

/// Its groups skip the messages first, so that they lose none.
pub(super) async fn purge(cluster: &Cluster) {
    let lines = [
        "group seek history stands --to latest --yes",
        "group seek history parks --to latest --yes",
        "queue purge history",
    ];
    verbs(cluster, &lines).await;
}
