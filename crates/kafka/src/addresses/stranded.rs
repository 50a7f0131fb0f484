//! Logs clients that cannot reach the addresses that they are told.
//!
//! Such a client arrives at no node. Some libraries keep asking for a leader or a coordinator, which earns a warning. Others ask
//! only once, and look like an idle client, so they get a hint.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ticketrail_gateway::Gateway;
use ticketrail_gateway::cluster::ClientKey;
use ticketrail_gateway::runtime::LogThrottle;
use ticketrail_proto::error::Problem;
use tokio::time::{Instant, timeout};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::rules::{Brokers, Source, address_in};
use super::{Origin, PROTOCOL};
use crate::limits;

/// The libraries that ask again if they reach no broker. One question of theirs means nothing: `kcat -L` asks and leaves.
const PERSISTENT_LIBRARIES: [&str; 3] = ["librdkafka", "confluent-kafka", "apache-kafka-java"];

#[derive(Debug, Default)]
pub(super) struct Stranded {
    /// By slot. A client takes over the slot of another, which bounds the memory.
    asking: Mutex<HashMap<u64, Questions>>,
    awaited: Arc<Mutex<Awaited>>,
    stranded_log: Arc<Mutex<LogThrottle>>,
    malformed_log: Mutex<LogThrottle>,
}

/// The clients that may ask only once, and still have time to arrive.
#[derive(Debug, Default)]
struct Awaited {
    clients: HashSet<ClientKey>,
    log: LogThrottle,
}

impl Awaited {
    fn add(&mut self, client: ClientKey) -> bool {
        self.clients.len() < limits::AWAITED_CLIENTS_MAX && self.clients.insert(client)
    }
}

/// The questions that one client has asked without a long pause.
#[derive(Clone, Copy, Debug)]
struct Questions {
    client: ClientKey,
    first: Instant,
    last: Instant,
    count: u32,
}

impl Stranded {
    pub(super) fn note_told(&self, gateway: &Arc<Gateway>, origin: Origin<'_>, told: &Brokers) {
        let (client, program) = (key(origin), origin.connection.client_info().program);
        let asks_again = PERSISTENT_LIBRARIES
            .iter()
            .any(|name| program.starts_with(name));
        let is_there = origin.to.ip().is_loopback() && told.include(origin.to);
        if asks_again || is_there || !lock(&self.awaited).add(client) {
            return;
        }
        let (from, client_id) = (origin.from.ip(), short_id(origin));
        let (told, advice) = (told.to_string(), advice(told.source));
        let (node, awaited) = (Arc::clone(gateway), Arc::clone(&self.awaited));
        gateway.streams.spawn(async move {
            let stopped = timeout(limits::STRANDED_AFTER, node.stopping.refuses()).await;
            if stopped.is_err() && node.arrived_nowhere(PROTOCOL, client).await {
                lock(&awaited).log.again_after(limits::ADDRESS_HINT_PAUSE, || {
                    tracing::info!(
                        %from,
                        client_id,
                        told,
                        "a Kafka client has asked for brokers, but used none yet. If it cannot reach what it is told, {advice}"
                    );
                });
            }
            lock(&awaited).clients.remove(&client);
        });
    }

    pub(super) fn note_directed(&self, gateway: &Arc<Gateway>, origin: Origin<'_>, told: &Brokers) {
        let client = key(origin);
        if !self.keeps_asking(client, Instant::now()) {
            return;
        }
        let (from, client_id) = (origin.from.ip(), short_id(origin));
        let (told, advice) = (told.to_string(), advice(told.source));
        let arrived_nowhere = Arc::clone(gateway).arrived_nowhere(PROTOCOL, client);
        let log = Arc::clone(&self.stranded_log);
        gateway.streams.spawn(async move {
            if arrived_nowhere.await {
                lock(&log).again_after(limits::ADDRESS_LOG_PAUSE, || {
                    tracing::warn!(
                        %from,
                        client_id,
                        told,
                        "a Kafka client keeps asking for brokers, but uses none. If it cannot reach what it is told, {advice}"
                    );
                });
            }
        });
    }

