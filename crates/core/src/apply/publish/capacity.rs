//! Whether the queues of a publish have capacity for its messages.

use alloc::collections::BTreeMap;

use crate::command::Taken;
use crate::data::id::QueueId;
use crate::data::outcome::Rejection;
use crate::data::row::share;
use crate::data::settings::Overflow;
use crate::queue::capacity::{Held, Load};
use crate::state::State;

/// What must find capacity at once, for somebody to be told that it never will.
#[derive(Clone, Copy)]
pub(crate) enum Together {
    /// A message and all that were accepted before it.
    All,
    /// Each message by itself.
    One,
    /// The same, but of neighbours only the size together is known.
    Unknown,
}

/// What the messages of one publish that were accepted so far bring to queues with limits.
#[derive(Default)]
pub(crate) struct Coming {
    loads: BTreeMap<QueueId, Load>,
    /// The message whose place they take.
    taken: Option<Taken>,
    /// What queues hold after the settlements of their transaction, where these change it.
    settled: BTreeMap<QueueId, Held>,
}

impl Coming {
    /// Instead of a message, if one is given.
    pub(crate) fn in_place_of(taken: Option<Taken>) -> Self {
        Self {
            taken,
            ..Self::default()
        }
    }

    /// After settlements that leave so much in queues.
    pub(crate) fn after(settled: BTreeMap<QueueId, Held>) -> Self {
        Self {
            settled,
            ..Self::default()
        }
    }

    /// Of neighbours, of which `count` have so many bytes: for how many there is capacity in all these queues, and why not for more.
    pub(crate) fn judge(
        &self,
        state: &State,
        queues: &[QueueId],
        count: u32,
        bytes: u64,
        is_delayed: bool,
        together: Together,
    ) -> (u32, Option<Rejection>) {
        let (mut fitting, mut refusal) = (count, None);
        for queue in queues.iter().filter_map(|id| state.queues.get(id)) {
            if fitting == 0 {
                break;
            }
            if !queue.settings.has_limit() {
                continue;
            }
            let coming = self.loads.get(&queue.id).copied().unwrap_or_default();
            let taken = self.taken.filter(|taken| taken.at().queue == queue.id);
            let held = taken.map_or_else(
                || queue.held(&state.context.messages),
                |taken| queue.held_without(&state.context.messages, taken.at().offset),
            );
            let held = self.settled.get(&queue.id).copied().unwrap_or(held);
            let load = |messages: u32| Load {
                messages: u64::from(messages),
                bytes: u128::from(share(bytes, messages, count)),
            };
            let replaces = matches!(taken, Some(Taken::Message(_)));
            let fits = |n: u32| {
                let coming = coming.plus(load(n));
                queue.has_capacity(held, coming, is_delayed)
                    || replaces && queue.is_no_fuller(&state.context.messages, held, coming)
            };
            if fits(fitting) {
                continue;
            }
            let most = most_that_fit(fitting, fits);
            fitting = most;
            let at_once = match together {
                Together::All => coming.plus(load(most + 1)),
                Together::One => load(1),
                Together::Unknown => Load::default(),
            };
            let evicts = queue.settings.overflow != Overflow::RejectPublish && !is_delayed;
            refusal = Some(Rejection::QueueFull {
                queue: (*queue.name).into(),
                never_fits: !evicts && !queue.settings.allows(at_once),
            });
        }
        (fitting, refusal)
    }

    /// Accepted messages come to each of these queues.
    pub(crate) fn add(&mut self, state: &State, queues: &[QueueId], load: Load) {
        for id in queues.iter().filter(|id| state.has_limit(**id)) {
            let coming = self.loads.entry(*id).or_default();
            *coming = coming.plus(load);
        }
    }
}

/// The highest count below one that does not fit, or 0. More messages never need less capacity.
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
