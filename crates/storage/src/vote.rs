//! The vote file: two slots with two copies each, one sync per vote.
//!
//! A new vote overwrites the slot with the older vote, as two copies in separate pages, and is acknowledged after the sync.
//! So an acknowledged vote has two good copies: a torn write can only affect the slot being written, and damage to one copy
//! can be distinguished from a torn write because the other copy is intact. Log batches carry the last vote's sequence number,
//! so opening the log detects a vote file that was rolled back.

use std::io;
use std::sync::Arc;

use bytes::Bytes;

use crate::disk::{Disk, DiskFile, open_file, read_up_to, replace_file};
use crate::error::StorageError;
use crate::header::{self, HEADER_BYTES, Identity, Magic, u32_at, u64_at};

pub(crate) const FILE: &str = "vote";
const NEW_FILE: &str = "vote.new";
const MAGIC: Magic = Magic(b"TRVOTE1\n");

/// The page size. Each copy of a vote gets its own page, so that damage to one page cannot destroy two copies.
const PAGE_BYTES: usize = 4096;
/// Largest vote, in bytes.
pub(crate) const VOTE_BYTES_MAX: usize = 256;
/// The header of each copy: checksum, length and sequence number.
const COPY_HEADER_BYTES: usize = 16;
const COPIES: u64 = 2;
const FILE_BYTES: u64 = PAGE_BYTES as u64 * (1 + 2 * COPIES);

/// The open vote file; owned by the one thread that writes.
pub(crate) struct VoteFile {
    file: Arc<dyn DiskFile>,
    owner: Identity,
    sequence: u64,
}

/// What was found when the file was opened.
#[derive(Default)]
pub(crate) struct FoundVote {
    pub(crate) vote: Option<Bytes>,
    pub(crate) sequence: u64,
    /// Copies that were damaged or torn and have been written again.
    pub(crate) copies_repaired: u32,
}

impl VoteFile {
    /// Creates an empty vote file: durable with its name when this returns.
    pub(crate) fn create(disk: &dyn Disk, owner: Identity) -> io::Result<()> {
        let mut bytes = vec![0; FILE_BYTES as usize];
        bytes[..HEADER_BYTES].copy_from_slice(&header::encode(MAGIC, owner, &[]));
        replace_file(disk, FILE, NEW_FILE, &bytes)
    }

    pub(crate) fn open(
        disk: &dyn Disk,
        owner: Identity,
    ) -> Result<(Self, FoundVote), StorageError> {
        let file = open_file(disk, FILE)?;
        header::read(MAGIC, owner, FILE, &*file)?;
        let mut slots = [[None, None], [None, None]];
        for (slot, copies) in slots.iter_mut().enumerate() {
            for (copy, found) in copies.iter_mut().enumerate() {
                *found = read_copy(&*file, owner, slot as u64, copy as u64)?;
            }
        }
        let best = slots
            .iter()
            .flatten()
            .flatten()
            .max_by_key(|found| found.0)
            .cloned();
        let mut vote_file = Self {
            file,
            owner,
            sequence: best.as_ref().map_or(0, |found| found.0),
        };
        let Some((sequence, vote)) = best else {
            // No copy is valid, so no vote was ever acknowledged: an acknowledged vote has two copies, and a bit flip destroys only one.
            return Ok((vote_file, FoundVote::default()));
        };
        let whole = slots[(sequence % 2) as usize]
            .iter()
            .flatten()
            .filter(|found| found.0 == sequence)
            .count() as u32;
        let copies_repaired = COPIES as u32 - whole;
        // The vote that was read may not be durable: the process may have died before the sync, or the sync failed, which no
        // later sync repairs. So it is rewritten, one copy at a time, which keeps one copy intact at any moment.
        for copy in 0..COPIES {
            vote_file
                .write_copy(sequence, copy, &vote)
                .map_err(|e| StorageError::io("write", FILE, e))?;
        }
        Ok((
            vote_file,
            FoundVote {
                vote: Some(vote),
                sequence,
                copies_repaired,
            },
        ))
    }

    /// Saves a vote; durable when this returns.
    pub(crate) fn save(&mut self, vote: &Bytes) -> io::Result<()> {
        let sequence = self.sequence + 1;
        self.write_slot(sequence, vote)?;
        self.sequence = sequence;
        Ok(())
    }

    pub(crate) fn file(&self) -> &Arc<dyn DiskFile> {
        &self.file
    }

    pub(crate) fn sequence(&self) -> u64 {
        self.sequence
    }

    fn write_slot(&mut self, sequence: u64, vote: &[u8]) -> io::Result<()> {
        let slot = self.page(sequence, vote).repeat(COPIES as usize);
        self.file.write_at(&slot, copy_offset(sequence % 2, 0))?;
        self.file.sync_data()
    }

