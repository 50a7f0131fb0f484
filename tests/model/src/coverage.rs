//! Has a run seen enough to count? A run that has not is void, and void is failed.

use std::collections::BTreeMap;
use std::fmt::Write;

use ticketrail_core::command::{Command, Entry, SettleKind};
use ticketrail_core::event::{Event, SessionEnd};
use ticketrail_core::outcome::{Outcome, Rejection, Removal, SettleStatus};
use ticketrail_core::{
    DeathReason, MemberRefusal, OccurrenceOutcome, SkipReason, Stage, TransactionalRefusal,
};

/// Everything that a run must have reached.
const WANTED: &[(&str, &[&str])] = &[
    ("command", COMMANDS),
    ("settle", SETTLE_KINDS),
    ("death", DEATH_REASONS),
    ("settle status", &["Ok"]),
    ("settle status", SETTLE_STATUSES),
    ("outcome", OUTCOMES),
    ("removal", REMOVALS),
    ("rejection", REJECTIONS),
    ("member refusal", MEMBER_REFUSALS),
    ("transactional refusal", TRANSACTIONAL_REFUSALS),
    ("event", EVENTS),
    ("session end", SESSION_ENDS),
    ("status", STAGES),
    ("skip", SKIP_REASONS),
    ("place", &PLACES),
    ("place", STREAM_PLACES),
    ("place", KEY_PLACES),
    ("place", USER_PLACES),
    ("place", RABBITMQ_PLACES),
    ("place", REDIS_PLACES),
    ("place", STATUS_PLACES),
    ("place", SQS_PLACES),
    ("place", KAFKA_PLACES),
    ("place", GAP_PLACES),
    (
        "check",
        &[
            "restored and went on",
            "rows accumulated",
            "bodies",
            "peeked",
            "order of a key",
            "done stays done",
        ],
    ),
];

/// What takes millions of messages, more than an entry's budget, or the core's own index. The core's own tests reach it.
const OUT_OF_REACH: [(&str, &str); 3] = [
    ("command", "PageIndex"),
    ("rejection", "TooManyKeys"),
    ("transactional refusal", "StillAborting"),
];

/// Defines the names of all variants of an enum, and a function that gives the name of one. The compiler refuses a list that lacks a variant.
macro_rules! names {
    ($all:ident, $name_of:ident, $kind:ident: $($variant:ident),*) => {
        #[doc = concat!("The variants of `", stringify!($kind), "`.")]
        pub const $all: &[&str] = &[$(stringify!($variant)),*];

        fn $name_of(value: &$kind) -> &'static str {
            match value { $($kind::$variant { .. } => stringify!($variant),)* }
        }
    };
}

names! {
    COMMANDS, command_name, Command:
    Bootstrap, SetVersion, CreateNamespace, DeleteNamespace, CreateQueue, UpdateQueue, DeleteQueue, PurgeQueue,
    ForwardDeadLetters, StartJob, AdvanceJob, ChangeJob, CancelDelayed, EndLeases, CreateExchange, UpdateExchange,
    DeleteExchange, CreateBinding, DeleteBinding, CreateLabelled, UpdateLabels, OpenProducer, DeleteProducer, Publish,
    Receive, AttachConsumer, SetPrefetch, DetachConsumer, Settle, NodeBooted, SessionsLost, AdmitNode, RetireNode,
    RemoveMessages, RetimeMessages, Reserve, CreateGroup, SeekGroup, Transact, SetTlsPolicy, CreateUser, UpdateUser, AddSecret, EndSecret,
    DeleteUser, SetQuota, Note, NoteDeclaration, Declare, Fetch, Push, Pop, TrimList, TrimStream, DeleteFromStream,
    Expire, AsConsumer, AcknowledgePending, Together, SettleWithOutput, ReportProgress, CancelMessage, CreateSchedule,
    UpdateSchedule, PauseSchedule, DeleteSchedule, AdvanceSchedule, RunSchedule, Produce, TrimPartitions, LoadKeys,
    UnloadKeys, JoinGroup, SyncGroup, RenewMember, LeaveGroup, DeleteMembership, CommitPositions, DeletePositions, ChangePolicies,
    RemoveRecords, NoteCompaction, InitTransactional, AddToTransaction, AddPositions, EndTransaction, AbortTransaction,
    ReplaceBindings, ChangeArchive, PageIndex, ChangeCatalog
}

