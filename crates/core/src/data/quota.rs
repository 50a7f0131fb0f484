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
}

/// What a namespace holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaUse {
    /// Its work queues, streams and consumer groups.
    pub queues: u64,
    /// The sum of [`crate::QueueView::bytes`] of these, or `u64::MAX` if that is more.
    pub bytes: u64,
    /// Its exchanges and bindings.
    pub routes: u64,
}
