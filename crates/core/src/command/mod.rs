//! The commands of the state machine. The log holds nothing else.
//!
//! An [`Entry`] is applied in this order: clocks move by its stamps, then each command in order, then what
//! fell due (at most [`crate::data::limits::EXPIRIES_PER_ENTRY_MAX`] timers, oldest first). So an ack in
//! the same entry as the end of its lease wins. An entry without commands is a tick. A queue hands out what
//! is ready after every command and every timer that touched it.
//!
//! Precisely:
//!
//! * Every leased or delayed message is a timer of its own, so is every session in its grace, and every
//!   consumer that is kept free. Due at the same time: leases by queue and offset, then delays by queue
//!   and offset, then sessions, then consumers that are kept free, by queue.
//!   A session's timer counts each message that it takes back (one if there is none); a session that
//!   holds more than the count allows goes on with the next entry. One that said goodbye counts them, too, but gives all back at once.
//!   After them, as far as the count allows, messages become ready that were published with a delay, by their time, queue and
//!   offset. Then parked dead letters move whose target is there and takes them (or, in version 1, is
//!   no longer set: they are dropped), by source queue and offset.
//! * From version 2 on, a ready message whose time is over *expires* before anybody is granted anything: at the beginning of an entry, and
//!   each time before queues hand out. The oldest time comes first, then queue and offset, up to
//!   [`crate::data::limits::EXPIRED_PER_ENTRY_MAX`] in an entry; a queue that has more of them grants nothing until they are gone. A message
//!   that is not ready expires once it is ready again. Its time to live is fixed when it enters a queue: see [`Timing::ttl_ms`].
//!   A message that somebody moves there or makes ready again gets the queue's time to live, counted from then.
//! * From version 2 on, after queues handed out, those that hold more than their limit give up what has waited for the longest time: see
//!   [`crate::data::settings::Overflow`]. In id order, while a queue holds too much and more than one message is ready, it gives up
//!   its first message of the lowest priority; all queues together up to [`crate::data::limits::SHED_PER_ENTRY_MAX`] in an entry.
//!   Then queues hand out again, and so on until none holds too much. All messages count except parked ones.
//! * A queue with a limit has capacity for a dead letter, also for one that somebody sends, while it holds less: however large that letter is. So none
//!   waits behind one that is larger than what is free.
//! * A queue with a `rate` has a token bucket of deliveries. It refills at that rate in lease time, up to what
//!   [`crate::data::limits::RATE_BURST_MS`] bring, but at least one; a new one is full, and so is that of a rate that was just changed. A grant takes one,
//!   and without one nobody is granted anything. If anything is ready then, a timer fires when there is one again: the last of those that are due at
//!   the same time, by queue.
//! * Touched queues hand out in the order of their ids. A queue has its consumers in a line:
//!   those that are connected and hold less than their prefetch. Whoever becomes able to take
//!   messages goes to its end. The first in line gets up to [`crate::data::limits::ROUND_ROBIN_QUANTUM`]
//!   messages, and goes to the end if it can take more; a consumer that is alone in line gets all in one go.
//! * From version 4 on, such turns come in rounds, which end with the hand-out. A round has a turn for each in line, but no more turns than
//!   the entry can grant messages. A turn has at most the messages that can be granted, divided by the turns that are left, rounded up. Those
//!   are the ready ones that wait for no key, as far as the rate allows. In a group, a turn that begins with a key has one message, and is no part of a round.
//! * From version 2 on, a consumer that let leases lapse has credit for one message, and gets it only while nobody else is
//!   connected and holds less than its prefetch. To the others it is as if it were not in line.
//! * From version 2 on, messages that may have broken their consumers are granted alone. They and the others
//!   take alternate turns. Such a message goes to the first consumer in line that holds nothing. If there is none, the
//!   first in line is kept free: it stays there and gets nothing, until it holds nothing or leaves the line,
//!   no such message is ready, the queue is paused, or [`crate::data::limits::KEPT_FREE_MS_MAX`] are over. After
//!   that time, and in the [`crate::data::limits::KEPT_FREE_PAUSE_MS`] that follow, nobody is kept free, and such a message goes
//!   to the first in line beside what it holds. Whenever a consumer is not kept free any more, the next turn
//!   goes to these messages. A consumer that holds one gets nothing more until that is settled or extended, and is not in line.
//! * From version 4 on, a delivery that ended with a nack does not count towards being granted alone. If the last delivery of a message
//!   that was not granted alone ends without an answer, it is not used up, unless the queue allows only one. From then on its
//!   earlier nacks count, too, so the next delivery is alone. They also count after 255 deliveries without an answer.
//! * From version 2 on, the next message is the first one of the highest priority that is ready; before, all have
//!   [`crate::data::limits::PRIORITY_DEFAULT`]. Where messages that are granted alone and others are ready, the higher priority is
//!   next, and only equal priorities alternate: after a turn of the others those that are granted alone are next, if one
//!   was ready then. A `Receive` is such a turn, too. A turn of the others ends before a message where one that is granted alone is
//!   next by these rules; unless it was next already when the turn began, and nobody could take it. A consumer that is kept free still
//!   gets others if they have a higher priority than those that are granted alone and nobody else in line can take them. Then it is
//!   kept free no longer, as if its time were over.
//! * From version 2 on, the line is ordered by consumer priority, the highest first, and a consumer that goes to its end stands
//!   behind its equals. Consumers that let leases lapse are ordered likewise among themselves. A consumer gets all in one go if no
//!   other in line has the same or a higher priority.
//! * A consumer with `prefetch_bytes` gets no message that would make what it holds larger than that, unless it holds
//!   nothing; its turn ends before such a message. If such a message is next when its turn would begin, it leaves the line and the turn
//!   is that of the next one. Until a lease of it ends or its prefetch is set it is as if it held all of its prefetch, then it goes to
//!   the end of the line. The messages of a [`PublishRun`] share its bytes evenly.
//! * A queue with `single_active_consumer` grants to one consumer at a time, the *active* one, as if nobody else were in line. Where
//!   there is none, the first in line becomes active at once, also while the queue is paused; consumers that let leases lapse come
//!   last. It stays active until its session ends, the setting is switched off, or one of its leases lapses while others are in line:
//!   then the first of these takes over. While it has no connection and another one is in line, its grace is over: it ends in this
//!   entry, or goes on as above if it holds too much. While anybody else than the active one holds a message nobody is granted anything,
//!   nor kept free. A `Receive` gets nothing while there is an active one or anything is in flight.
//! * From version 3 on, a queue hands its consumers up to [`crate::data::limits::HANDED_OUT_PER_ENTRY_MAX`] messages in an entry: the turn ends
//!   there, and no other begins. The next entry is due at once, and the queue hands out when that begins.
//! * From version 3 on, up to [`crate::data::limits::EXPIRED_BESIDES_MAX`] more messages expire in an entry, in queues in which fewer than
//!   [`crate::data::limits::EXPIRED_SHARE`] have. Queues over their limits give up no more than [`crate::data::limits::SHED_BEYOND_PUBLISHED_MAX`], and
//!   one for each copy that the answers of the entry have accepted so far.
//! * A grant holds neighbours from one publish (or one dead letter) with equal delivery counts.
//! * A queue with an `idle_expiry_ms` ends when it has been unused for that long. It is used by a `CreateQueue` that
//!   finds it, an `UpdateQueue` that changes that time, a `Receive`, an `AttachConsumer`, the end of a session or a lease on it, and a message that is published
//!   to it on the default exchange. If it has a session, or a message is in flight, when its time has come, it is used then. Else it is deleted. A queue
//!   that was made for one session ([`AttachConsumer::exclusive`]) ends when that does, and nothing is a use of it any more. Queues end after all else
//!   that happens by itself in an entry, as far as its count allows, by their time and id; each counts the messages that are removed (one if there is
//!   none). If there is more in it than one `PurgeQueue` removes, that much is removed, and the next entry goes on: a use meanwhile
//!   keeps the rest. From version 3 on its bindings count as its messages do, and many of them go last, in parts as by `DeleteQueue`.
//! * Last, [`crate::Event::Ready`] for each queue in which something became ready in this entry, or whose pause ended, if anything is
//!   ready and the queue is not paused; by id. With `single_active_consumer` also where a lease or the active one ended or the setting was
//!   switched off, with a `rate` also where its timer fired or it was changed, and where a message expired, and only where a `Receive` would get something.
//!   In the same order, for each stream in which a message got its offset in this entry, whatever its groups do.
//!
//! # Streams
//!
//! From version 3 on. The rules of their consumer groups are at [`CreateGroup`].
//!
//! * A stream takes messages as any queue does, and is never full. Each gets the stream's end as its offset, and the wall time as its
//!   `published_at`, also if it comes from another queue. It has no priority there and no [`crate::Failures`]. It keeps its deaths, and
//!   groups deliver them, but it is no dead letter for any job, and no undo takes it back. It has its own time to live as in a work queue.
//!   The stream keeps it beyond that time.
//! * A delayed message waits apart, with a number that counts the stream's delayed messages from 0. That number is its offset in
//!   [`crate::State::peek`] for `Delayed`, in the trace of `CancelDelayed`, and in the order of those that are due at once. It is counted as
//!   published and as delayed, and not against the retention. When it would be ready in a work queue, it gets its offset, without a trace.
//! * A stream *cuts* its oldest message while one of these holds: its time plus `max_age_ms` is not after the wall time; the stream keeps
//!   more than `max_messages`; the stream keeps more than `max_bytes`, and more than one message. The messages of a [`PublishRun`] share its
//!   bytes evenly. A cut is counted as `cut`, and has no event and no trace.
//! * A cut takes effect at once and whole, however large it is: when the clocks have moved, when a message gets its offset, and when
//!   the settings change. So it comes before anybody is granted anything.
//! * An entry is due for a stream with `max_age_ms` when its oldest message is to be cut, rounded up to a multiple of
//!   [`crate::data::limits::AGE_TICK_MS`] of wall time.
//! * The bodies of cut messages are *freed* at the end of the entry, by stream and offset, up to [`crate::data::limits::FREED_MESSAGES_MAX`] of
//!   [`crate::data::limits::FREED_RUNS_MAX`] runs. While more are left, the next entry is due at once. A body that a group has leased is freed
//!   when that lease ends.

