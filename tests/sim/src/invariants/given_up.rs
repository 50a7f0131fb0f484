//! Nothing that a queue gives up is gone, but for what its owner wants gone: what a consumer rejected, what expired, what a limit
//! has no capacity for.

use ticketrail_core::{DeathReason, Event, GivenUp};

use super::Violation;

/// Whether the events of an entry tell of a message that ran out of deliveries into nowhere.
///
/// # Errors
/// One of them does.
pub fn not_dropped(index: u64, events: &[Event]) -> Result<(), Violation> {
    let is_lost = |event: &&Event| {
        matches!(
            event,
            Event::GivenUp {
                reason: DeathReason::MaxDeliveries,
                fate: GivenUp::Dropped,
                ..
            }
        )
    };
    match events.iter().find(is_lost) {
        None => Ok(()),
        Some(event) => Err(format!(
            "entry {index} drops messages that nobody wanted gone: {event:?}"
        )),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use ticketrail_core::QueueId;

    use super::*;

    fn given_up(reason: DeathReason, fate: GivenUp) -> Event {
        Event::GivenUp {
            queue: QueueId(1),
            count: 1,
            reason,
            fate,
        }
    }

    #[test]
    fn a_message_that_fails_into_nowhere_is_told() {
        use DeathReason::{Expired, MaxDeliveries, MaxLength, Rejected};
        let near = [
            given_up(MaxDeliveries, GivenUp::Parked),
            given_up(Rejected, GivenUp::Dropped),
            given_up(Expired, GivenUp::Dropped),
            given_up(MaxLength, GivenUp::Dropped),
        ];
        not_dropped(1, &near).unwrap();
        assert!(not_dropped(1, &[given_up(MaxDeliveries, GivenUp::Dropped)]).is_err());
    }
}
