//! What it costs to route a message through an exchange, by its type and the number of its bindings.
//!
//! `cargo run --release -p ticketrail-core-tests --example routing`

use std::time::Instant;

use ticketrail_core::command::{Bootstrap, CreateBinding, CreateExchange, CreateQueue, SetVersion};
use ticketrail_core::exchange::Headers;
use ticketrail_core::{
    Binding, BindingRule, Command, Destination, Entry, ExchangeSettings, ExchangeType, HeaderMatch,
    QueueSettings, STATE_VERSION, Stamps, State,
};

/// Queues that the bindings lead to.
const QUEUES: usize = 1_000;
const MESSAGES: usize = 100_000;
/// Commands of one entry.
const BATCH: usize = 1_000;

fn main() {
    println!("{:<10} {:>9} {:>12}", "type", "bindings", "ns a message");
    for &kind in ExchangeType::ALL {
        let name = format!("{kind:?}").to_lowercase();
        for bindings in [10, 1_000, 100_000] {
            // A fanout matches all its bindings, so it is not measured with more bindings than queues.
            if kind == ExchangeType::Fanout && bindings > QUEUES {
                continue;
            }
            println!(
                "{name:<10} {bindings:>9} {:>12}",
                nanoseconds(kind, bindings)
            );
        }
    }
}

/// The time that a message takes from its exchange to its queue, on average.
fn nanoseconds(kind: ExchangeType, bindings: usize) -> u128 {
    let state = bound(kind, bindings);
    let messages = if kind == ExchangeType::Fanout {
        MESSAGES / 100
    } else {
        MESSAGES
    };
    let keys: Vec<(String, Headers)> = (0..messages)
        .map(|n| {
            let customer = (n * 7919) % bindings;
            (
                key(customer),
                vec![("customer".into(), customer.to_string().into_bytes())],
            )
        })
        .collect();
    let begun = Instant::now();
    let mut queues = 0;
    for (key, headers) in &keys {
        let told = state
            .explain_route("default", "x", key, headers, &|_| Default::default())
            .expect("the exchange is there");
        queues += told.queue_count;
    }
    assert!(queues >= messages as u64, "each message reaches a queue");
    begun.elapsed().as_nanos() / messages as u128
}

fn key(customer: usize) -> String {
    format!("shop.{}.{customer}.created", customer % 10)
}

fn bound(kind: ExchangeType, bindings: usize) -> State {
    let mut state = State::new();
    let namespace = || "default".to_owned();
    let exchange = CreateExchange {
        namespace: namespace(),
        exchange: "x".into(),
        settings: ExchangeSettings {
            kind,
            alternate_exchange: None,
            auto_delete: false,
            rabbitmq_rules: false,
        },
    };
    let bootstrap = Bootstrap {
        cluster_id: 1,
        hash_seed: 1,
    };
    let mut commands = vec![
        Command::Bootstrap(bootstrap),
        Command::SetVersion(SetVersion {
            version: STATE_VERSION,
        }),
        Command::CreateExchange(exchange),
    ];
    commands.extend((0..QUEUES).map(|queue| {
        Command::CreateQueue(CreateQueue {
            namespace: namespace(),
            queue: format!("q{queue}"),
            settings: QueueSettings::default(),
        })
    }));
    commands.extend((0..bindings).map(|n| {
        let key = match kind {
            ExchangeType::Topic => format!("shop.*.{n}.#"),
            _ => key(n),
        };
        let header = HeaderMatch {
            name: "customer".into(),
            value: Some(n.to_string().into_bytes()),
        };
        let headers = Vec::from_iter((kind == ExchangeType::Headers).then_some(header));
        Command::CreateBinding(CreateBinding {
            namespace: namespace(),
            binding: Binding {
                exchange: "x".into(),
                to: Destination::Queue(format!("q{}", n % QUEUES)),
                rule: BindingRule {
                    filter: None,
                    key,
                    headers,
                    any: false,
                },
            },
        })
    }));
    for (index, commands) in (1..).zip(commands.chunks(BATCH)) {
        let entry = Entry {
            stamps: Stamps::default(),
            commands: commands.to_vec(),
            acts: Vec::new(),
        };
        state.apply(index, &entry, &()).expect("the state goes on");
    }
    state
}
