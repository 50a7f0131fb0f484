//! Formats failed deliveries: how many, and how and why the last one failed. Reasons are untrusted consumer text, never printed raw.

use ticketrail_client::{FailureKind, Failures};
use ticketrail_views::text::units::count_of;

use super::message::shorten;
use super::name;

/// How many characters of a reason fit a column.
const REASON_CHARS: usize = 40;

/// Summarises a message's failures, as in `failed 3 times, last nacked: no gas`.
pub(crate) fn text(failures: &Failures) -> String {
    let last = last(failures.kind(), &failures.reason);
    match failures.count {
        1 => format!("{}, {last}", times(failures)),
        _ => format!("{}, last {last}", times(failures)),
    }
}

/// The short form for a table row: `failed 3 times: no gas`.
pub(super) fn in_short(failures: &Failures) -> String {
    format!("{}: {}", times(failures), why_in_short(failures))
}

/// The beginning of the last reason, or how the delivery failed if it has none.
pub(super) fn why_in_short(failures: &Failures) -> String {
    match failures.reason.as_str() {
        "" => in_words(failures.kind()).to_owned(),
        reason => shorten(reason, REASON_CHARS),
    }
}

/// One failed delivery: `nacked: no gas`, `lease expired`.
pub(super) fn last(kind: FailureKind, reason: &str) -> String {
    match reason {
        "" => in_words(kind).to_owned(),
        reason => format!("{}: {}", in_words(kind), name(reason)),
    }
}

fn times(failures: &Failures) -> String {
    let count = failures.count.into();
    format!("failed {}", count_of(count, "time"))
}

fn in_words(kind: FailureKind) -> &'static str {
    match kind {
        FailureKind::Unspecified => "not recorded",
        FailureKind::Nacked => "nacked",
        FailureKind::Rejected => "rejected",
        FailureKind::LeaseExpired => "lease expired",
        FailureKind::ConsumerLost => "consumer lost",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failures(count: u32, kind: FailureKind, reason: &str) -> Failures {
        Failures {
            count,
            kind: kind.into(),
            reason: reason.to_owned(),
        }
    }

    #[test]
    fn without_a_reason_the_kind_says_why() {
        let nacked = failures(3, FailureKind::Nacked, "no gas");
        assert_eq!(text(&nacked), "failed 3 times, last nacked: no gas");
        assert_eq!(in_short(&nacked), "failed 3 times: no gas");
        let expired = failures(1, FailureKind::LeaseExpired, "");
        assert_eq!(text(&expired), "failed 1 time, lease expired");
        assert_eq!(why_in_short(&expired), "lease expired");
    }

    #[test]
    fn a_reason_cannot_command_the_terminal() {
        let odd = failures(1, FailureKind::Rejected, "no\n\u{1b}[2J\u{202e}gas");
        let escaped = r#"failed 1 time, rejected: "no\u{a}\u{1b}[2J\u{202e}gas""#;
        assert_eq!(text(&odd), escaped);
        assert_eq!(why_in_short(&odd), "no  [2J gas");
    }
}
