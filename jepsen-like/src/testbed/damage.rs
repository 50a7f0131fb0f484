//! Flipped bits in a node's files.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::Result;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use ticketrail_tests::cluster::NodeId;

use super::Machines;

impl Machines {
    /// Flips a bit in up to three files, while the node runs or between a kill and a start. The node stays a member until the
    /// next repair, which replaces it: damage that nobody has read yet must not add up to a majority.
    pub(crate) async fn flip_bits(&mut self, id: NodeId, rng: &mut StdRng) -> Result<()> {
        let restarts = rng.random();
        match restarts {
            true => self.kill(&[id]).await?,
            false => self.pause(&[id]).await?,
        }
        self.retiring.insert(id);
        let mut files = files_in(&self.cluster.data_dir(id))?;
        files.shuffle(rng);
        let mut flips = rng.random_range(1..=3);
        while let Some(file) = files.pop().filter(|_| flips > 0) {
            flips -= u32::from(flip(&file, rng)?);
        }
        match self.cluster.running().contains(&id) {
            true => self.cluster.resume(id),
            false => self.spawn(id),
        }
        Ok(())
    }
}

fn files_in(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(files_in(&path)?);
        } else if path.is_file() {
            files.push(path);
        }
    }
    Ok(files)
}

/// Looks for a byte that is not zero, since most of a new segment is unused. Returns whether it found one.
fn flip(path: &Path, rng: &mut StdRng) -> io::Result<bool> {
    let file = File::options().read(true).write(true).open(path)?;
    let length = file.metadata()?.len();
    for _ in 0..length.min(1_000) {
        let (offset, mut byte) = (rng.random_range(0..length), [0_u8]);
        file.read_exact_at(&mut byte, offset)?;
        if byte != [0] {
            file.write_all_at(&[byte[0] ^ (1 << rng.random_range(0..8))], offset)?;
            return file.sync_data().map(|()| true);
        }
    }
    Ok(false)
}
