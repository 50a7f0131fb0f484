//! How much a namespace may hold. [`crate::command::SetQuota`] has the rules.

/// The limits of a namespace. 0 means no limit of its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quota {
    /// See [`QuotaUse::queues`].
    pub max_queues: u64,
    /// See [`QuotaUse::bytes`].
    pub max_bytes: u64,
    /// See [`QuotaUse::routes`].
    pub max_routes: u64,
    /// See [`QuotaUse::deduplication_ids`]. With 0, [`crate::limits::NAMESPACE_DEDUPLICATION_IDS_MAX`] applies.
    pub max_deduplication_ids: u64,
}

/// A namespace's current usage, as counted against its quota.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaUse {
    /// Its work queues, streams and consumer groups.
    pub queues: u64,
    /// The sum of [`crate::QueueView::bytes`] over its queues, plus their results and tracebacks, saturating at `u64::MAX`.
    pub bytes: u64,
    /// Its exchanges, bindings and schedules.
    pub routes: u64,
    /// The deduplication ids that its queues and streams remember.
    pub deduplication_ids: u64,
}
