//! How much of each [`Cap`] is used and by whom, and whether a command may add to it.

use crate::collections::tally::Tally;
use crate::context::positions::position_bytes;
use crate::data::cap::{Cap, fits_reserve};
use crate::data::id::QueueId;
use crate::data::limits::ALL_POSITIONS_BYTES_MAX;
use crate::data::outcome::Rejection;
use crate::data::partitions::position_cost;
use crate::data::version::{SHARED_POSITIONS, SHARES};
use crate::state::State;
use crate::state::namespace::Namespace;

/// Where the use of a cap is counted.
pub(crate) enum Counts<'a> {
    Tally(&'a Tally),
    /// The total, and how to read a namespace's part from its indexes.
    InNamespaces(usize, fn(&Namespace) -> usize),
    /// Counted just now, since there are few.
    Fresh(Tally),
    ByStream(&'a Tally<QueueId>),
}

impl State {
    /// Checks that a namespace may add `more` to the use of a cap. It gets no reserve of a cap that streams share.
    ///
    /// # Errors
    /// `TooMany`.
    pub fn check_share(&self, cap: Cap, namespace: &str, more: usize) -> Result<(), Rejection> {
        match self.counts_of(cap) {
            Counts::Tally(tally) => {
                self.check_fit(cap, tally.total(), more, || tally.of(namespace))
            }
            Counts::InNamespaces(used, part) => self.check_fit(cap, used as u64, more, || {
                self.namespaces.get(namespace).map_or(0, part) as u64
            }),
            Counts::ByStream(tally) => self.check_fit(cap, tally.total(), more, || tally.total()),
            Counts::Fresh(tally) => {
                self.check_fit(cap, tally.total(), more, || tally.of(namespace))
            }
        }
    }

    /// Like [`State::check_share`], for a caller that has the amounts.
    pub(crate) fn check_fit(
        &self,
        cap: Cap,
        used: u64,
        more: usize,
        held: impl FnOnce() -> u64,
    ) -> Result<(), Rejection> {
        let (what, limit) = (cap.name(), self.limit_of(cap));
        match self.fits_under(limit, used, more, held) {
            true => Ok(()),
            false => Err(Rejection::TooMany { what, limit }),
        }
    }

    /// The size with which a position counts against its cap.
    pub(crate) fn position_size(&self, metadata: &str) -> usize {
        match self.has(SHARED_POSITIONS) {
            true => position_cost(metadata),
            false => position_bytes(metadata),
        }
    }

    /// Checks that the positions of a stream may grow by `more`, after those of other streams have grown by `elsewhere`.
    pub(crate) fn check_position_growth(
        &self,
        stream: QueueId,
        more: usize,
        elsewhere: usize,
    ) -> Result<(), Rejection> {
        let (all, cap) = (&self.context.positions, Cap::PositionBytes);
        if self.has(SHARED_POSITIONS) {
            let used = all.costs.total() + elsewhere as u64;
            return self.check_fit(cap, used, more, || all.costs.of(&stream));
        }
        let (what, limit) = (cap.name(), ALL_POSITIONS_BYTES_MAX as u64);
        match all.bytes + elsewhere + more < ALL_POSITIONS_BYTES_MAX {
            true => Ok(()),
            false => Err(Rejection::TooMany { what, limit }),
        }
    }

    /// The limit of a cap, without its reserve.
    #[must_use]
    pub fn limit_of(&self, cap: Cap) -> u64 {
        match cap {
            Cap::DeduplicationIds => cap.max().saturating_add(self.extra_ids),
            _ => cap.max(),
        }
    }

    /// The rule of [`Cap`]. It asks for `held` only at the cap.
    pub(crate) fn fits_under(
        &self,
        max: u64,
        used: u64,
        more: usize,
        held: impl FnOnce() -> u64,
    ) -> bool {
        let more = more as u64;
        used + more <= max
            || self.has(SHARES) && (more == 0 || fits_reserve(max, used, held(), more))
    }

    pub(crate) fn counts_of(&self, cap: Cap) -> Counts<'_> {
        use Counts::InNamespaces;
        let context = &self.context;
        match cap {
            Cap::Queues => InNamespaces(self.queues.len(), |it| it.queues.len() + it.groups.len()),
            Cap::Exchanges => InNamespaces(self.exchanges.len(), |it| it.exchanges.len()),
            Cap::Bindings => InNamespaces(self.binding_count as usize, |it| it.bindings as usize),
            Cap::LabelBytes => Counts::Tally(&self.labels.weights),
            Cap::Sessions => Counts::Tally(&context.session_counts.attached),
            Cap::ConsumerNames => Counts::Tally(&context.session_counts.names),
            Cap::Producers => Counts::Tally(&self.awake_producers),
            Cap::ProducerNames => InNamespaces(self.named_producers, |it| it.producer_names.len()),
            Cap::Jobs => Counts::Fresh(self.count_unfinished_jobs()),
            Cap::Schedules => InNamespaces(self.schedules.rows.len(), |it| it.schedules as usize),
            Cap::ScheduleBytes => Counts::Tally(&self.schedules.message_bytes),
            Cap::NoteBytes => Counts::Tally(&context.statuses.note_bytes),
            Cap::DeduplicationIds => Counts::Tally(&context.deduplication.counts),
            Cap::Memberships => Counts::Tally(&context.memberships.group_counts),
            Cap::Members => Counts::Tally(&context.memberships.member_counts),
            Cap::MemberBytes => Counts::Tally(&context.memberships.bytes),
            Cap::PositionBytes => Counts::ByStream(&context.positions.costs),
            Cap::TransactionBytes => Counts::Tally(&self.transactionals.bytes),
        }
    }

    fn count_unfinished_jobs(&self) -> Tally {
        let mut tally: Tally = Tally::default();
        for job in self.jobs.values().filter(|job| !job.has_ended()) {
            tally.add(&job.namespace, 1);
        }
        tally
    }
}
