//! A history sorted by queue and message, so that each invariant takes about one pass.

use std::collections::BTreeMap;

use crate::history::{
    Action, CORRUPT, Delivery, History, Item, Lookup, Micros, Occurrence, Operation, Outcome,
    Recurrence, Rules, SettleKind, Settlement, Tally, Value,
};

pub(crate) struct Index<'a> {
    pub(crate) operations: &'a [Operation],
    pub(crate) queues: BTreeMap<&'a str, Queue<'a>>,
    pub(crate) schedules: BTreeMap<&'a str, Schedule<'a>>,
}

#[derive(Default)]
pub(crate) struct Schedule<'a> {
    pub(crate) recurrence: Option<&'a Recurrence>,
    /// Sorted by their start.
    pub(crate) tallies: Vec<(&'a Operation, &'a Tally)>,
    /// The first arrival of each message, sorted by the time for which it was scheduled.
    pub(crate) arrivals: Vec<(&'a Operation, &'a Occurrence)>,
}

#[derive(Default)]
pub(crate) struct Queue<'a> {
    pub(crate) rules: Rules,
    pub(crate) drained: Option<Drained<'a>>,
    /// A redrive may have given its messages new offsets.
    pub(crate) redriven: bool,
    pub(crate) messages: BTreeMap<Value, Message<'a>>,
}

pub(crate) struct Drained<'a> {
    pub(crate) operation: &'a Operation,
    pub(crate) before: Option<u64>,
    pub(crate) trimmed: u64,
}

/// Everything that happened to one value in one queue.
#[derive(Default)]
pub(crate) struct Message<'a> {
    pub(crate) publishes: Vec<(&'a Operation, &'a Item)>,
    /// The proofs that it is stored. Those of a group are listed with its stream.
    pub(crate) sightings: Vec<(&'a Operation, &'a Delivery)>,
    /// Sorted by lease, as are the settlements: a faulty broker may deliver one message without end.
    pub(crate) deliveries: Vec<(&'a Operation, &'a Delivery)>,
    pub(crate) settlements: Vec<(&'a Operation, &'a Settlement)>,
    /// The statuses that were answered, also to cancels.
    pub(crate) lookups: Vec<(&'a Operation, &'a Lookup)>,
    /// The cancels that took effect, or may have.
    pub(crate) cancels: Vec<(&'a Operation, &'a Lookup)>,
}

impl<'a> Index<'a> {
    pub(crate) fn of(history: &'a History) -> Self {
        let operations = history.operations();
        let mut index = Self {
            operations,
            queues: BTreeMap::new(),
            schedules: BTreeMap::new(),
        };
        let mut streams = BTreeMap::new();
        for operation in operations {
            if let Action::Declare { queue, rules } = &operation.action {
                index.queues.entry(queue).or_default().rules = Rules::clone(rules);
                streams.extend(rules.stream.as_ref().map(|stream| (queue, stream)));
            }
        }
        for operation in operations {
            match &operation.action {
                Action::Publish { items, acks } => {
                    for item in items {
                        index
                            .entry(&item.queue, item.value)
                            .publishes
                            .push((operation, item));
                    }
                    index.add_settlements(operation, acks);
                }
                Action::Settle(settlements) => index.add_settlements(operation, settlements),
                Action::Receive { queue, deliveries } => {
                    index.add_sightings(
                        operation,
                        streams.get(queue).unwrap_or(&queue),
                        deliveries,
                    );
                    // Corrupt bodies share one value, but not one message's leases.
                    for delivery in deliveries.iter().filter(|one| one.value != CORRUPT) {
                        index
                            .entry(queue, delivery.value)
                            .deliveries
                            .push((operation, delivery));
                    }
                }
                Action::Read {
                    queue, messages, ..
                } => index.add_sightings(operation, queue, messages),
                &Action::Drained {
                    ref queue,
                    before,
                    trimmed,
                } if operation.is_ok() => {
                    index.queues.entry(queue).or_default().drained = Some(Drained {
                        operation,
                        before,
                        trimmed,
                    });
                }
                Action::Redrive { queue } if operation.outcome != Outcome::Fail => {
                    index.queues.entry(queue).or_default().redriven = true;
                }
                Action::Inspect(lookup) | Action::Cancel(lookup) => {
                    index.add_lookup(operation, lookup)
                }
                Action::Schedule(recurrence) => {
                    index.schedule(&recurrence.schedule).recurrence = Some(recurrence)
                }
                Action::Tally(tallies) => {
                    for one in tallies {
                        index.schedule(&one.schedule).tallies.push((operation, one));
                    }
                }
                Action::Arrive(occurrences) => {
                    for one in occurrences {
                        index
                            .schedule(&one.schedule)
                            .arrivals
                            .push((operation, one));
                    }
                }
                _ => {}
            }
        }
        for queue in index.queues.values_mut() {
            for message in queue.messages.values_mut() {
                message.deliveries.sort_by_key(|(_, one)| one.lease);
                message.settlements.sort_by_key(|(_, one)| one.lease);
            }
        }
        for Schedule {
            tallies, arrivals, ..
        } in index.schedules.values_mut()
        {
            tallies.sort_by_key(|(read, _)| read.start);
            arrivals.sort_by_key(|(receive, one)| (one.due, one.id, receive.end));
            arrivals.dedup_by_key(|(_, one)| (one.due, one.id));
        }
        index
    }

