//! Tracks the bytes of leased and delayed messages, in a queue whose `max_bytes` counts only ready ones. Other queues pay nothing for it.

use alloc::boxed::Box;

use crate::data::id::{Offset, saturating_u32};
use crate::data::settings::QueueSettings;
use crate::messages::store::MessageStore;
use crate::queue::Queue;

impl QueueSettings {
    pub(crate) fn limits_ready_bytes(&self) -> bool {
        self.rules().limits_count_only_ready && self.max_bytes.is_some()
    }
}

impl Queue {
    /// The number of leased and delayed messages.
    pub(crate) fn unready_count(&self) -> u64 {
        self.group.in_flight.saturating_add(self.group.waiting())
    }

    /// Starts or stops the tracking, as the settings require.
    pub(crate) fn weigh_unready(&mut self, store: &MessageStore) {
        if !self.settings.limits_ready_bytes() {
            self.unready_bytes = None;
        } else if self.unready_bytes.is_none() {
            let mut bytes = 0;
            self.group.each_unready(|first, count| {
                bytes += store[self.source].counted_bytes_of(first, saturating_u32(count))
            });
            self.unready_bytes = Some(Box::new(bytes));
        }
    }

    /// Notes that messages are now leased or delayed.
    #[inline]
    pub(super) fn add_unready(&mut self, store: &MessageStore, first: Offset, count: u64) {
        if let Some(bytes) = self.unready_bytes.as_deref_mut() {
            *bytes += store[self.source].counted_bytes_of(first, saturating_u32(count));
        }
    }

    /// Notes that messages are no longer leased or delayed. They must still be in the store.
    #[inline]
    pub(crate) fn sub_unready(&mut self, store: &MessageStore, first: Offset, count: u64) {
        if let Some(bytes) = self.unready_bytes.as_deref_mut()
            && count > 0
        {
            *bytes = bytes
                .saturating_sub(store[self.source].counted_bytes_of(first, saturating_u32(count)));
        }
    }
}
