//! Reads certificates and keys. Nothing here decides whom to trust.

pub(crate) mod certificate;
pub(crate) mod der;
pub(crate) mod key;
pub(crate) mod pem;
