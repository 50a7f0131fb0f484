//! Publishing: a batch in one call (`publish`), or message by message on a stream (`publisher`, on top of `pipeline`). `producers` opens the idempotent producers
//! that both may use. `transact` publishes a batch together with settlements, and `attempts` repeats that. `targets` checks the right to publish.
//! `extra_routing` reads the headers that add routing keys or a delay.
//!
//! Start at `publish`, which also makes the command for the stream.

pub(crate) mod attempts;
mod byte_limits;
pub(crate) mod extra_routing;
pub(crate) mod pipeline;
pub(crate) mod producers;
pub(crate) mod publish;
pub(crate) mod publisher;
mod targets;
pub(crate) mod transact;
