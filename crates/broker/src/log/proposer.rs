//! The leader's batching: pending commands go into one log entry, stamped with the leader's clocks.
//!
//! On an idle cluster the first command is proposed at once. An entry costs syncs and network messages whatever it contains. So while one
//! entry is in flight, commands accumulate for the next, as in Nagle's algorithm. To keep a slow network or disk busy, they accumulate
//! for at most [`GATHER_MAX`], and commands that did not fit the last entry are proposed at once.
//! If several commands wait, the proposer yields, so that ready tasks can add theirs. Commands that no delivery depends on
//! ([`Urgency::WithOthers`]) wait up to [`ACKS_HELD_MAX`] to share another command's entry.
//!
//! An entry is limited by [`ENTRY_COMMANDS_MAX`], [`ENTRY_BYTES_MAX`] and the size of a log segment; a larger command gets its own entry.
//! Commands that stay together (see `together`) count as one large command.
//! Applying an entry blocks all later ones, so its estimated work is also limited, by [`ENTRY_EFFORT_MAX`].
//! When a deadline arrives and no traffic advances replicated time, the leader proposes an empty entry (a tick).
//! An idle cluster writes nothing once it has no pending deadlines and remembers no request ids.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::limits::{ENTRY_EFFORT_MAX, REQUEST_TICK_MS};
use ticketrail_core::{LeaseTime, Stamps};
use ticketrail_proto::stored::{self, StoredCommand};
use ticketrail_raft::{Leadership, ProposeError, Replica, Watcher};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep_until};

use super::clock::{LeaseClock, WallClock};
use super::lane::Intake;
use super::peers::Peers;
use super::route::Urgency;
use crate::hub::Hub;
use crate::overload::Share;
use crate::runtime::in_flight::InFlight;
use crate::runtime::sleep_until_some;

/// The maximum number of commands in one entry.
const ENTRY_COMMANDS_MAX: usize = 512;
/// The maximum size of an entry in bytes, unless it holds a single larger command. With larger entries, consumers fall behind under overload.
const ENTRY_BYTES_MAX: usize = 512 * 1024;
/// The maximum number of entries that are proposed but not yet committed.
const IN_FLIGHT_MAX: usize = 4;
/// How long commands accumulate for the next entry while another entry is in flight. The runtime's timers may add 1 ms.
const GATHER_MAX: Duration = Duration::from_millis(1);
/// How often the proposer lets other tasks run before it closes an entry. A call passes three: its connection, its handler and the route.
const YIELDS: usize = 3;
/// How long the leader holds acks that are not urgent, so that they can share another command's entry. Timers add up to 1 ms. With this
/// delay, a steady trickle of messages costs 1.1 entries each.
pub const ACKS_HELD_MAX: Duration = Duration::from_millis(2);
/// Once this many commands are held, they wait no longer.
const HELD_COMMANDS_MAX: usize = 64;
/// The minimum interval between ticks (empty entries that advance replicated time), except when `TICK_BEHIND` applies.
const TICK_MIN: Duration = Duration::from_millis(50);
/// The tick interval while more deadlines have passed than one entry can process. It lets a million messages expire in a few seconds.
const TICK_BEHIND: Duration = Duration::from_millis(2);
/// The maximum interval between ticks, which advance replicated time, while any deadline is pending.
const TICK_MAX: Duration = Duration::from_secs(1);

/// Commands to be proposed.
#[derive(Debug)]
pub(crate) struct Proposal {
    /// The only Raft term in which they may be proposed.
    pub(crate) term: u64,
    pub(crate) commands: Vec<StoredCommand>,
    pub(crate) urgency: Urgency,
    /// For a proposal forwarded by another node: its permit from this node's byte budget for waiting commands.
    pub(crate) _share: Option<Share>,
}

/// The proposer task. Idle unless this node leads.
pub(crate) struct Proposer {
    pub(crate) hub: Arc<Hub>,
    pub(crate) replica: Replica,
    pub(crate) leadership: Watcher<Leadership>,
    pub(crate) peers: Arc<Peers>,
}

/// Proposals that were received but not yet put into an entry, in arrival order.
#[derive(Default)]
struct Held {
    proposals: VecDeque<Proposal>,
    /// The total number of commands in `proposals`.
    commands: usize,
    /// When the oldest proposal began to wait. Not tracked for a proposal that was put back, since that one is urgent anyway.
    since: Option<Instant>,
}

