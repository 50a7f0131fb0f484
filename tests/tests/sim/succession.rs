//! Followers have 50 ms to compare their logs after a leader's death, which only virtual time can promise them.

use ticketrail_tests::sim::succession::elections_until_the_longer_log_leads;

#[test]
fn the_follower_with_the_longest_log_wins_the_first_election() {
    for seed in 1..=10 {
        // If the ids alone decided, it would take two.
        assert_eq!(elections_until_the_longer_log_leads(seed), 1, "seed {seed}");
    }
}
