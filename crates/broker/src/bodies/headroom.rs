//! How much faster than its setting a node delivers backlogs: as fast as it can while new messages do not wait for it. The rate grows
//! while the runtime, the cores and the disk all have time to spare, and is halved when one of them has not.

use std::time::Duration;

/// A new message passes the runtime several times, and waits each time for what it is doing.
const BUSY_MAX: f64 = 0.5;
/// The same for each thread that is woken for it.
const WAIT_FOR_CORE_MAX: Duration = Duration::from_micros(50);
/// Syncs may take so many times as long as they do without more than the setting.
const SYNC_RATIO_MAX: f64 = 1.5;
/// The weight of one look in that usual time.
const SYNC_WEIGHT: f64 = 0.2;
/// A look that finds time to spare multiplies the rate by this, and adds the setting.
const GROWTH: f64 = 1.25;

/// What new messages have waited for on a node since the last look.
#[derive(Clone, Copy, Debug)]
pub struct Strain {
    /// The share of the time in which the runtime's threads were at work, from 0 to 1.
    pub busy: f64,
    /// The mean wait of a thread for a core. None where that is not known, or no backlog was read.
    pub wait_for_core: Option<Duration>,
    /// The mean time of the log's syncs, if there were any.
    pub sync: Option<Duration>,
}

/// See the top of the file.
#[derive(Default)]
pub(super) struct Headroom {
    /// On top of the setting.
    pub(super) bytes_per_second: f64,
    usual_sync: Option<Duration>,
}

impl Headroom {
    /// `is_wanted`: a backlog had to pause since the last look.
    pub(super) fn adjust(&mut self, strain: Strain, is_wanted: bool, setting: u64) {
        if self.bytes_per_second == 0.0
            && let Some(sync) = strain.sync
        {
            let usual = self.usual_sync.unwrap_or(sync);
            // One stall of the disk must not make slow syncs usual.
            let sync = sync.min(usual * 2);
            self.usual_sync = Some(usual.mul_f64(1.0 - SYNC_WEIGHT) + sync.mul_f64(SYNC_WEIGHT));
        }
        let (rate, step) = (self.bytes_per_second, setting as f64);
        self.bytes_per_second = match self.has_time(strain) {
            true if is_wanted => rate * GROWTH + step,
            true => rate,
            false if rate < step => 0.0,
            false => rate * 0.5,
        };
    }

    fn has_time(&self, strain: Strain) -> bool {
        let syncs = strain.sync.zip(self.usual_sync);
        strain.busy <= BUSY_MAX
            && strain
                .wait_for_core
                .is_some_and(|wait| wait <= WAIT_FOR_CORE_MAX)
            && syncs.is_none_or(|(sync, usual)| sync <= usual.mul_f64(SYNC_RATIO_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALM: Strain = Strain {
        busy: 0.1,
        wait_for_core: Some(Duration::from_micros(10)),
        sync: Some(Duration::from_micros(500)),
    };

    /// The least and the most of the rate once it has settled, where the setting is 2 and a rate causes this strain.
    fn settled(strain: impl Fn(f64) -> Strain) -> (u64, u64) {
        let mut headroom = Headroom::default();
        let rates = (0..200).map(|_| {
            headroom.adjust(strain(headroom.bytes_per_second), true, 2);
            headroom.bytes_per_second as u64
        });
        let rates = &rates.collect::<Vec<_>>()[100..];
        (*rates.iter().min().unwrap(), *rates.iter().max().unwrap())
    }

    #[test]
    fn the_rate_stays_near_what_the_runtime_the_cores_or_the_disk_can_spare() {
        let runtime = settled(|rate| Strain {
            busy: 0.1 + 0.004 * rate,
            ..CALM
        });
        let cores = settled(|rate| Strain {
            wait_for_core: Some(Duration::from_micros(10).mul_f64(1.0 + 0.04 * rate)),
            ..CALM
        });
        let disk = settled(|rate| Strain {
            sync: Some(Duration::from_micros(500).mul_f64(1.0 + 0.005 * rate)),
            ..CALM
        });
        for (least, most) in [runtime, cores, disk] {
            assert!(
                least >= 50 && (100..=127).contains(&most),
                "{least} to {most}"
            );
        }
    }

    #[test]
    fn a_node_that_is_busy_or_cannot_tell_keeps_to_the_setting() {
        assert_eq!(settled(|_| Strain { busy: 0.6, ..CALM }), (0, 0));
        let wait_for_core = None;
        assert_eq!(
            settled(|_| Strain {
                wait_for_core,
                ..CALM
            }),
            (0, 0)
        );
    }

    #[test]
    fn a_rate_that_nobody_uses_does_not_grow() {
        let mut headroom = Headroom::default();
        for is_wanted in [true, false, false] {
            headroom.adjust(CALM, is_wanted, 2);
        }
        assert_eq!(headroom.bytes_per_second as u64, 2);
    }
}
