//! TLS has buffers of its own. Nothing may stay in them, however large a message is and however slowly it is read.

use std::time::Duration;

use bytes::Bytes;
use ticketrail_proto::v1::consumer_service_client::ConsumerServiceClient;
use ticketrail_proto::v1::{self, consume_request, consume_response};
use ticketrail_server::RawTls;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket};
use tokio::time::{sleep, timeout};
use tokio_stream::StreamExt as _;

use super::{of_a_new_ca, until};
use crate::streams::open;
use crate::support::{Cluster, endpoint, item, over_tls, seconds};

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;
/// Around a record of TLS, a read, and a write between nodes; then more than the kernel's buffers hold.
const SIZES: [usize; 14] = [
    1,
    16 * KIB - 1,
    16 * KIB + 1,
    64 * KIB,
    256 * KIB + 1,
    MIB,
    MIB,
    MIB,
    MIB,
    MIB,
    MIB,
    MIB,
    MIB,
    1,
];
/// Less than the 20 s after which the node pings an idle connection, which would push out what stayed behind.
const SILENCE_MAX: Duration = Duration::from_secs(15);

fn body(place: usize) -> Bytes {
    vec![b'a' + place as u8; SIZES[place]].into()
}

/// Passes one connection on to `target`, and reads the answers slowly.
async fn slow_line(listener: TcpListener, target: String) -> std::io::Result<()> {
    let (mut client, _) = listener.accept().await?;
    let socket = TcpSocket::new_v4()?;
    socket.set_recv_buffer_size(64 * KIB as u32)?;
    let mut server = socket.connect(target.parse().unwrap()).await?;
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) =
        (client.split(), server.split());
    let back = async {
        let mut buffer = vec![0; 32 * KIB];
        while let count @ 1.. = from_server.read(&mut buffer).await? {
            to_client.write_all(&buffer[..count]).await?;
            sleep(Duration::from_millis(2)).await;
        }
        Ok(())
    };
    tokio::select! {
        ended = back => ended,
        ended = tokio::io::copy(&mut from_client, &mut to_server) => ended.map(drop),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_messages_reach_a_slow_reader_whole() {
    let (settings, connector) = of_a_new_ca();
    let settings = RawTls {
        require: Some(true),
        ..settings
    };
    let cluster = Cluster::start_with_tls(vec![settings; 2], connector.clone()).await;
    cluster.writes_through_each_node("orders").await;
    // Its publishes go to the leader and come back as entries.
    let follower = 1 - cluster.leader().await;
    let publisher = cluster.publisher(follower);
    for place in 0..SIZES.len() {
        let request = v1::PublishRequest {
            items: vec![item("orders 0", body(place))],
            request_id: format!("message {place}"),
            ..Default::default()
        };
        until("a confirm", async || {
            let mut publisher = publisher.clone();
            let answer = timeout(SILENCE_MAX, publisher.publish(request.clone())).await;
            answer.expect("an answer without a push")
        })
        .await;
    }

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    // With such windows the socket holds the node back, and no frame of the client wakes it.
    let slow = endpoint(&listener.local_addr().unwrap().to_string())
        .initial_stream_window_size(64 * MIB as u32)
        .initial_connection_window_size(64 * MIB as u32);
    let target = cluster.nodes[follower].client_address.clone();
    let line = tokio::spawn(slow_line(listener, target));
    let mut consumer =
        ConsumerServiceClient::new(over_tls(slow, connector)).max_decoding_message_size(usize::MAX);
    let open = v1::ConsumeOpen {
        queue: "orders 0".to_owned(),
        lease_duration: seconds(600),
        ..open(100)
    };
    let frame = Some(consume_request::Frame::Open(open));
    let frames = tokio_stream::once(v1::ConsumeRequest { frame }).chain(tokio_stream::pending());
    let mut answers = consumer.consume(frames).await.unwrap().into_inner();
    let mut bodies = Vec::new();
    while bodies.len() < SIZES.len() {
        let next = timeout(SILENCE_MAX, answers.message()).await;
        let next = next.expect("a frame without a push").unwrap().unwrap();
        if let Some(consume_response::Frame::Deliveries(frame)) = next.frame {
            bodies.extend(
                frame
                    .deliveries
                    .into_iter()
                    .map(|one| one.message.unwrap().body),
            );
        }
    }
    for (place, found) in bodies.iter().enumerate() {
        assert!(*found == body(place), "message {place} differs");
    }
    line.abort();
}
