//! Admission control: decides which requests are accepted, and which must be retried later.
//!
//! There are two lanes. *Publishes* consume resources, so they are refused when too many bytes are in flight, when applying lags,
//! and while this node or another replica is low on memory or disk. *Everything else* (settles, extends, credit, receives, topology)
//! helps to free resources, so it has its own budget and is never refused because of a watermark. A call's [`CallKind`] determines
//! which budgets it uses.
//!
//! Start at [`Admission`]. A request is charged to its budget as soon as its length arrives, before its bytes are buffered.
//! Dropping the [`Share`] releases the bytes, so no code path can leak them. What a client can keep for as long as it likes has a
//! [`Cap`] instead of a budget.

mod bound;
mod budget;
mod call;
mod cap;
mod client_memory;
mod pressure;
mod publish_budget;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use ticketrail_core::NodeId;
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use crate::input::limits::{ANSWER_BYTES_MAX, BODY_BYTES_DEFAULT, SMALL_ANSWER_BYTES_MAX};
use crate::runtime::lock;

pub use bound::{Bound, RefusalCounts};
pub use budget::{Budget, Share};
pub use call::{CallBudgets, CallKind, MessageShare};
pub use cap::{Cap, Holder, Holding};
pub use client_memory::{BufferShare, Buffers, ClientMemory};
pub use pressure::Blocked;
use pressure::{Pressure, Watermark};
pub use publish_budget::{BudgetSource, PublishBudget};

/// The memory watermark is cleared below this percentage of the level that triggers it.
const LEFT_AT_PERCENT: u64 = 90;
/// How often to check whether apply lags, and whether the reports of other nodes are too old.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The bounds of the suggested retry delay while a watermark is reached.
const RETRY_MIN: Duration = Duration::from_millis(250);
const RETRY_MAX: Duration = Duration::from_secs(5);
/// The suggested retry delay at a cap. Its holders may keep what they have, so no better one is known.
const CAP_RETRY: Duration = Duration::from_secs(1);
/// The memory of an idle channel, and the number by which the memory limit is divided for all of them.
const CHANNEL_BYTES: u64 = 8 << 10;
const CHANNELS_PART: u64 = 4;

/// The bounds of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdmissionConfig {
    /// Bytes of publishes under way.
    pub publish_bytes_max: u32,
    /// Bytes of publishes under way on one connection.
    pub connection_bytes_max: u32,
    /// Bytes of all other requests under way.
    pub reserved_bytes_max: u32,
    /// The maximum size of a message body. A response must have room for one message of this size.
    pub body_bytes_max: usize,
    /// Resident memory.
    pub memory_bytes_max: u64,
    /// Free bytes on the disk.
    pub disk_free_bytes_min: u64,
    /// Free part of the disk, in percent.
    pub disk_free_percent_min: u8,
    /// Committed entries that are not applied here.
    pub apply_lag_entries_max: u64,
    /// Open publish streams.
    pub publish_streams_max: u32,
    /// Consumers of all protocols.
    pub consumers_max: u32,
    /// Those of them that use gRPC.
    pub grpc_consumers_max: u32,
    /// Calls that wait for messages.
    pub long_polls_max: u32,
    /// A fixed rate for delivering backlogs from disk while clients are publishing. With `None`, backlogs are delivered in bursts while they delay publishes.
    pub backlog_bytes_per_second: Option<u64>,
}

impl Default for AdmissionConfig {
    /// Limits that suit a small machine.
    fn default() -> Self {
        Self {
            publish_bytes_max: 64 << 20,
            connection_bytes_max: 32 << 20,
            reserved_bytes_max: 32 << 20,
            body_bytes_max: BODY_BYTES_DEFAULT,
            memory_bytes_max: u64::MAX,
            disk_free_bytes_min: 512 << 20,
            disk_free_percent_min: 1,
            apply_lag_entries_max: 4_096,
            publish_streams_max: 8_192,
            consumers_max: 16_384,
            grpc_consumers_max: u32::MAX,
            long_polls_max: 16_384,
            backlog_bytes_per_second: None,
        }
    }
}

