//! The few figures that tell most, side by side.

use super::rates::{self, CPU, P50, P99, RATE};
use super::table::{Better, Column, lines};
use crate::loads::Load;
use crate::results::Results;

pub(super) const FAILOVER: Column<'_> = Column {
    heading: "s",
    decimals: 2,
    better: Some(Better::Lower),
    figure: |figures| figures.failover_seconds,
};
pub(super) const MEMORY: Column<'_> = Column {
    heading: "MiB",
    decimals: 0,
    better: Some(Better::Lower),
    figure: rates::resident,
};
const ROWS: [(&str, Load, Column<'_>); 36] = [
    (
        "publish, deliver, acknowledge, after a long warm-up: messages/s",
        Load::Steady,
        RATE,
    ),
    ("the same: server CPU, µs per message", Load::Steady, CPU),
    ("the same on new servers: messages/s", Load::EndToEnd, RATE),
    ("the same: server CPU, µs per message", Load::EndToEnd, CPU),
    ("publish only: messages/s", Load::Publish, RATE),
    ("the same: server CPU, µs per message", Load::Publish, CPU),
    ("64 synchronous publishers: messages/s", Load::Sync64, RATE),
    ("one synchronous confirm: p50 ms", Load::Sync1, P50),
    ("the same: p99 ms", Load::Sync1, P99),
    ("publish to receive at 1,000/s: p50 ms", Load::Paced, P50),
    ("the same: p99 ms", Load::Paced, P99),
    ("drain: messages/s", Load::Drain, RATE),
    (
        "a million messages queued: memory of all nodes, MiB",
        Load::Queued,
        MEMORY,
    ),
    (
        "a million messages with a time to live each: memory of all nodes, MiB",
        Load::Ttl,
        MEMORY,
    ),
    (
        "a million delayed messages: memory of all nodes, MiB",
        Load::Delayed,
        MEMORY,
    ),
    (
        "the same, from publish to acknowledgement: server CPU, µs per message",
        Load::Delayed,
        CPU,
    ),
    (
        "leader killed to the next confirm: s",
        Load::Failover,
        FAILOVER,
    ),
    ("a fanout to 10 queues: messages/s", Load::Fanout, RATE),
    (
        "a topic exchange with 1,000 bindings: messages/s",
        Load::Topic,
        RATE,
    ),
    ("drain by priorities: messages/s", Load::Priorities, RATE),
    ("a stream with one group: messages/s", Load::Stream, RATE),
    ("a stream with 10 groups: messages/s", Load::Groups, RATE),
    (
        "one group beside 10,000 idle ones: messages/s",
        Load::IdleGroups,
        RATE,
    ),
    (
        "replay of a million messages: messages/s",
        Load::Replay,
        RATE,
    ),
    (
        "the replay beside 1,000 messages/s: messages/s",
        Load::ReplayBeside,
        RATE,
    ),
    (
        "publish to receive beside the replay: p50 ms",
        Load::ReplayBeside,
        P50,
    ),
    (
        "a backlog of a million messages: messages/s",
        Load::Backlog,
        RATE,
    ),
    (
        "the backlog beside 1,000 messages/s: messages/s",
        Load::BacklogBeside,
        RATE,
    ),
    (
        "publish to receive beside the backlog: p50 ms",
        Load::BacklogBeside,
        P50,
    ),
    (
        "a deduplication id on each message: messages/s",
        Load::Ids,
        RATE,
    ),
    ("a job: server CPU, µs", Load::Jobs, CPU),
    ("a job with a result: server CPU, µs", Load::Results, CPU),
    (
        "send, receive, delete one by one: messages/s",
        Load::Unary1,
        RATE,
    ),
    ("the same: server CPU, µs per message", Load::Unary1, CPU),
    (
        "send, receive, delete in batches of ten: messages/s",
        Load::Unary10,
        RATE,
    ),
    ("the same: server CPU, µs per message", Load::Unary10, CPU),
];

pub(super) fn table(results: &Results) -> String {
    // The variants are only in the tables of their loads, or this one would be too wide.
    let systems: Vec<_> = super::measured(results)
        .filter(|system| !system.is_variant())
        .collect();
    let mut heading = vec![String::new()];
    heading.extend(systems.iter().map(|system| system.title().to_owned()));
    let mut rows = Vec::new();
    for (name, load, column) in ROWS {
        if column.best(results, load).is_none() {
            continue;
        }
        let mut row = vec![name.to_owned()];
        for system in &systems {
            // The spread is in the tables below.
            let (shown, ratio) = column.cell(results, load, *system);
            let median = shown.split(' ').next().unwrap_or_default();
            row.push(match ratio.as_str() {
                "-" => median.to_owned(),
                ratio => format!("{median} ({ratio})"),
            });
        }
        rows.push(row);
    }
    lines(heading, rows)
}
