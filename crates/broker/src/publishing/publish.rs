//! Publishing a batch: all or nothing.

use std::mem;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::command::{
    Allowance, ProducerSequence, Publish, PublishRequest, PublishRun, Taken,
};
use ticketrail_core::outcome::{AcceptedRange, RefusedItem, Rejection};
use ticketrail_core::version::{COMPACTION, LASTING_NAMES};
use ticketrail_core::{Command, Outcome, Position, ProducerId, UserId, WallTime};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::encode_message;
use ticketrail_proto::v1;
use tokio::time::{Instant, timeout_at};
use xxhash_rust::xxh3::Xxh3;

use super::targets;
use crate::access::Caller;
use crate::broker::Broker;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::reports::Decision;
use crate::input::batch::MessageLimits;
use crate::input::hashes::hash_of_user;
use crate::input::message::NewMessage;
use crate::input::names::{Namespace, is_same_name};
use crate::input::namespace::namespace_or_default;
use crate::input::timing::check_ahead;
use crate::input::{check, limits};
use crate::log::route::Urgency;
use crate::log::submit::unexpected;

/// An open idempotent producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Producer {
    /// Its id.
    pub id: ProducerId,
    /// Its epoch.
    pub epoch: u32,
}

impl Producer {
    pub(super) fn new(id: &[u8], epoch: u32) -> Result<Self, Problem> {
        let id = check::producer_id(id, "producer_id")?;
        match epoch {
            0 => Err(Self::wrong_epoch()),
            _ => Ok(Self { id, epoch }),
        }
    }

    pub(super) fn wrong_epoch() -> Problem {
        Problem::invalid_field("epoch", "the epoch that OpenProducer returned")
    }
}

/// A checked batch that is stored whole or not at all.
#[derive(Clone, Debug)]
pub struct PublishBatch<'a> {
    namespace: &'a str,
    known_by: Option<KnownBy<'a>>,
    messages: Vec<NewMessage>,
}

impl<'a> PublishBatch<'a> {
    /// Checks the fields of a [`v1::PublishRequest`]. With a producer or a request id, the batch may be repeated.
    ///
    /// # Errors
    /// The first field or message that is invalid.
    pub fn new(
        namespace: &'a str,
        producer: Option<&v1::ProducerSequence>,
        request_id: &'a str,
        items: impl ExactSizeIterator<Item = Result<NewMessage, Problem>>,
        limits: &MessageLimits,
    ) -> Result<Self, Problem> {
        let namespace = Namespace::new(namespace)?;
        Self::in_namespace(namespace, producer, request_id, items, limits)
    }

    /// Like [`Self::new`], for a protocol that has checked the namespace already.
    pub fn in_namespace(
        Namespace(namespace): Namespace<'a>,
        producer: Option<&v1::ProducerSequence>,
        request_id: &'a str,
        items: impl ExactSizeIterator<Item = Result<NewMessage, Problem>>,
        limits: &MessageLimits,
    ) -> Result<Self, Problem> {
        Ok(Self {
            namespace,
            known_by: KnownBy::new(producer, request_id)?,
            messages: limits.batch(items)?,
        })
    }
}

/// How a repeated publish is recognised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KnownBy<'a> {
    /// A producer, and the sequence of the first message.
    Sequence(Producer, u64),
    /// A request id chosen by the client.
    Request(&'a str),
}

impl<'a> KnownBy<'a> {
    fn new(sequence: Option<&v1::ProducerSequence>, id: &'a str) -> Result<Option<Self>, Problem> {
        check::at_most(id.len(), limits::REQUEST_ID_BYTES_MAX, "request_id")?;
        let Some(sequence) = sequence else {
            return Ok((!id.is_empty()).then_some(Self::Request(id)));
        };
        if !id.is_empty() {
            let must = "empty together with `producer`: one of the two makes the call idempotent";
            return Err(Problem::invalid_field("request_id", must));
        }
        let producer = Producer::new(&sequence.producer_id, sequence.epoch);
        let producer = producer.map_err(|problem| problem.inside("producer"))?;
        match sequence.first_sequence {
            0 => Err(Problem::invalid_field(
                "producer.first_sequence",
                "1 or more",
            )),
            first => Ok(Some(Self::Sequence(producer, first))),
        }
    }
}

