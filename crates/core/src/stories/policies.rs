//! Policies: which one a queue follows, which of its values win, and how a change reaches the queues.

use std::collections::BTreeMap;
use std::string::String;
use std::vec::Vec;
use std::{format, vec};

use super::groups::{catch_up, delete};
use super::lists::{pop, push};
use super::streams::{for_ever, group, keeping, of_s, update};
use crate::End::{Left, Right};
use crate::PolicyValueStatus::{Applied, Exempt, Overridden, Unsuitable};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

const QUORUM: &str = r#"{"x-queue-type":"quorum"}"#;

fn policy(name: &str, pattern: &str, give: impl FnOnce(&mut QueueChanges)) -> Policy {
    let mut settings = QueueChanges::default();
    give(&mut settings);
    Policy {
        name: name.into(),
        pattern: pattern.into(),
        settings,
        ..Policy::default()
    }
}

fn limit(max: u64) -> Policy {
    policy("limit", "", |it| it.max_messages = Some(Some(max)))
}

fn change(set: Vec<Policy>, remove: &[&str]) -> Command {
    Command::ChangePolicies(ChangePolicies {
        namespace: "default".into(),
        set,
        remove: remove.iter().map(|name| (*name).into()).collect(),
    })
}

fn set(policy: Policy) -> Command {
    change(vec![policy], &[])
}

fn own(give: impl FnOnce(&mut QueueSettings)) -> QueueSettings {
    let mut settings = QueueSettings::default();
    give(&mut settings);
    settings
}

/// Declares a queue as AMQP does.
fn declare(name: &str, arguments: &str, give: impl FnOnce(&mut QueueSettings)) -> Command {
    let creation = Creation::Queue(CreateQueue {
        namespace: "default".into(),
        queue: name.into(),
        settings: QueueSettings {
            rabbitmq_rules: true,
            ..own(give)
        },
    });
    let labels = Labels::from_iter([("tr.amqp.arguments", arguments)]);
    Command::CreateLabelled(CreateLabelled { creation, labels })
}

impl Script {
    fn value_statuses(&self, queue: &str) -> Vec<PolicyValueStatus> {
        let (_, values) = self.state.policy_of(self.queue(queue).id).unwrap();
        values.into_iter().map(|(_, status)| status).collect()
    }

    /// For each queue, the messages that a policy would delete and those that it would make dead letters.
    fn losses_under(&self, policy: &Policy) -> Vec<(u64, u64)> {
        let policies = Policies::default().changed(core::slice::from_ref(policy), &[]);
        let (state, mut losses) = (&self.state, Vec::new());
        let mut note = |it: PolicyPreview<'_>| losses.push((it.deleted, it.dead_lettered));
        state.preview_policies(
            "default",
            &policies.unwrap(),
            &BTreeMap::new(),
            "",
            state.wall_now(),
            &mut note,
        );
        losses
    }
}

#[test]
fn one_policy_gives_every_queue_a_dead_letter_queue_that_may_come_and_go() {
    let mut script = Script::newest();
    script.run(create("old", impatient()));
    script.run(set(policy("careful", "", |it| {
        it.dead_letter = Some(Some(DeadLetter::queue("dead")));
        it.max_deliveries = Some(Some(2));
    })));
    script.run(create("new", impatient()));
    let fail_twice = |script: &mut Script, queue| {
        script.run(publish(queue, 1));
        for _ in 0..2 {
            script.work(queue, 1, SettleKind::Nack { delay_ms: None }, "");
        }
    };
    fail_twice(&mut script, "old");
    assert_eq!(script.counts("old"), [0, 0, 0, 1]);

    script.run(create("dead", QueueSettings::default()));
    fail_twice(&mut script, "new");
    assert_eq!(script.counts("dead"), [2, 0, 0, 0]);
    assert_eq!(*script.queue("dead").settings, QueueSettings::default());
    assert_eq!(script.value_statuses("dead"), [Exempt, Exempt]);

    script.run(delete("dead"));
    fail_twice(&mut script, "new");
    assert_eq!(script.counts("new"), [0, 0, 0, 1]);
}

