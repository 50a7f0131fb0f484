//! Deliveries across the whole state: queues hand out after commands and timers (`hand_out`), failed messages are retried (`retry`),
//! sessions end (`session`), and late settlements still count (`late_settlement`). `recall` takes back what was granted behind a failed message
//! of a key. `preview` tells what the settlements of a transaction will do.
//!
//! The folder `group` decides which consumer is next, and `queue` makes the grant.

mod hand_out;
pub(crate) mod late_settlement;
pub(crate) mod preview;
mod readers;
mod recall;
pub(crate) mod retry;
pub(crate) mod session;
