//! What goes wrong with certificates. It goes wrong beside the trouble of backups, since each phase takes time.

use ticketrail_tests::cluster::{Cluster, NodeId, secs, until};
use ticketrail_tls::{Connector, Trust};

use super::Watch;
use super::troubles::number;
use crate::observability::certificates::{Files, life};

/// The alerts for what [`Trouble`] does.
pub(super) const ALERTS: [&str; 5] = [
    "TicketrailCertificateExpiresSoon",
    "TicketrailCertificateExpires",
    "TicketrailCertificateNotUsed",
    "TicketrailNodesTalkPlain",
    "TicketrailNodeHandshakesFail",
];

/// Only one node has a certificate. That and its CA are near their ends, and half a file has taken its place.
pub(super) struct Trouble {
    node: NodeId,
    _files: Files,
}

impl Trouble {
    pub(super) async fn begin(watch: &Watch) -> Self {
        let cluster = &watch.cluster;
        let node = cluster.follower().await;
        let files = Files::new(life(3_650, 20), life(730, 3));
        stop_and_give(cluster, node, &files);
        cluster.restart(node).await;
        files.cut_in_half();
        for series in [
            "ticketrail_certificate_reload_failing",
            "ticketrail_plain_connections{of=\"nodes\"}",
        ] {
            until(series, secs(30), async || {
                let found = number(watch, node, series).await;
                (found > 0.0).then_some(()).ok_or(found)
            })
            .await;
        }
        Self {
            node,
            _files: files,
        }
    }

    /// A client has the wrong port.
    pub(super) async fn call_the_peer_port(&self, cluster: &Cluster) {
        let client = Connector::new(Trust::system(), None).unwrap();
        let connected = client.connect(cluster.peer_address(self.node)).await;
        connected.expect_err("it is no node");
    }

    /// All nodes get these files.
    pub(super) async fn mend(self, cluster: &Cluster, files: &Files) {
        for id in cluster.ids() {
            stop_and_give(cluster, id, files);
        }
        cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
        for id in cluster.ids() {
            cluster.serves(id).await;
        }
    }
}

fn stop_and_give(cluster: &Cluster, id: NodeId, files: &Files) {
    cluster.kill(id);
    for (variable, path) in files.variables() {
        cluster.set_environment(id, variable, path);
    }
}
