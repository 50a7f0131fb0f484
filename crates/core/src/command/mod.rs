//! What can be asked of the state machine. The log holds nothing else.
//!
//! An [`Entry`] is applied so: clocks move by its stamps, then each command in order, then what
//! fell due (at most [`crate::data::limits::EXPIRIES_PER_ENTRY_MAX`] timers, oldest first). So an ack in
//! the same entry as the end of its lease wins. An entry without commands is a tick. A queue hands out what
//! is ready after every command and every timer that touched it.
//!
//! Precisely:
//!
//! * Every leased or delayed message is a timer of its own, so is every session in its grace, and every
//!   consumer that is kept free. Due at the same time: leases by queue and offset, then delays by queue
//!   and offset, then sessions, then the kept free by queue.
//!   A session's timer counts each message that it takes back (one if there is none); a session that
//!   holds more than the count allows goes on with the next entry. One that said goodbye counts them, too, but gives all back at once.
//!   After them, as far as the count allows, messages become ready that were published with a delay, by their time, queue and
//!   offset. Then parked dead letters move whose target is there and takes them (or, in version 1, is
//!   no longer set: they are dropped), by source queue and offset.
//! * From version 2 on, a ready message whose time is over *expires* before anybody is granted anything: at the beginning of an entry, and
//!   each time before queues hand out. The oldest time comes first, then queue and offset, up to
//!   [`crate::data::limits::EXPIRED_PER_ENTRY_MAX`] in an entry; a queue that has more of them grants nothing until they are gone. A message
//!   that is not ready expires when it is again. How long it lasts is decided when it comes to a queue: see [`Timing::ttl_ms`]. What is moved
//!   there or made ready again by somebody lasts as long as the queue's messages do from then on.
//! * From version 2 on, after queues handed out, those that hold more than their limit give up what has waited for the longest time: see
//!   [`crate::data::settings::Overflow`]. Each of them, by its id, as often as it holds too much and more than one message is ready: the first one in the
//!   queue of the lowest priority. All together [`crate::data::limits::SHED_PER_ENTRY_MAX`] in an entry. Then queues hand out again, and so on
//!   until none holds too much. What they hold are all messages but parked ones.
//! * A queue with a limit has room for a dead letter, also for one that somebody sends, while it holds less: however large that letter is. So none
//!   waits behind one that is larger than what is free.
//! * A queue with a `rate` has a store of deliveries. It gains so many with the lease time, up to what
//!   [`crate::data::limits::RATE_BURST_MS`] bring, but at least one; a new one is full, and so is that of a rate that was just changed. A grant takes one,
//!   and without one nobody is granted anything. If anything is ready then, a timer fires when there is one again: the last of those that are due at
//!   the same time, by queue.
//! * Touched queues hand out in the order of their ids. A queue has its consumers in a line:
//!   those that are connected and hold less than their prefetch. Whoever becomes able to take
//!   messages goes to its end. The first in line gets up to [`crate::data::limits::ROUND_ROBIN_QUANTUM`]
//!   messages, and goes to the end if it can take more; who is alone in line gets all in one go.
//! * From version 2 on, who let leases lapse has room for one message, and gets it only while nobody else is
//!   connected and holds less than its prefetch. To the others it is as if it were not in line.
//! * From version 2 on, messages that may have broken their consumers are granted alone. They and the others
//!   have their turns by turns. One goes to the first in line that holds nothing. Where there is none, the
//!   first in line is kept free: it stays there and gets nothing, until it holds nothing or leaves the line,
//!   no such message is ready, the queue is paused, or [`crate::data::limits::KEPT_FREE_MS_MAX`] are over. After
//!   these, and in the [`crate::data::limits::KEPT_FREE_PAUSE_MS`] that follow, nobody is kept free, and one goes
//!   to the first in line beside what it holds. Whenever a consumer is not kept free any more, the next turn
//!   is theirs. Who holds one gets nothing more until that is settled or extended, and is not in line.
//! * From version 2 on, the next message is the first one of the highest priority that is ready; before, all have
//!   [`crate::data::limits::PRIORITY_DEFAULT`]. Where messages that are granted alone and others are ready, the higher priority is
//!   next, and only equal ones have their turns by turns: after a turn of the others those that are granted alone are next, if one
//!   was ready then. A `Receive` is such a turn, too. A turn of the others ends before a message where one that is granted alone is
//!   next by these rules; unless it was next already when the turn began, and nobody could take it. Who is kept free gets others all
//!   the same if they have a higher priority than those that are granted alone and nobody else in line can take them. Then it is
//!   kept free no longer, as if its time were over.
//! * From version 2 on, consumers in line stand by their own priority, the highest first, and who goes to the end of the line stands
//!   behind its equals. So do those who let leases lapse, among themselves. Who has nobody of its own priority or a higher one beside it
//!   in line gets all in one go.
//! * A consumer with `prefetch_bytes` gets no message that would make what it holds larger than that, unless it holds
//!   nothing; its turn ends before such a message. If such a message is next when its turn would begin, it leaves the line and the turn
//!   is that of the next one. Until a lease of it ends or its prefetch is set it is as if it held all of its prefetch, then it goes to
//!   the end of the line. The messages of a [`PublishRun`] share its bytes evenly.
//! * A queue with `single_active_consumer` grants to one consumer at a time, the *active* one, as if nobody else were in line. Where
//!   there is none, the first in line is it, as soon as anybody is there, also while the queue is paused; who let leases lapse stands
//!   behind the others there. It stays that until its session ends, the setting is switched off, or a lease of it lapses while others
//!   are in line: then the first of these is. While it has no connection and another one is in line, its grace is over: it ends in this
//!   entry, or goes on as above if it holds too much. While anybody else than the active one holds a message nobody is granted anything,
//!   nor kept free. A `Receive` gets nothing while there is an active one or anything is in flight.
//! * From version 3 on, a queue hands its consumers up to [`crate::data::limits::HANDED_OUT_PER_ENTRY_MAX`] messages in an entry: the turn ends
//!   there, and no other begins. The next entry is due at once, and the queue hands out when that begins.
//! * From version 3 on, up to [`crate::data::limits::EXPIRED_BESIDES_MAX`] more messages expire in an entry, in queues in which fewer than
//!   [`crate::data::limits::EXPIRED_SHARE`] have. Queues over their limits give up no more than [`crate::data::limits::SHED_BEYOND_PUBLISHED_MAX`], and
//!   one for each copy that the answers of the entry have accepted so far.
//! * A grant holds neighbours from one publish (or one dead letter) with equal delivery counts.
//! * A queue with an `idle_expiry_ms` ends when it was last used so much ago. It is used by a `CreateQueue` that
//!   finds it, an `UpdateQueue` that changes that time, a `Receive`, an `AttachConsumer`, the end of a session or a lease on it, and a message that is published
//!   to it on the default exchange. If it has a session, or a message is in flight, when its time has come, it is used then. Else it is deleted. A queue
//!   that was made for one session ([`AttachConsumer::exclusive`]) ends when that does, and nothing is a use of it any more. Queues end after all else
//!   that happens by itself in an entry, as far as its count allows, by their time and id; each counts the messages that are removed (one if there is
//!   none). If there is more in it than one `PurgeQueue` removes, that much is removed, and the next entry goes on: who uses the queue meanwhile
//!   keeps the rest. From version 3 on its bindings count as its messages do, and many of them go last, in parts as by `DeleteQueue`.
//! * Last, [`crate::Event::Ready`] for each queue in which something became ready in this entry, or whose pause ended, if anything is
//!   ready and the queue is not paused; by id. With `single_active_consumer` also where a lease or the active one ended or the setting was
//!   switched off, with a `rate` also where its timer fired or it was changed, and where a message expired, and only where a `Receive` would get something.

