//! The state of a cluster, and how an entry of the log changes it.
//!
//! Here is the frame of an entry: clocks, commands, what is due, the checks at its end. Namespaces,
//! queues and sessions live in their own files.

pub(crate) mod label_rows;
pub(crate) mod namespace;
pub(crate) mod producer;
pub(crate) mod requests;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::collections::tracked::Tracked;
use crate::command::{Command, Entry, Stamps};
use crate::context::ApplyContext;
use crate::data::digest;
use crate::data::event::Event;
use crate::data::id::{
    ExchangeId, JobId, LeaseTime, MessageId, NodeId, Position, ProducerId, QueueId, WallTime,
    saturating_u32,
};
use crate::data::job::JobRow;
use crate::data::limits;
use crate::data::outcome::Outcome;
use crate::data::row::NodeRow;
use crate::data::version::{
    CREATION_TIMES, REQUESTS_OUTLAST_OUTAGES, SHORT_ENTRIES, STATE_VERSION,
};
use crate::exchanges::{Arrows, Exchange, MessageHeaders};
use crate::queue::Queue;
use crate::state::label_rows::LabelRows;
use crate::state::namespace::Namespace;
use crate::state::producer::Producer;
use crate::state::requests::Requests;

/// What an entry did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryEffects {
    /// One per command, in order.
    pub outcomes: Vec<Outcome>,
    /// In the order in which they happened.
    pub events: Vec<Event>,
}

/// The node must stop: an invariant is broken, or the log asks for a version that this program
/// does not know. The entry is not answered and the state must not be used again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Halt {
    /// What is wrong and what to do.
    pub reason: String,
}

impl fmt::Display for Halt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl core::error::Error for Halt {}

/// The state machine: see [`State::apply`]. Made empty, or from rows by [`State::restore`].
#[derive(Default)]
pub struct State {
    pub(crate) applied_index: u64,
    pub(crate) digest: u64,
    /// Cluster id and seed.
    pub(crate) bootstrap: Option<(u128, u64)>,
    pub(crate) next_queue: QueueId,
    pub(crate) next_exchange: ExchangeId,
    pub(crate) next_message_id: MessageId,
    pub(crate) unroutable: u64,
    pub(crate) namespaces: Tracked<String, Namespace>,
    pub(crate) queues: BTreeMap<QueueId, Box<Queue>>,
    pub(crate) exchanges: Tracked<ExchangeId, Exchange>,
    /// What leads where.
    pub(crate) arrows: Arrows,
    /// Bindings of all exchanges.
    pub(crate) binding_count: u64,
    pub(crate) labels: LabelRows,
    /// Node ids that were ever taken.
    pub(crate) nodes: Tracked<NodeId, NodeRow>,
    pub(crate) producers: Tracked<ProducerId, Producer>,
    /// Producers by their last use.
    pub(crate) producer_uses: BTreeSet<(WallTime, ProducerId)>,
    /// Producers with a name.
    pub(crate) named_producers: usize,
    /// Those of them that nobody used for long, and that are not among the uses.
    pub(crate) resting_producers: usize,
    /// Publishes that are known by the ids of their requests.
    pub(crate) requests: Requests,
    /// Queues whose parked dead letters can move or be dropped now.
    pub(crate) unparking: BTreeSet<QueueId>,
    /// Queues whose parked dead letters go to an exchange.
    pub(crate) forwarding: BTreeSet<QueueId>,
    /// Queues that hold more than they should, and have something to give up.
    pub(crate) overfull: BTreeSet<QueueId>,
    /// Work on dead letters.
    pub(crate) jobs: Tracked<JobId, Box<JobRow>>,
    pub(crate) next_job: JobId,
    pub(crate) meta_dirty: bool,
    pub(crate) context: ApplyContext,
}

impl State {
    /// The state before the first entry.
    #[must_use]
    pub fn new() -> Self {
        Self {
            next_queue: QueueId(1),
            next_exchange: ExchangeId(1),
            next_message_id: MessageId(1),
            next_job: JobId(1),
            meta_dirty: true,
            ..Self::default()
        }
    }

    /// Applies the entry at `index`, which must be beyond [`State::applied_index`]; `headers` are those of the messages in it.
    ///
    /// # Errors
    /// [`Halt`]: nothing was answered, and the state must not be used again. If the reason is a
    /// version that this program does not know, nothing of the entry was applied either.
    pub fn apply(
        &mut self,
        index: u64,
        entry: &Entry,
        headers: &dyn MessageHeaders,
    ) -> Result<EntryEffects, Halt> {
        self.admit(index, entry)?;
        self.advance_clocks(entry.stamps);
        self.begin_entry();
        self.hand_out();
        let mut outcomes = Vec::with_capacity(entry.commands.len());
        for (place, command) in entry.commands.iter().enumerate() {
            let place = saturating_u32(place as u64);
            let outcome = self.command(Position { index, place }, command, headers);
            if let Ok(Outcome::Published { accepted, .. }) = &outcome {
                self.shed_more_for(accepted);
            }
            outcomes.push(outcome.unwrap_or_else(Outcome::Rejected));
            self.hand_out();
        }
        self.fire_due();
        self.forget_due();
        self.end_entry()?;
        let events = core::mem::take(&mut self.context.events);
        let clocks = (self.lease_now(), self.wall_now());
        self.digest = digest::after_entry(self.digest, index, clocks, &outcomes, &events);
        self.applied_index = index;
        self.meta_dirty = true;
        Ok(EntryEffects { outcomes, events })
    }

    /// Notes that the log's entries up to `index` hold nothing for the state machine.
    pub fn skip(&mut self, index: u64) {
        if index > self.applied_index {
            self.applied_index = index;
            self.meta_dirty = true;
        }
    }

