//! Advice for clients of other brokers' protocols, which cannot make the gRPC calls that errors name.

use super::Problem;

/// Advice that names a call, and what takes its place.
const COMMANDS: [(&str, &str); 11] = [
    ("with CreateNamespace", "with `ticketrail namespace create`"),
    ("with SetQuota or", "with"),
    ("with CreateQueue", "with `ticketrail queue create`"),
    ("with UpdateQueue", "with `ticketrail queue update`"),
    ("with DeleteQueue", "with `ticketrail queue delete`"),
    ("with CreateExchange", "with `ticketrail exchange create`"),
    ("with UpdateExchange", "with `ticketrail exchange update`"),
    ("with DeleteExchange", "with `ticketrail exchange delete`"),
    ("with CreateGroup", "with `ticketrail group create`"),
    ("with UpdateGroup", "with `ticketrail group update`"),
    (", or only look with ReadStream", ""),
];

impl Problem {
    /// The error message, with commands of the command line in place of gRPC calls.
    #[must_use]
    pub fn message_with_commands(&self) -> String {
        let mut message = self.message().to_owned();
        for (call, command) in COMMANDS {
            if message.contains(call) {
                message = message.replace(call, command);
            }
        }
        message
    }
}

#[cfg(test)]
mod tests {
    use super::super::capacity::{queue_full, quota_full};
    use super::*;

    #[test]
    fn the_advice_names_a_command() {
        for (problem, end) in [
            (
                Problem::namespace_not_found("shop"),
                "; create it with `ticketrail namespace create`",
            ),
            (
                queue_full("jobs", false),
                "`max_bytes` with `ticketrail queue update`",
            ),
            (
                quota_full("shop", 1, false),
                "`max_bytes` with `ticketrail namespace quota`",
            ),
        ] {
            let message = problem.message_with_commands();
            assert!(message.ends_with(end), "{message}");
        }
    }
}
