//! The playground's settings as a program: Python with the stubs of the protos, and the command line.

use std::fmt::Write;

use super::names::{DEAD, REASONS};
use super::plan::{BACKOFF_MS, MAX_DELIVERIES, Plan, Rule, Sent};
use super::settings::{Overflow, Settings};

/// A program that declares all of it, sends and works; for the folder `examples/python`.
pub(super) fn python(settings: &Settings) -> String {
    let plan = Plan::of(settings.exchange);
    let queues = plan.queues.iter();
    let queues = queues.map(|name| format!("tr.DeclaredQueue(name=\"{name}\", settings=settings)"));
    let mut declared = vec![format!("tr.DeclaredQueue(name=\"{DEAD}\")")];
    declared.extend(queues);
    let mut topology = format!(
        "    queues=[\n        {},\n    ],\n",
        declared.join(",\n        ")
    );
    if let Some(exchange) = plan.exchange {
        let kind = plan.kind.word().to_uppercase();
        let _ = write!(
            topology,
            "    exchanges=[\n        tr.DeclaredExchange(\n            name=\"{exchange}\",\n            settings=tr.ExchangeSettings(type=tr.EXCHANGE_TYPE_{kind}),\n        )\n    ],\n",
        );
        let bindings = plan
            .bindings
            .iter()
            .map(|rule| python_binding(exchange, rule));
        let bindings: Vec<_> = bindings.collect();
        let _ = write!(
            topology,
            "    bindings=[\n        {},\n    ],\n",
            bindings.join(",\n        ")
        );
    }
    let items = plan.messages.iter().map(|sent| python_item(plan, sent));
    let items: Vec<_> = items.collect();
    let worker = settings.workers.first();
    let (seconds, fails) = worker.map_or((0.0, 0), |worker| {
        (worker.ms as f64 / 1_000.0, worker.fails)
    });
    let pause = 1.0 / settings.rate.max(0.001);
    format!(
        r#""""What the playground shows: python play.py send, and in other terminals python play.py work QUEUE"""

import itertools
import random
import sys
import time
from datetime import timedelta

import ticketrail as tr

cluster = tr.Cluster()
settings = tr.QueueSettings(
{settings}
)
topology = tr.Topology(
{topology})
# Queues of these names that exist already get these settings.
cluster.topology.ApplyTopology(tr.ApplyTopologyRequest(topology=topology))


def work(delivery):
    """Takes its time, and fails now and then: then the message comes again."""
    time.sleep({seconds})
    if random.randrange(100) < {fails}:
        raise RuntimeError("{reason}")


if sys.argv[1:2] == ["work"]:
    tr.work(sys.argv[2], work, threads={prefetch})  # Ctrl-C ends it
else:
    items = [
        {items},
    ]
    for item in itertools.cycle(items):
        cluster.publisher.Publish(tr.PublishRequest(items=[item]))
        time.sleep({pause:.3})
"#,
        settings = python_settings(settings),
        items = items.join(",\n        "),
        prefetch = settings.prefetch,
        reason = REASONS[0],
    )
}

fn python_settings(settings: &Settings) -> String {
    let mut lines = vec![
        format!("max_deliveries={MAX_DELIVERIES}"),
        format!("dead_letter=tr.DeadLetterTarget(routing_key=\"{DEAD}\")"),
        format!("retry_backoff=tr.RetryBackoff(base=timedelta(milliseconds={BACKOFF_MS}))"),
    ];
    if let Some(ttl) = settings.ttl_ms {
        lines.push(format!("message_ttl=timedelta(milliseconds={ttl})"));
    }
    if let Some(limit) = settings.limit {
        lines.push(format!("max_messages={limit}"));
        let policy = overflow_word(settings.overflow)
            .replace('-', "_")
            .to_uppercase();
        lines.push(format!("overflow=tr.OVERFLOW_POLICY_{policy}"));
    }
    let lines = lines.iter().map(|line| format!("    {line},"));
    lines.collect::<Vec<_>>().join("\n")
}

