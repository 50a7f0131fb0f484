//! Lets a majority proceed without the other voters after a timeout. That loses nothing, unless one of the majority's disks was rolled back.
//!
//! A rolled-back disk has also forgotten terms. If those were reused, two different entries could have the same id, or a returning voter could
//! win an election and undo what was confirmed meanwhile. So the majority jumps to a term above any that it may have forgotten: the Unix
//! time in seconds. A fixed increment would not work, because the forgotten terms may already include such a jump.

use std::collections::BTreeSet;
use std::time::Duration;

use ticketrail_proto::peer::Absence;

use super::acknowledged::Held;
use super::{DiskVerification, Floor, RollbackGuard};

/// How long a voter or a leader may be silent before it counts as away.
const SILENCE_MAX: Duration = Duration::from_secs(3);

impl RollbackGuard {
    /// A term higher than any that a rolled-back disk may have forgotten. `now` is the time since the Unix epoch.
    pub(crate) fn unused_term(&self, now: Duration) -> u64 {
        let told = self.lock().newest_term();
        now.as_secs().max(told.max(Held::by(&self.log).term) + 1)
    }

    /// Stops waiting for these voters. The node must have stored `term`.
    pub(crate) fn go_on_without(&self, away: BTreeSet<u64>, term: u64) {
        tracing::warn!(
            ?away,
            term,
            "this node continues without the voters that are down: if a disk was rolled back to an older state, they may have confirmed \
             messages that the cluster lacks"
        );
        let absence = |node_id| Absence {
            node_id,
            term,
            boundary: Vec::new(),
        };
        self.note_absences(&away.into_iter().map(absence).collect::<Vec<_>>());
        self.learn(Floor { term, last: None });
    }

    /// How long this node waits for absent voters once a majority is up. `None` means for ever.
    pub(super) fn wait_max(&self, disk: &DiskVerification) -> Option<Duration> {
        let wait = self
            .wait_max
            .filter(|_| disk.evidence.is_none() || self.accept_loss)?;
        // With a known floor, allow extra time for an election. Still time out: the only node that reached the floor may have left.
        Some(disk.floor.map_or(wait, |_| wait.max(SILENCE_MAX)))
    }

    /// The absent voters, once the wait for them has timed out. The wait runs only while a majority is reachable, since the network may
    /// come up long after the machines.
    pub(crate) fn overdue(&self, voters: &BTreeSet<u64>) -> Option<BTreeSet<u64>> {
        let (now, me) = ((self.shared.now)(), self.shared.node_id.0);
        let follows = self
            .shared
            .since_leader_contact()
            .is_some_and(|ago| ago < SILENCE_MAX);
        let mut disk = self.lock();
        let is_away = |voter: &u64| {
            *voter != me
                && disk
                    .heard
                    .get(voter)
                    .is_none_or(|at| *at + SILENCE_MAX < now)
        };
        let away: BTreeSet<u64> = voters.iter().copied().filter(is_away).collect();
        if follows || !voters.contains(&me) || 2 * away.len() >= voters.len() {
            disk.majority_since = None;
            return None;
        }
        let waited = now - *disk.majority_since.get_or_insert(now);
        let is_held_up = disk.floor.is_none() || !away.is_empty();
        (is_held_up && waited > self.wait_max(&disk)?).then_some(away)
    }
}
