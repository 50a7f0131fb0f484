//! A second protocol beside gRPC gets TLS, logins, permissions, limits and the stop without code of its own for them.

mod protocol;

use ticketrail_gateway::Port;
use ticketrail_proto::v1::{self, Right};
use ticketrail_server::{RawLimits, RawTls};
use ticketrail_tls::Stream;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::support::{Cluster, PATIENCE, allow};
use crate::tls::{of_a_new_ca, until};

struct Client(BufReader<Stream<TcpStream>>);

impl Client {
    async fn plain(address: &str) -> Self {
        let stream = TcpStream::connect(address).await.unwrap();
        Self(BufReader::new(Stream::plain(stream)))
    }

    async fn encrypted(cluster: &Cluster, address: &str) -> Self {
        let connector = cluster.connector.as_ref().unwrap();
        Self(BufReader::new(connector.connect(address).await.unwrap()))
    }

    async fn read(&mut self) -> String {
        let mut line = String::new();
        let read = timeout(PATIENCE, self.0.read_line(&mut line));
        read.await.unwrap().unwrap();
        line.trim_end().to_owned()
    }

    async fn ask(&mut self, line: &str) -> String {
        self.0
            .write_all(format!("{line}\n").as_bytes())
            .await
            .unwrap();
        self.0.flush().await.unwrap();
        self.read().await
    }
}

#[track_caller]
fn assert_refused(answer: String, reason: &str) {
    assert!(answer.starts_with(&format!("ERROR {reason} ")), "{answer}");
}

/// Restarts the only node with a port for lines, creates the queue `orders`, and returns the port's address.
async fn add_port(cluster: &mut Cluster) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    cluster.stop(0).await.unwrap();
    let port = Port::new(protocol::Lines, listener);
    cluster.start_again_with(0, vec![port]).await;
    cluster.serving().await;
    cluster.queue("orders").await;
    address
}

#[tokio::test]
async fn a_client_logs_in_publishes_and_consumes_with_and_without_tls() {
    let (settings, connector) = of_a_new_ca();
    let settings = RawTls {
        plain_loopback: Some(true),
        ..settings
    };
    let mut cluster = Cluster::start_closed_with_tls(vec![settings], connector).await;
    let address = add_port(&mut cluster).await;
    for (name, encrypted) in [("plain", false), ("encrypted", true)] {
        let mut client = match encrypted {
            true => Client::encrypted(&cluster, &address).await,
            false => Client::plain(&address).await,
        };
        let rights = [Right::Publish, Right::Consume].map(|right| allow(right, "orders"));
        let token = cluster.user(name, &rights).await.token;
        assert_refused(client.ask("PUBLISH orders tea").await, "NOT_LOGGED_IN");
        assert_refused(client.ask("LOGIN wrong").await, "NOT_LOGGED_IN");
        assert_eq!(
            client.ask(&format!("LOGIN {token}")).await,
            format!("OK {name}")
        );
        assert_refused(client.ask("PUBLISH salaries tea").await, "NOT_ALLOWED");
        assert_refused(client.ask("CONSUME salaries").await, "NOT_ALLOWED");

        assert_eq!(client.ask("PUBLISH orders green tea").await, "OK");
        assert_eq!(client.ask("CONSUME orders").await, "OK");
        assert_eq!(client.read().await, "MESSAGE 1 green tea");
        assert_eq!(client.ask("ACK 1").await, "OK");
        let stats = cluster.stats(0, "orders").await;
        assert_eq!((stats.ready, stats.in_flight), (0, 0));

        let listed = cluster
            .cluster(0)
            .list_clients(v1::ListClientsRequest::default())
            .await;
        let listed = listed.unwrap().into_inner().clients;
        let listed = listed.iter().find(|client| client.user == name).unwrap();
        assert_eq!((listed.encrypted, listed.consumers.len()), (encrypted, 1));

        cluster.disallow(name, &rights[1..]).await;
        assert_refused(client.read().await, "NOT_ALLOWED");
    }
}

#[tokio::test]
async fn the_tls_policy_refuses_plain_clients() {
    let (settings, connector) = of_a_new_ca();
    let mut cluster = Cluster::start_with_tls(vec![settings], connector).await;
    let address = add_port(&mut cluster).await;
    cluster.set_policy(v1::TlsPolicy::Require).await;
    let mut plain = Client::plain(&address).await;
    assert_refused(plain.ask("PUBLISH orders tea").await, "TLS_REQUIRED");
    let mut encrypted = Client::encrypted(&cluster, &address).await;
    assert_eq!(encrypted.ask("PUBLISH orders tea").await, "OK");
}

#[tokio::test]
async fn a_stop_waits_for_the_ack_of_a_message_from_grpc() {
    let mut cluster = Cluster::start(1).await;
    let mut client = Client::plain(&add_port(&mut cluster).await).await;
    cluster.publish(0, 7..8).await;
    assert_eq!(client.ask("CONSUME orders").await, "OK");
    assert_eq!(client.read().await, "MESSAGE 1 7");
    cluster.ask_to_stop(0);
    assert_eq!(client.read().await, "GOAWAY");
    assert_eq!(client.ask("ACK 1").await, "OK");
    assert_refused(client.read().await, "SHUTTING_DOWN");
    cluster.stopped(0).await.unwrap();
}

#[tokio::test]
async fn all_ports_for_clients_share_connections_max() {
    let limits = RawLimits {
        connections_max: Some(4),
        ..RawLimits::default()
    };
    let mut cluster = Cluster::start_with(1, limits).await;
    let address = add_port(&mut cluster).await;
    let mut of_grpc = Vec::new();
    for _ in 0..4 {
        // The connections of the set-up may still be closing.
        let connected = until("a gRPC connection", async || {
            let mut client = cluster.cluster(0);
            client
                .get_cluster(v1::GetClusterRequest {})
                .await
                .map(|_| client)
        });
        of_grpc.push(connected.await);
    }
    let refusal = Client::plain(&address).await.read().await;
    assert!(refusal.contains("limits.connections_max"), "{refusal}");
    of_grpc.pop();
    until("room for a connection", async || {
        let answer = Client::plain(&address)
            .await
            .ask("PUBLISH orders tea")
            .await;
        (answer == "OK").then_some(()).ok_or(answer)
    })
    .await;
}