/// How near this node is to a bound, in the bound's own unit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Level {
    /// The current usage. For memory, disk and apply lag, this is the last measurement.
    pub used: u64,
    /// The limit. For the disk, this is its size minus the space that must stay free.
    pub max: u64,
    /// Whether the bound's watermark has been reached and not yet cleared, so that publishes are refused.
    pub short: bool,
}

/// Admission control: the budgets and watermarks by which a node accepts or refuses requests.
#[derive(Debug)]
pub struct Admission {
    config: AdmissionConfig,
    /// Bytes of publishes under way.
    pub publish: PublishBudget,
    /// Bytes of all other requests under way.
    pub reserved: Budget,
    publish_streams: Cap,
    consumers: Cap,
    grpc_consumers: Cap,
    channels: Cap,
    long_polls: Cap,
    /// The budgets that are parts of the memory limit.
    pub memory: ClientMemory,
    pressure: Pressure,
    marks: Mutex<Marks>,
    refusals: RefusalCounts,
    /// How overload errors refer to this node.
    name: String,
}

#[derive(Debug, Default)]
struct Marks {
    memory: Watermark,
    lag: Watermark,
    disk_short: bool,
    disk_recoveries: u64,
    memory_bytes: u64,
    disk_free_bytes: u64,
    disk_bytes: u64,
    lag_entries: u64,
    /// A description of the largest streams, for errors while disk space is low. Empty if there are no streams.
    largest_streams: String,
}

impl Admission {
    /// Creates the admission control for these bounds.
    #[must_use]
    pub fn new(config: AdmissionConfig) -> Self {
        let part = |high: u64| high / 100 * LEFT_AT_PERCENT;
        let marks = Marks {
            memory: Watermark::new(config.memory_bytes_max, part(config.memory_bytes_max)),
            lag: Watermark::new(
                config.apply_lag_entries_max,
                config.apply_lag_entries_max / 2,
            ),
            ..Marks::default()
        };
        let grpc_consumers_max = config.grpc_consumers_max.min(config.consumers_max);
        Self {
            publish: PublishBudget::new(config.publish_bytes_max),
            reserved: Budget::new(config.reserved_bytes_max),
            publish_streams: Cap::new(Bound::PublishStreams, config.publish_streams_max.into()),
            consumers: Cap::new(Bound::Consumers, config.consumers_max.into()),
            grpc_consumers: Cap::new(Bound::GrpcConsumers, grpc_consumers_max.into()),
            channels: Cap::new(
                Bound::Channels,
                config.memory_bytes_max / CHANNELS_PART / CHANNEL_BYTES,
            ),
            long_polls: Cap::new(Bound::LongPolls, config.long_polls_max.into()),
            memory: ClientMemory::new(config.memory_bytes_max),
            pressure: Pressure::new(),
            marks: Mutex::new(marks),
            refusals: RefusalCounts::default(),
            name: "this node".to_owned(),
            config,
        }
    }

    /// Sets the id by which overload errors refer to this node.
    #[must_use]
    pub fn of_node(self, node: NodeId) -> Self {
        let name = format!("node {node}");
        Self { name, ..self }
    }

    /// The bounds.
    #[must_use]
    pub fn config(&self) -> &AdmissionConfig {
        &self.config
    }

    /// Checks that publishes are currently accepted.
    ///
    /// # Errors
    /// `OVERLOADED`, naming the exhausted resource.
    pub fn check_publish(&self) -> Result<(), Problem> {
        match self.pressure.blocked() {
            None => Ok(()),
            Some(blocked) => {
                self.refusals.count(blocked.bound);
                Err(self.blocked_problem(&blocked))
            }
        }
    }

    /// Subscribes to the reason why publishes are refused; the value is `None` while they are accepted.
    #[must_use]
    pub fn blocked(&self) -> watch::Receiver<Option<Blocked>> {
        self.pressure.subscribe()
    }

