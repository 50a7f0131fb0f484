//! Ticketrail's figures as shares of the floor's, beside the goals and the other systems.

use super::rates::{CPU, P50, P99, RATE};
use super::series::number;
use super::table::{Column, lines};
use crate::loads::Load;
use crate::results::Results;
use crate::system::System;

/// Each with its goal: the share of the floor's figure that Ticketrail aims at.
const ROWS: [(&str, Load, Column<'_>, f64); 8] = [
    ("end to end: messages/s", Load::EndToEnd, RATE, 0.9),
    ("the same: CPU, µs per message", Load::EndToEnd, CPU, 1.5),
    (
        "64 synchronous publishers: messages/s",
        Load::Sync64,
        RATE,
        0.85,
    ),
    ("one confirm: p50 ms", Load::Sync1, P50, 1.2),
    ("the same: p99 ms", Load::Sync1, P99, 1.5),
    (
        "1,000/s one by one: CPU, µs per message",
        Load::Paced,
        CPU,
        1.3,
    ),
    (
        "the same, publish to receive: p50 ms",
        Load::Paced,
        P50,
        1.25,
    ),
    ("the same: p99 ms", Load::Paced, P99, 2.0),
];

const SYSTEMS: [System; 5] = [
    System::Ticketrail,
    System::TicketrailBefore,
    System::Rabbitmq,
    System::NatsSync,
    System::Redis,
];

/// Nothing if the floor was not measured.
pub(super) fn table(results: &Results) -> String {
    let systems = super::measured(results).filter(|system| SYSTEMS.contains(system));
    let systems: Vec<_> = systems.collect();
    let mut heading = ["", "the floor", "goal"].map(str::to_owned).to_vec();
    heading.extend(systems.iter().map(|system| system.title().to_owned()));
    let mut rows = Vec::new();
    for (name, load, column, goal) in ROWS {
        let median = |system| column.series(results, load, system).median();
        let Some(floor) = median(System::Floor) else {
            continue;
        };
        let mut row = vec![
            name.to_owned(),
            number(floor, column.decimals),
            format!("({goal:.2})"),
        ];
        row.extend(systems.iter().map(|system| match median(*system) {
            Some(figure) => format!(
                "{} ({:.2})",
                number(figure, column.decimals),
                figure / floor
            ),
            None => "-".to_owned(),
        }));
        rows.push(row);
    }
    lines(heading, rows)
}
