//! The commands of the state machine. The log holds nothing else.
//!
//! An [`Entry`] is applied in this order: the clocks advance to its stamps, each command runs in order, and then the expired timers fire
//! (at most [`crate::data::limits::EXPIRIES_PER_ENTRY_MAX`] timers, oldest first). So an ack in the same entry as the end of its lease
//! wins. An entry without commands is a tick. A queue *hands out* (delivers) its ready messages after every command and every timer that
//! touched it, or after a series of publishes and acks.
//!
//! Where a command fails with `TooMany` at a limit of the cluster, [`crate::Cap`] says who may exceed that limit.
//!
//! The exact rules follow. To *grant* a message is to lease it to a consumer, and a lease *lapses* when it expires.
//!
//! * Each of these has a timer: a leased message, a delayed message, a session in its grace period, and a consumer that is kept free (see
//!   below). Timers that are due together fire in that order: messages by queue and offset, consumers that are kept free by queue.
//! * A session's timer counts against the entry's limit once for each message that it takes back, and at least once. If the limit is
//!   reached, the next entry continues. A session that was closed cleanly is counted in the same way, but returns all messages at once.
//! * The remainder of that limit is spent first on messages whose publish delay is over, by time, queue and offset. Then parked dead
//!   letters move if their target exists and accepts them, by source queue and offset. Version 1 drops them if no target is set.
//! * From version 2 on, a ready message whose time to live is over *expires* before anybody is granted anything: at the beginning of an
//!   entry, and each time before queues hand out. The oldest time comes first, then queue and offset, up to
//!   [`crate::data::limits::EXPIRED_PER_ENTRY_MAX`] in an entry; a queue that has more of them grants nothing until they are gone. A
//!   message that is not ready expires once it is ready again. Its time to live is fixed when it enters a queue: see [`Timing::ttl_ms`]. A
//!   message that somebody moves there or makes ready again gets the queue's time to live, counted from then.
//! * From version 2 on, after the hand-out, queues that are over their limit evict their longest-waiting messages: see
//!   [`crate::data::settings::Overflow`]. In id order, while a queue holds too much and more than one message is ready, it evicts its first
//!   message of the lowest priority; all queues together evict up to [`crate::data::limits::SHED_PER_ENTRY_MAX`] in an entry. Then queues
//!   hand out again, and so on until none holds too much. All messages count except parked ones.
//! * A queue that is below its limit accepts a dead letter of any size, also a redriven one. So a large letter never blocks smaller ones.
//! * A queue with a `rate` has a token bucket, and each granted message takes a token. The bucket refills at that rate in lease time. It
//!   holds the tokens of [`crate::limits::RATE_BURST_MS`], but at least one. It starts full, also after a change of the rate. If it is
//!   empty while messages are ready, a timer fires when the next token is there. Among timers that are due together these fire last, by
//!   queue.
//! * Touched queues hand out in the order of their ids. Each queue keeps a waiting *line* of the consumers that are connected and hold less
//!   than their prefetch. A consumer that becomes able to take messages joins the end of the line. The first in line gets up to
//!   [`crate::data::limits::ROUND_ROBIN_QUANTUM`] messages, and goes to the end if it can take more; a consumer that is alone in line gets
//!   all in one go.
//! * From version 4 on, turns come in rounds, which end with the hand-out. A round has one turn for each consumer in line, but no more
//!   turns than the entry can grant messages. A turn gets at most the grantable messages divided by the turns left, rounded up. Grantable
//!   messages are ready, wait for no key, and are within the rate. In a group, a turn whose first message has a key gets only that message,
//!   and is not part of a round.
//! * From version 4 on, a work queue without limits does not hand out between two commands that are each a `Publish` without `takes` or
//!   a `Settle` of only acks, while fewer than [`crate::data::limits::GATHERED_MESSAGES_MAX`] of its messages are ready and wait for no key.
//!   From version 5 on, a `SettleWithOutput` of an ack is such a command, too.
//! * From version 2 on, a consumer that let leases lapse has credit for one message, and gets it only while nobody else is connected and
//!   holds less than its prefetch. The other consumers are served as if it were not in line.
//! * From version 2 on, a message that may have crashed its consumers is *granted alone*: to the first consumer in line that holds nothing.
//!   That consumer is out of the line until it settles or extends the lease. These messages and ordinary ones take alternate turns.
//! * If every consumer holds something, the first in line is *kept free*: it keeps its place and gets nothing. This ends when it holds
//!   nothing or leaves the line, when no ready message is to be granted alone, when the queue is paused, or after
//!   [`crate::limits::KEPT_FREE_MS_MAX`]. The next turn then goes to the messages that are granted alone.
//! * After that timeout no consumer is kept free for [`crate::limits::KEPT_FREE_PAUSE_MS`]. Meanwhile a message that should be granted
//!   alone goes to the first consumer in line, in addition to what that consumer holds.
//! * From version 4 on, a nacked delivery does not count towards being granted alone. If a message's last delivery was not alone and ends
//!   without an answer, that delivery is not counted, unless the queue allows only one. The message's earlier nacks count from then on, so
//!   its next delivery is alone. Nacks also count after 255 deliveries without an answer.
//! * In a queue with `no_isolation`, no message becomes one that is granted alone, and every last delivery is counted.
//! * From version 2 on, the next message is the first ready one of the highest priority. In version 1 all have the default priority.
//! * Priority also decides between ordinary messages and those that are granted alone. At equal priority, an ordinary turn or `Receive` is
//!   followed by a message that is granted alone, if one was ready then. An ordinary turn ends early when a message that is granted alone
//!   becomes next. It does not if that message was next already when the turn began, and no consumer could take it.
//! * A consumer that is kept free still gets ordinary messages if they outrank those that are granted alone, and no other consumer in line
//!   can take them. It then stops being kept free, as after the timeout.
//! * From version 2 on, the line is ordered by consumer priority, the highest first, and a consumer that rejoins the line goes behind those
//!   of equal priority. Consumers that let leases lapse are ordered likewise among themselves. A consumer gets all in one go if no other in
//!   line has the same or a higher priority.
//! * A consumer's turn ends before a message that would exceed its `prefetch_bytes`, unless the consumer holds nothing. If not even the
//!   first message fits, the consumer leaves the line and counts as full. It rejoins at the end when one of its leases ends or its prefetch
//!   is set. The messages of a [`PublishRun`] share its bytes evenly.
//! * A queue with `single_active_consumer` grants to one consumer at a time, the *active* one, as if nobody else were in line. If none is
//!   active, the first in line becomes active at once, also while the queue is paused; consumers that let leases lapse come last. It stays
//!   active until its session ends, the setting is switched off, or one of its leases lapses while others are in line: then the first of
//!   these takes over. While it has no connection and another consumer is in line, it gets no grace period: its session ends in this entry,
//!   or over several entries as above if it holds too many messages. While any other consumer holds a message, nothing is granted and no
//!   consumer is kept free. A `Receive` gets nothing while there is an active consumer or anything is in flight. A consumer with
//!   [`crate::SessionMode::plain_turns`] can take over by its priority.
//! * From version 3 on, a queue hands its consumers up to [`crate::data::limits::HANDED_OUT_PER_ENTRY_MAX`] messages in an entry: the turn ends
//!   there, and no other begins. The next entry is due at once, and the queue hands out when that begins.
//! * From version 3 on, up to [`crate::limits::EXPIRED_BESIDES_MAX`] more messages expire in an entry, in queues that have had fewer than
//!   [`crate::limits::EXPIRED_SHARE`] expiries in it. Queues over their limits evict at most [`crate::limits::SHED_BEYOND_PUBLISHED_MAX`]
//!   messages, plus one for each copy of a message that the entry has accepted so far.
//! * A grant holds consecutive messages from one publish (or one dead letter) with equal delivery counts and equal `delivered_before`.
//! * A queue with an `idle_expiry_ms` is deleted when it has been unused for that long. These are *uses*: a `CreateQueue` that finds it, an
//!   `UpdateQueue` that changes that time, a `Receive`, an `AttachConsumer`, the end of a session or lease, and a publish to it on the
//!   default exchange. So is having a consumer or a lease when the time runs out. An exclusive queue ([`AttachConsumer::exclusive`]) is
//!   deleted when its owning session ends, regardless of use. Its idle time runs only while that session is passive.
//!   A queue that is in use when its time runs out gets at least [`crate::limits::IDLE_EXPIRY_MS_MIN`], so that it causes few ticks.
//! * A queue is *abandoned* when its owning session ends, or, with `auto_delete`, when its last consumer ends or turns passive. Its deletion
//!   is then due at once, whatever it holds, and uses do not delay it. Abandoning it again changes nothing. Unless its owning session has
//!   ended, these *keep* an abandoned queue, and count as its use: a new consumer, a successful `CreateQueue` or `Declare`, and an `UpdateQueue` that
//!   switches `auto_delete` off.
//! * From version 4 on, an abandoned queue waits while it has a dead-letter target and parked letters that hold no key: its deletion is due
//!   again after [`crate::limits::ABANDONED_CHECK_MS`]. It waits no longer once [`crate::limits::ABANDONED_WAIT_MS_MAX`] have passed.
//!   That time starts again when a letter that was parked for at least [`crate::limits::BACKLOG_AGE_MS_MIN`] is moved or dropped, by a timer or
//!   by `ForwardDeadLetters`.
//! * An idle or abandoned queue first loses parts of its leases and sessions, if `DeleteQueue` would remove them in parts; a part uses up the
//!   entry's limit. The others go with the queue itself, as by `DeleteQueue`, and count like messages. An abandoned queue has
//!   [`crate::Event::RemovedUnused`] only from version 4 on, and only for the letters that it waited for.
//! * These deletions are the last timers of an entry, ordered by time and id. Each counts against the entry's limit once per removed
//!   message, and at least once. An entry removes at most as much as one `PurgeQueue`, and the next entry continues; a use in between
//!   cancels the rest of the deletion. From version 3 on bindings count like messages. They are removed last, in parts as by `DeleteQueue`.
//! * Last comes [`crate::Event::Ready`], by queue id, for each queue from which a `Receive` would get messages and which had a cause in
//!   this entry. The causes: a message became ready or expired; a pause ended; the timer of the `rate` fired, or the rate changed;
//!   `single_active_consumer` was switched off, or is on and a lease or the active consumer ended. A stream has the event, in the same
//!   order, whenever a message got its offset in this entry.
//!
//! # Streams
//!
//! From version 3 on. The rules of their consumer groups are at [`CreateGroup`].
//!
//! * A stream takes messages as any queue does, and is never full. Each gets the stream's end as its offset, and the wall time as its
//!   `published_at`, also if it comes from another queue. It has no priority there and no [`crate::Failures`]. It keeps its dead-letter
//!   history, which groups deliver with it, but no job treats it as a dead letter, and no undo takes it back. It has its own time to live
//!   as in a work queue. The stream keeps it beyond that time.
//! * A delayed message waits outside the stream's offsets, with a number that counts the stream's delayed messages from 0. That number is
//!   its offset in [`crate::State::peek`] for `Delayed`, in the trace of `CancelDelayed`, and in the order of those that are due at once.
//!   It is counted as published and as delayed, and not against the retention. When it would be ready in a work queue, it gets its offset,
//!   without a trace.
//! * A stream *cuts* its oldest message while one of these holds: its time plus `max_age_ms` is not after the wall time; the stream keeps
//!   more than `max_messages`; the stream keeps more than `max_bytes`, and more than one message. The messages of a [`PublishRun`] share its
//!   bytes evenly. A cut is counted as `cut`, and has no event and no trace.
//! * A cut takes effect immediately and completely, however large it is: when the clocks have moved, when a message gets its offset, and
//!   when the settings change. So it comes before anybody is granted anything.
//! * An entry is scheduled for a stream with `max_age_ms` when its oldest message is to be cut, rounded up to a multiple of
//!   [`crate::data::limits::AGE_TICK_MS`] of wall time.
//! * The bodies of cut messages are *freed* at the end of the entry, by stream and offset, up to [`crate::data::limits::FREED_MESSAGES_MAX`] of
//!   [`crate::data::limits::FREED_RUNS_MAX`] runs. While more are left, the next entry is due at once. A body that a group has leased is freed
//!   when that lease ends.

