//! What the operating system knows of this process. What cannot be read is left out.

use std::fs;

use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, getrlimit};

/// The process.
#[derive(Debug, Default)]
pub(super) struct Process {
    pub(super) cpu_seconds: Option<f64>,
    pub(super) resident_bytes: Option<u64>,
    pub(super) start_seconds: Option<f64>,
    pub(super) open_fds: Option<usize>,
    pub(super) max_fds: Option<u64>,
}

impl Process {
    pub(super) fn read() -> Self {
        let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
        // Skip past the process name, which may contain any character. So `fields[0]` is field 3 of the `stat` file.
        let fields: Vec<&str> = stat
            .rsplit_once(')')
            .map(|(_, fields)| fields.split_whitespace().collect())
            .unwrap_or_default();
        let field = |number: usize| fields.get(number - 3)?.parse::<u64>().ok();
        let ticks = |number| Some(field(number)? as f64 / clock_ticks_per_second() as f64);
        let cpu_seconds = ticks(14).zip(ticks(15)).map(|(user, system)| user + system);
        let pages = field(24);
        Self {
            cpu_seconds,
            resident_bytes: pages.map(|pages| pages * page_size() as u64),
            start_seconds: ticks(22).zip(booted()).map(|(since, boot)| since + boot),
            open_fds: fs::read_dir("/proc/self/fd").map(Iterator::count).ok(),
            max_fds: getrlimit(Resource::Nofile).current,
        }
    }
}

/// When the machine started, seconds since 1970.
fn booted() -> Option<f64> {
    let stat = fs::read_to_string("/proc/stat").ok()?;
    let line = stat.lines().find_map(|line| line.strip_prefix("btime "))?;
    line.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_tells_of_itself() {
        let process = Process::read();
        assert!(process.resident_bytes.unwrap() > 1 << 20);
        assert!(process.cpu_seconds.unwrap() >= 0.0);
        assert!(process.open_fds.unwrap() > 2);
        assert!(process.start_seconds.unwrap() > 1.7e9);
        assert!(process.max_fds.is_none_or(|max| max > 2));
    }
}
