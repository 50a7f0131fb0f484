//! Bytes that no client library would send, and peers of another cluster.

use bytes::Bytes;
use prost::Message;
use ticketrail_proto::peer::peer_service_client::PeerServiceClient;
use ticketrail_proto::{peer, v1};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tonic::{Code, Status};

use super::{batch, cluster, invalid, refused};
use crate::support::{Cluster, PATIENCE, channel, item};

/// HTTP/2 by hand: what no client library would send.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn garbage_on_the_wire_hurts_nobody() {
    let cluster = cluster().await;
    let address = &cluster.nodes[0].client_address;
    let mut garbage = TcpStream::connect(address).await.unwrap();
    garbage.write_all(&[0xff; 4_096]).await.unwrap();
    let mut answer = Vec::new();
    // The server says what it thinks of it, or hangs up; it does not wait for more.
    let _ = timeout(PATIENCE, garbage.read_to_end(&mut answer))
        .await
        .expect("it hangs up");

    let mut half = TcpStream::connect(address).await.unwrap();
    half.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        .await
        .unwrap();
    half.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]).await.unwrap();
    half.write_all(&[0, 0, 200, 1, 4]).await.unwrap();

    // A message that says it has 1 GiB: refused at its head.
    let gib = by_hand(&cluster, "PublisherService/Publish", "\0\u{40}\0\0\0start").await;
    invalid::<()>(Err(gib), "request");
    let no_protobuf = by_hand(&cluster, "PublisherService/Publish", "\0\0\0\0\u{3}abc").await;
    invalid::<()>(Err(no_protobuf), "request");
    let no_method = by_hand(&cluster, "PublisherService/Nothing", "\0\0\0\0\0").await;
    refused::<()>(Err(no_method), Code::Unimplemented, "NOT_YET", "");
    cluster
        .publisher(0)
        .publish(batch(vec![item("orders", "still here")]))
        .await
        .unwrap();
    drop(half);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn peers_of_another_cluster_are_refused() {
    let cluster = cluster().await;
    let mut client = PeerServiceClient::new(channel(&cluster.nodes[0].peer_address));
    let view = cluster
        .cluster(0)
        .get_cluster(v1::GetClusterRequest {})
        .await
        .unwrap()
        .into_inner();
    let header = |cluster_id: Bytes| peer::Header {
        cluster_id,
        sender_node_id: 2,
        target_node_id: 1,
        group_id: 0,
        boot_id: 1,
        state_version_max: 1,
    };
    let vote = |cluster_id| peer::VoteRequest {
        header: Some(header(cluster_id)),
        vote: Some(peer::Vote {
            term: 1_000,
            node_id: 2,
            committed: false,
        }),
        ..Default::default()
    };
    let wrong = client.vote(vote(Bytes::from(vec![1; 16]))).await;
    refused(wrong, Code::FailedPrecondition, "WRONG_CLUSTER", "");
    // A sender that is no member here may have been added by an entry that this node has not seen: it is
    // heard, and gets no vote while there is a leader.
    let unknown = client.vote(vote(view.cluster_id.clone())).await.unwrap();
    assert!(!unknown.into_inner().granted);
    let entries = peer::AppendEntriesRequest {
        header: Some(header(Bytes::new())),
        ..Default::default()
    };
    let address = &cluster.nodes[0].peer_address;
    assert_closed(address, b"TRLANE1\x01", &entries.encode_to_vec()).await;
    assert_closed(address, b"TRLANE1\x01", &[0xff; 40]).await;
    assert_closed(address, b"TRLANE1\x09", &[0; 40]).await;
    let after = cluster
        .cluster(0)
        .get_cluster(v1::GetClusterRequest {})
        .await
        .unwrap()
        .into_inner();
    assert_eq!(after.term, view.term, "no vote was moved");
}

/// A lane to the peer listener that begins so is closed without an answer.
async fn assert_closed(address: &str, opening: &[u8; 8], message: &[u8]) {
    let mut lane = TcpStream::connect(address).await.unwrap();
    let length = u32::try_from(message.len()).unwrap().to_le_bytes();
    let sent = [&opening[..], &length, message].concat();
    lane.write_all(&sent).await.unwrap();
    let mut said = Vec::new();
    // An error: it was closed with something unread.
    let _ = timeout(PATIENCE, lane.read_to_end(&mut said))
        .await
        .unwrap();
    assert!(said.is_empty() || said == opening, "{said:?}");
}

/// Sends a body as it is, gRPC framing included, and gives the status of the answer.
async fn by_hand(cluster: &Cluster, method: &str, body: &str) -> Status {
    let mut channel = cluster.channel(0);
    let request = tonic::codegen::http::Request::post(format!("http://x/ticketrail.v1.{method}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(tonic::body::Body::new(body.to_owned()))
        .unwrap();
    std::future::poll_fn(|cx| tower::Service::poll_ready(&mut channel, cx))
        .await
        .unwrap();
    let answer = timeout(PATIENCE, tower::Service::call(&mut channel, request))
        .await
        .unwrap();
    Status::from_header_map(answer.unwrap().headers()).expect("a status without a body")
}
