//! What exchanges do with messages, each rule in a story of its own.

use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::data::exchange::Headers;
use crate::data::outcome::RefusedItem;
use crate::stories::script::*;
use crate::*;
use Destination::{Exchange, Queue};
use ExchangeType::{Direct, Fanout, Topic};

pub(super) fn exchange(name: &str, kind: ExchangeType, alternate: Option<&str>) -> Command {
    Command::CreateExchange(CreateExchange {
        namespace: "default".into(),
        exchange: name.into(),
        settings: ExchangeSettings {
            kind,
            alternate_exchange: alternate.map(Into::into),
            auto_delete: false,
            rabbitmq_rules: false,
        },
    })
}

pub(super) fn binding(exchange: &str, to: Destination, key: &str) -> Binding {
    Binding {
        exchange: exchange.into(),
        to,
        rule: BindingRule {
            key: key.into(),
            ..BindingRule::default()
        },
    }
}

pub(super) fn bind(exchange: &str, to: Destination, key: &str) -> Command {
    Command::CreateBinding(CreateBinding {
        namespace: "default".into(),
        binding: binding(exchange, to, key),
    })
}

pub(super) fn unbind(binding: Binding) -> Command {
    let namespace = "default".into();
    Command::DeleteBinding(DeleteBinding { namespace, binding })
}

fn delete(exchange: &str, with_bindings: bool) -> Command {
    Command::DeleteExchange(DeleteExchange {
        namespace: "default".into(),
        exchange: exchange.into(),
        with_bindings,
        with_sources: false,
    })
}

pub(super) fn run_to(exchange: &str, key: &str, count: u32) -> PublishRun {
    PublishRun {
        exchange: exchange.into(),
        routing_key: key.into(),
        priority: limits::PRIORITY_DEFAULT,
        count,
        bytes: 10 * u64::from(count),
        mandatory: false,
        timing: Timing::default(),
        options: Default::default(),
    }
}

pub(super) fn publish_to(runs: Vec<PublishRun>) -> Command {
    Command::Publish(Publish {
        namespace: "default".into(),
        producer: None,
        atomic: false,
        runs,
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    })
}

/// Returns (number of queues that each accepted range reached, refused messages).
fn reached(outcome: Outcome) -> (Vec<u32>, Vec<RefusedItem>) {
    match outcome {
        Outcome::Published { accepted, refused } => {
            let queues = accepted.iter().map(|range| range.queues);
            (queues.collect(), refused)
        }
        other => panic!("{other:?}"),
    }
}

impl Script {
    /// A cluster with these queues and no bindings yet.
    fn with_routing(queues: &[&str]) -> Self {
        let mut script = Self::newest();
        for name in queues {
            script.run(create(name, QueueSettings::default()));
        }
        script
    }

    fn send(&mut self, exchange: &str, key: &str) -> u32 {
        let (queues, refused) = reached(self.run(publish_to(vec![run_to(exchange, key, 1)])));
        assert_eq!(refused, vec![]);
        queues[0]
    }

    fn ready(&self, queues: &[&str]) -> Vec<u64> {
        queues.iter().map(|name| self.queue(name).ready).collect()
    }
}

#[test]
fn direct_takes_exact_keys_and_one_copy_for_each_queue() {
    let mut script = Script::with_routing(&["a", "b"]);
    script.run(exchange("x", Direct, None));
    for (queue, key) in [("a", "red"), ("b", "red"), ("a", "blue")] {
        script.run(bind("x", Queue(queue.into()), key));
    }
    assert_eq!(
        ["red", "blue", "Red"].map(|key| script.send("x", key)),
        [2, 1, 0]
    );
    assert_eq!(script.ready(&["a", "b"]), [2, 1]);
    assert_eq!(script.state.unroutable(), 1);
    let again = script.run(bind("x", Queue("a".into()), "red"));
    assert_eq!(again, Outcome::Declared { created: false });
}

#[test]
fn a_fanout_takes_every_key() {
    let mut script = Script::with_routing(&["a", "b"]);
    script.run(exchange("x", Fanout, None));
    script.run(bind("x", Queue("a".into()), ""));
    script.run(bind("x", Queue("b".into()), "red"));
    assert_eq!(["", "red", "blue"].map(|key| script.send("x", key)), [2; 3]);
    assert_eq!(script.ready(&["a", "b"]), [3, 3]);
}

