//! The running digest, by which replicas detect that they disagree.
//!
//! It folds every answer and event of every entry, in order, and the clocks after it. No
//! cryptography: replicas may be wrong, they do not cheat.

use crate::data::event::{Event, GivenUp, SessionEnd};
use crate::data::grant::Grant;
use crate::data::history::{Death, DeathReason};
use crate::data::id::{LeaseTime, Owner, Position, WallTime};
use crate::data::outcome::{
    AcceptedRange, Outcome, RefusedItem, Rejection, Removal, SettleException, SettleStatus,
};
use crate::data::places::Located;
use crate::data::schedule::OccurrenceOutcome;
use crate::data::user::UserRow;

/// Folds one word into a digest.
#[must_use]
pub fn word(digest: u64, word: u64) -> u64 {
    let mixed = (digest.rotate_left(5) ^ word).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    mixed ^ (mixed >> 32)
}

/// Folds bytes and their length into a digest.
#[must_use]
pub fn bytes(digest: u64, bytes: &[u8]) -> u64 {
    let digest = word(digest, bytes.len() as u64);
    bytes.chunks(8).fold(digest, |digest, chunk| {
        let packed = chunk
            .iter()
            .fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        word(digest, packed)
    })
}

/// Computes the digest after an entry from the previous digest and the entry's outcomes and events.
/// When a `Bootstrap` sets the hash seed, the state machine also folds in that seed, before the
/// entry's outcomes: `word(digest, hash_seed)`.
#[must_use]
pub fn after_entry(
    before: u64,
    index: u64,
    clocks: (LeaseTime, WallTime),
    outcomes: &[Outcome],
    events: &[Event],
) -> u64 {
    let mut fold = Fold(before);
    fold.word(index);
    fold.word(clocks.0.0);
    fold.word(clocks.1.0);
    fold.each(outcomes, Fold::outcome);
    fold.each(events, Fold::event);
    fold.0
}

struct Fold(u64);

impl Fold {
    fn word(&mut self, value: u64) {
        self.0 = word(self.0, value);
    }

    fn words<const N: usize>(&mut self, values: [u64; N]) {
        self.0 = values.into_iter().fold(self.0, word);
    }

    fn wide(&mut self, value: u128) {
        self.word(value as u64);
        self.word((value >> 64) as u64);
    }

    fn text(&mut self, text: &str) {
        self.0 = bytes(self.0, text.as_bytes());
    }

    fn each<T>(&mut self, items: &[T], fold: impl Fn(&mut Self, &T)) {
        self.word(items.len() as u64);
        for item in items {
            fold(self, item);
        }
    }

    fn position(&mut self, position: Position) {
        self.word(position.index);
        self.word(u64::from(position.place));
    }

    fn owner(&mut self, owner: Owner) {
        self.word(owner.node.0);
        self.word(owner.boot.0);
        self.word(owner.connection);
    }

    fn reason(&mut self, reason: DeathReason) {
        self.word(match reason {
            DeathReason::Rejected => 0,
            DeathReason::MaxDeliveries => 1,
            DeathReason::Expired => 2,
            DeathReason::MaxLength => 3,
        });
    }

    fn death(&mut self, death: &Death) {
        self.text(&death.queue);
        self.reason(death.reason);
        self.word(death.count);
        self.word(death.first_time.0);
        self.word(death.last_time.0);
        self.text(&death.routing_key);
        if let Some(offset) = death.offset {
            self.word(offset.0);
        }
        for (tag, route) in [(1, &death.arrived_by), (2, &death.left_by)] {
            if let Some(route) = route {
                self.word(tag);
                self.text(&route.exchange);
                self.text(&route.routing_key);
            }
        }
    }

    fn grant(&mut self, grant: &Grant) {
        self.word(grant.queue.0);
        self.word(grant.first_offset.0);
        self.word(u64::from(grant.count));
        self.word(grant.first_fence.0);
        self.word(grant.first_message_id.0);
        self.position(grant.body.position);
        self.word(u64::from(grant.body.item));
        self.word(u64::from(grant.delivery_count));
        self.word(grant.deadline.0);
        self.word(grant.published_at.0);
        self.each(&grant.deaths, Self::death);
        // Only what the delivery count does not tell, so that the digests of earlier versions stay the same.
        if grant.delivered_before && grant.delivery_count == 1 {
            self.word(1);
        }
    }