use alloc::{string::String, vec::Vec};
use core::net::SocketAddr;

use crate::data::id::{
    BootId, DiskId, Fence, JobId, LeaseTime, MessageId, NodeId, Offset, Owner, ProducerId, QueueId,
    SessionId, WallTime,
};
use crate::data::job::{JobPlace, JobTask};
use crate::data::labels::{Labelled, Labels};
use crate::data::settings::{QueueChanges, QueueSettings, Rate};
use crate::exchanges::{Binding, ExchangeSettings, Headers};

/// One entry of the log: a batch of commands and the proposer's clocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The proposer's clocks.
    pub stamps: Stamps,
    /// Done in this order; each one whole or not at all, independent of its neighbours.
    pub commands: Vec<Command>,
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
    /// Sends parked dead letters to an exchange.
    ForwardDeadLetters(ForwardDeadLetters),
    /// Begins work on a queue's dead letters.
    StartJob(StartJob),
    /// Does a part of it.
    AdvanceJob(AdvanceJob),
    /// Pauses it, or ends it.
    ChangeJob(ChangeJob),
    /// Removes messages that wait for their time.
    CancelDelayed(CancelDelayed),
    /// Takes messages back from who holds them.
    EndLeases(EndLeases),
    /// Makes an exchange.
    CreateExchange(CreateExchange),
    /// Changes an exchange.
    UpdateExchange(UpdateExchange),
    /// Removes an exchange.
    DeleteExchange(DeleteExchange),
    /// Lets an exchange send messages to a queue or another exchange.
    CreateBinding(CreateBinding),
    /// Ends that.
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
    /// A node's process started.
    NodeBooted(NodeBooted),
    /// A node's process is gone, as the leader sees it.
    SessionsLost(SessionsLost),
    /// A node id is taken, for one disk and for ever.
    AdmitNode(AdmitNode),
    /// A node was removed; its id is never used again.
    RetireNode(RetireNode),
}

