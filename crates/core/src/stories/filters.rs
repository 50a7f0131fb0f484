//! Bindings with filters. The crate `filters` tests the operators, from their text.

use core::cell::Cell;
use std::string::{String, ToString};
use std::vec::Vec;
use std::{format, vec};

use super::routing::{binding, exchange, run_to};
use crate::command::*;
use crate::data::exchange::Headers;
use crate::data::filter::{Expression, Field, FieldValues, Filter, Node, Operator, Value};
use crate::stories::script::*;
use crate::*;
use Destination::Queue;

fn customer() -> Field {
    Field::Header("customer".into())
}

fn compared(operator: Operator, number: i64) -> Expression {
    let test = operator.of([Operator::Element.of([]), Value::Integer(number).into()]);
    Node::AnyValue(customer()).of([test])
}

fn filtered(queue: &str, key: &str, condition: Expression) -> Binding {
    let mut binding = binding("x", Queue(queue.into()), key);
    binding.rule.filter = Some(Filter::new(format!("{condition:?}"), condition).into());
    binding
}

fn bind(binding: Binding) -> Command {
    let namespace = "default".into();
    Command::CreateBinding(CreateBinding { namespace, binding })
}

fn with_queues(kind: ExchangeType) -> Script {
    let mut script = Script::newest();
    script.run(exchange("x", kind, None));
    for name in ["a", "b"] {
        script.run(create(name, QueueSettings::default()));
    }
    script
}

/// Each message's customer is its place in the publish. It counts the reads.
#[derive(Default)]
struct Customers {
    bytes: u32,
    reads: Cell<u32>,
}

impl MessageHeaders for Customers {
    fn headers(&self, _: u32, _: u32) -> Headers {
        Headers::new()
    }

    fn field(&self, _: u32, item: u32, _: &Field) -> FieldValues {
        self.reads.set(self.reads.get() + 1);
        FieldValues {
            values: vec![Value::Integer(item.into())],
            bytes_read: self.bytes,
        }
    }
}

/// Returns how many of the messages were refused.
fn send(script: &mut Script, key: &str, count: u32, messages: &Customers) -> usize {
    let mut command = publish("q", 1);
    if let Command::Publish(publish) = &mut command {
        publish.runs = vec![run_to("x", key, count)];
    }
    let entry = Entry {
        stamps: Stamps::default(),
        commands: vec![command],
        acts: Vec::new(),
    };
    let next = script.state.applied_index() + 1;
    match script
        .state
        .apply(next, &entry, messages)
        .unwrap()
        .outcomes
        .remove(0)
    {
        Outcome::Published { refused, .. } => refused.len(),
        other => panic!("{other:?}"),
    }
}

/// Forwards the first dead letter of a queue as the leader does. Its customer is 7, and reading that takes these `bytes`.
fn forward(script: &mut Script, name: &str, bytes: u32) {
    let queue = script.queue(name).id;
    let found = script
        .state
        .dead_letters(queue, Offset(0), 1, 1)
        .0
        .remove(0);
    let mut letter = letter(MessageAt {
        queue,
        offset: found.offset,
        message: found.message_id,
    });
    let message = Customers {
        bytes,
        ..Customers::default()
    };
    let read = |field: &_| message.field(0, 7, field);
    letter.fields = script.state.letter_fields(&letter, None, &read);
    let letters = vec![letter];
    script.run(Command::ForwardDeadLetters(ForwardDeadLetters { letters }));
}

fn ready(script: &Script) -> [u64; 2] {
    ["a", "b"].map(|name| script.counts(name)[0])
}

#[test]
fn a_filter_is_evaluated_after_the_key_and_reads_each_field_once() {
    let mut script = with_queues(ExchangeType::Direct);
    script.run(bind(filtered("a", "paid", compared(Operator::Less, 3))));
    script.run(bind(filtered("b", "paid", compared(Operator::Equal, 1))));
    let messages = Customers::default();
    send(&mut script, "sent", 5, &messages);
    assert_eq!((ready(&script), messages.reads.get()), ([0, 0], 0));
    send(&mut script, "paid", 5, &messages);
    assert_eq!((ready(&script), messages.reads.get()), ([3, 1], 5));
}

