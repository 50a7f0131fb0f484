//! The label of all that a playground makes. The live view reports no troubles of such queues.

use ticketrail_client::Labels;

/// By this label alone a playground knows what is its own.
const LABEL: &str = "tr.playground";

/// The labels of all that the session of this namespace makes.
pub(crate) fn labels_of(namespace: &str) -> Labels {
    Labels::from([(LABEL.to_owned(), namespace.to_owned())])
}

/// Whether a playground made the namespace, or the queue or exchange in it, that has these labels. The label names its namespace, so that
/// what somebody exports from a playground and applies elsewhere is theirs.
pub(crate) fn is_played(namespace: &str, labels: &Labels) -> bool {
    labels.get(LABEL).is_some_and(|text| text == namespace)
}
