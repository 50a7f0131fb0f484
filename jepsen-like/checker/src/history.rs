//! The record of a run: one line of JSON for each operation. Each retry of a call is an operation of its own.

mod jobs;
mod pipeline;

use std::io::{self, BufRead};

pub use jobs::{JobState, Lookup, Occurrence, Recurrence, Tally};
pub use pipeline::{Observation, Step};
use serde::{Deserialize, Serialize};

/// Microseconds since the run began, on the one monotonic clock that all clients share.
pub type Micros = u64;
/// One second.
pub const SECOND: Micros = 1_000_000;

/// The number that a client put into a message's body. It is unique in a run.
pub type Value = u64;
/// Stands for a body that no client can have written.
pub const CORRUPT: Value = 0;

/// All operations of a run, in any order.
#[derive(Debug)]
pub struct History(Vec<Operation>);

/// One call of a client, or one step of the tester.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// Its line in the file, from 1.
    #[serde(skip)]
    pub line: usize,
    /// The client, or 0 for the tester.
    pub client: u64,
    /// The node that was called, or 0.
    pub node: u64,
    /// The shard that it concerns: that of its namespace, or for a status that of its node. `main` is 0.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shard: usize,
    /// It had no effect before this time.
    pub start: Micros,
    /// When the answer arrived, or the client stopped waiting.
    pub end: Micros,
    /// Whether it took effect.
    pub outcome: Outcome,
    /// The error's reason, unless the outcome is `ok`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub error: String,
    /// The request, and the answer if the outcome is `ok`.
    pub action: Action,
}

/// What a client knows about the effect of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It took effect between its start and its end.
    Ok,
    /// It had no effect, and never will.
    Fail,
    /// It may take effect at any time after its start, or never.
    Info,
}

/// What was asked and answered.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "each variant explains its fields")]
pub enum Action {
    /// The command that repeats the run, a description of the cluster, and the nemeses that must each occur.
    Plan {
        command: String,
        cluster: String,
        nemeses: Vec<String>,
    },
    /// A queue, stream or consumer group exists from now on. After a seek, a group is declared again under a new name.
    Declare { queue: String, rules: Box<Rules> },
    /// Stores all `items` and applies all `acks`, or does nothing. With acks it is a transaction.
    Publish {
        items: Vec<Item>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        acks: Vec<Settlement>,
    },
    /// Leases messages. For a streaming consumer, the operation starts when its session does.
    Receive {
        queue: String,
        deliveries: Vec<Delivery>,
    },
    /// Ends leases, each on its own.
    Settle(Vec<Settlement>),
    /// Reads a stream from the offset `from`, without leases. The stream retains the offsets `first..end`.
    Read {
        queue: String,
        from: u64,
        first: u64,
        end: u64,
        messages: Vec<Delivery>,
    },
    /// A member commits its group's position in a partition. It is `fenced` if the group was seen without it before.
    Commit {
        queue: String,
        offset: u64,
        fenced: bool,
    },
    /// Reads the position of a partition's group, or begins to read there.
    Position { queue: String, offset: u64 },
    /// Reads the end of a partition.
    End { queue: String, offset: u64 },
    /// A worker's transaction in a pipeline. It is `ok` if it was committed, and has failed if it was aborted.
    Transform(Vec<Step>),
    /// Reads what the transactions of a pipeline have written.
    Observe(Observation),
    /// Reads a queue's counters.
    Count {
        queue: String,
        published: u64,
        acknowledged: u64,
    },
    /// Reads the status of a message.
    Inspect(Lookup),
    /// Cancels a message. The answer is its status afterwards.
    Cancel(Lookup),
    /// A schedule exists from now on.
    Schedule(Recurrence),
    /// Reads the counters of schedules.
    Tally(Vec<Tally>),
    /// Gets messages that schedules have published.
    Arrive(Vec<Occurrence>),
    /// Starts to redrive the dead letters of a queue.
    Redrive { queue: String },
    /// Creates a namespace on the operation's shard, or finds it there.
    Place { namespace: String },
    /// Creates a binding or a permission. Its name is used only once.
    Enable { name: String },
    /// Removes it. Publishes may still get through for the `grace` period.
    Disable { name: String, grace: Micros },
    /// The queue has nothing left to deliver, or nothing before the offset `before`. Retention took `trimmed` messages from it.
    Drained {
        queue: String,
        before: Option<u64>,
        trimmed: u64,
    },
    /// A node's view: the `leader` (or 0) of its `term`, and the `digest` of all outcomes up to a log `index`.
    Status {
        term: u64,
        leader: u64,
        index: u64,
        digest: u64,
    },
    /// A nemesis hit these `nodes` from the start to the end. `target` names their role, such as `leader` or `majority`.
    Fault {
        nemesis: String,
        target: String,
        nodes: Vec<u64>,
    },
    /// All faults ended at the start. If the outcome is `ok`, each member served at the end.
    Recover,
    /// The node exited by itself. That is `expected` of a node that was removed, or whose files were damaged.
    Exit { expected: bool, last_line: String },
    /// A client's library raised an error that no fault excuses.
    Unexpected,
}