/// Fixes what a cluster can never change. Done once; again with the same values is
/// [`crate::Outcome::Done`], with others `AlreadyBootstrapped`. Until it is done, every other
/// command is rejected with `NotBootstrapped`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bootstrap {
    /// Identity of the cluster.
    pub cluster_id: u128,
    /// Seed of every hash in the state (retry jitter, digests).
    pub hash_seed: u64,
}

/// Sets the state machine's version. Never lower than it is (`VersionTooLow`), the same is `Done`; a version that
/// this program does not know stops the node before it is applied (see `State::apply`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetVersion {
    /// The new version, from 1.
    pub version: u32,
}

/// Makes a namespace. Is there already: `Done`. Bad name: `InvalidName`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateNamespace {
    /// Its name.
    pub namespace: String,
}

/// Removes a namespace. `NamespaceNotFound`; `NamespaceNotEmpty` while it has queues;
/// `InvalidField` for the default namespace. Producers of the namespace are forgotten with it.
/// From version 3 on, of more than [`crate::data::limits::DELETED_PER_COMMAND_MAX`] only so many go, by their ids: `PartlyDeleted`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteNamespace {
    /// Its name.
    pub namespace: String,
}

/// Makes a queue. Is there with the same settings: `Queue { created: false }`; with others:
/// `QueueExists` with the names of the settings that differ. Parked dead letters that wait for
/// this name move in at the end of the entry (and of the next ones, if there are many).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateQueue {
    /// Its namespace; must exist.
    pub namespace: String,
    /// Its name.
    pub queue: String,
    /// Its settings.
    pub settings: QueueSettings,
}

/// Changes settings. They hold from now on: running leases and delays keep their times, messages expire when they would have, a message
/// over a lowered `max_deliveries` is given up at its next failure. Another dead-letter target
/// sets parked messages free: they move to it if it is there; without one they stay (in version 1 they were dropped). A limit
/// that is set or lowered must have room for what is there: `LimitTooLow`. The revision grows if anything changed. Answer: `Queue`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateQueue {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// What changes.
    pub changes: QueueChanges,
    /// When given, the revision that the queue must have, else `RevisionMismatch`.
    pub revision: Option<u64>,
}

/// Removes a queue. Consumers on it end, in the order of their ids; its messages are gone, and so are the bindings to it; answer:
/// `Deleted`.
///
/// From version 3 on it removes only a part, and answers `PartlyDeleted`, while the queue has more than
/// [`crate::data::limits::DELETED_PER_COMMAND_MAX`] of one of these. So many of the first such kind go: messages in flight, by their offsets, which are lost to
/// their holders and count as purged; consumers, which give back what they hold; bindings, by the age of their exchange and their own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteQueue {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// Refuse with `QueueNotEmpty` while any message is in it, in any state.
    pub if_empty: bool,
}

/// Removes ready messages, and delayed and parked ones if asked; never what is in flight. One command
/// removes at most [`crate::data::limits::PURGE_SPANS_MAX`] spans and
/// [`crate::data::limits::PURGE_MESSAGES_MAX`] messages, the ready ones first, then those that wait for a retry, for their time, and the parked ones,
/// each kind by their offsets: apply waits for nobody long. Answer: `Purged` with the count, and what is left over for another command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PurgeQueue {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// Also remove delayed messages.
    pub include_delayed: bool,
    /// Also remove parked messages: the queue is about to be deleted. Not known to version 1.
    pub include_parked: bool,
    /// What an earlier command left over; none: all that is there now.
    pub rest: Option<PurgeRest>,
}

/// Messages that a purge left over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PurgeRest {
    /// The incarnation of the queue. If the name is another's by now, nothing is left.
    pub queue: QueueId,
    /// The first offset that was not there yet when the purge began.
    pub below: Offset,
}

/// Sends dead letters on that are parked because their target is an exchange: they know neither key nor headers, which somebody has read
/// for them. Each one that is parked and whose queue still has such a target goes to all queues that the exchange leads to, with one line of history
/// more, or stays: where it leads to none, or one of them has no room. One whose last consumer is longer ago than its last visit to such a queue is
/// not sent there again; if that leaves none, it is dropped: see [`crate::History::round`]. Up to [`crate::data::limits::MOVED_PER_COMMAND_MAX`], else
/// `InvalidField`. Answer: `Moved`. Like all that follows up to exchanges only from version 2 on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardDeadLetters {
    /// Which ones.
    pub letters: Vec<Letter>,
}

/// A message that somebody chose to be moved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Letter {
    /// Where it is.
    pub at: MessageAt,
    /// The key that it was published with; empty where that does not matter.
    pub routing_key: String,
    /// Its headers, where an exchange may look at them.
    pub headers: Headers,
}

/// A message in its place. It is another one, or gone, if the id does not fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageAt {
    /// The incarnation of its queue.
    pub queue: QueueId,
    /// Its offset there.
    pub offset: Offset,
    /// Its id.
    pub message: MessageId,
}

