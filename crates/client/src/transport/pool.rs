//! The connection pool: one HTTP/2 channel per endpoint, used round-robin. Failing endpoints are skipped for a while.
//! Producers and small calls prefer the leader, which marks its answers. A node that shuts down sends the addresses of other nodes, which are added to the pool.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, RwLock, RwLockReadGuard};
use std::time::Duration;

use ticketrail_api::{LEADER_METADATA, Reason};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;
use tonic::Request;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;

use super::dialer::Dialer;
use super::endpoints::{self, address_of};
use super::login::{Authorization, Header};
use crate::error::{Error, Result, SHUTTING_DOWN};

/// How long an endpoint is skipped after one failure. The time doubles with each further consecutive failure.
const AVOID_FIRST: Duration = Duration::from_millis(250);
const AVOID_MAX: Duration = Duration::from_secs(5);

/// How long a node is skipped after it reported that it is stopping.
const AVOID_STOPPING: Duration = Duration::from_secs(1);
/// How long producers and calls keep away from a leader that did not open a stream in time.
const AVOID_SLOW_LEADER: Duration = Duration::from_secs(5);
/// The maximum number of publish streams directed to the leader. A connection allows 1,024 HTTP/2 streams, and other calls need some.
const LEADER_STREAMS_MAX: usize = 256;
/// The maximum number of endpoints, both configured and learned from nodes.
const NODES_MAX: usize = 64;
/// The maximum number of concurrent calls directed to the leader, beside its publish streams.
const LEADER_CALLS_MAX: usize = 256;
/// How long after its last answer the leader is preferred. So a leader that hangs soon gets only its share of the calls.
const LEADER_KNOWN_FOR: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct Pool {
    configured: Vec<String>,
    dialer: Dialer,
    /// The list is append-only, so indices stay valid.
    nodes: RwLock<Vec<Arc<Node>>>,
    turn: AtomicUsize,
    /// The endpoint that last answered as the leader, and when.
    leader: Mutex<Option<(usize, Instant)>>,
    leader_calls: Semaphore,
}

/// Which node a call goes to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Route {
    /// The next one in turn.
    AnyNode,
    /// The leader if it is known, which saves two trips over the network.
    Leader,
}

#[derive(Debug)]
struct Node {
    endpoint: String,
    channel: Channel,
    health: Mutex<Health>,
    /// The number of publish streams that this client has open to the node.
    streams: AtomicUsize,
}

#[derive(Debug, Default)]
struct Health {
    failures: u32,
    avoid_until: Option<Instant>,
    /// Until this time the node gets only its round-robin share of streams, even if it is the leader.
    slow_until: Option<Instant>,
}

/// One endpoint, chosen for one attempt.
#[derive(Debug, Clone)]
pub(crate) struct Pick {
    pub(crate) index: usize,
    pub(crate) endpoint: String,
    pub(crate) channel: Channel,
    authorization: Option<Header>,
}

impl Pick {
    /// A request with the client's login.
    pub(crate) fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(header) = &self.authorization {
            request
                .metadata_mut()
                .insert("authorization", header.clone());
        }
        request
    }
}

/// A guard for one open publish stream. Dropping it decrements the node's stream count.
#[derive(Debug)]
pub(crate) struct StreamCount(Arc<Node>);

