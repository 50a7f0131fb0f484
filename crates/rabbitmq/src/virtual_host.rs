//! A virtual host is the namespace of the same name, except that `/` is `default`.

const DEFAULT_NAMESPACE: &str = "default";

/// The namespace of a virtual host. Some clients send an empty name for an address that ends in a slash.
#[must_use]
pub fn namespace_of(virtual_host: &str) -> &str {
    match virtual_host {
        "/" | "" => DEFAULT_NAMESPACE,
        name => name,
    }
}

/// The virtual host of a namespace.
#[must_use]
pub fn virtual_host_of(namespace: &str) -> &str {
    match namespace {
        DEFAULT_NAMESPACE => "/",
        name => name,
    }
}