#[test]
fn a_queue_follows_only_the_first_policy_and_gets_its_own_settings_back() {
    let mut script = Script::newest_with(impatient());
    let lease = |name: &str, pattern: &str, priority, ms| Policy {
        priority,
        ..policy(name, pattern, |it| it.lease_ms = Some(ms))
    };
    let others = [
        lease("b", "^q$", 1, 2),
        lease("a", "q", 1, 1),
        lease("z", "x", 9, 9),
    ];
    script.run(change([limit(5)].into_iter().chain(others).collect(), &[]));
    let steps = [
        ("a", own(|it| it.lease_ms = 1)),
        ("b", own(|it| it.lease_ms = 2)),
        ("limit", own(|it| it.max_messages = Some(5))),
    ];
    for (name, mut settings) in steps {
        settings.retry_backoff = Some(RetryBackoff::NO_WAIT);
        let queue = script.queue("q");
        assert_eq!((queue.policy, queue.settings), (Some(name), &settings));
        script.run(change(vec![], &[name]));
    }
    let queue = script.queue("q");
    assert_eq!((queue.policy, queue.settings), (None, &impatient()));
    assert_eq!(queue.revision, 1);
}

#[test]
fn declarations_and_updates_concern_the_queues_own_settings() {
    let mut script = Script::newest_with(QueueSettings::default());
    script.run(set(limit(5)));
    let again = script.run(create("q", QueueSettings::default()));
    assert!(matches!(again, Outcome::Queue { created: false, .. }));
    for (max, in_effect, status) in [(3, 3, Overridden), (9, 5, Applied)] {
        let changes = QueueChanges {
            max_messages: Some(Some(max)),
            ..QueueChanges::default()
        };
        script.run(update("q", changes));
        assert_eq!(script.queue("q").settings.max_messages, Some(in_effect));
        assert_eq!(script.value_statuses("q"), [status]);
    }
    script.run(change(vec![], &["limit"]));
    assert_eq!(script.queue("q").settings.max_messages, Some(9));
}

#[test]
fn an_update_does_not_let_a_policy_evict() {
    let mut script = Script::newest_with(own(|it| it.max_messages = Some(99)));
    script.run(publish("q", 10));
    let mut short = limit(3);
    short.settings.overflow = Some(Overflow::DropHead);
    script.run(set(short));
    let unlimited = QueueChanges {
        max_messages: Some(None),
        ..QueueChanges::default()
    };
    let (field, there) = ("settings.max_messages", 10);
    assert_eq!(
        script.refused(update("q", unlimited.clone())),
        Rejection::LimitTooLow { field, there }
    );
    let unrelated = QueueChanges {
        lease_ms: Some(5_000),
        ..QueueChanges::default()
    };
    script.run(update("q", unrelated));
    assert_eq!(script.queue("q").settings.lease_ms, 5_000);

    // A limit that only refuses publishes may stay below what the queue holds.
    script.run(set(limit(3)));
    script.run(update("q", unlimited));
    assert_eq!(script.queue("q").own_settings.max_messages, None);
    assert_eq!(script.counts("q"), [10, 0, 0, 0]);
}

#[test]
fn arguments_meet_a_policy_as_in_rabbitmq() {
    let to = |exchange: &str, key: Option<&str>| {
        Some(DeadLetter {
            exchange: exchange.into(),
            routing_key: key.map(String::from),
        })
    };
    let mut script = Script::newest();
    script.run(set(policy("all", "", |it| {
        it.max_deliveries = Some(Some(51));
        it.dead_letter = Some(to("dlx", Some("dead")));
        it.overflow = Some(Overflow::RejectPublish);
    })));
    script.run(declare("implied", QUORUM, |it| {
        (it.max_deliveries, it.max_messages) = (Some(21), Some(5));
        it.overflow = Overflow::DropHead;
    }));
    assert_eq!(script.value_statuses("implied"), [Applied; 3]);

    script.run(declare("given", r#"{"x-overflow":"drop-head"}"#, |it| {
        (it.max_deliveries, it.max_messages) = (Some(21), Some(5));
        it.overflow = Overflow::DropHead;
    }));
    assert_eq!(
        script.value_statuses("given"),
        [Overridden, Applied, Overridden]
    );
    assert_eq!(
        script.queue("given").settings.overflow,
        Overflow::DeadLetterHead
    );

    script.run(declare("own", "{}", |it| it.dead_letter = to("mine", None)));
    assert_eq!(
        script.queue("own").settings.dead_letter,
        to("mine", Some("dead"))
    );
}

