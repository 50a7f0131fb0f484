//! Delays logins after wrong passwords. A delay applies per (host, user name): a delay per user would let anybody lock that user out.
//!
//! Attempts for the same host and name run one at a time. So a program that opens many connections at once costs only one hash, and an
//! attacker gains nothing by guessing in parallel.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::OwnedMutexGuard;
use tokio::time::Instant;

use crate::input::limits::{WRONG_PASSWORD_PAUSE_MAX, WRONG_PASSWORDS_FREE};
use crate::runtime::lock;

const PAUSE_FIRST: Duration = Duration::from_secs(1);
const FORGOTTEN_AFTER: Duration = Duration::from_secs(15 * 60);
/// The maximum number of (host, user name) pairs that are tracked. Pairs with an attempt in progress are never evicted.
const PAIRS_MAX: usize = 10_000;

type Pair = (Option<IpAddr>, String);
type Turns = Arc<tokio::sync::Mutex<Failures>>;

/// The failed password attempts, by host and user name.
#[derive(Default)]
pub(super) struct Guesses(Mutex<BTreeMap<Pair, Turns>>);

/// The failed password attempts from one host for one user name.
#[derive(Default)]
pub(super) struct Failures {
    count: u32,
    last: Option<Instant>,
}

impl Guesses {
    /// Waits until no other attempt of this host at this name is under way.
    pub(super) async fn turn(&self, host: Option<IpAddr>, name: &str) -> OwnedMutexGuard<Failures> {
        let turns = {
            let mut pairs = lock(&self.0);
            if pairs.len() >= PAIRS_MAX {
                forget_some(&mut pairs);
            }
            Arc::clone(pairs.entry((host, name.to_owned())).or_default())
        };
        turns.lock_owned().await
    }
}

/// Evicts the (host, name) pairs with the fewest failures, so that flooding the table with other names cannot lift a login delay.
fn forget_some(pairs: &mut BTreeMap<Pair, Turns>) {
    let idle_count = |turns: &Turns| {
        let failures = turns.try_lock().ok();
        failures.map(|failures| failures.recent())
    };
    let mut counts: Vec<u32> = pairs.values().filter_map(idle_count).collect();
    counts.sort_unstable();
    let mut to_forget = counts.len().div_ceil(4);
    let highest = counts.get(to_forget.saturating_sub(1)).copied();
    pairs.retain(|_, turns| {
        let count = idle_count(turns);
        let goes = to_forget > 0 && count.is_some() && count <= highest;
        to_forget -= usize::from(goes);
        !goes
    });
}

/// The address that identifies a host. For IPv6 that is the /64 prefix, since one machine can use that whole network.
pub(super) fn host_of(ip: IpAddr) -> IpAddr {
    match ip {
        IpAddr::V4(_) => ip,
        IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() >> 64 << 64).into(),
    }
}

impl Failures {
    /// How long the next attempt must still wait. The pause does not grow for clients on the node's own machine: a console or a proxy
    /// there serves many people, and one person's wrong passwords must not lock out all of them.
    pub(super) fn pause_left(&self, is_on_this_machine: bool) -> Option<Duration> {
        let doublings = self.recent().checked_sub(WRONG_PASSWORDS_FREE)?;
        let pause = PAUSE_FIRST.saturating_mul(2_u32.saturating_pow(doublings));
        let pause = match is_on_this_machine {
            true => PAUSE_FIRST,
            false => pause.min(WRONG_PASSWORD_PAUSE_MAX),
        };
        let left = pause.saturating_sub(self.last?.elapsed());
        (!left.is_zero()).then_some(left)
    }

    pub(super) fn add(&mut self) {
        self.count = self.recent().saturating_add(1);
        self.pause_from_now();
    }

    /// Restarts the pause, so that the time spent hashing the password does not count towards it.
    pub(super) fn pause_from_now(&mut self) {
        self.last = Some(Instant::now());
    }

    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    fn recent(&self) -> u32 {
        match self.last {
            Some(last) if last.elapsed() < FORGOTTEN_AFTER => self.count,
            _ => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(last: u8) -> Option<IpAddr> {
        Some(IpAddr::from([127, 0, 0, last]))
    }

    #[tokio::test(start_paused = true)]
    async fn pauses_grow_for_one_host_and_one_name_and_are_forgotten() {
        let guesses = Guesses::default();
        let mut pauses = Vec::new();
        for _ in 0..12 {
            let mut failures = guesses.turn(host(1), "alice").await;
            failures.add();
            pauses.push(failures.pause_left(false).map_or(0, |left| left.as_secs()));
        }
        assert_eq!(pauses, [0, 0, 0, 0, 1, 2, 4, 8, 16, 32, 60, 60]);
        let near = guesses.turn(host(1), "alice").await.pause_left(true);
        assert_eq!(near, Some(PAUSE_FIRST));
        assert_eq!(guesses.turn(host(2), "alice").await.pause_left(false), None);
        assert_eq!(guesses.turn(host(1), "bob").await.pause_left(false), None);
        tokio::time::advance(FORGOTTEN_AFTER).await;
        assert_eq!(guesses.turn(host(1), "alice").await.recent(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_names_is_bounded_and_ends_no_pause() {
        let guesses = Guesses::default();
        for _ in 0..WRONG_PASSWORDS_FREE {
            guesses.turn(host(1), "0").await.add();
        }
        for name in 1..2 * PAIRS_MAX {
            guesses.turn(host(1), &name.to_string()).await.add();
        }
        assert!(lock(&guesses.0).len() <= PAIRS_MAX);
        assert!(guesses.turn(host(1), "0").await.pause_left(false).is_some());
    }
}