mod cluster;
mod consuming;
mod dead_letters;
mod groups;
mod messages;
mod publishing;
mod topology;
mod transactions;
mod users;

use alloc::vec::Vec;

use crate::data::audit::Act;
use crate::data::id::{LeaseTime, WallTime};
use crate::data::trace::ReasonAt;

pub use self::cluster::*;
pub use self::consuming::*;
pub use self::dead_letters::*;
pub use self::groups::*;
pub use self::messages::*;
pub use self::publishing::*;
pub use self::topology::*;
pub use self::transactions::*;
pub use self::users::*;
pub use crate::data::outcome::PurgeRest;

/// One entry of the log: a batch of commands and the proposer's clocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The proposer's clocks.
    pub stamps: Stamps,
    /// Done in this order; each one whole or not at all, independent of its neighbours.
    pub commands: Vec<Command>,
    /// Who asked for some of the commands, each with the place of its command. After the last command, if the state has version 3 then, each
    /// becomes an [`crate::AuditRow`], in this order. The newest [`crate::data::limits::AUDIT_ROWS_MAX`] are kept. No answer, event or digest
    /// depends on them. An act is ignored if its place has no command, or if the answer says that nothing was done:
    ///
    /// * `Rejected`, `TransactionRefused`, or `Published` with nothing accepted;
    /// * `UserChanged` or `TlsPolicySet` with `changed` false;
    /// * `created` false, to `CreateQueue`, `CreateGroup`, `CreateExchange` or `CreateBinding`.
    ///
    /// From version 4 on, the detail of a `Publish` with `takes` ends in `, replaced by message ID`, and these are ignored, too:
    ///
    /// * an `UpdateQueue`, `UpdateExchange`, `UpdateLabels`, `SetQuota`, `ChangeJob` or `DeleteUser` that changes nothing;
    /// * the creation of a queue with an idle expiry of up to an hour and no dead-letter target, and its deletion without a message;
    /// * the creation and deletion of a binding to an exclusive queue.
    pub acts: Vec<(u32, Act)>,
}

