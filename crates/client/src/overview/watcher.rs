//! Polls a cluster: asks every known node for its state, and any one of them for the queues.

mod shards;

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use ticketrail_api::Reason;
use ticketrail_api::v1::{
    Group, ListConsumersRequest, ListConsumersResponse, Namespace, Queue, QueueStats,
};
use tokio::time::Instant;

use super::Overview;
use super::answers::Answers;
use super::ask::{NodeClients, polling_options};
use super::group::GroupRow;
use super::node::{NodeRow, NodeState};
use super::queue::{Counted, QueueRow};
use super::shard::KnownShard;
use super::workers::Workers;
use crate::client::Client;
use crate::client::clock::Clock;
use crate::error::{Error, Result};

/// The timeout for polling one node. It is short, so that a hung node shows up quickly.
const NODE_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for calls about queues, long enough to outlast a leader election.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(3);
/// How many queues are asked for their counts at a time.
const STATS_AT_ONCE: usize = 16;
/// The maximum number of pages of names that one poll reads.
pub(super) const PAGES_MAX: usize = 40;
/// Only labels with this prefix are fetched: all labels could be many megabytes at each poll.
const OUR_LABELS: &str = "tr.";
/// The maximum number of nodes that are asked.
const NODES_MAX: usize = 64;

/// The queues and groups that one poll found.
#[derive(Debug, Default)]
struct Found {
    queues: Vec<(Queue, QueueStats)>,
    more_queues: bool,
    groups: Vec<Group>,
    more_groups: bool,
    /// The namespaces whose shard did not answer, sorted.
    unavailable: Vec<String>,
}

/// Polls a cluster on demand, and remembers the counts that rates need.
///
/// It has its own connections to every node, including those that it learned of from other nodes. So it keeps working when its
/// initial nodes are lost.
#[derive(Debug)]
pub struct Watcher {
    configured: Vec<String>,
    nodes: NodeClients,
    /// The client used to fetch queues. It has the endpoints of all known nodes.
    queues: Client,
    filter: String,
    queues_max: usize,
    /// Look at the queues of all namespaces.
    everywhere: bool,
    /// The counts of the last poll, by incarnation.
    before: HashMap<u64, Counted>,
    last: Overview,
    queues_seen: Instant,
    /// A watcher of the nodes of each shard, if there are several.
    shards: Vec<(KnownShard, Watcher)>,
    /// When the cluster last said that it has one shard.
    had_one_shard: Option<Instant>,
}

impl Watcher {
    /// Creates a watcher for this client's cluster and the queues in its namespace. Only the first `queues_max` queues by name are polled,
    /// since counts are fetched for each one.
    ///
    /// # Errors
    ///
    /// `INVALID_ENDPOINT`, as when creating a client.
    pub fn new(client: &Client, queues_max: usize) -> Result<Self> {
        let configured: Vec<String> = client.endpoints().map(str::to_owned).collect();
        let mut watcher = Self {
            queues: client_of_all(client, &configured)?,
            nodes: NodeClients::new(client, NODE_TIMEOUT),
            configured,
            filter: String::new(),
            queues_max,
            everywhere: false,
            before: HashMap::new(),
            last: Overview::default(),
            queues_seen: Instant::now(),
            shards: Vec::new(),
            had_one_shard: None,
        };
        watcher.set_discovered(BTreeSet::new());
        Ok(watcher)
    }

    /// Watches the queues of all namespaces, not only those of the client's.
    #[must_use]
    pub fn in_all_namespaces(mut self) -> Self {
        self.everywhere = true;
        self
    }

    /// From the next poll on, watches only queues whose names contain `filter`. An empty filter, the default, matches all.
    pub fn set_filter(&mut self, filter: impl Into<String>) {
        self.filter = filter.into();
    }

    /// Polls once. It never fails: errors are reported in the [`Overview`]. Nodes that hang or elect a leader delay
    /// it by some seconds. Dropping the future undoes nothing.
    pub async fn look(&mut self) -> Overview {
        self.list_shards().await;
        match self.shards.is_empty() {
            true => self.look_at_only_shard().await,
            false => self.look_at_shards().await,
        }
        self.last.looked = true;
        self.last.clone()
    }

    async fn look_at_only_shard(&mut self) {
        // Rates use the time at which the counts arrived, however long the other answers take.
        let queues = async { (self.ask_queues().await, Instant::now()) };
        let (answers, (queues, counted_at), workers) =
            tokio::join!(self.nodes.ask(), queues, self.ask_workers());
        self.note_and_discover(&answers).await;
        self.note_queues(queues, counted_at, workers);
    }

