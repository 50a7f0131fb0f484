//! The metrics of a closed cluster.

use ticketrail_proto::v1::Right;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::until;
use crate::support::{Cluster, allow, allow_in};

/// The whole answer, or nothing if the port is not open yet.
async fn get(address: &str, path: &str, token: &str) -> String {
    let Ok(mut stream) = TcpStream::connect(address).await else {
        return String::new();
    };
    let login = match token {
        "" => String::new(),
        token => format!("Authorization: Bearer {token}\r\n"),
    };
    let request = format!("GET {path} HTTP/1.0\r\n{login}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    answer
}

#[tokio::test]
async fn metrics_need_a_user_who_may_watch_everything_and_health_needs_none() {
    let mut cluster = Cluster::start_closed(1).await;
    let all = cluster
        .user("all", &[allow_in("*", Right::Watch, "*")])
        .await;
    let some = cluster.user("some", &[allow(Right::Watch, "*")]).await;
    cluster.stop(0).await.unwrap();
    let free = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = free.local_addr().unwrap().to_string();
    drop(free);
    cluster.metrics.listen = Some(address.clone());
    cluster.start_again(0).await;
    let code = async |path: &str, token: &str| {
        let answer = get(&address, path, token).await;
        answer.split(' ').nth(1).unwrap_or_default().to_owned()
    };
    until("readiness", async || code("/readyz", "").await == "200").await;
    assert_eq!(code("/healthz", "").await, "200");
    for path in ["/metrics", "/targets"] {
        assert_eq!(code(path, "").await, "401");
        assert_eq!(code(path, &some.token).await, "403");
    }
    let metrics = get(&address, "/metrics", &all.token).await;
    assert!(metrics.contains("\nticketrail_open 0\n"), "{metrics}");
}
