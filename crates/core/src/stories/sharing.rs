//! How idle consumers share what is published.

use std::vec::Vec;

use super::deduplication::{plain, with_keys, with_queue};
use super::streams::{for_ever, of_s};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

/// How many messages of a publish each consumer gets.
fn shares(mut script: Script, queue: &str, prefetches: &[u32], publish: Publish) -> Vec<u64> {
    for (id, prefetch) in (1..).zip(prefetches) {
        script.run(attach(queue, id, *prefetch));
    }
    script.run(Command::Publish(publish));
    let sessions = script.state.sessions_of(script.queue(queue).id);
    sessions.map(|session| session.held).collect()
}

#[test]
fn idle_consumers_share_few_messages_evenly() {
    let of =
        |count, prefetches| shares(with_queue(impatient()), "q", prefetches, plain("q", count));
    assert_eq!(of(10, &[99, 99]), [5, 5]);
    assert_eq!(of(10, &[99, 99, 99]), [4, 3, 3]);
    assert_eq!(of(2, &[99, 99, 99]), [1, 1, 0]);
    assert_eq!(of(40, &[99, 99]), [20, 20]);
    assert_eq!(of(10, &[99, 99, 1]), [5, 4, 1]);
}

#[test]
fn idle_consumers_share_the_few_keys_of_many_messages() {
    let keys = |queue| with_keys(queue, (0..200).map(|n| n % 10 + 1));
    let (queue, stream) = (
        with_queue(impatient()),
        Script::with_stream(for_ever(), &["g"]),
    );
    assert_eq!(shares(queue, "q", &[99, 99], keys("q")), [5, 5]);
    assert_eq!(shares(stream, &of_s("g"), &[99, 99], keys("s")), [5, 5]);
}

#[test]
fn idle_consumers_share_what_a_rate_allows() {
    let script = with_queue(QueueSettings {
        rate: Some(Rate(100_000)),
        ..impatient()
    });
    assert_eq!(shares(script, "q", &[99, 99], plain("q", 500)), [5, 5]);
}

/// The offsets that the first of two consumers gets from six single publishes in one entry.
fn offsets_of_single_publishes(settings: QueueSettings) -> Vec<u64> {
    let mut script = with_queue(settings);
    script.run(attach("q", 1, 99));
    script.run(attach("q", 2, 99));
    script.entry(Stamps::default(), std::vec![publish("q", 1); 6]);
    let held = script.state.held(SessionId(1));
    held.iter().map(|grant| grant.first_offset.0).collect()
}

#[test]
fn single_publishes_of_an_entry_are_delivered_in_ranges_unless_the_queue_has_a_limit() {
    assert_eq!(offsets_of_single_publishes(impatient()), [0, 1, 2]);
    let limited = QueueSettings {
        max_messages: Some(100),
        ..impatient()
    };
    assert_eq!(offsets_of_single_publishes(limited), [0, 2, 4]);
}
