//! The exclusive queues of a connection. Each belongs to a passive session, and ends with it.

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::task::AtomicWaker;
use ticketrail_broker::{
    AuthorizedBroker, Bound, ClientInfo, Consumer, ConsumerEnd, ConsumerEvent, ConsumerOptions,
    Valid,
};
use ticketrail_core::{Labels, QueueSettings, SessionId, SessionMode};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::gateway::{Gateway, Route};
use crate::limits::{DEADLINE_DEFAULT, OWNER_LOOK_EVERY};
use crate::runtime::patiently_for;

/// The exclusive queues of one connection. Dropping this deletes them, without waiting.
pub struct ExclusiveQueues {
    /// The connection's node.
    pub gateway: Arc<Gateway>,
    /// What the lists of workers show of the connection.
    pub client: ClientInfo,
    owners: Mutex<Owners>,
    /// Wakes [`Self::ended`] when a queue is added.
    added: AtomicWaker,
    closing: watch::Sender<()>,
}

#[derive(Default)]
struct Owners {
    sessions: BTreeSet<SessionId>,
    /// One for each session. It resolves when the session ends, with the cause unless the connection closes.
    ends: FuturesUnordered<BoxFuture<'static, (SessionId, Option<Problem>)>>,
}

impl ExclusiveQueues {
    /// A connection without queues.
    pub fn new(gateway: Arc<Gateway>, client: ClientInfo) -> Self {
        Self {
            gateway,
            client,
            owners: Mutex::default(),
            added: AtomicWaker::new(),
            closing: watch::Sender::new(()),
        }
    }

    /// Whether a queue with this owner is one of these.
    pub fn contains(&self, owner: SessionId) -> bool {
        self.owners().sessions.contains(&owner)
    }

    /// Creates a queue unless one has its name, and returns whether it is new. It counts towards the node's limit on consumers.
    pub async fn create(
        &self,
        broker: &AuthorizedBroker,
        namespace: &str,
        name: &str,
        declaration: (Valid<QueueSettings>, Valid<Labels>),
    ) -> Result<bool, Problem> {
        self.gateway.admit_work(Route::Quorum)?;
        let holder = broker.holder(namespace);
        let slot = self.gateway.slot(Bound::Consumers, holder)?;
        let open = v1::ConsumeOpen {
            namespace: namespace.to_owned(),
            queue: name.to_owned(),
            exclusive: true,
            ..Default::default()
        };
        let options = ConsumerOptions {
            mode: SessionMode {
                bound: true,
                passive: true,
                ..SessionMode::default()
            },
            queue_owner: None,
            declaration: Some(declaration),
        };
        let opening = patiently_for(DEADLINE_DEFAULT, |_| {
            let host = Arc::clone(&self.gateway);
            broker.consumer_with(open.clone(), options.clone(), self.client.clone(), host)
        });
        let opened = match opening.await {
            Err(problem) if problem.reason() == Reason::AlreadyExists => return Ok(false),
            opened => opened?,
        };
        let (session, closing) = (opened.session, self.closing.subscribe());
        let mut owners = self.owners();
        owners.sessions.insert(session);
        owners.ends.push(Box::pin(async move {
            let _slot = slot;
            (session, hold(opened.consumer, closing).await)
        }));
        self.added.wake();
        Ok(true)
    }

    /// Makes the other nodes give a sign of life, by asking them for a queue's consumers. Followers do not hear from each other otherwise.
    pub(super) async fn contact_nodes(
        &self,
        broker: &AuthorizedBroker,
        namespace: &str,
        queue: &str,
    ) {
        let request = v1::ListConsumersRequest {
            namespace: namespace.to_owned(),
            queue: queue.to_owned(),
            ..Default::default()
        };
        let deadline = Instant::now() + 4 * OWNER_LOOK_EVERY;
        if let Ok(query) = broker.worker_query(&request, deadline).await {
            self.gateway.worker_reports(query, deadline).await;
        }
    }

    /// Resolves when a queue ends, also by a deletion. This or [`Self::lost`] must be polled while the connection is open. Cancel safe.
    pub async fn ended(&self) -> Problem {
        poll_fn(|cx| self.poll_ended(cx)).await
    }

    /// Like [`Self::ended`], for a queue that was not deleted.
    pub async fn lost(&self) -> Problem {
        loop {
            let problem = self.ended().await;
            if problem.reason() != Reason::QueueNotFound {
                return problem;
            }
        }
    }

    /// Deletes the queues.
    pub async fn close(&self) {
        self.closing.send_replace(());
        let owners = std::mem::take(&mut *self.owners());
        owners.ends.count().await;
    }

    fn poll_ended(&self, cx: &mut Context<'_>) -> Poll<Problem> {
        self.added.register(cx.waker());
        let mut owners = self.owners();
        while let Poll::Ready(Some((session, loss))) = owners.ends.poll_next_unpin(cx) {
            owners.sessions.remove(&session);
            if let Some(problem) = loss {
                return Poll::Ready(problem);
            }
        }
        Poll::Pending
    }

    fn owners(&self) -> MutexGuard<'_, Owners> {
        self.owners.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Keeps a queue's session until it ends or the connection closes.
async fn hold(mut owner: Consumer, mut closing: watch::Receiver<()>) -> Option<Problem> {
    tokio::select! {
        biased;
        loss = ended(&mut owner) => return loss,
        _ = closing.changed() => {}
    }
    owner.drain(true);
    ended(&mut owner).await
}

async fn ended(owner: &mut Consumer) -> Option<Problem> {
    loop {
        match owner.next().await {
            ConsumerEvent::Drained { .. } | ConsumerEvent::Ended(ConsumerEnd::Closed) => {
                return None;
            }
            ConsumerEvent::Ended(
                ConsumerEnd::Cancelled(problem) | ConsumerEnd::Failed(problem),
            ) => return Some(problem),
            _ => {}
        }
    }
}
