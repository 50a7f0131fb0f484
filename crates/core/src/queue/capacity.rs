//! How much a queue may hold, and what it gives up when that is too little.

use alloc::collections::BTreeMap;

use crate::command::MessageAt;
use crate::data::event::GivenUp;
use crate::data::id::{Offset, QueueId};
use crate::data::outcome::{AcceptedRange, Rejection};
use crate::data::row::share;
use crate::data::settings::{Overflow, QueueSettings};
use crate::dead_letters::give_up::DeathReason;
use crate::queue::Queue;
use crate::state::State;

/// Messages that take room.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Load {
    pub(crate) messages: u64,
    pub(crate) bytes: u128,
}

impl Load {
    fn plus(self, other: Self) -> Self {
        Self {
            messages: self.messages.saturating_add(other.messages),
            bytes: self.bytes.saturating_add(other.bytes),
        }
    }

    fn minus(self, other: Self) -> Self {
        Self {
            messages: self.messages.saturating_sub(other.messages),
            bytes: self.bytes.saturating_sub(other.bytes),
        }
    }
}

/// What a queue holds.
#[derive(Clone, Copy)]
struct Held {
    all: Load,
    /// Those of them that are parked.
    parked: Load,
    /// How many are ready.
    ready: u64,
}

impl Held {
    /// What counts where the queue gives messages up to keep its limit: parked ones have been given up before.
    fn unparked(self) -> Load {
        self.all.minus(self.parked)
    }
}

impl QueueSettings {
    pub(crate) fn has_limit(&self) -> bool {
        self.max_messages.is_some() || self.max_bytes.is_some()
    }

    /// Whether a queue may hold so much.
    fn allows(&self, load: Load) -> bool {
        let max_bytes = self.max_bytes.map_or(u128::MAX, u128::from);
        load.messages <= self.max_messages.unwrap_or(u64::MAX) && load.bytes <= max_bytes
    }
}

impl Queue {
    fn held(&self) -> Held {
        Held {
            all: Load {
                messages: self.group.messages(),
                bytes: self.messages.bytes,
            },
            parked: Load {
                messages: self.group.parked.len(),
                bytes: self.group.parked.bytes,
            },
            ready: self.group.ready.len(),
        }
    }

    /// The same without a dead letter that is there.
    fn held_without(&self, letter: Offset) -> Held {
        let (mut held, load) = (self.held(), self.load_of(letter));
        held.all = held.all.minus(load);
        if self.group.parked.get(letter).is_some() {
            held.parked = held.parked.minus(load);
        }
        let ready = self.group.ready.at_or_after(letter);
        if ready.is_some_and(|(found, _)| found == letter) {
            held.ready = held.ready.saturating_sub(1);
        }
        held
    }

    /// Whether it takes what is published, if it holds so much.
    fn has_room(&self, held: Held, coming: Load, is_delayed: bool) -> bool {
        let settings = &self.settings;
        let counted = match settings.overflow {
            Overflow::RejectPublish => held.all,
            Overflow::DropHead | Overflow::DeadLetterHead => held.unparked(),
        };
        // What is ready makes room, but the last one stays.
        let may_push = !is_delayed || coming.messages < held.ready;
        settings.allows(counted.plus(coming)) || may_push && self.makes_room(held)
    }

    /// Whether it gives something up for what comes.
    fn makes_room(&self, held: Held) -> bool {
        match self.settings.overflow {
            Overflow::RejectPublish => false,
            Overflow::DropHead => true,
            Overflow::DeadLetterHead => self.settings.allows(held.parked.plus(ONE)),
        }
    }

    /// Whether it takes a dead letter of a queue. One of its own only changes its place. Of others it takes one while there is any room, however large
    /// that letter is: if it waited for more, so did all behind it, and for ever if it is larger than the limit. Parked ones take no room here, or two
    /// queues would wait for each other for ever.
    pub(crate) fn takes_letter(&self, from: QueueId) -> bool {
        let held = self.held();
        self.id == from
            || self.settings.allows(held.unparked().plus(LETTER))
            || self.makes_room(held)
    }

    /// Whether a parked message can be ready again. Where it would make the queue hold too much, it would be the first one to be given up.
    pub(crate) fn takes_back(&self, parked: Offset) -> bool {
        let (settings, load) = (&self.settings, self.load_of(parked));
        settings.overflow == Overflow::RejectPublish
            || settings.allows(self.held().unparked().plus(load))
    }

    /// What it gives up next because it holds too much.
    fn surplus(&self) -> Option<Offset> {
        let settings = &self.settings;
        let holds_too_much = settings.has_limit()
            && settings.overflow != Overflow::RejectPublish
            && self.group.ready.len() > 1
            && !settings.allows(self.held().unparked());
        holds_too_much.then(|| self.group.ready.lowest()).flatten()
    }