#[test]
fn a_policy_applies_only_to_its_kind_and_not_to_the_brokers_own_queues() {
    let mut script = Script::with_stream(for_ever(), &[]);
    let of = |name, applies_to| Policy {
        applies_to,
        ..policy(name, "^[sqca]", |_| {})
    };
    let all = vec![
        of("classic", PolicyScope::ClassicQueues),
        of("groups", PolicyScope::Groups),
        of("quorum", PolicyScope::QuorumQueues),
        of("streams", PolicyScope::Streams),
    ];
    script.run(change(all, &[]));
    let (reply, delay) = ("amq.rabbitmq.reply-to.1", "amq.delayed.later");
    script.run(declare("q", QUORUM, |_| {}));
    for name in ["c", reply, delay, "c/$state"] {
        script.run(declare(name, "{}", |_| {}));
    }
    script.run(group("g", StreamPosition::Earliest, impatient()));
    for (queue, name) in [("c", "classic"), ("q", "quorum"), ("s", "streams")] {
        assert_eq!(script.queue(queue).policy, Some(name));
    }
    assert_eq!(script.queue(&of_s("g")).policy, Some("groups"));
    for exempt in [reply, delay, "c/$state"] {
        assert_eq!(script.queue(exempt).policy, None);
    }
}

#[test]
fn a_value_that_a_queue_cannot_have_is_left_out() {
    let mut script = Script::newest();
    script.run(set(policy("odd", "", |it| {
        (it.max_messages, it.max_bytes) = (Some(Some(0)), Some(Some(50)));
        it.idle_expiry_ms = Some(Some(1_000));
    })));
    script.run(create("q", QueueSettings::default()));
    script.run(push("list", Some(Right), 1));
    assert_eq!(script.value_statuses("q"), [Unsuitable, Applied, Applied]);
    assert_eq!(
        script.value_statuses("list"),
        [Unsuitable, Applied, Unsuitable]
    );
    script.pass(2_000);
    assert!(script.state.queue("default", "q").is_none());
    assert_eq!(script.counts("list"), [1, 0, 0, 0]);
}

#[test]
fn a_move_that_a_new_list_is_too_small_for_leaves_no_list() {
    let mut script = Script::newest();
    script.run(set(policy("tiny", "^to$", |it| {
        it.max_bytes = Some(Some(5))
    })));
    script.run(push("from", Some(Right), 1));
    let outcome = script.run(pop(&["from"], Left, 1, Some(("to", Right))));
    assert!(matches!(
        outcome,
        Outcome::Rejected(Rejection::QueueFull { .. })
    ));
    assert!(script.state.queue("default", "to").is_none());
    assert_eq!(script.counts("from"), [1, 0, 0, 0]);
}

#[test]
fn a_preview_counts_what_a_lower_limit_then_removes() {
    let mut script = Script::newest();
    script.run(declare("a", "{}", |_| {}));
    script.run(declare("b", "{}", |it| {
        it.dead_letter = Some(DeadLetter::queue("x"))
    }));
    script.run(create("c", own(|it| it.max_messages = Some(99))));
    script.run(create("s", keeping(None, Some(99), None)));
    script.run(publish_runs(&[("a", 10), ("b", 8), ("c", 10), ("s", 10)]));
    let mut short = limit(3);
    short.settings.overflow = Some(Overflow::DropHead);
    assert_eq!(
        script.losses_under(&short),
        [(7, 0), (0, 5), (0, 0), (0, 0)]
    );
    let retention = Policy {
        name: "retention".into(),
        applies_to: PolicyScope::Streams,
        ..limit(4)
    };
    assert_eq!(script.losses_under(&retention)[3], (6, 0));

    script.run(change(vec![short, retention], &[]));
    catch_up(&mut script);
    let counts = ["a", "b", "c"].map(|queue| script.counts(queue));
    assert_eq!(counts, [[3, 0, 0, 0], [3, 0, 0, 5], [10, 0, 0, 0]]);
    assert_eq!(script.kept(), (6, 10));
}

#[test]
fn letters_that_expire_do_not_go_round_between_two_policies() {
    let mut script = Script::newest();
    for (from, to) in [("a", "b"), ("b", "a")] {
        script.run(create(from, QueueSettings::default()));
        script.run(set(policy(from, from, |it| {
            it.dead_letter = Some(Some(DeadLetter::queue(to)));
            it.message_ttl_ms = Some(Some(1_000));
        })));
    }
    script.run(publish("a", 1));
    script.pass(5_000);
    assert_eq!(script.queue("b").counters.dead_lettered_in, 1);
    assert_eq!([script.counts("a"), script.counts("b")], [[0; 4]; 2]);
}