#[test]
fn an_exchange_sends_messages_on_to_another_one_which_chooses_by_the_same_key() {
    let mut script = Script::with_routing(&["errors"]);
    script.run(exchange("all", Fanout, None));
    script.run(exchange("logs", Topic, None));
    script.run(bind("all", Exchange("logs".into()), ""));
    script.run(bind("logs", Queue("errors".into()), "*.error"));
    let reached = ["kern.error", "kern.info"].map(|key| script.send("all", key));
    assert_eq!(reached, [1, 0]);
}

#[test]
fn a_queue_matched_by_several_bindings_gets_one_copy() {
    let mut script = Script::with_routing(&["a"]);
    script.run(exchange("x", Topic, None));
    script.run(exchange("y", Fanout, None));
    for pattern in ["#", "*.error", "kern.*"] {
        script.run(bind("x", Queue("a".into()), pattern));
    }
    script.run(bind("x", Exchange("y".into()), "kern.#"));
    script.run(bind("y", Queue("a".into()), ""));
    assert_eq!(script.send("x", "kern.error"), 1);
    assert_eq!(script.ready(&["a"]), [1]);
}

#[test]
fn a_fanout_has_one_id_and_one_body_until_the_last_queue_is_done() {
    let queues = ["a", "b", "c"];
    let mut script = Script::with_routing(&queues);
    script.run(exchange("x", Fanout, None));
    for queue in queues {
        script.run(bind("x", Queue(queue.into()), ""));
    }
    script.run(publish_to(vec![run_to("x", "", 4)]));
    let grants = queues.map(|queue| script.receive(queue, 9, queue));
    let first = &grants[0][0];
    for grant in &grants {
        assert_eq!(grant[0].first_message_id, first.first_message_id);
        assert_eq!((grant[0].body, grant[0].count), (first.body, 4));
    }
    let live = |script: &Script| script.state.live_in(0, u64::MAX, usize::MAX).0;
    assert_eq!((live(&script).messages, live(&script).bytes), (4, 40));
    // The queues acknowledge each message one after the other.
    let ack = |queue: usize, count| {
        let grant = &grants[queue][0];
        vec![SettleRange {
            queue: grant.queue,
            first_offset: grant.first_offset,
            count,
            first_fence: grant.first_fence,
            kind: SettleKind::Ack,
            reason: None,
        }]
    };
    script.settle(ack(0, 2));
    script.settle(ack(1, 1));
    let mut told = Vec::new();
    script
        .state
        .survey(SurveyCursor::default(), 99, &mut |run| {
            told.push((run.body.item, run.count, run.copies, run.bytes));
        });
    let (first, second, rest) = ((0, 1, 1, 10), (1, 1, 2, 10), (2, 2, 3, 20));
    assert_eq!(told, [rest, second, rest, first, second, rest]);
    assert_eq!((live(&script).messages, live(&script).bytes), (4, 40));
    for queue in queues {
        assert!(script.state.body_is_live(0, u64::MAX));
        script.run(Command::DeleteQueue(DeleteQueue {
            namespace: "default".into(),
            queue: queue.into(),
            if_empty: false,
            if_unused: false,
            ignores_leased: false,
        }));
    }
    assert!(!script.state.body_is_live(0, u64::MAX));
}

#[test]
fn what_matches_nothing_goes_to_the_alternate_exchange() {
    let mut script = Script::with_routing(&["a", "rest"]);
    script.run(exchange("others", Fanout, None));
    script.run(bind("others", Queue("rest".into()), ""));
    script.run(exchange("x", Direct, Some("others")));
    script.run(bind("x", Queue("a".into()), "known"));
    assert_eq!(script.send("x", "known"), 1);
    assert_eq!(script.send("x", "unknown"), 1);
    assert_eq!(script.ready(&["a", "rest"]), [1, 1]);
}

#[test]
fn mandatory_messages_that_reach_nothing_are_refused_one_by_one() {
    let mut script = Script::with_routing(&["a"]);
    script.run(exchange("x", Direct, None));
    script.run(bind("x", Queue("a".into()), "a"));
    let mandatory = |key| PublishRun {
        mandatory: true,
        ..run_to("x", key, 1)
    };
    let all = vec![mandatory("a"), mandatory("b"), run_to("gone", "a", 1)];
    let (queues, refused) = reached(script.run(publish_to(all)));
    assert_eq!(queues, [1]);
    let unroutable = Rejection::Unroutable {
        exchange: "x".into(),
        routing_key: "b".into(),
    };
    let gone = Rejection::ExchangeNotFound {
        namespace: "default".into(),
        exchange: "gone".into(),
    };
    let refused: Vec<_> = refused
        .into_iter()
        .map(|item| (item.item, item.rejection))
        .collect();
    assert_eq!(refused, vec![(1, unroutable), (2, gone)]);
}

