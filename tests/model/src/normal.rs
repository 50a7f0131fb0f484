//! One form for answers and events that say the same in different groupings.
//!
//! The core may speak of neighbours together or apart, as it likes: here every grant, lost lease,
//! accepted item and settle exception stands alone. What a range may not do (be empty, carry a
//! death history for many) is checked on the way. The wording of `must` is for people and is left
//! out.

use std::collections::BTreeMap;

use ticketrail_core::event::Event;
use ticketrail_core::outcome::{AcceptedRange, Outcome, RefusedItem, Rejection, SettleException};
use ticketrail_core::{BodyRef, Fence, Grant, Located, MessageId, Traced};

/// `InvalidField` without words.
pub(super) fn invalid(field: &'static str) -> Rejection {
    Rejection::InvalidField { field, must: "" }
}

/// The grant as single messages.
pub fn grants(grant: &Grant) -> Vec<Grant> {
    assert!(grant.count > 0, "an empty grant: {grant:?}");
    let alone = grant.deaths.is_empty() || grant.count == 1;
    assert!(alone, "dead letters granted together: {grant:?}");
    let one = |k: u32| Grant {
        first_offset: grant.first_offset.plus(u64::from(k)),
        count: 1,
        first_fence: match grant.first_fence {
            Fence(0) => Fence(0),
            Fence(first) => Fence(first + u64::from(k)),
        },
        first_message_id: MessageId(grant.first_message_id.0 + u64::from(k)),
        body: BodyRef {
            item: grant.body.item + k,
            ..grant.body
        },
        ..grant.clone()
    };
    (0..grant.count).map(one).collect()
}

/// The answer in its one form.
pub fn outcome(outcome: &Outcome) -> Outcome {
    match outcome {
        Outcome::Rejected(r) => Outcome::Rejected(rejection(r)),
        Outcome::Published { accepted, refused } => Outcome::Published {
            accepted: accepted.iter().flat_map(accepted_items).collect(),
            refused: refused.iter().map(refused_item).collect(),
        },
        Outcome::Transacted {
            accepted,
            duplicate,
        } => Outcome::Transacted {
            accepted: accepted.iter().flat_map(accepted_items).collect(),
            duplicate: *duplicate,
        },
        Outcome::TransactionRefused { settlements, items } => Outcome::TransactionRefused {
            settlements: settlements.clone(),
            items: items.iter().map(refused_item).collect(),
        },
        Outcome::Received { grants: many } => Outcome::Received {
            grants: many.iter().flat_map(grants).collect(),
        },
        Outcome::Attached {
            queue,
            resumed,
            held,
        } => Outcome::Attached {
            queue: *queue,
            resumed: *resumed,
            held: held.iter().flat_map(grants).collect(),
        },
        Outcome::Settled { exceptions, .. } => Outcome::Settled {
            exceptions: merge(exceptions),
            // Fates only report decisions that are compared by their effects.
            fates: Vec::new(),
        },
        Outcome::Held {
            created,
            messages,
            next,
        } => {
            // A corrected message that is gone may be shown with either of its ids.
            let shown = |m: &Located| Located {
                id: m.body.map_or(MessageId(0), |_| m.id),
                ..*m
            };
            Outcome::Held {
                created: *created,
                messages: messages.iter().map(shown).collect(),
                next: *next,
            }
        }
        other => other.clone(),
    }
}

fn rejection(rejection: &Rejection) -> Rejection {
    match rejection {
        Rejection::InvalidField { field, .. } => Rejection::InvalidField { field, must: "" },
        Rejection::InvalidName { field, .. } => Rejection::InvalidName { field, must: "" },
        other => other.clone(),
    }
}

fn accepted_items(range: &AcceptedRange) -> Vec<AcceptedRange> {
    assert!(range.count > 0, "an empty range: {range:?}");
    let one = |k: u32| AcceptedRange {
        first_item: range.first_item + k,
        count: 1,
        first_message_id: match range.first_message_id {
            MessageId(0) => MessageId(0),
            MessageId(first) => MessageId(first + u64::from(k)),
        },
        ..range.clone()
    };
    (0..range.count).map(one).collect()
}

fn refused_item(item: &RefusedItem) -> RefusedItem {
    RefusedItem {
        item: item.item,
        rejection: rejection(&item.rejection),
    }
}

/// Neighbours with one status together: alone they could be four billion.
fn merge(exceptions: &[SettleException]) -> Vec<SettleException> {
    let mut merged: Vec<SettleException> = Vec::new();
    for next in exceptions {
        if let Some(last) = merged.last_mut()
            && last.range == next.range
            && last.status == next.status
            && last.first_offset.plus(u64::from(last.count)) == next.first_offset
        {
            last.count += next.count;
        } else {
            merged.push(next.clone());
        }
    }
    merged
}

/// The trace as single messages, by queue and offset. What happened to one message stays in its order.
pub fn trace(trace: &[Traced]) -> Vec<Traced> {
    let mut single = Vec::new();
    for traced in trace {
        assert!(traced.count > 0, "nothing traced: {traced:?}");
        single.extend((0..u64::from(traced.count)).map(|k| Traced {
            first_offset: traced.first_offset.plus(k),
            count: 1,
            first_message_id: traced.first_message_id.map(|id| MessageId(id.0 + k)),
            ..*traced
        }));
    }
    single.sort_by_key(|traced| (traced.queue, traced.first_offset));
    single
}

/// Events as single messages, in order; `GivenUp` and `Ready`, which have no place in the order, at
/// the end.
pub fn events(events: &[Event]) -> Vec<Event> {
    let (mut ordered, mut ready) = (Vec::new(), Vec::new());
    let mut given_up = BTreeMap::new();
    for event in events {
        match event {
            Event::Delivered {
                session,
                owner,
                grant,
            } => ordered.extend(grants(grant).into_iter().map(|grant| Event::Delivered {
                session: *session,
                owner: *owner,
                grant,
            })),
            Event::LeasesLost {
                session,
                owner,
                queue,
                first_offset,
                count,
            } => {
                assert!(*count > 0, "an empty loss: {event:?}");
                ordered.extend((0..*count).map(|k| Event::LeasesLost {
                    session: *session,
                    owner: *owner,
                    queue: *queue,
                    first_offset: first_offset.plus(u64::from(k)),
                    count: 1,
                }));
            }
            Event::GivenUp {
                queue,
                count,
                reason,
                fate,
            } => {
                assert!(*count > 0, "nothing given up: {event:?}");
                *given_up.entry((*queue, *reason, *fate)).or_default() += count;
            }
            Event::Ready { queue } => ready.push(*queue),
            other => ordered.push(other.clone()),
        }
    }
    let given_up = given_up.into_iter();
    ordered.extend(
        given_up.map(|((queue, reason, fate), count)| Event::GivenUp {
            queue,
            count,
            reason,
            fate,
        }),
    );
    ready.sort_unstable();
    ordered.extend(ready.into_iter().map(|queue| Event::Ready { queue }));
    ordered
}
