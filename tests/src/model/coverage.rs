//! Has a run seen enough to count? A run that has not is void, and void is failed.

use std::collections::BTreeMap;
use std::fmt::Write;

use ticketrail_core::DeathReason;
use ticketrail_core::command::{Command, Entry, SettleKind};
use ticketrail_core::event::{Event, SessionEnd};
use ticketrail_core::outcome::{Outcome, Rejection, SettleStatus};

/// Everything that a run must have reached.
const WANTED: &[(&str, &[&str])] = &[
    ("command", &COMMANDS),
    ("settle", &["Ack", "Nack", "Reject", "Release", "Extend"]),
    (
        "death",
        &["Rejected", "MaxDeliveries", "Expired", "MaxLength"],
    ),
    (
        "settle status",
        &["Ok", "AlreadySettled", "LeaseLost", "NotFound", "Invalid"],
    ),
    ("outcome", &OUTCOMES),
    ("rejection", &REJECTIONS),
    ("event", &EVENTS),
    ("session end", &["Closed", "GraceOver", "QueueDeleted"]),
    ("place", &PLACES),
    (
        "check",
        &[
            "restored and went on",
            "rows accumulated",
            "bodies",
            "peeked",
        ],
    ),
];

const COMMANDS: [&str; 33] = [
    "Bootstrap",
    "SetVersion",
    "CreateNamespace",
    "DeleteNamespace",
    "CreateQueue",
    "UpdateQueue",
    "DeleteQueue",
    "PurgeQueue",
    "ForwardDeadLetters",
    "StartJob",
    "AdvanceJob",
    "ChangeJob",
    "CancelDelayed",
    "EndLeases",
    "CreateExchange",
    "UpdateExchange",
    "DeleteExchange",
    "CreateBinding",
    "DeleteBinding",
    "CreateLabelled",
    "UpdateLabels",
    "OpenProducer",
    "DeleteProducer",
    "Publish",
    "Receive",
    "AttachConsumer",
    "SetPrefetch",
    "DetachConsumer",
    "Settle",
    "NodeBooted",
    "SessionsLost",
    "AdmitNode",
    "RetireNode",
];

const OUTCOMES: [&str; 16] = [
    "Done",
    "Rejected",
    "Queue",
    "Declared",
    "Unbound",
    "Deleted",
    "Purged",
    "Job",
    "Moved",
    "Cancelled",
    "LeasesEnded",
    "Producer",
    "Published",
    "Received",
    "Attached",
    "Settled",
];

const REJECTIONS: [&str; 36] = [
    "NotBootstrapped",
    "AlreadyBootstrapped",
    "VersionTooLow",
    "InvalidField",
    "InvalidName",
    "NamespaceNotFound",
    "NamespaceNotEmpty",
    "QueueNotFound",
    "QueueExists",
    "QueueNotEmpty",
    "QueueFull",
    "LimitTooLow",
    "DeadLetterNotFound",
    "JobNotFound",
    "JobEnded",
    "JobElsewhere",
    "RevisionMismatch",
    "ExchangeNotFound",
    "ExchangeExists",
    "ExchangeInUse",
    "BindingNotFound",
    "RoutingCycle",
    "TooManyCopies",
    "Unroutable",
    "ProducerFenced",
    "UnknownProducer",
    "ProducerExists",
    "ProducerNotFound",
    "RequestReused",
    "QueueIsExclusive",
    "SequenceReused",
    "OutOfSequence",
    "BatchRefused",
    "TooMany",
    "SessionNotFound",
    "NodeIdUsed",
];

const EVENTS: [&str; 8] = [
    "Delivered",
    "LeasesLost",
    "SessionEnded",
    "SessionMoved",
    "Ready",
    "GivenUp",
    "RemovedUnused",
    "QueueDeleted",
];

