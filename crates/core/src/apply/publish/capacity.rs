//! Whether the queues of a publish have capacity for its messages.

use alloc::collections::BTreeMap;

use crate::command::Taken;
use crate::data::id::QueueId;
use crate::data::outcome::Rejection;
use crate::data::row::share;
use crate::data::settings::Overflow;
use crate::queue::capacity::{Held, Load};
use crate::queue::delay::Readiness;
use crate::state::State;

/// Which messages must fit into a queue at the same time. This decides whether a refusal says that they can never fit.
#[derive(Clone, Copy)]
pub(crate) enum MustFit {
    /// The message together with all earlier accepted messages of the publish, as in an atomic publish.
    All,
    /// Each message by itself.
    One,
    /// Each message by itself, but only the total size of neighbouring messages is known.
    Unknown,
}

/// The load that a publish's already accepted messages will add to each queue that has a limit.
#[derive(Default)]
pub(crate) struct IncomingLoad {
    loads: BTreeMap<QueueId, Load>,
    /// The existing message that this publish replaces, if any.
    taken: Option<Taken>,
    /// In a transaction: what each affected queue will hold once the settlements are applied.
    settled: BTreeMap<QueueId, Held>,
}

impl IncomingLoad {
    /// An empty load for a publish that replaces the message `taken`, if one is given.
    pub(crate) fn in_place_of(taken: Option<Taken>) -> Self {
        Self {
            taken,
            ..Self::default()
        }
    }

    /// An empty load for a transaction's publish. `settled` is what the queues will hold after the transaction's settlements.
    pub(crate) fn after(settled: BTreeMap<QueueId, Held>) -> Self {
        Self {
            settled,
            ..Self::default()
        }
    }

    /// Returns how many of `count` neighbouring messages fit into all these queues, and why the rest do not. `bytes` is their stored size
    /// together, and `body_bytes` that of each body.
    pub(crate) fn judge(
        &self,
        state: &State,
        queues: &[QueueId],
        count: u32,
        (bytes, body_bytes): (u64, Option<u32>),
        readiness: Readiness,
        together: MustFit,
    ) -> (u32, Option<Rejection>) {
        let (mut fitting, mut refusal) = (count, None);
        for queue in queues.iter().filter_map(|id| state.queues.get(id)) {
            if fitting == 0 {
                break;
            }
            if !queue.settings.has_limit() {
                continue;
            }
            let is_delayed = queue.ready_at(readiness).is_some();
            let incoming = self.loads.get(&queue.id).copied().unwrap_or_default();
            let taken = self.taken.filter(|taken| taken.at().queue == queue.id);
            let store = &state.context.messages;
            let all = queue.held(store);
            let held = taken.map_or(all, |taken| queue.take_from(all, store, taken.at().offset));
            let held = self.settled.get(&queue.id).copied().unwrap_or(held);
            let load = |messages: u32| {
                let stored = Load {
                    messages: u64::from(messages),
                    bytes: u128::from(share(bytes, messages, count)),
                };
                queue.counted_load(stored, body_bytes)
            };
            let replaces = matches!(taken, Some(Taken::Message(_)));
            let fits = |n: u32, credit: u64| {
                let incoming = incoming.plus(load(n));
                queue.has_capacity(held, incoming.left_after(credit), is_delayed)
                    || replaces && queue.is_no_fuller(store, held, incoming)
            };
            if fits(fitting, 0) {
                continue;
            }
            let credit = match together {
                MustFit::All => 0,
                _ => queue.waiting_credit(incoming.messages + u64::from(fitting), &state.context),
            };
            let fits = |n: u32| fits(n, credit);
            if credit > 0 && fits(fitting) {
                continue;
            }
            let most = most_that_fit(fitting, fits);
            fitting = most;
            let at_once = match together {
                MustFit::All => incoming.plus(load(most + 1)),
                MustFit::One => load(1),
                MustFit::Unknown => Load::default(),
            };
            let evicts = queue.settings.overflow != Overflow::RejectPublish && !is_delayed;
            refusal = Some(Rejection::QueueFull {
                queue: (*queue.name).into(),
                never_fits: !evicts && !queue.settings.allows(at_once),
            });
        }
        (fitting, refusal)
    }

    /// Adds the load of accepted messages to each of these queues.
    pub(crate) fn add(
        &mut self,
        state: &State,
        queues: &[QueueId],
        stored: Load,
        body_bytes: Option<u32>,
    ) {
        let queues = queues.iter().filter_map(|id| state.queues.get(id));
        for queue in queues.filter(|queue| queue.settings.has_limit()) {
            let incoming = self.loads.entry(queue.id).or_default();
            *incoming = incoming.plus(queue.counted_load(stored, body_bytes));
        }
    }
}

/// Binary-searches for the highest count below `too_many` that `fits`, or 0. If a count fits, all lower counts must fit too.
pub(super) fn most_that_fit(mut too_many: u32, fits: impl Fn(u32) -> bool) -> u32 {
    let mut most = 0;
    while most + 1 < too_many {
        let middle = most + (too_many - most) / 2;
        if fits(middle) {
            most = middle;
        } else {
            too_many = middle;
        }
    }
    most
}