#[test]
fn a_change_reaches_many_queues_in_steps_and_across_a_restart() {
    let mut script = Script::newest();
    for n in 0..150 {
        script.run(create(&format!("q{n}"), QueueSettings::default()));
    }
    let limited = |script: &Script| {
        let all = script.state.queues("default", None);
        all.filter(|queue| queue.settings.has_limit()).count()
    };
    script.run(set(limit(5)));
    let first = limited(&script);
    assert!((1..75).contains(&first) && script.state.has_pending_policies("default"));
    script.run(set(limit(5)));
    assert_eq!(limited(&script), 2 * first);
    script.restart();
    catch_up(&mut script);
    assert_eq!(limited(&script), 150);

    script.run(change(vec![], &["limit"]));
    script.restart();
    catch_up(&mut script);
    assert_eq!(limited(&script), 0);
    assert!(script.state.policies("default").is_none());
}

#[test]
fn a_partly_deleted_group_stays_paused_until_it_is_resumed() {
    let mut script = Script::with_stream(for_ever(), &["g"]);
    let lease = |ms| Policy {
        applies_to: PolicyScope::Groups,
        ..policy("lease", "", |it| it.lease_ms = Some(ms))
    };
    let name = of_s("g");
    script.run(set(lease(60_000)));
    for attempt in 0..=limits::DELETED_PER_COMMAND_MAX / 1_000 {
        script.run(publish("s", 1_000));
        script.receive(&name, 1_000, &format!("{attempt}"));
    }
    let outcome = script.run(delete(&name));
    assert!(matches!(outcome, Outcome::PartlyDeleted { .. }));
    script.run(set(lease(70_000)));
    assert!(script.queue(&name).settings.paused);

    let resume = QueueChanges {
        paused: Some(false),
        ..QueueChanges::default()
    };
    script.run(update(&name, resume));
    assert!(!script.queue(&name).settings.paused);
}

#[test]
fn what_a_restore_keeps_is_not_cut_by_a_policy() {
    // With many queues before them, the policy has not reached the streams at the time of the backup.
    for others in [0, 150] {
        let mut script = Script::with_stream(for_ever(), &[]);
        script.run(create("t", keeping(Some(2_000), None, None)));
        for n in 0..others {
            script.run(create(&format!("q{n}"), QueueSettings::default()));
        }
        script.run(publish("s", 2));
        script.run(set(Policy {
            applies_to: PolicyScope::Streams,
            ..policy("age", "", |it| it.max_age_ms = Some(Some(5_000)))
        }));
        assert_eq!(script.state.has_pending_policies("default"), others > 0);
        let overdue = script.state.overdue(WallTime(6_000));
        assert_eq!((overdue.cut, overdue.policies), (2, 1));

        script.state.keep_overdue(WallTime(6_000));
        script.pass(9_000);
        script.run(set(limit(5)));
        catch_up(&mut script);
        assert_eq!(script.kept(), (0, 2));
        let ages = ["s", "t"].map(|name| script.queue(name).settings.max_age_ms);
        assert_eq!(ages, [Some(limits::AGE_MS_MAX); 2]);
    }
}

#[test]
fn policies_go_with_their_namespace() {
    let mut script = Script::newest();
    let namespace = || String::from("shop");
    let command = Command::ChangePolicies(ChangePolicies {
        namespace: namespace(),
        set: vec![limit(5)],
        remove: vec![],
    });
    let missing = script.refused(command.clone());
    assert!(matches!(missing, Rejection::NamespaceNotFound { .. }));
    script.run(Command::CreateNamespace(CreateNamespace {
        namespace: namespace(),
    }));
    assert_eq!(script.run(command), Outcome::Done);
    script.run(Command::DeleteNamespace(DeleteNamespace {
        namespace: namespace(),
    }));
    assert!(script.state.policies("shop").is_none());
}

#[test]
fn a_change_with_one_invalid_policy_changes_nothing() {
    assert_eq!(Script::new().invalid_field(set(limit(5))), "policies");
    let mut script = Script::newest_with(QueueSettings::default());
    let of_groups = Policy {
        applies_to: PolicyScope::Groups,
        ..limit(5)
    };
    let table = [
        (policy("", "", |_| {}), "policy.name"),
        (policy("p", "*", |_| {}), "policy.pattern"),
        (
            policy("p", "", |it| it.paused = Some(true)),
            "policy.settings",
        ),
        (
            policy("p", "", |it| it.lease_ms = Some(0)),
            "policy.settings",
        ),
        (of_groups, "policy.settings"),
    ];
    for (invalid, field) in table {
        assert_eq!(
            script.invalid_field(change(vec![limit(5), invalid], &[])),
            field
        );
    }
    for (count, pattern) in [(limits::POLICIES_MAX + 1, ""), (9, "a{4000}")] {
        let many = (0..count).map(|n| policy(&format!("p{n}"), pattern, |_| {}));
        assert_eq!(
            script.invalid_field(change(many.collect(), &[])),
            "policies"
        );
    }
}
