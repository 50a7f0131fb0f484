//! A group is done with a message of its stream only if one of its clients got it, a seek skipped it, or it was cut and is counted
//! as that. After a seek it gets everything from its new position on again.
//!
//! That holds for groups that give a message up only when a client rejects it, and for messages that do not expire.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::{Fence, Offset, QueueId};

use super::Violation;

/// The groups of one stream, as the log and their clients tell of them.
#[derive(Default)]
pub struct Groups {
    groups: BTreeMap<QueueId, Group>,
}

#[derive(Default)]
struct Group {
    /// What lies before this is judged.
    judged_below: Offset,
    /// Deliveries up to this one were granted before its last seek.
    outdated: Fence,
    got: BTreeSet<Offset>,
    /// Messages that were cut, and that no client got.
    missed: u64,
}

/// Where a group stands after an entry.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// It is done with all before this.
    pub oldest_pending: Offset,
    /// The stream has cut all before this.
    pub first_kept: Offset,
    /// How many it counts as cut.
    pub cut: u64,
}

impl Groups {
    /// A seek moved a group that had granted up to this fence.
    pub fn moved(&mut self, id: QueueId, to: Offset, last_fence: Fence) {
        let group = self.groups.entry(id).or_default();
        (group.judged_below, group.outdated) = (to, last_fence);
        group.got.clear();
    }

    /// A message came to a client of a group, perhaps long after it was granted.
    pub fn delivered(&mut self, id: QueueId, offset: Offset, fence: Fence) {
        let group = self.groups.entry(id).or_default();
        if fence > group.outdated {
            group.got.insert(offset);
        }
    }

    /// Where a group stands after the next entry. A new one begins there.
    ///
    /// # Errors
    /// It has left out a message that is kept, or one that it does not count as cut.
    pub fn after(&mut self, index: u64, id: QueueId, now: Progress) -> Result<(), Violation> {
        let group = self.groups.entry(id).or_insert_with(|| Group {
            judged_below: now.oldest_pending,
            ..Group::default()
        });
        let passed = (group.judged_below.0..now.oldest_pending.0).map(Offset);
        group.judged_below = group.judged_below.max(now.oldest_pending);
        for offset in passed.filter(|offset| !group.got.contains(offset)) {
            if offset >= now.first_kept {
                return Err(format!(
                    "group {id} is done with offset {offset} at entry {index}, and no client of it got that"
                ));
            }
            group.missed += 1;
        }
        match group.missed <= now.cut {
            true => Ok(()),
            false => Err(format!(
                "group {id} has missed {} messages at entry {index}, and counts {} as cut",
                group.missed, now.cut
            )),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    const GROUP: QueueId = QueueId(7);

    fn after(groups: &mut Groups, oldest_pending: u64, first_kept: u64, cut: u64) -> bool {
        let now = Progress {
            oldest_pending: Offset(oldest_pending),
            first_kept: Offset(first_kept),
            cut,
        };
        groups.after(1, GROUP, now).is_ok()
    }

    /// It began at offset 5, and is done with that and with 6.
    fn groups() -> Groups {
        let mut groups = Groups::default();
        assert!(after(&mut groups, 5, 0, 0));
        groups.delivered(GROUP, Offset(5), Fence(1));
        groups.delivered(GROUP, Offset(6), Fence(2));
        assert!(after(&mut groups, 7, 0, 0));
        groups
    }

    #[test]
    fn a_message_that_a_group_leaves_out_is_told_though_another_one_got_it() {
        let mut groups = groups();
        groups.delivered(QueueId(8), Offset(7), Fence(3));
        assert!(!after(&mut groups, 8, 0, 1));
    }

    #[test]
    fn what_is_cut_unread_and_not_counted_is_told() {
        assert!(after(&mut groups(), 9, 9, 2));
        assert!(!after(&mut groups(), 9, 9, 1));
    }

    #[test]
    fn a_replay_that_leaves_a_message_out_is_told() {
        for (fence, counts) in [(2, false), (3, true)] {
            let mut groups = groups();
            groups.moved(GROUP, Offset(6), Fence(2));
            groups.delivered(GROUP, Offset(6), Fence(fence));
            assert_eq!(after(&mut groups, 7, 0, 0), counts);
        }
        let mut groups = groups();
        groups.moved(GROUP, Offset(20), Fence(2));
        assert!(after(&mut groups, 20, 0, 0));
    }
}
