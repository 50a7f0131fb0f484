//! How long the threads of this process wait for a core, as Linux counts it.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::time::Duration;

/// What each thread has counted since it began.
pub(crate) struct Scheduling(BTreeMap<OsString, Waits>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Waits {
    /// It was ready, and had no core.
    waited_ns: u64,
    /// How often it got one.
    runs: u64,
}

impl Scheduling {
    /// Without threads where the system does not tell.
    pub(crate) fn now() -> Self {
        let threads = fs::read_dir("/proc/self/task").into_iter().flatten();
        let counted = threads.flatten().filter_map(|thread| {
            let text = fs::read_to_string(thread.path().join("schedstat")).ok()?;
            Some((thread.file_name(), Waits::read(&text)?))
        });
        Self(counted.collect())
    }

    /// The mean wait of a thread before it ran, since an earlier look. None if none ran.
    pub(crate) fn mean_wait_since(&self, before: &Self) -> Option<Duration> {
        let mut sum = Waits::default();
        for (thread, now) in &self.0 {
            if let Some(before) = before.0.get(thread) {
                sum.waited_ns += now.waited_ns.saturating_sub(before.waited_ns);
                sum.runs += now.runs.saturating_sub(before.runs);
            }
        }
        sum.waited_ns
            .checked_div(sum.runs)
            .map(Duration::from_nanos)
    }
}

impl Waits {
    /// The first number is the time that it ran.
    fn read(schedstat: &str) -> Option<Self> {
        let mut numbers = schedstat.split_whitespace().skip(1).map(str::parse);
        Some(Self {
            waited_ns: numbers.next()?.ok()?,
            runs: numbers.next()?.ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(threads: &[(&str, &str)]) -> Scheduling {
        let read = |(id, text): &(&str, &str)| (id.into(), Waits::read(text).unwrap());
        Scheduling(threads.iter().map(read).collect())
    }

    #[test]
    fn threads_that_come_and_go_do_not_count() {
        let before = of(&[
            ("1", "9 1000 10\n"),
            ("2", "9 500 5\n"),
            ("3", "9 70000 1\n"),
        ]);
        let now = of(&[
            ("1", "9 1900 12\n"),
            ("2", "9 600 8\n"),
            ("4", "9 90000 1\n"),
        ]);
        assert_eq!(
            now.mean_wait_since(&before),
            Some(Duration::from_nanos(200))
        );
        assert_eq!(now.mean_wait_since(&now), None);
    }
}