    async fn note_and_discover(&mut self, answers: &Answers) {
        if self.note_nodes(answers) {
            // The answers changed the set of known nodes, so poll again to include any new ones.
            let answers = self.nodes.ask().await;
            self.note_nodes(&answers);
        }
    }

    /// Records the nodes' answers. Returns whether the set of known nodes has changed.
    fn note_nodes(&mut self, answers: &Answers) -> bool {
        let seen = &mut self.last;
        let Some(newest) = answers.newest() else {
            seen.nodes_error = answers.first_error().cloned();
            seen.leader_node_id = None;
            for node in &mut seen.nodes {
                (node.role, node.state) = (None, NodeState::Silent);
                (node.why_not_well, node.tls) = (None, None);
            }
            return false;
        };
        seen.nodes_error = None;
        seen.cluster_id = newest.cluster_id.clone();
        seen.leader_node_id = (newest.leader_node_id != 0).then_some(newest.leader_node_id);
        seen.term = newest.term;
        seen.openness = newest.openness.clone();
        if let Some(openness) = &mut seen.openness {
            let mut told = answers.seen().filter_map(|one| one.openness.as_ref());
            openness.reachable_by_others = told.any(|one| one.reachable_by_others);
        }
        seen.clock = Clock::of(newest).or(seen.clock);
        seen.publishes_refused = answers.publishes_refused().cloned();
        let nodes = answers.nodes();
        let rows = nodes
            .iter()
            .map(|node| NodeRow::new(node, answers.lag_entries(node.node_id)));
        seen.nodes = rows.collect();
        let addresses = newest
            .nodes
            .iter()
            .map(|node| self.queues.endpoint_of(&node.client_address));
        let addresses = addresses.collect();
        self.set_discovered(addresses)
    }

    /// Adds these nodes to the polled ones, and drops discovered nodes that are no longer members. Returns whether anything changed.
    fn set_discovered(&mut self, told: BTreeSet<String>) -> bool {
        let told = told
            .into_iter()
            .filter(|endpoint| !self.configured.contains(endpoint));
        let configured = self.configured.iter().cloned();
        let wanted: Vec<String> = configured.chain(told).take(NODES_MAX).collect();
        if !self.nodes.set(&wanted) {
            return false;
        }
        if let Ok(client) = client_of_all(&self.queues, self.nodes.endpoints()) {
            self.queues = client;
        }
        true
    }

    /// Fetches up to `queues_max` queues that match the filter, in name order, along with their counts and consumer groups.
    async fn ask_queues(&self) -> Result<Found> {
        let namespaces = match self.everywhere {
            true => self.queues.list_namespaces().await?,
            false => vec![Namespace {
                name: self.queues.namespace().to_owned(),
                ..Namespace::default()
            }],
        };
        let names = Vec::from_iter(namespaces.into_iter().map(|it| it.name));
        self.ask_namespaces(&self.queues, &names).await
    }

