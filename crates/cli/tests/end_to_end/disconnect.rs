//! `cluster disconnect`.

use ticketrail_client::{Client, Publication};

use crate::dev::{Dev, base_port};
use crate::queues::says;
use crate::scripts::until;

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_closes_a_connection_on_whichever_node_has_it() {
    let (folder, port) = (tempfile::tempdir().unwrap(), base_port());
    let mut dev = Dev::start(folder.path(), port);
    says(&dev, "queue create orders");
    let second_node = format!("http://127.0.0.1:{}", port + 1);
    let client = Client::connect([&second_node]).await.unwrap();
    let order = || [Publication::to_queue("orders", "an order")];
    client.publish(order()).await.unwrap();
    let publishers = || dev.json(&["cluster", "clients", "--publishes-to", "orders"]);
    let listed = publishers().remove(0);
    let address = listed["address"].as_str().unwrap();

    let disconnect = format!("cluster disconnect {address}");
    fails(&dev, &format!("{disconnect} --node 1"), 1, "node 1 has no");
    fails(&dev, &format!("{disconnect} --node 9"), 1, "NODE_NOT_FOUND");
    assert_eq!(publishers().len(), 1);

    let closed = dev.json(&["cluster", "disconnect", address]);
    let ours = closed.iter().find(|one| one["node_id"] == 2).unwrap();
    assert_eq!(ours["address"], address);
    assert_eq!(ours["protocol"], "grpc");
    until("the end of the connection", || {
        publishers().is_empty().then_some(())
    });
    until("the audit entry", || {
        let mut entries = dev.json(&["audit", "--action", "CloseConnection"]);
        entries.retain(|one| one["node_id"] == 2 && one.to_string().contains(address));
        entries.pop()
    });
    // The client is not kept out.
    client.publish(order()).await.unwrap();

    let unknown = "cluster disconnect 127.0.0.1:1";
    fails(&dev, unknown, 1, "no node has a connection");
    fails(&dev, "cluster disconnect nowhere", 2, "nowhere");
    dev.press("k 3");
    dev.line("node 3 was killed");
    fails(
        &dev,
        &format!("{unknown} --node 3"),
        3,
        "could not be asked",
    );
}

#[track_caller]
fn fails(dev: &Dev, line: &str, wanted_code: i32, words: &str) {
    let (code, said) = dev.refused(&line.split(' ').collect::<Vec<_>>());
    assert!(
        code == wanted_code && said.contains(words),
        "{line}: {code}: {said}"
    );
}
