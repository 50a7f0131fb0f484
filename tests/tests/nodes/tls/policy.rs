//! What a policy refuses, what it leaves open, and how long it holds.

use std::path::Path;

use ticketrail_proto::v1::backup_response::Frame;
use ticketrail_proto::v1::cluster_service_client::ClusterServiceClient;
use ticketrail_proto::v1::{self, TlsPolicy};
use ticketrail_server::RawTls;
use ticketrail_server::backup::{BackupWriter, Identity, LogPosition, restore};
use tonic::{Code, Status};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_types::StatusExt as _;

use super::{of_a_new_ca, until};
use crate::support::{Cluster, channel};

fn has_reason(status: &Status, reason: &str) -> bool {
    let info = status.get_details_error_info();
    status.code() == Code::FailedPrecondition && info.is_some_and(|info| info.reason == reason)
}

impl Cluster {
    async fn ask_for(&self, policy: TlsPolicy) -> Result<v1::SetTlsPolicyResponse, Status> {
        let request = v1::SetTlsPolicyRequest {
            policy: policy.into(),
        };
        Ok(self.cluster(0).set_tls_policy(request).await?.into_inner())
    }

    pub(crate) async fn set_policy(&self, policy: TlsPolicy) {
        until("a policy to be set", async || self.ask_for(policy).await).await;
        for place in 0..self.nodes.len() {
            self.tls_when(place, "the policy", |tls| tls.policy() == policy)
                .await;
        }
    }

    /// A call that the node answers by itself, on a new plain connection.
    async fn plain_call(&self, place: usize) -> Result<(), Status> {
        let mut client = ClusterServiceClient::new(channel(&self.nodes[place].client_address));
        client.get_cluster(v1::GetClusterRequest {}).await.map(drop)
    }

    async fn refuses_plain(&self, place: usize) {
        let status = self.plain_call(place).await.unwrap_err();
        assert!(has_reason(&status, "TLS_REQUIRED"), "{status:?}");
        assert!(status.message().contains("TLS"), "{status:?}");
    }

    async fn back_up(&self, to: &Path) -> Result<(), Status> {
        let frames = self.cluster(0).backup(v1::BackupRequest {}).await?;
        let mut frames = frames.into_inner();
        let Some(Frame::Begun(begun)) = frames.message().await?.and_then(|one| one.frame) else {
            panic!("a backup begins with `begun`");
        };
        let owner = Identity {
            cluster_id: u128::from_be_bytes(begun.cluster_id[..].try_into().unwrap()),
            node_id: begun.node_id,
        };
        let last = LogPosition {
            index: begun.last_index,
            term: begun.last_term,
        };
        let mut writer = BackupWriter::create_in(to, owner, last).unwrap();
        while let Some(next) = frames.message().await? {
            // The queues are empty, so there are no bodies.
            if let Some(Frame::State(state)) = next.frame {
                writer.push_state(&state.data).unwrap();
            }
        }
        writer.finish(0).unwrap();
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_is_required_of_clients_alone_and_health_stays_open() {
    let (settings, connector) = of_a_new_ca();
    let settings = RawTls {
        ca: None,
        between_nodes: Some(false),
        ..settings
    };
    let on_loopback = RawTls {
        plain_loopback: None,
        ..settings.clone()
    };
    let cluster = Cluster::start_with_tls(vec![settings, on_loopback], connector).await;
    cluster.plain_call(0).await.unwrap();

    // It would cut the nodes off from each other.
    until("`require` to be refused", async || {
        match cluster.ask_for(TlsPolicy::Require).await.unwrap_err() {
            status if has_reason(&status, "TLS_NOT_READY") => Ok(()),
            status => Err(status),
        }
    })
    .await;

    cluster.set_policy(TlsPolicy::RequireForClients).await;
    cluster.refuses_plain(0).await;
    cluster.plain_call(1).await.unwrap();
    cluster.writes_through_each_node("orders").await;
    let tls = cluster.tls_when(0, "certificates", |_| true).await;
    assert!(!tls.between_nodes && tls.plain_peers.is_empty(), "{tls:?}");

    let mut health = HealthClient::new(channel(&cluster.nodes[0].client_address));
    until("a plain health check", async || {
        let answer = health.check(HealthCheckRequest::default()).await.unwrap();
        let status = answer.into_inner().status();
        (status == ServingStatus::Serving)
            .then_some(())
            .ok_or(status)
    })
    .await;
    let watched = health.watch(HealthCheckRequest::default()).await.unwrap();
    assert!(watched.into_inner().message().await.unwrap().is_some());

    cluster.set_policy(TlsPolicy::AllowPlain).await;
    cluster.plain_call(0).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_backup_does_not_keep_the_policy() {
    let (settings, connector) = of_a_new_ca();
    let mut cluster = Cluster::start_with_tls(vec![settings], connector).await;
    cluster.writes_through_each_node("orders").await;
    cluster.set_policy(TlsPolicy::Require).await;
    cluster.refuses_plain(0).await;
    let backup = cluster.folder().join("backup");
    until("a backup", async || cluster.back_up(&backup).await).await;

    cluster.stop(0).await.unwrap();
    std::fs::remove_dir_all(cluster.folder_of(0)).unwrap();
    cluster.forget_bootstrap();
    let config = cluster.config(0).validate().unwrap();
    let restored = tokio::task::spawn_blocking(move || restore(&config, &backup, 0, false));
    restored.await.unwrap().unwrap();

    cluster.start_again(0).await;
    // After a write the node has applied all that the backup had.
    cluster.writes_through_each_node("letters").await;
    assert_eq!(cluster.stats(0, "orders 0").await.published, 0);
    let tls = cluster.tls_when(0, "certificates", |_| true).await;
    assert_eq!(tls.policy(), TlsPolicy::AllowPlain);
    cluster.plain_call(0).await.unwrap();

    // Whoever has lost the CA with the machines needs no certificate either.
    cluster.stop(0).await.unwrap();
    (cluster.nodes[0].tls, cluster.connector) = (RawTls::default(), None);
    cluster.start_again(0).await;
    cluster.serving().await;
    cluster.writes_through_each_node("mails").await;
}