names! {
    SETTLE_KINDS, settle_name, SettleKind:
    Ack, Nack, Reject, Release, Extend
}

names! {
    SETTLE_STATUSES, status_name, SettleStatus:
    AlreadySettled, LeaseLost, NotFound, Invalid
}

names! {
    OUTCOMES, outcome_name, Outcome:
    Done, Rejected, Queue, Declared, Unbound, PartlyDeleted, Deleted, Purged, Job, Moved, Cancelled, LeasesEnded,
    Producer, Published, Received, Attached, Settled, Removed, PositionMoved, Transacted, TransactionRefused, TlsPolicySet,
    UserChanged, Fetched, Pushed, Popped, ExpirySet, Held, ProgressReported, Schedule, Advanced, Produced, Joined,
    ProducerInitialized
}

names! {
    REJECTIONS, rejection_name, Rejection:
    NotBootstrapped, AlreadyBootstrapped, VersionTooLow, InvalidField, InvalidName, NamespaceNotFound,
    NamespaceNotEmpty, QueueNotFound, QueueExists, QueueNotEmpty, QueueFull, LimitTooLow, DeadLetterNotFound,
    JobNotFound, JobEnded, JobElsewhere, RevisionMismatch, ExchangeNotFound, ExchangeExists, ExchangeInUse,
    BindingNotFound, RoutingCycle, TooManyCopies, Unroutable, ProducerFenced, UnknownProducer, ProducerExists,
    ProducerNotFound, RequestReused, QueueIsExclusive, SequenceReused, OutOfSequence, BatchRefused, TooMany,
    SessionNotFound, NodeIdUsed, MessageNotFound, GroupNotFound, GroupRequired, NotAStream, PositionOutOfRange,
    TooManyKeys, TooManyDeduplicationIds, UserNotFound, UserExists, SecretNotFound, LastAdmin, ProducerOfOtherUser,
    QuotaExceeded, QuotaFull, QueueInUse, ScheduleNotFound, ScheduleExists, ScheduleElsewhere, PartitionNotFound,
    WrongGroupType, Member, Transactional, KeyRequired
}

names! {
    TRANSACTIONAL_REFUSALS, transactional_name, TransactionalRefusal:
    UnknownProducer, Fenced, OldRequest, StillAborting, NotOpen, NotAdded
}

names! {
    MEMBER_REFUSALS, refusal_name, MemberRefusal:
    Unknown, Fenced, OtherGeneration, Rebalancing, OtherProtocol, OldConnection
}

names! {
    REMOVALS, removal_name, Removal:
    Done, NotFound, InFlight, TargetFull
}
names! {
    EVENTS, event_name, Event:
    Delivered, LeasesLost, SessionEnded, SessionMoved, Ready, GivenUp, RemovedUnused, QueueDeleted, PositionMoved,
    CancelRequested
}

names! {
    STAGES, stage_name, Stage:
    Delayed, Ready, InFlight, Retrying, Done, Dead, Cancelled, Gone
}

names! {
    SKIP_REASONS, skip_name, SkipReason:
    Missed, Paused, Overlap, TargetMissing, Unroutable, QueueFull, QuotaFull, Refused, PreviousFailing
}

names! {
    DEATH_REASONS, reason_name, DeathReason:
    Rejected, MaxDeliveries, Expired, MaxLength
}

names! {
    SESSION_ENDS, end_name, SessionEnd:
    Closed, GraceOver, QueueDeleted
}