/// Begins work on the dead letters of a queue: those that another queue gave up last, or this one if nobody sent them back, and those that are parked in it.
/// Which of them is said step by step, by whoever can read them: `AdvanceJob`. What comes to the queue from now on is not touched. No queue:
/// `QueueNotFound`, also for the one that they are to go to, or `ExchangeNotFound`; that it is the queue itself: `InvalidField`. An undo of what is no
/// redrive: `JobNotFound`; if that still runs or is paused, it is cancelled. As many as may run: `TooMany`. Answer: `Job`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartJob {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name. For an undo it must be that of the job which is undone.
    pub queue: String,
    /// What is to be done.
    pub task: JobTask,
    /// Which letters, for those who choose them: nobody here looks into it. Up to [`crate::data::limits::JOB_FILTER_BYTES_MAX`] bytes.
    pub filter: Vec<u8>,
    /// How fast, for those who make the steps.
    pub rate: Option<Rate>,
}

/// Does a part of a job: `letters`, in their order, up to [`crate::data::limits::MOVED_PER_COMMAND_MAX`]. It must be running and stand at `from`, else
/// `JobElsewhere`: another one did this part already. A letter is left alone that is not there any more, that somebody holds, or that has nowhere to go.
/// One whose target has no room ends the step, and the job goes on there. Answer: `Moved`.
///
/// * Redriven letters go to the end of the queue that gave them up last, or to where the job says, and keep their history; what is parked and has no
///   other place to go is ready again in its old one, as if it had never been granted, with a history. They count as new for everything else. In a
///   queue that gives up the oldest messages to keep its limit it waits for room, or it would be the first to go.
/// * Deleted ones are gone.
/// * An undo takes those back that the other job moved and that were never granted since: to the end of its queue, or parked as they were.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvanceJob {
    /// Which.
    pub job: JobId,
    /// Where it stands.
    pub from: JobPlace,
    /// Where it stands after this; none if that was all.
    pub to: Option<JobPlace>,
    /// The letters in between that were chosen.
    pub letters: Vec<Letter>,
}

/// Pauses a job, lets it go on, or cancels it. `JobNotFound`; `JobEnded` if there is nothing to change any more. What it did stays.
/// Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeJob {
    /// Its namespace.
    pub namespace: String,
    /// Which.
    pub job: JobId,
    /// What becomes of it.
    pub change: JobChange,
}

/// What becomes of a job that has not ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobChange {
    /// It waits.
    Pause,
    /// It goes on.
    Resume,
    /// It ends.
    Cancel,
}

/// Removes messages that were published with a delay and still wait for their time. Without a queue all of the namespace are searched; `InvalidField` if
/// more than [`crate::data::limits::CANCEL_QUEUES_MAX`] have such messages, or for over [`crate::data::limits::CANCELLED_ANYWHERE_MAX`] messages. None or over
/// [`crate::data::limits::CANCELLED_PER_COMMAND_MAX`]: `InvalidField`. `QueueNotFound`. Answer: `Cancelled`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CancelDelayed {
    /// The namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: Option<String>,
    /// Which.
    pub messages: Vec<MessageId>,
}

/// Takes messages back from whoever holds them: they are ready again at their old places, and this delivery does not count. A consumer is treated as if
/// it had let its leases lapse. One command takes back up to [`crate::data::limits::LEASES_ENDED_MAX`] of them, in the order of the queue. Answer: `LeasesEnded`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndLeases {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// Who; none: everybody.
    pub holder: Option<Holder>,
}

/// Who holds messages.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// A consumer.
    Session(SessionId),
    /// Who made this attempt to receive.
    Attempt(Vec<u8>),
}

/// Makes an exchange. Is there with the same settings: `Declared { created: false }`; with others: `ExchangeExists` with the
/// names of those that differ. Its alternate exchange must be there: `ExchangeNotFound`. As many as there may be: `TooMany`.
/// Like all that has to do with exchanges only from version 2 on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateExchange {
    /// Its namespace; must exist.
    pub namespace: String,
    /// Its name.
    pub exchange: String,
    /// Its settings.
    pub settings: ExchangeSettings,
}

/// Gives an exchange another alternate exchange, or none. That one must be there: `ExchangeNotFound`; a message must not come back
/// to an exchange that it went through: `RoutingCycle`. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateExchange {
    /// The exchange's namespace.
    pub namespace: String,
    /// The exchange's name.
    pub exchange: String,
    /// See [`ExchangeSettings::alternate_exchange`].
    pub alternate_exchange: Option<String>,
}

/// Removes an exchange. `ExchangeNotFound`; `ExchangeInUse` while other exchanges lead to it, by a binding or because it is their
/// alternate one, and unless `with_bindings` also while it has bindings of its own. Answer: `Unbound` with how many went with it.
/// From version 3 on, of more than [`crate::data::limits::DELETED_PER_COMMAND_MAX`] only so many go, the oldest ones: `PartlyDeleted`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteExchange {
    /// The exchange's namespace.
    pub namespace: String,
    /// The exchange's name.
    pub exchange: String,
    /// Remove its bindings, too.
    pub with_bindings: bool,
}

