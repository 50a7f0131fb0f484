//! Generates sample code that reproduces the playground: a Python program (package `ticketrail`) and shell commands.

use ticketrail_client::Client;

use super::names::{DEAD, REASONS};
use super::plan::{BACKOFF_MS, KEPT_S, MAX_DELIVERIES, Plan, Rule, Sent, Stream};
use super::settings::{Overflow, Settings};

/// The TLS hint at the top of both code samples. It is only a comment, since the console does not know where the user's CA file is.
pub(super) fn how_to_connect(client: &Client) -> String {
    if !client.is_encrypted() {
        return String::new();
    }
    let endpoints = Vec::from_iter(client.endpoints()).join(",");
    format!(
        "# This cluster uses TLS. First set these variables; the second one unless your system trusts the cluster's CA:\n\
         #   export TICKETRAIL_ENDPOINTS='{endpoints}'\n\
         #   export TICKETRAIL_CA=ticketrail-ca.pem\n"
    )
}

/// A Python program that declares the topology, publishes and consumes.
pub(super) fn python(settings: &Settings) -> String {
    let plan = Plan::of(settings);
    let stream = plan.stream.as_ref();
    let mut topology = stream.map_or_else(String::new, |stream| python_stream(stream, settings));
    let (or_group, group) = match stream {
        Some(_) => (" [GROUP]", " group=(sys.argv[3:] or [None])[0],"),
        None => ("", ""),
    };
    if let Some(exchange) = plan.exchange {
        let kind = plan.kind.word();
        topology += &format!("cluster.create_exchange(\"{exchange}\", \"{kind}\")\n");
        for rule in plan.bindings {
            topology += &python_binding(exchange, rule);
        }
    }
    let pause = 1.0 / settings.rate.max(0.001);
    let mut publishes = String::new();
    for sent in plan.messages {
        let publish = python_publish(plan, sent);
        publishes += &format!("        {publish}\n        time.sleep({pause:.3})\n");
    }
    let worker = settings.workers.first().copied().unwrap_or_default();
    let (seconds, fails) = (worker.ms as f64 / 1_000.0, worker.fails);
    format!(
        r#""""What the playground shows: python play.py send, and in other terminals python play.py work QUEUE{or_group}"""

import contextlib
import random
import sys
import time

import ticketrail

cluster = ticketrail.Cluster()
with contextlib.suppress(ticketrail.AlreadyExists):
    cluster.create_queue("{DEAD}")
settings = dict(
{settings}
)
for queue in {queues:?}:
    try:
        cluster.create_queue(queue, **settings)
    except ticketrail.AlreadyExists:  # with other settings
        cluster.update_queue(queue, **settings)
{topology}

def work(message):
    """Takes its time, and fails now and then: then the message is delivered again."""
    time.sleep({seconds})
    if random.randrange(100) < {fails}:
        raise RuntimeError("{reason}")


if sys.argv[1:2] == ["work"]:
    cluster.work(sys.argv[2], work,{group} threads={prefetch}, prefetch={prefetch}).run()  # Ctrl-C ends it
else:
    while True:
{publishes}"#,
        settings = python_settings(settings),
        queues = plan.queues,
        prefetch = settings.prefetch,
        reason = REASONS[0],
    )
}

/// The queue settings as Python keyword arguments. Disabled ones are passed as `None`, to clear them on a queue from an earlier run.
fn python_settings(settings: &Settings) -> String {
    let or_none = |value: Option<String>| value.unwrap_or_else(|| "None".to_owned());
    let seconds = |ms: u64| (ms as f64 / 1_000.0).to_string();
    let policy = overflow_word(settings.overflow).replace('-', "_");
    let limit = settings.limit;
    let lines = [
        ("max_deliveries", Some(MAX_DELIVERIES.to_string())),
        ("dead_letter", Some(format!("\"{DEAD}\""))),
        ("retry_backoff", Some(seconds(BACKOFF_MS))),
        ("message_ttl", settings.ttl_ms.map(seconds)),
        ("max_messages", limit.map(|limit| limit.to_string())),
        ("overflow", limit.map(|_| format!("\"{policy}\""))),
    ];
    let lines = lines.map(|(name, value)| format!("    {name}={},", or_none(value)));
    lines.join("\n")
}