impl Held {
    fn push(&mut self, proposal: Proposal) {
        self.since.get_or_insert_with(Instant::now);
        self.commands += proposal.commands.len();
        self.proposals.push_back(proposal);
    }

    /// Puts back the rest of the first proposal, which did not fit into an entry. It has already waited.
    fn put_back(&mut self, mut proposal: Proposal) {
        proposal.urgency = Urgency::Now;
        self.commands += proposal.commands.len();
        self.proposals.push_front(proposal);
    }

    fn pop(&mut self) -> Option<Proposal> {
        let first = self.proposals.pop_front()?;
        self.commands -= first.commands.len();
        if self.proposals.is_empty() {
            self.since = None;
        }
        Some(first)
    }

    /// Drops the proposals of earlier terms. Their callers learn that from the log.
    fn forget_before(&mut self, term: u64) {
        let proposals = std::mem::take(self).proposals;
        let rest = proposals.into_iter();
        rest.filter(|proposal| proposal.term >= term)
            .for_each(|proposal| self.push(proposal));
    }

    fn is_of_later_than(&self, term: u64) -> bool {
        let mut terms = self.proposals.iter().map(|one| one.term);
        terms.any(|other| other > term)
    }

    /// Whether the held commands need an entry now.
    fn is_urgent(&self) -> bool {
        let mut all = self.proposals.iter();
        self.commands >= HELD_COMMANDS_MAX || all.any(|one| one.urgency == Urgency::Now)
    }

    fn urgent_commands(&self) -> usize {
        let all = self.proposals.iter();
        let urgent = all.filter(|one| one.urgency == Urgency::Now);
        urgent.map(|one| one.commands.len()).sum()
    }

    /// When the held commands get an entry at the latest.
    fn due(&self) -> Option<Instant> {
        self.since.map(|since| since + ACKS_HELD_MAX)
    }
}

/// One term of this node as the leader.
struct Tenure {
    term: u64,
    lease: LeaseClock,
    wall: WallClock,
}

impl Proposer {
    /// Runs until all senders are gone.
    pub(crate) async fn run(mut self, mut proposals: Intake<Proposal>) {
        let mut held = Held::default();
        loop {
            let lead = *self.leadership.borrow_and_update();
            held.forget_before(lead.term);
            if lead.is_leader && self.hub.applied_term() == lead.term {
                // All entries of earlier terms are applied, so the new leader can resume the replicated clocks from their last values.
                let goes_on = self.tenure(lead.term, &mut proposals, &mut held).await;
                // Clear the clock alarm: this term is over, and the next leader monitors the clocks.
                self.hub.counts.set_clock_alarm(false);
                if !goes_on {
                    return;
                }
                continue;
            }
            tokio::select! {
                biased;
                changed = self.leadership.changed() => if changed.is_err() { return },
                () = self.hub.moved() => {}
                next = proposals.recv(), if held.proposals.is_empty() => match next {
                    Some(next) => held.push(next),
                    None => return,
                },
            }
        }
    }

    /// Proposes until the term is over; `false` when all senders are gone.
    async fn tenure(
        &mut self,
        term: u64,
        proposals: &mut Intake<Proposal>,
        held: &mut Held,
    ) -> bool {
        let now = Instant::now();
        let mut tenure = Tenure {
            term,
            lease: LeaseClock::resume(self.hub.lease_now(), now),
            wall: WallClock::resume(self.hub.wall_now(), now),
        };
        let mut in_flight = InFlight::new();
        // The earliest time at which the next entry may be proposed while another is still in flight.
        let mut gathered_at = now;
        loop {
            if held.is_of_later_than(term) {
                return true;
            }
            let is_full = in_flight.len() >= IN_FLIGHT_MAX;
            let may_go = in_flight.is_empty() || (!is_full && Instant::now() >= gathered_at);
            if is_full || !held.is_urgent() {
                let due = match may_go {
                    true => earlier(self.tick_at(&tenure), held.due()),
                    false => None,
                };
                tokio::select! {
                    biased;
                    changed = self.leadership.changed() => {
                        if changed.is_err() {
                            return false;
                        }
                        let lead = *self.leadership.borrow_and_update();
                        if !lead.is_leader || lead.term != term {
                            return true;
                        }
                        continue;
                    }
                    Some(result) = in_flight.next() => {
                        note(result);
                        continue;
                    }
                    next = proposals.recv(), if may_go => match next {
                        Some(next) if next.term < term => continue,
                        Some(next) => {
                            held.push(next);
                            continue;
                        }
                        None => return false,
                    },
                    () = self.hub.moved() => continue,
                    () = sleep_until(gathered_at), if !may_go && !is_full => continue,
                    () = sleep_until_some(due) => {}
                }
            }
            if held.urgent_commands() > 1 || !proposals.is_empty() {
                // When several commands wait, more are usually about to arrive. Waiting for all would make the producers move in step
                // while cores idle.
                for _ in 0..YIELDS {
                    yield_now().await;
                }
            }
            let payload = self.entry(&mut tenure, proposals, held);
            gathered_at = Instant::now() + GATHER_MAX;
            in_flight.push(self.replica.propose(term, payload));
        }
    }

