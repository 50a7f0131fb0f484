//! Labels, in commands and in rows.

use ticketrail_core::Labels;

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
