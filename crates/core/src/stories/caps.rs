//! One namespace fills a cap of the cluster, and the others go on in its reserve.

use std::format;
use std::vec::Vec;

use crate::command::*;
use crate::limits::{LABELS_BYTES_MAX, QUEUES_MAX};
use crate::stories::script::*;
use crate::*;

/// A cluster of this version that also has the namespaces `b` and `c`.
fn with_neighbours(version: u32) -> Script {
    let mut script = Script::new();
    script.run(Command::SetVersion(SetVersion { version }));
    for namespace in ["b", "c"].map(Into::into) {
        script.run(Command::CreateNamespace(CreateNamespace { namespace }));
    }
    script
}

fn queue_in(namespace: &str, number: usize) -> CreateQueue {
    CreateQueue {
        namespace: namespace.into(),
        queue: format!("q{number}"),
        settings: QueueSettings::default(),
    }
}

impl Script {
    /// Asks for as many queues as the cluster may have. Returns how many of them the namespace has then.
    fn fill_with_queues(&mut self, namespace: &str) -> usize {
        let all = (0..QUEUES_MAX).map(|number| Command::CreateQueue(queue_in(namespace, number)));
        self.entry(Stamps::default(), Vec::from_iter(all));
        self.state.queues(namespace, None).count()
    }
}

#[test]
fn each_further_namespace_gets_half_of_what_is_left_of_the_reserve() {
    for (version, expected) in [(4, [200, 0, 0]), (5, [200, 25, 12])] {
        let mut script = with_neighbours(version);
        let got = ["default", "b", "c"].map(|namespace| script.fill_with_queues(namespace));
        assert_eq!(got, expected, "version {version}");
        script.state = State::restore(script.state.rows()).unwrap();
        let (what, limit) = ("queues", QUEUES_MAX as u64);
        for namespace in ["default", "b", "c"] {
            let more = Command::CreateQueue(queue_in(namespace, QUEUES_MAX));
            assert_eq!(script.refused(more), Rejection::TooMany { what, limit });
        }
    }
}

#[test]
fn above_a_cap_of_bytes_anybody_may_replace_what_it_has() {
    let labelled = |namespace, number, letter: &str, bytes| {
        Command::CreateLabelled(CreateLabelled {
            creation: Creation::Queue(queue_in(namespace, number)),
            labels: Labels::from_iter([("k", letter.repeat(bytes).as_str())]),
        })
    };
    let is_done = |outcome: Outcome| matches!(outcome, Outcome::Queue { .. });
    let (mut script, full) = (with_neighbours(5), LABELS_BYTES_MAX - 1);
    for number in 0..3 {
        assert!(is_done(script.run(labelled("default", number, "x", full))));
    }
    script.refused(labelled("default", 3, "x", 8_000));
    assert!(is_done(script.run(labelled("b", 0, "x", 8_000))));
    script.refused(labelled("default", 3, "x", 1));
    assert!(is_done(script.run(labelled("default", 0, "y", full))));
}

#[test]
fn the_view_of_a_cap_names_who_holds_the_most() {
    let mut script = with_neighbours(5);
    script.fill_with_queues("c");
    script.fill_with_queues("b");
    let queues = script.state.caps().remove(0);
    assert_eq!(
        (queues.name, queues.used, queues.limit),
        ("queues", 225, 200)
    );
    let holders = queues
        .holders
        .iter()
        .map(|it| (it.namespace.as_str(), it.used));
    assert_eq!(Vec::from_iter(holders), [("c", 200), ("b", 25)]);
}
