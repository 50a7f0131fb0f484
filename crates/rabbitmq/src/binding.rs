//! The arguments of a binding. Only a headers exchange reads them.

use ticketrail_api::v1::header_value::Value;
use ticketrail_api::v1::{HeaderMatch, HeadersMatch};

use crate::error::Refusal;

const MATCH: &str = "x-match";

/// Returns `headers` and `match` of a binding on a headers exchange. Give a void argument no value: it asks only that the header exists.
///
/// # Errors
/// `x-match` has an unknown value.
pub fn headers_rule(
    mut arguments: Vec<HeaderMatch>,
) -> Result<(Vec<HeaderMatch>, HeadersMatch), Refusal> {
    let mode = arguments.iter().find(|argument| argument.key == MATCH);
    let (rule, with_x) = match mode.map(text) {
        None | Some(Some("all")) => (HeadersMatch::All, false),
        Some(Some("any")) => (HeadersMatch::Any, false),
        Some(Some("all-with-x")) => (HeadersMatch::All, true),
        Some(Some("any-with-x")) => (HeadersMatch::Any, true),
        Some(_) => {
            let why = "it must be `all`, `any`, `all-with-x` or `any-with-x`";
            return Err(Refusal::invalid(MATCH, why));
        }
    };
    arguments.retain(|HeaderMatch { key, .. }| key != MATCH && (with_x || !key.starts_with("x-")));
    arguments.sort_by(|a, b| a.key.cmp(&b.key));
    arguments.dedup_by(|a, b| a.key == b.key);
    Ok((arguments, rule))
}

fn text(argument: &HeaderMatch) -> Option<&str> {
    match argument.value.as_ref()?.value.as_ref()? {
        Value::Text(text) => Some(text),
        _ => None,
    }
}