mod archive;
mod cluster;
mod compaction;
mod consuming;
mod dead_letters;
mod groups;
mod lists;
mod memberships;
mod messages;
mod named_consumers;
mod pages;
mod partitions;
mod policies;
mod publishing;
mod schedules;
mod shards;
pub mod statuses;
mod together;
mod topology;
mod transactional;
mod transactions;
mod users;

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::data::audit::Act;
use crate::data::id::{LeaseTime, WallTime};
use crate::data::trace::ReasonAt;

pub use self::archive::{
    AddPoint, ArchiveStep, BeginUpload, ChangeArchive, ForgetObjects, NoteComplete, SetPack,
};
pub use self::cluster::*;
pub use self::compaction::*;
pub use self::consuming::*;
pub use self::dead_letters::*;
pub use self::groups::*;
pub use self::lists::*;
pub use self::memberships::*;
pub use self::messages::*;
pub use self::named_consumers::*;
pub use self::pages::PageIndex;
pub use self::partitions::*;
pub use self::policies::*;
pub use self::publishing::*;
pub use self::schedules::*;
pub use self::shards::*;
pub use self::statuses::*;
pub use self::together::*;
pub use self::topology::*;
pub use self::transactional::*;
pub use self::transactions::*;
pub use self::users::*;
pub use crate::data::outcome::PurgeRest;