#[test]
fn a_cycle_is_refused_when_it_would_be_closed() {
    let mut script = Script::with_routing(&[]);
    for name in ["a", "b"] {
        script.run(exchange(name, Fanout, None));
    }
    script.run(exchange("c", Fanout, Some("a")));
    script.run(bind("a", Exchange("b".into()), ""));
    let through = |names: &[&str]| Rejection::RoutingCycle {
        through: names.iter().map(|name| (*name).into()).collect(),
    };
    let closing = bind("b", Exchange("c".into()), "");
    assert_eq!(script.refused(closing), through(&["c", "a", "b"]));
    let itself = bind("a", Exchange("a".into()), "");
    assert_eq!(script.refused(itself), through(&["a"]));
    let alternate = |alternate: Option<&str>| {
        Command::UpdateExchange(UpdateExchange {
            namespace: "default".into(),
            exchange: "b".into(),
            alternate_exchange: alternate.map(Into::into),
        })
    };
    assert_eq!(
        script.refused(alternate(Some("c"))),
        through(&["c", "a", "b"])
    );
    assert_eq!(
        script.run(unbind(binding("a", Exchange("b".into()), ""))),
        Outcome::Done
    );
    assert_eq!(script.run(alternate(Some("c"))), Outcome::Done);
    assert_eq!(
        script.refused(bind("a", Exchange("b".into()), "")),
        through(&["b", "c", "a"])
    );
    assert_eq!(script.run(alternate(None)), Outcome::Done);
}

#[test]
fn who_still_depends_on_an_exchange_is_named() {
    let mut script = Script::with_routing(&["q"]);
    script.run(exchange("late", Fanout, None));
    script.run(exchange("x", Direct, Some("late")));
    script.run(bind("x", Queue("q".into()), "k"));
    let by = vec!["x".into()];
    let in_use = Rejection::ExchangeInUse { by, bindings: 0 };
    assert_eq!(script.refused(delete("late", true)), in_use);
    let bound = Rejection::ExchangeInUse {
        by: vec![],
        bindings: 1,
    };
    assert_eq!(script.refused(delete("x", false)), bound);
    assert_eq!(
        script.run(delete("x", true)),
        Outcome::Unbound { bindings: 1 }
    );
    assert_eq!(
        script.run(delete("late", false)),
        Outcome::Unbound { bindings: 0 }
    );
}

#[test]
fn the_bindings_of_a_queue_go_with_it() {
    let mut script = Script::with_routing(&["q"]);
    script.run(exchange("x", Direct, None));
    for key in ["a", "b"] {
        script.run(bind("x", Queue("q".into()), key));
    }
    let outcome = script.run(Command::DeleteQueue(DeleteQueue {
        namespace: "default".into(),
        queue: "q".into(),
        if_empty: true,
        if_unused: false,
        ignores_leased: false,
    }));
    let (messages, bindings) = (0, 2);
    assert_eq!(outcome, Outcome::Deleted { messages, bindings });
    script.run(create("q", QueueSettings::default()));
    assert_eq!(script.send("x", "a"), 0);
}

#[test]
fn a_publish_that_would_go_to_too_many_queues_is_refused() {
    let mut script = Script::newest();
    script.run(exchange("x", Fanout, None));
    for n in 0..100 {
        let name = std::format!("q{n}");
        script.run(create(&name, QueueSettings::default()));
        script.run(bind("x", Queue(name), ""));
    }
    // Consecutive messages with the same routing count only once towards `ROUTE_HOPS_MAX`.
    let (queues, refused) = reached(script.run(publish_to(vec![run_to("x", "", 900)])));
    assert_eq!((queues, refused.len()), (vec![100], 0));
    let runs = (0..6).map(|key| run_to("x", &std::format!("{key}"), 1));
    let (queues, refused) = reached(script.run(publish_to(runs.collect())));
    assert_eq!((queues, refused.len()), (vec![100], 2));
    let limit = limits::ROUTE_HOPS_MAX as u64;
    assert_eq!(refused[0].rejection, Rejection::TooManyCopies { limit });
}

#[test]
fn a_queue_counts_as_often_as_bindings_lead_to_it() {
    let mut script = Script::with_routing(&["a"]);
    script.run(exchange("x", Fanout, None));
    for key in 0..250 {
        script.run(bind("x", Queue("a".into()), &std::format!("{key}")));
    }
    let runs = (0..3).map(|key| run_to("x", &std::format!("{key}"), 1));
    let (queues, refused) = reached(script.run(publish_to(runs.collect())));
    assert_eq!((queues, refused.len()), (vec![1], 2));
}

