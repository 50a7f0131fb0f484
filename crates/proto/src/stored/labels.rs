//! Labels, in commands and in rows.

use ticketrail_core::Labels;

use super::field::{Decoded, Field};
use crate::store;

pub(super) fn labels(labels: &Labels) -> Vec<store::Label> {
    let label = |(key, text): (&str, &str)| store::Label {
        key: key.to_owned(),
        text: text.to_owned(),
    };
    labels.iter().map(label).collect()
}

pub(super) fn labels_from(stored: &[store::Label]) -> Labels {
    let labels = stored.iter();
    labels.map(|label| (&*label.key, &*label.text)).collect()
}

impl Field<Vec<store::Label>> for Labels {
    fn to_stored(&self) -> Vec<store::Label> {
        labels(self)
    }

    fn from_stored(stored: Vec<store::Label>, _: &'static str) -> Decoded<Self> {
        Ok(labels_from(&stored))
    }
}
