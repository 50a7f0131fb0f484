//! The waiting lines of this node: who may next try a list, a group or a stream.
//!
//! A long poll wakes with all others of its queue. Here only as many waiters get a *turn* as there are ready messages that no other turn
//! accounts for, so a message costs the log one command for each node and not one for each waiter. Lines go by names, which need not exist.
//!
//! The log decides who gets which message, and woken tasks run in any order. So at a list or a group, a turn sends its commands only after
//! those of the earlier waiters. It does not wait for their answers, so they can still share an entry.
//!
//! The state is always locked before the lines.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use ticketrail_core::{Event, QueueView, State, TimedOffset, join_group, split_group};
use tokio::sync::Notify;

use crate::runtime::lock;

/// Names a line. Those of one queue are neighbours in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LineName {
    pub(crate) namespace: String,
    pub(crate) queue: String,
    pub(crate) awaited: Awaited,
}

/// What a line waits for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Awaited {
    /// An element of a list.
    Element,
    /// A message of a work queue, or its end.
    Lease,
    /// A message of a stream. Reading takes nothing away, so all get a turn.
    Message,
    /// A delivery of this group, or its end.
    Delivery(String),
}

/// Identifies a waiter. A lower one has waited longer.
pub(crate) type Ticket = u64;

/// A waiter's line, and the first message of a stream that it wants.
pub(crate) type Place = (Arc<LineName>, TimedOffset);

/// All waiting lines.
#[derive(Default)]
pub(crate) struct Lines {
    table: Mutex<Table>,
    /// The number of waiters, for those who must not wait for the lock.
    waiters: AtomicUsize,
}

#[derive(Default)]
struct Table {
    lines: BTreeMap<Arc<LineName>, Line>,
    waiters: BTreeMap<Ticket, Waiter>,
    /// Grows with each ticket and each change of a line's queue.
    clock: u64,
}

#[derive(Default)]
struct Line {
    /// The waiters that have no turn in any line.
    waiting: BTreeSet<(TimedOffset, Ticket)>,
    /// Turns that have not ended.
    turns: u64,
    /// The waiters whose turn, in this line or another, has not sent its commands yet.
    unsent: BTreeSet<Ticket>,
    /// The places in this line, also of waiters that have a turn.
    places: usize,
    /// When the queue last had news, by the table's clock.
    news_at: u64,
}

struct Waiter {
    places: Vec<Place>,
    wake: Arc<Notify>,
    /// A turn that it has not taken yet.
    offer: Option<Offer>,
    /// When it was last offered a turn, by the table's clock.
    offered_at: Option<u64>,
}

struct Offer {
    line: Arc<LineName>,
    is_repeat: bool,
}

impl Lines {
    /// The number of waiters.
    pub(crate) fn len(&self) -> usize {
        self.waiters.load(Ordering::Relaxed)
    }

    /// Adds a waiter at the end of its lines. `wake` is notified of each turn, and when that [may send](Self::may_send).
    pub(crate) fn join(&self, state: &State, places: Vec<Place>, wake: Arc<Notify>) -> Ticket {
        let mut table = lock(&self.table);
        self.waiters.fetch_add(1, Ordering::Relaxed);
        table.clock += 1;
        let ticket = table.clock;
        for (name, _) in &places {
            table.lines.entry(Arc::clone(name)).or_default().places += 1;
        }
        let waiter = Waiter {
            places,
            wake,
            offer: None,
            offered_at: None,
        };
        table.waiters.insert(ticket, waiter);
        table.line_up(state, ticket);
        ticket
    }

    /// Removes a waiter, and passes on a turn that it has not taken.
    pub(crate) fn leave(&self, state: &State, ticket: Ticket) {
        let mut table = lock(&self.table);
        table.note_sent(ticket);
        let Some(waiter) = table.waiters.remove(&ticket) else {
            return;
        };
        self.waiters.fetch_sub(1, Ordering::Relaxed);
        for (name, from) in &waiter.places {
            table.change(name, |line| {
                line.waiting.remove(&(*from, ticket));
                line.places -= 1;
            });
        }
        if let Some(offer) = waiter.offer {
            table.end_turn(state, ticket, &offer.line);
        }
    }

