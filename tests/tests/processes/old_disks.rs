//! A node's folder is put back to an older state, or copied: nothing confirmed is lost, and who looks is told.

use std::process::Command;

use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::members::Entrance;
use ticketrail_tests::cluster::producer::{item, publish};
use ticketrail_tests::cluster::{Cluster, NodeId, Producer, secs, until};

use crate::examples::run;

const QUEUE: &str = "orders";
const TAKE: &str = "rm -rf old; cp -a --sparse=always data old";
const PUT_BACK: &str = "rm -r data; mv old data";
const CATCH_UP: &str = "TICKETRAIL_CATCH_UP";
const TRUST_DISK: &str = "TICKETRAIL_TRUST_DISK";

/// Three nodes, and what they have confirmed.
struct Shop {
    cluster: Cluster,
    producer: Producer,
}

impl Shop {
    /// With nodes that wait for all voters for ever.
    async fn open() -> Self {
        Self::open_with("trust_disk = false").await
    }

    async fn open_with(settings: &str) -> Self {
        let cluster = Cluster::builder().config(settings).start().await;
        cluster.queue(QUEUE).create().await;
        let producer = Producer::open(&cluster, "till").await;
        Self { cluster, producer }
    }

    async fn sell(&mut self) {
        let nodes: Vec<_> = self
            .cluster
            .running()
            .into_iter()
            .map(|id| self.cluster.on(id))
            .collect();
        for _ in 0..10 {
            let items = (0..10).map(|_| item(QUEUE, "coffee")).collect();
            publish(&nodes, &self.producer.batch(items)).await;
        }
    }

    /// Runs a shell command beside the data folder of a node.
    fn shell(&self, id: NodeId, command: &str) {
        let folder = self.cluster.data_dir(id);
        run(Command::new("sh")
            .args(["-ec", command])
            .current_dir(folder.parent().unwrap()))
        .unwrap();
    }

    async fn stop(&self, ids: &[NodeId]) {
        for id in ids {
            self.cluster.terminate(*id);
            self.cluster.ended(*id, secs(20)).await;
        }
    }

    fn start(&self, ids: &[NodeId]) {
        ids.iter().for_each(|id| self.cluster.spawn(*id));
    }

    fn start_once_with(&self, id: NodeId, variable: &str) {
        self.cluster.set_environment(id, variable, true);
        self.cluster.spawn(id);
        self.cluster.set_environment(id, variable, false);
    }

    /// Starts a node, which logs after two seconds that it waits. An election takes a tenth of that.
    async fn waits(&self, id: NodeId, words: &str) {
        let before = self.cluster.log_text(id).len();
        self.start(&[id]);
        until(words, secs(30), async || {
            let log = self.cluster.log_text(id).split_off(before);
            if log.contains(words) {
                Ok(())
            } else {
                Err(log)
            }
        })
        .await;
        let status = self.cluster.ticketrail(&["cluster", "status"]).await;
        let said = String::from_utf8_lossy(&status.stdout);
        assert!(said.contains(words), "{said}");
    }

    async fn status_warns_of_node_1(&self, warns: bool) {
        until("the warning to come or go", secs(30), async || {
            let status = self.cluster.ticketrail(&["cluster", "status"]).await;
            let said = String::from_utf8(status.stdout).unwrap();
            let is_right =
                said.contains("leads") && said.contains("went on without node 1") == warns;
            is_right.then_some(()).ok_or(said)
        })
        .await;
    }

    async fn is_refused(&self, id: NodeId, words: &[&str]) {
        assert!(!self.cluster.ended(id, secs(30)).await.success());
        let log = self.cluster.log_text(id);
        let last = log.lines().last().unwrap();
        assert!(words.iter().all(|words| last.contains(words)), "{last}");
    }

    async fn is_refused_and_catches_up(&self, id: NodeId) {
        self.is_refused(id, &["OLD_DISK", "--catch-up"]).await;
        self.start_once_with(id, CATCH_UP);
    }