impl Drop for StreamCount {
    fn drop(&mut self) {
        self.0.streams.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Pool {
    /// Creates the pool. Each channel connects on first use, and reconnects whenever its connection is lost.
    pub(crate) fn new(endpoints: &[String], dialer: Dialer) -> Result<Self> {
        let nodes = endpoints
            .iter()
            .map(|endpoint| Node::new(endpoint, &dialer).map(Arc::new))
            .collect::<Result<_>>()?;
        let turn = AtomicUsize::new(rand::random_range(0..endpoints.len().max(1)));
        Ok(Self {
            configured: endpoints.to_vec(),
            dialer,
            nodes: RwLock::new(nodes),
            turn,
            leader: Mutex::default(),
            leader_calls: Semaphore::new(LEADER_CALLS_MAX),
        })
    }

    pub(crate) fn len(&self) -> usize {
        self.nodes().len()
    }

    pub(crate) fn dialer(&self) -> &Dialer {
        &self.dialer
    }

    /// Whether the endpoint is a Unix socket. Access to the socket is the login, so the client never fails over to another node.
    pub(crate) fn is_socket(&self) -> bool {
        self.endpoints().any(endpoints::is_socket)
    }

    /// Whether `error` is a refused login and the token file has a different token to retry with. May wait briefly for the file to change.
    pub(crate) async fn has_new_login(&self, pick: &Pick, error: &Error) -> bool {
        match (self.dialer.authorization(), &pick.authorization) {
            (Some(authorization), Some(sent)) => {
                error.is(Reason::NotLoggedIn) && authorization.renew(sent).await
            }
            _ => false,
        }
    }

    /// The configured endpoints.
    pub(crate) fn endpoints(&self) -> impl Iterator<Item = &str> {
        self.configured.iter().map(String::as_str)
    }

    /// Picks the next endpoint round-robin, skipping those that are being avoided. If all are, picks the one that becomes available first.
    pub(crate) fn pick(&self, now: Instant) -> Pick {
        let nodes = self.nodes();
        let start = self.turn.fetch_add(1, Ordering::Relaxed);
        let order = (0..nodes.len()).map(|offset| start.wrapping_add(offset) % nodes.len());
        let index = order
            .min_by_key(|index| {
                nodes[*index]
                    .health()
                    .avoid_until
                    .filter(|until| *until > now)
            })
            .expect("a pool has at least one endpoint");
        nodes[index].pick(index, &self.dialer)
    }

    /// Picks the configured endpoint that matches the leader's `address` (`host:port`) for a new publish stream. Returns `None` if there is
    /// none, or if it is being skipped, was recently slow to open a stream, or already has [`LEADER_STREAMS_MAX`] streams.
    pub(crate) fn leader(&self, address: &str, now: Instant) -> Option<Pick> {
        let nodes = self.nodes();
        let is_it = |node: &Arc<Node>| address_of(&node.endpoint).eq_ignore_ascii_case(address);
        let index = nodes[..self.configured.len()].iter().position(is_it)?;
        self.pick_leader(&nodes[index], index, now)
    }

    /// Lets a call prefer the leader, if its route asks for that and not too many calls do.
    pub(crate) fn leader_slot(&self, route: Route) -> Option<SemaphorePermit<'_>> {
        (route == Route::Leader).then(|| self.leader_calls.try_acquire().ok())?
    }

    /// Picks the endpoint that has just answered as the leader, on the conditions of [`Self::leader`].
    pub(crate) fn known_leader(&self, now: Instant) -> Option<Pick> {
        let (index, _) = self
            .last_leader()
            .filter(|(_, at)| now < *at + LEADER_KNOWN_FOR)?;
        self.pick_leader(&self.nodes()[index], index, now)
    }

    /// Learns from the metadata of an answer whether its node leads.
    pub(crate) fn note_role(&self, index: usize, metadata: &MetadataMap, now: Instant) {
        match metadata.contains_key(LEADER_METADATA) {
            true => *self.last_leader() = Some((index, now)),
            false => self.forget_leader(index),
        }
    }

    fn forget_leader(&self, index: usize) {
        self.last_leader().take_if(|(leader, _)| *leader == index);
    }

    fn last_leader(&self) -> MutexGuard<'_, Option<(usize, Instant)>> {
        self.leader.lock().expect("nothing panics under this lock")
    }

    fn pick_leader(&self, node: &Node, index: usize, now: Instant) -> Option<Pick> {
        let health = node.health();
        let is_later = |until: Option<Instant>| until.is_some_and(|until| until > now);
        let takes_more = !is_later(health.avoid_until)
            && !is_later(health.slow_until)
            && node.streams.load(Ordering::Relaxed) < LEADER_STREAMS_MAX;
        takes_more.then(|| node.pick(index, &self.dialer))
    }

    /// Records that the leader was too slow to open a stream that another node had already opened, and stops preferring it for a while.
    pub(crate) fn opened_too_slowly(&self, index: usize, now: Instant) {
        self.nodes()[index].health().slow_until = Some(now + AVOID_SLOW_LEADER);
    }

    /// Increments this endpoint's count of publish streams until the returned guard is dropped.
    pub(crate) fn count_stream(&self, index: usize) -> StreamCount {
        let node = Arc::clone(&self.nodes()[index]);
        node.streams.fetch_add(1, Ordering::Relaxed);
        StreamCount(node)
    }

