//! Sends messages. `transaction` collects those that wait for a commit.

mod transaction;

use std::collections::BTreeSet;
use std::sync::Arc;

use ticketrail_broker::{CallBudgets, CallKind, MessageLimits, NewMessage, PublishBatch, Trace};
use ticketrail_core::Rejection;
use ticketrail_core::command::{Allowance, RunOptions};
use ticketrail_core::limits::PUBLISH_MESSAGES_MAX;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use tokio::time::{Instant, sleep};
use xxhash_rust::xxh3::xxh3_128;

pub(crate) use self::transaction::{Transactions, lost_delivery, rolled_back};
use crate::destination::{Destination, DestinationKind};
use crate::limits::{BUSY_WAIT_MAX, CALL_WAIT_MAX, ROOM_PAUSES};
use crate::link::{Link, patiently};
use crate::message::Content;
use crate::refusal::{Refusal, RefusalKind};

/// A checked message, with a copy for each of its destinations.
#[derive(Clone)]
pub(crate) struct Checked {
    copies: Vec<(Destination, NewMessage)>,
    pub(crate) bytes: usize,
    /// The hashes of its id and of its producer's, if its client may send it again.
    pub(crate) repeats_as: Option<(u128, u128)>,
}

/// How messages are sent.
#[derive(Clone, Copy)]
pub(crate) struct Manner {
    /// Whether the client hears a refusal. If not, its messages wait for room, as under ActiveMQ's flow control.
    pub(crate) is_awaited: bool,
    /// A worker sends its result before its ack frees room, so it may exceed the quota.
    pub(crate) is_of_worker: bool,
}

impl Checked {
    pub(crate) fn new(
        link: &Link,
        to: &Destination,
        message: Content,
        may_repeat: bool,
    ) -> Result<Self, Refusal> {
        let parts = to.parts()?;
        let repeats_as = match &message {
            Content::Jms(message) if may_repeat => {
                let (producer, _) = message.id.rsplit_once(':').unwrap_or_default();
                let [id, producer] = [&*message.id, producer].map(|it| xxh3_128(it.as_bytes()));
                Some((id, producer))
            }
            _ => None,
        };
        let sender = parts
            .iter()
            .any(Destination::is_topic)
            .then(|| link.sender_id());
        let (stored, limits) = (message.store(sender)?, limits(link));
        let copy = |to: Destination| {
            to.check_plain()?;
            let (exchange, key) = to.route();
            // A topic may have no subscriber, and whoever asked for a reply may have left.
            let mandatory = to.kind == DestinationKind::Queue && !to.has_owner();
            let (trace, most) = (Trace::default(), limits.body_bytes_max);
            let new = NewMessage::new(exchange.to_owned(), key, mandatory, &stored, &trace, most);
            Ok((
                to,
                new.map_err(|it| Refusal::from(it).with_kind(RefusalKind::MessageFormat))?,
            ))
        };
        let copies = parts
            .into_iter()
            .map(copy)
            .collect::<Result<Vec<_>, Refusal>>()?;
        let bytes = copies.iter().map(|(_, it)| it.encoded().len()).sum();
        Ok(Self {
            copies,
            bytes,
            repeats_as,
        })
    }

    pub(crate) fn count(&self) -> usize {
        self.copies.len()
    }
}

impl Link {
    /// Stores messages for one destination, all or none. With the same `request`, it stores nothing twice. A single message
    /// waits for room.
    ///
    /// # Errors
    /// Those of a send.
    pub async fn send(
        self: &Arc<Self>,
        to: &Destination,
        all: Vec<v1::Message>,
        request: Option<u128>,
    ) -> Result<(), Refusal> {
        let checked = all
            .into_iter()
            .map(|it| Checked::new(self, to, Content::Stored(it), false));
        let mut checked = checked.collect::<Result<Vec<_>, _>>()?;
        let Some(first) = checked.first_mut() else {
            return Ok(());
        };
        first.repeats_as = request.map(|id| (id, 0));
        let manner = Manner {
            is_awaited: checked.len() > 1,
            is_of_worker: false,
        };
        send(Arc::clone(self), &checked, manner).await
    }
}

pub(crate) fn limits(link: &Link) -> MessageLimits {
    MessageLimits {
        batch_messages_max: PUBLISH_MESSAGES_MAX,
        ..link.port.gateway.limits
    }
}

