//! The certificates of clients, and that of a node on the port for clients.

use std::ops::Range;
use std::time::SystemTime;

use ticketrail_proto::v1::cluster_service_client::ClusterServiceClient;
use ticketrail_server::{Listeners, RawConfig, RawTls, run_on};
use ticketrail_tls::{
    CLUSTER_NAME, Ca, ClientIdentity, Connector, Issued, KeyPair, NODE_NAME, Pem, Trust,
};
use tokio::net::TcpListener;
use tonic::Request;

use super::*;
use crate::support::{Cluster, endpoint, grpc_on, over_tls};

fn valid() -> Range<SystemTime> {
    let day = Duration::from_secs(86_400);
    SystemTime::now() - day..SystemTime::now() + 365 * day
}

pub(super) fn of_a_new_ca() -> (RawTls, Connector, Ca) {
    let (ca, own) = Ca::create(valid()).unwrap();
    let node = ca
        .issue("a node", &[CLUSTER_NAME, NODE_NAME], valid())
        .unwrap();
    let trust = Trust::read(&Pem::text("the CA", &own.certificate)).unwrap();
    let settings = RawTls {
        certificate: Some(node.certificate),
        key: Some(node.key),
        ca: Some(own.certificate),
        ..RawTls::default()
    };
    (settings, Connector::new(trust, None).unwrap(), ca)
}

fn showing(cluster: &Cluster, issued: &Issued) -> Channel {
    let identity = ClientIdentity::read(&issued.pair()).unwrap();
    let connector = cluster
        .connector
        .as_ref()
        .unwrap()
        .with_identity(Some(identity));
    over_tls(endpoint(&cluster.nodes[0].client_address), connector)
}

fn certificate(name: &str) -> Kind {
    Kind::CertificateName(name.to_owned())
}

#[tokio::test]
async fn a_certificate_logs_in_once_it_belongs_to_a_user() {
    let (settings, connector, ca) = of_a_new_ca();
    let cluster = Cluster::start_closed_with_tls(vec![settings], connector).await;
    let shop = showing(&cluster, &ca.issue_client("the shop", valid()).unwrap());
    let mut status = ClusterServiceClient::new(shop.clone());
    let answer = status.get_cluster(v1::GetClusterRequest {}).await;
    assert!(refused(answer, Reason::NotLoggedIn).contains("`the shop` belongs to no user"));
    cluster
        .user_with("shop", &[], certificate("the shop"))
        .await;
    assert_eq!(name(&shop).await, "shop");
    cluster
        .update_user("shop", |update| update.disabled = Some(true))
        .await;
    refused(who(&shop).await, Reason::NotLoggedIn);
}

#[tokio::test]
async fn only_the_ca_for_clients_vouches_for_a_name() {
    let ((mut settings, connector, of_nodes), (other, _, of_clients)) =
        (of_a_new_ca(), of_a_new_ca());
    settings.client_ca = other.ca;
    let cluster = Cluster::start_closed_with_tls(vec![settings], connector).await;
    cluster
        .user_with("shop", &[], certificate("shop.example"))
        .await;
    let by_dns_name = of_clients
        .issue("a pod", &["shop.example"], valid())
        .unwrap();
    assert_eq!(name(&showing(&cluster, &by_dns_name)).await, "shop");
    let expired = SystemTime::UNIX_EPOCH..valid().start;
    for (issued, words) in [
        (
            of_nodes.issue_client("shop.example", valid()),
            "was issued by",
        ),
        (
            of_clients.issue_client("shop.example", expired),
            "expired on",
        ),
    ] {
        let channel = showing(&cluster, &issued.unwrap());
        let said = who(&channel).await.unwrap().certificate_refusal;
        assert!(said.contains(words), "{said}");
        let mut status = ClusterServiceClient::new(channel);
        let answer = status.get_cluster(v1::GetClusterRequest {}).await;
        let said = refused(answer, Reason::NotLoggedIn);
        assert!(said.contains(words), "{said}");

        let request = v1::GetLoginActivityRequest::default();
        let seen = cluster.users(0).get_login_activity(request).await;
        let refusals = seen.unwrap().into_inner().refusals;
        let has_cause = |one: &v1::AccessCount| {
            one.login_failure.contains(words) && !one.login_failure.contains("clock")
        };
        assert!(refusals.iter().any(has_cause), "{refusals:?}");
    }
}