    fn admit(&self, index: u64, entry: &Entry) -> Result<(), Halt> {
        if let Some(reason) = &self.context.broken {
            return Err(Halt {
                reason: reason.clone(),
            });
        }
        if index <= self.applied_index {
            let reason = format!(
                "entry {index} was applied before; the state is at {}",
                self.applied_index
            );
            return Err(Halt { reason });
        }
        for command in &entry.commands {
            if let Command::SetVersion(set) = command
                && set.version > STATE_VERSION
            {
                let reason = format!(
                    "entry {index} raises the state machine to version {}, this program knows up to \
                     {STATE_VERSION}: start the release of the other nodes",
                    set.version
                );
                return Err(Halt { reason });
            }
        }
        Ok(())
    }

    fn advance_clocks(&mut self, stamps: Stamps) {
        let now = self.context.lease_now;
        let limit = now.plus_ms(limits::LEASE_STEP_MS_MAX);
        self.context.lease_now = now.max(stamps.lease_now.min(limit));
        let before = self.context.wall_now;
        self.context.wall_now = before.max(stamps.wall_now);
        if self.has(REQUESTS_OUTLAST_OUTAGES) {
            self.requests.note_step(before, self.context.wall_now);
        }
    }

    /// Sets how much may happen by itself, and takes up what the last entry left over.
    fn begin_entry(&mut self) {
        let context = &mut self.context;
        context.expired_left = limits::EXPIRED_PER_ENTRY_MAX;
        context.expired.clear();
        (context.expired_besides_left, context.shed_left) = match context.has(SHORT_ENTRIES) {
            true => (
                limits::EXPIRED_BESIDES_MAX,
                limits::SHED_BEYOND_PUBLISHED_MAX,
            ),
            false => (0, limits::SHED_PER_ENTRY_MAX),
        };
        context.shed_besides_left = limits::SHED_PER_ENTRY_MAX - context.shed_left;
        for id in core::mem::take(&mut context.handing_out) {
            context.touch(id);
        }
    }

    pub(crate) fn end_entry(&mut self) -> Result<(), Halt> {
        let touched = self.context.touched.take();
        for id in &touched {
            self.end_queue(*id);
        }
        self.context.touched.reuse(touched);
        match &self.context.broken {
            None => Ok(()),
            Some(reason) => Err(Halt {
                reason: reason.clone(),
            }),
        }
    }

    /// Checks a queue that the entry changed, and tells that there is something left over in it.
    fn end_queue(&mut self, id: QueueId) {
        self.context.dirty.insert(id);
        let Some(queue) = self.queues.get_mut(&id) else {
            return;
        };
        if !queue.is_conserved() {
            let reason = format!("the counts of queue {id} do not add up");
            self.context.halt(&reason);
        }
        queue.group.is_handing_out = queue.left_to_hand_out(&self.context) == 0;
        queue.group.handed_out = 0;
        if queue.group.is_handing_out {
            self.context.handing_out.insert(id);
        }
        let became_ready = core::mem::take(&mut queue.group.became_ready);
        let now = self.context.lease_now;
        if became_ready
            && queue.group.ready.len() > 0
            && queue.is_receivable(now)
            && !queue.is_behind(&mut self.context)
        {
            self.context.events.push(Event::Ready { queue: id });
        }
    }

    /// Lets the queues that the present command or timer touched hand out what is ready, in the
    /// order of their ids: after what has expired is gone, and again where a queue gave up what was too much.
    pub(crate) fn hand_out(&mut self) {
        self.expire_due();
        loop {
            let touched = self.context.to_hand_out.take();
            for id in &touched {
                if let Some(queue) = self.queues.get_mut(id) {
                    queue.hand_out(&mut self.context);
                    if queue.settings.has_limit() {
                        self.see_to_limit(*id);
                    }
                }
            }
            self.context.to_hand_out.reuse(touched);
            if self.overfull.is_empty() || !self.shed() {
                return;
            }
        }
    }

    /// A queue that is about to change, and what it shares with the others.
    pub(crate) fn change(&mut self, id: QueueId) -> Option<(&mut Queue, &mut ApplyContext)> {
        let queue = self.queues.get_mut(&id)?;
        self.context.touch(id);
        Some((queue, &mut self.context))
    }

    /// What something that is made now remembers as its time.
    pub(crate) fn creation_time(&self) -> Option<WallTime> {
        self.has(CREATION_TIMES).then_some(self.context.wall_now)
    }

    /// Index of the last entry applied or skipped.
    #[must_use]
    pub fn applied_index(&self) -> u64 {
        self.applied_index
    }

    /// Digest of everything answered so far; equal on replicas at equal index.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Replicated lease time.
    #[must_use]
    pub fn lease_now(&self) -> LeaseTime {
        self.context.lease_now
    }

    /// Replicated wall time.
    #[must_use]
    pub fn wall_now(&self) -> WallTime {
        self.context.wall_now
    }

    /// Version of the state machine; 0 before bootstrap.
    #[must_use]
    pub fn version(&self) -> u32 {
        self.context.version
    }

    /// Identity of the cluster; none before bootstrap.
    #[must_use]
    pub fn cluster_id(&self) -> Option<u128> {
        self.bootstrap.map(|(cluster_id, _)| cluster_id)
    }

    /// Seed of every hash in the state; 0 before bootstrap.
    #[must_use]
    pub fn hash_seed(&self) -> u64 {
        self.context.hash_seed
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("State")
            .field("applied_index", &self.applied_index)
            .field("digest", &self.digest)
            .field("queues", &self.queues.len())
            .finish_non_exhaustive()
    }
}
