//! Slows down password guessing. The nodes see all browsers as one client, so only the console can tell the browsers apart.
//!
//! A pause applies to one address, never to a user as a whole: otherwise anybody could lock that user out.
//! Tokens are not throttled, because they cannot be guessed.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use tokio::time::Instant;

/// How many wrong passwords an address may try before pauses begin: for one user, and for all users together.
const FREE_PER_USER: u32 = 5;
const FREE_PER_ADDRESS: u32 = 20;
/// Each pause is twice the one before.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);
const FORGET_AFTER: Duration = Duration::from_secs(15 * 60);
const COUNTS_MAX: usize = 4_096;

/// The key of a failure counter: (address, user name). A name of `None` counts the address's attempts for all users.
type Guesser = (IpAddr, Option<String>);

/// Counts wrong passwords by address, and imposes pauses.
#[derive(Default)]
pub(super) struct Throttle {
    counts: HashMap<Guesser, Count>,
}

struct Count {
    wrong: u32,
    last: Instant,
    until: Instant,
}

impl Throttle {
    /// Counts an attempt as failed before it is checked, so that parallel attempts cannot bypass the limit. The error is the time to wait.
    pub(super) fn admit(&mut self, from: IpAddr, user: &str, now: Instant) -> Result<(), Duration> {
        (self.counts).retain(|_, count| now - count.last < FORGET_AFTER);
        let [of_user, of_all] = guessers(from, user);
        let known = [&of_user, &of_all].map(|guesser| self.counts.get(guesser));
        let until = known.into_iter().flatten().map(|count| count.until).max();
        if let Some(until) = until.filter(|until| *until > now) {
            return Err(until - now);
        }
        self.count(of_user, FREE_PER_USER, now);
        self.count(of_all, FREE_PER_ADDRESS, now);
        Ok(())
    }

    /// Undoes the count of one attempt: the password was right, or no node checked it.
    pub(super) fn take_back(&mut self, from: IpAddr, user: &str, now: Instant) {
        for guesser in guessers(from, user) {
            if let Some(count) = self.counts.get_mut(&guesser) {
                (count.wrong, count.until) = (count.wrong.saturating_sub(1), now);
            }
        }
    }

    /// Clears the count of this address for this user, after a right password. Its tries for other users still count.
    pub(super) fn forgive(&mut self, from: IpAddr, user: &str) {
        let [of_user, _] = guessers(from, user);
        self.counts.remove(&of_user);
    }

    fn count(&mut self, guesser: Guesser, free: u32, now: Instant) {
        let wrong = 1 + self.counts.remove(&guesser).map_or(0, |count| count.wrong);
        if self.counts.len() >= COUNTS_MAX {
            let oldest = self.counts.iter().min_by_key(|(_, count)| count.last);
            if let Some(oldest) = oldest.map(|(guesser, _)| guesser.clone()) {
                self.counts.remove(&oldest);
            }
        }
        let pause = wrong.checked_sub(free).map_or(Duration::ZERO, |beyond| {
            (PAUSE_MIN * 2_u32.saturating_pow(beyond)).min(PAUSE_MAX)
        });
        let (last, until) = (now, now + pause);
        self.counts.insert(guesser, Count { wrong, last, until });
    }
}

/// The keys under which an attempt is counted. IPv6 addresses count by their /64, all of which one machine may own.
fn guessers(from: IpAddr, user: &str) -> [Guesser; 2] {
    let from = match from {
        IpAddr::V4(_) => from,
        IpAddr::V6(ip) => Ipv6Addr::from_bits((ip.to_bits() >> 64) << 64).into(),
    };
    [(from, Some(user.to_owned())), (from, None)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(address: &str) -> IpAddr {
        address.parse().unwrap()
    }

    #[test]
    fn pauses_grow_for_the_guesser_alone() {
        let (mut pauses, mut now) = (Throttle::default(), Instant::now());
        let guesser = at("2001:db8::1");
        for _ in 0..FREE_PER_USER {
            pauses.admit(guesser, "alice", now).unwrap();
        }
        for seconds in [1, 2, 4, 8, 16, 32, 60, 60] {
            let pause = pauses.admit(at("2001:db8::2"), "alice", now).unwrap_err();
            assert_eq!(pause, Duration::from_secs(seconds));
            now += pause;
            pauses.admit(guesser, "alice", now).unwrap();
        }
        pauses.admit(at("2001:db8:1::1"), "alice", now).unwrap();
        pauses.admit(guesser, "bob", now).unwrap();
        for _ in 0..FREE_PER_USER {
            pauses.admit(guesser, "alice", now + FORGET_AFTER).unwrap();
        }
    }

    #[test]
    fn one_password_for_many_users_is_slowed_although_the_guesser_logs_in_between() {
        let (mut pauses, now, from) = (Throttle::default(), Instant::now(), at("192.0.2.1"));
        for number in 0..FREE_PER_ADDRESS {
            pauses.admit(from, "mallory", now).unwrap();
            pauses.take_back(from, "mallory", now);
            pauses.forgive(from, "mallory");
            pauses.admit(from, &number.to_string(), now).unwrap();
        }
        assert_eq!(pauses.admit(from, "alice", now), Err(PAUSE_MIN));
    }
}