/// The promises of a queue beyond those of all queues.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Rules {
    /// For a stream: how many of its newest messages it retains.
    pub retains: Option<u64>,
    /// For a consumer group: its stream.
    pub stream: Option<String>,
    /// For a consumer group that is drained only up to an offset: the offset at which it starts.
    pub from: Option<u64>,
    /// After this many deliveries a message becomes a dead letter. A redrive gives it a new offset.
    pub max_deliveries: Option<u32>,
    /// Schedules publish to it, and no client does.
    pub scheduled: bool,
    /// It is a partition: its group commits positions instead of acks, and its drain reads all of it back.
    pub partition: bool,
    /// Its producer repeats publishes in a way that the broker cannot recognise.
    pub duplicates: bool,
    /// One receive may get several messages of a key, in their order.
    pub key_batches: bool,
    /// A result of its messages may be stored without the ack. An ack still never counts without its results.
    pub repeats_work: bool,
    /// It has the inputs or the outputs of a pipeline, whose readers take the place of its drain.
    pub pipeline: bool,
    /// Its namespace, if that comes and goes. It cannot be deleted until this queue is drained.
    pub namespace: Option<String>,
    /// The run is void unless all of this happens in the queue.
    pub expects: Vec<Evidence>,
}

/// Something that a workload exists to exercise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Evidence {
    /// Many messages were acknowledged.
    Acks,
    /// A message was delivered again after its consumer left it unsettled.
    Expiry,
    /// A message was delivered more than once.
    Redelivery,
    /// A member tried to commit after its group had gone on without it.
    Fencing,
    /// A publish was confirmed after an attempt with an unknown outcome.
    Retry,
    /// A publish had an unknown outcome. Only a run with many crashes must show it.
    Interruption,
    /// A dead letter was delivered again.
    Redrive,
    /// A message was not stored because of its job id, a missing binding or a missing permission.
    Refusal,
    /// Retention deleted messages.
    Trimming,
    /// A group got messages after a seek.
    Replay,
    /// A read was refused as overloaded, as it is while its messages are in a bucket that fails.
    Outage,
    /// The end of each confirmed message was read, and many had a result.
    Results,
    /// A message ended as cancelled.
    Cancel,
    /// Each schedule was read after several occurrences.
    Occurrences,
    /// A schedule skipped an occurrence.
    Skip,
    /// A transaction of the pipeline was committed.
    Commit,
    /// One was aborted.
    Abort,
    /// Compaction removed a record of the pipeline's table.
    Compaction,
    /// The pipeline's outputs and its table had readers, and each of them reached the end.
    Readers,
}