    /// Takes `amount` of a bound that is a [`Cap`].
    ///
    /// # Errors
    /// `OVERLOADED`: there is no room for this holder.
    pub fn hold(
        &self,
        bound: Bound,
        holder: Holder<'_>,
        amount: usize,
    ) -> Result<Holding, Problem> {
        let cap = match bound {
            Bound::PublishStreams => &self.publish_streams,
            Bound::Consumers => &self.consumers,
            Bound::GrpcConsumers => &self.grpc_consumers,
            Bound::Channels => &self.channels,
            Bound::HeldBytes => &self.memory.held,
            _ => &self.long_polls,
        };
        cap.try_take(holder, amount).ok_or_else(|| {
            cap.log_holders();
            self.refuse(bound, CAP_RETRY)
        })
    }

    /// Counts a holding for another holder, for a client that names its namespace late.
    ///
    /// # Errors
    /// As [`Self::hold`]. The holding is then empty.
    pub fn reassign(&self, holding: &mut Holding, holder: Holder<'_>) -> Result<(), Problem> {
        let (bound, amount) = holding.release();
        *holding = self.hold(bound, holder, amount)?;
        Ok(())
    }

    /// Reserves memory for the messages of a response. Call this before reading them, and hold the share until the client has them.
    ///
    /// # Errors
    /// `OVERLOADED`: other responses kept the budget exhausted until `deadline`.
    pub async fn answer(&self, deadline: Instant) -> Result<Share, Problem> {
        self.answer_of(&self.memory.answers, deadline).await
    }

    /// Reserves an extra share for a response that may wait for the disk. Take it before [`Self::answer`], and hold it during the read.
    /// That way a stalled disk leaves half of the response budget for responses served from memory.
    ///
    /// # Errors
    /// As [`Self::answer`].
    pub async fn answer_from_disk(&self, deadline: Instant) -> Result<Share, Problem> {
        self.answer_of(&self.memory.answers_from_disk, deadline)
            .await
    }

    /// Like [`Self::answer`], but a small answer goes without a share rather than wait for one. `bytes` is awaited only if it would have to
    /// wait, since some callers must read their messages to learn the size.
    pub(crate) async fn answer_of_size(
        &self,
        bytes: impl Future<Output = Result<usize, Problem>>,
        deadline: Instant,
    ) -> Result<Option<Share>, Problem> {
        let share = self.memory.answers.try_take(self.answer_bytes_max());
        if share.is_some() || bytes.await? <= SMALL_ANSWER_BYTES_MAX {
            return Ok(share);
        }
        self.answer(deadline).await.map(Some)
    }

    fn answer_bytes_max(&self) -> usize {
        ANSWER_BYTES_MAX.max(self.config.body_bytes_max)
    }

    async fn answer_of(&self, budget: &Budget, deadline: Instant) -> Result<Share, Problem> {
        let share = timeout_at(deadline, budget.take(self.answer_bytes_max())).await;
        share.map_err(|_| self.refuse(Bound::AnswerBytes, budget.retry_after()))
    }

    /// Counts a refusal, and returns its error.
    #[must_use]
    pub fn refuse(&self, bound: Bound, retry_after: Duration) -> Problem {
        self.refusals.count(bound);
        let what = format!("{} (`{}`)", bound.what(), bound.setting());
        Problem::overloaded(what, retry_after)
            .with("bound", bound.word())
            .with("setting", bound.setting())
    }

    /// How often each bound refused.
    #[must_use]
    pub fn refusals(&self) -> &RefusalCounts {
        &self.refusals
    }

    /// Counts a refusal that has no error message, such as that of a connection.
    pub fn count_refusal(&self, bound: Bound) {
        self.refusals.count(bound);
    }

    /// Records this process's resident memory, and updates the memory watermark.
    pub fn memory_measured(&self, resident_bytes: u64) {
        let mut marks = lock(&self.marks);
        marks.memory_bytes = resident_bytes;
        let short = marks.memory.look(resident_bytes);
        drop(marks);
        self.pressure.set(Bound::Memory, short);
    }

