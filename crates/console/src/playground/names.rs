//! What things are called in a playground.

/// Namespaces of playgrounds begin so.
const NAMESPACE: &str = "playground-";
/// Where messages go that nobody could work on.
pub(super) const DEAD: &str = "dead";
/// The headers by which a page follows a message: its number, when it was sent, and whether it is drawn.
pub(super) const SENT_MS: &str = "sent_ms";
pub(super) const DRAWN: &str = "drawn";

/// The namespace of a session.
pub(super) fn namespace_of(id: u64) -> String {
    format!("{NAMESPACE}{id:08x}")
}

/// Whether a session would have this namespace: people may begin the names of theirs alike.
pub(super) fn is_of_a_session(namespace: &str) -> bool {
    let digits = namespace.strip_prefix(NAMESPACE).unwrap_or_default();
    u32::from_str_radix(digits, 16).is_ok_and(|id| namespace_of(id.into()) == namespace)
}
