//! One publish that would pass more exchanges than it may.

use ticketrail_core::command::{
    Command, CreateBinding, CreateExchange, Publish, PublishRun, Timing,
};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    Binding, BindingRule, Destination, ExchangeSettings, ExchangeType, HeaderMatch, limits,
};

use super::super::headers::NAMES;
use super::Played;
use super::stage::Stage;

/// Exchanges that the first one leads to, with a binding each.
const BEHIND: usize = 250;

/// Where they lead to nobody is asked for, so it takes no queues to pass them.
pub(super) fn many_copies() -> Played {
    let mut stage = Stage::new()?;
    let types = [
        ("all", ExchangeType::Fanout),
        ("some", ExchangeType::Headers),
    ];
    for (name, kind) in types {
        stage.one(exchange(name, kind))?;
    }
    for k in 0..BEHIND {
        let name = format!("exchange {k}");
        stage.play(vec![
            exchange(&name, ExchangeType::Direct),
            binding("all", &name),
            binding("some", &name),
        ])?;
    }
    // A run counts once.
    assert_eq!(refused(stage.one(publish("all", vec![1_000]))?), 0);
    // Each of these counts, with the exchange itself and what it leads to.
    let fitting = limits::ROUTE_HOPS_MAX / (1 + BEHIND);
    let runs = vec![1; fitting + 3];
    assert_eq!(refused(stage.one(publish("all", runs))?), 3);
    // Its headers may send each message elsewhere.
    let one_run = publish("some", vec![1_000]);
    assert!(refused(stage.one(one_run)?) > 0, "each message counts");
    stage.end()
}

pub(super) fn exchange(name: &str, kind: ExchangeType) -> Command {
    Command::CreateExchange(CreateExchange {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        exchange: name.to_owned(),
        settings: ExchangeSettings {
            kind,
            ..ExchangeSettings::default()
        },
    })
}

/// On a headers exchange it takes what has one of two headers, whatever their values.
fn binding(from: &str, to: &str) -> Command {
    let wanted = |name: &&str| HeaderMatch {
        name: (*name).to_owned(),
        value: None,
    };
    let headers: Vec<HeaderMatch> = match from {
        "some" => NAMES[..2].iter().map(wanted).collect(),
        _ => Vec::new(),
    };
    Command::CreateBinding(CreateBinding {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        binding: Binding {
            exchange: from.to_owned(),
            to: Destination::Exchange(to.to_owned()),
            rule: BindingRule {
                filter: None,
                key: String::new(),
                any: !headers.is_empty(),
                headers,
            },
        },
    })
}

/// Runs of so many messages each.
fn publish(exchange: &str, counts: Vec<u32>) -> Command {
    let runs = counts.into_iter().map(|count| PublishRun {
        exchange: exchange.to_owned(),
        routing_key: String::new(),
        priority: limits::PRIORITY_DEFAULT,
        count,
        bytes: u64::from(count),
        mandatory: false,
        timing: Timing::default(),
        options: Default::default(),
    });
    Command::Publish(Publish {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        producer: None,
        atomic: false,
        runs: runs.collect(),
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: ticketrail_core::UserId::ANONYMOUS,
    })
}

/// How many messages had no hops left; all others were accepted.
fn refused(outcome: Outcome) -> usize {
    let Outcome::Published { refused, .. } = outcome else {
        panic!("not published: {outcome:?}");
    };
    let limit = limits::ROUTE_HOPS_MAX as u64;
    for item in &refused {
        assert_eq!(item.rejection, Rejection::TooManyCopies { limit });
    }
    refused.len()
}