    /// `None` unless the waiter is offered a turn. Then whether that is a *repeat*: its line has had no news since its last turn began.
    pub(crate) fn offer(&self, ticket: Ticket) -> Option<bool> {
        let table = lock(&self.table);
        Some(table.waiters.get(&ticket)?.offer.as_ref()?.is_repeat)
    }

    /// Takes the turn that is offered, and returns its line for [`Self::end_turn`].
    pub(crate) fn take_turn(&self, ticket: Ticket) -> Option<Arc<LineName>> {
        let mut table = lock(&self.table);
        Some(table.waiters.get_mut(&ticket)?.offer.take()?.line)
    }

    /// Whether the turns of all earlier waiters in this waiter's lines have sent their commands, or its turn need not wait for them.
    pub(crate) fn may_send(&self, ticket: Ticket) -> bool {
        let table = lock(&self.table);
        let waiter = table.waiters.get(&ticket).into_iter();
        waiter
            .flat_map(|waiter| &waiter.places)
            .filter_map(|(name, _)| table.lines.get(name))
            .all(|line| line.unsent.first() == Some(&ticket) || !line.unsent.contains(&ticket))
    }

    /// Records that the commands of a waiter's turn have their place on the way to the log.
    pub(crate) fn note_sent(&self, ticket: Ticket) {
        lock(&self.table).note_sent(ticket);
    }

    /// Ends a turn. Its waiter, if it still waits, has its old places again.
    pub(crate) fn end_turn(&self, state: &State, ticket: Ticket, line: &Arc<LineName>) {
        lock(&self.table).end_turn(state, ticket, line);
    }

    pub(super) fn applied(&self, state: &State, events: &[Event]) {
        if self.len() == 0 {
            return;
        }
        for event in events {
            let names = match event {
                Event::Ready { queue } => state
                    .queue_by_id(*queue)
                    .map(|view| (view.namespace, view.name)),
                Event::QueueDeleted {
                    namespace, name, ..
                } => Some((&**namespace, &**name)),
                _ => None,
            };
            if let Some((namespace, name)) = names {
                let mut table = lock(&self.table);
                let lines = table.lines_of(namespace, name);
                table.tell(state, &lines);
            }
        }
    }

    pub(super) fn replaced(&self, state: &State) {
        let mut table = lock(&self.table);
        let lines: Vec<_> = table.lines.keys().cloned().collect();
        table.tell(state, &lines);
    }
}

impl Table {
    /// The lines of a list or a group, or those of a stream and all its groups.
    fn lines_of(&self, namespace: &str, name: &str) -> Vec<Arc<LineName>> {
        let (queue, group) = split_group(name);
        let first = LineName {
            namespace: namespace.to_owned(),
            queue: queue.to_owned(),
            awaited: group.map_or(Awaited::Element, |group| {
                Awaited::Delivery(group.to_owned())
            }),
        };
        let names = self
            .lines
            .range::<LineName, _>(&first..)
            .map(|(name, _)| name);
        let is_meant = |name: &&Arc<LineName>| match group {
            Some(_) => ***name == first,
            None => name.namespace == namespace && name.queue == queue,
        };
        names.take_while(is_meant).cloned().collect()
    }

    fn tell(&mut self, state: &State, lines: &[Arc<LineName>]) {
        self.clock += 1;
        let now = self.clock;
        for name in lines {
            self.change(name, |line| line.news_at = now);
            self.serve(state, name);
        }
    }

    /// Changes a line, and removes it if nobody needs it afterwards.
    fn change(&mut self, name: &Arc<LineName>, change: impl FnOnce(&mut Line)) {
        if let Some(line) = self.lines.get_mut(name) {
            change(line);
            if line.places == 0 && line.turns == 0 {
                self.lines.remove(name);
            }
        }
    }