/// Adds a binding. There already: `Declared { created: false }`. Missing: `ExchangeNotFound`, `QueueNotFound`. A message must not come
/// back to an exchange that it went through: `RoutingCycle`. What does not fit the type of the exchange: `InvalidField`. As many as
/// there may be: `TooMany`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateBinding {
    /// The namespace of both ends.
    pub namespace: String,
    /// The binding.
    pub binding: Binding,
}

/// Removes the binding that is equal to this one. `ExchangeNotFound`; `BindingNotFound`. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteBinding {
    /// The namespace of both ends.
    pub namespace: String,
    /// The binding.
    pub binding: Binding,
}

/// Does what `creation` does, with its answer, and sets labels on what it made or found; other labels of that stay. First the labels are
/// judged as by [`UpdateLabels`], with `labels` as the field. After any rejection nothing is made and no label is set. Only from version 3 on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateLabelled {
    /// What is made.
    pub creation: Creation,
    /// What is set.
    pub labels: Labels,
}

/// A command that makes something which may have labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Creation {
    /// Makes a namespace.
    Namespace(CreateNamespace),
    /// Makes a queue.
    Queue(CreateQueue),
    /// Makes an exchange.
    Exchange(CreateExchange),
    /// Makes a binding.
    Binding(CreateBinding),
}

impl Creation {
    /// What it makes, and in which namespace.
    #[must_use]
    pub fn subject(&self) -> (&str, Labelled) {
        match self {
            Self::Namespace(c) => (&c.namespace, Labelled::Namespace),
            Self::Queue(c) => (&c.namespace, Labelled::Queue(c.queue.clone())),
            Self::Exchange(c) => (&c.namespace, Labelled::Exchange(c.exchange.clone())),
            Self::Binding(c) => (&c.namespace, Labelled::Binding(c.binding.clone())),
        }
    }
}

impl From<Creation> for Command {
    fn from(creation: Creation) -> Self {
        match creation {
            Creation::Namespace(c) => Self::CreateNamespace(c),
            Creation::Queue(c) => Self::CreateQueue(c),
            Creation::Exchange(c) => Self::CreateExchange(c),
            Creation::Binding(c) => Self::CreateBinding(c),
        }
    }
}

/// Removes the labels with the keys of `remove`, then sets those of `set`; others stay. Nothing else changes: no revision, and it is no use of a
/// queue. Labels end with what has them. Answer: `Done`. Only from version 3 on. Rejections, in this order:
///
/// * `NamespaceNotFound`, `QueueNotFound`, `ExchangeNotFound`, `BindingNotFound`.
/// * `InvalidField` for `set`, where the labels would then be more than [`crate::data::limits::LABELS_MAX`], have more than
///   [`crate::data::limits::LABELS_BYTES_MAX`] of keys and texts, or have a key that is empty, longer than [`crate::data::limits::LABEL_KEY_BYTES_MAX`] or holds
///   a control character.
/// * `TooMany`, where all labels of the cluster would have more than [`crate::data::limits::ALL_LABELS_BYTES_MAX`], each with
///   [`crate::data::limits::LABEL_OVERHEAD_BYTES`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateLabels {
    /// The namespace.
    pub namespace: String,
    /// Whose labels.
    pub subject: Labelled,
    /// What is set.
    pub set: Labels,
    /// Keys that are removed, if they are there.
    pub remove: Vec<String>,
}

/// Opens a producer. Without a name: a new producer `fresh_id` at epoch 1. With a name that is
/// known in the namespace: the same id, epoch + 1, which fences the older one; with a name that is
/// not: as a new one. `TooMany` at the cap, which counts those that remember what they stored, and for names of their own. Asking again with a `fresh_id` that is
/// already a producer's answers as the first time (a retry), with the last sequence as it is now;
/// if that producer has another name or namespace: `InvalidField`. A `fresh_id` that already
/// *opened* an epoch of a named producer answers with that epoch again and raises nothing; the
/// last [`crate::data::limits::PRODUCER_OPENERS_MAX`] are known. Answer: `Producer`.
///
/// A producer that was not used for [`crate::data::limits::PRODUCER_IDLE_MS`] of wall time is forgotten. From version 2 on that is so only without a name: with
/// one it rests. It keeps only its epoch, its last sequence and *landmarks*: the digests of its first and its last
/// [`crate::data::limits::PRODUCER_LANDMARKS`] messages. It goes on when it is used again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenProducer {
    /// The producer's namespace; must exist.
    pub namespace: String,
    /// Its name, or none.
    pub name: Option<String>,
    /// Random, from the node that took the request.
    pub fresh_id: ProducerId,
    /// What must be so, else nothing is opened; only with a name, else `InvalidField`. Whoever asks again is answered as the first time all the
    /// same. Not known to version 1.
    pub expected: Option<ProducerPast>,
}

/// Whether messages were stored under a producer's name. A name that is not known has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProducerPast {
    /// None was, else `ProducerExists`.
    New,
    /// Some were, else `ProducerNotFound`.
    Known,
}

