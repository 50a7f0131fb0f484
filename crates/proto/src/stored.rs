//! Converts between `ticketrail-core` types and their stored form, `ticketrail.store.v1` bytes, without copying a message body.
//!
//! A follower forwards commands to the leader ([`encode_commands`]), which merges those of all nodes into an entry ([`encode_entry`]).
//! Every node decodes the entry for its state machine ([`decode_entry`]), and later looks up message bodies in it ([`Bodies`]),
//! even after compaction has kept only some of them ([`keep_bodies`]). Checkpoints and snapshot files hold rows
//! ([`encode_row_key`], [`encode_row`]). Bytes that do not decode cause an error, never a panic: the caller stops and reports it.

mod archive;
mod bodies;
mod calls;
mod command;
mod compaction;
mod entry;
mod error;
mod exchange;
mod field;
mod filter;
mod job;
mod kept_bodies;
mod labels;
mod membership;
mod message;
mod pages;
mod partitions;
mod parts;
mod policies;
mod row;
mod row_columns;
mod row_consumers;
mod row_deduplication;
mod row_key;
mod row_parts;
mod row_requests;
mod row_statuses;
mod schedule;
mod settings;
mod shards;
mod tls;
mod transactional;
mod users;

pub use bodies::{Bodies, StoredBody};
pub use calls::{decode_commands, encode_commands};
pub use command::{Origin, StoredCommand, encode_command};
pub use entry::{ENTRY_VERSION, StoredEntry, decode_entry, encode_entry};
pub use error::DecodeError;
pub use exchange::{header_value_bytes, header_value_of};
pub use filter::{field_values, passes_filter};
pub use kept_bodies::{
    Items, Thinning, check_items, decode_bodies, has_items, keep_bodies, keep_from, keep_present,
    may_have_batches, merge_bodies,
};
pub use message::{
    adopt_message, correction_of, decode_message, encode_corrected, encode_message,
    has_ordering_key, without_correction,
};
pub use pages::{decode_page, encode_page};
pub use row::{decode_row, encode_row};
pub use row_key::{decode_row_key, encode_row_key};
