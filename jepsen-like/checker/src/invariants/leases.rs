//! One consumer at a time has a message, and nobody gets it after its ack or rejection.

use super::Findings;
use crate::history::{Delivery, Micros, Operation, Outcome, SettleKind, Settlement};
use crate::index::{Index, Message, is_newer};

/// A delivery is compared with this many that follow it, so that endless redeliveries cost linear time.
const NEIGHBOURS: usize = 32;

/// A delivery, and the result of [`held_until`].
type Hold<'a> = ((&'a Operation, &'a Delivery), Micros);

pub(super) fn one_holder(index: &Index, findings: &mut Findings) {
    for (name, value, message) in index.messages() {
        if message.deliveries.len() < 2 {
            continue;
        }
        let hold = |&(receive, held)| ((receive, held), held_until(message, held));
        let mut holds: Vec<Hold> = message.deliveries.iter().map(hold).collect();
        holds.sort_by_key(|((receive, held), _)| (held.offset, held.count, receive.end));
        let overlaps = |(at, one): (usize, &Hold)| {
            let mut next = holds[at + 1..].iter().take(NEIGHBOURS);
            next.any(|other| intrudes(*other, *one) || intrudes(*one, *other))
        };
        if holds.iter().enumerate().any(overlaps) {
            let text =
                format!("`{name}` delivered message {value} during another consumer's lease");
            findings.add(text, message.operations());
        }
    }
}

pub(super) fn ack_is_final(index: &Index, findings: &mut Findings) {
    for (name, value, message) in index.messages() {
        let Some((operation, ack)) = message.confirmed_ack() else {
            continue;
        };
        let what = if message
            .possible_acks()
            .any(|(other, second)| other.is_ok() && second.lease != ack.lease)
        {
            "accepted acks from two holders"
        } else if delivered_after_settling(message, operation, ack)
            .next()
            .is_some()
        {
            "delivered it again after the lease that acknowledged it"
        } else {
            continue;
        };
        findings.add(
            format!("message {value}: `{name}` {what}"),
            message.operations(),
        );
    }
}

pub(super) fn repeats_are_marked(index: &Index, findings: &mut Findings) {
    for (name, value, message) in index.messages() {
        let earliest = message
            .deliveries
            .iter()
            .map(|(receive, _)| receive.end)
            .min();
        let mut firsts = message.deliveries.iter().filter(|(_, one)| one.first);
        if let Some((first, _)) = firsts.next()
            && (firsts.next().is_some() || earliest < Some(first.start))
        {
            let text = format!("`{name}` delivered message {value} again as if it were new");
            findings.add(text, message.operations());
        }
    }
}

pub(super) fn dead_letters(index: &Index, findings: &mut Findings) {
    for (name, queue) in &index.queues {
        let Some(max) = queue.rules.max_deliveries else {
            continue;
        };
        for (value, message) in &queue.messages {
            let is_ignored_reject = |&(operation, reject): &(&Operation, &Settlement)| {
                let offset = message
                    .delivery_of(reject.lease)
                    .map(|(_, rejected)| rejected.offset);
                reject.kind == SettleKind::Reject
                    && operation.is_ok()
                    && !reject.refused
                    && delivered_after_settling(message, operation, reject)
                        .any(|again| Some(again.offset) == offset)
            };
            if message
                .deliveries
                .iter()
                .any(|(_, delivery)| delivery.count > max)
                || message.settlements.iter().any(is_ignored_reject)
            {
                let text = format!(
                    "`{name}` delivered message {value} when it should have been a dead letter"
                );
                findings.add(text, message.operations());
            }
        }
    }
}

/// The time before which a lease has neither expired nor been settled.
fn held_until(message: &Message, delivery: &Delivery) -> Micros {
    message
        .settles_of(delivery.lease)
        .filter(|settle| settle.outcome != Outcome::Fail)
        .map(|settle| settle.start)
        .fold(delivery.until, Micros::min)
}

fn intrudes((second, second_until): Hold, (first, until): Hold) -> bool {
    let ((receive, held), (other, delivery)) = (first, second);
    if delivery.lease == held.lease {
        // A broker that forgets a lease computes the same receipt for the next consumer.
        return other.client != receive.client;
    }
    // An answer that arrives late may be about an earlier lease. So the second one must be newer, or still valid.
    other.end < until && (is_newer(second, first) || receive.end < second_until)
}

/// The deliveries that are newer than a confirmed settlement, or than its lease.
fn delivered_after_settling<'a>(
    message: &Message<'a>,
    settle: &Operation,
    settlement: &Settlement,
) -> impl Iterator<Item = &'a Delivery> {
    let later = message
        .deliveries
        .iter()
        .filter(|(receive, _)| settle.end < receive.start);
    later
        .map(|(_, delivery)| *delivery)
        .chain(message.delivered_after(settlement.lease))
}