/// Forgets a producer with its name: who uses it is told `UnknownProducer`, and the name is new from then on. `NamespaceNotFound`; `ProducerNotFound`.
/// Answer: `Done`. From version 2 on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteProducer {
    /// The producer's namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// Stores messages. Per message, in this order: an idempotent producer's check (see
/// [`ProducerSequence`]), then routing. On the default exchange: key = name of a queue of the
/// namespace, else `Unroutable`. Only an empty key without `mandatory` (in version 1: any) is
/// accepted, counted as unroutable, gets an id, and is kept nowhere. On another exchange (`ExchangeNotFound`) a message goes to
/// each queue that its bindings lead to, once; what reaches none is `Unroutable` with `mandatory`, else accepted and counted so.
/// All copies have one id and one body. The messages of one publish may pass [`crate::data::limits::ROUTE_STEPS_MAX`] exchanges and queues, each
/// as often as something leads there, where those of a run count once unless a headers exchange looked at them. One that has no room left
/// is `TooManyCopies`, and so are all behind it that go to an exchange.
///
/// `atomic`: one refusal refuses all, and the answer names each refused message; duplicates count
/// as accepted; what is not wrong in itself is `BatchRefused`, and a message behind one that is
/// only unroutable is not called out of sequence for that. Otherwise each message stands alone. A
/// refused message consumes no sequence and no id. Answer: `Published`. Zero or too many messages:
/// `InvalidField`. No namespace: `NamespaceNotFound`. A publish of which anything is accepted
/// counts as use of its producer.
///
/// From version 2 on, a message that would make one of its queues hold more than its limit, with all before it that are accepted, is refused in all
/// of them: `QueueFull`. In a queue that rather gives something up that is so only for a message with a delay, where nothing is ready that could be
/// given up; and, if it makes dead letters of it, while so many are parked there as it may hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publish {
    /// Namespace of producer and queues.
    pub namespace: String,
    /// The idempotent producer, or none.
    pub producer: Option<ProducerSequence>,
    /// All or nothing.
    pub atomic: bool,
    /// The messages, neighbours with the same routing together.
    pub runs: Vec<PublishRun>,
    /// A dead letter that is gone when the messages are stored: they take its place. If it is not there any more, or somebody holds it:
    /// `DeadLetterNotFound`, before anything else. Only together with `atomic` and without a producer. Not known to version 1.
    pub takes: Option<MessageAt>,
    /// Makes the publish known again for [`crate::data::limits::REQUEST_MEMORY_MS`] of wall time after it was stored. Where wall time leaps by more than
    /// [`crate::data::limits::OUTAGE_MS`], what was known before is known for that long again (version 3). Only together with `atomic`, without a
    /// producer and without `takes`, else `InvalidField`. The same again is answered as the first time, as `duplicate`, before its messages are looked at;
    /// with another digest: `RequestReused`. What is refused is not remembered. While as many are remembered as may be: `TooMany`. Not known to
    /// version 1.
    pub request: Option<PublishRequest>,
}

/// The name of a publish, by which it is known again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PublishRequest {
    /// A hash of the namespace and the client's id, of 128 bits.
    pub id: u128,
    /// Digest of all its messages.
    pub digest: u64,
}

/// An idempotent producer's claim: message `k` of the publish has sequence `first_sequence + k`
/// and digest `digests[k]` (as many digests as messages, else `InvalidField`).
///
/// Order of checks per message: producer of that namespace unknown and sequence not 1:
/// `UnknownProducer` — unknown and sequence 1 too, since ids are handed out by `OpenProducer` and a
/// forgotten one is not new; older epoch: `ProducerFenced`; epoch never opened: `InvalidField`;
/// sequence 0: `InvalidField`; next in sequence: accept; seen before and same digest: accepted as
/// duplicate with the first id; seen before and other digest: `SequenceReused`; seen before but no
/// longer remembered: duplicate without id (0), or `SequenceReused` if it is a landmark with another digest; a gap: `OutOfSequence` with the expected sequence.
/// A new epoch goes on with the sequence where the old one stood.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerSequence {
    /// The producer.
    pub id: ProducerId,
    /// The epoch that it was opened with.
    pub epoch: u32,
    /// Sequence of the first message, from 1.
    pub first_sequence: u64,
    /// Digest of each message: its routing, headers, properties and body.
    pub digests: Vec<u64>,
    /// What version 1 took for these, if any differs, else empty; from a node that has not heard of version 2 yet, what that takes. A message is
    /// the same again if one of the two is. Not known to version 1.
    pub former_digests: Vec<u64>,
}

/// Neighbouring messages with the same routing, priority and timing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishRun {
    /// The exchange; empty is the default one.
    pub exchange: String,
    /// Routing key: on the default exchange the queue's name.
    pub routing_key: String,
    /// 0..=[`crate::data::limits::PRIORITY_MAX`], higher is granted first. Out of bounds: `InvalidField`. A message keeps it wherever it
    /// goes.
    pub priority: u8,
    /// How many messages, at least 1.
    pub count: u32,
    /// Their stored bytes together, for the counters.
    pub bytes: u64,
    /// Refuse what reaches no queue.
    pub mandatory: bool,
    /// When they are ready, and for how long. Not known to version 1.
    pub timing: Timing,
}

