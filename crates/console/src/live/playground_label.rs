//! The label that marks resources created by a playground. The live view raises no alerts for queues with this label.

use ticketrail_client::Labels;

/// The key of the label that marks a playground's resources. Ownership is decided only by this label.
const LABEL: &str = "tr.playground";

/// The labels to put on every resource that the playground in `namespace` creates.
pub(crate) fn labels_of(namespace: &str) -> Labels {
    Labels::from([(LABEL.to_owned(), namespace.to_owned())])
}

/// Whether the namespace, queue or exchange with these labels belongs to a playground. The label's value must equal `namespace`, so that
/// a topology exported from a playground and applied in another namespace does not count as a playground's.
pub(crate) fn is_played(namespace: &str, labels: &Labels) -> bool {
    labels.get(LABEL).is_some_and(|text| text == namespace)
}
