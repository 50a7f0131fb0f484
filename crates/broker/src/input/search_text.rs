//! Matches a search text against messages.
//!
//! Most messages do not match, so a first test runs on the undecoded bytes. Any matching message contains one of a few *needles*:
//! the text itself, or the encoding of a header that the text describes.

use bytes::Bytes;
use memchr::memmem::Finder;
use prost::Message as _;
use ticketrail_core::MessageId;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value;

use super::limits::SEARCH_TEXT_BYTES_MAX;

/// The bytes of context that an excerpt shows on each side of the match.
const CONTEXT_BYTES: usize = 60;
/// How many bytes are lowercased at a time: few enough to stay in the L1 cache while they are searched.
const WINDOW_BYTES: usize = 16 << 10;

/// A client's search text, checked against its limits.
#[derive(Debug)]
pub struct SearchText {
    given: String,
    id: Option<MessageId>,
    /// The search text in lower case. All byte patterns are lowercased, so that matching ignores case.
    text: Finder<'static>,
    /// The typed header values that the text parses as. For example, `4711` is also an integer.
    values: Vec<Value>,
    /// If the text has the form `key=value`: the key, and every header value that `value` parses as.
    header: Option<(String, Vec<Value>)>,
    /// The encodings of `values` and `header`.
    encoded: Vec<Finder<'static>>,
}

/// The location of the search text in a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TextMatch {
    /// The first part of the message that contains the text.
    pub(crate) part: v1::MatchedPart,
    /// The match, with some text around it. `…` stands for what is left out.
    pub(crate) excerpt: String,
}

impl SearchText {
    /// Checks a text, and prepares it for searching.
    ///
    /// # Errors
    /// `text` is empty or too long.
    pub fn new(given: String) -> Result<Self, Problem> {
        if !(1..=SEARCH_TEXT_BYTES_MAX).contains(&given.len()) {
            let must = format!("1..{SEARCH_TEXT_BYTES_MAX} bytes, it has {}", given.len());
            return Err(Problem::invalid_field("text", must));
        }
        let lower = given.to_ascii_lowercase();
        let values = typed_values(&given);
        let header = given.split_once('=').map(|(key, value)| {
            let mut values = typed_values(value);
            values.push(Value::Text(value.to_owned()));
            values.push(Value::Bytes(Bytes::copy_from_slice(value.as_bytes())));
            (key.to_owned(), values)
        });
        let encode = |key: &str, value: &Value| {
            let (key, value) = (key.to_owned(), Some(value.clone().into()));
            let header = v1::Header {
                key,
                value,
                ..Default::default()
            };
            let bytes = header.encode_to_vec();
            Finder::new(&bytes.to_ascii_lowercase()).into_owned()
        };
        // Protobuf omits an empty key, so encoding with one gives just the value's bytes, which match under any key.
        let mut encoded: Vec<_> = values.iter().map(|value| encode("", value)).collect();
        if let Some((key, values)) = &header {
            encoded.extend(values.iter().map(|value| encode(key, value)));
        }
        Ok(Self {
            id: given.parse().ok().map(MessageId),
            text: Finder::new(&lower).into_owned(),
            given,
            values,
            header,
            encoded,
        })
    }