    fn write_copy(&mut self, sequence: u64, copy: u64, vote: &[u8]) -> io::Result<()> {
        let page = self.page(sequence, vote);
        self.file.write_at(&page, copy_offset(sequence % 2, copy))?;
        self.file.sync_data()
    }

    /// One copy of a vote.
    fn page(&self, sequence: u64, vote: &[u8]) -> Vec<u8> {
        let mut page = vec![0; PAGE_BYTES];
        page[4..8].copy_from_slice(&(vote.len() as u32).to_le_bytes());
        page[8..16].copy_from_slice(&sequence.to_le_bytes());
        page[COPY_HEADER_BYTES..COPY_HEADER_BYTES + vote.len()].copy_from_slice(vote);
        let crc = checksum(self.owner, &page[4..COPY_HEADER_BYTES + vote.len()]);
        page[..4].copy_from_slice(&crc.to_le_bytes());
        page
    }
}

fn copy_offset(slot: u64, copy: u64) -> u64 {
    (1 + slot * COPIES + copy) * PAGE_BYTES as u64
}

fn checksum(owner: Identity, bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(owner.crc_seed(), bytes)
}

fn read_copy(
    file: &dyn DiskFile,
    owner: Identity,
    slot: u64,
    copy: u64,
) -> Result<Option<(u64, Bytes)>, StorageError> {
    let offset = copy_offset(slot, copy);
    let page = read_up_to(file, offset, COPY_HEADER_BYTES + VOTE_BYTES_MAX)
        .map_err(|e| StorageError::io("read", FILE, e))?;
    if page.len() < COPY_HEADER_BYTES {
        return Err(StorageError::damaged(FILE, offset, "the file is too short"));
    }
    let length = u32_at(&page, 4) as usize;
    let sequence = u64_at(&page, 8);
    if sequence == 0
        || sequence % 2 != slot
        || length > VOTE_BYTES_MAX
        || COPY_HEADER_BYTES + length > page.len()
    {
        return Ok(None);
    }
    if checksum(owner, &page[4..COPY_HEADER_BYTES + length]) != u32_at(&page, 0) {
        return Ok(None);
    }
    Ok(Some((
        sequence,
        Bytes::copy_from_slice(&page[COPY_HEADER_BYTES..COPY_HEADER_BYTES + length]),
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::sim::{SimDisk, StopPoint};

    const OWNER: Identity = Identity {
        cluster_id: 7,
        node_id: 1,
    };

    fn vote(number: u64) -> Bytes {
        Bytes::from(format!("term {number} for node {}", number % 3))
    }

    fn disk_with_votes(count: u64) -> SimDisk {
        let disk = SimDisk::new(1);
        VoteFile::create(&disk, OWNER).unwrap();
        let (mut file, _) = VoteFile::open(&disk, OWNER).unwrap();
        for number in 1..=count {
            file.save(&vote(number)).unwrap();
        }
        disk
    }

    #[test]
    fn the_newest_vote_is_found_again() {
        for count in 0..5 {
            let disk = disk_with_votes(count);
            disk.crash(count);
            let (_, found) = VoteFile::open(&disk, OWNER).unwrap();
            assert_eq!(found.vote, (count > 0).then(|| vote(count)));
            assert_eq!((found.sequence, found.copies_repaired), (count, 0));
        }
    }

    #[test]
    fn a_crash_at_any_point_leaves_the_old_vote_or_the_new_one() {
        for stop in 0..40 {
            for seed in 0..20 {
                let disk = disk_with_votes(0);
                disk.stop_at(StopPoint::After(disk.ops() + stop));
                let (mut file, _) = VoteFile::open(&disk, OWNER).unwrap();
                let acknowledged = (1..=10)
                    .take_while(|number| file.save(&vote(*number)).is_ok())
                    .count() as u64;
                disk.crash(seed);
                let (_, found) = VoteFile::open(&disk, OWNER).unwrap();
                assert!(found.sequence == acknowledged || found.sequence == acknowledged + 1);
                assert_eq!(
                    found.vote,
                    (found.sequence > 0).then(|| vote(found.sequence))
                );
            }
        }
    }

    #[test]
    fn every_flipped_byte_is_noticed_or_healed() {
        let disk = disk_with_votes(3);
        let mut healed = 0;
        for offset in 0..FILE_BYTES {
            let flipped = disk.fork();
            assert!(flipped.flip(FILE, offset, 0x10));
            match VoteFile::open(&flipped, OWNER) {
                Err(error) => assert!(error.is_data_loss(), "{error}"),
                Ok((_, found)) => {
                    assert_eq!(
                        found.vote,
                        Some(vote(3)),
                        "a flip at {offset} changed the vote"
                    );
                    healed += found.copies_repaired;
                }
            }
        }
        assert!(healed > 0, "no flip hit a live copy");
    }
}
