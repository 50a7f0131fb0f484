//! Decides whether each message of a publish is stored, is a duplicate or is refused, without changing the state.

use alloc::vec::Vec;

use super::pending_keys::PendingKeys;
use super::quota::{Neighbours, QuotaBudget};
use super::router::Queues;
use super::{PendingEffects, check};
use crate::apply::publish::capacity::{IncomingLoad, MustFit};
use crate::command::{Allowance, ProducerSequence, Publish, PublishRun};
use crate::data::id::{DeduplicationHash, KeyHash, MessageId, QueueId};
use crate::data::limits::ROUTE_HOPS_MAX;
use crate::data::outcome::{RefusedItem, Rejection};
use crate::data::row::share;
use crate::data::version::{CAREFUL_DELIVERY, LASTING_NAMES};
use crate::queue::capacity::Load;
use crate::queue::delay::Readiness;
use crate::state::State;
use crate::state::namespace::Namespace;
use crate::state::producer::Producer;

/// The decision for one or more consecutive messages of a `PublishRun`.
pub(super) enum Verdict {
    /// Accepted, and to be stored in `queues`. If there are no queues, the messages are confirmed but dropped.
    New {
        run: usize,
        first_item: u32,
        count: u32,
        queues: Queues,
    },
    /// The producer has already published this sequence number. `id` is the original message's id, or 0 if that is forgotten.
    Duplicate {
        item: u32,
        id: MessageId,
    },
    /// Not a producer's retry, but all target queues already know the deduplication id. `id` is the lowest message id that they remember for it.
    Deduplicated {
        item: u32,
        id: MessageId,
    },
    Refused(RefusedItem),
}

/// What becomes of all messages of a publish.
pub(crate) struct Judged {
    /// The verdicts, in the order of the messages.
    pub(super) verdicts: Vec<Verdict>,
    /// For each accepted message that some queues skip as a duplicate: (the index of its run, its index, the queues that skip it).
    pub(super) left_out: Vec<(usize, u32, Queues)>,
    /// The accepted messages that skip a full queue, each with the first one's refusal.
    pub(super) skipped: Vec<RefusedItem>,
}

impl Judged {
    pub(crate) fn has_refusal(&self) -> bool {
        let mut verdicts = self.verdicts.iter();
        verdicts.any(|verdict| matches!(verdict, Verdict::Refused(_)))
    }

    /// The queues that store the first message.
    pub(super) fn first_queues(&self) -> &[QueueId] {
        match self.verdicts.first() {
            Some(Verdict::New { queues, .. }) => queues.ids(),
            _ => &[],
        }
    }

    /// The refused messages, each with its own reason.
    pub(crate) fn into_refused(self) -> impl Iterator<Item = RefusedItem> {
        let refused = |verdict| match verdict {
            Verdict::Refused(item) => Some(item),
            _ => None,
        };
        self.verdicts.into_iter().filter_map(refused)
    }
}

/// Decides on the messages of a publish one by one, treating the earlier accepted ones as already stored.
pub(super) struct Judge<'a> {
    pub(super) state: &'a State,
    /// The load that the accepted messages add to queues with limits.
    pub(super) incoming: IncomingLoad,
    /// The room left in the namespace's quota, if that limits bytes.
    room: Option<QuotaBudget<'a>>,
    /// Version 1 behaviour: drop every unroutable message that is not `mandatory`, even if its routing key names a missing queue.
    drops_any_key: bool,
    claim: Option<&'a ProducerSequence>,
    producer: Option<&'a Producer>,
    /// The producer's next expected sequence number, counting the messages accepted so far.
    expected: u64,
    atomic: bool,
    /// Each message's key and deduplication id. A slice is empty if that feature does not apply to this publish.
    pub(super) keys: &'a [Option<KeyHash>],
    pub(super) ids: &'a [Option<DeduplicationHash>],
    /// The namespace's limit on deduplication ids.
    pub(super) ids_max: u64,
    /// Whether the publish takes the place of another message.
    pub(super) replaces: bool,
    pub(super) pending_keys: PendingKeys,
    /// How many more copies (one per target queue) this publish may make of messages in runs with keys or deduplication ids.
    pub(super) copies_left: usize,
    /// How many of the accepted messages need a new message id.
    pub(super) new_messages: u64,
    /// Whether any message of the current run has a key or a deduplication id.
    pub(super) is_marked: bool,
    /// The queues that skip an accepted message as a duplicate. Becomes the field of the same name in [`Judged`].
    pub(super) left_out: Vec<(usize, u32, Queues)>,
    pub(super) skipped: Vec<RefusedItem>,
    /// Why the quota has refused a message of this publish first.
    quota_refusal: Option<Rejection>,
    pub(super) verdicts: Vec<Verdict>,
}

