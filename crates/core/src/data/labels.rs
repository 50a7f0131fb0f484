//! Labels: key-value metadata that the state machine stores. It interprets none, except for one in `apply/policies/precedence.rs`.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use crate::data::exchange::Binding;
use crate::data::limits;

/// An object that has labels, by its name in a namespace.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Labelled {
    /// The namespace itself.
    Namespace,
    /// The queue of this name.
    Queue(String),
    /// The exchange of this name.
    Exchange(String),
    /// The binding that is equal to this one.
    Binding(Binding),
}

/// Immutable key-value pairs, sorted by key. They share one reference-counted buffer, so cloning or dropping them costs the same at any size.
/// That matters because listings, checkpoints and deletions handle thousands of label sets while they hold the state lock.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Labels(Option<Arc<Packed>>);

#[derive(PartialEq, Eq)]
struct Packed {
    /// Each key, followed by its text.
    all: String,
    /// For each label, (key length, text length) in bytes.
    lengths: Vec<(usize, usize)>,
}

impl Labels {
    /// Keys and texts, ascending by key.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().flat_map(|packed| {
            let mut rest = packed.all.as_str();
            packed.lengths.iter().map_while(move |(key, text)| {
                let (key, behind) = rest.split_at_checked(*key)?;
                let (text, behind) = behind.split_at_checked(*text)?;
                rest = behind;
                Some((key, text))
            })
        })
    }

    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |packed| packed.lengths.len())
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// The bytes of all keys and texts.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.0.as_ref().map_or(0, |packed| packed.all.len())
    }

    /// Returns these labels without the keys of `remove`, and with all of `set`.
    #[must_use]
    pub fn changed(&self, set: &Self, remove: &[String]) -> Self {
        let mut all: BTreeMap<&str, &str> = self.iter().collect();
        for key in remove {
            all.remove(key.as_str());
        }
        all.into_iter().chain(set.iter()).collect()
    }

    /// Validates the labels of one object. Returns the text of the violated rule, if any.
    #[must_use]
    pub fn wrong(&self) -> Option<&'static str> {
        if self.len() > limits::LABELS_MAX {
            return Some("be up to 1,024 labels, with those that are there: remove some first");
        }
        if self.bytes() > limits::LABELS_BYTES_MAX {
            return Some(
                "be up to 32 KiB of keys and texts, with those that are there: shorten or remove some",
            );
        }
        let is_key = |key: &str| {
            (1..=limits::LABEL_KEY_BYTES_MAX).contains(&key.len())
                && !key.contains(char::is_control)
        };
        let are_keys = self.iter().all(|(key, _)| is_key(key));
        (!are_keys).then_some("have keys of 1 to 255 bytes without control characters")
    }

    /// The bytes that these labels count against [`limits::ALL_LABELS_BYTES_MAX`].
    pub(crate) fn weight(&self) -> usize {
        self.bytes() + self.len() * limits::LABEL_OVERHEAD_BYTES
    }
}

/// If a key is repeated, its last text wins.
impl<'a> FromIterator<(&'a str, &'a str)> for Labels {
    fn from_iter<I: IntoIterator<Item = (&'a str, &'a str)>>(labels: I) -> Self {
        let mut sorted = BTreeMap::new();
        sorted.extend(labels);
        if sorted.is_empty() {
            return Self(None);
        }
        let sorted = || {
            sorted
                .iter()
                .map(|(key, text): (&&str, &&str)| (*key, *text))
        };
        let parts: Vec<&str> = sorted().flat_map(<[&str; 2]>::from).collect();
        Self(Some(Arc::new(Packed {
            all: parts.concat(),
            lengths: sorted()
                .map(|(key, text)| (key.len(), text.len()))
                .collect(),
        })))
    }
}

impl fmt::Debug for Labels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}