fn python_stream(stream: &Stream, settings: &Settings) -> String {
    let Stream { name, groups } = stream;
    let limit = (settings.limit).map_or_else(|| "None".to_owned(), |limit| limit.to_string());
    let backoff = BACKOFF_MS as f64 / 1_000.0;
    format!(
        r#"try:
    cluster.create_stream("{name}", max_age={KEPT_S}, max_messages={limit})
except ticketrail.AlreadyExists:
    cluster.update_stream("{name}", max_age={KEPT_S}, max_messages={limit})
for group in {groups:?}:
    cluster.create_group("{name}", group, start="earliest", max_deliveries={MAX_DELIVERIES}, dead_letter="{DEAD}", retry_backoff={backoff})
"#
    )
}

fn python_binding(exchange: &str, rule: &Rule) -> String {
    let taken = match rule.header {
        Some(header) => python_headers(&[header]),
        None => python_key(rule.key),
    };
    format!("cluster.bind(\"{exchange}\", \"{}\"{taken})\n", rule.queue)
}

fn python_publish(plan: &Plan, sent: &Sent) -> String {
    let headers = python_headers(sent.headers);
    let Some(exchange) = plan.exchange else {
        return format!("cluster.publish(\"{}\", \"hello\"{headers})", sent.key);
    };
    let key = python_key(sent.key);
    let end = match sent.is_lost {
        true => ", mandatory=False)  # it reaches no queue",
        false => ")",
    };
    format!("cluster.publish_to_exchange(\"{exchange}\", \"hello\"{key}{headers}{end}")
}

/// The `, key="..."` argument of a Python call, or an empty string if there is no key.
fn python_key(key: &str) -> String {
    match key {
        "" => String::new(),
        key => format!(", key=\"{key}\""),
    }
}

/// The `, headers={...}` argument of a Python call, or an empty string if there are no headers.
fn python_headers(headers: &[(&str, &str)]) -> String {
    if headers.is_empty() {
        return String::new();
    }
    let pairs = headers
        .iter()
        .map(|(key, value)| format!("\"{key}\": \"{value}\""));
    format!(", headers={{{}}}", pairs.collect::<Vec<_>>().join(", "))
}

/// The shell commands that do what the Python program does.
pub(super) fn shell(settings: &Settings) -> String {
    let plan = Plan::of(settings);
    let mut lines = vec![format!("ticketrail queue create {DEAD}")];
    let deliveries = format!(
        "--max-deliveries {MAX_DELIVERIES} --dead-letter {DEAD} --retry-backoff {BACKOFF_MS}ms"
    );
    let mut options = deliveries.clone();
    if let Some(ttl) = settings.ttl_ms {
        options += &format!(" --message-ttl {ttl}ms");
    }
    if let Some(limit) = settings.limit {
        let policy = overflow_word(settings.overflow);
        options += &format!(" --max-messages {limit} --overflow {policy}");
    }
    for queue in plan.queues {
        lines.push(format!("ticketrail queue create {queue} {options}"));
    }
    if let Some(Stream { name, groups }) = &plan.stream {
        let limit = settings
            .limit
            .map(|limit| format!(" --keep-messages {limit}"));
        let limit = limit.unwrap_or_default();
        lines.push(format!(
            "ticketrail queue create {name} --kind stream --keep-age {KEPT_S}s{limit}"
        ));
        lines.extend(groups.iter().map(|group| {
            format!("ticketrail group create {name} {group} --from earliest {deliveries}")
        }));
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
    let worker = settings.workers.first().copied().unwrap_or_default();
    let seconds = worker.ms as f64 / 1_000.0;
    for reader in plan.readers() {
        let queue = match reader.group {
            "" => reader.queue.to_owned(),
            group => format!("{} --group {group}", reader.queue),
        };
        lines.push(format!(
            "ticketrail consume {queue} --prefetch {} --exec 'sleep {seconds}'    # Ctrl-C ends it",
            settings.prefetch
        ));
    }
    lines.join("\n") + "\n"
}

/// The policy's name on the command line.
fn overflow_word(overflow: Overflow) -> &'static str {
    match overflow {
        Overflow::Reject => "reject-publish",
        Overflow::Drop => "drop-head",
        Overflow::DeadLetter => "dead-letter-head",
    }
}