/// How long a batch that arrived out of order waits for its producer's preceding batch.
const TURN_WAIT_MAX: Duration = Duration::from_secs(1);
/// The (initial, maximum) interval at which an out-of-order batch checks whether the batches before it are stored.
const TURN_LOOKS: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(50));

/// What became of a publish.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    /// Commit position.
    pub position: Position,
    /// Accepted items, ascending.
    pub accepted: Vec<AcceptedRange>,
    /// Refused items, in ascending order. For an all-or-nothing publish, either this or `accepted` is empty.
    /// A rejection may name a queue that is hidden from the user, so report it through [`AuthorizedBroker::refusal_for`].
    pub refused: Vec<RefusedItem>,
}

impl AuthorizedBroker {
    /// Stores a batch atomically. With a sequence or request id, the call may be retried on any node.
    /// A batch that overtook its producer's preceding batch waits for that batch.
    ///
    /// # Errors
    /// The caller may not publish one of the messages; overloaded; no such namespace; a `deliver_at` too far ahead; no leader in time;
    /// outcome unknown. A refused item is not an error: it is listed in [`Published::refused`].
    pub async fn publish(
        &self,
        batch: PublishBatch<'_>,
        deadline: Instant,
    ) -> Result<Published, Problem> {
        let namespace = batch.namespace;
        let pending = self.begin_publish(namespace, &batch.messages);
        let published = self.store(batch, deadline).await;
        self.report_publish(
            namespace,
            pending,
            published.as_ref().map(Published::decision),
        );
        published
    }

    async fn store(
        &self,
        batch: PublishBatch<'_>,
        deadline: Instant,
    ) -> Result<Published, Problem> {
        let (namespace, known_by, messages) = (batch.namespace, batch.known_by, batch.messages);
        targets::require_all(self.caller(), namespace, &messages).await?;
        self.check_batch(&messages)?;
        let atomic = Publishing {
            known_by: known_by.map(|known_by| (known_by, self.caller())),
            publisher: self.caller().user(),
            atomic: true,
            takes: None,
            state_version: self.log().state_version(),
        };
        let (command, bodies) = command(namespace, atomic, messages);
        let mut turn_by = None;
        loop {
            let log = self.log();
            let submitted = log.submit_with(None, &command, &bodies, Urgency::Now, deadline);
            let (position, outcome) = submitted.await?;
            let published = published(position, outcome)?;
            let is_again = match known_by {
                Some(KnownBy::Sequence(producer, first)) if published.is_ahead_of(first) => {
                    // Time the wait from the first refusal, not from the call: batches get reordered by elections, which also delay them.
                    let until = Instant::now() + TURN_WAIT_MAX;
                    let until = *turn_by.get_or_insert(deadline.min(until));
                    let turn = self.broker().await_turn(producer, first);
                    timeout_at(until, turn).await.is_ok()
                }
                _ => false,
            };
            if !is_again {
                return Ok(published);
            }
        }
    }

    /// Refuses a batch if admission control is blocking publishes, or if one of its messages cannot be published now.
    pub(super) fn check_batch(&self, messages: &[NewMessage]) -> Result<(), Problem> {
        self.admission().check_publish()?;
        for (place, message) in messages.iter().enumerate() {
            let checked = self.broker().check_deliver_at(message);
            let checked = checked.and_then(|()| self.check_extras(message));
            checked.map_err(|problem| problem.inside(&format!("items[{place}]")))?;
        }
        Ok(())
    }

    /// Refuses a message that names another user as its publisher, or has fields that an older node would drop from its deliveries.
    pub(crate) fn check_extras(&self, message: &NewMessage) -> Result<(), Problem> {
        let Some(extras) = &message.extras else {
            return Ok(());
        };
        if self.log().state_version() < extras.since {
            return Err(Problem::being_upgraded(extras.field));
        }
        if !extras.user_id.is_empty() && !self.caller().may_publish_as(&extras.user_id) {
            let must = format!("empty or your own name, `{}`", self.caller().name());
            let field = "message.properties.extra.user_id";
            return Err(Problem::invalid_field(field, must));
        }
        Ok(())
    }
}

impl Broker {
    /// Refuses a message whose `deliver_at` is too far ahead of the cluster's clock.
    ///
    /// # Errors
    /// `message.properties.deliver_at` is over a year ahead.
    pub(crate) fn check_deliver_at(&self, message: &NewMessage) -> Result<(), Problem> {
        match message.timing.deliver_at {
            None => Ok(()),
            Some(at) => check_ahead(at, WallTime(self.wall_now_ms())),
        }
    }