    /// Lets the next turn in each of a waiter's lines send its commands.
    fn note_sent(&mut self, ticket: Ticket) {
        let Some(waiter) = self.waiters.get(&ticket) else {
            return;
        };
        for (name, _) in &waiter.places {
            if let Some(line) = self.lines.get_mut(name)
                && line.unsent.remove(&ticket)
                && let Some(next) = line.unsent.first().and_then(|next| self.waiters.get(next))
            {
                next.wake.notify_one();
            }
        }
    }

    fn end_turn(&mut self, state: &State, ticket: Ticket, name: &Arc<LineName>) {
        self.note_sent(ticket);
        self.change(name, |line| line.turns -= 1);
        self.line_up(state, ticket);
        self.serve(state, name);
    }

    /// Puts a waiter into all its lines, in each of which it may get a turn at once.
    fn line_up(&mut self, state: &State, ticket: Ticket) {
        let Some(waiter) = self.waiters.get(&ticket) else {
            return;
        };
        let places = waiter.places.clone();
        for (name, from) in &places {
            self.change(name, |line| _ = line.waiting.insert((*from, ticket)));
        }
        for (name, _) in &places {
            self.serve(state, name);
        }
    }

    /// Offers as many turns as the state allows.
    fn serve(&mut self, state: &State, name: &Arc<LineName>) {
        if self
            .lines
            .get(name)
            .is_none_or(|line| line.waiting.is_empty())
        {
            return;
        }
        let (turns, newest) = name.supply(state);
        while let Some(line) = self.lines.get_mut(name)
            && line.turns < turns
            && let Some(&(from, ticket)) = line.waiting.first()
            && from <= newest
            && let Some(waiter) = self.waiters.get_mut(&ticket)
        {
            line.turns += 1;
            let before = waiter.offered_at.replace(self.clock);
            let is_repeat = before.is_some_and(|before| line.news_at <= before);
            // A repeat is taken after a pause, which must not hold up the others.
            let is_ordered =
                !is_repeat && matches!(name.awaited, Awaited::Element | Awaited::Delivery(_));
            waiter.offer = Some(Offer {
                line: Arc::clone(name),
                is_repeat,
            });
            waiter.wake.notify_one();
            for (name, from) in &waiter.places {
                if let Some(line) = self.lines.get_mut(name) {
                    line.waiting.remove(&(*from, ticket));
                    if is_ordered {
                        line.unsent.insert(ticket);
                    }
                }
            }
        }
    }
}

impl LineName {
    /// How many turns the line may have, and for waiters up to which message.
    fn supply(&self, state: &State) -> (u64, TimedOffset) {
        let (namespace, all) = (&self.namespace, TimedOffset::default()..=TimedOffset::MAX);
        let turns = match &self.awaited {
            Awaited::Element => state
                .queue(namespace, &self.queue)
                .map_or(0, |view| takeable(&view)),
            Awaited::Lease => state
                .queue(namespace, &self.queue)
                .map_or(u64::MAX, |view| takeable(&view)),
            Awaited::Delivery(group) => {
                let group = state.queue(namespace, &join_group(&self.queue, group));
                group.map_or(u64::MAX, |view| takeable(&view))
            }
            Awaited::Message => {
                let stream = state.queue(namespace, &self.queue);
                let newest =
                    stream.and_then(|view| state.stream_range(view.id, all, true, 1).pop());
                return newest.map_or_else(Default::default, |newest| (u64::MAX, newest.at));
            }
        };
        (turns, TimedOffset::MAX)
    }
}

/// How many messages a work queue or a group can be expected to give now.
pub(crate) fn takeable(view: &QueueView<'_>) -> u64 {
    match view.receivable {
        true => view.ready.saturating_sub(view.waiting_for_key),
        false => 0,
    }
}
