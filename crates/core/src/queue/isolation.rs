//! Which messages are granted alone, because they may crash their consumers. `group/turns.rs` finds the consumer for them.
//!
//! A nack proves that its consumer survived. So only *unanswered* deliveries count: those whose lease or session ended.

use crate::context::ApplyContext;
use crate::data::id::Offset;
use crate::data::version::CAREFUL_DELIVERY;
use crate::queue::Queue;

impl Queue {
    /// Returns (whether the message at `first` must be delivered alone after `deliveries` deliveries, end of the range with the same result).
    #[inline]
    pub(crate) fn isolation(
        &self,
        first: Offset,
        end: Offset,
        deliveries: u32,
        context: &ApplyContext,
    ) -> (bool, Offset) {
        let shared = self.settings.deliveries_shared();
        if deliveries < shared || self.settings.no_isolation || !context.has(CAREFUL_DELIVERY) {
            return (false, end);
        }
        let (record, end) = self.group.failed.records.alike(first, end);
        let unanswered = record.map_or(deliveries, |record| record.unanswered_of(deliveries));
        (unanswered >= shared, end)
    }
}
