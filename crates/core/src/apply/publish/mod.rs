//! Applies the `Publish` command.
//!
//! First each message gets a verdict, without any change of state. Then the accepted messages are stored. The sequence check treats earlier
//! accepted messages of the publish as stored. An atomic publish counts unroutable ones, too, so that the messages after them are not
//! reported as out of sequence.

mod capacity;
mod correction;
mod full_queues;
mod judge;
mod keys_and_ids;
mod pending_keys;
mod quota;
mod router;
mod store;

use alloc::vec::Vec;

pub(super) use self::capacity::IncomingLoad;
use self::judge::{Judge, Judged};
pub(super) use self::pending_keys::PendingKeys;
use self::router::Router;
use super::{Answer, check};
use crate::command::{ExtraRouting, Publish, RunOptions};
use crate::data::exchange::MessageHeaders;
use crate::data::id::{DeduplicationHash, KeyHash, Position, saturating_u32};
use crate::data::limits;
use crate::data::outcome::{Outcome, RefusedItem, Rejection};
use crate::data::trace::MovedTo;
use crate::data::version::{
    DEAD_LETTERS, DEDUPLICATION, KEYS, LASTING_NAMES, RABBITMQ_RULES, RUN_OPTIONS,
};
use crate::state::State;
use crate::state::namespace::Namespace;

/// Changes that happen after a publish is judged and before it is stored: the removal of a replaced message, or a transaction's
/// settlements.
pub(super) struct PendingEffects {
    pub(super) incoming: IncomingLoad,
    pub(super) pending_keys: PendingKeys,
    /// The bytes of the namespace's quota that the transaction's acks will free. 0 if there is no byte quota.
    pub(super) acked_bytes: u128,
}

impl State {
    pub(super) fn publish(
        &mut self,
        at: Position,
        command: &Publish,
        headers: &dyn MessageHeaders,
    ) -> Answer {
        check_publish(command, self.version())?;
        self.publish_checked(at, command, headers, None)
    }

    /// Applies a publish whose fields have been checked. `places` gets the places of its first message in work queues.
    pub(super) fn publish_checked(
        &mut self,
        at: Position,
        command: &Publish,
        headers: &dyn MessageHeaders,
        places: Option<&mut Vec<MovedTo>>,
    ) -> Answer {
        let namespace = self.find_namespace(&command.namespace)?;
        let now = self.context.wall_now;
        let request = command.request.filter(|_| self.has(LASTING_NAMES));
        if let Some(request) = request
            && let Some(accepted) = self
                .requests
                .answer(request, namespace.row.created_at, now)?
        {
            let refused = Vec::new();
            return Ok(Outcome::Published { accepted, refused });
        }
        let takes = command.takes.filter(|_| self.has(DEAD_LETTERS));
        if let Some(taken) = takes {
            self.check_taken(&command.namespace, taken)?;
            if let Some(correction) = self.correction_of(command) {
                return self.correct_in_group(at, command, correction);
            }
        }
        let pending = PendingEffects {
            incoming: IncomingLoad::in_place_of(command.takes),
            pending_keys: PendingKeys::default(),
            acked_bytes: 0,
        };
        let judged = self.judge(namespace, at, command, headers, pending);
        if command.atomic && judged.has_refusal() {
            return Ok(refuse_all(judged, saturating_u32(count_messages(command))));
        }
        let (accepted, refused) = match takes {
            Some(taken) => self.store_in_place_of(taken.at(), at, command, judged, headers),
            None => {
                if let Some(places) = places {
                    places.extend(self.ends_of_work_queues(judged.first_queues()));
                }
                self.store(at, command, judged, headers)
            }
        };
        if let Some(request) = request {
            self.requests.remember(request, &accepted, now);
        }
        Ok(Outcome::Published { accepted, refused })
    }