/// One entry of the log: a batch of commands and the proposer's clocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The proposer's clocks.
    pub stamps: Stamps,
    /// The commands, applied in order. Each is atomic, and succeeds or fails independently of the others, except after a [`Together`].
    pub commands: Vec<Command>,
    /// Audit records, as (index into `commands`, who requested what). After the last command, if the state's version is then at least 3, each
    /// becomes an [`crate::AuditRow`], in order. The newest [`crate::data::limits::AUDIT_ROWS_MAX`] rows are kept. No outcome, event or digest
    /// depends on them. A record is ignored if its index has no command, or if the command's outcome shows that nothing was done:
    ///
    /// * `Rejected`, `TransactionRefused`, or `Published` with nothing accepted;
    /// * `UserChanged`, `TlsPolicySet` or `Schedule` with `changed` false;
    /// * a duplicate for `RunSchedule`, or `NotFound` for `CancelMessage`;
    /// * `created` false, for `Push`, `CreateQueue`, `CreateGroup`, `CreateExchange`, `CreateBinding` or `Declare`.
    ///
    /// From version 4 on, the detail of a `Publish` with `takes` ends in `, replaced by message ID`, and the following are ignored, too:
    ///
    /// * an `UpdateQueue`, `UpdateExchange`, `UpdateLabels`, `ChangePolicies`, `SetQuota`, `ChangeJob` or `DeleteUser` that changes nothing;
    /// * the creation of a queue with `auto_delete`, or with an idle expiry of up to an hour and no dead-letter target, and its deletion
    ///   while it is empty;
    /// * the creation and deletion of an exchange with `auto_delete`, and the deletion of an exclusive queue;
    /// * the creation and deletion of a binding that leads to any of these queues or exchanges, unless that is a list;
    /// * a `Push` that creates a list, and the deletion of an empty list.
    ///
    /// A creation may also be a `CreateLabelled` or a `Declare`. That of a queue or exchange is judged by the settings in the command.
    /// An existing queue is judged by its own settings.
    pub acts: Vec<(u32, Act)>,
}