    fn outcome(&mut self, outcome: &Outcome) {
        match outcome {
            Outcome::Done => self.word(0),
            Outcome::Rejected(rejection) => {
                self.word(1);
                self.rejection(rejection);
            }
            Outcome::Queue {
                id,
                revision,
                created,
            } => self.words([2, id.0, *revision, u64::from(*created)]),
            Outcome::Deleted { messages, bindings } => {
                self.word(3);
                self.word(*messages);
                // A count of 0 is left out, so that the digest is as it was before bindings existed.
                if *bindings > 0 {
                    self.word(*bindings);
                }
            }
            Outcome::Declared { created } => self.words([11, u64::from(*created)]),
            Outcome::Unbound { bindings } => self.words([12, *bindings]),
            Outcome::Purged { messages, rest } => {
                self.word(4);
                self.word(*messages);
                // A finished purge has the same digest as before partial purges existed.
                if let Some(rest) = rest {
                    self.word(rest.queue.0);
                    self.word(rest.below.0);
                }
            }
            Outcome::PartlyDeleted { messages, bindings } => self.words([16, *messages, *bindings]),
            Outcome::PositionMoved {
                offset,
                previous,
                replayed,
                skipped,
            } => self.words([18, offset.0, previous.0, *replayed, *skipped]),
            Outcome::Job { id } => self.words([10, id.0]),
            Outcome::Moved { moved, left } => self.words([13, *moved, *left]),
            Outcome::Cancelled { missing } => {
                self.word(14);
                self.each(missing, |fold, id| fold.word(id.0));
            }
            Outcome::LeasesEnded { messages, more } => {
                self.words([15, *messages, u64::from(*more)])
            }
            Outcome::Removed { outcomes } => {
                self.word(17);
                self.each(outcomes, |fold, removal| {
                    fold.word(match removal {
                        Removal::Done => 0,
                        Removal::NotFound => 1,
                        Removal::InFlight => 2,
                        Removal::TargetFull => 3,
                    });
                });
            }
            Outcome::Producer {
                id,
                epoch,
                last_sequence,
            } => {
                self.word(5);
                self.wide(id.0);
                self.word(u64::from(*epoch));
                self.word(*last_sequence);
            }
            Outcome::Published { accepted, refused } => {
                self.word(6);
                self.each(accepted, Self::accepted);
                self.each(refused, Self::refused);
            }
            Outcome::Received { grants } => {
                self.word(7);
                self.each(grants, Self::grant);
            }
            Outcome::Attached {
                queue,
                resumed,
                held,
            } => {
                self.word(8);
                self.word(queue.0);
                self.word(u64::from(*resumed));
                self.each(held, Self::grant);
            }
            Outcome::Settled {
                exceptions,
                fates: _,
            } => {
                self.word(9);
                self.each(exceptions, Self::exception);
            }
            Outcome::Transacted {
                accepted,
                duplicate,
            } => {
                self.word(19);
                self.each(accepted, Self::accepted);
                self.word(u64::from(*duplicate));
            }
            Outcome::TransactionRefused { settlements, items } => {
                self.word(20);
                self.each(settlements, Self::exception);
                self.each(items, Self::refused);
            }
            Outcome::Fetched { granted, ready } => self.words([23, u64::from(*granted), *ready]),
            Outcome::Pushed {
                created,
                first,
                length,
            } => self.words([
                24,
                u64::from(*created),
                first.time.0,
                first.offset.0,
                *length,
            ]),
            Outcome::Popped { queue, messages } => {
                self.words([25, u64::from(*queue)]);
                self.each(messages, Self::located);
            }
            Outcome::ExpirySet { changed } => self.words([26, u64::from(*changed)]),
            Outcome::Held {
                created,
                messages,
                next,
            } => {
                self.words([27, u64::from(*created)]);
                self.each(messages, Self::located);
                self.each(next.as_slice(), |digest, next| digest.word(next.offset.0));
            }
            Outcome::ProgressReported {
                stored,
                cancel_requested,
            } => self.words([28, u64::from(*stored), u64::from(*cancel_requested)]),
            Outcome::Schedule { revision, changed } => {
                self.words([29, *revision, u64::from(*changed)])
            }
            Outcome::Produced { offset, duplicate } => {
                self.words([31, *offset, (*duplicate).into()])
            }
            Outcome::ProducerInitialized(it) => self.words([33, it.id, it.epoch.into()]),
            Outcome::Joined { generation } => self.words([32, (*generation).into()]),
            Outcome::Advanced { count, outcome } => {
                self.words([30, *count]);
                self.words(match *outcome {
                    OccurrenceOutcome::Published(id) => [0, id.0],
                    OccurrenceOutcome::Manual(id) => [1, id.0],
                    OccurrenceOutcome::Skipped(reason) => [2, reason as u64],
                });
            }
            Outcome::TlsPolicySet { changed } => self.words([21, u64::from(*changed)]),
            Outcome::UserChanged { user, changed } => {
                self.word(22);
                self.user(user);
                self.word(u64::from(*changed));
            }
        }
    }

