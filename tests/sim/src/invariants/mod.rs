//! What must be true, one file each. Each is told what happened, in order, and says what is wrong
//! with it; none knows of the simulation.

mod committed;
mod conservation;
mod deliveries;
mod generations;
mod given_up;
mod groups;
mod invoices;
mod lists;
mod memberships;
mod named_consumers;
mod objects;
mod occurrences;
mod offsets;
mod partitions;
mod payloads;
mod record_keys;
mod redeliveries;
mod replay;
mod replicas;
mod retention;
mod routing;
mod statuses;
mod time;
mod writes;

pub use committed::{Committed, Place, Written};
pub use conservation::conserved;
pub use deliveries::{DeadLetters, Delivered, Deliveries};
pub use generations::{Generations, Positions, positions_kept};
pub use given_up::not_dropped;
pub use groups::{Groups, Progress};
pub use invoices::{Order, invoiced_once_in_order};
pub use lists::{Lists, multis_are_whole};
pub use memberships::Memberships;
pub use named_consumers::NamedConsumers;
pub use objects::ObjectNames;
pub use occurrences::{INTERVAL_MS, Occurrences};
pub use offsets::Offsets;
pub use partitions::{Batches, Partition};
pub use payloads::{Payloads, message_at};
pub use record_keys::RecordKeys;
pub use redeliveries::Redeliveries;
pub use replay::{Gone, Replay};
pub use replicas::Replicas;
pub use retention::{Kept, Limits, Retention};
pub use routing::{connected, whole};
pub use statuses::{Ending, Statuses};
pub use time::ReplicatedTime;
pub use writes::Writes;

/// What is wrong, in words.
pub type Violation = String;