impl<'a> Judge<'a> {
    pub(super) fn new(
        state: &'a State,
        namespace: &'a Namespace,
        command: &'a Publish,
        pending: PendingEffects,
    ) -> Self {
        let claim = command.producer.as_ref();
        let producer = claim
            .and_then(|claim| state.producers.get(&claim.id))
            .filter(|producer| producer.row.namespace == command.namespace);
        Self {
            state,
            incoming: pending.incoming,
            room: QuotaBudget::of(state, namespace, command, pending.acked_bytes),
            drops_any_key: !state.has(CAREFUL_DELIVERY),
            claim,
            producer,
            expected: producer.map_or(1, |known| known.row.last_sequence.saturating_add(1)),
            atomic: command.atomic,
            keys: state.keys_of(command),
            ids: state.deduplication_ids_of(command),
            ids_max: namespace.deduplication_ids_max(),
            replaces: command.takes.is_some(),
            pending_keys: pending.pending_keys,
            copies_left: ROUTE_HOPS_MAX,
            new_messages: 0,
            is_marked: false,
            left_out: Vec::new(),
            skipped: Vec::new(),
            quota_refusal: None,
            verdicts: Vec::new(),
        }
    }

    /// Records verdicts for the leading messages, up to `count`, whose producer sequence is a duplicate or invalid. Those need no routing.
    /// Returns how many there were.
    pub(super) fn by_claim(&mut self, place: usize, first_item: u32, count: u32) -> u32 {
        let nowhere = Ok(Queues::None);
        let mut judged = 0;
        while judged < count && !self.is_next(first_item.saturating_add(judged)) {
            let verdict = self.one(place, first_item.saturating_add(judged), &nowhere);
            self.verdicts.push(verdict);
            judged += 1;
        }
        judged
    }

    /// Records verdicts for `count` consecutive messages of the run with index `place`. All share the routing result `routed`.
    pub(super) fn run(
        &mut self,
        place: usize,
        first_item: u32,
        count: u32,
        run: &PublishRun,
        routed: Result<Queues, Rejection>,
    ) {
        let routed = routed.and_then(|queues| self.accept(run, queues));
        if self.is_marked
            || routed
                .as_ref()
                .is_ok_and(|to| self.compacted_among(to).is_some())
        {
            let items = first_item..first_item.saturating_add(count);
            return self.marked(place, items, run, &routed);
        }
        let (mut fitting, mut routed) = (0, routed);
        // The refusal of the first queue that the messages skip.
        let mut skipped = None;
        while let Ok(queues) = &routed
            && fitting < count
            && self.is_next(first_item.saturating_add(fitting))
        {
            let from = first_item.saturating_add(fitting);
            let (more, refusal) = self.add_to_queues(run, queues, count - fitting);
            if more > 0 {
                fitting += more;
                self.new_messages += u64::from(more);
                self.expected = self.expected.saturating_add(u64::from(more));
                self.note_skipped(from..from.saturating_add(more), skipped.as_ref());
                self.verdicts.push(Verdict::New {
                    run: place,
                    first_item: from,
                    count: more,
                    queues: queues.clone(),
                });
            }
            if let Some(refusal) = refusal {
                routed = self.skip_after(refusal, run, queues, &mut skipped);
            }
        }
        for item in (fitting..count).map(|k| first_item.saturating_add(k)) {
            let mut verdict = self.one(place, item, &routed);
            if let Verdict::New { queues, .. } = &verdict
                && let (0, Some(rejection)) = self.add_to_queues(run, queues, 1)
            {
                verdict = self.refuse(item, rejection);
            }
            self.new_messages += u64::from(matches!(verdict, Verdict::New { .. }));
            self.verdicts.push(verdict);
        }
    }

