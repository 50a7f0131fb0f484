//! The settings of queues, exchanges, bindings and schedules, as people and scripts write them.
//!
//! [`SETTINGS`] has a row for each setting of a queue. Flags, update masks, topology files, JSON and the console's form follow from it.

mod convert;
mod field;
mod options;
mod parts;
mod policy;
mod routing;
mod schedule;
mod setting;
mod table;

pub(crate) use convert::retry_options;
pub use convert::{BackoffConflict, Update, declared, holds, never_waits, refuses};
pub use field::{Access, Field, Word, parse_speed};
pub use options::{QueueChanges, QueueOptions, of_a_group, of_a_policy};
pub(crate) use parts::{RETRY_OPTIONS, Wait, parse_wait};
pub use policy::{POLICY_SCOPES, needs_value, parse_scope, scope_word};
pub use routing::{ExchangeType, HeadersMatch, X_MATCH};
pub use schedule::OnMissed;
pub use setting::{Form, Owner, Setting, written_name};
pub use table::SETTINGS;