    /// Folds in a user without its key and verifiers: the digest is shown, and is not cryptographic.
    fn user(&mut self, user: &UserRow) {
        self.word(user.id.0);
        self.text(&user.name);
        self.text(&user.description);
        self.word(u64::from(user.disabled));
        self.word(u64::from(user.max_connections));
        if !user.home.is_empty() {
            self.text(&user.home);
        }
        self.each(&user.permissions, |fold, permission| {
            fold.text(permission.right.word());
            fold.text(&permission.namespace);
            fold.text(&permission.name);
            fold.text(&permission.group);
        });
        self.each(&user.secrets, |fold, secret| {
            fold.word(secret.id.0);
            fold.word(u64::from(secret.kind.0));
            fold.word(secret.ends_at.map_or(u64::MAX, |end| end.0));
        });
    }

    fn located(&mut self, message: &Located) {
        let is_there = u64::from(message.body.is_some());
        self.words([message.at.offset.0, message.id.0, is_there]);
    }

    fn accepted(&mut self, range: &AcceptedRange) {
        self.word(u64::from(range.first_item));
        self.word(u64::from(range.count));
        self.word(range.first_message_id.0);
        self.word(u64::from(range.queues));
        self.word(u64::from(range.duplicate));
    }

    fn refused(&mut self, item: &RefusedItem) {
        self.word(u64::from(item.item));
        self.rejection(&item.rejection);
    }

    fn exception(&mut self, exception: &SettleException) {
        self.word(u64::from(exception.range));
        self.word(exception.first_offset.0);
        self.word(u64::from(exception.count));
        self.word(match exception.status {
            SettleStatus::AlreadySettled => 0,
            SettleStatus::LeaseLost => 1,
            SettleStatus::NotFound => 2,
            SettleStatus::Invalid => 3,
        });
    }

