//! Labels, held against the model.

use ticketrail_core::RowKey;

use super::{Difference, Pair, equal, equal_in};

impl Pair {
    /// The core has the labels of the model, and no others.
    pub(super) fn compare_labels(&self) -> Result<(), Difference> {
        if self.model.labels.is_empty() {
            return equal("whether there are labels", &false, &self.core.has_labels());
        }
        for ((namespace, subject), labels) in &self.model.labels {
            let model = labels.iter().map(|(key, text)| (&**key, &**text));
            let core = self.core.labels_by_name(namespace, subject);
            equal_in(
                || format!("labels of {subject:?}"),
                &Ok(model.collect()),
                &core,
            )?;
        }
        let rows = self.core.rows().into_iter();
        let labelled = rows.filter(|(key, _)| matches!(key, RowKey::Labels(_)));
        equal(
            "what has labels",
            &self.model.labels.len(),
            &labelled.count(),
        )
    }
}