#[test]
fn what_is_known_by_its_sequence_is_not_routed() {
    let mut script = Script::newest();
    script.run(exchange("x", Fanout, None));
    for n in 0..100 {
        let name = std::format!("q{n}");
        script.run(create(&name, QueueSettings::default()));
        script.run(bind("x", Queue(name), ""));
    }
    let fresh_id = ProducerId(1);
    script.run(Command::OpenProducer(OpenProducer {
        namespace: "default".into(),
        name: None,
        fresh_id,
        expected: None,
        user: UserId::ANONYMOUS,
        may_take_over: false,
    }));
    let mut publish = |messages: u64| {
        let runs = (0..messages).map(|key| run_to("x", &std::format!("{key}"), 1));
        let Command::Publish(mut publish) = publish_to(runs.collect()) else {
            panic!("not a publish");
        };
        publish.producer = Some(ProducerSequence {
            id: fresh_id,
            epoch: 1,
            first_sequence: 1,
            digests: (0..messages).collect(),
            former_digests: Vec::new(),
            user: UserId::ANONYMOUS,
        });
        reached(script.run(Command::Publish(publish)))
    };
    assert_eq!(publish(4), (vec![100], vec![]));
    // Four of the five messages are duplicates, so only the last one is routed.
    assert_eq!(publish(5), (vec![0, 100], vec![]));
}

/// Counts how often headers are read.
#[derive(Default)]
struct Counted(core::cell::Cell<u32>);

impl MessageHeaders for Counted {
    fn headers(&self, _: u32, _: u32) -> Headers {
        self.0.set(self.0.get() + 1);
        vec![("h".into(), vec![])]
    }
}

#[test]
fn after_the_first_message_without_hops_left_nothing_is_looked_at() {
    let mut script = Script::newest();
    script.run(exchange("x", ExchangeType::Headers, None));
    for n in 0..100 {
        let name = std::format!("q{n}");
        script.run(create(&name, QueueSettings::default()));
        let mut binding = binding("x", Queue(name), "");
        binding.rule.headers = vec![HeaderMatch {
            name: "h".into(),
            value: None,
        }];
        let namespace = "default".into();
        script.run(Command::CreateBinding(CreateBinding { namespace, binding }));
    }
    let entry = Entry {
        stamps: Stamps::default(),
        commands: vec![publish_to(vec![run_to("x", "", 900)])],
        acts: Vec::new(),
    };
    let next = script.state.applied_index() + 1;
    let headers = Counted::default();
    let mut applied = script.state.apply(next, &entry, &headers).unwrap();
    let (queues, refused) = reached(applied.outcomes.remove(0));
    assert_eq!((queues, refused.len()), (vec![100], 896));
    assert_eq!(headers.0.get(), 5);
}

/// Fake headers: item `i` has a header named `n` with the value `i % 2`.
struct Numbered;

impl MessageHeaders for Numbered {
    fn headers(&self, _: u32, item: u32) -> Headers {
        vec![(std::format!("{item}"), vec![(item % 2) as u8])]
    }
}

#[test]
fn a_headers_exchange_looks_at_each_message() {
    let mut script = Script::with_routing(&["a", "b"]);
    script.run(exchange("x", ExchangeType::Headers, None));
    let mut rule = |queue: &str, any: bool, headers: &[(&str, Option<u8>)]| {
        let header = |(name, value): &(&str, Option<u8>)| HeaderMatch {
            name: (*name).into(),
            value: value.map(|value| vec![value]),
        };
        let mut binding = binding("x", Queue(queue.into()), "");
        binding.rule.headers = headers.iter().map(header).collect();
        binding.rule.any = any;
        let namespace = "default".into();
        script.run(Command::CreateBinding(CreateBinding { namespace, binding }))
    };
    rule("a", true, &[("1", None), ("2", Some(0)), ("3", Some(0))]);
    rule("b", false, &[("2", Some(0))]);
    let entry = Entry {
        stamps: Stamps::default(),
        commands: vec![publish_to(vec![run_to("x", "", 5)])],
        acts: Vec::new(),
    };
    let next = script.state.applied_index() + 1;
    let mut applied = script.state.apply(next, &entry, &Numbered).unwrap();
    let (queues, _) = reached(applied.outcomes.remove(0));
    assert_eq!(queues, [0, 1, 2, 0]);
    assert_eq!(script.ready(&["a", "b"]), [2, 1]);
}

