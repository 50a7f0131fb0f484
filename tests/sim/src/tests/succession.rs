//! Followers have the time of one heartbeat to compare their logs after a leader's death, which only virtual time can promise them.

use std::time::Duration;

use crate::run::Options;
use crate::succession::elections_until_the_longer_log_leads;

#[test]
fn the_follower_with_the_longest_log_wins_the_first_election() {
    for round_trip in [0, 120, 240].map(Duration::from_millis) {
        for seed in 1..=10 {
            let elections = elections_until_the_longer_log_leads(Options {
                round_trip,
                ..Options::new(seed)
            });
            // If the ids alone decided, it would take two.
            assert_eq!(elections, 1, "seed {seed}, round trip {round_trip:?}");
        }
    }
}