    fn tick_at(&self, tenure: &Tenure) -> Option<Instant> {
        let Some(due) = self.hub.next_deadline() else {
            let at = tenure.lease.last_at() + Duration::from_millis(REQUEST_TICK_MS);
            return self.hub.knows_requests().then_some(at);
        };
        let at = tick_at(due, self.hub.lease_now(), &tenure.lease, Instant::now());
        Some(at)
    }

    fn entry(
        &self,
        tenure: &mut Tenure,
        proposals: &mut Intake<Proposal>,
        held: &mut Held,
    ) -> Bytes {
        let now = Instant::now();
        let (mut clocks, voters) = self.peers.wall_clocks(now);
        let stamps = Stamps {
            lease_now: tenure.lease.stamp(now),
            wall_now: tenure.wall.stamp(now, &mut clocks, voters),
        };
        // Leave a quarter of the largest entry for framing, which needs less.
        let bytes_max = ENTRY_BYTES_MAX.min(self.replica.entry_bytes_max() / 4 * 3);
        let mut commands: Vec<StoredCommand> = Vec::new();
        let (mut bytes, mut effort) = (0, None);
        let effort_of = |commands: &[StoredCommand]| self.effort(commands, stamps.lease_now);
        while let Some(mut next) = held.pop().or_else(|| proposals.try_recv()) {
            if next.term < tenure.term {
                continue;
            }
            if next.term > tenure.term {
                held.put_back(next);
                break;
            }
            let mut taken = 0;
            for call in calls(&next.commands) {
                let count = commands.len() + taken;
                let with_it = bytes + call.iter().map(StoredCommand::bytes_max).sum::<usize>();
                // A single call is always proposed, so its effort need not be estimated.
                if count > 0 {
                    if count + call.len() > ENTRY_COMMANDS_MAX || with_it > bytes_max {
                        break;
                    }
                    let first = || effort_of(&commands) + effort_of(&next.commands[..taken]);
                    let effort = effort.get_or_insert_with(first);
                    *effort += effort_of(call);
                    if *effort > ENTRY_EFFORT_MAX {
                        break;
                    }
                }
                bytes = with_it;
                taken += call.len();
            }
            commands.extend(next.commands.drain(..taken));
            if !next.commands.is_empty() {
                held.put_back(next);
                break;
            }
        }
        let counts = &self.hub.counts;
        counts.set_clock_alarm(tenure.wall.disagrees());
        let count = commands.len();
        let payload = stored::encode_entry(stamps, commands, self.hub.state_version());
        counts.note_entry(count, payload.len());
        payload
    }

    fn effort(&self, commands: &[StoredCommand], now: LeaseTime) -> u64 {
        let of = |stored: &StoredCommand| {
            self.replica
                .with_state(|state| state.effort(&stored.command, stored, now))
        };
        commands.iter().map(of).sum()
    }
}

/// Splits commands where an entry may end. One without an origin stays with the next that has one, or else is alone.
fn calls(commands: &[StoredCommand]) -> impl Iterator<Item = &[StoredCommand]> {
    let has_origin = |stored: &StoredCommand| stored.origin.is_some();
    let end = commands
        .iter()
        .rposition(has_origin)
        .map_or(0, |last| last + 1);
    let (awaited, others) = commands.split_at(end);
    awaited.split_inclusive(has_origin).chain(others.chunks(1))
}