/// Rare ways through the model.
const PLACES: [&str; 88] = [
    "labels gone with what had them",
    "a delivery that its rate allows again",
    "a job that waits for a full queue",
    "a job was forgotten",
    "a letter with nowhere to go",
    "a producer goes on after its rest",
    "a producer rests",
    "a session held more than one entry may expire",
    "active consumer let a lease lapse",
    "active consumer lost its connection",
    "atomic publish refused whole",
    "bindings gone with their queue",
    "cancelled what waited for its time",
    "dead letter into its own queue",
    "dead letter through an exchange",
    "dead letters that an exchange has no capacity for",
    "delay ended",
    "deleted by an operator",
    "done before it got it once more",
    "done with what it got again meanwhile",
    "duplicate publish",
    "duplicate whose id is forgotten",
    "extended what was granted alone",
    "failed again",
    "failed with a reason",
    "given back for later",
    "given up and dead-lettered",
    "given up and dropped",
    "given up and parked",
    "given up by a full queue",
    "granted alone",
    "granted alone beside what its consumer holds",
    "heard of again after its leases ended",
    "heard of on its stream",
    "idle producer forgotten",
    "kept free for a message that is granted alone",
    "kept free in vain",
    "kept free, and got what is more urgent",
    "late ack that counts",
    "late attach of an older connection",
    "late reject that counts",
    "lease ended by an operator",
    "lease expired",
    "leases renewed",
    "longer renewal ended",
    "more expired than one entry may let go",
    "more had waited for its time than one entry may let go",
    "more leases than an operator ends at once",
    "more was due than one entry may fire",
    "more was over the limits than one entry may give up",
    "more was parked than one entry may move",
    "moved by an operator",
    "no credit for the bytes of the next message",
    "not begun before a goodbye",
    "not sent round through an exchange",
    "one copy for a queue that many bindings lead to",
    "parked and dropped later",
    "parked and moved later",
    "parked and ready again",
    "producer opening asked again",
    "producer re-opened",
    "producers forgotten with their namespace",
    "published in place of a dead letter",
    "published to many queues",
    "purges of messages in flight",
    "purges that leave a rest",
    "queue made for one consumer",
    "queue that ended with its consumer",
    "receive attempt asked again",
    "received what fits an answer",
    "redelivery",
    "redriven",
    "replaced by an operator",
    "request to publish forgotten",
    "request to publish outlasts an outage",
    "request to publish that came again",
    "sent on to an alternate exchange",
    "session came back within its grace",
    "taken back",
    "the TLS policy that it had",
    "a pack that was replaced",
    "an archive that is off again",
    "a namespace that its shard has deleted",
    "time has come",
    "unused queue deleted",
    "unused queue in which something is still to come",
    "unused queue that is deleted in parts",
    "unused queue that somebody has messages of",
];

/// The same for streams and groups.
const STREAM_PLACES: &[&str] = &[
    "cut by a purge",
    "cut by age",
    "cut by age out of turn",
    "cut by bytes",
    "cut by count",
    "cut before a group read it",
    "cut before its retry",
    "cut while it is leased",
    "cut while it is parked",
    "cut, and acknowledged",
    "cut, and not acknowledged",
    "dead letter into a stream",
    "delayed message gets its offset",
    "group gone with its stream",
    "lease ended by a seek",
    "more streams came of age than one entry may cut",
    "parked before a seek, and behind it",
    "passed over by a group",
    "replayed by a seek",
    "sent back to its group",
    "skipped by a seek",
    "kept by a seek",
    "unused group deleted",
];

/// The same for keys, deduplication and transactions.
const KEY_PLACES: &[&str] = &[
    "corrected for one group",
    "deduplicated",
    "deduplicated in some of its queues",
    "follower granted again",
    "follower granted to a consumer",
    "follower received",
    "held and ready again",
    "key freed by a seek",
    "key held by a follower",
    "key held by its head",
    "late settlement in a transaction",
    "lease recalled",
    "put aside by a group",
    "recalled by its own transaction",
    "replaced in its place in the line",
    "transaction forgotten",
    "transaction that came again",
    "transaction uses the capacity that it frees",
    "transaction with wrong items in both lists",
    "waits for its key",
    "window over",
];

/// The same for users and the audit log.
const USER_PLACES: &[&str] = &[
    "act in the audit log",
    "act that did nothing",
    "creation of a user that came again",
    "ended secret dropped",
    "producer taken over by another user",
    "secret that came again",
    "session of another user",
];