/// Rare ways through the model.
const PLACES: [&str; 78] = [
    "labels gone with what had them",
    "a delivery that its rate allows again",
    "a job that waits for room",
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
    "dead letters that an exchange has no room for",
    "delay ended",
    "done before it got it once more",
    "done with what it got again meanwhile",
    "duplicate publish",
    "duplicate whose id is forgotten",
    "extended what was granted alone",
    "given back for later",
    "given up and dead-lettered",
    "given up and dropped",
    "given up and parked",
    "given up to make room",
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
    "no room for the bytes of the next message",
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
    "purges that leave a rest",
    "queue made for one consumer",
    "queue that ended with its consumer",
    "receive attempt asked again",
    "received what fits an answer",
    "redelivery",
    "redriven",
    "request to publish forgotten",
    "request to publish outlasts an outage",
    "request to publish that came again",
    "sent on to an alternate exchange",
    "session came back within its grace",
    "taken back",
    "time has come",
    "unused queue deleted",
    "unused queue in which something is still to come",
    "unused queue that goes in steps",
    "unused queue that somebody has messages of",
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
            if let (Command::Settle(settle), Outcome::Settled { exceptions }) = (command, outcome) {
                for (place, range) in (0..).zip(&settle.ranges) {
                    let went_wrong = exceptions.iter().filter(|e| e.range == place);
                    let wrong: u32 = went_wrong.map(|e| e.count).sum();
                    if wrong < range.count {
                        self.add("settle", settle_name(range.kind), 1);
                        self.add("settle status", "Ok", 1);
                    }
                }
                for exception in exceptions {
                    self.add("settle status", status_name(exception.status), 1);
                }
            }
        }
        for event in events {
            self.add("event", event_name(event), 1);
            if let Event::SessionEnded { why, .. } = event {
                self.add("session end", end_name(*why), 1);
            }
            if let Event::GivenUp { reason, .. } = event {
                self.add("death", reason_name(*reason), 1);
            }
        }
    }

    fn see_outcome(&mut self, outcome: &Outcome) {
        self.add("outcome", outcome_name(outcome), 1);
        match outcome {
            Outcome::Rejected(rejection) => {
                self.add("rejection", rejection_name(rejection), 1);
            }
            Outcome::Published { refused, .. } => {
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
        let missing = wanted.filter(|key| !self.counts.contains_key(key));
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

fn command_name(command: &Command) -> &'static str {
    match command {
        Command::Bootstrap(_) => "Bootstrap",
        Command::SetVersion(_) => "SetVersion",
        Command::CreateNamespace(_) => "CreateNamespace",
        Command::DeleteNamespace(_) => "DeleteNamespace",
        Command::CreateQueue(_) => "CreateQueue",
        Command::UpdateQueue(_) => "UpdateQueue",
        Command::DeleteQueue(_) => "DeleteQueue",
        Command::PurgeQueue(_) => "PurgeQueue",
        Command::ForwardDeadLetters(_) => "ForwardDeadLetters",
        Command::StartJob(_) => "StartJob",
        Command::AdvanceJob(_) => "AdvanceJob",
        Command::ChangeJob(_) => "ChangeJob",
        Command::CancelDelayed(_) => "CancelDelayed",
        Command::EndLeases(_) => "EndLeases",
        Command::CreateExchange(_) => "CreateExchange",
        Command::UpdateExchange(_) => "UpdateExchange",
        Command::DeleteExchange(_) => "DeleteExchange",
        Command::CreateBinding(_) => "CreateBinding",
        Command::DeleteBinding(_) => "DeleteBinding",
        Command::CreateLabelled(_) => "CreateLabelled",
        Command::UpdateLabels(_) => "UpdateLabels",
        Command::OpenProducer(_) => "OpenProducer",
        Command::DeleteProducer(_) => "DeleteProducer",
        Command::Publish(_) => "Publish",
        Command::Receive(_) => "Receive",
        Command::AttachConsumer(_) => "AttachConsumer",
        Command::SetPrefetch(_) => "SetPrefetch",
        Command::DetachConsumer(_) => "DetachConsumer",
        Command::Settle(_) => "Settle",
        Command::NodeBooted(_) => "NodeBooted",
        Command::SessionsLost(_) => "SessionsLost",
        Command::AdmitNode(_) => "AdmitNode",
        Command::RetireNode(_) => "RetireNode",
    }
}

fn settle_name(kind: SettleKind) -> &'static str {
    match kind {
        SettleKind::Ack => "Ack",
        SettleKind::Nack { .. } => "Nack",
        SettleKind::Reject => "Reject",
        SettleKind::Release { .. } => "Release",
        SettleKind::Extend { .. } => "Extend",
    }
}

fn status_name(status: SettleStatus) -> &'static str {
    match status {
        SettleStatus::AlreadySettled => "AlreadySettled",
        SettleStatus::LeaseLost => "LeaseLost",
        SettleStatus::NotFound => "NotFound",
        SettleStatus::Invalid => "Invalid",
    }
}

