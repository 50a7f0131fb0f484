//! Commands on lists and streams that are refused together.

use std::vec;
use std::vec::Vec;

use super::lists::{pop, push, trim_stream};
use super::quotas::set;
use crate::End::{Left, Right};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

impl Script {
    /// Applies the members, and returns why all of them were refused.
    fn together(&mut self, members: &[Command]) -> Option<Rejection> {
        let (namespace, count) = ("default".into(), members.len() as u32);
        let mut commands = vec![Command::Together(Together { namespace, count })];
        commands.extend_from_slice(members);
        let outcomes = self.entry(Stamps::default(), commands);
        let refusals = Vec::from_iter(outcomes.into_iter().map(|outcome| match outcome {
            Outcome::Rejected(rejection) => Some(rejection),
            _ => None,
        }));
        assert!(refusals.iter().all(|it| *it == refusals[0]), "{refusals:?}");
        refusals[0].clone()
    }

    fn is_refused_by_quota(&mut self, members: &[Command]) -> bool {
        matches!(self.together(members), Some(Rejection::QuotaFull { .. }))
    }
}

#[test]
fn members_may_use_the_room_that_they_free_and_no_more() {
    let mut script = Script::newest();
    script.run(push("jobs", Some(Left), 5));
    script.run(set(None, Some(1), None));
    let done = |results| {
        [
            push("out", Some(Left), results),
            pop(&["jobs"], Right, 2, None),
        ]
    };
    assert!(script.is_refused_by_quota(&done(3)));
    assert_eq!(script.queue("jobs").ready, 5);
    assert_eq!(script.together(&done(2)), None);
    assert_eq!(
        [script.queue("jobs").ready, script.queue("out").ready],
        [3, 2]
    );
    let moved = pop(&["jobs"], Right, 1, Some(("held", Left)));
    assert!(script.is_refused_by_quota(&[push("out", Some(Left), 1), moved]));
}

#[test]
fn a_trim_makes_room_for_the_push_before_it() {
    let mut script = Script::newest();
    script.run(push("s", None, 3));
    script.run(set(None, Some(1), None));
    let add = |kept| [push("s", None, 1), trim_stream(Keep::Newest(kept))];
    assert!(script.is_refused_by_quota(&add(4)));
    assert_eq!(script.together(&add(3)), None);
}

#[test]
fn deletions_behind_an_older_message_cannot_grow_a_stream_for_ever() {
    let mut script = Script::newest();
    script.run(push("s", None, 4));
    script.run(set(None, Some(script.queue("s").bytes), None));
    let mut replace = |offset| {
        let delete = Command::DeleteFromStream(DeleteFromStream {
            namespace: "default".into(),
            stream: "s".into(),
            messages: script.places(&[offset]),
        });
        script.together(&[push("s", None, 1), delete]).is_none()
    };
    let stored = [1, 2, 3, 4, 5, 0].map(&mut replace);
    assert_eq!(stored, [true, true, true, true, false, true]);
}

#[test]
fn a_full_queue_or_one_queue_too_many_refuses_all_members() {
    let mut script = Script::newest_with(QueueSettings {
        max_messages: Some(2),
        ..QueueSettings::default()
    });
    script.run(publish("q", 2));
    script.run(push("jobs", Some(Left), 1));
    script.run(set(Some(3), None, None));
    let take = |name| pop(&[name], Right, 1, None);
    let add = |name| push(name, Some(Left), 1);
    let refusal = script.together(&[take("jobs"), add("q")]);
    assert!(matches!(refusal, Some(Rejection::QueueFull { .. })));
    let refusal = script.together(&[take("jobs"), add("a"), add("b")]);
    assert!(matches!(refusal, Some(Rejection::QuotaExceeded { .. })));
    assert_eq!(script.queue("jobs").ready, 1);
    assert_eq!(script.together(&[add("q"), take("q"), add("a")]), None);
}
