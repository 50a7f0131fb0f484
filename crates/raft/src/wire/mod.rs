//! The messages between replicas, and the trait that carries them.

pub(crate) mod codec;
pub(crate) mod header;
pub(crate) mod transport;
