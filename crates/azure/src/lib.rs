//! What the entities and rules of Azure Service Bus mean here, for `servicebus` and for the emulator's `Config.json`. It uses no IO.
//!
//! A folder uses only folders that stand before it in this table. An error is a sentence for the user.
//!
//! | folder | subject |
//! | --- | --- |
//! | `duration` | durations of ISO 8601 |
//! | `names` | the queues behind an entity |
//! | `attributes` | the attributes of entities, and their defaults |
//! | `description` | attributes, to and from settings and labels |
//! | `rule` | the rules of subscriptions, as bindings |
//! | `emulator` | `Config.json`, as a topology |
//!
//! Start reading at `description.rs`.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod attributes;
mod description;
mod duration;
mod emulator;
mod names;
mod rule;

pub use attributes::Kind;
pub use description::{Description, KIND_LABEL, Labels, label};
pub use emulator::{is_emulator_config, topology_of_emulator};
pub use names::*;
pub use rule::{CORRELATION_FIELDS, DEFAULT_RULE, Filter, Rule, Typed};
