//! The rules that need no node. `tests/amqp/behaviour` has those that do.

use serde_json::{Value, json};
use ticketrail_api::v1::{self, PolicyScope, QueueKind, QueueSettings};

use crate::queue::arguments::{EFFECTIVE, from_settings};
use crate::{Import, ImportedHost, Labels, Policy, Queue};

fn queue(arguments: Value) -> Queue {
    Queue {
        durable: true,
        arguments: serde_json::from_value(arguments).unwrap(),
        ..Queue::default()
    }
}

fn imported(file: Value) -> ImportedHost {
    Import::read(&file.to_string(), "default", false)
        .unwrap()
        .hosts
        .remove(0)
}

#[test]
fn each_argument_becomes_a_setting_and_comes_back() {
    let work = queue(json!({
        "x-message-ttl": 1_500, "x-expires": 10, "x-max-length": 0, "x-max-length-bytes": 9, "x-overflow": "drop-head",
        "x-dead-letter-exchange": "failed", "x-dead-letter-routing-key": "k", "x-delivery-limit": 0, "x-max-priority": 9,
        "x-single-active-consumer": true,
    }));
    assert_eq!(
        from_settings(&work.translate().unwrap().settings),
        work.arguments
    );
    let stream = queue(json!({ "x-queue-type": "stream", "x-max-age": "2m" }));
    assert_eq!(
        from_settings(&stream.translate().unwrap().settings)["x-max-age"],
        "120s"
    );
    assert_eq!(work.arguments.len() + 1, EFFECTIVE.len());
}

#[test]
fn a_wrong_argument_is_refused_by_name() {
    for (kind, name, value) in [
        ("classic", "x-message-ttl", json!("60")),
        ("classic", "x-message-ttl", json!(u64::MAX)),
        ("classic", "x-expires", json!(0)),
        ("classic", "x-max-length", json!(-1)),
        ("classic", "x-max-priority", json!(256)),
        ("classic", "x-dead-letter-routing-key", json!("alone")),
        ("quorum", "x-max-age", json!("1h")),
        ("stream", "x-max-age", json!("1é")),
        ("stream", "x-max-age", json!("99999999999999Y")),
        ("stream", "x-max-length", json!(5)),
    ] {
        let refusal = queue(json!({ "x-queue-type": kind, name: value })).translate();
        assert_eq!(refusal.unwrap_err().name, name);
    }
}

#[test]
fn a_queue_without_a_declaration_fits_what_does_not_contradict_it() {
    let limited = |max| QueueSettings {
        kind: QueueKind::Work.into(),
        max_messages: Some(max),
        ..QueueSettings::default()
    };
    for (name, value, fits) in [
        ("x-queue-type", json!("quorum"), true),
        ("x-queue-type", json!("stream"), false),
        ("x-max-length", json!(20), true),
        ("x-max-length", json!(10), true),
        ("x-max-length", json!(30), false),
        ("x-overflow", json!("reject-publish"), true),
        ("x-overflow", json!("drop-head"), false),
        ("x-max-priority", json!(10), true),
        ("x-single-active-consumer", json!(false), true),
        ("x-message-ttl", json!(5), false),
    ] {
        let found =
            queue(json!({ name: value })).check_fits(&limited(20), &[limited(10)], &Labels::new());
        assert_eq!(
            found.err().map(|differs| differs.name),
            (!fits).then_some(name),
            "{value}"
        );
    }
}

#[test]
fn a_newer_export_has_default_types_and_policies_for_one_type() {
    let policy = |to, priority, max| json!({ "pattern": "", "apply-to": to, "priority": priority, "definition": [["max-length", max]] });
    let host = imported(json!({
        "vhosts": [{ "name": "/", "metadata": { "default_queue_type": "quorum" } }],
        "queues": [{ "name": "q", "vhost": "/", "arguments": { "x-queue-type": "quorum" } }],
        "policies": [policy("classic_queues", 2, 5), policy("quorum_queues", 1, 6), policy("all", 0, 7)],
    }));
    let made = &host.topology.queues[0];
    let settings = made.settings.as_ref().unwrap();
    assert_eq!(settings.max_messages, Some(6));
    let fits = |arguments| {
        queue(arguments)
            .check_fits(settings, &[], &made.labels)
            .is_ok()
    };
    assert!(fits(json!({})) && fits(json!({ "x-queue-type": "quorum" })));
    assert!(!fits(json!({ "x-queue-type": "classic" })));
}

