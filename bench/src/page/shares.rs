//! Figures as shares of the floor's, and of a simpler load's.

use super::rates::{CPU, P50, P99, RATE};
use super::series::number;
use super::table::{Column, lines};
use crate::loads::Load;
use crate::results::Results;
use crate::system::System;

const BESIDE_FLOOR: [(&str, Load, Column<'_>); 9] = [
    ("end to end: messages/s", Load::Steady, RATE),
    ("the same: CPU, µs per message", Load::Steady, CPU),
    ("64 synchronous publishers: messages/s", Load::Sync64, RATE),
    ("1,000 of them: messages/s", Load::Sync1000, RATE),
    ("one confirm: p50 ms", Load::Sync1, P50),
    ("the same: p99 ms", Load::Sync1, P99),
    ("1,000/s one by one: CPU, µs per message", Load::Paced, CPU),
    ("the same, publish to receive: p50 ms", Load::Paced, P50),
    ("the same: p99 ms", Load::Paced, P99),
];

/// Each load, and the simpler one that it is compared with.
const FEATURES: [(Load, Load); 7] = [
    (Load::Sync1000, Load::Sync64),
    (Load::Workers, Load::Sync64),
    (Load::Transactions, Load::Workers),
    (Load::Priorities, Load::Drain),
    (Load::Keys1000, Load::EndToEnd),
    (Load::Topic, Load::EndToEnd),
    (Load::Results, Load::Jobs),
];

const SYSTEMS: [System; 6] = [
    System::Ticketrail,
    System::TicketrailThreads,
    System::TicketrailBefore,
    System::Rabbitmq,
    System::NatsSync,
    System::Redis,
];

/// Nothing if the floor was not measured.
pub(super) fn of_floor(results: &Results) -> String {
    let rows = BESIDE_FLOOR.into_iter().filter_map(|(name, load, column)| {
        let median = |system| column.series(results, load, system).median();
        let floor = median(System::Floor)?;
        let mut row = vec![name.to_owned(), number(floor, column.decimals)];
        row.extend(systems(results).map(|system| cell(&column, median(system), Some(floor))));
        Some(row)
    });
    lines(heading(results, ["", "the floor"]), rows.collect())
}

/// A row for each pair of loads with which Ticketrail was measured.
pub(super) fn of_simpler_loads(results: &Results) -> String {
    let rate = |load, system| RATE.series(results, load, system).median();
    let rows = FEATURES.into_iter().filter_map(|(load, simpler)| {
        rate(load, System::Ticketrail).and(rate(simpler, System::Ticketrail))?;
        let mut row = vec![load.title().to_owned(), simpler.title().to_owned()];
        row.extend(
            systems(results).map(|system| cell(&RATE, rate(load, system), rate(simpler, system))),
        );
        Some(row)
    });
    lines(heading(results, ["load", "simpler load"]), rows.collect())
}

fn systems(results: &Results) -> impl Iterator<Item = System> {
    super::measured(results).filter(|system| SYSTEMS.contains(system))
}

fn heading(results: &Results, first: [&str; 2]) -> Vec<String> {
    let titles = systems(results).map(|system| system.title().to_owned());
    first.map(str::to_owned).into_iter().chain(titles).collect()
}

fn cell(column: &Column<'_>, figure: Option<f64>, whole: Option<f64>) -> String {
    match figure.zip(whole) {
        Some((figure, whole)) => format!(
            "{} ({:.2})",
            number(figure, column.decimals),
            figure / whole
        ),
        None => "-".to_owned(),
    }
}
