//! The namespace of a request that names none.

use ticketrail_core::limits::DEFAULT_NAMESPACE;

/// The namespace that is meant.
#[must_use]
pub fn namespace_or_default(namespace: &str) -> &str {
    if namespace.is_empty() {
        DEFAULT_NAMESPACE
    } else {
        namespace
    }
}