    /// The search text as the client gave it.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.given
    }

    /// The text as a message id, if it is one.
    pub(crate) fn id(&self) -> Option<MessageId> {
        self.id
    }

    /// A quick prefilter: returns `false` if no message or routing key in these stored bytes can match. `window` is a scratch buffer.
    pub(crate) fn may_be_in(&self, stored: &[u8], window: &mut Vec<u8>) -> bool {
        let needles = || self.encoded.iter().chain([&self.text]);
        let longest = needles().map(|needle| needle.needle().len()).max();
        let has_any = |lower: &[u8]| needles().find_map(|needle| needle.find(lower));
        find_in_lower(stored, longest.unwrap_or(0), window, has_any).is_some()
    }

    /// Finds the search text in a message or its routing key. The message id is not checked.
    pub(crate) fn find(&self, routing_key: &str, message: &v1::Message) -> Option<TextMatch> {
        let properties = message.properties.as_ref();
        let correlation_id = properties.map_or("", |properties| &properties.correlation_id);
        let found = |part, excerpt: Option<String>| {
            let excerpt = excerpt?;
            Some(TextMatch { part, excerpt })
        };
        let within = |part, bytes: &[u8]| found(part, self.excerpt(bytes));
        let in_headers = || message.headers.iter().find_map(|one| self.in_header(one));
        within(v1::MatchedPart::RoutingKey, routing_key.as_bytes())
            .or_else(|| within(v1::MatchedPart::CorrelationId, correlation_id.as_bytes()))
            .or_else(|| found(v1::MatchedPart::Header, in_headers()))
            .or_else(|| within(v1::MatchedPart::Body, &message.body))
    }

    fn in_header(&self, header: &v1::Header) -> Option<String> {
        let (key, value) = (&header.key, header.value.as_ref()?.value.as_ref()?);
        let is_among = |values: &[Value]| values.iter().any(|one| is_same(one, value));
        if let Some((wanted, values)) = &self.header
            && wanted.eq_ignore_ascii_case(key)
            && is_among(values)
        {
            let (_, spelled) = self.given.split_once('=')?;
            let shown = bytes_of(value).map_or(spelled.into(), String::from_utf8_lossy);
            return Some(format!("{key}={shown}"));
        }
        let shown = match bytes_of(value) {
            Some(bytes) => self.excerpt(bytes)?,
            None => is_among(&self.values).then(|| self.given.clone())?,
        };
        Some(format!("{key}={shown}"))
    }

    fn excerpt(&self, bytes: &[u8]) -> Option<String> {
        let length = self.given.len();
        let find = |lower: &[u8]| self.text.find(lower);
        let at = find_in_lower(bytes, length, &mut Vec::new(), find)?;
        // Cut only at UTF-8 character boundaries. Continuation bytes have the form `0b10xx_xxxx`.
        let is_inside = |place: usize| bytes.get(place).is_some_and(|byte| byte >> 6 == 0b10);
        let mut from = at.saturating_sub(CONTEXT_BYTES);
        while from < at && is_inside(from) {
            from += 1;
        }
        let mut to = bytes.len().min(at + length + CONTEXT_BYTES);
        while to > at + length && is_inside(to) {
            to -= 1;
        }
        let dots = |is_cut| if is_cut { "…" } else { "" };
        let (before, after) = (dots(from > 0), dots(to < bytes.len()));
        let shown = String::from_utf8_lossy(&bytes[from..to]);
        Some(format!("{before}{shown}{after}"))
    }
}

/// Runs `find` over lowercased windows of `bytes`, and returns the position of the first match. `length` is the longest possible match.
fn find_in_lower(
    bytes: &[u8],
    length: usize,
    window: &mut Vec<u8>,
    find: impl Fn(&[u8]) -> Option<usize>,
) -> Option<usize> {
    (0..bytes.len()).step_by(WINDOW_BYTES).find_map(|from| {
        // Windows overlap by `length`, so every match lies entirely within some window.
        let to = bytes.len().min(from + WINDOW_BYTES + length);
        window.clear();
        window.extend(bytes[from..to].iter().map(u8::to_ascii_lowercase));
        find(window).map(|at| from + at)
    })
}

/// The header values that a text parses as, other than text and bytes.
fn typed_values(text: &str) -> Vec<Value> {
    let values = [
        text.parse().ok().map(Value::Integer),
        text.parse().ok().map(Value::Real),
        text.to_ascii_lowercase().parse().ok().map(Value::Boolean),
        text.to_ascii_uppercase().parse().ok().map(Value::Time),
    ];
    values.into_iter().flatten().collect()
}

fn bytes_of(value: &Value) -> Option<&[u8]> {
    match value {
        Value::Text(text) => Some(text.as_bytes()),
        Value::Bytes(bytes) => Some(bytes),
        Value::Integer(_) | Value::Real(_) | Value::Boolean(_) | Value::Time(_) => None,
    }
}