/// Stores all of the messages or none.
pub(crate) async fn send(link: Arc<Link>, all: &[Checked], manner: Manner) -> Result<(), Refusal> {
    let (port, limits) = (&link.port, limits(&link));
    let budgets = CallBudgets::new(
        port.gateway.admission(),
        CallKind::PublishStream,
        Some(&port.connection.publish),
    );
    let given = all[0].repeats_as.map(|(id, _)| id);
    let mut tries = Tries::new(given, manner);
    loop {
        let share = budgets
            .clone()
            .take(all.iter().map(|one| one.bytes).sum())
            .await;
        let tried = async {
            let broker = link.admit("send", CallKind::Publish).await?.broker;
            prepare(&link, all, false).await?;
            let (namespace, items) = (link.namespace(), items(all, manner));
            let batch = PublishBatch::new(namespace, None, &tries.id, items, &limits)?;
            let published = broker
                .publish(batch, Instant::now() + CALL_WAIT_MAX)
                .await?;
            let mut causes = published.refused.iter().map(|item| &item.rejection);
            match causes.find(|cause| **cause != Rejection::BatchRefused) {
                Some(cause) => Err(broker.refusal_for(namespace, cause).into()),
                None => Ok(()),
            }
        };
        let tried: Result<(), Refusal> = tried.await;
        drop(share);
        match tried {
            Ok(()) => return Ok(()),
            Err(refusal) => tries.wait_after(refusal).await?,
        }
    }
}

/// Creates the destinations that are missing. A transaction goes on without a temporary one that is gone.
async fn prepare(link: &Link, all: &[Checked], is_transaction: bool) -> Result<(), Refusal> {
    let copies = all.iter().flat_map(|one| &one.copies);
    for to in BTreeSet::from_iter(copies.map(|(to, _)| to)) {
        match link.prepare(to).await {
            Err(refusal)
                if is_transaction && to.has_owner() && refusal.is(Reason::QueueNotFound) => {}
            prepared => prepared?,
        }
    }
    Ok(())
}

fn items(
    all: &[Checked],
    manner: Manner,
) -> impl ExactSizeIterator<Item = Result<NewMessage, Problem>> + use<> {
    let allowance = if manner.is_of_worker {
        Allowance::Whole
    } else {
        Allowance::None
    };
    let options = RunOptions {
        allowance,
        ..RunOptions::NONE
    };
    let copies = all.iter().flat_map(|one| &one.copies);
    Vec::from_iter(copies.map(|(_, it)| Ok(it.clone().with_options(options.clone())))).into_iter()
}

/// The tries at one publish or commit. Its request id lets it be repeated when a change of leader has hidden its outcome.
struct Tries {
    id: String,
    /// Whether an earlier try, or the client's earlier connection, may have stored it.
    needs_id: bool,
    /// A later refusal then does not mean that nothing is stored.
    unknown: Option<Refusal>,
    waits_for_room: bool,
    has_recreated: bool,
    since: Instant,
    pause: std::time::Duration,
}

impl Tries {
    fn new(given: Option<u128>, manner: Manner) -> Self {
        Self {
            id: format!("{:032x}", given.unwrap_or_else(rand::random)),
            needs_id: given.is_some(),
            unknown: None,
            waits_for_room: !manner.is_awaited,
            has_recreated: false,
            since: Instant::now(),
            pause: ROOM_PAUSES.0,
        }
    }

    /// Waits for the next try, or gives up.
    async fn wait_after(&mut self, refusal: Refusal) -> Result<(), Refusal> {
        let waited = self.since.elapsed();
        let goes_on = match refusal.problem.reason() {
            Reason::NoLeader | Reason::NotProposed => waited < CALL_WAIT_MAX,
            Reason::OutcomeUnknown => {
                (self.needs_id, self.unknown) = (true, Some(refusal.clone()));
                !self.id.is_empty() && waited < CALL_WAIT_MAX
            }
            // The cluster may be short of room for request ids.
            Reason::Overloaded if !self.needs_id && !self.id.is_empty() => {
                self.id.clear();
                return Ok(());
            }
            Reason::Overloaded => self.waits_for_room || waited < BUSY_WAIT_MAX,
            // The queue was deleted since it was looked up.
            Reason::Unroutable => !std::mem::replace(&mut self.has_recreated, true),
            _ => self.waits_for_room && refusal.kind == RefusalKind::Resources,
        };
        if !goes_on {
            return Err(self.unknown.take().unwrap_or(refusal));
        }
        if refusal.kind == RefusalKind::Resources && self.waits_for_room {
            self.since = Instant::now();
        }
        sleep(self.pause).await;
        self.pause = ROOM_PAUSES.1.min(2 * self.pause);
        Ok(())
    }
}

/// Repeats a write while a queue, the quota or the node is full.
///
/// # Errors
/// Any other of the write.
pub async fn with_room<F>(mut write: impl FnMut(Instant) -> F) -> Result<(), Refusal>
where
    F: Future<Output = Result<(), Problem>>,
{
    let mut pause = ROOM_PAUSES.0;
    loop {
        match patiently(&mut write).await.map_err(Refusal::from) {
            Err(refusal) if refusal.kind == RefusalKind::Resources => sleep(pause).await,
            written => return written,
        }
        pause = ROOM_PAUSES.1.min(2 * pause);
    }
}