    /// Records a disk measurement, and returns whether space is low. `free` is all writable space, including unused log segments;
    /// `whole` is the size of the disk.
    pub fn disk_measured(&self, free: u64, whole: u64) -> bool {
        let floor = self.disk_floor(whole);
        let mut marks = lock(&self.marks);
        (marks.disk_free_bytes, marks.disk_bytes) = (free, whole);
        let floor = match marks.disk_short {
            true => left_at(floor),
            false => floor,
        };
        marks.disk_recoveries += u64::from(marks.disk_short && free >= floor);
        marks.disk_short = free < floor;
        let short = marks.disk_short;
        drop(marks);
        self.pressure.set(Bound::Disk, short);
        short
    }

    /// How many times this node has recovered from low disk space.
    #[must_use]
    pub fn disk_recoveries(&self) -> u64 {
        lock(&self.marks).disk_recoveries
    }

    /// The free bytes below which publishes are refused, on a disk of `whole` bytes.
    #[must_use]
    pub fn disk_floor(&self, whole: u64) -> u64 {
        let percent = whole / 100 * u64::from(self.config.disk_free_percent_min);
        self.config.disk_free_bytes_min.max(percent)
    }

    /// Records the shortages that `node` reported, as a bit set. `short` is the node with the top-ranked shortage (memory before disk).
    pub fn heard(&self, node: NodeId, pressure: u32, short: Option<NodeId>) {
        self.pressure.heard(node, pressure, short);
    }

    /// This node's shortages, which it reports to its leader.
    #[must_use]
    pub fn own_pressure(&self) -> u32 {
        self.pressure.own()
    }

    /// Returns what a leader reports to its followers: (the shortage bits of all nodes, the node with the top-ranked shortage).
    /// Memory ranks before disk. The node is `None` if it is this one.
    #[must_use]
    pub fn pressure_of_all(&self) -> (u32, Option<NodeId>) {
        self.pressure.of_all()
    }

    /// The free bytes from which publishes are accepted again, on a disk of `whole` bytes.
    #[must_use]
    pub fn disk_free_again(&self, whole: u64) -> u64 {
        left_at(self.disk_floor(whole))
    }

    /// This node's current usage of a bound; `None` for the two connection bounds, which are tracked elsewhere.
    #[must_use]
    pub fn level(&self, bound: Bound) -> Option<Level> {
        let taken = |budget: &Budget| (budget.used(), u64::from(budget.max()));
        let (used, max) = match bound {
            Bound::PublishBytes => (self.publish.used(), self.publish.max()),
            Bound::ReservedBytes => taken(&self.reserved),
            Bound::AnswerBytes => taken(&self.memory.answers),
            Bound::ArrivingPublishBytes => taken(&self.memory.arriving_publishes),
            Bound::ArrivingCallBytes => taken(&self.memory.arriving_calls),
            Bound::LargeCallBytes => taken(&self.memory.large_calls),
            Bound::WaitingCallBytes => taken(&self.memory.waiting_calls),
            Bound::HeldBytes => self.memory.held.level(),
            Bound::InputBytes => self.memory.input.level(),
            Bound::OutputBytes => self.memory.output.level(),
            Bound::PublishStreams => self.publish_streams.level(),
            Bound::Consumers => self.consumers.level(),
            Bound::GrpcConsumers => self.grpc_consumers.level(),
            Bound::Channels => self.channels.level(),
            Bound::LongPolls => self.long_polls.level(),
            Bound::Memory => (lock(&self.marks).memory_bytes, self.config.memory_bytes_max),
            Bound::ApplyLag => (
                lock(&self.marks).lag_entries,
                self.config.apply_lag_entries_max,
            ),
            Bound::Disk => {
                let marks = lock(&self.marks);
                let whole = marks.disk_bytes;
                let used = whole.saturating_sub(marks.disk_free_bytes);
                (used, whole.saturating_sub(self.disk_floor(whole)))
            }
            Bound::ConnectionBytes | Bound::Connections => return None,
        };
        let short = self.pressure.is_short(bound);
        Some(Level { used, max, short })
    }

