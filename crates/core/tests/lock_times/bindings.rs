//! Many bindings: to one queue, to many, and between exchanges.

use ticketrail_core::command::*;
use ticketrail_core::view::BindingFilter;
use ticketrail_core::*;

use crate::bench::{Bench, scattered, size};
use crate::commands::*;

fn create_exchange(name: &str, kind: ExchangeType) -> Command {
    Command::CreateExchange(CreateExchange {
        namespace: NAMESPACE.into(),
        exchange: name.into(),
        settings: ExchangeSettings {
            kind,
            alternate_exchange: None,
            auto_delete: false,
            rabbitmq_rules: false,
        },
    })
}

fn bind(exchange: &str, to: Destination, rule: BindingRule) -> Command {
    Command::CreateBinding(CreateBinding {
        namespace: NAMESPACE.into(),
        binding: Binding {
            exchange: exchange.into(),
            to,
            rule,
        },
    })
}

fn by_key(n: u64) -> BindingRule {
    BindingRule {
        key: format!("user.{}.*", scattered(n)),
        ..BindingRule::default()
    }
}

/// A header for each digit, so that none of them is rare.
fn by_headers(n: u64) -> BindingRule {
    let digit = |place| HeaderMatch {
        name: format!("digit-{place}"),
        value: Some(vec![(n / 10_u64.pow(place) % 10) as u8]),
    };
    BindingRule {
        headers: (0..6).map(digit).collect(),
        ..BindingRule::default()
    }
}

/// The exchange `x` with all its bindings to the given number of queues, which end after an hour.
fn bound(
    shape: &'static str,
    kind: ExchangeType,
    queues: u64,
    rule: fn(u64) -> BindingRule,
) -> Bench {
    let mut bench = Bench::new(shape);
    let name = |n| format!("q{}", n % queues);
    bench.apply("declare", [create_exchange("x", kind)]);
    bench.apply(
        "declare",
        (0..queues).map(|n| create_queue(&name(n), |queue| queue.idle_expiry_ms = Some(HOUR_MS))),
    );
    bench.apply(
        "bind",
        (0..size()).map(|n| bind("x", Destination::Queue(name(n)), rule(n))),
    );
    bench.checkpoint();
    for filter in [BindingFilter::All, BindingFilter::ToQueue("q0")] {
        // As many as an export of the topology reads.
        bench.hold("list bindings", |state| {
            state
                .bindings(NAMESPACE, filter, (ExchangeId(0), 0))
                .take(20_000)
                .collect::<Vec<_>>()
        });
    }
    let BindingRule { key, headers, .. } = rule(7);
    let headers: Vec<_> = headers
        .into_iter()
        .map(|header| (header.name, header.value.unwrap()))
        .collect();
    bench.hold("explain", |state| {
        state
            .explain_route(NAMESPACE, "x", &key, &headers, &|_| Default::default())
            .ok()
    });
    bench.headers.0 = headers;
    bench.apply(
        "publish",
        publishes(100, |_, run| {
            (run.exchange, run.routing_key) = ("x".into(), key.clone())
        }),
    );
    bench
}

fn report_unbound(mut bench: Bench) {
    bench.checkpoint();
    assert_eq!(
        bench
            .state
            .bindings(NAMESPACE, BindingFilter::All, (ExchangeId(0), 0))
            .count(),
        0
    );
    bench.report();
}

#[test]
fn to_a_queue_that_is_deleted() {
    let mut bench = bound("patterns for one queue", ExchangeType::Topic, 1, by_key);
    bench.repeat("delete the queue", &delete_queue("q0"));
    report_unbound(bench);
}

#[test]
fn to_a_queue_that_ends() {
    let mut bench = bound("a fanout to one queue", ExchangeType::Fanout, 1, by_key);
    bench.pass("an unused queue ends", HOUR_MS);
    report_unbound(bench);
}

#[test]
fn to_queues_that_go_together() {
    let mut bench = bound("keys for 1,000 queues", ExchangeType::Direct, 1_000, by_key);
    bench.apply(
        "delete queues",
        (0..500).map(|n| delete_queue(&format!("q{n}"))),
    );
    bench.pass("unused queues end", HOUR_MS);
    report_unbound(bench);
}

#[test]
fn of_an_exchange_that_is_deleted() {
    let mut bench = bound(
        "bindings with six headers",
        ExchangeType::Headers,
        1,
        by_headers,
    );
    assert_eq!(bench.queue("q0").ready, 100);
    let delete = DeleteExchange {
        namespace: NAMESPACE.into(),
        exchange: "x".into(),
        with_bindings: true,
        with_sources: false,
    };
    bench.repeat("delete the exchange", &Command::DeleteExchange(delete));
    report_unbound(bench);
}

