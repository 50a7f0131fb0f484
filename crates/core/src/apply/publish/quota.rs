//! Whether the quota of a namespace has room for the messages of a publish. [`crate::command::SetQuota`] has the rules.

use super::capacity::{MustFit, most_that_fit};
use crate::command::{Allowance, Publish, Taken};
use crate::data::outcome::Rejection;
use crate::data::row::share;
use crate::state::State;
use crate::state::namespace::Namespace;

/// The bytes that one command may add to a namespace with `max_bytes`.
pub(super) struct QuotaBudget<'a> {
    name: &'a str,
    namespace: &'a Namespace,
    limit: u64,
    /// What the namespace holds, and what the command frees.
    used: u128,
    freed: u128,
    /// The bytes taken by the messages accepted so far.
    taken: u128,
}

impl<'a> QuotaBudget<'a> {
    /// The budget for `command`, or `None` if the namespace has no byte quota. `acked` is the bytes freed by a transaction's acks.
    #[inline]
    pub(super) fn of(
        state: &State,
        namespace: &'a Namespace,
        command: &'a Publish,
        acked: u128,
    ) -> Option<Self> {
        let limit = namespace.row.quota.max_bytes;
        if limit == 0 {
            return None;
        }
        let replaced = command.takes.map(Taken::at).and_then(|at| {
            let queue = state.queues.get(&at.queue)?;
            let bytes = state.context.messages[queue.source].bytes_of(at.offset, 1);
            queue.is_work_queue().then_some(bytes)
        });
        Some(Self {
            name: &command.namespace,
            namespace,
            limit,
            used: state.bytes_in(namespace),
            freed: acked + replaced.unwrap_or(0),
            taken: 0,
        })
    }

    /// Checks the first `wanted` messages against the quota. Returns (how many fit, why the rest do not).
    pub(super) fn judge(
        &self,
        neighbours: Neighbours,
        wanted: u32,
        together: MustFit,
    ) -> (u32, Option<Rejection>) {
        let room = self.room(neighbours.allowance);
        // A message that no queue stores needs no room, even if the allowance has left less than none.
        let fits = |messages| neighbours.bytes_of(messages) <= room.saturating_sub(self.taken);
        if fits(wanted) {
            return (wanted, None);
        }
        let most = most_that_fit(wanted, fits);
        let at_once = match together {
            MustFit::All => self.taken + neighbours.bytes_of(most + 1),
            MustFit::One => neighbours.bytes_of(1),
            MustFit::Unknown => 0,
        };
        let rejection = Rejection::QuotaFull {
            namespace: self.name.into(),
            limit: self.limit,
            never_fits: at_once > u128::from(self.limit),
        };
        (most, Some(rejection))
    }

    fn room(&self, allowance: Allowance) -> u128 {
        self.namespace
            .bytes_max(allowance)
            .saturating_sub(self.used)
            + self.freed
    }

    /// Charges the first `accepted` messages of `neighbours` to the quota.
    pub(super) fn take(&mut self, neighbours: Neighbours, accepted: u32) {
        self.taken += neighbours.bytes_of(accepted);
    }
}

/// Consecutive messages of a publish that are routed to the same queues.
#[derive(Clone, Copy)]
pub(super) struct Neighbours {
    pub(super) count: u32,
    /// The messages' total size, counting one copy of each.
    pub(super) bytes: u64,
    /// How many queues store each message.
    pub(super) copies: usize,
    /// One that has a condition stands for queues that do not meet it.
    pub(super) allowance: Allowance,
}

impl Neighbours {
    fn bytes_of(self, messages: u32) -> u128 {
        u128::from(share(self.bytes, messages, self.count)) * self.copies as u128
    }
}