    fn rejection(&mut self, rejection: &Rejection) {
        match rejection {
            Rejection::NotBootstrapped => self.word(0),
            Rejection::AlreadyBootstrapped => self.word(1),
            Rejection::VersionTooLow { current } => self.words([2, u64::from(*current)]),
            Rejection::InvalidField { field, must } => {
                self.word(3);
                self.text(field);
                self.text(must);
            }
            Rejection::InvalidName { field, must } => {
                self.word(4);
                self.text(field);
                self.text(must);
            }
            Rejection::NamespaceNotFound { namespace } => {
                self.word(5);
                self.text(namespace);
            }
            Rejection::NamespaceNotEmpty {
                queues,
                exchanges,
                schedules,
            } => {
                self.word(6);
                self.word(*queues);
                if *exchanges > 0 {
                    self.word(*exchanges);
                }
                if *schedules > 0 {
                    self.word(*schedules);
                }
            }
            Rejection::QueueNotFound { namespace, queue } => {
                self.word(7);
                self.text(namespace);
                self.text(queue);
            }
            Rejection::QueueExists { differs } => {
                self.word(8);
                self.each(differs, |fold, name| fold.text(name));
            }
            Rejection::QueueNotEmpty { messages } => self.words([9, *messages]),
            Rejection::RevisionMismatch { current } => self.words([10, *current]),
            Rejection::Unroutable {
                exchange,
                routing_key,
            } => {
                self.word(11);
                self.text(routing_key);
                if !exchange.is_empty() {
                    self.text(exchange);
                }
            }
            Rejection::ProducerFenced { current_epoch } => {
                self.words([12, u64::from(*current_epoch)])
            }
            Rejection::UnknownProducer => self.word(13),
            Rejection::SequenceReused { sequence } => self.words([14, *sequence]),
            Rejection::OutOfSequence { expected } => self.words([15, *expected]),
            Rejection::BatchRefused => self.word(16),
            Rejection::TooMany { what, limit } => {
                self.word(17);
                self.text(what);
                self.word(*limit);
            }
            Rejection::SessionNotFound => self.word(18),
            Rejection::NodeIdUsed { node, retired } => {
                self.words([19, node.0, u64::from(*retired)])
            }
            Rejection::ExchangeNotFound {
                namespace,
                exchange,
            } => {
                self.word(20);
                self.text(namespace);
                self.text(exchange);
            }
            Rejection::ExchangeExists { differs } => {
                self.word(21);
                self.each(differs, |fold, name| fold.text(name));
            }
            Rejection::ExchangeInUse { by, bindings } => {
                self.word(22);
                self.each(by, |fold, name| fold.text(name));
                self.word(*bindings);
            }
            Rejection::BindingNotFound => self.word(23),
            Rejection::RoutingCycle { through } => {
                self.word(24);
                self.each(through, |fold, name| fold.text(name));
            }
            Rejection::TooManyCopies { limit } => self.words([25, *limit]),
            Rejection::QueueFull { queue, never_fits } => {
                self.word(26);
                self.text(queue);
                self.word(u64::from(*never_fits));
            }
            Rejection::LimitTooLow { field, there } => {
                self.word(27);
                self.text(field);
                self.word(*there);
            }
            Rejection::DeadLetterNotFound => self.word(28),
            Rejection::JobNotFound { job } => self.words([29, job.0]),
            Rejection::JobEnded { job } => self.words([30, job.0]),
            Rejection::JobElsewhere => self.word(31),
            Rejection::ProducerExists {
                name,
                last_sequence,
            } => {
                self.word(32);
                self.text(name);
                self.word(*last_sequence);
            }
            Rejection::ProducerNotFound { name } => {
                self.word(33);
                self.text(name);
            }
            Rejection::GroupNotFound {
                namespace,
                stream,
                group,
            } => {
                self.word(37);
                self.text(namespace);
                self.text(stream);
                self.text(group);
            }
            Rejection::GroupRequired { namespace, stream } => {
                self.word(38);
                self.text(namespace);
                self.text(stream);
            }
            Rejection::NotAStream { namespace, queue } => {
                self.word(39);
                self.text(namespace);
                self.text(queue);
            }
            Rejection::PositionOutOfRange {
                first_offset,
                end_offset,
            } => self.words([40, first_offset.0, end_offset.0]),
            Rejection::TooManyKeys { queue, limit } => {
                self.word(41);
                self.text(queue);
                self.word(*limit);
            }
            Rejection::TooManyDeduplicationIds {
                queue,
                window_ms,
                limit,
                of_namespace,
            } => {
                self.word(42);
                self.text(queue);
                self.word(window_ms.unwrap_or(0));
                self.word(*limit);
                self.word(u64::from(*of_namespace));
            }
            Rejection::RequestReused => self.word(34),
            Rejection::MessageNotFound => self.word(36),
            Rejection::QueueIsExclusive { queue } => {
                self.word(35);
                self.text(queue);
            }
            Rejection::UserNotFound { user } => {
                self.word(43);
                self.text(user);
            }
            Rejection::UserExists { user } => {
                self.word(44);
                self.text(user);
            }
            Rejection::SecretNotFound { user, secret } => {
                self.word(45);
                self.text(user);
                self.word(secret.0);
            }
            Rejection::QueueInUse { queue, consumers } => {
                self.word(50);
                self.text(queue);
                self.word(*consumers);
            }
            Rejection::ScheduleNotFound { schedule } => {
                self.word(51);
                self.text(&schedule.name);
            }
            Rejection::ScheduleExists { schedule, differs } => {
                self.word(52);
                self.text(&schedule.name);
                self.each(differs, |fold, name| fold.text(name));
            }
            Rejection::ScheduleElsewhere => self.word(53),
            Rejection::PartitionNotFound { stream, partition } => {
                self.words([54, (*partition).into()]);
                self.text(stream);
            }
            Rejection::WrongGroupType {
                stream,
                group,
                has_positions,
            } => {
                self.words([55, (*has_positions).into()]);
                self.text(stream);
                self.text(group);
            }
            Rejection::Member(refusal) => self.words([56, *refusal as u64]),
            Rejection::Transactional(refusal) => self.words([57, *refusal as u64]),
            Rejection::KeyRequired { stream } => {
                self.word(58);
                self.text(stream);
            }
            Rejection::LastAdmin => self.word(46),
            Rejection::ProducerOfOtherUser { name } => {
                self.word(47);
                self.text(name);
            }
            Rejection::QuotaExceeded {
                namespace,
                quota,
                limit,
            } => {
                self.word(48);
                self.text(namespace);
                self.text(quota);
                self.word(*limit);
            }
            Rejection::QuotaFull {
                namespace,
                limit,
                never_fits,
            } => {
                self.word(49);
                self.text(namespace);
                self.word(*limit);
                self.word(u64::from(*never_fits));
            }
        }
    }

