//! The arguments of a binding. Only a headers exchange reads them; on others they tell bindings apart.

use ticketrail_api::v1::header_value::Value;
use ticketrail_api::v1::{HeaderMatch, HeadersMatch};

use crate::declaration::Arguments;
use crate::error::Refusal;

const MATCH: &str = "x-match";
/// The header that the state machine allows on an exchange of any type, and never compares with a message.
const ARGUMENTS: &str = "tr.arguments";
/// How much of the arguments tells bindings apart. The value of a header may not be longer.
const ARGUMENTS_BYTES_MAX: usize = 4 << 10;

/// Returns `headers` of a binding on any but a headers exchange. An unbind must repeat the arguments, or it leaves the binding alone.
#[must_use]
pub fn arguments_as_headers(arguments: &Arguments) -> Vec<HeaderMatch> {
    if arguments.is_empty() {
        return Vec::new();
    }
    let mut json = serde_json::Value::from(arguments.clone()).to_string();
    while json.len() > ARGUMENTS_BYTES_MAX {
        json.pop();
    }
    vec![HeaderMatch {
        key: ARGUMENTS.to_owned(),
        value: Some(Value::Text(json).into()),
    }]
}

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
