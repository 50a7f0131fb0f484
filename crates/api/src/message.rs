//! Hand-written additions to the generated message types. `Debug` shows no payload, because its output ends up in logs.

use std::fmt;

use crate::v1;

impl From<v1::header_value::Value> for v1::HeaderValue {
    fn from(value: v1::header_value::Value) -> Self {
        Self { value: Some(value) }
    }
}

impl v1::Properties {
    /// The key by which the message is ordered: `group_key`, or else `extra.key`. Empty if it has none.
    #[must_use]
    pub fn ordering_key(&self) -> &[u8] {
        match &self.extra {
            Some(extra) if self.group_key.is_empty() => &extra.key,
            _ => self.group_key.as_bytes(),
        }
    }

    /// The [ordering key](Self::ordering_key) as text. A binary key is written as `0x` and hexadecimal digits.
    #[must_use]
    pub fn ordering_key_text(&self) -> String {
        let key = self.ordering_key();
        match str::from_utf8(key) {
            Ok(text) if !self.group_key.is_empty() || !text.contains(char::is_control) => {
                text.to_owned()
            }
            _ => key
                .iter()
                .fold("0x".to_owned(), |text, byte| text + &format!("{byte:02x}")),
        }
    }
}

impl v1::Message {
    /// Whether its body begins as a JSON object does. Filters read no other body.
    #[must_use]
    pub fn may_be_json_object(&self) -> bool {
        let body = self.body.strip_prefix("\u{feff}".as_bytes());
        let body = body.unwrap_or(&self.body);
        body.trim_ascii_start().starts_with(b"{")
    }
}

/// Shows only the body's size and the headers' keys. Header values are hidden because they may contain tokens.
impl fmt::Debug for v1::Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys: Vec<_> = self.headers.iter().map(|header| &header.key).collect();
        f.debug_struct("Message")
            .field("body_bytes", &self.body.len())
            .field("header_keys", &keys)
            .field("properties", &self.properties)
            .finish()
    }
}

/// Shows the size of the payload.
impl fmt::Debug for v1::BackupBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BackupBody")
            .field("index", &self.index)
            .field("payload_bytes", &self.payload.len())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_shows_no_body_and_no_value_of_a_header() {
        let token = v1::Header {
            key: "token".to_owned(),
            value: Some(v1::header_value::Value::Text("secret".to_owned()).into()),
            ..Default::default()
        };
        let message = v1::Message {
            body: "secret".into(),
            headers: vec![token],
            properties: None,
        };
        assert_eq!(
            format!("{message:?}"),
            r#"Message { body_bytes: 6, header_keys: ["token"], properties: None }"#
        );
        let payload = message.body;
        assert_eq!(
            format!("{:?}", v1::BackupBody { index: 7, payload }),
            "BackupBody { index: 7, payload_bytes: 6 }"
        );
    }
}
