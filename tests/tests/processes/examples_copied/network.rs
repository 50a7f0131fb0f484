//! Ways to the nodes other than a list of IPv4 addresses, in each language.

use std::io;
use std::sync::{Arc, Mutex};

use futures::future::join_all;
use ticketrail_client::{Client, Publication};
use ticketrail_tests::cluster::{Behaviour, Cluster};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::messages::filled;
use super::{Copier, says};

pub(super) async fn all(copiers: [&Copier; 2], cluster: &Cluster) {
    join_all(copiers.map(|copier| ipv6_and_names(copier, cluster))).await;
    join_all(copiers.map(|copier| wrong_lists_are_named(copier, cluster))).await;
    a_node_that_lost_the_others_is_left_behind_a_balancer(copiers, cluster).await;
}

/// One address for all nodes, as a Service of Kubernetes has it: a connection stays with the node that it was given.
struct Balancer {
    port: u16,
    /// Where new connections go.
    node: Arc<Mutex<String>>,
    _task: JoinSet<()>,
}

impl Balancer {
    async fn open(ip: &str, node: &str) -> io::Result<Self> {
        let listener = TcpListener::bind((ip, 0)).await?;
        let port = listener.local_addr()?.port();
        let node = Arc::new(Mutex::new(node.to_owned()));
        let (mut task, chosen) = (JoinSet::new(), node.clone());
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((mut client, _)) = listener.accept().await {
                let node = chosen.lock().unwrap().clone();
                connections.spawn(async move {
                    let mut node = TcpStream::connect(node).await?;
                    tokio::io::copy_bidirectional(&mut client, &mut node).await
                });
            }
        });
        Ok(Self {
            port,
            node,
            _task: task,
        })
    }
}

async fn ipv6_and_names(copier: &Copier, cluster: &Cluster) {
    let v6 = Balancer::open("::1", cluster.address(1)).await;
    let v6 = v6.expect("IPv6 on loopback");
    let v4 = Balancer::open("127.0.0.1", cluster.address(1)).await;
    let v4 = v4.unwrap();
    // It takes connections, and says nothing.
    let silent = TcpListener::bind("[::1]:0").await.unwrap();
    let silent = silent.local_addr().unwrap();
    let lists = [
        format!("http://{silent}/, {},", v6.port),
        format!("{silent},localhost:{}", v4.port),
    ];
    for (number, nodes) in lists.iter().enumerate() {
        let queue = copier.own(&format!("list-{number}"));
        cluster.queue(&queue).create().await;
        let mut publish = copier.start_at(nodes, "publish", &[&queue, "1"]);
        publish.succeeded().await;
        assert_eq!(cluster.stats(&queue).await.published, 1, "{nodes}");
    }
}

async fn wrong_lists_are_named(copier: &Copier, cluster: &Cluster) {
    let with_tls = format!("https://{}", cluster.address(1));
    let no_port = "`localhost` is not host:port";
    for (nodes, named) in [("localhost", no_port), (&with_tls, "it does not speak TLS")] {
        let mut publish = copier.start_at(nodes, "publish", &["none", "1"]);
        assert!(!publish.ended().await.success());
        let errors = publish.errors();
        assert!(errors.contains(named), "{errors}");
    }
}

async fn a_node_that_lost_the_others_is_left_behind_a_balancer(
    copiers: [&Copier; 2],
    cluster: &Cluster,
) {
    let (leader, lonely) = (cluster.leader().await, cluster.follower().await);
    let service = Balancer::open("127.0.0.1", cluster.address(lonely)).await;
    let service = service.unwrap();
    let nodes = format!("127.0.0.1:{}", service.port);
    let workers = join_all(copiers.map(async |copier| {
        let queue = copier.own("balanced");
        filled(cluster, &queue, &[b"before"]).await;
        let workers = copier.start_at(&nodes, "workers", &[&queue, "1"]);
        says(&workers, "done before", 1).await;
        (queue, workers)
    }));
    let workers = workers.await;
    cluster.links_of(lonely, Behaviour::CUT);
    cluster
        .address(leader)
        .clone_into(&mut service.node.lock().unwrap());
    let client = Client::connect([cluster.address(leader)]).await.unwrap();
    for (queue, workers) in &workers {
        let after = Publication::to_queue(queue, "after");
        client.publish([after]).await.unwrap();
        says(workers, "done after", 1).await;
    }
}
