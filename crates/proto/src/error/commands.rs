//! Advice for clients of other brokers' protocols, which cannot make the gRPC calls that errors name.

use super::Problem;

pub(super) const SET_QUOTA: &str = "SetQuota or `ticketrail namespace quota`";
pub(super) const OR_READ_STREAM: &str = ", or only look with ReadStream";

/// A call's name, or a phrase that errors take from here, and what takes its place. The blank spares a queue that is named like a call.
const COMMANDS: [(&str, &str); 11] = [
    (" CreateNamespace", " `ticketrail namespace create`"),
    (SET_QUOTA, "`ticketrail namespace quota`"),
    (" CreateQueue", " `ticketrail queue create`"),
    (" UpdateQueue", " `ticketrail queue update`"),
    (" DeleteQueue", " `ticketrail queue delete`"),
    (" CreateExchange", " `ticketrail exchange create`"),
    (" UpdateExchange", " `ticketrail exchange update`"),
    (" DeleteExchange", " `ticketrail exchange delete`"),
    (" CreateGroup", " `ticketrail group create`"),
    (" UpdateGroup", " `ticketrail group update`"),
    (OR_READ_STREAM, ""),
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
