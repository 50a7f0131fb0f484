//! The key and the deduplication id of a message: given as an option, or taken from its JSON body.

use serde_json::Value;
use ticketrail_client::Message;

use crate::args::MessageKeys;

/// Whether the messages have deduplication ids.
pub(super) fn has_ids(options: &MessageKeys) -> bool {
    options.deduplication_id.is_some() || options.deduplication_id_field.is_some()
}

/// Whether the bodies must be JSON.
pub(super) fn needs_json(options: &MessageKeys) -> bool {
    options.group_key_field.is_some() || options.deduplication_id_field.is_some()
}

/// Checks that `body` has the JSON fields for the key and the deduplication id. The error says what is missing.
pub(super) fn check(options: &MessageKeys, body: &[u8]) -> Result<(), String> {
    for name in [&options.group_key_field, &options.deduplication_id_field] {
        name.as_ref().map(|name| field(body, name)).transpose()?;
    }
    Ok(())
}

/// Sets a message's group key and deduplication id. Its body must have passed [`check`].
pub(super) fn add(options: &MessageKeys, mut message: Message) -> Message {
    let body = message.body().clone();
    let value = |given: &Option<String>, name: &Option<String>| {
        given.clone().or_else(|| field(&body, name.as_ref()?).ok())
    };
    if let Some(key) = value(&options.group_key, &options.group_key_field) {
        message = message.group_key(key);
    }
    if let Some(id) = value(&options.deduplication_id, &options.deduplication_id_field) {
        message = message.deduplication_id(id);
    }
    message
}

fn field(body: &[u8], name: &str) -> Result<String, String> {
    let object: Value = serde_json::from_slice(body).map_err(|_| "is not JSON".to_owned())?;
    let value = match name.starts_with('/') {
        true => object.pointer(name),
        false => object.get(name),
    };
    match value {
        Some(Value::String(text)) if !text.is_empty() => Ok(text.clone()),
        // Accept only integers: floats are rounded when parsed, so two different values could become the same key or id.
        Some(Value::Number(number)) if !number.is_f64() => Ok(number.to_string()),
        Some(_) => Err(format!("has neither text nor a whole number in `{name}`")),
        None => Err(format!("has no field `{name}`")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_text_or_a_whole_number() {
        let body = br#"{"order": 7, "customer": {"id": "ada"}, "note": "", "price": 1.5}"#;
        assert_eq!(field(body, "order").unwrap(), "7");
        assert_eq!(field(body, "/customer/id").unwrap(), "ada");
        for name in ["customer", "note", "price"] {
            assert!(field(body, name).unwrap_err().contains("neither"), "{name}");
        }
        assert_eq!(field(body, "id").unwrap_err(), "has no field `id`");
        assert_eq!(field(b"tea", "id").unwrap_err(), "is not JSON");
    }
}