#[test]
fn a_default_type_is_only_for_lasting_queues_that_name_none() {
    let plain = queue(json!({ "x-message-ttl": 5 }));
    let typed = queue(json!({ "x-message-ttl": 5, "x-queue-type": "quorum" }));
    assert_eq!(plain.with_default_type("quorum"), Some(typed));
    assert_eq!(plain.with_default_type("stream"), None);
    let flags = |durable, exclusive, auto_delete| Queue {
        durable,
        exclusive,
        auto_delete,
        ..Queue::default()
    };
    for other in [
        queue(json!({ "x-queue-type": "classic" })),
        flags(false, false, false),
        flags(true, true, false),
        flags(true, false, true),
    ] {
        assert_eq!(other.with_default_type("quorum"), None);
    }
}

#[test]
fn only_the_route_that_closes_a_cycle_is_left_out() {
    let host = imported(json!({
        "exchanges": [{ "name": "events" }, { "name": "rest" }],
        "policies": [{ "name": "p", "pattern": ".*", "apply-to": "exchanges", "definition": { "alternate-exchange": "rest" } }],
        "bindings": [{ "source": "rest", "destination": "events", "destination_type": "exchange" }],
    }));
    assert_eq!(host.topology.exchanges.len(), 2);
    let left_out = Vec::from_iter(host.left_out.iter().map(|one| &one.what));
    assert_eq!(
        left_out,
        [
            "alternate `rest` of exchange `rest`",
            "binding of `rest` to `events`",
            "policy `p` for later exchanges"
        ]
    );
}

fn rules(definition: &Value) -> Vec<v1::Policy> {
    let json = json!({ "name": "p", "pattern": "^a", "definition": definition });
    let policy: Policy = serde_json::from_value(json).unwrap();
    policy.translate().unwrap()
}

#[test]
fn a_policy_reaches_the_types_that_take_all_its_keys_and_is_shown_as_it_was_given() {
    use PolicyScope::{ClassicQueues, Queues, QuorumQueues, Streams};
    for (definition, scopes) in [
        (json!({ "max-length": 5 }), vec![Queues]),
        (json!({ "max-length-bytes": 5 }), vec![Queues, Streams]),
        (json!({ "max-age": "7D" }), vec![Streams]),
        (json!({ "delivery-limit": -1 }), vec![QuorumQueues]),
        (json!({ "ha-mode": "all" }), vec![ClassicQueues]),
    ] {
        let rules = rules(&definition);
        assert_eq!(
            Vec::from_iter(rules.iter().map(v1::Policy::applies_to)),
            scopes
        );
        let shown = Policy::all_of(&rules);
        for rule in &rules {
            let json = shown[&rule.name].json("/");
            assert_eq!(json["name"], "p");
            assert_eq!(json["apply-to"], "all");
            assert_eq!(json["definition"], definition);
        }
    }
}

#[test]
fn a_rule_that_was_changed_is_shown_as_it_is() {
    let mut rules = rules(&json!({ "max-length": 5 }));
    rules[0].settings.as_mut().unwrap().max_deliveries = Some(10);
    let json = Policy::all_of(&rules)["p"].json("/");
    assert_eq!(json["apply-to"], "queues");
    assert_eq!(
        json["definition"],
        json!({ "max-length": 5, "overflow": "drop-head", "delivery-limit": 9 })
    );
}

#[test]
fn under_its_rules_a_queue_keeps_only_what_they_cannot_give() {
    let host = imported(json!({
        "queues": [{ "name": "q" }],
        "policies": [{ "name": "p", "pattern": "", "definition": { "max-length": 5, "dead-letter-exchange": "" } }],
    }));
    let values = |settings: &Option<QueueSettings>| {
        let settings = settings.as_ref().unwrap();
        (settings.max_messages, settings.dead_letter.is_some())
    };
    let policy = &host.policies[0];
    let rule = &policy.rules.as_ref().unwrap()[0];
    assert_eq!(values(&host.topology.queues[0].settings), (Some(5), true));
    assert_eq!(values(&rule.settings), (Some(5), false));
    assert_eq!(values(&policy.queues[0].settings), (None, true));
}