impl Entry {
    /// The text of a reason that the trace of this entry names: up to [`crate::data::limits::REASON_BYTES_MAX`] bytes.
    #[must_use]
    pub fn reason(&self, at: ReasonAt) -> &str {
        match self.commands.get(at.place as usize) {
            Some(Command::Settle(settle)) => settle.reason(at.index),
            Some(Command::Transact(transact)) => transact.settle.reason(at.index),
            _ => "",
        }
    }
}

/// The proposer's clocks. Apply moves each clock to the larger of its value and the stamp; lease
/// time by at most [`crate::data::limits::LEASE_STEP_MS_MAX`] per entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stamps {
    /// Lease time.
    pub lease_now: LeaseTime,
    /// Wall time.
    pub wall_now: WallTime,
}

/// A command. Answers: [`crate::Outcome`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// First command of a cluster.
    Bootstrap(Bootstrap),
    /// Raises the state machine's version.
    SetVersion(SetVersion),
    /// Makes a namespace.
    CreateNamespace(CreateNamespace),
    /// Removes an empty namespace.
    DeleteNamespace(DeleteNamespace),
    /// Makes a queue.
    CreateQueue(CreateQueue),
    /// Changes a queue's settings.
    UpdateQueue(UpdateQueue),
    /// Removes a queue with all its messages.
    DeleteQueue(DeleteQueue),
    /// Removes a queue's ready messages.
    PurgeQueue(PurgeQueue),
    /// Makes a consumer group of a stream.
    CreateGroup(CreateGroup),
    /// Moves a consumer group.
    SeekGroup(SeekGroup),
    /// Remembers that a program has declared a queue or a group with these settings, and creates nothing. From version 4 on. Answer: `Done`.
    ///
    /// The first [`UpdateQueue`] that changes anything makes the settings before it the queue's first *declaration*. This command adds
    /// another one, if there is a first one and no equal one. Beyond [`crate::limits::DECLARATIONS_MAX`] the second one goes. No answer of
    /// the state machine depends on them. It finds the queue as [`UpdateQueue`] does.
    NoteDeclaration(CreateQueue),
    /// Sends parked dead letters to an exchange.
    ForwardDeadLetters(ForwardDeadLetters),
    /// Begins work on a queue's dead letters.
    StartJob(StartJob),
    /// Does one step of a job.
    AdvanceJob(AdvanceJob),
    /// Pauses, resumes or cancels a job.
    ChangeJob(ChangeJob),
    /// Removes messages that were published with a delay and are not due yet.
    CancelDelayed(CancelDelayed),
    /// Takes leased messages back from their holders.
    EndLeases(EndLeases),
    /// Deletes or moves single messages.
    RemoveMessages(RemoveMessages),
    /// Makes an exchange.
    CreateExchange(CreateExchange),
    /// Changes an exchange.
    UpdateExchange(UpdateExchange),
    /// Removes an exchange.
    DeleteExchange(DeleteExchange),
    /// Lets an exchange send messages to a queue or another exchange.
    CreateBinding(CreateBinding),
    /// Removes a binding.
    DeleteBinding(DeleteBinding),
    /// Makes a namespace, queue, exchange or binding, with labels.
    CreateLabelled(CreateLabelled),
    /// Sets and removes labels.
    UpdateLabels(UpdateLabels),
    /// Opens or re-opens a producer.
    OpenProducer(OpenProducer),
    /// Forgets a producer's name.
    DeleteProducer(DeleteProducer),
    /// Stores messages.
    Publish(Publish),
    /// Leases messages once.
    Receive(Receive),
    /// Attaches a consumer, or moves it here.
    AttachConsumer(AttachConsumer),
    /// Changes a consumer's prefetch.
    SetPrefetch(SetPrefetch),
    /// Ends a consumer's connection.
    DetachConsumer(DetachConsumer),
    /// Ends or prolongs leases.
    Settle(Settle),
    /// Ends leases and stores messages, all or nothing.
    Transact(Transact),
    /// A node's process started.
    NodeBooted(NodeBooted),
    /// A node's process is gone, as the leader sees it.
    SessionsLost(SessionsLost),
    /// A node id is taken, for one disk and for ever.
    AdmitNode(AdmitNode),
    /// A node was removed; its id is never used again.
    RetireNode(RetireNode),
    /// Says whether the nodes accept connections without TLS.
    SetTlsPolicy(SetTlsPolicy),
    /// Makes a user.
    CreateUser(CreateUser),
    /// Changes a user and its permissions.
    UpdateUser(UpdateUser),
    /// Gives a user another secret.
    AddSecret(AddSecret),
    /// Sets when a secret expires.
    EndSecret(EndSecret),
    /// Removes a user.
    DeleteUser(DeleteUser),
    /// Sets how much a namespace may hold.
    SetQuota(SetQuota),
    /// Does nothing, and answers `Done`. It carries the [`Act`] of something that has no command, such as a backup.
    Note,
}

impl Command {
    /// The publish that this command contains, if it is a `Publish` or a `Transact`. The bodies of both are found in the same way.
    #[must_use]
    pub fn publish(&self) -> Option<&Publish> {
        match self {
            Self::Publish(publish) => Some(publish),
            Self::Transact(transact) => Some(&transact.publish),
            _ => None,
        }
    }
}