    /// Resolves once this node sees that a producer's messages before `first_sequence` are stored. It polls on a timer rather than waking
    /// at every log entry, because a thousand batches may be waiting behind a refused one.
    async fn await_turn(&self, producer: Producer, first_sequence: u64) {
        let mut pause = TURN_LOOKS.0;
        loop {
            let last = self
                .replica()
                .with_state(|state| state.last_sequence(producer.id));
            if last.is_none_or(|last| last.saturating_add(1) >= first_sequence) {
                return;
            }
            tokio::time::sleep(pause).await;
            pause = TURN_LOOKS.1.min(2 * pause);
        }
    }
}

impl Published {
    pub(super) fn decision(&self) -> Decision<'_> {
        Decision::of(self.position, &self.accepted, &self.refused)
    }

    /// Whether the batch was refused only because messages before `first_sequence` are missing.
    fn is_ahead_of(&self, first_sequence: u64) -> bool {
        let mut own = self.refused.iter().map(|item| &item.rejection);
        let mut own = own.by_ref().filter(|why| **why != Rejection::BatchRefused);
        matches!(own.next(), Some(Rejection::OutOfSequence { expected }) if *expected < first_sequence)
    }
}

/// The options of a publish command.
pub(crate) struct Publishing<'a> {
    /// How a retry is recognised, and the user who owns that producer or request id.
    pub(crate) known_by: Option<(KnownBy<'a>, &'a Caller)>,
    /// The user who may read the statuses of the messages.
    pub(crate) publisher: UserId,
    /// All or nothing.
    pub(crate) atomic: bool,
    /// The message that the new ones replace.
    pub(crate) takes: Option<Taken>,
    /// The cluster's current version of the state machine.
    pub(crate) state_version: u32,
}

/// Builds the publish command for `messages`, and returns it with the messages' encoded bytes.
pub(crate) fn command(
    namespace: &str,
    publishing: Publishing<'_>,
    messages: Vec<NewMessage>,
) -> (Command, Vec<Bytes>) {
    let (publish, bodies) = publish_of(namespace, publishing, messages);
    (Command::Publish(publish), bodies)
}

/// Builds a publish and its bytes, for use inside another command.
pub(crate) fn publish_of(
    namespace: &str,
    publishing: Publishing<'_>,
    messages: Vec<NewMessage>,
) -> (Publish, Vec<Bytes>) {
    let namespace = namespace_or_default(namespace).to_owned();
    let (mut producer, mut request) = (None, None);
    match publishing.known_by {
        Some((KnownBy::Sequence(id, first_sequence), caller)) => {
            let version = publishing.state_version;
            producer = Some(claim(id, caller.user(), first_sequence, &messages, version));
        }
        Some((KnownBy::Request(id), caller)) => {
            request = Some(publish_request(caller.key(), &namespace, id, &messages));
        }
        None => {}
    }
    let keys = of_each(&messages, |message| message.key);
    let deduplication_ids = of_each(&messages, |message| message.deduplication_id);
    let mut runs: Vec<PublishRun> = Vec::new();
    let mut bodies = Vec::with_capacity(messages.len());
    for NewMessage {
        exchange,
        routing_key,
        mandatory,
        priority,
        timing,
        key: _,
        deduplication_id: _,
        message,
        given: _,
        essence: _,
        extras,
        mut options,
    } in messages
    {
        // A tombstone makes room, so a full quota must take it. Its options keep it out of the runs of other messages.
        if extras.is_some_and(|extras| extras.is_tombstone)
            && options.allowance == Allowance::None
            && publishing.state_version >= COMPACTION
        {
            options.allowance = Allowance::HalfIfCompacted;
        }
        let bytes = message.len() as u64;
        match runs.last_mut() {
            Some(run)
                if is_same_name(&run.routing_key, &routing_key)
                    && is_same_name(&run.exchange, &exchange)
                    && (run.mandatory, run.priority) == (mandatory, priority)
                    && run.timing == timing
                    && run.options == options =>
            {
                run.count += 1;
                run.bytes += bytes;
            }
            _ => runs.push(PublishRun {
                exchange,
                routing_key,
                priority,
                count: 1,
                bytes,
                mandatory,
                timing,
                options,
            }),
        }
        bodies.push(message);
    }
    let publish = Publish {
        namespace,
        producer,
        atomic: publishing.atomic,
        runs,
        keys,
        deduplication_ids,
        takes: publishing.takes,
        publisher: publishing.publisher,
        request,
    };
    (publish, bodies)
}