    async fn has_everything(&self) {
        for id in self.cluster.running() {
            self.cluster.serves(id).await;
            let seal = self.cluster.data_dir(id).join("seal");
            until("a verified disk", secs(20), async || seal.metadata()).await;
        }
        assert_eq!(
            self.cluster.stats(QUEUE).await.ready,
            self.producer.next - 1
        );
        agreed(&self.cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_leader_is_elected_without_what_was_confirmed() {
    let mut shop = Shop::open().await;
    // Node 3 has seen nothing since the snapshot: only node 1 knows better, and it comes last.
    shop.stop(&[3, 2]).await;
    shop.shell(2, TAKE);
    shop.start(&[2]);
    shop.sell().await;
    shop.stop(&[2, 1]).await;
    // Over the files that are there, which keep their inodes.
    shop.shell(2, "cp -r --sparse=always old/log old/past old/seal data/ || true; rm -r data/checkpoint/*; cp -r old/checkpoint data/");
    shop.shell(
        2,
        "for file in $(ls data/log); do [ -e old/log/$file ] || rm data/log/$file; done",
    );
    shop.start(&[3]);
    shop.waits(2, "it waits for node 1").await;
    // A restart does not make it surer.
    shop.cluster.kill(2);
    shop.waits(2, "it waits for node 1").await;
    shop.start(&[1]);
    shop.is_refused_and_catches_up(2).await;
    shop.has_everything().await;

    // Two are put back, and are a majority.
    shop.stop(&[3, 2]).await;
    [2, 3].into_iter().for_each(|id| shop.shell(id, TAKE));
    shop.start(&[2, 3]);
    shop.sell().await;
    shop.has_everything().await;
    shop.stop(&[3, 2, 1]).await;
    [2, 3].into_iter().for_each(|id| shop.shell(id, PUT_BACK));
    shop.start_once_with(3, CATCH_UP);
    shop.waits(2, "it waits for node 1").await;
    shop.start(&[1]);
    shop.is_refused_and_catches_up(2).await;
    shop.has_everything().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_is_refused_beside_its_node_and_when_it_is_old_and_taken_when_it_is_neither() {
    let mut shop = Shop::open().await;
    shop.stop(&[2]).await;
    shop.shell(2, TAKE);
    shop.cluster.restart(2).await;
    shop.cluster.prepare_node(4, Entrance::Join);
    shop.cluster.set_environment(4, "TICKETRAIL_NODE_ID", 2);
    shop.shell(4, "rm -rf data; cp -r --sparse=always ../node-2/old data");
    shop.start(&[4]);
    shop.is_refused(
        4,
        &["a copy of that of node 2", shop.cluster.peer_address(2)],
    )
    .await;
    shop.cluster.forget(4);

    // The leader that saw it further on is still there.
    shop.sell().await;
    shop.has_everything().await;
    shop.cluster.kill(2);
    shop.shell(2, PUT_BACK);
    shop.start(&[2]);
    shop.is_refused(2, &["OLD_DISK"]).await;
    // It remembers that when nobody is there to tell it, whatever it trusts.
    shop.stop(&[1, 3]).await;
    shop.start_once_with(2, TRUST_DISK);
    shop.is_refused_and_catches_up(2).await;
    shop.start(&[1, 3]);
    shop.has_everything().await;

    // Snapshots of all, taken while none ran. Without node 1 it takes an operator's word; with all of them it does not.
    shop.stop(&[1, 2, 3]).await;
    (1..=3).for_each(|id| shop.shell(id, &format!("{TAKE}; {PUT_BACK}")));
    shop.start_once_with(3, TRUST_DISK);
    shop.waits(2, "--trust-disk").await;
    shop.stop(&[2]).await;
    shop.start_once_with(2, TRUST_DISK);
    shop.sell().await;
    shop.stop(&[2, 3]).await;
    [2, 3]
        .into_iter()
        .for_each(|id| shop.shell(id, "mv data moved; mv moved data"));
    shop.start(&[1, 2, 3]);
    shop.has_everything().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_disks_learn_of_a_voter_that_came_after_their_time() {
    let mut shop = Shop::open().await;
    shop.stop(&[3, 2]).await;
    [2, 3].into_iter().for_each(|id| shop.shell(id, TAKE));
    shop.start(&[2, 3]);
    shop.cluster.prepare_node(4, Entrance::Join);
    shop.start(&[4]);
    shop.cluster.voters_are(&[1, 2, 3, 4]).await;
    shop.stop(&[1]).await;
    shop.cluster.ok(&["cluster", "remove", "1"]).await;
    shop.cluster.forget(1);
    shop.sell().await;
    shop.has_everything().await;
    shop.stop(&[2, 3, 4]).await;
    for id in [2, 3] {
        shop.shell(id, PUT_BACK);
        shop.start_once_with(id, CATCH_UP);
    }
    shop.start(&[4]);
    shop.has_everything().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_holds_what_an_operator_gave_up_says_so_and_stops_nobody_else() {
    let mut shop = Shop::open().await;
    shop.stop(&[3, 2]).await;
    shop.shell(2, TAKE);
    shop.start(&[2]);
    shop.sell().await;
    shop.stop(&[2, 1]).await;
    shop.shell(2, PUT_BACK);
    shop.start_once_with(2, TRUST_DISK);
    shop.start(&[3]);
    shop.cluster.serves(2).await;
    shop.cluster.queue("after the loss").create().await;
    shop.start(&[1]);
    shop.is_refused(1, &["FORKED", "Keep this directory"]).await;
    shop.cluster.queue("after its return").create().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_publish_names_the_voter_that_is_waited_for_and_the_status_warns_until_it_is_removed() {
    let mut shop = Shop::open_with("").await;
    shop.sell().await;
    shop.stop(&[1, 2]).await;
    shop.shell(2, "rm data/seal");
    shop.waits(2, "the majority continues by itself in").await;
    let publish = ["publish", QUEUE, "tea", "--timeout", "1s"];
    until("the reason", secs(20), async || {
        let said = String::from_utf8(shop.cluster.ticketrail(&publish).await.stderr).unwrap();
        said.contains("it waits for node 1")
            .then_some(())
            .ok_or(said)
    })
    .await;
    // That ends the wait as the timer does, only sooner.
    shop.cluster.kill(2);
    shop.start_once_with(2, TRUST_DISK);
    shop.status_warns_of_node_1(true).await;
    shop.stop(&[2, 3]).await;
    shop.start(&[2, 3]);
    shop.sell().await;
    shop.status_warns_of_node_1(true).await;
    shop.cluster.ok(&["cluster", "remove", "1"]).await;
    shop.status_warns_of_node_1(false).await;
}
