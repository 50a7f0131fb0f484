//! The machine's resources, this process's use of them, and how the process logs and exits.

mod control_group;
pub(crate) mod data_folder;
pub(crate) mod panics;
pub mod runtime;
#[cfg(feature = "otlp")]
pub(crate) mod spans;
pub mod standard_error;

use std::fs::{self, File};
use std::io::{self, Seek};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// The memory size assumed if the machine does not report it: small, to be on the safe side.
const MEMORY_UNKNOWN: u64 = 1 << 30;

/// The memory available to this process: the machine's memory or the tightest cgroup limit, whichever is smaller.
pub(crate) fn memory_bytes() -> u64 {
    let machine = fs::read_to_string("/proc/meminfo")
        .ok()
        .and_then(|text| kilobytes(&text, "MemTotal:"));
    let groups = control_group::memory_limits(Path::new("/"));
    let known = machine.into_iter().chain(groups);
    known.min().unwrap_or(MEMORY_UNKNOWN)
}

/// Resident memory of this process.
pub(crate) fn resident_bytes() -> io::Result<u64> {
    // Keep the file open, so that measuring works without a free descriptor. Memory use grows precisely when the log waits for one.
    static STATUS: Mutex<Option<File>> = Mutex::new(None);
    let mut status = STATUS.lock().unwrap_or_else(PoisonError::into_inner);
    let file = match &mut *status {
        Some(file) => file,
        none => none.insert(File::open("/proc/self/status")?),
    };
    file.rewind()?;
    let text = io::read_to_string(file)?;
    kilobytes(&text, "VmRSS:").ok_or_else(|| io::Error::other("/proc/self/status has no VmRSS"))
}

fn kilobytes(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    let number: u64 = line.split_whitespace().next()?.parse().ok()?;
    Some(number * 1_024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_machine_says_what_it_has() {
        let resident = resident_bytes().unwrap();
        assert!(resident > 1 << 20 && memory_bytes() > resident);
        assert_eq!(kilobytes("a: 1\nVmRSS:\t  12 kB\n", "VmRSS:"), Some(12_288));
        assert_eq!(kilobytes("", "VmRSS:"), None);
    }
}