    pub(super) fn judge(
        &self,
        namespace: &Namespace,
        at: Position,
        command: &Publish,
        headers: &dyn MessageHeaders,
        pending: PendingEffects,
    ) -> Judged {
        let mut judge = Judge::new(self, namespace, command, pending);
        let mut router = Router {
            state: self,
            name: &command.namespace,
            namespace,
            at,
            headers,
            hops_left: limits::ROUTE_HOPS_MAX,
        };
        let mut first_item = 0;
        for (place, run) in command.runs.iter().enumerate() {
            judge.is_marked = judge.has_marks(first_item, run);
            if run.exchange.is_empty() {
                let queues = router.route_by_name(run);
                judge.run(place, first_item, run.count, run, Ok(queues));
            } else {
                let (mut at, mut left) = (first_item, run.count);
                while left > 0 {
                    let mut count = judge.by_claim(place, at, left);
                    if count == 0 {
                        let (queues, alike) = router.route(run, at, left);
                        judge.run(place, at, alike, run, queues);
                        count = alike;
                    }
                    at = at.saturating_add(count);
                    left = left.saturating_sub(count);
                }
            }
            first_item = first_item.saturating_add(run.count);
        }
        Judged {
            verdicts: judge.verdicts,
            left_out: judge.left_out,
            skipped: judge.skipped,
        }
    }

    /// The keys of the publish's messages. Empty if the state's version does not support keys.
    fn keys_of<'a>(&self, command: &'a Publish) -> &'a [Option<KeyHash>] {
        match self.has(KEYS) {
            true => &command.keys,
            false => &[],
        }
    }

    /// The deduplication ids of the publish's messages. Empty if the state's version does not support them, or the publish replaces a message.
    fn deduplication_ids_of<'a>(&self, command: &'a Publish) -> &'a [Option<DeduplicationHash>] {
        match self.has(DEDUPLICATION) && command.takes.is_none() {
            true => &command.deduplication_ids,
            false => &[],
        }
    }
}

fn count_messages(command: &Publish) -> u64 {
    command.runs.iter().map(|run| u64::from(run.count)).sum()
}

/// Rejects a malformed publish.
pub(super) fn check_publish(command: &Publish, version: u32) -> Result<(), Rejection> {
    let most = (
        limits::PUBLISH_MESSAGES_MAX,
        "hold 1 to 1,000 messages together",
    );
    check_fields(command, most, version)
}

/// Like [`check_publish`], for that of a `Push`. It may be longer, since its messages have neither keys nor routes.
pub(super) fn check_push(command: &Publish, version: u32) -> Result<(), Rejection> {
    let most = (
        limits::PLACES_PER_COMMAND_MAX,
        "hold 1 to 10,000 messages together",
    );
    check_fields(command, most, version)
}