    /// Records a description of the largest streams, for the errors about low disk space.
    pub(crate) fn streams_measured(&self, largest: String) {
        lock(&self.marks).largest_streams = largest;
    }

    fn lag_measured(&self, entries: u64) {
        let mut marks = lock(&self.marks);
        marks.lag_entries = entries;
        let short = marks.lag.look(entries);
        drop(marks);
        self.pressure.set(Bound::ApplyLag, short);
    }

    /// The error for a publish during a shortage.
    #[must_use]
    pub fn blocked_problem(&self, blocked: &Blocked) -> Problem {
        let (what, setting) = (blocked.bound.what(), blocked.bound.setting());
        let place = match (blocked.here, blocked.elsewhere) {
            (true, _) => self.name.clone(),
            (false, Some(node)) => format!("node {node}"),
            (false, None) => "a node of this cluster".to_owned(),
        };
        let amounts = match blocked.here {
            true => self.amounts(blocked.bound),
            false => String::new(),
        };
        let streams = match (blocked.bound, lock(&self.marks).largest_streams.as_str()) {
            (Bound::Disk, streams) if !streams.is_empty() => {
                format!("; lower the retention of the largest streams, or purge them: {streams}")
            }
            _ => String::new(),
        };
        let message = format!(
            "publishes are refused while {place} is short of {what} (`{setting}`){amounts}; settling and \
             deleting still work, and free space{streams}; try again after a pause"
        );
        let problem = Problem::new(Reason::Overloaded, message)
            .with("bound", blocked.bound.word())
            .with("setting", setting)
            .quota("node", what)
            .retry_after(retry_after(blocked.since.elapsed()));
        match blocked.elsewhere {
            Some(node) => problem.with("short_node_id", node),
            None => problem,
        }
    }

    /// Describes the current level, and the one at which publishes are accepted again, which differs by the hysteresis.
    fn amounts(&self, bound: Bound) -> String {
        let marks = lock(&self.marks);
        let mib = |bytes: u64| bytes >> 20;
        match bound {
            Bound::Disk => format!(
                ": {} MiB are free, and publishing resumes at {} MiB",
                mib(marks.disk_free_bytes),
                mib(self.disk_free_again(marks.disk_bytes)),
            ),
            Bound::Memory => format!(
                ": {} MiB are in use, and publishing resumes below {} MiB",
                mib(marks.memory_bytes),
                mib(marks.memory.low)
            ),
            _ => String::new(),
        }
    }
}

/// The free space at which a disk shortage ends: 25 % above the `floor` at which it begins, to avoid flapping.
fn left_at(floor: u64) -> u64 {
    floor + floor / 4
}

/// The retry delay to suggest for a shortage that has lasted for `since`: the longer the shortage, the longer the delay.
fn retry_after(since: Duration) -> Duration {
    (since / 4).clamp(RETRY_MIN, RETRY_MAX)
}

impl Blocked {
    /// The suggested delay before a retry.
    #[must_use]
    pub fn retry_after(&self) -> Duration {
        retry_after(Instant::now().saturating_duration_since(self.since))
    }
}