fn is_same(one: &Value, other: &Value) -> bool {
    match bytes_of(one).zip(bytes_of(other)) {
        Some((one, other)) => one.eq_ignore_ascii_case(other),
        None => one == other,
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_proto::stored::encode_message;
    use v1::MatchedPart::{Body, CorrelationId, Header, RoutingKey};

    use super::*;

    /// Searches a message for the text, and asserts that the prefilter on the stored bytes lets any match through.
    fn found(text: &str, message: &v1::Message) -> Option<(v1::MatchedPart, String)> {
        let text = SearchText::new(text.to_owned()).unwrap();
        let found = text.find("eu.Paid", message)?;
        let stored = [&b"eu.Paid"[..], &encode_message(message)].concat();
        assert!(text.may_be_in(&stored, &mut Vec::new()), "{found:?}");
        Some((found.part, found.excerpt))
    }

    fn with_body(body: impl Into<Bytes>) -> v1::Message {
        v1::Message {
            body: body.into(),
            ..v1::Message::default()
        }
    }

    #[test]
    fn each_part_matches_in_either_case() {
        let header = |key: &str, value: Value| v1::Header {
            key: key.to_owned(),
            value: Some(value.into()),
            ..Default::default()
        };
        let noon = "2030-01-02T12:00:00Z";
        let message = v1::Message {
            headers: vec![
                header("Tenant", Value::Text("Acme Ltd".to_owned())),
                header("order", Value::Integer(4_711)),
                header("price", Value::Real(10.5)),
                header("gift", Value::Boolean(true)),
                header("raw", Value::Bytes(Bytes::from_static(b"\xffkey"))),
                header("at", Value::Time(noon.parse().unwrap())),
                header("empty", Value::Text(String::new())),
            ],
            properties: Some(v1::Properties {
                correlation_id: "req-9".to_owned(),
                content_type: "text/plain".to_owned(),
                ..v1::Properties::default()
            }),
            ..with_body("Größe a=b, acme")
        };
        for (text, part, excerpt) in [
            ("PAID", RoutingKey, "eu.Paid"),
            ("Req-9", CorrelationId, "req-9"),
            ("acme", Header, "Tenant=Acme Ltd"),
            ("tenant=ACME ltd", Header, "Tenant=Acme Ltd"),
            ("4711", Header, "order=4711"),
            ("order=4711", Header, "order=4711"),
            ("10.50", Header, "price=10.50"),
            ("gift=True", Header, "gift=True"),
            ("KEY", Header, "raw=\u{fffd}key"),
            (noon, Header, "at=2030-01-02T12:00:00Z"),
            ("empty=", Header, "empty="),
            ("größe", Body, "Größe a=b, acme"),
            ("a=b", Body, "Größe a=b, acme"),
        ] {
            let expected = Some((part, excerpt.to_owned()));
            assert_eq!(found(text, &message), expected, "{text}");
        }
        for text in [
            "tenant",
            "tenant=acme",
            "471",
            "plain",
            "GRÖßE",
            "price=4711",
        ] {
            assert_eq!(found(text, &message), None, "{text}");
        }
    }

    #[test]
    fn a_match_is_found_across_the_end_of_a_window() {
        for before in WINDOW_BYTES - 8..WINDOW_BYTES + 2 {
            let body = format!("{}Needle", "x".repeat(before));
            let excerpt = format!("…{}Needle", "x".repeat(CONTEXT_BYTES));
            assert_eq!(found("needle", &with_body(body)), Some((Body, excerpt)));
        }
    }

    #[test]
    fn an_excerpt_is_cut_between_characters() {
        let body = format!("{0}-needle-{0}", "€".repeat(100));
        let excerpt = format!("…{0}-needle-{0}…", "€".repeat(19));
        assert_eq!(found("needle", &with_body(body)), Some((Body, excerpt)));
    }

    #[test]
    fn bytes_without_the_text_need_no_decoding() {
        let text = SearchText::new("4711".to_owned()).unwrap();
        let stored = encode_message(&with_body("order 4712"));
        assert!(!text.may_be_in(&stored, &mut Vec::new()));
    }
}
