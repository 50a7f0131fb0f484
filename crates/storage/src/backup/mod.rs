//! A backup: a folder with a consistent copy of one node's state and of the bodies that it refers to.
//!
//! ```text
//! manifest = header sector: whose copy it is, up to which entry, and the length and check of the other files
//! state    = the rows, as the snapshot file that the node wrote
//! bodies   = header sector, record *          record = crc length index payload
//! ```
//!
//! The manifest comes last, when the other files are on disk and were read back: a folder without one is no backup. Nothing in
//! such a folder is ever changed.

mod error;
mod manifest;
mod reader;
mod unfinished;
mod writer;

#[cfg(test)]
mod tests;

pub use error::BackupError;
pub use manifest::BackupManifest;
pub use reader::{Backup, BackupBodies};
pub use writer::BackupWriter;

use crate::header::{Identity, Magic};

const MANIFEST: &str = "manifest";
const NEW_MANIFEST: &str = "manifest.new";
const STATE: &str = "state";
const BODIES: &str = "bodies";

const MANIFEST_MAGIC: Magic = Magic(b"TRBACKU\n");
const BODIES_MAGIC: Magic = Magic(b"TRBKBOD\n");

/// The size of the header before each body: checksum, body length and log index.
const RECORD_HEADER_BYTES: usize = 16;
/// A longer body means damage, since an entry is at most half this size.
const BODY_BYTES_MAX: usize = 64 << 20;
/// Files are read and written in pieces of about this size.
const PIECE_BYTES: usize = 1 << 20;

/// Builds the header of a body's record. Its checksum covers the rest of the header and the body.
fn record_head(owner: Identity, index: u64, body: &[u8]) -> [u8; RECORD_HEADER_BYTES] {
    let mut head = [0; RECORD_HEADER_BYTES];
    head[4..8].copy_from_slice(&(body.len() as u32).to_le_bytes());
    head[8..16].copy_from_slice(&index.to_le_bytes());
    let crc = record_crc(owner, &head, body);
    head[..4].copy_from_slice(&crc.to_le_bytes());
    head
}

fn record_crc(owner: Identity, head: &[u8], body: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c_append(owner.crc_seed(), &head[4..]), body)
}