/// When messages are ready, and for how long, by wall time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timing {
    /// They expire so long after they are ready for the first time, 1..=[`crate::data::limits::TTL_MS_MAX`] ms, unless their queue's TTL is
    /// shorter; `None` = as the queue says.
    pub ttl_ms: Option<u64>,
    /// They are ready so long after their commit, up to [`crate::data::limits::DELAY_MS_MAX`] ms.
    pub delay_ms: u64,
    /// They are ready at this time, or at once where it is past; further ahead than such a delay counts as that. Not together with a delay.
    pub deliver_at: Option<WallTime>,
}

/// Leases up to `max_messages` ready messages at once, in order, to nobody's session; from version 2 on, no more
/// than [`crate::data::limits::RECEIVE_BYTES_MAX`], where the messages of a [`PublishRun`] share its bytes evenly. An `attempt`
/// that was answered with messages within [`crate::data::limits::ATTEMPT_MEMORY_MS`] is answered with
/// those of them whose leases are still held under the same fence (with their present deadlines)
/// and leases nothing new; an answer without messages is not remembered. `lease_ms` 0 shows
/// messages and leases nothing (delivery count as if granted, fence 0), and is not remembered: a
/// repeated attempt shows what is ready then. It shows them by their priorities and offsets, whether they are granted alone or not.
/// A paused queue gives nothing, nor does one with a single active consumer while others have its messages. Answer: `Received`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receive {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// 1..=[`crate::data::limits::RECEIVE_MESSAGES_MAX`].
    pub max_messages: u32,
    /// `None` = the queue's.
    pub lease_ms: Option<u64>,
    /// 1..=[`crate::data::limits::ATTEMPT_ID_BYTES_MAX`] bytes, made by the client.
    pub attempt: Vec<u8>,
    /// Where it comes from, for operators. It is remembered with the attempt: for as long as anything is held that this got, if not longer.
    /// Not known to version 1.
    pub client: Option<SocketAddr>,
}

/// Attaches a consumer to a queue, or, for a session that is known, moves it to `owner` with its
/// leases and takes over all that this command says of it; `QueueIsExclusive` if the queue is another session's, or that of one that has ended,
/// `InvalidField` if a known session is on another queue, `SessionNotFound` if a later connection of the same process has it already.
/// Answer: `Attached` with what it holds; [`crate::Event::SessionMoved`] if the owner is another
/// one now. From now on the queue hands it ready messages while it holds fewer than `prefetch`, in
/// turn with the queue's other consumers. Bounds are checked in the order of the fields, before the queue is looked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttachConsumer {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The session.
    pub session: SessionId,
    /// Who serves it.
    pub owner: Owner,
    /// Most unsettled deliveries, 1..=[`crate::data::limits::PREFETCH_MAX`].
    pub prefetch: u32,
    /// Most bytes of these, at least 1; `None` = any. One message may always be held. Not known to version 1, as is `priority`.
    pub prefetch_bytes: Option<u64>,
    /// 1..=[`crate::data::limits::LEASE_MS_MAX`]; `None` = the queue's.
    pub lease_ms: Option<u64>,
    /// Who has a higher one comes first while it has room: up to [`crate::data::limits::CONSUMER_PRIORITY_MAX`] above and below 0. With
    /// another one than before, a session that is known goes to the end of its equals in line.
    pub priority: i32,
    /// Where it comes from, for operators. Not known to version 1.
    pub client: Option<SocketAddr>,
    /// The queue is made for this session, with default settings: nobody else gets messages from it (`QueueIsExclusive`), and it is deleted when the
    /// session ends. If it is there already: `QueueExists`. Here a name may begin with [`crate::data::limits::EXCLUSIVE_PREFIX`], with another one behind it. It does not
    /// matter for a session that is known. Not known to version 1.
    pub exclusive: bool,
}

/// Changes a consumer's prefetch; below what it holds, it gets nothing until it settled enough; 0
/// stops deliveries (used to drain). Not attached with this owner, or in its grace:
/// `SessionNotFound`. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetPrefetch {
    /// The session.
    pub session: SessionId,
    /// Who serves it.
    pub owner: Owner,
    /// 0..=[`crate::data::limits::PREFETCH_MAX`].
    pub prefetch: u32,
    /// As in [`AttachConsumer`].
    pub prefetch_bytes: Option<u64>,
}