    fn event(&mut self, event: &Event) {
        match event {
            Event::Delivered {
                session,
                owner,
                grant,
            } => {
                self.word(0);
                self.wide(session.0);
                self.owner(*owner);
                self.grant(grant);
            }
            Event::LeasesLost {
                session,
                owner,
                queue,
                first_offset,
                count,
            } => {
                self.word(1);
                self.wide(session.0);
                self.owner(*owner);
                self.word(queue.0);
                self.word(first_offset.0);
                self.word(u64::from(*count));
            }
            Event::SessionEnded {
                session,
                owner,
                why,
            } => {
                self.word(2);
                self.wide(session.0);
                self.owner(*owner);
                self.word(match why {
                    SessionEnd::Closed => 0,
                    SessionEnd::GraceOver => 1,
                    SessionEnd::QueueDeleted => 2,
                });
            }
            Event::SessionMoved { session, from } => {
                self.word(3);
                self.wide(session.0);
                self.owner(*from);
            }
            Event::CancelRequested {
                session,
                owner,
                offset,
            } => {
                self.words([9, offset.0]);
                self.wide(session.0);
                self.owner(*owner);
            }
            Event::Ready { queue } => self.words([4, queue.0]),
            Event::PositionMoved { queue } => self.words([8, queue.0]),
            Event::GivenUp {
                queue,
                count,
                reason,
                fate,
            } => {
                self.word(6);
                self.word(queue.0);
                self.word(*count);
                self.reason(*reason);
                self.word(match fate {
                    GivenUp::DeadLettered => 0,
                    GivenUp::Parked => 1,
                    GivenUp::Dropped => 2,
                });
            }
            Event::RemovedUnused {
                namespace,
                name,
                count,
            } => {
                self.word(7);
                self.text(namespace);
                self.text(name);
                self.word(*count);
            }
            Event::QueueDeleted {
                queue,
                namespace,
                name,
            } => {
                self.word(5);
                self.word(queue.0);
                self.text(namespace);
                self.text(name);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::id::QueueId;

    fn of(index: u64, outcomes: &[Outcome], events: &[Event]) -> u64 {
        after_entry(1, index, (LeaseTime(2), WallTime(3)), outcomes, events)
    }

    fn deleted(messages: u64, bindings: u64) -> Outcome {
        Outcome::Deleted { messages, bindings }
    }

    #[test]
    fn everything_counts() {
        let digests = [
            of(1, &[], &[]),
            of(2, &[], &[]),
            of(1, &[Outcome::Done], &[]),
            of(1, &[deleted(0, 0)], &[]),
            of(1, &[deleted(1, 0)], &[]),
            of(1, &[deleted(0, 1)], &[]),
            of(1, &[], &[Event::Ready { queue: QueueId(1) }]),
            of(1, &[], &[Event::Ready { queue: QueueId(2) }]),
        ];
        let distinct: alloc::collections::BTreeSet<u64> = digests.into_iter().collect();
        assert_eq!(distinct.len(), digests.len());
        assert_eq!(of(1, &[Outcome::Done], &[]), of(1, &[Outcome::Done], &[]));
    }
}
