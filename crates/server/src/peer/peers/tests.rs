use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use ticketrail_proto::peer::{NotProposed, Taken};
use tokio::net::TcpListener;

use super::super::wire;
use super::*;

const LEADER: NodeId = NodeId(2);

/// Returns the `Peers` of node 1, and a listener at the address that node 1 has for the leader.
async fn peers() -> (Peers, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let peers = Peers::new(
        me(NodeId(1)),
        DiskId(1),
        Arc::new(|| 1_000),
        None,
        Encryption::default(),
    );
    let addresses = BTreeMap::from([(LEADER, address)]);
    peers.set_addresses(&addresses).unwrap();
    (peers, listener)
}

fn me(node: NodeId) -> LocalNode {
    LocalNode {
        cluster_id: 7,
        node,
        boot: BootId(5),
    }
}

fn forward(peers: &Peers) -> BoxFuture<'static, Result<(), LinkError>> {
    let forward = Forward {
        term: 3,
        commands: vec![Bytes::from_static(b"publish")],
        urgency: Urgency::Now,
    };
    Link::forward(peers, LEADER, forward)
}

/// Accepts the next connection, reads a request if `reads`, answers with `says`, and closes.
async fn answer(listener: &TcpListener, reads: bool, says: Option<forward_response::Result>) {
    let (mut stream, _) = listener.accept().await.unwrap();
    assert_eq!(Kind::accept(&mut stream).await.unwrap(), Kind::Forwards);
    let (mut requests, mut answers) = wire::messages::<_, ForwardRequest, _>(stream);
    if reads {
        requests.next().await.unwrap().unwrap();
    }
    if says.is_some() {
        let header = Some(me(LEADER).header_to(NodeId(1)));
        let response = ForwardResponse {
            header,
            request_id: 3,
            result: says,
        };
        answers.send(response).await.unwrap();
    }
}

#[tokio::test]
async fn commands_whose_connection_breaks_may_have_been_taken() {
    let (peers, listener) = peers().await;
    for reads in [true, false] {
        let (forwarded, ()) = tokio::join!(forward(&peers), answer(&listener, reads, None));
        assert_eq!(forwarded, Err(LinkError::Broken), "read: {reads}");
    }
}

#[tokio::test]
async fn commands_were_not_taken_where_the_leader_says_so_or_nobody_listens() {
    let (peers, listener) = peers().await;
    let taken = forward_response::Result::Taken(Taken {});
    let refused = forward_response::Result::NotProposed(NotProposed::default());
    for (says, expected) in [(taken, Ok(())), (refused, Err(LinkError::NotTaken))] {
        let (forwarded, ()) = tokio::join!(forward(&peers), answer(&listener, true, Some(says)));
        assert_eq!(forwarded, expected);
    }
    drop(listener);
    assert_eq!(forward(&peers).await, Err(LinkError::NotTaken));
}