/// Maps each message with `of`. Returns an empty list if all results are `None`.
fn of_each<T>(messages: &[NewMessage], of: impl Fn(&NewMessage) -> Option<T>) -> Vec<Option<T>> {
    match messages.iter().any(|message| of(message).is_some()) {
        true => messages.iter().map(of).collect(),
        false => Vec::new(),
    }
}

/// Builds the sequence and message digests by which a producer's retry is recognised. Older versions hash the whole message, newer ones
/// only its essential parts. Where the two differ, both are included: a retry may span an upgrade, or reach a node still unaware of it.
fn claim(
    producer: Producer,
    user: UserId,
    first_sequence: u64,
    messages: &[NewMessage],
    state_version: u32,
) -> ProducerSequence {
    let of_all = |message: &NewMessage| digest(message, given(message));
    let mut digests: Vec<u64> = messages.iter().map(of_all).collect();
    let mut former_digests = Vec::new();
    if messages.iter().any(|message| message.essence.is_some()) {
        former_digests = messages.iter().map(essential_digest).collect();
        if state_version >= LASTING_NAMES {
            mem::swap(&mut digests, &mut former_digests);
        }
    }
    ProducerSequence {
        id: producer.id,
        epoch: producer.epoch,
        first_sequence,
        digests,
        former_digests,
        user,
    }
}

/// Hashes a request id and its messages for the log. Ids are scoped per user; anonymous ids are hashed as in earlier releases.
pub(crate) fn publish_request(
    user_key: Option<u128>,
    namespace: &str,
    id: &str,
    messages: &[NewMessage],
) -> PublishRequest {
    let id = match user_key {
        Some(key) => hash_of_user(key, namespace, id.as_bytes()),
        None => {
            let mut name = Xxh3::new();
            name.update(&(namespace.len() as u64).to_le_bytes());
            name.update(namespace.as_bytes());
            name.update(id.as_bytes());
            name.digest128()
        }
    };
    let mut digest = Xxh3::new();
    for message in messages {
        digest.update(&essential_digest(message).to_le_bytes());
    }
    PublishRequest {
        id,
        digest: digest.digest(),
    }
}

/// The message as its client gave it.
fn given(message: &NewMessage) -> &Bytes {
    message.given.as_ref().unwrap_or(&message.message)
}

/// The digest of the parts that a retry must repeat.
fn essential_digest(message: &NewMessage) -> u64 {
    match &message.essence {
        Some(essence) => digest(message, &encode_message(essence)),
        None => digest(message, given(message)),
    }
}

/// Hashes a message's destination and `bytes`, which include its priority and times. Digests are stored, so never change the formula.
fn digest(message: &NewMessage, bytes: &Bytes) -> u64 {
    let mut hash = Xxh3::new();
    if !message.exchange.is_empty() {
        // No routing key is `u64::MAX` long, so this marker cannot collide with the length prefix hashed for the default exchange.
        hash.update(&u64::MAX.to_le_bytes());
        hash.update(&(message.exchange.len() as u64).to_le_bytes());
        hash.update(message.exchange.as_bytes());
    }
    hash.update(&(message.routing_key.len() as u64).to_le_bytes());
    hash.update(message.routing_key.as_bytes());
    hash.update(&[u8::from(message.mandatory)]);
    hash.update(bytes);
    hash.digest()
}