fn python_binding(exchange: &str, rule: &Rule) -> String {
    let mut parts = vec![
        format!("exchange=\"{exchange}\""),
        format!("queue=\"{}\"", rule.queue),
    ];
    match rule.header {
        Some((key, value)) => parts.push(format!(
            "headers=[tr.HeaderMatch(key=\"{key}\", value=tr.HeaderValue(text=\"{value}\"))]"
        )),
        None if rule.key.is_empty() => {}
        None => parts.push(format!("routing_key=\"{}\"", rule.key)),
    }
    format!("tr.Binding({})", parts.join(", "))
}

fn python_item(plan: &Plan, sent: &Sent) -> String {
    let headers = sent.headers.iter().map(|(key, value)| {
        format!("tr.Header(key=\"{key}\", value=tr.HeaderValue(text=\"{value}\"))")
    });
    let headers = headers.collect::<Vec<_>>().join(", ");
    let mut message = "body=b\"hello\"".to_owned();
    if !headers.is_empty() {
        let _ = write!(message, ", headers=[{headers}]");
    }
    let mut parts = Vec::new();
    parts.extend(
        plan.exchange
            .map(|exchange| format!("exchange=\"{exchange}\"")),
    );
    if !sent.key.is_empty() {
        parts.push(format!("routing_key=\"{}\"", sent.key));
    }
    parts.push(format!("message=tr.Message({message})"));
    format!("tr.PublishItem({})", parts.join(", "))
}

/// The same by hand.
pub(super) fn shell(settings: &Settings) -> String {
    let plan = Plan::of(settings.exchange);
    let mut lines = vec![format!("ticketrail queue create {DEAD}")];
    let mut options = format!(
        "--max-deliveries {MAX_DELIVERIES} --dead-letter {DEAD} --retry-backoff {BACKOFF_MS}ms"
    );
    if let Some(ttl) = settings.ttl_ms {
        let _ = write!(options, " --message-ttl {ttl}ms");
    }
    if let Some(limit) = settings.limit {
        let policy = overflow_word(settings.overflow);
        let _ = write!(options, " --max-messages {limit} --overflow {policy}");
    }
    for queue in plan.queues {
        lines.push(format!("ticketrail queue create {queue} {options}"));
    }
    if let Some(exchange) = plan.exchange {
        let kind = plan.kind.word();
        lines.push(format!(
            "ticketrail exchange create {exchange} --type {kind}"
        ));
        for rule in plan.bindings {
            let taken = match rule.header {
                Some((key, value)) => format!(" --header {key}={value}"),
                None if rule.key.is_empty() => String::new(),
                None => format!(" --key '{}'", rule.key),
            };
            lines.push(format!(
                "ticketrail binding create {exchange} {}{taken}",
                rule.queue
            ));
        }
    }
    lines.push(String::new());
    for sent in plan.messages {
        let headers = sent.headers.iter();
        let headers: String = headers
            .map(|(key, value)| format!(" --header {key}={value}"))
            .collect();
        lines.push(match plan.exchange {
            None => format!("ticketrail publish {} 'hello'", sent.key),
            Some(exchange) => {
                let key = if sent.key.is_empty() { "''" } else { sent.key };
                let lost = match sent.is_lost {
                    true => " --optional    # it reaches no queue",
                    false => "",
                };
                format!("ticketrail publish --exchange {exchange} {key} 'hello'{headers}{lost}")
            }
        });
    }
    lines.push(String::new());
    let seconds = settings
        .workers
        .first()
        .map_or(0.0, |worker| worker.ms as f64 / 1_000.0);
    for queue in plan.queues {
        lines.push(format!(
            "ticketrail consume {queue} --prefetch {} --exec 'sleep {seconds}'    # Ctrl-C ends it",
            settings.prefetch
        ));
    }
    lines.join("\n") + "\n"
}

/// As the command line has it.
fn overflow_word(overflow: Overflow) -> &'static str {
    match overflow {
        Overflow::Reject => "reject-publish",
        Overflow::Drop => "drop-head",
        Overflow::DeadLetter => "dead-letter-head",
    }
}
