//! The queues behind an entity. Service Bus ignores the case of names, so they are stored in lower case.

/// What follows the name of a queue or a subscription in that of its dead-letter queue.
pub const DEAD_LETTERS: &str = "/$deadletterqueue";
/// What stands between a topic and a subscription in the name of the subscription's queue.
pub const SUBSCRIPTIONS: &str = "/subscriptions/";

/// The path of an address, which may be a URL, in lower case.
#[must_use]
pub fn path_of(address: &str) -> String {
    let path = match address.split_once("://") {
        Some((_, rest)) => rest.split_once('/').map_or("", |(_, path)| path),
        None => address,
    };
    path.trim_matches('/').to_lowercase()
}

/// Checks the name of a new queue or topic, or without `may_be_path` of a subscription or a rule.
///
/// # Errors
/// Service Bus would refuse it.
pub fn check_name(name: &str, may_be_path: bool) -> Result<(), String> {
    let is_allowed =
        |it: char| it.is_alphanumeric() || "._-~".contains(it) || it == '/' && may_be_path;
    let is_reserved = format!("{name}/").to_lowercase().contains(SUBSCRIPTIONS);
    if name.split('/').all(|part| !part.is_empty()) && name.chars().all(is_allowed) && !is_reserved
    {
        return Ok(());
    }
    let slashes = if may_be_path {
        ", and slashes between those, but not `/subscriptions`"
    } else {
        ""
    };
    Err(format!(
        "the name {name:?} is invalid; it may have letters, digits, `.`, `-`, `_` and `~`{slashes}"
    ))
}