#[test]
fn bindings_that_do_not_fit_are_refused_by_name() {
    let mut script = Script::with_routing(&["q"]);
    script.run(exchange("topic", Topic, None));
    script.run(exchange("headers", ExchangeType::Headers, None));
    let queue = || Queue("q".into());
    let with_header = |exchange| {
        let mut binding = binding(exchange, queue(), "k");
        let (name, value) = ("h".into(), None);
        binding.rule.headers = vec![HeaderMatch { name, value }; 2];
        let namespace = "default".into();
        Command::CreateBinding(CreateBinding { namespace, binding })
    };
    let cases = [
        ("binding.routing_key", bind("topic", queue(), "order*")),
        ("binding.routing_key", bind("topic", queue(), "")),
        (
            "binding.routing_key",
            bind("topic", queue(), &"k".repeat(256)),
        ),
        ("binding.headers", with_header("topic")),
        ("binding.headers", bind("headers", queue(), "")),
        ("binding.headers", with_header("headers")),
    ];
    for (named, command) in cases {
        match script.refused(command) {
            Rejection::InvalidField { field, .. } => assert_eq!(field, named),
            other => panic!("{named}: {other:?}"),
        }
    }
}

#[test]
fn a_route_is_explained_as_it_would_be_taken() {
    let mut script = Script::with_routing(&["errors", "all"]);
    script.run(exchange("late", Fanout, None));
    script.run(exchange("logs", Topic, Some("late")));
    script.run(bind("logs", Queue("errors".into()), "*.error"));
    script.run(bind("late", Queue("all".into()), ""));
    let explain = |exchange: &str, key: &str| {
        let told = script
            .state
            .explain_route("default", exchange, key, &vec![], &|_| Default::default());
        let told = told.unwrap();
        let step = |step: &exchange::RouteStep| {
            let key = step.rule.as_ref().map(|rule| rule.key.clone());
            (step.exchange.clone(), step.to.clone(), key)
        };
        let steps: Vec<_> = told.steps.iter().map(step).collect();
        (steps, told.queues)
    };
    let (steps, queues) = explain("logs", "kern.error");
    let errors = Queue("errors".into());
    assert_eq!(steps, vec![("logs".into(), errors, Some("*.error".into()))]);
    assert_eq!(queues, ["errors"]);
    let (steps, queues) = explain("logs", "kern.info");
    let to_late = ("logs".into(), Exchange("late".into()), None);
    let to_all = ("late".into(), Queue("all".into()), Some("".into()));
    assert_eq!((steps, queues), (vec![to_late, to_all], vec!["all".into()]));
    assert_eq!(explain("", "all").1, ["all"]);
    assert_eq!(explain("", "none").1, [""; 0]);
}

#[test]
fn a_route_is_explained_alike_on_a_restored_replica() {
    let mut script = Script::with_routing(&["q"]);
    script.run(exchange("x", Topic, None));
    let to = || Queue("q".into());
    script.run(bind("x", to(), "gone"));
    script.run(bind("x", to(), "a.#"));
    script.run(unbind(binding("x", to(), "gone")));
    script.run(bind("x", to(), "#"));
    let explain = |state: &State| {
        state.explain_route("default", "x", "a.b", &vec![], &|_| Default::default())
    };
    let restored = State::restore(script.state.rows()).unwrap();
    assert_eq!(explain(&script.state), explain(&restored));
}

#[test]
fn bindings_are_listed_by_either_end_and_page_by_page() {
    use crate::data::view::BindingFilter::*;
    let mut script = Script::with_routing(&["a", "b"]);
    for name in ["x", "y"] {
        script.run(exchange(name, Direct, None));
    }
    for (exchange, queue, key) in [("y", "a", "1"), ("x", "a", "2"), ("x", "b", "3")] {
        script.run(bind(exchange, Queue(queue.into()), key));
    }
    script.run(bind("x", Exchange("y".into()), "4"));
    let listed = |filter, from| {
        let found = script.state.bindings("default", filter, from);
        found
            .map(|(_, binding)| binding.rule.key)
            .collect::<Vec<_>>()
    };
    let start = (ExchangeId(0), 0);
    assert_eq!(listed(All, start), ["2", "3", "4", "1"]);
    assert_eq!(listed(All, (ExchangeId(1), 1)), ["3", "4", "1"]);
    assert_eq!(listed(Of("x"), (ExchangeId(1), 2)), ["4"]);
    assert_eq!(listed(Of("x"), (ExchangeId(2), 0)), [""; 0]);
    assert_eq!(listed(ToQueue("a"), start), ["2", "1"]);
    assert_eq!(listed(ToQueue("a"), (ExchangeId(1), 1)), ["1"]);
    assert_eq!(listed(ToExchange("y"), start), ["4"]);
    assert_eq!(listed(Of("none"), start), [""; 0]);
}
