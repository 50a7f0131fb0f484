//! What things are called in a playground.

/// The prefix of playground namespaces. Users' own namespaces may have it too.
const NAMESPACE: &str = "playground-";
/// Where messages go that nobody could work on.
pub(super) const DEAD: &str = "dead";
/// The headers by which a page follows a message: its number, when it was sent, and whether it is drawn.
pub(super) const SENT_MS: &str = "sent_ms";
pub(super) const DRAWN: &str = "drawn";
/// What workers say when they fail.
pub(super) const REASONS: [&str; 3] = [
    "the database did not answer",
    "the customer has no address",
    "the disk is full",
];

/// The name by which a worker is known to the cluster, as on the page.
pub(super) fn worker_name(worker: usize) -> String {
    format!("worker {}", worker + 1)
}

/// The namespace of a session.
pub(super) fn namespace_of(id: u64) -> String {
    format!("{NAMESPACE}{id:08x}")
}
