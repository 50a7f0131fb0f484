//! The settings of exchanges and bindings.

use std::sync::LazyLock;

use clap::ValueEnum;
use clap::builder::PossibleValue;
use serde::{Deserialize, Deserializer, de};
use ticketrail_client::proto;

/// How an exchange chooses among its bindings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExchangeType(pub proto::ExchangeType);

impl ExchangeType {
    /// The settings of an exchange of this type.
    pub fn settings(self, alternate: Option<String>) -> proto::ExchangeSettings {
        proto::ExchangeSettings {
            r#type: self.0.into(),
            alternate_exchange: alternate.unwrap_or_default(),
            ..Default::default()
        }
    }
}

impl ValueEnum for ExchangeType {
    fn value_variants<'a>() -> &'a [Self] {
        static ALL: LazyLock<Vec<ExchangeType>> =
            LazyLock::new(|| proto::ExchangeType::all().map(ExchangeType).collect());
        &ALL
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        let help = match self.0 {
            proto::ExchangeType::Unspecified => return None,
            proto::ExchangeType::Direct => "Bindings whose key equals the routing key",
            proto::ExchangeType::Fanout => "All bindings",
            proto::ExchangeType::Topic => {
                "Bindings whose pattern matches the routing key, such as '*.error'"
            }
            proto::ExchangeType::Headers => "Bindings whose headers the message has",
        };
        Some(PossibleValue::new(self.0.word()).help(help))
    }
}

impl<'de> Deserialize<'de> for ExchangeType {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        static WORDS: LazyLock<Vec<&str>> =
            LazyLock::new(|| proto::ExchangeType::all().map(|kind| kind.word()).collect());
        let word = String::deserialize(from)?;
        let kind = proto::ExchangeType::from_word(&word).map(Self);
        kind.ok_or_else(|| de::Error::unknown_variant(&word, &WORDS))
    }
}

/// How many headers a message must have.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HeadersMatch {
    /// Every header must match
    #[default]
    All,
    /// At least one header must match
    Any,
}

/// RabbitMQ's header for [`HeadersMatch`]. It is refused with a hint.
pub const X_MATCH: &str = "x-match";
