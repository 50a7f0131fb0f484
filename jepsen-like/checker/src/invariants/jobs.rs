//! The status, the result and the cancellation of a message in a queue that keeps results.

use super::Findings;
use crate::history::{JobState, Lookup, Operation};
use crate::index::{Index, Message};

pub(super) fn statuses(index: &Index, findings: &mut Findings) {
    for (name, value, message) in index.messages() {
        let is_wrong = |&(call, lookup)| Some((lookup, objection(message, call, lookup)?));
        if let Some((lookup, why)) = message.lookups.iter().find_map(is_wrong) {
            let state = lookup.state;
            let text = format!("message {value} of `{name}` was {state:?}, but {why}");
            findings.add(text, message.operations());
        }
    }
}

pub(super) fn results(index: &Index, findings: &mut Findings) {
    for (name, value, message) in index.messages() {
        let reads = message
            .lookups
            .iter()
            .filter(|(_, lookup)| lookup.state == JobState::Done && lookup.has_output);
        let mut results: Vec<_> = reads.map(|(_, lookup)| lookup.result).collect();
        results.sort_unstable();
        results.dedup();
        let why = match (&results[..], message.confirmed_ack()) {
            ([_, _, ..], _) => "a result never changes",
            ([only], Some((_, ack))) if *only != ack.result => "its confirmed ack had another",
            ([only], None)
                if message.possible_acks().next().is_some()
                    && message.possible_acks().all(|(_, ack)| ack.result != *only) =>
            {
                "none of its acks had that"
            }
            _ => continue,
        };
        let text = format!("message {value} of `{name}` had the results {results:?}, but {why}");
        findings.add(text, message.operations());
    }
}

pub(super) fn cancel_is_final(index: &Index, findings: &mut Findings) {
    for (name, value, message) in index.messages() {
        let is_ignored = |(cancel, lookup): &(&Operation, &Lookup)| {
            let mut deliveries = message.deliveries.iter();
            cancel.is_ok()
                && deliveries.any(|(receive, delivery)| {
                    cancel.end < receive.start
                        || (lookup.state == JobState::Running && lookup.attempt < delivery.count)
                })
        };
        if message.cancels.iter().any(is_ignored) {
            let text = format!("`{name}` delivered message {value} after it was cancelled");
            findings.add(text, message.operations());
        }
    }
}

/// Why a status cannot be true.
fn objection(message: &Message, call: &Operation, lookup: &Lookup) -> Option<&'static str> {
    let is_before = |other: &Operation| other.end < call.start;
    let contradicts = |(other, seen): &(&Operation, &Lookup)| {
        seen.state.is_final()
            && seen.state != lookup.state
            && (is_before(other) || lookup.state.is_final())
    };
    let is_acknowledged = message
        .confirmed_ack()
        .is_some_and(|(ack, _)| is_before(ack) || lookup.state.is_final());
    match lookup.state {
        JobState::Missing if message.confirm().is_some_and(is_before) => {
            Some("its publish was confirmed")
        }
        JobState::Done if !message.may_be_acknowledged_by(call.end) => {
            Some("nobody had acknowledged it")
        }
        JobState::Cancelled if !message.may_be_cancelled_by(call.end) => {
            Some("nobody had cancelled it")
        }
        state if state != JobState::Done && is_acknowledged => Some("its ack was confirmed"),
        _ if message.lookups.iter().any(contradicts) => Some("it had ended otherwise"),
        _ => None,
    }
}