impl Entry {
    /// Looks up a failure reason that this entry's trace refers to. The text has at most [`crate::data::limits::REASON_BYTES_MAX`] bytes.
    #[must_use]
    pub fn reason(&self, at: ReasonAt) -> &str {
        match self.commands.get(at.place as usize) {
            Some(Command::Settle(settle) | Command::Reserve(settle)) => settle.reason(at.index),
            Some(Command::Transact(transact)) => transact.settle.reason(at.index),
            Some(Command::SettleWithOutput(command)) => command.settle.reason(at.index),
            _ => "",
        }
    }
}

/// The proposer's clock readings. Applying the entry advances each of the state's clocks to its reading, but never moves it back.
/// Lease time advances by at most [`crate::data::limits::LEASE_STEP_MS_MAX`] per entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stamps {
    /// The clock for leases and retries. It does not advance while the cluster has no leader.
    pub lease_now: LeaseTime,
    /// Wall time.
    pub wall_now: WallTime,
}

/// A command to the state machine. Applying it yields a [`crate::Outcome`].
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
    /// Moves a consumer group to another position in its stream.
    SeekGroup(SeekGroup),
    /// Records that a program has declared a queue or group with these settings, and creates nothing. Requires version 4. Answer: `Done`.
    ///
    /// The first [`UpdateQueue`] that changes anything saves the previous settings as the queue's first *declaration*. This command appends
    /// another declaration, unless the list is empty or already has an equal one. At [`crate::limits::DECLARATIONS_MAX`] the second oldest is
    /// dropped. Declarations never affect an outcome. The queue is looked up as in [`UpdateQueue`].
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
    /// Applies a queue's time to live to messages that it already has.
    RetimeMessages(RetimeMessages),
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
    /// Replaces some bindings by one or none.
    ReplaceBindings(ReplaceBindings),
    /// Makes a namespace, queue, exchange or binding, with labels.
    CreateLabelled(CreateLabelled),
    /// Makes a namespace, queue, exchange or binding, unless it exists.
    Declare(Declare),
    /// Sets and removes labels.
    UpdateLabels(UpdateLabels),
    /// Sets and removes policies.
    ChangePolicies(ChangePolicies),
    /// Opens or re-opens a producer.
    OpenProducer(OpenProducer),
    /// Forgets a producer's name.
    DeleteProducer(DeleteProducer),
    /// Stores messages.
    Publish(Publish),
    /// Leases one batch of messages, without a consumer session.
    Receive(Receive),
    /// Attaches a consumer to a queue, or moves its existing session to a new connection.
    AttachConsumer(AttachConsumer),
    /// Changes a consumer's prefetch.
    SetPrefetch(SetPrefetch),
    /// Leases one message to a session, whatever its prefetch.
    Fetch(Fetch),
    /// Ends a consumer's connection.
    DetachConsumer(DetachConsumer),
    /// Ends or prolongs leases.
    Settle(Settle),
    /// Settles likewise, but no earlier message of their key recalls the leases that it extends: see [`crate::row::Reservation`]. Requires state
    /// version 5.
    Reserve(Settle),
    /// Ends leases and stores messages, all or nothing.
    Transact(Transact),
    /// Stores messages in a list or stream, which it may create.
    Push(Push),
    /// Takes messages from an end of a work queue.
    Pop(Pop),
    /// Removes the messages at both ends of a work queue.
    TrimList(TrimList),
    /// Cuts the oldest messages of a stream.
    TrimStream(TrimStream),
    /// Deletes single messages of a stream.
    DeleteFromStream(DeleteFromStream),
    /// Sets when a list or stream is deleted.
    Expire(Expire),
    /// Reads or claims messages for a consumer that has a name and no connection.
    AsConsumer(AsConsumer),
    /// Acknowledges messages of such consumers by their offsets.
    AcknowledgePending(AcknowledgePending),
    /// Lets the next commands on lists and streams be refused only together.
    Together(Together),
    /// Ends a lease, and stores a result or a traceback.
    SettleWithOutput(SettleWithOutput),
    /// Stores how far the work on a leased message has come.
    ReportProgress(ReportProgress),
    /// Removes a waiting message, or marks a leased one.
    CancelMessage(CancelMessage),
    /// Makes a schedule.
    CreateSchedule(CreateSchedule),
    /// Changes a schedule's settings.
    UpdateSchedule(UpdateSchedule),
    /// Pauses or resumes a schedule.
    PauseSchedule(PauseSchedule),
    /// Removes a schedule.
    DeleteSchedule(DeleteSchedule),
    /// Publishes or skips the next occurrence of a schedule.
    AdvanceSchedule(AdvanceSchedule),
    /// Publishes a schedule's message now.
    RunSchedule(RunSchedule),
    /// Stores a record batch in a partition of a stream.
    Produce(Produce),
    /// Removes the oldest messages of partitions.
    TrimPartitions(TrimPartitions),
    /// Tells the keys of records that a group is about to lease.
    LoadKeys(LoadKeys),
    /// Forgets those keys again.
    UnloadKeys(UnloadKeys),
    /// Adds a member to a group that shares out partitions.
    JoinGroup(JoinGroup),
    /// Stores the assignments of such a group's members.
    SyncGroup(SyncGroup),
    /// Extends a member's session.
    RenewMember(RenewMember),
    /// Removes a member.
    LeaveGroup(LeaveGroup),
    /// Forgets a group without members.
    DeleteMembership(DeleteMembership),
    /// Stores a group's positions in partitions.
    CommitPositions(CommitPositions),
    /// Removes such positions.
    DeletePositions(DeletePositions),
    /// Removes messages from the middle of a stream.
    RemoveRecords(RemoveRecords),
    /// Records how far a stream is compacted.
    NoteCompaction(NoteCompaction),
    /// Makes a producer the only one of a transactional id.
    InitTransactional(InitTransactional),
    /// Begins such a producer's transaction, or extends it to more partitions.
    AddToTransaction(AddToTransaction),
    /// Adds a group's positions to it.
    AddPositions(AddPositions),
    /// Commits or aborts it.
    EndTransaction(EndTransaction),
    /// Aborts it for an operator.
    AbortTransaction(AbortTransaction),
    /// A node's process started.
    NodeBooted(NodeBooted),
    /// A node's process is gone, as the leader sees it.
    SessionsLost(SessionsLost),
    /// Permanently binds a node id to one disk.
    AdmitNode(AdmitNode),
    /// A node was removed; its id is never used again.
    RetireNode(RetireNode),
    /// Says whether the nodes accept connections without TLS.
    SetTlsPolicy(SetTlsPolicy),
    /// Enables or disables the archive, or records what its bucket has.
    ChangeArchive(Box<ChangeArchive>),
    /// Adds or removes a shard, places a namespace, or copies the catalog.
    ChangeCatalog(Box<ChangeCatalog>),
    /// Moves a part of a stream's index out of the memory.
    PageIndex(PageIndex),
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
    /// Changes nothing, and answers `Done`. It carries the audit record ([`Act`]) of an action that has no command, such as a backup.
    Note,
}

impl Command {
    /// The publish inside the command, if it has one. All these commands locate their message bodies in the log in the same way.
    #[must_use]
    pub fn publish(&self) -> Option<&Publish> {
        match self {
            Self::Publish(publish) => Some(publish),
            Self::Transact(transact) => Some(&transact.publish),
            Self::Push(push) => Some(&push.publish),
            Self::AdvanceSchedule(AdvanceSchedule {
                step: ScheduleStep::Publish(publish),
                ..
            })
            | Self::RunSchedule(RunSchedule { publish, .. }) => Some(publish),
            _ => None,
        }
    }
}
