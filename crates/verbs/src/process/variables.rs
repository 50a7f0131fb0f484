//! The environment variables through which `consume --exec` describes a message to the command that it runs.

const MESSAGE_ID: &str = "TICKETRAIL_MESSAGE_ID";

pub(crate) const HEADER: &str = "TICKETRAIL_HEADER_";

/// These variables are set for every message, if need be to empty, so that none is inherited from an enclosing `consume`.
pub(crate) const OF_A_MESSAGE: [&str; 14] = [
    MESSAGE_ID,
    "TICKETRAIL_QUEUE",
    "TICKETRAIL_GROUP",
    "TICKETRAIL_OFFSET",
    "TICKETRAIL_DELIVERY_COUNT",
    "TICKETRAIL_EXCHANGE",
    "TICKETRAIL_ROUTING_KEY",
    "TICKETRAIL_REPLY_TO",
    "TICKETRAIL_CORRELATION_ID",
    "TICKETRAIL_CONTENT_TYPE",
    "TICKETRAIL_GROUP_KEY",
    "TICKETRAIL_DEDUPLICATION_ID",
    "TICKETRAIL_RECEIPT",
    "TICKETRAIL_PROGRESS_NOTE",
];

/// Whether this process was started, directly or indirectly, by `consume --exec`.
pub(crate) fn is_in_a_command() -> bool {
    std::env::var_os(MESSAGE_ID).is_some()
}

/// Whether `name` is one of the environment variables in which `consume --exec` describes a message.
pub fn is_of_a_message(name: &str) -> bool {
    name.starts_with(HEADER) || OF_A_MESSAGE.contains(&name)
}
