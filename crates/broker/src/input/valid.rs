//! [`Valid`], the proof that a part of a request was validated. Each constructor is defined next to the checks that it runs.

use std::ops::Deref;

use ticketrail_core::{QueueChanges, QueueSettings};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use super::queue_settings;
use crate::input::check;
use crate::input::limits::PAGE_MAX;
use crate::input::names::QueueRef;

/// A value that has passed the broker's checks. A protocol gets one only from a constructor that checks it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Valid<T>(pub(crate) T);

impl<T> Deref for Valid<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl Valid<QueueSettings> {
    /// The declared settings of a work queue or a stream.
    ///
    /// # Errors
    /// A setting is invalid, or does not apply.
    pub fn queue_settings(given: Option<&v1::QueueSettings>) -> Result<Self, Problem> {
        queue_settings::of_queue(given).map(Self)
    }

    /// The declared settings of a consumer group.
    ///
    /// # Errors
    /// A setting is invalid, or does not apply.
    pub fn group_settings(given: Option<&v1::QueueSettings>) -> Result<Self, Problem> {
        queue_settings::of_group(given).map(Self)
    }
}

impl Valid<QueueChanges> {
    /// What an update changes in a queue or group whose settings are `now`.
    ///
    /// # Errors
    /// A setting is invalid, or does not apply.
    pub fn changes(
        update: &queue_settings::Update,
        queue: QueueRef<'_>,
        now: &QueueSettings,
    ) -> Result<Self, Problem> {
        match queue.group() {
            Some(_) => update.of_group(now).map(Self),
            None => update.of(now).map(Self),
        }
    }

    /// The change that pauses or resumes a queue's deliveries.
    #[must_use]
    pub fn paused(paused: bool) -> Self {
        Self(QueueChanges {
            paused: Some(paused),
            ..QueueChanges::default()
        })
    }

    /// The change that lets only one consumer at a time get messages.
    #[must_use]
    pub fn single_active_consumer() -> Self {
        Self(QueueChanges {
            single_active_consumer: Some(true),
            ..QueueChanges::default()
        })
    }
}

/// A validated page size: the maximum number of items on a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageSize(usize);

impl PageSize {
    /// The field `page_size`, or `default` if it is absent.
    ///
    /// # Errors
    /// The size is out of bounds.
    pub fn new(asked: Option<u32>, default: u32) -> Result<Self, Problem> {
        let size = check::within(asked.unwrap_or(default), 1..=PAGE_MAX, "page_size")?;
        Ok(Self(size as usize))
    }

    /// The number of items.
    #[must_use]
    pub fn get(self) -> usize {
        self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_have_bounds() {
        let page_size = |asked, default| PageSize::new(asked, default).map(PageSize::get);
        assert_eq!(page_size(None, 100), Ok(100));
        assert_eq!(page_size(Some(1_000), 100), Ok(1_000));
        assert!(page_size(Some(0), 100).is_err());
        assert!(page_size(Some(1_001), 100).is_err());
    }
}