/// One message of a publish.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Item {
    /// The queue or stream that it is meant for.
    pub queue: String,
    /// Its body. A client publishes a value again only in a way that the broker must recognise as a retry.
    pub value: Value,
    /// Its ordering key.
    #[serde(default, skip_serializing_if = "is_default")]
    pub key: Option<u64>,
    /// Its connection or producer, if that keeps its messages in the order of their values, even without waiting for confirms.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sender: Option<u64>,
    /// Its deduplication id. It is reused only within the queue's window.
    #[serde(default, skip_serializing_if = "is_default")]
    pub job: Option<u64>,
    /// The binding or permission without which it must not be stored.
    #[serde(default, skip_serializing_if = "is_default")]
    pub needs: Option<String>,
    /// The answer: its id, or 0 if the broker named none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub id: u64,
    /// The answer: it was not stored because of its `job`, or of what it `needs`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub refused: bool,
}

/// A message that a client got.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Delivery {
    /// Its body.
    pub value: Value,
    /// Its id, or 0 if the protocol shows none.
    pub id: u64,
    /// Its place in the queue, if the protocol shows that.
    pub offset: Option<u64>,
    /// Its ordering key, if the protocol shows one.
    #[serde(skip_serializing_if = "is_default")]
    pub key: Option<u64>,
    /// The protocol says that nobody had it before.
    #[serde(skip_serializing_if = "is_default")]
    pub first: bool,
    /// Its delivery count. Of two deliveries at one offset, the one with the higher count is the later one.
    pub count: u32,
    /// A hash of its receipt, or a number that no other delivery has.
    pub lease: u64,
    /// The lease cannot expire before this time. 0 if the client cannot know such a time.
    pub until: Micros,
}

/// The end of one lease.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Settlement {
    /// The queue or group that delivered the message.
    pub queue: String,
    /// The message's body.
    pub value: Value,
    /// As in its [`Delivery`]. All settlements of one lease have the same kind. An ack that names a message whoever holds it, as in
    /// Redis, has a number of its own.
    pub lease: u64,
    /// What the consumer said.
    pub kind: SettleKind,
    /// The body of an ack's result. All acks of one lease have the same.
    #[serde(default, skip_serializing_if = "is_default")]
    pub result: Option<Value>,
    /// The answer: the receipt was no longer valid, and nothing changed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub refused: bool,
}

/// The ways to end a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SettleKind {
    /// The message is done.
    Ack,
    /// It failed, and is delivered again.
    Nack,
    /// It is delivered again without counting as failed.
    Release,
    /// It becomes a dead letter.
    Reject,
}

impl History {
    /// Reads lines of JSON.
    ///
    /// # Errors
    /// Names the line that is not an operation.
    pub fn read(lines: &mut dyn BufRead) -> io::Result<Self> {
        let mut operations = Vec::new();
        for (line, text) in (1..).zip(lines.lines()) {
            let invalid =
                |why: String| io::Error::other(format!("line {line} is not an operation: {why}"));
            let text = text.map_err(|error| invalid(error.to_string()))?;
            let text = text.trim_start_matches('\u{feff}').trim();
            if text.is_empty() {
                continue;
            }
            let operation: Operation =
                serde_json::from_str(text).map_err(|error| match error.is_eof() {
                    true => invalid("it is cut off; delete it to check the rest".to_owned()),
                    false => invalid(error.to_string().replace(" at line 1 ", " at ")),
                })?;
            if operation.end < operation.start {
                return Err(invalid("it ends before it starts".to_owned()));
            }
            operations.push(Operation { line, ..operation });
        }
        Ok(Self(operations))
    }

    /// The operations, in the order of their lines.
    #[must_use]
    pub fn operations(&self) -> &[Operation] {
        &self.0
    }
}

impl Operation {
    /// Its line in a history, without the line end.
    #[must_use]
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("an operation has only numbers and strings")
    }

    pub(crate) fn is_ok(&self) -> bool {
        self.outcome == Outcome::Ok
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