/// Converts the outcome of a publish command into the result of the call.
pub(crate) fn published(position: Position, outcome: Outcome) -> Result<Published, Problem> {
    match outcome {
        Outcome::Published { accepted, refused } => Ok(Published {
            position,
            accepted,
            refused,
        }),
        other => Err(unexpected(&other)),
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::command::Timing;

    use super::*;

    fn plain() -> Publishing<'static> {
        Publishing {
            known_by: None,
            publisher: UserId::ANONYMOUS,
            atomic: true,
            takes: None,
            state_version: LASTING_NAMES,
        }
    }

    fn message(exchange: &str, priority: u8, mandatory: bool) -> NewMessage {
        NewMessage {
            exchange: exchange.to_owned(),
            routing_key: "orders".to_owned(),
            mandatory,
            priority,
            timing: Timing::default(),
            key: None,
            deduplication_id: None,
            message: Bytes::from_static(b"body"),
            given: None,
            essence: None,
            extras: None,
            options: Default::default(),
        }
    }

    #[test]
    fn a_message_of_release_0_1_0_keeps_its_digest() {
        let of = |mandatory| essential_digest(&message("", 4, mandatory));
        assert_eq!(of(false), 0xc92d_1ac7_5406_e8b1);
        assert_eq!(of(true), 0xca06_8779_8725_4012);
        assert_ne!(essential_digest(&message("logs", 4, false)), of(false));
    }

    #[test]
    fn a_claim_is_known_to_nodes_of_both_sides_of_an_upgrade() {
        let traced = NewMessage {
            essence: Some(Box::default()),
            ..message("", 4, true)
        };
        let producer = Producer {
            id: ProducerId(1),
            epoch: 1,
        };
        let both = |messages: &[NewMessage], version| {
            let claim = claim(producer, UserId::ANONYMOUS, 1, messages, version);
            (claim.digests, claim.former_digests)
        };
        let all = [message("", 4, true), traced];
        let (before, after) = (both(&all, 1), both(&all, LASTING_NAMES));
        assert_eq!((&before.0, &before.1), (&after.1, &after.0));
        assert_eq!(before.0[0], before.1[0]);
        assert_ne!(before.0[1], before.1[1]);
        let plain = &all[..1];
        assert_eq!(both(plain, 1), both(plain, LASTING_NAMES));
        assert!(both(plain, 1).1.is_empty());
    }

    #[test]
    fn keys_split_no_run_and_cost_nothing_where_there_are_none() {
        let key = crate::input::hashes::key_hash("customer-12");
        let keyed = NewMessage {
            key,
            ..message("", 4, false)
        };
        let (publish, _) = publish_of("", plain(), vec![message("", 4, false), keyed]);
        assert_eq!((publish.runs.len(), publish.keys), (1, vec![None, key]));
        assert!(publish.deduplication_ids.is_empty());
    }

    #[test]
    fn neighbours_that_go_the_same_way_at_the_same_time_are_one_run() {
        let all = [
            ("", 4, 0),
            ("", 4, 0),
            ("logs", 4, 0),
            ("logs", 9, 0),
            ("logs", 9, 0),
            ("logs", 9, 50),
        ];
        let all = all.map(|(exchange, priority, delay_ms)| NewMessage {
            timing: Timing {
                delay_ms,
                ..Timing::default()
            },
            ..message(exchange, priority, false)
        });
        let (command, bodies) = command("", plain(), all.to_vec());
        let Command::Publish(publish) = command else {
            panic!("{command:?}");
        };
        let runs = publish.runs.iter();
        let runs: Vec<_> = runs
            .map(|run| (run.exchange.as_str(), run.priority, run.count, run.bytes))
            .collect();
        let expected = [
            ("", 4, 2, 8),
            ("logs", 4, 1, 4),
            ("logs", 9, 2, 8),
            ("logs", 9, 1, 4),
        ];
        assert_eq!(runs, expected);
        assert_eq!(publish.runs[3].timing.delay_ms, 50);
        assert_eq!(bodies.len(), 6);
    }

    #[test]
    fn a_producer_needs_all_its_parts() {
        let good = v1::ProducerSequence {
            producer_id: Bytes::copy_from_slice(&7_u128.to_be_bytes()),
            epoch: 1,
            first_sequence: 1,
        };
        assert!(KnownBy::new(Some(&good), "").is_ok());
        for (bad, field) in [
            (
                v1::ProducerSequence {
                    producer_id: Bytes::new(),
                    ..good.clone()
                },
                "producer_id",
            ),
            (
                v1::ProducerSequence {
                    epoch: 0,
                    ..good.clone()
                },
                "epoch",
            ),
            (
                v1::ProducerSequence {
                    first_sequence: 0,
                    ..good
                },
                "first_sequence",
            ),
        ] {
            let problem = KnownBy::new(Some(&bad), "").unwrap_err();
            assert!(
                problem
                    .message()
                    .starts_with(&format!("`producer.{field}`")),
                "{problem}"
            );
        }
    }
}
