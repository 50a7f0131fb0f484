//! Tests of labels: what can have them, and how they are changed and removed.

use std::string::{String, ToString};
use std::vec::Vec;
use std::{format, vec};

use crate::command::*;
use crate::data::row::LabelsOf;
use crate::stories::script::*;
use crate::*;

fn labels(pairs: &[(&str, &str)]) -> Labels {
    pairs.iter().copied().collect()
}

fn queue(name: &str, settings: QueueSettings) -> Creation {
    Creation::Queue(CreateQueue {
        namespace: "default".into(),
        queue: name.into(),
        settings,
    })
}

fn plain(name: &str) -> Creation {
    queue(name, QueueSettings::default())
}

fn exchange() -> Creation {
    Creation::Exchange(CreateExchange {
        namespace: "default".into(),
        exchange: "x".into(),
        settings: ExchangeSettings::default(),
    })
}

fn binding() -> Creation {
    Creation::Binding(CreateBinding {
        namespace: "default".into(),
        binding: Binding {
            exchange: "x".into(),
            to: Destination::Queue("q".into()),
            rule: BindingRule::default(),
        },
    })
}

fn namespace() -> Creation {
    let namespace = "shop".into();
    Creation::Namespace(CreateNamespace { namespace })
}

fn with(creation: &Creation, pairs: &[(&str, &str)]) -> Command {
    Command::CreateLabelled(CreateLabelled {
        creation: creation.clone(),
        labels: labels(pairs),
    })
}

fn update(of: &Creation, set: &[(&str, &str)], remove: &[&str]) -> Command {
    let (namespace, subject) = of.subject();
    Command::UpdateLabels(UpdateLabels {
        namespace: namespace.into(),
        subject,
        set: labels(set),
        remove: remove.iter().map(ToString::to_string).collect(),
    })
}

fn deletion(of: &Creation) -> Command {
    let (namespace, subject) = of.subject();
    let namespace = namespace.into();
    match subject {
        Labelled::Namespace => Command::DeleteNamespace(DeleteNamespace { namespace }),
        Labelled::Queue(queue) => Command::DeleteQueue(DeleteQueue {
            namespace,
            queue,
            if_empty: false,
            if_unused: false,
            ignores_leased: false,
        }),
        Labelled::Exchange(exchange) => Command::DeleteExchange(DeleteExchange {
            namespace,
            exchange,
            with_bindings: true,
            with_sources: false,
        }),
        Labelled::Binding(binding) => Command::DeleteBinding(DeleteBinding { namespace, binding }),
    }
}

fn labels_of(script: &Script, of: &Creation) -> Result<Labels, Rejection> {
    let (namespace, subject) = of.subject();
    script.state.labels_by_name(namespace, &subject)
}

#[test]
fn two_owners_keep_their_keys_through_changes_and_declarations() {
    let mut script = Script::newest();
    for thing in [namespace(), plain("q"), exchange(), binding()] {
        script.run(with(&thing, &[("team", "billing"), ("old", "")]));
        script.run(update(&thing, &[("note", "später")], &["old", "never"]));
        for again in [thing.clone().into(), with(&thing, &[("team", "sales")])] {
            let answer = script.run(again);
            let found = matches!(
                answer,
                Outcome::Done
                    | Outcome::Declared { created: false }
                    | Outcome::Queue {
                        revision: 1,
                        created: false,
                        ..
                    }
            );
            assert!(found, "{answer:?}");
        }
        let both = labels(&[("note", "später"), ("team", "sales")]);
        assert_eq!(labels_of(&script, &thing), Ok(both));
    }
}

#[test]
fn labels_end_with_what_has_them_and_a_new_one_has_none() {
    let all = [namespace(), plain("q"), exchange(), binding()];
    for deleted in &all {
        let mut script = Script::newest();
        for thing in &all {
            script.run(with(thing, &[("a", "1")]));
        }
        script.run(deletion(deleted));
        let gone = all.iter().filter(|one| labels_of(&script, one).is_err());
        let gone: Vec<_> = gone.collect();
        assert!(gone.contains(&deleted));
        for thing in gone {
            script.refused(update(thing, &[("a", "2")], &[]));
            script.run(thing.clone().into());
            assert_eq!(labels_of(&script, thing), Ok(Labels::default()));
        }
    }
}

#[test]
fn a_label_is_no_use_of_a_queue_and_ends_with_an_unused_one() {
    let mut script = Script::newest();
    let settings = QueueSettings {
        idle_expiry_ms: Some(2_000),
        ..QueueSettings::default()
    };
    let fleeting = queue("q", settings);
    script.run(with(&fleeting, &[("a", "1")]));
    script.pass(1_000);
    assert_eq!(
        script.run(update(&fleeting, &[("a", "2")], &[])),
        Outcome::Done
    );
    script.pass(1_000);
    assert!(script.state.queue("default", "q").is_none());
    assert_eq!(script.state.labels.weights.total(), 0);
}

#[test]
fn what_is_refused_makes_nothing_and_sets_nothing() {
    let mut script = Script::newest();
    let full = "x".repeat(limits::LABELS_BYTES_MAX - 1);
    let long = "k".repeat(limits::LABEL_KEY_BYTES_MAX + 1);
    let keys: Vec<String> = (0..=limits::LABELS_MAX).map(|n| format!("{n}")).collect();
    let many = keys.iter().map(|key| (key.as_str(), "")).collect();
    for wrong in [
        vec![("", "")],
        vec![("a\n", "")],
        vec![(&*long, "")],
        vec![("ab", &*full)],
        many,
    ] {
        let refused = script.refused(with(&plain("q"), &wrong));
        assert!(matches!(
            refused,
            Rejection::InvalidField {
                field: "labels",
                ..
            }
        ));
    }
    script.run(with(&plain("q"), &[("a", &full)]));
    script.refused(with(&plain("q"), &[("b", "")]));
    script.refused(update(&plain("q"), &[("b", "")], &[]));
    assert_eq!(
        script.run(update(&plain("q"), &[("b", "")], &["a"])),
        Outcome::Done
    );
    let other = QueueSettings {
        lease_ms: 1,
        ..QueueSettings::default()
    };
    let refused = script.refused(with(&queue("q", other), &[("c", "")]));
    assert!(matches!(refused, Rejection::QueueExists { .. }));
}

#[test]
fn all_labels_together_are_bounded_also_after_a_restore() {
    let mut script = Script::newest();
    let full = "x".repeat(limits::LABELS_BYTES_MAX - 1);
    for name in ["a", "b", "c"] {
        script.run(with(&plain(name), &[("k", &full)]));
    }
    script.state = State::restore(script.state.rows()).unwrap();
    let refused = script.refused(with(&plain("d"), &[("k", &full)]));
    assert!(matches!(
        refused,
        Rejection::TooMany {
            what: "bytes of labels",
            ..
        }
    ));
    // Labels that replace others of the same size need no capacity.
    assert_eq!(
        script.run(update(&plain("a"), &[("l", &full)], &["k"])),
        Outcome::Done
    );
    script.run(deletion(&plain("b")));
    script.run(with(&plain("d"), &[("k", &full)]));
    assert_eq!(labels_of(&script, &plain("d")), Ok(labels(&[("k", &full)])));
}

#[test]
fn labels_of_nothing_are_no_state() {
    let mut rows = Script::newest().state.rows();
    let key = RowKey::Labels(LabelsOf::Queue(QueueId(1)));
    rows.push((key, Row::Labels(labels(&[("a", "1")]))));
    assert!(State::restore(rows).unwrap_err().reason.contains("labels"));
}