#[test]
fn only_filters_that_are_evaluated_use_up_the_budget() {
    for (operator, is_refused) in [(Operator::Equal, false), (Operator::Less, true)] {
        let mut script = with_queues(ExchangeType::Fanout);
        for number in 0..200 {
            script.run(bind(filtered("a", "", compared(operator, -number))));
        }
        let refused = send(&mut script, "", 100, &Customers::default());
        assert_eq!(refused > 0, is_refused, "{operator:?}");
    }
}

#[test]
fn a_message_that_is_too_much_to_read_is_refused_and_not_dropped() {
    let mut script = with_queues(ExchangeType::Fanout);
    script.run(bind(filtered("a", "", compared(Operator::Equal, 0))));
    let huge = Customers {
        bytes: 1 << 20,
        ..Customers::default()
    };
    assert_eq!(
        (send(&mut script, "", 1, &huge), ready(&script)),
        (1, [0, 0])
    );
}

#[test]
fn a_dead_letter_waits_until_it_has_the_fields_that_filters_read() {
    let mut script = with_queues(ExchangeType::Fanout);
    let dead_letter = Some(DeadLetter {
        exchange: "x".into(),
        routing_key: None,
    });
    script.run(create(
        "work",
        QueueSettings {
            dead_letter,
            ..impatient()
        },
    ));
    script.run(bind(binding("x", Queue("a".into()), "")));
    script.run(bind(filtered("b", "", compared(Operator::Equal, 7))));
    script.run(publish("work", 1));
    script.work("work", 1, SettleKind::Reject, "");

    // The leader has read it before the filter existed.
    script.forward_parked("work", "");
    assert_eq!(ready(&script), [0, 0]);

    forward(&mut script, "work", 0);
    assert_eq!(ready(&script), [1, 1]);
}

#[test]
fn a_delayed_message_that_is_too_much_to_read_stays_parked() {
    let mut script = with_queues(ExchangeType::Fanout);
    let name = delay_queue_of("x");
    let dead_letter = Some(DeadLetter {
        exchange: "x".into(),
        routing_key: None,
    });
    script.run(create(
        &name,
        QueueSettings {
            dead_letter,
            ..impatient()
        },
    ));
    script.run(bind(filtered("b", "", compared(Operator::Equal, 7))));
    script.run(publish(&name, 1));
    script.work(&name, 1, SettleKind::Reject, "");
    forward(&mut script, &name, 1 << 20);
    assert_eq!((script.counts(&name)[3], ready(&script)), (1, [0, 0]));
}

#[test]
fn bindings_are_replaced_together_unless_they_have_changed() {
    let mut script = with_queues(ExchangeType::Fanout);
    for key in ["v.1", "other", "v.2"] {
        script.run(bind(binding("x", Queue("a".into()), key)));
    }
    let replace = |expected: &[&str], new: Option<&str>| {
        Command::ReplaceBindings(ReplaceBindings {
            namespace: "default".into(),
            exchange: "x".into(),
            to: Queue("a".into()),
            key_prefix: "v.".into(),
            expected_keys: expected.iter().map(ToString::to_string).collect(),
            rule: new.map(|key| filtered("a", key, compared(Operator::Equal, 7)).rule),
            labels: Labels::default(),
        })
    };
    let keys = |script: &Script| -> Vec<String> {
        let all = (script.state).bindings("default", view::BindingFilter::All, (ExchangeId(0), 0));
        all.map(|(_, binding)| binding.rule.key).collect()
    };
    let stale = script.refused(replace(&["v.1"], Some("v.3")));
    assert_eq!(stale, Rejection::BindingNotFound);
    script.refused(replace(&["v.1", "v.2"], Some("wrong")));
    script.run(replace(&["v.1", "v.2"], Some("v.3")));
    assert_eq!(keys(&script), ["other", "v.3"]);
    script.run(replace(&["v.3"], None));
    assert_eq!(keys(&script), ["other"]);
}