/// A consumer's connection ended. `release`: the session ends, what it held goes back at once and
/// without penalty. Otherwise it gets nothing more and has [`crate::data::limits::SESSION_GRACE_MS`] to
/// attach again, after which the session ends and what it holds goes back as failed; a single active consumer has no time where
/// another one is in line. Owner does not match: `SessionNotFound`, nothing changes. In its grace already: it goes on as it was,
/// unless `release` ends it. Answer: `Done`.
///
/// From version 3 on a session that holds more than [`crate::data::limits::DELETED_PER_COMMAND_MAX`] messages gives back only so many, by their
/// offsets, and stays with a prefetch of 0: `PartlyDeleted`. So it does in each entry when its grace after a goodbye is over, and keeps the
/// message that it got first to the last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DetachConsumer {
    /// The session.
    pub session: SessionId,
    /// Who served it.
    pub owner: Owner,
    /// Give back without penalty.
    pub release: bool,
    /// The client said goodbye. If the session ends by its grace, only the message that it got first counts as failed: the others were
    /// not begun, and go back without penalty. Not known to version 1.
    pub in_order: bool,
}

/// Settles leases, each range on its own. Answer: `Settled` with what was not OK. No range or too
/// many: `InvalidField`.
///
/// A consumer that let leases lapse is heard of by it, whatever becomes of the ranges, and takes its full
/// share again once all of them are settled. `session` says who that is. Without it, it is the holder of a
/// lease that is current, and for any other fence whoever let that lapse. There only the last leases are known
/// that a consumer let lapse and that had one fence after the other, so one may not be heard of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settle {
    /// The consumer on whose stream it came; one that is not there does not matter. None for a settlement
    /// by receipt, and before version 2.
    pub session: Option<SessionId>,
    /// The ranges, in this order.
    pub ranges: Vec<SettleRange>,
}

/// Neighbouring leases with the same fate: `k`-th is `first_offset + k` with `first_fence + k`.
/// Queue gone or offset never used: `NotFound`. Lease current: done, and the leases that its session got later are renewed. Lease
/// over and the message not granted again since: an ack and a reject are done, a nack and a release change
/// nothing and are OK, an extension is `LeaseLost` (in version 1 all are). Granted again, but the last time to
/// the very consumer that settles it now under an older fence: an ack and a reject are done, too, and its newer
/// lease ends. Settled for good (ack, reject, or an ordinary give-up through this very fence's nack) under this
/// fence within [`crate::data::limits::SETTLED_MEMORY_MS`]: `AlreadySettled`; any other fence of a message that
/// exists or is still remembered: `LeaseLost`; no longer remembered: `NotFound`. So is at once what
/// left without a settle: given up by expiry, purged. A parked message was settled by what parked
/// it. Memory is kept in steps of [`crate::data::limits::SETTLED_BUCKET_MS`] and lasts from the end of
/// the step, so never less than promised. Bounds of range or kind not held: `Invalid`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettleRange {
    /// The queue's incarnation.
    pub queue: QueueId,
    /// The first offset.
    pub first_offset: Offset,
    /// How many, at least 1; a range of 0 or past the largest offset or fence is `Invalid`.
    pub count: u32,
    /// The first fence.
    pub first_fence: Fence,
    /// What happens to them.
    pub kind: SettleKind,
}

/// How a lease ends or goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettleKind {
    /// Done: the message is removed.
    Ack,
    /// Failed: ready again at its old place after `delay_ms` (`None` = the queue's backoff, else
    /// at once), or given up if that was the last delivery allowed.
    Nack {
        /// 0..=[`crate::data::limits::DELAY_MS_MAX`].
        delay_ms: Option<u64>,
    },
    /// Given up now.
    Reject,
    /// Back to its old place; this delivery does not count.
    Release {
        /// It is ready after so long, 0..=[`crate::data::limits::DELAY_MS_MAX`]; in version 1 at once.
        delay_ms: u64,
    },
    /// The lease ends `lease_ms` from now instead, sooner or later than it did; but never before the end that
    /// a settlement of something older renewed it to.
    Extend {
        /// 1..=[`crate::data::limits::LEASE_MS_MAX`].
        lease_ms: u64,
    },
}

/// A node's process started: sessions of that node's other boots lose their connection (grace
/// starts, as in [`DetachConsumer`]). Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeBooted {
    /// The node.
    pub node: NodeId,
    /// Its new boot.
    pub boot: BootId,
}

/// The leader lost sight of a node's process: its sessions lose their connection (grace starts).
/// Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionsLost {
    /// The node.
    pub node: NodeId,
    /// The boot that is gone.
    pub boot: BootId,
}

/// Takes a node id for a disk, before the node has any part in the cluster: what a node has voted
/// and acknowledged is on its disk, so the same id on another disk would break both promises. Known
/// with this disk: `Done`. Known with another, or retired: `NodeIdUsed`. Id 0: `InvalidField`. As
/// many ids as may be remembered: `TooMany`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdmitNode {
    /// The id.
    pub node: NodeId,
    /// The disk.
    pub disk: DiskId,
}

/// Ends the use of a node id, known before or not: all its sessions lose their connection (grace
/// starts), and it is never admitted again. Answer: `Done`. Id 0: `InvalidField`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetireNode {
    /// The id.
    pub node: NodeId,
}