    /// Reserves capacity in `queues` for up to `count` consecutive messages. Returns (how many fit, why the rest do not).
    fn add_to_queues(
        &mut self,
        run: &PublishRun,
        queues: &Queues,
        count: u32,
    ) -> (u32, Option<Rejection>) {
        self.add_load(run, queues, count, share(run.bytes, count, run.count))
    }

    /// Like `add_to_queues`, with the size of the messages given by the caller.
    pub(super) fn add_load(
        &mut self,
        run: &PublishRun,
        queues: &Queues,
        count: u32,
        bytes: u64,
    ) -> (u32, Option<Rejection>) {
        // Most queues have no limit, and then nothing needs counting.
        let is_free =
            self.room.is_none() && !queues.ids().iter().any(|id| self.state.has_limit(*id));
        if is_free || self.state.context.is_admitted {
            return (count, None);
        }
        if self.is_stopped(run) {
            return (0, self.quota_refusal.clone());
        }
        let (readiness, together) = (self.readiness(run), self.must_fit(run));
        let (incoming, state, body_bytes) =
            (&mut self.incoming, self.state, run.options.body_bytes);
        let (mut fitting, mut refusal) = incoming.judge(
            state,
            queues.ids(),
            count,
            (bytes, body_bytes),
            readiness,
            together,
        );
        if let Some(room) = &mut self.room {
            let copies = queues.len();
            let is_temporary = |id| {
                state
                    .queues
                    .get(id)
                    .is_some_and(|queue| queue.is_temporary())
            };
            let is_compacted = |id| state.queues.get(id).is_some_and(|it| it.settings.compact);
            let allowance = match run.options.allowance {
                Allowance::HalfIfTemporary if queues.ids().iter().all(is_temporary) => {
                    Allowance::Half
                }
                Allowance::HalfIfCompacted if queues.ids().iter().all(is_compacted) => {
                    Allowance::Half
                }
                allowance => allowance,
            };
            let neighbours = Neighbours {
                count,
                bytes,
                copies,
                allowance,
            };
            let (most, no_room) = room.judge(neighbours, fitting, together);
            if self.quota_refusal.is_none() {
                self.quota_refusal.clone_from(&no_room);
            }
            (fitting, refusal) = (most, no_room.or(refusal));
            room.take(neighbours, fitting);
        }
        if fitting > 0 {
            let load = Load {
                messages: u64::from(fitting),
                bytes: u128::from(share(bytes, fitting, count)),
            };
            incoming.add(state, queues.ids(), load, body_bytes);
        }
        (fitting, refusal)
    }

    pub(super) fn must_fit(&self, run: &PublishRun) -> MustFit {
        match (self.atomic, run.count) {
            (true, _) => MustFit::All,
            (false, 1) => MustFit::One,
            (false, _) => MustFit::Unknown,
        }
    }

    /// Whether the quota refuses all further messages of this run, wherever they go.
    pub(super) fn is_stopped(&self, run: &PublishRun) -> bool {
        run.options.stops_at_quota && self.quota_refusal.is_some()
    }

    pub(super) fn readiness(&self, run: &PublishRun) -> Readiness {
        Readiness::of(&run.timing, self.replaces, self.state.wall_now())
    }

