//! A node's data folder on a small file system of its own, which a test can fill to the last byte.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use rustix::fs::{FallocateFlags, fallocate};
use rustix::ioctl::{Opcode, Setter, ioctl, opcode};

const IMAGE: &str = "disk.img";
const BALLAST: &str = "ballast";

/// What a small disk is formatted with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileSystem {
    /// Writes over what is there.
    Ext4,
    /// Copies on write, unless it is asked not to.
    Btrfs,
    /// Writes over what is there, unless a copy shares it.
    Xfs,
}

impl FileSystem {
    fn make(self) -> Command {
        // Of ext4 no blocks are reserved for root, who is the one that runs this.
        let (program, arguments): (_, &[_]) = match self {
            Self::Ext4 => ("mkfs.ext4", &["-q", "-F", "-m", "0"]),
            Self::Btrfs => ("mkfs.btrfs", &["-q", "-f"]),
            Self::Xfs => ("mkfs.xfs", &["-q", "-f"]),
        };
        let mut command = Command::new(program);
        command.args(arguments);
        command
    }
}

/// The smallest of them that all can be.
const BYTES_MIN: u64 = 300 << 20;

/// A file system in a file, mounted for as long as this lives.
#[derive(Debug)]
pub struct SmallDisk {
    mounted: PathBuf,
}

impl SmallDisk {
    /// Whether this machine lets us mount one; where not, says why.
    ///
    /// # Errors
    /// What is missing.
    pub fn is_possible(kind: FileSystem) -> Result<(), String> {
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        Self::mount(folder.path(), BYTES_MIN, kind).map(drop)
    }

    /// Makes one of so many bytes beside `data` in this folder, and mounts it there.
    ///
    /// # Errors
    /// Mounting needs root, loop devices and the program that formats.
    pub fn mount(folder: &Path, bytes: u64, kind: FileSystem) -> Result<Self, String> {
        let (image, mounted) = (folder.join(IMAGE), folder.join("data"));
        let prepared = fs::create_dir_all(&mounted)
            .and_then(|()| File::create(&image))
            .and_then(|file| file.set_len(bytes));
        prepared.map_err(|error| error.to_string())?;
        run(kind.make().arg(&image))?;
        mount_image(&mounted)?;
        Ok(Self { mounted })
    }

    /// Stops ext4 or XFS without writing its cache or its journal, as xfstests does to simulate a power failure. All further
    /// operations on it fail until [`Self::remount`].
    ///
    /// # Errors
    /// When the disk is not mounted.
    pub fn cut_power(&self) -> io::Result<()> {
        const SHUTDOWN: Opcode = opcode::read::<u32>(b'X', 125);
        const NO_LOG_FLUSH: u32 = 2;
        let root = File::open(&self.mounted)?;
        // Without the mount, this would stop the machine's own file system.
        if root.metadata()?.dev() == fs::metadata(self.mounted.join(".."))?.dev() {
            return Err(io::Error::other("the small disk is not mounted"));
        }
        // SAFETY: this request reads one `u32`.
        Ok(unsafe { ioctl(&root, Setter::<SHUTDOWN, u32>::new(NO_LOG_FLUSH)) }?)
    }

    /// Unmounts and mounts it, as a reboot does.
    ///
    /// # Errors
    /// When a process still uses it.
    pub fn remount(&self) -> Result<(), String> {
        run(Command::new("umount").arg(&self.mounted))?;
        mount_image(&self.mounted)
    }

    /// Takes all space but so many bytes, whatever was taken before.
    ///
    /// # Errors
    /// Where the file system refuses otherwise than for being full.
    pub fn leave(&self, free: u64) -> io::Result<()> {
        let path = self.mounted.join(BALLAST);
        let file = File::options().create(true).append(true).open(path)?;
        let has = file.metadata()?.blocks() * 512;
        let there = has + self.free()?;
        let wanted = there.saturating_sub(free);
        if wanted < has {
            return file.set_len(wanted);
        }
        // The last pieces: what is free is counted in blocks that the file system needs itself.
        let mut piece = wanted - has;
        let mut at = file.metadata()?.len();
        while piece >= 4_096 {
            match allocate(&file, at, piece) {
                Ok(()) => at += piece,
                Err(error) if error.kind() == io::ErrorKind::StorageFull => {}
                Err(error) => return Err(error),
            }
            piece = (piece / 2).min(self.free()?.saturating_sub(free));
        }
        Ok(())
    }

    /// Gives back what [`Self::leave`] took.
    ///
    /// # Errors
    /// Where nothing was taken.
    pub fn relieve(&self) -> io::Result<()> {
        fs::remove_file(self.mounted.join(BALLAST))
    }

    /// Bytes that can still be written.
    ///
    /// # Errors
    /// Where the file system is gone.
    pub fn free(&self) -> io::Result<u64> {
        ticketrail_storage::disk_space(&self.mounted).map(|space| space.free_bytes)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Lazily: a process that was killed a moment ago may still hold it.
        if let Err(why) = run(Command::new("umount").arg("-l").arg(&self.mounted)) {
            eprintln!("{} stays mounted: {why}", self.mounted.display());
        }
    }
}

fn mount_image(at: &Path) -> Result<(), String> {
    run(Command::new("mount")
        .args(["-o", "loop"])
        .arg(at.with_file_name(IMAGE))
        .arg(at))
}

fn allocate(file: &File, at: u64, bytes: u64) -> io::Result<()> {
    Ok(fallocate(file, FallocateFlags::empty(), at, bytes)?)
}

fn run(command: &mut Command) -> Result<(), String> {
    let told = |output: Output| match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
    };
    let output = command.output().map_err(|error| error.to_string())?;
    told(output).map_err(|why| format!("{command:?}: {why}"))
}
