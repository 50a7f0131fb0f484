//! The arguments of a binding. Only a headers exchange reads them; on others they tell bindings apart.

use serde_json::Value as Json;
use ticketrail_api::v1::header_value::Value;
use ticketrail_api::v1::{Binding, HeaderMatch, HeadersMatch};

use crate::declaration::Arguments;
use crate::error::Refusal;

const MATCH: &str = "x-match";
/// Our own argument for the filter of a binding. With it, exported definitions keep their filters.
const FILTER: &str = "x-ticketrail-filter";
/// The header that the state machine allows on an exchange of any type, and never compares with a message.
const ARGUMENTS: &str = "tr.arguments";
/// How much of the arguments tells bindings apart. The value of a header may not be longer.
const ARGUMENTS_BYTES_MAX: usize = 4 << 10;

/// Removes the filter from a binding's arguments, and returns it. Empty means none.
///
/// # Errors
/// It is no text.
pub fn take_filter(arguments: &mut Arguments) -> Result<String, Refusal> {
    match arguments.remove(FILTER) {
        None => Ok(String::new()),
        Some(Json::String(filter)) => Ok(filter),
        Some(_) => Err(Refusal::invalid(FILTER, "it must be a text")),
    }
}

/// Returns `headers` of a binding on any but a headers exchange. An unbind must repeat the arguments, or it leaves the binding alone.
#[must_use]
pub fn arguments_as_headers(arguments: &Arguments) -> Vec<HeaderMatch> {
    if arguments.is_empty() {
        return Vec::new();
    }
    let mut json = Json::from(arguments.clone()).to_string();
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
    arguments.retain(|HeaderMatch { key, .. }| {
        key != MATCH && key != FILTER && (with_x || !key.starts_with("x-"))
    });
    arguments.sort_by(|a, b| a.key.cmp(&b.key));
    arguments.dedup_by(|a, b| a.key == b.key);
    Ok((arguments, rule))
}

/// The arguments of a binding: the reverse of [`arguments_as_headers`] and [`headers_rule`]. Those that were too long to keep are left out.
#[must_use]
pub fn binding_arguments(binding: &Binding) -> Arguments {
    let mut arguments = headers_as_arguments(binding);
    if !binding.filter.is_empty() {
        arguments.insert(FILTER.to_owned(), binding.filter.as_str().into());
    }
    arguments
}

fn headers_as_arguments(binding: &Binding) -> Arguments {
    let headers = binding.headers.as_slice();
    if let [only] = headers
        && only.key == ARGUMENTS
    {
        return serde_json::from_str(text(only).unwrap_or_default()).unwrap_or_default();
    }
    let has_x = headers.iter().any(|header| header.key.starts_with("x-"));
    let mode = match (binding.r#match(), has_x) {
        (HeadersMatch::Unspecified, _) => return Arguments::new(),
        (HeadersMatch::All, false) => "all",
        (HeadersMatch::Any, false) => "any",
        (HeadersMatch::All, true) => "all-with-x",
        (HeadersMatch::Any, true) => "any-with-x",
    };
    let entries = headers.iter().map(|one| (one.key.clone(), json(one)));
    let mut arguments: Arguments = entries.collect();
    arguments.insert(MATCH.to_owned(), mode.into());
    arguments
}

fn json(argument: &HeaderMatch) -> Json {
    match argument.value.as_ref().and_then(|one| one.value.as_ref()) {
        None => Json::Null,
        Some(Value::Text(text)) => text.as_str().into(),
        Some(Value::Integer(number)) => (*number).into(),
        Some(Value::Real(number)) => (*number).into(),
        Some(Value::Boolean(flag)) => (*flag).into(),
        Some(Value::Bytes(bytes)) => String::from_utf8_lossy(bytes).into(),
        Some(Value::Time(time)) => time.seconds.into(),
    }
}

fn text(argument: &HeaderMatch) -> Option<&str> {
    match argument.value.as_ref()?.value.as_ref()? {
        Value::Text(text) => Some(text),
        _ => None,
    }
}