    /// Refuses a message that was next in sequence.
    pub(super) fn refuse(&mut self, item: u32, rejection: Rejection) -> Verdict {
        if self.claim.is_some() && !self.atomic {
            self.expected = self.expected.saturating_sub(1);
        }
        Verdict::Refused(RefusedItem { item, rejection })
    }

    /// Refuses unroutable messages, unless they may be dropped. On the default exchange the routing key is a queue name, and a publish to a
    /// misspelt name must not be confirmed.
    fn accept(&self, run: &PublishRun, queues: Queues) -> Result<Queues, Rejection> {
        let is_named = run.exchange.is_empty() && !run.routing_key.is_empty();
        let may_be_dropped = !run.mandatory && (self.drops_any_key || !is_named);
        if queues != Queues::None || may_be_dropped {
            return Ok(queues);
        }
        Err(Rejection::Unroutable {
            exchange: run.exchange.clone(),
            routing_key: run.routing_key.clone(),
        })
    }

    /// The verdict for one message, based only on its sequence number and its route. Capacity is not checked here.
    pub(super) fn one(
        &mut self,
        place: usize,
        item: u32,
        routed: &Result<Queues, Rejection>,
    ) -> Verdict {
        match self.sequence(item) {
            Err(rejection) => return Verdict::Refused(RefusedItem { item, rejection }),
            Ok(Some(id)) => return Verdict::Duplicate { item, id },
            Ok(None) => {}
        }
        if self.claim.is_some() && (routed.is_ok() || self.atomic) {
            self.expected = self.expected.saturating_add(1);
        }
        match routed {
            Ok(queues) => Verdict::New {
                run: place,
                first_item: item,
                count: 1,
                queues: queues.clone(),
            },
            Err(rejection) => Verdict::Refused(RefusedItem {
                item,
                rejection: rejection.clone(),
            }),
        }
    }

    /// Whether the message is next in its producer's sequence, or has no producer.
    fn is_next(&self, item: u32) -> bool {
        self.claim.is_none() || matches!(self.sequence(item), Ok(None))
    }

    /// Checks a message's sequence number. Returns `None` if it is the next one, or the original message's id (0 if forgotten) for a duplicate.
    fn sequence(&self, item: u32) -> Result<Option<MessageId>, Rejection> {
        let Some(claim) = self.claim else {
            return Ok(None);
        };
        let producer = self.producer.ok_or(Rejection::UnknownProducer)?;
        if claim.epoch < producer.row.epoch {
            return Err(Rejection::ProducerFenced {
                current_epoch: producer.row.epoch,
            });
        }
        if claim.user != producer.row.user {
            return Err(Rejection::UnknownProducer);
        }
        let opened = claim.epoch == producer.row.epoch;
        check(opened, "producer.epoch", "be an epoch that was opened")?;
        let sequence = claim.first_sequence.saturating_add(u64::from(item));
        check(sequence > 0, "producer.first_sequence", "be at least 1")?;
        if sequence == self.expected && sequence < u64::MAX {
            return Ok(None);
        }
        if sequence > producer.row.last_sequence {
            return Err(Rejection::OutOfSequence {
                expected: self.expected,
            });
        }
        match producer.remembered(sequence) {
            None => Ok(Some(MessageId(0))),
            Some(there) if self.is_same(claim, item as usize, there.digest) => {
                Ok(Some(there.message_id))
            }
            Some(_) => Err(Rejection::SequenceReused { sequence }),
        }
    }

    /// Whether message `item` matches the stored `digest`, computed either the current way or as in version 1.
    fn is_same(&self, claim: &ProducerSequence, item: usize, digest: u64) -> bool {
        let has = |digests: &[u64]| digests.get(item) == Some(&digest);
        has(&claim.digests) || self.state.has(LASTING_NAMES) && has(&claim.former_digests)
    }
}