/// The same for what clients of RabbitMQ need.
const RABBITMQ_PLACES: &[&str] = &[
    "abandoned queue kept",
    "abandoned queue loses its leases in parts",
    "abandoned queue waited in vain",
    "abandoned queue waits anew",
    "abandoned queue waits for its letters",
    "admitted to an exclusive queue",
    "binding gone with an unbound exchange",
    "bound session lost its connection",
    "bound session not resumed",
    "consumer turned passive",
    "dead letter routed by the key that it came by",
    "dead letter through the default exchange",
    "declared what exists",
    "delivered before, but not counted",
    "exchange deleted with its sources",
    "exchange gone with its last binding",
    "fetched",
    "fetched what is granted alone",
    "granted alone in a plain turn",
    "last ready message evicted",
    "stored in the queues that have room",
    "dead letter skips a full queue",
    "oldest letter without a route dropped",
    "waits in a delay queue",
    "routed after its delay",
    "lease of a bound session renewed",
    "leases gone with an abandoned queue",
    "lenient binding",
    "more exchanges to delete than one entry may",
    "no second consumer beside a sole one",
    "priority clamped",
    "queue gone with its last consumer",
    "unused exclusive queue deleted",
];

/// The same for what clients of Redis need.
const REDIS_PLACES: &[&str] = &[
    "claim meets a cut message",
    "claim meets a deleted message",
    "claim that leaves a rest",
    "claimed",
    "cut because it is deleted",
    "cut by a trim",
    "deleted by its expiry",
    "empty list deleted",
    "empty list loses its expiry",
    "empty list makes way for a stream",
    "empty list spared",
    "list trimmed",
    "named consumer leaves in parts",
    "pending message acknowledged",
    "pending message gone with its consumer",
    "pending message read again",
    "popped",
    "popped into another queue",
    "popped into its own queue",
    "popped with a key",
    "push that deletes its queue again",
    "put back at the exit of a list",
    "members use the room that they free",
    "read by name",
    "read by name in several turns",
];

/// The same for what clients of SQS need.
const SQS_PLACES: &[&str] = &[
    "deferred",
    "deferred message received",
    "fetched by the owner of its key",
    "key cannot be owned now",
    "transaction of a session",
    "delayed behind a key after the queue's delay was removed",
    "delayed by its queue",
    "last delivery counted without isolation",
    "a nack waits for a reserved lease",
    "an expiry waits for a reserved lease",
    "expires later by its queue's new time to live",
    "expires sooner by its queue's new time to live",
];

/// The same for what clients of Kafka need.
const KAFKA_PLACES: &[&str] = &[
    "cut ahead of a position",
    "cut by a trim of partitions",
    "duplicate batch",
    "empty group forgotten",
    "first members gathered",
    "generation begins without the late members",
    "group gone with its last position",
    "group waits for keys",
    "joined again without a rebalance",
    "joined the next generation",
    "key loaded",
    "key loaded by a letter",
    "key unloaded",
    "keys that a group still needs",
    "leader did not assign in time",
    "member expired",
    "more members expired than one entry may visit",
    "no member joined in time",
    "oldest batch of a producer forgotten",
    "positions moved by a seek",
    "producer of a partition forgotten",
    "rebalance waits anew for static members",
    "static member replaced without a rebalance",
];

/// The same for compaction and transactional producers.
const GAP_PLACES: &[&str] = &[
    "deleted message removed",
    "gap cut",
    "group gone with an abort",
    "more transactions were due than one entry may abort",
    "new epoch asked for again",
    "pending position of a group that is gone",
    "pending position overtaken",
    "pending position set",
    "records aborted",
    "records committed",
    "removed before a group read it",
    "removed by compaction",
    "removed from a large partition",
    "transaction aborted by a new producer",
    "transaction aborted by an operator",
    "transaction ended again",
    "transaction outlives its stream",
    "transaction timed out",
    "transactional id forgotten",
    "transactional request repeated",
];

