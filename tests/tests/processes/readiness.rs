//! "Well" means that another node may stop now: whoever looks at a node that hears its leader and is of no use is told why.

use serde_json::Value;
use ticketrail_tests::cluster::producer::{batch, item, publish};
use ticketrail_tests::cluster::{
    Behaviour, Builder, Cluster, NodeId, Program, millis, ports, secs, until, within,
};

use crate::observability::http;

const LEADER: NodeId = 1;
/// What goes wrong is done to this node.
const VICTIM: NodeId = 2;

/// A quiet cluster.
struct Watched {
    cluster: Cluster,
    /// Where the victim serves HTTP.
    metrics: String,
}

impl Watched {
    async fn start(builder: Builder) -> Self {
        let metrics = format!("127.0.0.1:{}", ports::free());
        let builder = builder.environment(VICTIM, "TICKETRAIL_METRICS_LISTEN", &metrics);
        let cluster = builder.start().await;
        cluster.queue("orders").create().await;
        cluster.ok(&["cluster", "transfer", "1"]).await;
        let watched = Self { cluster, metrics };
        watched.all_are_well().await;
        watched
    }

    /// Whichever of the others comes to lead.
    fn links_to_victim(&self, behaviour: Behaviour) {
        self.cluster.link(LEADER, VICTIM, behaviour);
        self.cluster.link(3, VICTIM, behaviour);
    }

    async fn publish(&self) {
        let nodes = [self.cluster.on(LEADER)];
        publish(&nodes, &batch(vec![item("orders", vec![7])])).await;
    }

    /// Publishes what is too large for the links to the victim. That fails while the victim leads, as it may after an election. Once it
    /// lacks this entry, it wins none.
    async fn publish_past_the_victim(&self) {
        let request = batch(vec![item("orders", vec![7; 500_000])]);
        let mut node = self.cluster.on(LEADER);
        until("a large publish to be confirmed", secs(60), async || {
            if self.cluster.leader().await == VICTIM {
                let _ = self.cluster.ticketrail(&["cluster", "transfer", "1"]).await;
            }
            let call = within(secs(5), request.clone());
            let published = node.publisher.publish(call).await;
            published.map(drop).map_err(|status| status.to_string())
        })
        .await;
    }

    /// Never ends. The victim may win an election, and a leader acknowledges nothing.
    async fn keep_the_victim_from_leading(&self) {
        loop {
            if self.cluster.leader().await == VICTIM {
                let _ = self.cluster.ticketrail(&["cluster", "transfer", "1"]).await;
            }
            tokio::time::sleep(millis(500)).await;
        }
    }

    /// Waits until a verb ends so, and says this; its standard output.
    async fn verb_says(&self, line: &str, code: i32, words: &str) -> String {
        let arguments: Vec<&str> = line.split(' ').collect();
        until(
            &format!("`{line}` to say `{words}`"),
            secs(20),
            async || {
                let output = self.cluster.ticketrail(&arguments).await;
                let [out, error] =
                    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
                match output.status.code() == Some(code)
                    && (out.contains(words) || error.contains(words))
                {
                    true => Ok(out),
                    false => Err(out + &error),
                }
            },
        )
        .await
    }

    async fn page_says(&self, path: &str, words: &str) {
        until(
            &format!("`{path}` to say `{words}`"),
            secs(20),
            async || {
                let body = http::get(&self.metrics, path).await?.body;
                body.contains(words).then_some(()).ok_or(body)
            },
        )
        .await;
    }

    /// Every tool tells that the victim is not well, by a reason that begins so.
    async fn all_tell(&self, why: &str) {
        let (not_ready, not_well) = (
            format!("not ready: {why}"),
            format!("node 2 is not well: {why}"),
        );
        self.page_says("/readyz", &not_ready).await;
        self.page_says("/metrics", "\nticketrail_ready 0").await;
        self.verb_says("health", 3, &not_ready).await;
        self.verb_says("cluster can-stop 3", 3, &not_well).await;
        self.verb_says("cluster can-stop 2", 0, "can be").await;
        self.verb_says("cluster status", 0, &not_well).await;
        self.verb_says("top --once", 0, &not_well).await;
        let field = format!("\"why_not_well\":\"{why}");
        let status = self
            .verb_says("cluster status --output json", 0, &field)
            .await;
        let status: Value = serde_json::from_str(&status).unwrap();
        assert_eq!(status["nodes"][1]["up"], true);
    }

    async fn all_are_well(&self) {
        self.verb_says("health --wait", 0, "is ready").await;
        self.verb_says("cluster can-stop 3", 0, "can be").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_node_that_hears_its_leader_and_cannot_reach_it() {
    let watched = Watched::start(Cluster::builder().links()).await;
    let ways_out = |behaviour| {
        for to in [LEADER, 3] {
            watched.cluster.link(VICTIM, to, behaviour);
        }
    };
    ways_out(Behaviour::CUT);
    watched.all_tell("it hears its leader, node").await;
    watched
        .page_says("/metrics", "\nticketrail_serving 0")
        .await;
    ways_out(Behaviour::FINE);
    watched.all_are_well().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_gets_heartbeats_and_misses_one_entry() {
    // Heartbeats must be frequent, to get through between two connections that break. On a busy machine, each one waits behind the
    // large entry and is lost with it, so the node rightly reports that it hears no leader.
    let builder = Cluster::builder().links().default_elections().alone();
    let watched = Watched::start(builder).await;
    watched.links_to_victim(Behaviour {
        small_only: true,
        ..Behaviour::FINE
    });
    watched.publish_past_the_victim().await;
    watched
        .all_tell("it hears its leader but makes no progress")
        .await;
    watched
        .page_says("/metrics", "unwell{why=\"stuck\"} 1")
        .await;
    watched.links_to_victim(Behaviour::FINE);
    watched.all_are_well().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_acknowledgements_are_lost() {
    let watched = Watched::start(Cluster::builder().links()).await;
    watched.links_to_victim(Behaviour {
        drop_answers: true,
        ..Behaviour::FINE
    });
    let told = async {
        watched.publish().await;
        // The reason depends on whether entries still come.
        watched.all_tell("").await;
    };
    tokio::select! {
        () = told => {}
        () = watched.keep_the_victim_from_leading() => {}
    }
    watched.links_to_victim(Behaviour::FINE);
    watched.all_are_well().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_disk_hangs() {
    let watched = Watched::start(Cluster::builder().program(Program::Faulty)).await;
    watched.cluster.ok(&["cluster", "transfer", "2"]).await;
    watched.publish().await;
    watched.cluster.set_fault(VICTIM, "fsync-hangs", "");
    watched.publish().await;
    watched.all_tell("its disk hangs").await;
    watched.cluster.clear_fault(VICTIM, "fsync-hangs");
    watched.all_are_well().await;
}
