//! Nodes with certificates. The tests with real processes are in `tests/tests/processes/tls`.

mod issuers;
mod large;
mod policy;

use std::fmt::Debug;
use std::time::{Duration, SystemTime};

use ticketrail_proto::v1;
use ticketrail_server::RawTls;
use ticketrail_tls::{CLUSTER_NAME, Ca, Connector, NODE_NAME, Pem, Trust};
use tokio::time::{Instant, sleep};

use crate::support::{Cluster, PATIENCE};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The settings of a node with a certificate of a new CA, and what a client of it connects with.
pub(crate) fn of_a_new_ca() -> (RawTls, Connector) {
    let valid = SystemTime::now() - DAY..SystemTime::now() + 365 * DAY;
    let (ca, own) = Ca::create(valid.clone()).unwrap();
    let node = ca
        .issue("a node", &[CLUSTER_NAME, NODE_NAME], valid)
        .unwrap();
    let trust = Trust::read(&Pem::text("the CA", &own.certificate)).unwrap();
    let settings = RawTls {
        certificate: Some(node.certificate),
        key: Some(node.key),
        ca: Some(own.certificate),
        plain_loopback: Some(false),
        ..RawTls::default()
    };
    (settings, Connector::new(trust, None).unwrap())
}

/// Looks until the condition gives a value.
pub(crate) async fn until<T, E: Debug>(
    what: &str,
    mut look: impl AsyncFnMut() -> Result<T, E>,
) -> T {
    let end = Instant::now() + PATIENCE;
    loop {
        match look().await {
            Ok(value) => return value,
            Err(seen) => assert!(Instant::now() < end, "waited for {what}: {seen:?}"),
        }
        sleep(Duration::from_millis(20)).await;
    }
}

impl Cluster {
    /// What a node says of its TLS, as soon as that is so.
    async fn tls_when(
        &self,
        place: usize,
        what: &str,
        is_so: impl Fn(&v1::NodeTls) -> bool,
    ) -> v1::NodeTls {
        until(what, async || {
            let answer = self
                .cluster(place)
                .get_cluster(v1::GetClusterRequest {})
                .await;
            match answer.map(|answer| answer.into_inner().tls) {
                Ok(Some(tls)) if is_so(&tls) => Ok(tls),
                other => Err(other),
            }
        })
        .await
    }

    /// Makes a queue through each node. Each call needs the leader and a majority.
    async fn writes_through_each_node(&self, queue: &str) {
        for place in 0..self.nodes.len() {
            let request = v1::CreateQueueRequest {
                name: format!("{queue} {place}"),
                ..Default::default()
            };
            let create = async || self.topology(place).create_queue(request.clone()).await;
            until("a queue to be created", create).await;
        }
    }
}