    pub(crate) fn failed(&self, index: usize, now: Instant) {
        let nodes = self.nodes();
        let mut health = nodes[index].health();
        let avoid = AVOID_FIRST * (1 << health.failures.min(8));
        health.failures = health.failures.saturating_add(1);
        health.avoid_until = Some(now + avoid.min(AVOID_MAX));
    }

    /// Avoids the node for a while, if the error shows that it is stopping or unreachable.
    pub(crate) fn note(&self, index: usize, error: &Error, now: Instant) {
        self.forget_leader(index);
        if error.reason() == SHUTTING_DOWN || error.names_others() {
            self.leaves(index, error.other_nodes(), now);
        } else if error.is_connection() {
            self.failed(index, now);
        }
    }

    /// Handles a node that is shutting down: skips it for a while, and adds the `others` that it suggested (`host:port`) to the pool.
    pub(crate) fn leaves<'a>(
        &self,
        index: usize,
        others: impl IntoIterator<Item = &'a str>,
        now: Instant,
    ) {
        {
            let nodes = self.nodes();
            let mut health = nodes[index].health();
            health.avoid_until = health.avoid_until.max(Some(now + AVOID_STOPPING));
        }
        if self.is_socket() {
            return;
        }
        let mut nodes = self.nodes.write().expect("nothing panics under this lock");
        for address in others {
            // Use this client's own scheme, and ignore any scheme in the address that the node sent.
            let scheme = endpoints::scheme(self.dialer.connector().is_some());
            let told = format!("{scheme}{}", address_of(address));
            for endpoint in endpoints::parse_endpoints(&told).unwrap_or_default() {
                let known = nodes.iter().any(|node| node.endpoint == endpoint);
                if !known
                    && nodes.len() < NODES_MAX
                    && let Ok(node) = Node::new(&endpoint, &self.dialer)
                {
                    nodes.push(Arc::new(node));
                }
            }
        }
    }

    pub(crate) fn succeeded(&self, index: usize) {
        if let Some(authorization) = self.dialer.authorization() {
            authorization.accepted();
        }
        let nodes = self.nodes();
        let mut health = nodes[index].health();
        health.failures = 0;
        health.avoid_until = None;
    }

    fn nodes(&self) -> RwLockReadGuard<'_, Vec<Arc<Node>>> {
        self.nodes.read().expect("nothing panics under this lock")
    }
}

impl Node {
    fn new(endpoint: &str, dialer: &Dialer) -> Result<Self> {
        Ok(Self {
            endpoint: endpoint.to_owned(),
            channel: dialer.channel(endpoint)?,
            health: Mutex::default(),
            streams: AtomicUsize::new(0),
        })
    }

    fn pick(&self, index: usize, dialer: &Dialer) -> Pick {
        Pick {
            index,
            endpoint: self.endpoint.clone(),
            channel: self.channel.clone(),
            authorization: dialer.authorization().map(Authorization::header),
        }
    }

    fn health(&self) -> MutexGuard<'_, Health> {
        self.health.lock().expect("nothing panics under this lock")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_tls::Connector;

    fn pool(count: u16) -> Pool {
        let endpoints: Vec<_> = (1..=count)
            .map(|port| format!("http://127.0.0.1:{port}"))
            .collect();
        Pool::new(&endpoints, Dialer::default()).unwrap()
    }

    #[tokio::test]
    async fn takes_turns() {
        let pool = pool(3);
        let now = Instant::now();
        let mut seen: Vec<_> = (0..3).map(|_| pool.pick(now).index).collect();
        seen.sort();
        assert_eq!(seen, [0, 1, 2]);
    }

    #[tokio::test]
    async fn leaves_out_what_failed_until_its_time_or_its_success() {
        let pool = pool(2);
        let now = Instant::now();
        pool.failed(0, now);
        assert!((0..4).all(|_| pool.pick(now).index == 1));
        let later = now + AVOID_FIRST + Duration::from_millis(1);
        assert!((0..4).any(|_| pool.pick(later).index == 0));
        pool.failed(1, now);
        pool.succeeded(0);
        assert!((0..4).all(|_| pool.pick(now).index == 0));
    }

