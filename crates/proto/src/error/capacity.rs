//! Client-facing errors for a queue or a namespace that is full.

use std::time::Duration;

use super::commands::SET_QUOTA;
use super::{Problem, Reason};

/// The retry delay suggested when a queue is full. It is short, since consumers free space all the time; producers add their own backoff.
const FULL_RETRY: Duration = Duration::from_millis(100);

/// A queue has no capacity for a message. If the message `never_fits`, a retry cannot help.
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

/// The quota of a namespace has no room for a message. Clients treat it as they treat a full queue.
pub(super) fn quota_full(namespace: &str, limit: u64, never_fits: bool) -> Problem {
    let problem = if never_fits {
        let message = format!(
            "the quota of namespace `{namespace}`, {limit} bytes, is too small for this much at once; publish less at once, or ask an \
             administrator to raise its `max_bytes` with {SET_QUOTA}"
        );
        Problem::new(Reason::QueueTooSmall, message)
    } else {
        let message = format!(
            "namespace `{namespace}` has reached its quota of {limit} bytes, so the message was refused. A worker that publishes before \
             it acknowledges frees no space, unless it does both in one transaction; try again when the namespace contains less, or ask \
             an administrator to raise its `max_bytes` with {SET_QUOTA}"
        );
        Problem::new(Reason::QueueFull, message).retry_after(FULL_RETRY)
    };
    with_quota(problem, namespace, "max_bytes", limit)
}

impl Problem {
    /// The quota of a namespace has no room for a result or a traceback.
    #[must_use]
    pub fn quota_full_for_output(namespace: &str, limit: u64) -> Self {
        let message = format!(
            "the quota of namespace `{namespace}`, {limit} bytes, has no room for this output, so the delivery was not settled; settle it \
             without the output, shorten `keep_results`, or ask an administrator to raise `max_bytes` with {SET_QUOTA}"
        );
        let problem = Self::new(Reason::QueueFull, message);
        with_quota(problem, namespace, "max_bytes", limit)
    }
}

/// A namespace has as many queues or routes as its `quota` allows.
pub(super) fn quota_exceeded(namespace: &str, quota: &str, limit: u64) -> Problem {
    let what = match quota {
        "max_routes" => "exchanges, bindings and schedules",
        _ => "queues, streams and consumer groups",
    };
    let message = format!(
        "namespace `{namespace}` has reached its quota of {what}, which is {limit}; delete some, or ask an administrator to raise its \
         `{quota}` with {SET_QUOTA}"
    );
    with_quota(
        Problem::new(Reason::QuotaExceeded, message),
        namespace,
        quota,
        limit,
    )
}

fn with_quota(problem: Problem, namespace: &str, quota: &str, limit: u64) -> Problem {
    problem
        .with("namespace", namespace)
        .with("quota", quota)
        .with("limit", limit)
        .quota("namespace", format!("its `{quota}` is {limit}"))
}

/// A queue has no room for another key.
pub(super) fn too_many_keys(queue: &str, limit: u64) -> Problem {
    let message = format!(
        "queue `{queue}` has messages with {limit} different ordering keys, its limit, so a message with a new `group_key` was refused; \
         try again after a pause, when consumers have finished some keys, or spread the keys over several queues"
    );
    Problem::new(Reason::TooManyKeys, message)
        .with("queue", queue)
        .with("limit", limit)
        .quota("keys", format!("at most {limit} in a queue"))
        .retry_after(FULL_RETRY)
}

/// The error for reaching the cluster's or namespace's limit on deduplication ids.
/// `window_ms` is `None` if the queue remembers each id until its message is done.
pub(super) fn too_many_deduplication_ids(
    queue: &str,
    window_ms: Option<u64>,
    limit: u64,
    of_namespace: bool,
) -> Problem {
    let scope = if of_namespace { "namespace" } else { "cluster" };
    let (how_long, way_out) = match window_ms {
        Some(ms) => (
            format!("for {}", in_words(ms)),
            "when older ids are forgotten, or shorten `deduplication_window` in the queues that remember the most",
        ),
        None => (
            "until its message is done".to_owned(),
            "when consumers have acknowledged some messages",
        ),
    };
    let message = format!(
        "the {scope} remembers {limit} deduplication ids, its limit, so the message for queue `{queue}` was refused; that queue remembers \
         each id {how_long}; try again after a pause, {way_out}, or publish with a producer instead of a `deduplication_id`; an \
         administrator can raise the limit with `ticketrail namespace quota --max-deduplication-ids`"
    );
    Problem::new(Reason::TooManyDeduplicationIds, message)
        .with("queue", queue)
        .with("limit", limit)
        .with("scope", scope)
        .quota(
            "deduplication ids",
            format!("at most {limit} remembered in a {scope}"),
        )
        .retry_after(FULL_RETRY)
        .with_optional("window_ms", window_ms)
}