fn check_fields(
    command: &Publish,
    (most, must): (usize, &'static str),
    version: u32,
) -> Result<(), Rejection> {
    let (runs, total) = (&command.runs, count_messages(command));
    check((1..=most as u64).contains(&total), "runs", must)?;
    check(
        runs.iter().all(|run| run.count > 0),
        "runs.count",
        "be at least 1",
    )?;
    check(
        runs.iter().all(|run| run.priority <= limits::PRIORITY_MAX),
        "runs.priority",
        "be 0 to 31",
    )?;
    let (ttl, must) = match version >= RABBITMQ_RULES {
        true => (1..=limits::LONG_TTL_MS_MAX, "be 1 ms to 100 years"),
        false => (1..=limits::TTL_MS_MAX, "be 1 ms to 1 year"),
    };
    check(
        runs.iter()
            .all(|run| run.timing.ttl_ms.is_none_or(|ms| ttl.contains(&ms))),
        "runs.timing.ttl_ms",
        must,
    )?;
    check(
        runs.iter().all(|run| {
            let timing = &run.timing;
            timing.delay_ms <= limits::DELAY_MS_MAX
                && (timing.delay_ms == 0 || timing.deliver_at.is_none())
        }),
        "runs.timing.delay_ms",
        "be 0 ms to 1 year, and 0 beside deliver_at",
    )?;
    check(
        runs.iter().all(|run| match version >= RUN_OPTIONS {
            true => run.options.routing.as_deref().is_none_or(is_in_bounds),
            false => run.options == RunOptions::NONE,
        }),
        "runs.options",
        "name up to 1,000 keys and exchanges, delay by up to 1 year, and wait until the cluster is upgraded",
    )?;
    check(
        command.takes.is_none() || command.atomic && command.producer.is_none(),
        "takes",
        "be in an atomic publish without a producer",
    )?;
    check(
        command.request.is_none()
            || command.atomic && command.producer.is_none() && command.takes.is_none(),
        "request",
        "be in an atomic publish without a producer that takes no place",
    )?;
    if let Some(claim) = &command.producer {
        check(
            claim.digests.len() as u64 == total,
            "producer.digests",
            "be as many as messages",
        )?;
        check(
            claim.former_digests.is_empty() || claim.former_digests.len() as u64 == total,
            "producer.former_digests",
            "be as many as messages, or none",
        )?;
    }
    let lists = [
        ("keys", command.keys.len()),
        ("deduplication_ids", command.deduplication_ids.len()),
    ];
    for (field, length) in lists {
        let must = "be as many as messages, or none";
        check(length == 0 || length as u64 == total, field, must)?;
    }
    Ok(())
}

fn is_in_bounds(extra: &ExtraRouting) -> bool {
    extra.more_keys.len().max(extra.delayed_by.len()) <= limits::EXTRA_ROUTES_MAX
        && extra.delay_ms <= limits::DELAY_MS_MAX
}

/// The answer to an atomic publish that was refused: every message, each with its reason.
fn refuse_all(judged: Judged, count: u32) -> Outcome {
    let mut refused: Vec<RefusedItem> = Vec::with_capacity(count as usize);
    let mut named = judged.into_refused().peekable();
    for item in 0..count {
        let rejection = named
            .next_if(|refused| refused.item == item)
            .map_or(Rejection::BatchRefused, |refused| refused.rejection);
        refused.push(RefusedItem { item, rejection });
    }
    Outcome::Published {
        accepted: Vec::new(),
        refused,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::ProducerSequence;
    use crate::data::outcome::AcceptedRange;
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    use std::vec::Vec;

    const NOTHING: Vec<RefusedItem> = Vec::new();

    fn range_of(first_item: u32, count: u32, id: u64, queues: u32, again: bool) -> AcceptedRange {
        AcceptedRange {
            first_item,
            count,
            first_message_id: MessageId(id),
            queues,
            duplicate: again,
        }
    }

    fn published(outcome: Outcome) -> (Vec<AcceptedRange>, Vec<RefusedItem>) {
        match outcome {
            Outcome::Published { accepted, refused } => (accepted, refused),
            other => panic!("{other:?}"),
        }
    }

    /// A publish by an idempotent producer. Each message's digest is its sequence number plus `salt`.
    fn claimed(epoch: u32, first_sequence: u64, runs: &[(&str, u32)], salt: u64) -> Publish {
        let Command::Publish(mut publish) = publish_runs(runs) else {
            panic!("not a publish");
        };
        let count: u32 = runs.iter().map(|(_, count)| count).sum();
        publish.atomic = false;
        publish.runs.iter_mut().for_each(|run| run.mandatory = true);
        publish.producer = Some(ProducerSequence {
            id: ProducerId(1),
            epoch,
            first_sequence,
            digests: (0..u64::from(count))
                .map(|k| first_sequence.wrapping_add(k).wrapping_add(salt))
                .collect(),
            former_digests: Vec::new(),
            user: UserId::ANONYMOUS,
        });
        publish
    }

    fn with_producer() -> Script {
        let mut script = Script::with_queues(&["q"]);
        open(&mut script, 1);
        script
    }

    fn open(script: &mut Script, fresh_id: u128) {
        script.run(Command::OpenProducer(crate::command::OpenProducer {
            namespace: "default".into(),
            name: Some("p".into()),
            fresh_id: ProducerId(fresh_id),
            expected: None,
            user: UserId::ANONYMOUS,
            may_take_over: false,
        }));
    }

    #[test]
    fn messages_get_ids_and_offsets_in_order() {
        let mut script = Script::with_queues(&["q", "r"]);
        let outcome = script.run(publish_runs(&[("q", 2), ("r", 1), ("q", 3), ("none", 2)]));
        let accepted = vec![range_of(0, 6, 1, 1, false), range_of(6, 2, 7, 0, false)];
        assert_eq!(published(outcome), (accepted, NOTHING));
        assert_eq!(script.counts("q"), [5, 0, 0, 0]);
        assert_eq!(script.state.unroutable(), 2);
        assert_eq!(script.queue("q").bytes, 50);
        assert_eq!(script.events, vec!["q1 ready", "q2 ready"]);
        let peeked = script.state.peek(QueueId(1), None, Offset(1), 2);
        let told: Vec<_> = peeked
            .iter()
            .map(|p| (p.offset.0, p.message_id.0, p.body.item))
            .collect();
        assert_eq!(told, vec![(1, 2, 1), (2, 4, 3)]);
    }

    #[test]
    fn bad_shapes_are_refused() {
        let mut script = Script::with_queues(&["q"]);
        let field = |rejection| match rejection {
            Rejection::InvalidField { field, .. } => field,
            other => panic!("{other:?}"),
        };
        assert_eq!(field(script.refused(publish_runs(&[]))), "runs");
        assert_eq!(field(script.refused(publish("q", 1_001))), "runs");
        assert_eq!(
            field(script.refused(publish_runs(&[("q", 1), ("q", 0)]))),
            "runs.count"
        );
        let mut short = claimed(1, 1, &[("q", 2)], 0);
        short.producer.as_mut().unwrap().digests.pop();
        assert_eq!(
            field(script.refused(Command::Publish(short))),
            "producer.digests"
        );
        let mut elsewhere = claimed(1, 1, &[("q", 2)], 0);
        elsewhere.namespace = "none".into();
        let rejection = script.refused(Command::Publish(elsewhere));
        assert!(matches!(rejection, Rejection::NamespaceNotFound { .. }));
    }

    #[test]
    fn a_retry_is_stored_once() {
        let mut script = with_producer();
        let mut go = |first, count, salt| {
            published(script.run(Command::Publish(claimed(1, first, &[("q", count)], salt))))
        };
        assert_eq!(go(1, 3, 0), (vec![range_of(0, 3, 1, 1, false)], NOTHING));
        assert_eq!(go(1, 3, 0), (vec![range_of(0, 3, 1, 0, true)], NOTHING));
        let both = vec![range_of(0, 1, 3, 0, true), range_of(1, 2, 4, 1, false)];
        assert_eq!(go(3, 3, 0), (both, NOTHING));
        let reused = RefusedItem {
            item: 0,
            rejection: Rejection::SequenceReused { sequence: 5 },
        };
        assert_eq!(go(5, 1, 1), (vec![], vec![reused]));
        let gap = RefusedItem {
            item: 0,
            rejection: Rejection::OutOfSequence { expected: 6 },
        };
        assert_eq!(go(7, 1, 0), (vec![], vec![gap]));
        assert_eq!(script.counts("q"), [5, 0, 0, 0]);
    }

    #[test]
    fn old_epochs_unknown_producers_and_bad_claims_are_told() {
        let mut script = with_producer();
        open(&mut script, 2);
        let mut why = |publish: Publish| {
            let (accepted, refused) = published(script.run(Command::Publish(publish)));
            assert_eq!(accepted, vec![]);
            refused[0].rejection.clone()
        };
        let fenced = Rejection::ProducerFenced { current_epoch: 2 };
        assert_eq!(why(claimed(1, 1, &[("q", 1)], 0)), fenced);
        let epoch = why(claimed(3, 1, &[("q", 1)], 0));
        assert!(matches!(
            epoch,
            Rejection::InvalidField {
                field: "producer.epoch",
                ..
            }
        ));
        let zero = why(claimed(2, 0, &[("q", 1)], 0));
        let field = "producer.first_sequence";
        assert!(matches!(zero, Rejection::InvalidField { field: f, .. } if f == field));
        let mut stranger = claimed(2, 1, &[("q", 1)], 0);
        stranger.producer.as_mut().unwrap().id = ProducerId(99);
        assert_eq!(why(stranger), Rejection::UnknownProducer);
        let far = Rejection::OutOfSequence { expected: 1 };
        assert_eq!(why(claimed(2, u64::MAX, &[("q", 2)], 0)), far);
    }

    #[test]
    fn a_refused_message_consumes_no_sequence() {
        let mut script = with_producer();
        let runs = [("q", 1), ("none", 1), ("q", 1)];
        let outcome = script.run(Command::Publish(claimed(1, 1, &runs, 0)));
        let (accepted, refused) = published(outcome);
        assert_eq!(accepted, vec![range_of(0, 1, 1, 1, false)]);
        let unroutable = Rejection::Unroutable {
            exchange: "".into(),
            routing_key: "none".into(),
        };
        let gap = Rejection::OutOfSequence { expected: 2 };
        let reasons: Vec<_> = refused.into_iter().map(|r| (r.item, r.rejection)).collect();
        assert_eq!(reasons, vec![(1, unroutable), (2, gap)]);
        script.run(create("none", QueueSettings::default()));
        let (accepted, refused) = published(script.run(Command::Publish(claimed(1, 1, &runs, 0))));
        assert_eq!(refused, NOTHING);
        assert_eq!(
            accepted,
            vec![range_of(0, 1, 1, 0, true), range_of(1, 2, 2, 1, false)]
        );
    }

    #[test]
    fn an_atomic_publish_names_what_is_wrong_in_itself() {
        let mut script = with_producer();
        let mut publish = claimed(1, 1, &[("q", 1), ("none", 1), ("q", 1)], 0);
        publish.atomic = true;
        let (accepted, refused) = published(script.run(Command::Publish(publish.clone())));
        assert_eq!(accepted, vec![]);
        let unroutable = Rejection::Unroutable {
            exchange: "".into(),
            routing_key: "none".into(),
        };
        let reasons: Vec<_> = refused.into_iter().map(|r| r.rejection).collect();
        let whole = Rejection::BatchRefused;
        assert_eq!(reasons, vec![whole.clone(), unroutable, whole]);
        assert_eq!(script.counts("q"), [0, 0, 0, 0]);
        script.run(create("none", QueueSettings::default()));
        let (accepted, _) = published(script.run(Command::Publish(publish)));
        assert_eq!(accepted, vec![range_of(0, 3, 1, 1, false)]);
    }

    #[test]
    fn what_is_no_longer_remembered_is_a_duplicate_without_id() {
        let mut script = with_producer();
        for first in [1, 1_001] {
            script.run(Command::Publish(claimed(1, first, &[("q", 1_000)], 0)));
        }
        let window = limits::PRODUCER_WINDOW_MAX as u64;
        let oldest = 2_001 - window;
        let outcome = script.run(Command::Publish(claimed(1, oldest - 2, &[("q", 4)], 0)));
        let forgotten = range_of(0, 2, 0, 0, true);
        let known = range_of(2, 2, oldest, 0, true);
        assert_eq!(published(outcome), (vec![forgotten, known], NOTHING));
    }

    #[test]
    fn a_new_epoch_goes_on_where_the_old_one_stood() {
        let mut script = with_producer();
        script.run(Command::Publish(claimed(1, 1, &[("q", 2)], 0)));
        open(&mut script, 2);
        let outcome = script.run(Command::Publish(claimed(2, 2, &[("q", 2)], 0)));
        let accepted = vec![range_of(0, 1, 2, 0, true), range_of(1, 1, 3, 1, false)];
        assert_eq!(published(outcome), (accepted, NOTHING));
    }
}
