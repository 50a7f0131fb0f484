//! Operations on lists and streams, for a protocol that names messages by their places and has neither sessions nor receipts.
//!
//! One call performs many [`Operation`]s together. `commands` makes the commands of those that write, and `adapt` fits them to this node's
//! state. They go into one entry. Reads are not in the log: `reads` answers them between the commands, while this node applies that entry
//! (`transcript`). `answers` explains the outcomes, and `remainder` finishes large removals. A client that finds nothing can wait in a line (`waiting`).
//! With an archive, a call reads its messages before its entry (`prefetch`), and before it answers (`handover`).
//!
//! Start at `types`, then `perform`.

mod adapt;
mod answers;
mod commands;
mod fetched;
mod found;
mod handover;
mod load;
mod perform;
mod prefetch;
mod reads;
mod remainder;
mod reports;
mod search;
mod transcript;
mod types;
mod waiting;

pub use self::found::FoundMessages;
pub use self::load::{Load, READ_MESSAGES_MAX};
pub use self::types::*;
pub use self::waiting::{Turn, Waiter};