    /// Logs a malformed `tr_address`, since `Metadata` has no place for the reason.
    pub(super) fn malformed(&self, origin: Origin<'_>) -> Problem {
        let problem = Problem::invalid_field("tr_address", "`host:port`");
        lock(&self.malformed_log).again_after(limits::ADDRESS_LOG_PAUSE, || {
            let client_id = short_id(origin);
            tracing::warn!(from = %origin.from, client_id, %problem, "a Kafka client is refused for its client id");
        });
        problem
    }

    /// Counts a question. After `true`, the count begins anew.
    fn keeps_asking(&self, client: ClientKey, now: Instant) -> bool {
        let new = Questions {
            client,
            first: now,
            last: now,
            count: 0,
        };
        let mut asking = lock(&self.asking);
        let asked = asking
            .entry(client.0 % limits::ASKING_CLIENTS_MAX)
            .or_insert(new);
        if asked.client != client || now.duration_since(asked.last) > limits::ASKING_PAUSE_MAX {
            *asked = new;
        }
        (asked.last, asked.count) = (now, asked.count.saturating_add(1));
        let is_due = asked.count >= limits::STRANDED_QUESTIONS_MIN
            && now.duration_since(asked.first) >= limits::STRANDED_AFTER;
        if is_due {
            *asked = new;
        }
        is_due
    }
}

/// Programs on one host that are told the same count as one client: if one of them arrives, the addresses work.
pub(super) fn key(origin: Origin<'_>) -> ClientKey {
    use std::net::IpAddr::{V4, V6};
    let host = match origin.from.ip() {
        // A client may ask at `::1`, and be sent to `127.0.0.1`.
        ip if ip.is_loopback() => 0,
        V4(ip) => ip.to_bits().into(),
        V6(ip) => xxh3_64_with_seed(&ip.octets(), 0),
    };
    let own_address = address_in(origin.client_id).unwrap_or_default();
    ClientKey(xxh3_64_with_seed(own_address.as_bytes(), host))
}

fn advice(source: Source) -> &'static str {
    match source {
        Source::ClientId => "correct `tr_address` in its client id",
        Source::Shared => {
            "correct `kafka.shared_address`, or put `tr_address=HOST:PORT` into its client id"
        }
        Source::PeerHosts => {
            "let it resolve the nodes' peer hosts, set `kafka.advertise` on each node, set `kafka.shared_address` to one address for \
             all nodes, or put `tr_address=HOST:PORT` into its client id"
        }
        Source::Published => {
            "set `kafka.advertise` on each node, set `kafka.shared_address` to one address for all nodes, or put \
             `tr_address=HOST:PORT` into its client id"
        }
    }
}

fn short_id(origin: Origin<'_>) -> String {
    origin
        .client_id
        .chars()
        .take(limits::LOGGED_ID_CHARS_MAX)
        .collect()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// The seconds at which a client that asks at `seconds` is suspected.
    fn suspected(seconds: impl IntoIterator<Item = u64>) -> Vec<u64> {
        let (stranded, start) = (Stranded::default(), Instant::now());
        let asks = |second: &u64| {
            stranded.keeps_asking(ClientKey(7), start + Duration::from_secs(*second))
        };
        seconds.into_iter().filter(asks).collect()
    }

    #[test]
    fn only_a_client_that_keeps_asking_is_suspected() {
        assert_eq!(suspected(0..25), [10, 20]);
        assert!(suspected([0; 100]).is_empty(), "a burst");
        assert!(suspected([0, 6, 12]).is_empty(), "a few looks");
        assert!(suspected((0..100).map(|n| n * 30)).is_empty(), "a monitor");
    }

    #[test]
    fn many_clients_take_bounded_memory() {
        let stranded = Stranded::default();
        for client in 0..10 * limits::ASKING_CLIENTS_MAX {
            assert!(!stranded.keeps_asking(ClientKey(client), Instant::now()));
        }
        assert_eq!(
            lock(&stranded.asking).len() as u64,
            limits::ASKING_CLIENTS_MAX
        );
    }
}