    async fn ask_namespaces(&self, client: &Client, names: &[String]) -> Result<Found> {
        let mut found = Found::default();
        for name in names {
            if found.queues.len() == self.queues_max {
                found.more_queues = true;
                break;
            }
            match self
                .ask_namespace(client.with_namespace(name), &mut found)
                .await
            {
                Ok(()) => {}
                // Skip a namespace that was deleted, or became inaccessible, after it was listed.
                Err(error) if self.everywhere && is_deleted_or_forbidden(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    }

    async fn ask_namespace(&self, client: Client, found: &mut Found) -> Result<()> {
        let left = self.queues_max - found.queues.len();
        let (queues, more) = self.ask_queues_of(&client, left).await?;
        let left = self.queues_max - found.groups.len();
        let (groups, more_groups) = super::group::ask(&client, &queues, left).await?;
        found.queues.extend(queues);
        found.more_queues |= more;
        found.groups.extend(groups);
        found.more_groups |= more_groups;
        Ok(())
    }

    /// The first `max` queues of one namespace that fit the filter, and whether there are more.
    async fn ask_queues_of(
        &self,
        client: &Client,
        max: usize,
    ) -> Result<(Vec<(Queue, QueueStats)>, bool)> {
        let mut fitting = Vec::new();
        let mut page_token = String::new();
        let mut more = true;
        for _ in 0..PAGES_MAX {
            let page = client.queues_page(page_token, true, OUR_LABELS).await?;
            let fits = |queue: &Queue| queue.name.contains(&self.filter);
            fitting.extend(page.queues.into_iter().filter(fits));
            page_token = page.next_page_token;
            more = !page_token.is_empty() || fitting.len() > max;
            if page_token.is_empty() || fitting.len() >= max {
                break;
            }
        }
        fitting.truncate(max);
        let counted: Vec<Option<(Queue, QueueStats)>> = stream::iter(fitting)
            .map(|mut queue| async move {
                if let Some(stats) = queue.stats.take() {
                    return Ok(Some((queue, stats)));
                }
                // Nodes of release 0.1.0 do not include stats in the listing, so fetch them separately.
                match client.queue_stats(&queue.name).await {
                    Ok(stats) => Ok(Some((queue, stats))),
                    // Skip a queue that was deleted after it was listed.
                    Err(error) if error.reason() == "QUEUE_NOT_FOUND" => Ok(None),
                    Err(error) => Err(error),
                }
            })
            .buffered(STATS_AT_ONCE)
            .try_collect()
            .await?;
        Ok((counted.into_iter().flatten().collect(), more))
    }

    /// Fetches the consumers of the queues; `None` on failure. That does not fail the poll, since nodes before release 0.3.0 lack this call.
    async fn ask_workers(&self) -> Option<ListConsumersResponse> {
        let request = ListConsumersRequest {
            all_namespaces: self.everywhere,
            ..ListConsumersRequest::default()
        };
        let answer = self.queues.list_consumers(request).await;
        let noted = answer.inspect_err(|error| tracing::debug!(%error, "consumers are not listed"));
        noted.ok()
    }

    fn note_queues(
        &mut self,
        found: Result<Found>,
        now: Instant,
        workers: Option<ListConsumersResponse>,
    ) {
        let seen = &mut self.last;
        let found = match found {
            Ok(found) => found,
            Err(error) => {
                seen.queues_error = Some(error);
                seen.queues_age = self.queues_seen.elapsed();
                return;
            }
        };
        let before = std::mem::take(&mut self.before);
        let told = workers.as_ref();
        seen.workers_known_since = told.and_then(|told| told.known_since);
        seen.workers_unanswered =
            told.map_or_else(Vec::new, |told| told.unanswered_node_ids.clone());
        let mut workers = Workers::new(workers);
        let mut row = |queue: Queue, stats: &QueueStats| {
            let key = queue.incarnation;
            let counted = Counted::new(now, stats);
            self.before.insert(key, counted);
            let workers = workers.take(&queue);
            QueueRow::new(queue, stats, workers, before.get(&key), &counted)
        };
        // The rows of a shard that does not answer stay, without their rates.
        let keeps = |row: &mut QueueRow| {
            (row.published_per_second, row.acknowledged_per_second) = (None, None);
            found.unavailable.binary_search(&row.namespace).is_ok()
        };
        seen.queues.retain_mut(keeps);
        seen.groups.retain_mut(|group| keeps(&mut group.row));
        let queues = found.queues.into_iter();
        seen.queues
            .extend(queues.map(|(queue, stats)| row(queue, &stats)));
        let groups = found.groups.into_iter();
        seen.groups
            .extend(groups.map(|group| GroupRow::new(group, &mut row)));
        seen.queues
            .sort_by(|one, other| one.namespace.cmp(&other.namespace));
        seen.groups
            .sort_by(|one, other| one.row.namespace.cmp(&other.row.namespace));
        seen.unavailable_namespaces = found.unavailable;
        (seen.more_queues, seen.more_groups) = (found.more_queues, found.more_groups);
        (seen.queues_error, seen.queues_age) = (None, Duration::ZERO);
        self.queues_seen = now;
    }
}

fn is_deleted_or_forbidden(error: &Error) -> bool {
    error.is(Reason::NamespaceNotFound) || error.is(Reason::NotAllowed)
}

fn client_of_all<'a>(
    like: &Client,
    endpoints: impl IntoIterator<Item = &'a String>,
) -> Result<Client> {
    polling_options(like, QUEUE_TIMEOUT)
        .namespace(like.namespace())
        .connect_lazy(endpoints)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::ClientOptions;
    use crate::error::CONNECT_FAILED;
    use crate::overview::Answer;
    use ticketrail_api::v1::{GetClusterResponse, Node, QueueConsumers};
    use tonic::Code;

    /// A watcher that knows node 1, and does not connect before its first poll.
    fn watcher() -> Watcher {
        let client = ClientOptions::new().connect_lazy(["http://n1:7400"]);
        Watcher::new(&client.unwrap(), 10).unwrap()
    }

    fn of_node_1(answer: Result<GetClusterResponse>) -> Answers {
        let endpoint = "http://n1:7400".to_owned();
        Answers(vec![Answer { endpoint, answer }])
    }

    /// A cluster in which node 1 leads and lists node 2.
    fn cluster() -> GetClusterResponse {
        let node = |node_id| Node {
            node_id,
            client_address: format!("n{node_id}:7400"),
            ..Default::default()
        };
        GetClusterResponse {
            answering_node_id: 1,
            leader_node_id: 1,
            applied_index: 7,
            nodes: vec![node(1), node(2)],
            ..Default::default()
        }
    }

    #[tokio::test]
    async fn nodes_that_others_tell_of_are_asked_too() {
        let mut watcher = watcher();
        assert!(watcher.note_nodes(&of_node_1(Ok(cluster()))));
        let asked: Vec<_> = watcher.nodes.endpoints().collect();
        assert_eq!(asked, ["http://n1:7400", "http://n2:7400"]);
        assert!(!watcher.note_nodes(&of_node_1(Ok(cluster()))));
    }

    #[tokio::test]
    async fn a_watcher_has_the_tls_of_its_client() {
        let client = Client::connect_lazy("https://n1:7400").unwrap();
        let mut watcher = Watcher::new(&client, 10).unwrap();
        let mut seen = cluster();
        seen.tls = Some(Default::default());
        watcher.note_nodes(&of_node_1(Ok(seen)));
        let asked: Vec<_> = watcher.nodes.endpoints().collect();
        assert_eq!(asked, ["https://n1:7400", "https://n2:7400"]);
        let nodes = &watcher.last.nodes;
        assert!(nodes[0].tls.is_some() && nodes[1].tls.is_none());
    }

    #[tokio::test]
    async fn a_watcher_keeps_the_login_and_sends_it_in_plain_to_no_other_machine() {
        let login = crate::Login::Token("t".to_owned());
        let options = ClientOptions::new().login(login.clone());
        let mut watcher = Watcher::new(&options.connect_lazy("localhost:1").unwrap(), 10).unwrap();
        watcher.note_nodes(&of_node_1(Ok(cluster())));
        assert_eq!(watcher.nodes.endpoints().count(), 1);
        assert_eq!(watcher.queues.login(), Some(&login));
    }

    #[tokio::test]
    async fn callers_of_receive_count_as_consumers_if_the_cluster_tells_them() {
        let mut watcher = watcher();
        let stats = QueueStats {
            consumers: 1,
            ..Default::default()
        };
        let mut consumers = |workers| {
            let queues = vec![(Queue::default(), stats)];
            let found = Found {
                queues,
                ..Found::default()
            };
            watcher.note_queues(Ok(found), Instant::now(), workers);
            assert!(watcher.last.error().is_none());
            let row = &watcher.last.queues[0];
            (row.consumers, row.workers.is_some())
        };
        let told = ListConsumersResponse {
            queues: vec![QueueConsumers {
                receiver_count: 2,
                ..Default::default()
            }],
            ..Default::default()
        };
        assert_eq!(consumers(Some(told)), (3, true));
        assert_eq!(consumers(None), (1, false));
    }

    #[tokio::test]
    async fn nodes_that_are_all_gone_keep_their_rows() {
        let mut watcher = watcher();
        watcher.note_nodes(&of_node_1(Ok(cluster())));
        assert_eq!(watcher.last.nodes_up(), 1);
        let gone = Error::new(Code::Unavailable, CONNECT_FAILED, "nobody is there");
        watcher.note_nodes(&of_node_1(Err(gone)));
        let seen = &watcher.last;
        assert_eq!((seen.nodes.len(), seen.nodes_up()), (2, 0));
        assert!(matches!(seen.nodes[0].state, NodeState::Silent));
        assert_eq!(seen.nodes[0].applied_index, Some(7));
        assert_eq!(seen.leader_node_id, None);
        assert_eq!(seen.error().map(Error::reason), Some(CONNECT_FAILED));
    }
}
