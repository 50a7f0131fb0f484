//! Collects the fates of the `Settle` that is being applied, from the code that decides them.

use alloc::vec::Vec;

use crate::data::fate::{Fate, FateKind, SettleFate};
use crate::data::id::{Offset, saturating_u32};
use crate::data::limits::SETTLE_FATES_MAX;
use crate::data::settings::QueueSettings;

/// Collects what a `Settle` does with nacked and rejected messages. Inactive otherwise: no consumer awaits the result of a lease expiry.
#[derive(Default)]
pub(crate) struct Fates {
    /// The index of the range that is being settled.
    range: Option<u32>,
    recorded: Vec<SettleFate>,
}

impl Fates {
    pub(crate) fn begin_range(&mut self, range: u32) {
        self.range = Some(range);
    }

    /// Records the fate of neighbouring messages in a queue with these settings.
    pub(crate) fn record(
        &mut self,
        first_offset: Offset,
        count: u64,
        kind: FateKind,
        settings: &QueueSettings,
    ) {
        let Some(range) = self.range.filter(|_| count > 0) else {
            return;
        };
        let count = saturating_u32(count);
        if let Some(last) = self.recorded.last_mut()
            && (last.range, last.fate.kind) == (range, kind)
            && last.first_offset.plus(last.count.into()) == first_offset
        {
            last.count = last.count.saturating_add(count);
        } else if self.recorded.len() < SETTLE_FATES_MAX {
            let target = settings.dead_letter.as_ref().and_then(|target| match kind {
                FateKind::DeadLettered | FateKind::Parked => target.to_queue(),
                FateKind::Forwarded => Some(target.exchange.as_str()),
                _ => None,
            });
            let fate = Fate {
                kind,
                max_deliveries: settings.deliveries_max(),
                target: target.map(Into::into),
            };
            self.recorded.push(SettleFate {
                range,
                first_offset,
                count,
                fate,
            });
        }
    }

    /// Stops recording and returns the recorded fates.
    pub(crate) fn take(&mut self) -> Vec<SettleFate> {
        core::mem::take(self).recorded
    }
}