    /// All messages, each with its queue's name and its value.
    pub(crate) fn messages(&self) -> impl Iterator<Item = (&'a str, Value, &Message<'a>)> {
        self.queues.iter().flat_map(|(name, queue)| {
            queue
                .messages
                .iter()
                .map(|(value, message)| (*name, *value, message))
        })
    }

    pub(crate) fn is_in_pipeline(&self, queue: &str) -> bool {
        let queue = self.queues.get(queue);
        queue.is_some_and(|queue| queue.rules.pipeline)
    }

    fn entry(&mut self, queue: &'a str, value: Value) -> &mut Message<'a> {
        self.queues
            .entry(queue)
            .or_default()
            .messages
            .entry(value)
            .or_default()
    }

    fn schedule(&mut self, name: &'a str) -> &mut Schedule<'a> {
        self.schedules.entry(name).or_default()
    }

    fn add_lookup(&mut self, operation: &'a Operation, lookup: &'a Lookup) {
        let message = self.entry(&lookup.queue, lookup.value);
        if operation.is_ok() {
            message.lookups.push((operation, lookup));
        }
        if matches!(operation.action, Action::Cancel(_)) && operation.outcome != Outcome::Fail {
            message.cancels.push((operation, lookup));
        }
    }

    fn add_sightings(&mut self, operation: &'a Operation, queue: &'a str, all: &'a [Delivery]) {
        for one in all {
            self.entry(queue, one.value)
                .sightings
                .push((operation, one));
        }
    }

    fn add_settlements(&mut self, operation: &'a Operation, all: &'a [Settlement]) {
        for one in all.iter().filter(|one| one.value != CORRUPT) {
            self.entry(&one.queue, one.value)
                .settlements
                .push((operation, one));
        }
    }
}

impl Queue<'_> {
    /// A drain says nothing about later times: a publish with an unknown outcome may still arrive.
    pub(crate) fn was_drained_after(&self, time: Micros) -> bool {
        self.drained
            .as_ref()
            .is_some_and(|drained| time <= drained.operation.start)
    }
}

impl<'a> Message<'a> {
    /// The earliest publish that may have stored it.
    pub(crate) fn first_attempt(&self) -> Option<&'a Operation> {
        self.possible_publishes()
            .min_by_key(|publish| publish.start)
    }