/// When to propose a tick (an empty entry that advances replicated time): at the earliest deadline `due`, and at least every second.
/// `applied` is the time of the last applied entry. If `due` is not after it, that entry left work undone, so the tick comes sooner.
fn tick_at(due: LeaseTime, applied: LeaseTime, lease: &LeaseClock, now: Instant) -> Instant {
    let left = Duration::from_millis(due.0.saturating_sub(lease.read(now).0));
    let pause = match due <= applied {
        true => TICK_BEHIND,
        false => TICK_MIN,
    };
    let last = lease.last_at();
    (now + left.min(TICK_MAX)).clamp(last + pause, last + TICK_MAX)
}

fn earlier(one: Option<Instant>, other: Option<Instant>) -> Option<Instant> {
    one.into_iter().chain(other).min()
}

/// Logs a failed proposal. Nothing more is needed: a proposal fails only when its term ends, and the proposer notices that anyway.
fn note(result: Result<ticketrail_raft::Committed, ProposeError>) {
    if let Err(error) = result {
        tracing::debug!(%error, "a proposal did not come through");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proposal(term: u64, urgency: Urgency, commands: usize) -> Proposal {
        Proposal {
            term,
            commands: vec![ticketrail_core::Command::Note.into(); commands],
            urgency,
            _share: None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn acknowledgements_wait_for_their_time_or_for_enough_of_them() {
        let mut held = Held::default();
        assert_eq!((held.is_urgent(), held.due()), (false, None));
        let began = Instant::now();
        held.push(proposal(1, Urgency::WithOthers, 2));
        tokio::time::advance(ACKS_HELD_MAX / 2).await;
        held.push(proposal(1, Urgency::WithOthers, HELD_COMMANDS_MAX - 3));
        assert!(!held.is_urgent());
        assert_eq!(held.due(), Some(began + ACKS_HELD_MAX), "the first counts");
        held.push(proposal(1, Urgency::WithOthers, 1));
        assert!(held.is_urgent());
        while held.pop().is_some() {}
        assert_eq!((held.commands, held.due()), (0, None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_term_takes_what_was_held_for_it_and_nothing_older() {
        let mut held = Held::default();
        held.push(proposal(1, Urgency::WithOthers, HELD_COMMANDS_MAX));
        held.push(proposal(1, Urgency::Now, 1));
        held.push(proposal(2, Urgency::WithOthers, 3));
        assert!(held.is_urgent() && held.is_of_later_than(1));
        tokio::time::advance(ACKS_HELD_MAX).await;
        held.forget_before(2);
        assert!(!held.is_urgent() && !held.is_of_later_than(2));
        assert_eq!(held.commands, 3);
        assert_eq!(held.due(), Some(Instant::now() + ACKS_HELD_MAX));
        held.forget_before(3);
        assert_eq!((held.commands, held.due()), (0, None));
    }

    #[test]
    fn what_was_left_over_does_not_wait_for_the_next_ordinary_tick() {
        let start = Instant::now();
        let lease = LeaseClock::resume(LeaseTime(5_000), start);
        let applied = LeaseTime(5_000);
        let after = |due| tick_at(LeaseTime(due), applied, &lease, start) - start;
        assert_eq!(after(5_000), TICK_BEHIND);
        assert_eq!(after(4_000), TICK_BEHIND);
        assert_eq!(after(5_001), TICK_MIN);
        assert_eq!(after(5_300), Duration::from_millis(300));
        assert_eq!(after(90_000), TICK_MAX);
    }

    #[test]
    fn commands_without_an_origin_stay_with_the_next_that_has_one() {
        let origin = stored::Origin {
            node: ticketrail_core::NodeId(1),
            boot: ticketrail_core::BootId(1),
            correlation: 1,
        };
        let mut commands = proposal(1, Urgency::Now, 7).commands;
        for place in [0, 3, 4] {
            commands[place].origin = Some(origin);
        }
        let lengths: Vec<_> = calls(&commands).map(<[_]>::len).collect();
        assert_eq!(lengths, [1, 3, 1, 1, 1]);
    }

    #[test]
    fn what_did_not_fit_comes_first_and_waits_no_longer() {
        let mut held = Held::default();
        held.push(proposal(1, Urgency::WithOthers, 5));
        held.push(proposal(1, Urgency::WithOthers, 1));
        let mut first = held.pop().unwrap();
        first.commands.truncate(2);
        held.put_back(first);
        assert!(held.is_urgent());
        assert_eq!(held.commands, 3);
        assert_eq!(held.pop().unwrap().commands.len(), 2);
    }
}