/// The same for statuses and schedules.
const STATUS_PLACES: &[&str] = &[
    "cancelled message in a transaction",
    "cancelled message removed",
    "cancelled message with a key removed",
    "cancelled while it waited",
    "more records were due than one entry may forget",
    "oldest record of a schedule dropped",
    "output over the quota",
    "progress stored",
    "record forgotten",
    "records deleted in parts",
    "result stored",
    "schedule begins anew",
    "schedule run by hand",
    "second publisher recorded",
    "second publisher with other content",
    "status continued by a correction",
    "traceback moved with its message",
    "traceback replaced",
];

/// Counts of what a run reached.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    counts: BTreeMap<(&'static str, &'static str), u64>,
}

impl Coverage {
    /// Counts something `times` times.
    pub fn add(&mut self, kind: &'static str, name: &'static str, times: u64) {
        *self.counts.entry((kind, name)).or_default() += times;
    }

    /// Counts what is in an entry, its answers and its events.
    pub fn see(&mut self, entry: &Entry, outcomes: &[Outcome], events: &[Event]) {
        for (command, outcome) in entry.commands.iter().zip(outcomes) {
            self.add("command", command_name(command), 1);
            self.see_outcome(outcome);
            if let (Command::Settle(settle), Outcome::Settled { exceptions, .. }) =
                (command, outcome)
            {
                for (place, range) in (0..).zip(&settle.ranges) {
                    let went_wrong = exceptions.iter().filter(|e| e.range == place);
                    let wrong: u32 = went_wrong.map(|e| e.count).sum();
                    if wrong < range.count {
                        self.add("settle", settle_name(&range.kind), 1);
                        self.add("settle status", "Ok", 1);
                    }
                }
                for exception in exceptions {
                    self.add("settle status", status_name(&exception.status), 1);
                }
            }
        }
        for event in events {
            self.add("event", event_name(event), 1);
            if let Event::SessionEnded { why, .. } = event {
                self.add("session end", end_name(why), 1);
            }
            if let Event::GivenUp { reason, .. } = event {
                self.add("death", reason_name(reason), 1);
            }
        }
    }

    /// Counts a status on which core and model agree.
    pub fn see_stage(&mut self, stage: &Stage) {
        self.add("status", stage_name(stage), 1);
    }

    fn see_outcome(&mut self, outcome: &Outcome) {
        self.add("outcome", outcome_name(outcome), 1);
        match outcome {
            Outcome::Rejected(rejection) => {
                self.add("rejection", rejection_name(rejection), 1);
                if let Rejection::Member(refusal) = rejection {
                    self.add("member refusal", refusal_name(refusal), 1);
                }
                if let Rejection::Transactional(refusal) = rejection {
                    self.add("transactional refusal", transactional_name(refusal), 1);
                }
            }
            Outcome::Advanced {
                outcome: OccurrenceOutcome::Skipped(reason),
                ..
            } => self.add("skip", skip_name(reason), 1),
            Outcome::Removed { outcomes } => {
                for removal in outcomes {
                    self.add("removal", removal_name(removal), 1);
                }
            }
            Outcome::Published { refused, .. }
            | Outcome::TransactionRefused { items: refused, .. } => {
                for item in refused {
                    self.add("rejection", rejection_name(&item.rejection), 1);
                }
            }
            _ => {}
        }
    }

    /// Adds what another run reached.
    pub fn join(&mut self, other: Self) {
        for ((kind, name), times) in other.counts {
            self.add(kind, name, times);
        }
    }

    /// What was wanted and never reached.
    pub fn missing(&self) -> Vec<String> {
        let wanted = WANTED.iter();
        let wanted = wanted.flat_map(|(kind, names)| names.iter().map(move |name| (*kind, *name)));
        let missing =
            wanted.filter(|key| !self.counts.contains_key(key) && !OUT_OF_REACH.contains(key));
        missing
            .map(|(kind, name)| format!("{kind}: {name}"))
            .collect()
    }

    /// All counts, a line each.
    pub fn table(&self) -> String {
        let mut table = String::new();
        for ((kind, name), count) in &self.counts {
            writeln!(table, "{kind:14} {name:44} {count:>12}").expect("a string grows");
        }
        table
    }
}