    /// The earliest answer that it is stored.
    pub(crate) fn confirm(&self) -> Option<&'a Operation> {
        self.possible_publishes()
            .filter(|publish| publish.is_ok())
            .min_by_key(|publish| publish.end)
    }

    /// When a client first knew that it is stored, from a confirm or by seeing it.
    pub(crate) fn stored_by(&self) -> Option<Micros> {
        let seen = self.sightings.iter().map(|(seen, _)| *seen);
        seen.chain(self.confirm()).map(|proof| proof.end).min()
    }

    pub(crate) fn may_be_acknowledged_by(&self, time: Micros) -> bool {
        self.possible_acks().any(|(operation, ack)| {
            operation.start <= time && (operation.is_ok() || !self.disproves_ack(ack.lease, time))
        })
    }

    /// Whether a newer delivery proves that an unanswered ack had no effect by `time`. A subscription's ack may still take effect after
    /// that delivery: the message can return to the subscription, which makes the receipt valid again, while its client has stopped reading.
    fn disproves_ack(&self, lease: u64, time: Micros) -> bool {
        match self.delivery_of(lease) {
            Some((_, held)) if held.until == 0 => {
                (self.deliveries.iter()).any(|(receive, _)| time < receive.start)
            }
            _ => self.delivered_after(lease).next().is_some(),
        }
    }

    pub(crate) fn may_be_cancelled_by(&self, time: Micros) -> bool {
        self.cancels.iter().any(|(cancel, _)| cancel.start <= time)
    }

    pub(crate) fn delivery_of(&self, lease: u64) -> Option<(&'a Operation, &'a Delivery)> {
        let found = self
            .deliveries
            .binary_search_by_key(&lease, |(_, one)| one.lease);
        found.ok().map(|at| self.deliveries[at])
    }

    /// The calls that tried to settle a lease.
    pub(crate) fn settles_of(&self, lease: u64) -> impl Iterator<Item = &'a Operation> {
        let first = self
            .settlements
            .partition_point(|(_, one)| one.lease < lease);
        let rest = self.settlements[first..].iter();
        rest.map_while(move |(settle, one)| (one.lease == lease).then_some(*settle))
    }

    /// The deliveries that are known to have made a lease's receipt invalid. A redelivery to the same session does not, and it even
    /// makes the receipt valid again.
    pub(crate) fn delivered_after(&self, lease: u64) -> impl Iterator<Item = &'a Delivery> {
        let held = self.delivery_of(lease).and_then(|(first, _)| {
            let of_session = self.deliveries.iter().filter(|(receive, _)| {
                (receive.client, receive.start) == (first.client, first.start)
            });
            of_session
                .copied()
                // A release does not raise the count.
                .max_by_key(|(receive, delivery)| (delivery.offset, delivery.count, receive.end))
        });
        let newer = self
            .deliveries
            .iter()
            .rev()
            .filter(move |other| held.is_some_and(|held| is_newer(**other, held)));
        newer.map(|(_, delivery)| *delivery)
    }

    /// The acks that took effect, or may have.
    pub(crate) fn possible_acks(&self) -> impl Iterator<Item = (&'a Operation, &'a Settlement)> {
        self.settlements
            .iter()
            .copied()
            .filter(|(operation, settlement)| {
                settlement.kind == SettleKind::Ack
                    && operation.outcome != Outcome::Fail
                    && !settlement.refused
            })
    }

    /// The earliest answer that it is acknowledged.
    pub(crate) fn confirmed_ack(&self) -> Option<(&'a Operation, &'a Settlement)> {
        self.possible_acks()
            .filter(|(ack, _)| ack.is_ok())
            .min_by_key(|(ack, _)| ack.end)
    }

    /// The offset of its first copy, if anybody saw that.
    pub(crate) fn offset(&self) -> Option<u64> {
        let offsets = self.sightings.iter().filter_map(|(_, seen)| seen.offset);
        offsets.min()
    }

    pub(crate) fn sender(&self) -> Option<u64> {
        self.publishes.first()?.1.sender
    }

    pub(crate) fn operations(&self) -> impl Iterator<Item = &'a Operation> {
        let publishes = self.publishes.iter().map(|(operation, _)| *operation);
        let seen = self
            .sightings
            .iter()
            .chain(&self.deliveries)
            .map(|(operation, _)| *operation);
        let settlements = self.settlements.iter().map(|(operation, _)| *operation);
        let lookups = self
            .lookups
            .iter()
            .chain(&self.cancels)
            .map(|(operation, _)| *operation);
        publishes.chain(seen).chain(settlements).chain(lookups)
    }

    fn possible_publishes(&self) -> impl Iterator<Item = &'a Operation> {
        let possible = self
            .publishes
            .iter()
            .filter(|(publish, item)| publish.outcome != Outcome::Fail && !item.refused);
        possible.map(|(publish, _)| *publish)
    }
}

/// Whether the first lease was certainly granted after the second. The order of the answers does not show that.
pub(crate) fn is_newer(
    (receive, one): (&Operation, &Delivery),
    (earlier, other): (&Operation, &Delivery),
) -> bool {
    one.lease != other.lease
        && (earlier.end < receive.start || (one.offset, one.count) > (other.offset, other.count))
}