    /// The limits that it would not keep if it had these settings, with what it holds.
    pub(crate) fn limit_too_low(&self, wanted: &QueueSettings) -> Option<Rejection> {
        let (holds, before) = (self.held().all, &self.settings);
        let bytes = u64::try_from(holds.bytes).unwrap_or(u64::MAX);
        let limits = [
            (
                "settings.max_messages",
                before.max_messages,
                wanted.max_messages,
                holds.messages,
            ),
            (
                "settings.max_bytes",
                before.max_bytes,
                wanted.max_bytes,
                bytes,
            ),
        ];
        let mut limits = limits.into_iter();
        limits.find_map(|(field, before, wanted, there)| {
            let is_lower = |max: u64| before.is_none_or(|before| max < before);
            let is_too_low = wanted.is_some_and(|max| max < there && is_lower(max));
            is_too_low.then_some(Rejection::LimitTooLow { field, there })
        })
    }
}

const ONE: Load = Load {
    messages: 1,
    bytes: 0,
};

/// What a dead letter needs: any room at all.
const LETTER: Load = Load {
    messages: 1,
    bytes: 1,
};

/// What must find room at once, for somebody to be told that it never will.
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
    /// The dead letter whose place they take.
    taken: Option<MessageAt>,
}

impl Coming {
    /// Instead of a dead letter, if one is given.
    pub(crate) fn in_place_of(taken: Option<MessageAt>) -> Self {
        Self {
            taken,
            ..Self::default()
        }
    }

    /// Adds neighbours, of which `count` have so many bytes, to these queues: as many as there is room for in all of them, and why not more.
    pub(crate) fn add(
        &mut self,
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
            let taken = self.taken.filter(|taken| taken.queue == queue.id);
            let held = taken.map_or_else(|| queue.held(), |taken| queue.held_without(taken.offset));
            let load = |messages: u32| Load {
                messages: u64::from(messages),
                bytes: u128::from(share(bytes, messages, count)),
            };
            let fits = |n: u32| queue.has_room(held, coming.plus(load(n)), is_delayed);
            if fits(fitting) {
                continue;
            }
            // More messages never need less room.
            let (mut most, mut too_many) = (0, fitting);
            while most + 1 < too_many {
                let middle = most + (too_many - most) / 2;
                if fits(middle) {
                    most = middle;
                } else {
                    too_many = middle;
                }
            }
            fitting = most;
            let at_once = match together {
                Together::All => coming.plus(load(most + 1)),
                Together::One => load(1),
                Together::Unknown => Load::default(),
            };
            let makes_room = queue.settings.overflow != Overflow::RejectPublish && !is_delayed;
            refusal = Some(Rejection::QueueFull {
                queue: (*queue.name).into(),
                never_fits: !makes_room && !queue.settings.allows(at_once),
            });
        }
        if fitting > 0 {
            for id in queues {
                if state.has_limit(*id) {
                    let coming = self.loads.entry(*id).or_default();
                    *coming = coming.plus(Load {
                        messages: u64::from(fitting),
                        bytes: u128::from(share(bytes, fitting, count)),
                    });
                }
            }
        }
        (fitting, refusal)
    }
}

impl State {
    pub(crate) fn has_limit(&self, id: QueueId) -> bool {
        let queue = self.queues.get(&id);
        queue.is_some_and(|queue| queue.settings.has_limit())
    }

    /// Notes a queue that holds too much.
    pub(crate) fn note_overfull(&mut self, id: QueueId) {
        let queue = self.queues.get(&id);
        if queue.is_some_and(|queue| queue.surplus().is_some()) {
            self.overfull.insert(id);
        }
    }

    /// A queue with a limit changed: it may hold too much, or have room for dead letters that wait for that.
    pub(crate) fn see_to_limit(&mut self, id: QueueId) {
        self.note_overfull(id);
        self.call_next(id);
    }

    /// Queues may give up as many more in this entry as were published, or they would not keep up with that.
    pub(crate) fn shed_more_for(&mut self, accepted: &[AcceptedRange]) {
        let copies = accepted
            .iter()
            .map(|range| range.count as usize * range.queues as usize);
        let more = self.context.shed_besides_left.min(copies.sum());
        self.context.shed_besides_left -= more;
        self.context.shed_left += more;
    }

    /// Lets queues that hold too much give up what they must, each in its turn. False if none does.
    pub(crate) fn shed(&mut self) -> bool {
        if self.context.shed_left == 0 {
            return false;
        }
        let overfull = core::mem::take(&mut self.overfull);
        let mut has_shed = false;
        for id in overfull {
            while let Some(offset) = self.queues.get(&id).and_then(|queue| queue.surplus()) {
                if self.context.shed_left == 0 || self.context.broken.is_some() {
                    self.overfull.insert(id);
                    break;
                }
                self.context.shed_left -= 1;
                self.shed_one(id, offset);
                has_shed = true;
            }
        }
        has_shed
    }

    fn shed_one(&mut self, id: QueueId, offset: Offset) {
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        queue.group.take_out(offset, 1, context);
        if queue.settings.overflow == Overflow::DropHead {
            let reason = DeathReason::MaxLength;
            self.remove_given_up(id, offset, reason);
            self.context.tell_given_up(id, 1, reason, GivenUp::Dropped);
        } else {
            self.give_up(id, offset, 1, None, DeathReason::MaxLength);
        }
    }
}