/// The exchange `outer` has all its bindings to `inner`, which has one to `q`. Both exchanges have `auto_delete`.
fn nested(shape: &'static str) -> Bench {
    let mut bench = Bench::new(shape);
    let exchange = |name: &str| {
        Command::CreateExchange(CreateExchange {
            namespace: NAMESPACE.into(),
            exchange: name.into(),
            settings: ExchangeSettings {
                auto_delete: true,
                ..ExchangeSettings::default()
            },
        })
    };
    let last = bind("inner", Destination::Queue("q".into()), by_key(0));
    bench.apply(
        "declare",
        [
            exchange("outer"),
            exchange("inner"),
            create_queue("q", |_| {}),
            last,
        ],
    );
    let to_inner = |n| bind("outer", Destination::Exchange("inner".into()), by_key(n));
    bench.apply("bind", (0..size()).map(to_inner));
    bench.checkpoint();
    bench
}

#[test]
fn to_an_exchange_that_ends() {
    let mut bench = nested("keys for an exchange that ends");
    bench.repeat("delete the queue", &delete_queue("q"));
    bench.pass("unbound exchanges end", 1);
    report_unbound(bench);
}

#[test]
fn to_an_exchange_that_is_deleted() {
    let mut bench = nested("keys for an exchange that is deleted");
    let delete = DeleteExchange {
        namespace: NAMESPACE.into(),
        exchange: "inner".into(),
        with_bindings: true,
        with_sources: true,
    };
    bench.repeat("delete the exchange", &Command::DeleteExchange(delete));
    report_unbound(bench);
}

#[test]
fn between_exchanges() {
    let mut bench = Bench::new("bindings between exchanges");
    let last = (2 * size()).isqrt() - 1;
    let edge = |from: u64, to: u64| {
        bind(
            &from.to_string(),
            Destination::Exchange(to.to_string()),
            BindingRule::default(),
        )
    };
    bench.apply(
        "declare",
        (0..last + 6).map(|n| create_exchange(&n.to_string(), ExchangeType::Fanout)),
    );
    bench.apply(
        "bind",
        (0..last)
            .rev()
            .flat_map(|from| (from + 1..=last).map(move |to| edge(from, to))),
    );
    bench.apply("look for a cycle", (1..6).map(|n| edge(last, last + n)));
    bench.report();
}

#[test]
fn that_copy_many_publishes() {
    let mut bench = Bench::new("copies in 100 queues");
    bench.apply("declare", [create_exchange("x", ExchangeType::Fanout)]);
    for name in (0..100).map(|n| format!("q{n}")) {
        bench.apply(
            "declare",
            [
                create_queue(&name, |_| {}),
                bind("x", Destination::Queue(name), BindingRule::default()),
            ],
        );
    }
    bench.apply(
        "publish",
        publishes(size() / 100, |_, run| run.exchange = "x".into()),
    );
    bench.look("q0");
    bench.report();
}

/// Each change packs all labels of its binding anew, and a deletion frees those of thousands.
#[test]
fn with_many_labels() {
    let mut bench = Bench::new("bindings with many labels");
    bench.apply(
        "declare",
        [
            create_exchange("x", ExchangeType::Topic),
            create_queue("q", |_| {}),
        ],
    );
    let keys: Vec<String> = (0..limits::LABELS_MAX).map(|n| format!("{n:04}")).collect();
    let labels: Labels = keys
        .iter()
        .map(|key| (key.as_str(), "some twenty letters"))
        .collect();
    let bound = |n| {
        let Command::CreateBinding(binding) = bind("x", Destination::Queue("q".into()), by_key(n))
        else {
            unreachable!("that is what `bind` makes");
        };
        Command::CreateLabelled(CreateLabelled {
            creation: Creation::Binding(binding),
            labels: labels.clone(),
        })
    };
    bench.apply("bind", (0..size().min(1_000_000) / 200).map(bound));
    bench.checkpoint();
    let delete = Command::DeleteExchange(DeleteExchange {
        namespace: NAMESPACE.into(),
        exchange: "x".into(),
        with_bindings: true,
        with_sources: false,
    });
    bench.repeat("delete", &delete);
    assert!(!bench.state.has_labels());
    report_unbound(bench);
}
