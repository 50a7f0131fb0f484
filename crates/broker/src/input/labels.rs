//! Validates labels, and the resources that they are attached to.

use std::collections::BTreeMap;

use ticketrail_core::limits::{LABEL_KEY_BYTES_MAX, LABELS_MAX};
use ticketrail_core::{Labelled, Labels};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::update_labels_request::Subject;

use super::check::at_most;
use crate::input::check;
use crate::input::valid::Valid;

impl Valid<Labels> {
    /// The labels that a client sets in `field`.
    ///
    /// # Errors
    /// There are too many labels, or one is invalid.
    pub fn labels(wire: &BTreeMap<String, String>, field: &str) -> Result<Self, Problem> {
        // One label over the maximum is enough to detect that there are too many.
        let enough = wire.iter().take(LABELS_MAX + 1);
        let labels: Labels = enough.map(|(key, text)| (&**key, &**text)).collect();
        match labels.wrong() {
            Some(must) => Err(Problem::field_must(field, must)),
            None => Ok(Self(labels)),
        }
    }

    /// No labels.
    #[must_use]
    pub fn no_labels() -> Self {
        Self(Labels::default())
    }
}

impl Valid<Labelled> {
    /// Validates the resource whose labels are to change.
    ///
    /// # Errors
    /// The subject is absent or invalid.
    pub fn label_subject(wire: Option<Subject>) -> Result<Self, Problem> {
        let subject = match wire {
            Some(Subject::NamespaceItself(true)) => Ok(Labelled::Namespace),
            Some(Subject::Queue(name)) => {
                check::name(&name, "queue").map(|()| Labelled::Queue(name))
            }
            Some(Subject::Exchange(name)) => {
                check::name(&name, "exchange").map(|()| Labelled::Exchange(name))
            }
            Some(Subject::Binding(binding)) => {
                Ok(Labelled::Binding(Valid::binding(Some(binding))?.0))
            }
            Some(Subject::NamespaceItself(false)) | None => {
                let must = "given: `queue`, `exchange`, `binding`, or `namespace_itself` as true";
                Err(Problem::invalid_field("subject", must))
            }
        };
        subject.map(Self)
    }
}

/// Checks the label keys that an update removes. `set` has the labels that the same update sets.
pub(crate) fn check_removed_labels(remove: &[String], set: &Labels) -> Result<(), Problem> {
    if remove.len() > LABELS_MAX {
        let must = format!("up to {LABELS_MAX} keys, it has {}", remove.len());
        return Err(Problem::invalid_field("remove", must));
    }
    for (place, key) in remove.iter().enumerate() {
        let field = format!("remove[{place}]");
        at_most(key.len(), LABEL_KEY_BYTES_MAX, &field)?;
        if set.iter().any(|(set, _)| set == key) {
            let must = format!("a key that is not set in the same call, as `{key}` is");
            return Err(Problem::invalid_field(field, must));
        }
    }
    Ok(())
}