/// Formats a duration in the largest unit that represents it exactly.
fn in_words(ms: u64) -> String {
    let units = [(3_600_000, "h"), (60_000, "min"), (1_000, "s")];
    let exact = units
        .into_iter()
        .find(|(unit_ms, _)| ms.is_multiple_of(*unit_ms));
    let (unit_ms, unit) = exact.unwrap_or((1, "ms"));
    format!("{} {unit}", ms / unit_ms)
}

/// The error for a limit below the queue's current contents. `field` is the limit's public name; `there` is how much the queue holds.
pub(super) fn limit_too_low(field: &str, there: u64) -> Problem {
    let (what, key) = match field.ends_with("bytes") {
        true => ("bytes of messages", "bytes"),
        false => ("messages", "messages"),
    };
    let must = format!(
        "be at least {there}, since the queue contains that many {what}; lower it when consumers have acknowledged some, or remove some first \
         (under a policy, this also holds for the limit that would be in effect)"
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
    fn a_quota_is_named_and_only_bytes_that_fit_later_invite_a_retry() {
        let full = |never_fits| Rejection::QuotaFull {
            namespace: "shop".to_owned(),
            limit: 7,
            never_fits,
        };
        let count = |quota| Rejection::QuotaExceeded {
            namespace: "shop".to_owned(),
            quota,
            limit: 7,
        };
        for (rejection, reason, quota) in [
            (full(false), Reason::QueueFull, "max_bytes"),
            (full(true), Reason::QueueTooSmall, "max_bytes"),
            (count("max_queues"), Reason::QuotaExceeded, "max_queues"),
            (count("max_routes"), Reason::QuotaExceeded, "max_routes"),
        ] {
            let problem = Problem::from(&rejection);
            assert_eq!(problem.reason(), reason);
            assert_eq!(problem.wait().is_some(), reason == Reason::QueueFull);
            assert!(problem.message().contains(quota), "{problem}");
            let info = Status::from(problem).get_details_error_info().unwrap();
            assert_eq!(info.metadata["quota"], quota);
            assert_eq!(info.metadata["namespace"], "shop");
        }
    }

    #[test]
    fn too_many_keys_name_the_queue_and_the_bound() {
        let queue = "orders".to_owned();
        let problem = Problem::from(&Rejection::TooManyKeys { queue, limit: 7 });
        assert!(problem.reason().invites_retry());
        assert!(
            problem
                .message()
                .starts_with("queue `orders` has messages with 7 different ordering keys"),
            "{problem}"
        );
        assert!(problem.into_refusal().retry_after.is_some());
    }

    #[test]
    fn too_many_ids_name_the_queue_the_window_and_the_bound() {
        for (window_ms, of_namespace, scope, how_long) in [
            (Some(300_000), true, "namespace", "for 5 min;"),
            (Some(20_500), false, "cluster", "for 20500 ms;"),
            (None, false, "cluster", "until its message is done;"),
        ] {
            let queue = "orders".to_owned();
            let rejection = Rejection::TooManyDeduplicationIds {
                queue,
                window_ms,
                limit: 7,
                of_namespace,
            };
            let refusal = Problem::from(&rejection).into_refusal();
            assert_eq!(refusal.reason, "TOO_MANY_DEDUPLICATION_IDS");
            for part in [&format!("the {scope} remembers 7 "), "`orders`", how_long] {
                assert!(refusal.message.contains(part), "{}", refusal.message);
            }
            assert_eq!(refusal.metadata["scope"], scope);
            let window = window_ms.map(|ms| ms.to_string());
            assert_eq!(refusal.metadata.get("window_ms"), window.as_ref());
            assert!(refusal.retry_after.is_some());
        }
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
mod completeness {
    use ticketrail_core::settings::{QueueSettings, Setting};

    use super::queue_full;
    use crate::checklist::each_setting;

    #[test]
    fn a_full_queue_names_each_limit_that_can_be_raised() {
        let advice = "Name it in `queue_full` in crates/proto/src/error/capacity.rs.";
        let refusal = queue_full("q", false);
        each_setting(advice, |setting| {
            let mut alone = QueueSettings::default();
            if let Some(setting) = Setting::from_public_name(&setting.name) {
                alone.set_number(setting, Some(1));
            }
            !alone.has_limit() || refusal.message().contains(&setting.name)
        });
    }
}