#[tokio::test]
async fn a_login_ends_with_its_certificate_and_a_renewed_one_gets_in_on_the_same_channel() {
    let (settings, connector, ca) = of_a_new_ca();
    let cluster = Cluster::start_closed_with_tls(vec![settings], connector.clone()).await;
    cluster.user_with("shop", &[], certificate("shop")).await;
    let file = cluster.folder().join("shop.pem");
    let issue = |end| {
        let issued = ca.issue_client("shop", valid().start..end).unwrap();
        std::fs::write(&file, issued.certificate + &issued.key).unwrap();
    };
    issue(SystemTime::now() + Duration::from_secs(1));
    let key = Pem::file(&file).unwrap();
    let pair = KeyPair {
        certificate: key.clone(),
        key,
    };
    let connector = connector.with_identity(Some(ClientIdentity::read(&pair).unwrap()));
    let channel = over_tls(endpoint(&cluster.nodes[0].client_address), connector);
    let status = async || {
        let mut client = ClusterServiceClient::new(channel.clone());
        client.get_cluster(v1::GetClusterRequest {}).await
    };
    until("the expiry", async || {
        status()
            .await
            .is_err_and(|refusal| refusal.message().contains("expired on"))
    })
    .await;
    issue(valid().end);
    until("a new login", async || status().await.is_ok()).await;
}

fn as_node_2<T>(request: T) -> Request<T> {
    let mut request = Request::new(request);
    request
        .metadata_mut()
        .insert("ticketrail-node", 2_u64.into());
    request
}

#[tokio::test]
async fn the_certificate_of_a_node_serves_only_its_own_join() {
    let (settings, connector, ca) = of_a_new_ca();
    let cluster = Cluster::start_closed_with_tls(vec![settings], connector).await;
    let channel = showing(
        &cluster,
        &ca.issue("a node", &[NODE_NAME], valid()).unwrap(),
    );
    let mut node = ClusterServiceClient::new(channel.clone());
    let status = v1::GetClusterRequest {};
    node.get_cluster(as_node_2(status)).await.unwrap();
    let other = as_node_2(v1::PromoteNodeRequest { node_id: 1 });
    refused(node.promote_node(other).await, Reason::NotAllowed);
    let list = as_node_2(v1::ListUsersRequest::default());
    let answer = UserServiceClient::new(channel).list_users(list).await;
    refused(answer, Reason::NotAllowed);

    let of_a_client = showing(&cluster, &ca.issue_client(NODE_NAME, valid()).unwrap());
    let mut client = ClusterServiceClient::new(of_a_client);
    refused(
        client.get_cluster(as_node_2(status)).await,
        Reason::NotLoggedIn,
    );
}

#[tokio::test]
async fn a_node_joins_a_closed_cluster_by_its_certificate() {
    let (settings, connector, _) = of_a_new_ca();
    let cluster = Cluster::start_closed_with_tls(vec![settings.clone()], connector.clone()).await;
    let listeners = Listeners {
        clients: grpc_on(TcpListener::bind("127.0.0.1:0").await.unwrap()),
        peers: TcpListener::bind("127.0.0.1:0").await.unwrap(),
    };
    let address = listeners.clients[0]
        .listener
        .local_addr()
        .unwrap()
        .to_string();
    let config = RawConfig {
        node_id: Some(2),
        listen: Some(address.clone()),
        peer_listen: Some(listeners.peers.local_addr().unwrap().to_string()),
        data_dir: Some(cluster.folder().join("node-2")),
        join: Some(cluster.nodes[0].client_address.clone()),
        tls: settings,
        ..RawConfig::default()
    };
    let joins = run_on(config.validate().unwrap(), listeners, async {
        until("its vote", async || {
            let seen = cluster
                .cluster(0)
                .get_cluster(v1::GetClusterRequest {})
                .await;
            let nodes = seen.unwrap().into_inner().nodes;
            nodes.iter().any(|node| node.node_id == 2 && node.voter)
        })
        .await;
        let stranger = who(&over_tls(endpoint(&address), connector)).await;
        assert!(!stranger.unwrap().open);
    });
    joins.await.unwrap();
}
