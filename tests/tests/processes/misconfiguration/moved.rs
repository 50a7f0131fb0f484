//! A cluster of one node moves, and grows.

use std::fs;
use std::process::Command;

use ticketrail_tests::cluster::{Link, secs, until};

use super::Machines;

const WELL: &str = "health --wait --timeout 30s";

impl Machines {
    fn alone_on(&self, name: &str) -> String {
        format!("bootstrap = \"{}\"", self.list(&[name]))
    }

    fn joins(&self, name: &str) -> String {
        format!("join = \"{}\"", self.nodes[name].clients)
    }

    async fn carry(&mut self, from: &str, to: &str) {
        self.stop(from).await;
        fs::rename(self.file(from, "data"), self.file(to, "data")).unwrap();
    }

    /// A copy of a node's folder is started beside it, and ends.
    async fn copy_is_refused(&mut self, of: &'static str, id: u64, entrance: &str) {
        self.stop(of).await;
        let folders = [of, "copy"].map(|name| self.file(name, "data"));
        let copied = Command::new("cp").arg("-r").args(folders).status();
        assert!(copied.unwrap().success());
        self.start_as_it_is(of);
        self.ok(&[of], WELL).await;
        self.start("copy", id, entrance);
        assert_eq!(self.ends("copy").await.code(), Some(5));
        self.says("copy", "a copy of").await;
        self.shows(of, &self.nodes[of].peers).await;
    }

    async fn shows(&self, name: &str, address: &str) {
        until(address, secs(20), async || {
            let (_, status) = self.verb(&[name], "cluster status").await;
            status.contains(address).then_some(()).ok_or(status)
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_alone_takes_its_new_address_from_its_settings() {
    let mut machines = Machines::new(&["a", "b", "c", "new", "copy"]).await;
    machines.start("a", 1, &machines.alone_on("a"));
    machines.ok(&["a"], WELL).await;
    machines.ok(&["a"], "queue create orders").await;
    for (from, to, entrance) in [
        ("a", "b", machines.alone_on("b")),
        ("b", "c", String::new()),
    ] {
        machines.carry(from, to).await;
        machines.start(to, 1, &entrance);
        machines.shows(to, &machines.nodes[to].peers).await;
    }
    machines.copy_is_refused("c", 1, "").await;

    // The later word counts, also where both addresses lead to the node.
    let router = Link::open(machines.nodes["c"].peers.clone()).await;
    let (peer, client) = (router.address(), &machines.nodes["c"].clients);
    let add = format!("cluster add 1 --peer {peer} --client {client}");
    machines.ok(&["c"], &add).await;
    machines.stop("c").await;
    machines.start_as_it_is("c");
    machines.start("new", 2, &machines.joins("c"));
    machines.says("new", "this node votes").await;
    machines.ok(&["new"], "queue purge orders").await;
    machines.shows("new", &peer).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_joins_gets_no_vote_until_it_reaches_the_leader() {
    let mut machines = Machines::new(&["a", "b", "new", "copy"]).await;
    let as_founded = machines.alone_on("a");
    machines.start("a", 1, &as_founded);
    machines.ok(&["a"], WELL).await;
    machines.carry("a", "b").await;
    machines.start("b", 1, &as_founded);
    machines.start("new", 2, &machines.joins("b"));
    machines.says("new", "asks for no vote").await;
    machines.says("b", "does not reach itself").await;
    for (name, line, refused) in [("new", "health", 3), ("b", "cluster promote 2", 1)] {
        let (code, said) = machines.verb(&[name], line).await;
        assert_eq!(code, refused, "{said}");
        assert!(said.contains(&machines.nodes["a"].peers), "{said}");
    }

    let add = |name: &str| {
        let node = &machines.nodes[name];
        format!(
            "cluster add 1 --peer {} --client {}",
            node.peers, node.clients
        )
    };
    for wrong in ["copy", "new"] {
        let (_, said) = machines.verb(&["b"], &add(wrong)).await;
        assert!(said.contains("does not reach itself"), "{said}");
    }
    let said = machines.ok(&["b"], &add("b")).await;
    assert!(said.contains("node 1 has new addresses"), "{said}");
    machines.says("new", "this node votes").await;
    machines.ok(&["new"], "queue create orders").await;
    machines
        .copy_is_refused("new", 2, &machines.joins("b"))
        .await;
}
