//! Passes ids and offsets between browser and console without loss. Browsers round numbers beyond 2^53, so those are sent as strings.

use serde::Deserialize;
use serde_json::Value;

/// The largest integer that a browser can distinguish from its neighbours.
const BROWSER_INTEGER_MAX: u64 = (1 << 53) - 1;

/// An id or an offset from a page: a number, or its digits as text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Value")]
pub(in crate::api) struct Exact(pub(in crate::api) u64);

impl TryFrom<Value> for Exact {
    type Error = String;

    fn try_from(given: Value) -> Result<Self, String> {
        let number = given.as_u64().or_else(|| given.as_str()?.parse().ok());
        let wrong =
            || format!("an id or an offset must be a whole number from 0, and {given} is not");
        number.map(Self).ok_or_else(wrong)
    }
}

impl From<Exact> for u64 {
    fn from(exact: Exact) -> Self {
        exact.0
    }
}

/// The object with its ids and its `offset` as text, if a browser would round them.
pub(in crate::api) fn with_exact_ids(mut object: Value) -> Value {
    for name in ["message_id", "replaced_by", "offset"] {
        if let Some(value) = object.get_mut(name)
            && let Some(number) = value.as_u64()
            && number > BROWSER_INTEGER_MAX
        {
            *value = number.to_string().into();
        }
    }
    object
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_id_comes_back_from_a_browser_as_it_went() {
        for id in [0, BROWSER_INTEGER_MAX, (1 << 53) + 1, u64::MAX] {
            let mut told = with_exact_ids(json!({ "message_id": id, "offset": id }));
            for name in ["message_id", "offset"] {
                let in_browser = match told[name].as_f64() {
                    Some(rounded) => json!(rounded as u64),
                    None => told[name].take(),
                };
                assert_eq!(Exact::try_from(in_browser), Ok(Exact(id)));
            }
        }
        for wrong in [json!(-1), json!(1.5), json!("1e3"), json!(null)] {
            assert!(Exact::try_from(wrong).is_err());
        }
    }
}
