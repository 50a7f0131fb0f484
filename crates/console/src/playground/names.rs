//! What things are called in a playground.

/// The name of the playground's dead-letter queue.
pub(super) const DEAD: &str = "dead";
/// The headers that say when a message was sent, and whether the page draws it.
pub(super) const SENT_MS: &str = "sent_ms";
pub(super) const DRAWN: &str = "drawn";
/// The failure reasons that simulated workers report.
pub(super) const REASONS: [&str; 3] = [
    "the database did not answer",
    "the customer has no address",
    "the disk is full",
];

/// The name by which a worker is known to the cluster, as on the page.
pub(super) fn worker_name(worker: usize) -> String {
    format!("worker {}", worker + 1)
}

/// The namespace of a session. Users' own namespaces may have the same prefix.
pub(super) fn namespace_of(id: u64) -> String {
    format!("playground-{id:08x}")
}