/// Periodically checks what no event reports: apply lag, and stale reports of other nodes.
pub(crate) async fn watch(admission: Arc<Admission>, replica: ticketrail_raft::Replica) {
    let mut look = tokio::time::interval(LOOK_EVERY);
    look.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        look.tick().await;
        let status = replica.status();
        let committed = status.committed_index.unwrap_or_default();
        let applied = status.applied_index.unwrap_or_default();
        admission.lag_measured(committed.saturating_sub(applied));
        admission.pressure.look();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_disk_refuses_publishes_until_there_is_clearly_more() {
        let admission = Admission::new(AdmissionConfig {
            disk_free_bytes_min: 100,
            disk_free_percent_min: 20,
            ..AdmissionConfig::default()
        });
        let taken = |free| {
            admission.disk_measured(free, 1_000);
            admission.check_publish().is_ok()
        };
        // The percentage limit (20 % of 1,000 bytes) applies, since it is above the absolute limit of 100 bytes.
        assert!(taken(200));
        assert!(!taken(199));
        assert!(!taken(249));
        assert!(taken(250));
        assert!(taken(200));
        assert!(!taken(0));
        let problem = admission.check_publish().unwrap_err();
        assert_eq!(problem.reason(), Reason::Overloaded);
        assert!(problem.message().contains("disk_free_bytes_min"));
        assert!(
            problem.message().contains("publishing resumes at"),
            "{problem}"
        );
        assert_eq!(admission.refusals().of(Bound::Disk), 4);
        let level = Level {
            used: 1_000,
            max: 800,
            short: true,
        };
        assert_eq!(admission.level(Bound::Disk), Some(level));
    }

    #[tokio::test(start_paused = true)]
    async fn answers_wait_for_memory_and_are_refused_by_name() {
        let admission = Admission::new(AdmissionConfig {
            memory_bytes_max: 8 * ANSWER_BYTES_MAX as u64,
            ..AdmissionConfig::default()
        });
        let soon = || Instant::now() + Duration::from_secs(1);
        let mut share = admission.answer(soon()).await.unwrap();
        let refused = admission.answer(soon()).await.unwrap_err();
        assert!(
            refused.message().contains("limits.memory_bytes_max"),
            "{refused}"
        );
        assert_eq!(admission.refusals().of(Bound::AnswerBytes), 1);
        share.shrink_to(100);
        let level = admission.level(Bound::AnswerBytes).unwrap();
        assert_eq!((level.used, level.max), (100, ANSWER_BYTES_MAX as u64));
    }

    #[tokio::test]
    async fn an_answer_may_be_one_message_of_the_largest_size() {
        let admission = Admission::new(AdmissionConfig {
            body_bytes_max: 4 * ANSWER_BYTES_MAX,
            ..AdmissionConfig::default()
        });
        let _share = admission.answer(Instant::now()).await.unwrap();
        let level = admission.level(Bound::AnswerBytes).unwrap();
        assert_eq!(level.used, 4 * ANSWER_BYTES_MAX as u64);
    }

    #[test]
    fn places_are_bounded_and_come_back() {
        let admission = Admission::new(AdmissionConfig {
            consumers_max: 1,
            ..AdmissionConfig::default()
        });
        let (name, namespace) = ("mail", "shop");
        let take = |bound| admission.hold(bound, Holder { name, namespace }, 1);
        let slot = take(Bound::Consumers).unwrap();
        let level = |used| Level {
            used,
            max: 1,
            short: false,
        };
        assert_eq!(admission.level(Bound::Consumers), Some(level(1)));
        let refused = take(Bound::Consumers).unwrap_err();
        assert!(
            refused.message().contains("limits.consumers_max"),
            "{refused}"
        );
        assert!(take(Bound::LongPolls).is_ok());
        drop(slot);
        assert!(take(Bound::Consumers).is_ok());
        drop(take(Bound::Consumers));
        assert_eq!(admission.level(Bound::Consumers), Some(level(0)));
        assert_eq!(admission.refusals().of(Bound::Consumers), 1);
    }

    #[test]
    fn a_reassigned_slot_is_judged_for_its_new_holder() {
        let admission = Admission::new(AdmissionConfig {
            consumers_max: 32,
            ..AdmissionConfig::default()
        });
        let holder = |namespace: &'static str| Holder {
            name: "mail",
            namespace,
        };
        let _all = admission
            .hold(Bound::Consumers, holder("shop"), 32)
            .unwrap();
        for (namespace, fits) in [("shop", false), ("other", true)] {
            let mut slot = admission.hold(Bound::Consumers, holder(""), 1).unwrap();
            let reassigned = admission.reassign(&mut slot, holder(namespace));
            let used = admission.level(Bound::Consumers).unwrap().used;
            assert_eq!((reassigned.is_ok(), used), (fits, 32 + u64::from(fits)));
        }
    }
}
