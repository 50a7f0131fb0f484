//! The list and the names of the exchange types, for every crate that shows or reads one.

use crate::v1::ExchangeType;

impl ExchangeType {
    /// All types that the proto file has, except `Unspecified`.
    pub fn all() -> impl Iterator<Item = Self> {
        (1..=u8::MAX).filter_map(|number| Self::try_from(i32::from(number)).ok())
    }

    /// The name on the command line, in a topology file and in JSON: `topic`.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Direct => "direct",
            Self::Fanout => "fanout",
            Self::Topic => "topic",
            Self::Headers => "headers",
        }
    }

    /// The type that has this [`word`](Self::word).
    #[must_use]
    pub fn from_word(word: &str) -> Option<Self> {
        Self::all().find(|kind| kind.word() == word)
    }
}
