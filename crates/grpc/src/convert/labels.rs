use std::collections::BTreeMap;

use ticketrail_broker::check::at_most;
use ticketrail_core::Labels;
use ticketrail_core::limits::{LABEL_KEY_BYTES_MAX, LABELS_MAX};
use ticketrail_proto::error::Problem;

use super::Checked;

/// Labels as clients give and get them.
pub(crate) type WireLabels = BTreeMap<String, String>;

/// Labels that a client sets, in this field.
pub(crate) fn labels(wire: &WireLabels, field: &str) -> Checked<Labels> {
    // One label over the maximum is enough to detect that there are too many.
    let enough = wire.iter().take(LABELS_MAX + 1);
    let labels: Labels = enough.map(|(key, text)| (&**key, &**text)).collect();
    match labels.wrong() {
        Some(must) => Err(Problem::field_must(field, must)),
        None => Ok(labels),
    }
}

/// Checks the keys that a client removes while it sets others.
pub(crate) fn removed_labels(remove: &[String], set: &WireLabels) -> Checked<()> {
    if remove.len() > LABELS_MAX {
        let must = format!("up to {LABELS_MAX} keys, it has {}", remove.len());
        return Err(Problem::invalid_field("remove", must));
    }
    for (place, key) in remove.iter().enumerate() {
        let field = format!("remove[{place}]");
        at_most(key.len(), LABEL_KEY_BYTES_MAX, &field)?;
        if set.contains_key(key) {
            let must = format!("a key that is not set in the same call, as `{key}` is");
            return Err(Problem::invalid_field(field, must));
        }
    }
    Ok(())
}

/// The labels whose keys start with `prefix`, as a client sees them.
pub(crate) fn labels_to_proto(labels: &Labels, prefix: &str) -> WireLabels {
    let wanted = labels.iter().filter(|(key, _)| key.starts_with(prefix));
    wanted
        .map(|(key, text)| (key.to_owned(), text.to_owned()))
        .collect()
}
