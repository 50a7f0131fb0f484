//! The bound on how long a right outlasts its removal. `processes/users/revocation.rs` checks the order of events on real nodes.

use std::time::Duration;

use crate::rights::take_away;
use crate::run::Options;

const PROMISED: Duration = Duration::from_secs(1);

#[test]
fn a_right_ends_within_a_second_on_each_node() {
    // In an idle cluster no later entry tells a follower that the change is committed.
    for (seed, nodes, clients) in [(1, 3, 0), (2, 3, 0), (3, 5, 0), (4, 3, 7)] {
        let ends = take_away(Options {
            nodes,
            clients,
            traced: false,
            ..Options::new(seed)
        });
        let slowest = ends.iter().max_by_key(|ended| ended.after).unwrap();
        println!("seed {seed}, the slowest of {}: {slowest:?}", ends.len());
        assert!(slowest.after <= PROMISED, "seed {seed}: {ends:#?}");
    }
}
