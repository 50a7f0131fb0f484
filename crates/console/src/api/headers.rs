//! Message headers as a web form submits them. Each value is a string plus its type, because browsers round large numbers.

use serde::Deserialize;
use serde_json::{Map, Value};
use ticketrail_client::{Bytes, HeaderValue, Message};
use ticketrail_views::correction::{of_type, type_name};
use ticketrail_views::json::binding::{ANY_VALUE, type_word};

use super::messages::header;
use crate::http::answer::Refused;

#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub(super) enum Headers {
    /// A list that keeps the order and the types of the headers.
    Typed(Vec<Typed>),
    /// An object, whose JSON types become the types of the headers.
    Plain(Map<String, Value>),
}

#[derive(Debug, Deserialize)]
pub(super) struct Typed {
    pub(super) key: String,
    /// The value's type, as named by [`type_word`]. In a binding it may also be [`ANY_VALUE`].
    r#type: String,
    #[serde(default)]
    text: String,
}

impl Default for Headers {
    fn default() -> Self {
        Self::Typed(Vec::new())
    }
}

impl Headers {
    /// Adds these headers to `message`.
    pub(super) fn on(self, message: Message) -> Result<Message, Refused> {
        match self {
            Self::Typed(headers) => headers.iter().try_fold(message, |message, header| {
                Ok(message.header(&header.key, header.value()?))
            }),
            Self::Plain(headers) => {
                let add = |message: Message, (key, value)| message.header(key, header(value));
                Ok(headers.into_iter().fold(message, add))
            }
        }
    }
}

impl Typed {
    /// The header value that a binding matches. `None` matches any value.
    pub(super) fn wanted(&self) -> Result<Option<HeaderValue>, Refused> {
        (self.r#type != ANY_VALUE).then(|| self.value()).transpose()
    }

    fn value(&self) -> Result<HeaderValue, Refused> {
        let wrong = |text: String| Refused::field("headers", &text);
        let Self { key, r#type, text } = self;
        let examples = examples();
        let Some((like, example)) = examples.iter().find(|(like, _)| type_word(like) == r#type)
        else {
            let known = examples.map(|(like, _)| type_word(&like)).join(", ");
            return Err(wrong(format!(
                "the type of the header `{key}` must be one of {known}"
            )));
        };
        of_type(like, text).ok_or_else(|| {
            wrong(format!(
                "the header `{key}` must be {}, such as {example}: correct its value, or choose the type text",
                type_name(like)
            ))
        })
    }
}

/// For each header type: (a placeholder value of that type, an example of valid input).
fn examples() -> [(HeaderValue, &'static str); 6] {
    let time = prost_types::Timestamp::default();
    [
        (HeaderValue::Text(String::new()), "Bern"),
        (HeaderValue::Integer(0), "-12"),
        (HeaderValue::Real(0.0), "10.5"),
        (HeaderValue::Boolean(false), "true"),
        (HeaderValue::Bytes(Bytes::new()), "/wA="),
        (HeaderValue::Time(time), "2026-01-31T12:00:00Z"),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_views::json::message::header_text;

    fn typed(kind: &str, text: &str) -> Typed {
        Typed {
            key: "serial".to_owned(),
            r#type: kind.to_owned(),
            text: text.to_owned(),
        }
    }

    #[test]
    fn each_example_is_read_as_it_is_written() {
        for (like, example) in examples() {
            let value = typed(type_word(&like), example).value().unwrap();
            assert_eq!(type_word(&value), type_word(&like));
            assert_eq!(header_text(&value), example);
        }
    }

    #[test]
    fn a_value_that_does_not_fit_is_named() {
        for (kind, text) in [
            ("integer", "9223372036854775808"),
            ("integer", "1.5"),
            ("time", "noon"),
            ("colour", "red"),
            (ANY_VALUE, ""),
        ] {
            let refused = typed(kind, text).value().unwrap_err();
            assert!(format!("{refused:?}").contains("`serial`"), "{refused:?}");
        }
        assert_eq!(typed(ANY_VALUE, "").wanted().unwrap(), None);
    }
}