fn outcome_name(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Done => "Done",
        Outcome::Rejected(_) => "Rejected",
        Outcome::Queue { .. } => "Queue",
        Outcome::Declared { .. } => "Declared",
        Outcome::Unbound { .. } => "Unbound",
        Outcome::PartlyDeleted { .. } => "PartlyDeleted",
        Outcome::Deleted { .. } => "Deleted",
        Outcome::Purged { .. } => "Purged",
        Outcome::Job { .. } => "Job",
        Outcome::Moved { .. } => "Moved",
        Outcome::Cancelled { .. } => "Cancelled",
        Outcome::LeasesEnded { .. } => "LeasesEnded",
        Outcome::Producer { .. } => "Producer",
        Outcome::Published { .. } => "Published",
        Outcome::Received { .. } => "Received",
        Outcome::Attached { .. } => "Attached",
        Outcome::Settled { .. } => "Settled",
    }
}

fn rejection_name(rejection: &Rejection) -> &'static str {
    match rejection {
        Rejection::NotBootstrapped => "NotBootstrapped",
        Rejection::AlreadyBootstrapped => "AlreadyBootstrapped",
        Rejection::VersionTooLow { .. } => "VersionTooLow",
        Rejection::InvalidField { .. } => "InvalidField",
        Rejection::InvalidName { .. } => "InvalidName",
        Rejection::NamespaceNotFound { .. } => "NamespaceNotFound",
        Rejection::NamespaceNotEmpty { .. } => "NamespaceNotEmpty",
        Rejection::QueueNotFound { .. } => "QueueNotFound",
        Rejection::QueueExists { .. } => "QueueExists",
        Rejection::QueueNotEmpty { .. } => "QueueNotEmpty",
        Rejection::QueueFull { .. } => "QueueFull",
        Rejection::LimitTooLow { .. } => "LimitTooLow",
        Rejection::DeadLetterNotFound => "DeadLetterNotFound",
        Rejection::JobNotFound { .. } => "JobNotFound",
        Rejection::JobEnded { .. } => "JobEnded",
        Rejection::JobElsewhere => "JobElsewhere",
        Rejection::RevisionMismatch { .. } => "RevisionMismatch",
        Rejection::ExchangeNotFound { .. } => "ExchangeNotFound",
        Rejection::ExchangeExists { .. } => "ExchangeExists",
        Rejection::ExchangeInUse { .. } => "ExchangeInUse",
        Rejection::BindingNotFound => "BindingNotFound",
        Rejection::RoutingCycle { .. } => "RoutingCycle",
        Rejection::TooManyCopies { .. } => "TooManyCopies",
        Rejection::Unroutable { .. } => "Unroutable",
        Rejection::ProducerFenced { .. } => "ProducerFenced",
        Rejection::UnknownProducer => "UnknownProducer",
        Rejection::ProducerExists { .. } => "ProducerExists",
        Rejection::ProducerNotFound { .. } => "ProducerNotFound",
        Rejection::RequestReused => "RequestReused",
        Rejection::QueueIsExclusive { .. } => "QueueIsExclusive",
        Rejection::SequenceReused { .. } => "SequenceReused",
        Rejection::OutOfSequence { .. } => "OutOfSequence",
        Rejection::BatchRefused => "BatchRefused",
        Rejection::TooMany { .. } => "TooMany",
        Rejection::SessionNotFound => "SessionNotFound",
        Rejection::NodeIdUsed { .. } => "NodeIdUsed",
    }
}

fn event_name(event: &Event) -> &'static str {
    match event {
        Event::Delivered { .. } => "Delivered",
        Event::LeasesLost { .. } => "LeasesLost",
        Event::SessionEnded { .. } => "SessionEnded",
        Event::SessionMoved { .. } => "SessionMoved",
        Event::Ready { .. } => "Ready",
        Event::GivenUp { .. } => "GivenUp",
        Event::RemovedUnused { .. } => "RemovedUnused",
        Event::QueueDeleted { .. } => "QueueDeleted",
    }
}

fn reason_name(reason: DeathReason) -> &'static str {
    match reason {
        DeathReason::Rejected => "Rejected",
        DeathReason::MaxDeliveries => "MaxDeliveries",
        DeathReason::Expired => "Expired",
        DeathReason::MaxLength => "MaxLength",
    }
}

fn end_name(why: SessionEnd) -> &'static str {
    match why {
        SessionEnd::Closed => "Closed",
        SessionEnd::GraceOver => "GraceOver",
        SessionEnd::QueueDeleted => "QueueDeleted",
    }
}