    #[tokio::test]
    async fn when_all_failed_the_first_to_come_back_is_taken() {
        let pool = pool(2);
        let now = Instant::now();
        pool.failed(0, now);
        pool.failed(0, now);
        pool.failed(1, now);
        assert!((0..4).all(|_| pool.pick(now).index == 1));
    }

    #[tokio::test]
    async fn a_leader_is_found_among_what_is_configured_unless_it_is_left_out_or_hesitates() {
        let pool = pool(2);
        let now = Instant::now();
        pool.leaves(0, ["127.0.0.1:3"], now);
        assert_eq!(pool.leader("127.0.0.1:2", now).unwrap().index, 1);
        for unknown in ["", "127.0.0.1:3", "localhost:2"] {
            assert!(pool.leader(unknown, now).is_none(), "{unknown}");
        }
        pool.failed(1, now);
        assert!(pool.leader("127.0.0.1:2", now).is_none());
        pool.succeeded(1);
        pool.opened_too_slowly(1, now);
        pool.succeeded(1);
        assert!(pool.leader("127.0.0.1:2", now).is_none());
        assert!((0..4).any(|_| pool.pick(now).index == 1), "in its turn");
        let later = now + AVOID_SLOW_LEADER + Duration::from_millis(1);
        assert!(pool.leader("127.0.0.1:2", later).is_some());
    }

    #[tokio::test]
    async fn the_leader_is_known_until_it_answers_as_a_follower_fails_or_is_silent() {
        let (pool, now) = (pool(3), Instant::now());
        let known = || pool.known_leader(now).map(|pick| pick.index);
        let (mut leads, follows) = (MetadataMap::new(), MetadataMap::new());
        leads.insert(LEADER_METADATA, "busy".parse().unwrap());
        assert_eq!(known(), None);
        pool.note_role(1, &leads, now);
        pool.note_role(2, &follows, now);
        assert_eq!(known(), Some(1));
        assert!(pool.known_leader(now + LEADER_KNOWN_FOR).is_none());
        pool.note_role(1, &follows, now);
        assert_eq!(known(), None);
        pool.note_role(2, &leads, now);
        pool.note(2, &Error::timed_out("there", AVOID_FIRST), now);
        pool.succeeded(2);
        assert_eq!(known(), None);
    }

    #[tokio::test]
    async fn a_leader_is_found_by_a_name_in_any_case() {
        let pool = Pool::new(&["http://Node-1:7400".to_owned()], Dialer::default()).unwrap();
        assert!(pool.leader("node-1:7400", Instant::now()).is_some());
    }

    #[tokio::test]
    async fn a_leader_has_so_many_streams_and_no_more() {
        let pool = pool(1);
        let is_found = || pool.leader("127.0.0.1:1", Instant::now()).is_some();
        let mut streams: Vec<_> = (1..LEADER_STREAMS_MAX)
            .map(|_| pool.count_stream(0))
            .collect();
        assert!(is_found());
        streams.push(pool.count_stream(0));
        assert!(!is_found());
        streams.pop();
        assert!(is_found());
    }

    #[tokio::test]
    async fn addresses_that_nodes_tell_take_the_tls_of_the_client() {
        let connector = Connector::new(ticketrail_tls::Trust::system(), None).unwrap();
        let pool = Pool::new(
            &["https://a:1".to_owned()],
            Dialer::new(Some(connector), None).unwrap(),
        )
        .unwrap();
        let now = Instant::now();
        assert!(pool.leader("a:1", now).is_some());
        pool.leaves(0, ["b:2", "http://b:2", "a:1"], now);
        assert_eq!((pool.len(), &*pool.pick(now).endpoint), (2, "https://b:2"));
    }

    #[tokio::test]
    async fn a_node_that_stops_tells_of_others() {
        let pool = pool(1);
        let now = Instant::now();
        pool.leaves(0, ["127.0.0.1:2", "127.0.0.1:1", "nonsense"], now);
        assert_eq!(pool.len(), 2);
        assert_eq!(pool.pick(now).endpoint, "http://127.0.0.1:2");
        assert_eq!(pool.endpoints().count(), 1, "what is configured stays");
        assert!((0..4).all(|_| pool.pick(now).index == 1));
    }
}
