//! [`Call`]: what the handler of a request has at hand.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use ticketrail_broker::{AuthorizedBroker, Bound, PartitionRef, Share, TransactionCall};
use ticketrail_core::command::{InTransaction, RequestOrigin};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::connection::Reader;
use ticketrail_gateway::limits::RETRY_AFTER;
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::runtime::Notices;
use ticketrail_proto::error::Problem;
use tokio::time::{Instant, timeout_at};

use crate::addresses::{Addresses, Brokers, Origin};
use crate::limits::{FREE_FRAME_BYTES_MAX, TOPIC_NAME_BYTES_MAX};
use crate::settings::Settings;

/// Refusals whose cause a client cannot be told, or does not show.
pub(crate) static NOTICES: Notices = Notices::new("a request of a Kafka client is refused");

/// What all connections of a node share.
#[derive(Debug)]
pub(crate) struct Port {
    pub(crate) settings: Settings,
    pub(crate) addresses: Addresses,
}

/// What all calls of a connection share.
pub(crate) struct Session {
    pub(crate) port: Arc<Port>,
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) connection: Arc<Connection>,
    /// How far the log was applied when the connection began. That orders the connections of a group's member, and of a transactional producer.
    pub(crate) connected_at: u64,
    /// Whether its client has a newer connection, so that this one closes after the current answer.
    pub(crate) is_outdated: AtomicBool,
    /// Whether the current request holds a share of the node's memory.
    pub(crate) is_large: AtomicBool,
    /// Whether its client has joined a group on this connection, and so in this namespace.
    pub(crate) has_joined: AtomicBool,
    /// The random number that names the connection in the commands of transactions.
    number: OnceLock<u64>,
    /// How many such commands it has submitted.
    serial: AtomicU64,
    /// How far the log was applied when its client was last known to wait for its batches.
    sent_after: AtomicU64,
    issued_member_id: Mutex<Option<String>>,
    lost_group: Mutex<Option<String>>,
    kept: Mutex<Vec<Share>>,
}

/// A request that has passed the gate. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) broker: AuthorizedBroker,
    pub(crate) session: Arc<Session>,
    pub(crate) version: i16,
    pub(crate) client_id: Arc<str>,
    /// How far the log was applied when the request arrived. The node may have been frozen since it was sent.
    pub(crate) received_at: u64,
    /// For calls of the broker. A request that names a time to wait may take longer.
    pub(crate) deadline: Instant,
}

impl Port {
    pub(crate) fn new(settings: Settings) -> Self {
        Self {
            addresses: Addresses::new(settings.shared_address.as_deref()),
            settings,
        }
    }
}

impl Session {
    pub(crate) fn new(port: Arc<Port>, gateway: Arc<Gateway>, connection: Arc<Connection>) -> Self {
        let connected_at = gateway.applied_index();
        Self {
            connected_at,
            is_outdated: AtomicBool::new(false),
            is_large: AtomicBool::new(false),
            has_joined: AtomicBool::new(false),
            port,
            gateway,
            connection,
            number: OnceLock::new(),
            serial: AtomicU64::new(0),
            sent_after: AtomicU64::new(connected_at),
            issued_member_id: Mutex::default(),
            lost_group: Mutex::default(),
            kept: Mutex::default(),
        }
    }

    /// The member id that this connection was last told to join with.
    pub(crate) fn issued_member_id(&self) -> MutexGuard<'_, Option<String>> {
        self.issued_member_id
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// The group in which this connection was last told that it is no member, unless it has joined since.
    pub(crate) fn lost_group(&self) -> MutexGuard<'_, Option<String>> {
        self.lost_group
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// The shares that are returned when the current answer is written.
    pub(crate) fn kept(&self) -> MutexGuard<'_, Vec<Share>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Call {
    pub(crate) fn gateway(&self) -> &Arc<Gateway> {
        &self.session.gateway
    }

    pub(crate) fn settings(&self) -> &Settings {
        &self.session.port.settings
    }

    pub(crate) fn namespace(&self) -> &str {
        self.broker
            .caller()
            .namespace_or(&self.settings().namespace)
    }

    pub(crate) fn partition<'a>(&'a self, topic: &'a str, index: i32) -> PartitionRef<'a> {
        PartitionRef {
            namespace: self.namespace(),
            stream: stream_name(topic),
            partition: index as u32,
        }
    }

    /// The next command of this connection for a transactional id. Such calls run one at a time, so their serials are in their order.
    pub(crate) fn for_transaction<'a>(&'a self, name: &'a str) -> TransactionCall<'a> {
        let session = &self.session;
        let new_number = || self.broker.new_connection_number();
        TransactionCall {
            namespace: self.namespace(),
            name,
            origin: RequestOrigin {
                connection: *session.number.get_or_init(new_number),
                connected_at: session.connected_at,
                serial: session.serial.fetch_add(1, Ordering::Relaxed) + 1,
            },
        }
    }

    /// What a batch of this connection says about its transaction.
    pub(crate) fn in_transaction(&self, name: &str) -> InTransaction {
        InTransaction {
            name: name.to_owned(),
            sent_after: self.session.sent_after.load(Ordering::Relaxed),
        }
    }

    /// A client closes its connection when it gives a batch up. So the batches of an open one are of no transaction that has ended by now.
    pub(crate) fn note_whether_open(&self, reader: &Reader) {
        let index = self.gateway().applied_index();
        if !reader.is_closed_by_client() {
            self.session.sent_after.store(index, Ordering::Relaxed);
        }
    }

    /// Keeps a share until the answer is written. Not for Produce, of which many are open at a time.
    pub(crate) fn keep(&self, share: Share) {
        self.session.kept().push(share);
    }

    /// Waits for the memory of an answer whose size depends on the state. Call it once, before the answer is built.
    pub(crate) async fn reserve_answer(&self, bytes: usize) -> Result<(), Problem> {
        if bytes > FREE_FRAME_BYTES_MAX {
            let admission = self.broker.admission();
            let share = timeout_at(self.deadline, admission.memory.answers.take(bytes)).await;
            self.keep(share.map_err(|_| admission.refuse(Bound::AnswerBytes, RETRY_AFTER))?);
        }
        Ok(())
    }

    /// The brokers to tell this client.
    pub(crate) async fn brokers(&self) -> Result<Brokers, Problem> {
        self.session
            .port
            .addresses
            .brokers(self.gateway(), self.origin())
            .await
    }

    /// Notes that the client was sent to one of these brokers.
    pub(crate) fn note_directed(&self, told: &Brokers) {
        self.session
            .port
            .addresses
            .note_directed(self.gateway(), self.origin(), told);
    }

    pub(crate) fn origin(&self) -> Origin<'_> {
        Origin::new(&self.session.connection, &self.client_id)
    }
}

/// The stream for a topic's name. A name that no topic can have becomes the empty one, since each partition's error would repeat it.
pub(crate) fn stream_name(topic: &str) -> &str {
    if topic.len() <= TOPIC_NAME_BYTES_MAX {
        topic
    } else {
        ""
    }
}
