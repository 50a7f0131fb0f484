//! Lets operators inspect and change the messages in a queue. `peek` shows them, `search` finds them by text, and `events` gives their
//! history. `leases` lists and ends leases, `delayed` cancels delayed messages, and `removal` and `replace` change individual messages.
//!
//! Start at `peek`. It scans a queue with `reader` and selects messages with `filter`; the dead-letter code uses both modules too.
//! `partition_offsets` finds where Kafka's clients see a message. `picker` reads ahead for a consumer that takes only some messages.

mod death_headers;
pub(crate) mod delayed;
pub(crate) mod events;
pub(crate) mod filter;
mod free_keys;
pub(crate) mod group_type;
pub(crate) mod keys;
pub(crate) mod leases;
mod partition_offsets;
pub(crate) mod peek;
pub(crate) mod picker;
pub(crate) mod reader;
mod removal;
pub(crate) mod replace;
pub(crate) mod search;
pub(crate) mod values;
