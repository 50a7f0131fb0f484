//! Who has no certificate of a node is no node.

use std::fs;
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use hyper_util::rt::TokioIo;
use ticketrail_proto::peer::HelloRequest;
use ticketrail_proto::peer::peer_service_client::PeerServiceClient;
use ticketrail_tests::cluster::members::Entrance;
use ticketrail_tests::cluster::tls::{NODE_NAMES, days};
use ticketrail_tests::cluster::{Clients, READY_WITHIN, Refused, within};
use ticketrail_tls::{
    CLUSTER_NAME, Certificates, HandshakeError, Issued, NODE_NAME, NodeProtocol, Pem, Settings,
    Stream,
};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::time::timeout;
use tonic::transport::{Channel, Endpoint};

use super::assert_says;
use super::site::{CA_FILE, Site};

/// The opening of a pipeline for entries, which a node repeats if it serves it.
const OPENING: &[u8; 8] = b"TRLANE1\x01";

/// What a node has that shows this certificate, trusts these CAs, and takes `node_name` for the name of nodes.
pub(super) fn certificates(issued: &Issued, cas: &str, node_name: &str) -> Certificates {
    let settings = Settings {
        for_clients: issued.pair(),
        for_nodes: None,
        ca: Some(Pem::text("the CAs", cas)),
        client_ca: None,
        node_name: Some(node_name.to_owned()),
    };
    Certificates::new(settings).unwrap()
}

async fn connect(
    own: &Certificates,
    address: &str,
    protocol: NodeProtocol,
) -> Result<Stream<TcpStream>, HandshakeError> {
    let stream = TcpStream::connect(address).await.unwrap();
    timeout(READY_WITHIN, own.connect_node(stream, protocol))
        .await
        .unwrap()
}

/// Whether `PeerService` answers. To a greeting without a header its answer is `WRONG_CLUSTER`, and it does nothing.
async fn answers_as_a_peer(channel: Channel) -> bool {
    let request = within(READY_WITHIN, HelloRequest::default());
    let answer = PeerServiceClient::new(channel).hello(request).await;
    Refused::from(&answer.unwrap_err()).reason == "WRONG_CLUSTER"
}

async fn serves_a_pipeline(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> bool {
    let mut repeated = [0; 8];
    let exchange = async {
        stream.write_all(OPENING).await?;
        stream.flush().await?;
        stream.read_exact(&mut repeated).await
    };
    let ended = timeout(READY_WITHIN, exchange).await.unwrap();
    ended.is_ok() && repeated == *OPENING
}

fn channel_on(stream: Stream<TcpStream>) -> Channel {
    let stream = Arc::new(Mutex::new(Some(TokioIo::new(stream))));
    let connect = tower::service_fn(move |_| {
        std::future::ready(stream.lock().unwrap().take().ok_or("it has ended"))
    });
    Endpoint::from_static("http://node").connect_with_connector_lazy(connect)
}

pub(super) async fn the_port_of_the_nodes_answers_only_nodes(site: &Site) {
    let address = site.cluster.peer_address(1);
    let ca = fs::read_to_string(site.file(CA_FILE)).unwrap();
    let issue = |names: &[&str]| site.ca().issue("a test", names, days(-1..1)).unwrap();

    // A node gets both, so the refusals below are not those of a wrong question.
    let node = certificates(&issue(&NODE_NAMES), &ca, NODE_NAME);
    let calls = connect(&node, address, NodeProtocol::Calls).await.unwrap();
    assert!(answers_as_a_peer(channel_on(calls)).await);
    let pipeline = connect(&node, address, NodeProtocol::Pipeline).await;
    assert!(serves_a_pipeline(pipeline.unwrap()).await);

    // Both accept the node's certificate, so it is the node that refuses.
    let client = certificates(&issue(&[CLUSTER_NAME]), &ca, CLUSTER_NAME);
    let both_cas = format!("{ca}{}", site.other_ca.pem);
    let of_another_ca = certificates(&site.other_ca.node(), &both_cas, NODE_NAME);
    for stranger in [client, of_another_ca] {
        for protocol in [NodeProtocol::Calls, NodeProtocol::Pipeline] {
            let refused = connect(&stranger, address, protocol).await.unwrap_err();
            assert_says(
                &refused.to_string(),
                &["does not accept this node's certificate"],
            );
        }
    }
    site.cluster.says(1, "is not that of a node").await;

    assert!(!answers_as_a_peer(Clients::of(address).channel).await);
    assert!(!serves_a_pipeline(TcpStream::connect(address).await.unwrap()).await);

    let as_a_client = Clients::over_tls(address, site.cluster.connector().unwrap());
    assert!(!answers_as_a_peer(as_a_client.channel).await);
    let line = format!("ticketrail --endpoints {address} --ca {CA_FILE} queue list");
    site.refused(&line, &["clients connect to a node's `listen`"])
        .await;
    a_certificate_is_demanded(address).await;
}

/// Our own libraries cannot ask for a pipeline without showing a certificate.
async fn a_certificate_is_demanded(address: &str) {
    let mut openssl = Command::new("openssl");
    openssl.args([
        "s_client",
        "-quiet",
        "-alpn",
        "ticketrail-pipeline",
        "-connect",
        address,
    ]);
    openssl.stdin(Stdio::null()).kill_on_drop(true);
    let output = timeout(READY_WITHIN, openssl.output()).await.unwrap();
    let output = output.expect("`openssl` is installed");
    assert_says(
        &String::from_utf8_lossy(&output.stderr),
        &["certificate required"],
    );
    assert_eq!(output.stdout, b"", "the node sent its welcome");
}

pub(super) async fn a_stranger_can_neither_join_nor_be_added(site: &mut Site) {
    let own = site.ca().certificate().subject.clone();
    let other = site.other_ca.ca.certificate().subject.clone();
    let (issued_by_own, issued_by_other) =
        (format!("issued by `{own}`"), format!("issued by `{other}`"));
    // The file of the CA is no secret. With it a stranger gets as far as to ask the cluster, which wants a login.
    let mut knows_the_ca = site.other_ca.settings();
    let ca = fs::read_to_string(site.file(CA_FILE)).unwrap();
    knows_the_ca["ca"] = format!("{ca}{}", site.other_ca.pem).into();
    let strangers = [
        (11, Entrance::Join, None, "this node has no certificate"),
        (
            12,
            Entrance::Join,
            Some(site.other_ca.settings()),
            &*issued_by_own,
        ),
        (
            13,
            Entrance::Join,
            Some(knows_the_ca),
            "requires authentication",
        ),
        (14, Entrance::Wait, None, "TLS"),
        (
            15,
            Entrance::Wait,
            Some(site.other_ca.settings()),
            &*issued_by_other,
        ),
    ];
    // All before the first runs, or the others would ask it.
    for (id, entrance, tls, _) in &strangers {
        site.cluster.prepare_node(*id, *entrance);
        site.cluster.set_tls_settings(*id, tls.clone());
    }
    for (id, entrance, _, why) in strangers {
        site.cluster.spawn(id);
        if entrance == Entrance::Join {
            site.cluster.says(id, why).await;
        } else {
            site.cluster.says(id, "waiting to be added").await;
            let (peer, client) = (site.cluster.peer_address(id), site.cluster.address(id));
            let add = format!("ticketrail cluster add {id} --peer {peer} --client {client}");
            site.refused(&add, &[&format!("node {id}"), why]).await;
        }
        site.cluster.forget(id);
    }
    let members = site.cluster.members().await;
    assert_eq!(members.into_keys().collect::<Vec<_>>(), [1, 2, 3]);
}
