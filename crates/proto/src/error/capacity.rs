//! Refusals of a full queue, in a client's words.

use std::time::Duration;

use super::{Problem, Reason};

/// Consumers remove messages all the time, so a producer looks again soon. If that is in vain, its own pauses grow.
const FULL_RETRY: Duration = Duration::from_millis(100);

/// A queue has no capacity for a message. Where it `never_fits`, no pause helps.
pub(super) fn queue_full(queue: &str, never_fits: bool) -> Problem {
    if never_fits {
        let message = format!(
            "queue `{queue}` is too small for this much at once; publish less at once, or raise its `max_messages` or \
             `max_bytes` with UpdateQueue"
        );
        return Problem::new(Reason::QueueTooSmall, message).with("queue", queue);
    }
    let message = format!(
        "queue `{queue}` is full, so the message was refused; try again after a pause, when consumers have acknowledged some, or raise \
         its `max_messages` or `max_bytes` with UpdateQueue"
    );
    Problem::new(Reason::QueueFull, message)
        .with("queue", queue)
        .quota("queue", "its `max_messages` or `max_bytes`")
        .retry_after(FULL_RETRY)
}

/// `field` is a limit as clients call it, `there` what the queue holds of it.
pub(super) fn limit_too_low(field: &str, there: u64) -> Problem {
    let (what, key) = match field.ends_with("bytes") {
        true => ("bytes of messages", "bytes"),
        false => ("messages", "messages"),
    };
    let must = format!(
        "be at least {there}, since the queue contains that many {what}; lower it when consumers have acknowledged some, or remove some first"
    );
    Problem::field_must(field, must).with(key, there)
}

#[cfg(test)]
mod tests {
    use ticketrail_core::Rejection;
    use tonic::{Code, Status};
    use tonic_types::StatusExt;

    use super::*;

    fn full(never_fits: bool) -> Problem {
        let queue = "orders".to_owned();
        Problem::from(&Rejection::QueueFull { queue, never_fits })
    }

    #[test]
    fn a_full_queue_is_named_and_invites_a_retry() {
        let problem = full(false);
        assert!(problem.reason().invites_retry());
        assert!(problem.message().contains("`orders` is full"), "{problem}");
        let status: Status = problem.into();
        assert_eq!(status.code(), Code::ResourceExhausted);
        let retry = status.get_details_retry_info().unwrap();
        assert_eq!(retry.retry_delay, Some(FULL_RETRY));
        let info = status.get_details_error_info().unwrap();
        assert_eq!(info.metadata["queue"], "orders");
    }

    #[test]
    fn what_never_fits_is_not_tried_again() {
        let problem = full(true);
        assert!(!problem.reason().invites_retry());
        assert!(problem.message().contains("publish less"), "{problem}");
        let status: Status = problem.into();
        assert_eq!(status.code(), Code::FailedPrecondition);
        assert!(status.get_details_retry_info().is_none());
    }

    #[test]
    fn a_limit_below_what_is_there_says_how_much_that_is() {
        for (field, there, expected) in [
            ("settings.max_messages", 7, "that many messages;"),
            ("settings.max_bytes", 9_000, "that many bytes of messages;"),
        ] {
            let status: Status = Problem::from(&Rejection::LimitTooLow { field, there }).into();
            assert_eq!(status.code(), Code::InvalidArgument);
            let begins = format!("`{field}` must be at least {there}, ");
            assert!(status.message().starts_with(&begins), "{status}");
            assert!(status.message().contains(expected), "{status}");
            let bad = status.get_details_bad_request().unwrap();
            assert_eq!(bad.field_violations[0].field, field);
        }
    }
}

#[cfg(test)]
mod forgotten {
    use super::queue_full;
    use crate::checklist::each_setting;

    /// Settings that are called as limits are, and never make a queue full.
    const NO_CAPACITY: [&str; 1] = ["max_deliveries"];

    #[test]
    fn a_full_queue_names_each_limit_that_can_be_raised() {
        let advice = "Name it in `queue_full` in crates/proto/src/error/capacity.rs, or add it to `NO_CAPACITY` there.";
        let refusal = queue_full("q", false);
        each_setting(advice, |setting| {
            let name: &str = &setting.name;
            !name.starts_with("max_")
                || NO_CAPACITY.contains(&name)
                || refusal.message().contains(name)
        });
    }
}
