//! The default for requests that give no namespace.

use ticketrail_core::limits::DEFAULT_NAMESPACE;

/// Returns the namespace, or the default one if it is empty.
#[must_use]
pub fn namespace_or_default(namespace: &str) -> &str {
    if namespace.is_empty() {
        DEFAULT_NAMESPACE
    } else {
        namespace
    }
}
