//! A failure for programs: what `--output json` writes to the standard error.

use serde_json::{Value, json};

use super::{Failure, UNKNOWN};

/// The error as JSON with a fixed set of fields. `None` if the text format prints nothing either.
pub(super) fn object(failure: &Failure) -> Option<Value> {
    let (reason, field) = match failure {
        Failure::Cluster { error, .. } => (error.reason(), error.field()),
        Failure::Refused(_) => ("REFUSED", None),
        Failure::Unwell(_) => ("NOT_WELL", None),
        Failure::Usage(_) => ("USAGE", None),
        Failure::Local(_) => ("LOCAL", None),
        Failure::Stopped { .. } => ("STOPPED", None),
        Failure::BrokenPipe => return None,
    };
    let text = failure.lines().join("\n");
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let first = lines.next().unwrap_or_default();
    let message = first.strip_prefix("error: ").unwrap_or(first);
    let message = message
        .strip_suffix(&format!(" ({reason})"))
        .unwrap_or(message);
    let exit_code = failure.exit_code();
    Some(json!({
        "error": {
            "reason": reason,
            "message": message,
            "field": field,
            "hints": lines.collect::<Vec<_>>(),
            "outcome_unknown": exit_code == UNKNOWN,
            "exit_code": exit_code,
        }
    }))
}
