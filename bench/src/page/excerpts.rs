//! The figures that other pages quote. They stand between `<!-- bench: NAME -->` and `<!-- bench: end -->`, and are written
//! together with `RESULTS.md`, so that no page can contradict it.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};

use super::protocols;
use super::rates::{CPU, P50, P99, RATE};
use super::series::{Series, number, rounded};
use super::summary::{FAILOVER, MEMORY};
use super::table::{Column, lines};
use crate::loads::Load;
use crate::results::Results;
use crate::system::System;

/// As seen from `bench/`.
const PAGES: [&str; 2] = ["../README.md", "../docs/figures.md"];
const BEGIN: &str = "<!-- bench: ";
const END: &str = "<!-- bench: end -->";

const COMPARED: [(&str, Load, Column<'_>); 8] = [
    (
        "published, delivered and acknowledged: messages/s",
        Load::Steady,
        RATE,
    ),
    ("the same: server CPU, µs per message", Load::Steady, CPU),
    ("64 synchronous publishers: messages/s", Load::Sync64, RATE),
    ("one confirm: p50 ms", Load::Sync1, P50),
    ("the same: p99 ms", Load::Sync1, P99),
    ("publish to receive at 1,000/s: p50 ms", Load::Paced, P50),
    (
        "a million queued: memory of all nodes, MiB",
        Load::Queued,
        MEMORY,
    ),
    (
        "leader killed to the next confirm: s",
        Load::Failover,
        FAILOVER,
    ),
];

/// Replaces the excerpts in all pages that have some.
pub(super) fn write(results: &Results) -> Result<()> {
    for page in PAGES.map(Path::new) {
        let name = || page.display().to_string();
        let text = fs::read_to_string(page).with_context(name)?;
        fs::write(page, renewed(&text, results).with_context(name)?).with_context(name)?;
    }
    Ok(())
}

fn renewed(page: &str, results: &Results) -> Result<String> {
    let (mut new, mut rest) = (String::new(), page);
    while let Some((before, marked)) = rest.split_once(BEGIN) {
        let (name, marked) = marked.split_once(" -->").context("a marker has no end")?;
        let excerpt = excerpt(name, results)?;
        // Without its own end, an excerpt would replace all text up to the end of the next one.
        let (_, after) = marked
            .split_once(END)
            .filter(|(old, _)| !old.contains(BEGIN))
            .with_context(|| format!("`{END}` is missing after `{name}`"))?;
        new += &format!("{before}{BEGIN}{name} -->\n\n{excerpt}\n{END}");
        rest = after;
    }
    Ok(new + rest)
}

fn excerpt(name: &str, results: &Results) -> Result<String> {
    match name {
        "headline" => headline(results),
        "machine" => machine(results),
        "comparison" => Ok(comparison(results)),
        "protocols" => Ok(protocols::protocols(results)),
        "options" => Ok(protocols::options(results)),
        _ => bail!("there is no excerpt `{name}`"),
    }
}

pub(super) fn median(results: &Results, system: System, load: Load, column: &Column<'_>) -> String {
    let median = column.series(results, load, system).median();
    median.map_or("-".to_owned(), rounded)
}

/// A system's title, with the version that was measured last.
pub(super) fn title(results: &Results, system: System) -> String {
    let program = match system {
        System::Rabbitmq => "rabbitmq-server",
        System::Nats | System::NatsSync => "nats-server",
        System::Redis | System::RedisLists | System::RedisWait => "redis-server",
        System::Activemq => "activemq",
        _ => "ticketrail",
    };
    let mut newest_first = results.runs.iter().rev();
    let reported = newest_first.find_map(|run| run.versions.get(program));
    match reported.and_then(|text| upstream_version(text)) {
        Some(version) => format!("{} ({version})", system.title()),
        None => system.title().to_owned(),
    }
}

/// The first dotted number, which leaves out a program's name and Debian's epoch and revision.
fn upstream_version(reported: &str) -> Option<&str> {
    let mut numbers = reported.split(|c: char| !c.is_ascii_digit() && c != '.');
    numbers.find(|digits| digits.contains('.'))
}

fn headline(results: &Results) -> Result<String> {
    let cores = results.runs.last().context("no run")?.machine.cores;
    let row = |system: System| {
        vec![
            title(results, system),
            format!("about {}", median(results, system, Load::Steady, &RATE)),
            format!("{} ms", median(results, system, Load::Sync1, &P50)),
        ]
    };
    let heading = [
        "",
        "messages/s published, delivered and acknowledged",
        "one confirm, median",
    ];
    let rows = [System::Ticketrail, System::Rabbitmq, System::NatsSync].map(row);
    Ok(format!(
        "Three nodes and the load share one machine with {cores} cores. Messages are 1 KiB, TLS and authentication are off, and \
         every confirm follows an fsync on a majority.\n\n{}",
        lines(heading.map(str::to_owned).into(), rows.into())
    ))
}

fn machine(results: &Results) -> Result<String> {
    let last = results.runs.last().context("no run")?;
    let fsync = Series::of(results.runs.iter().map(|run| run.machine.fsync_ms.p50));
    Ok(format!(
        "Measured {} on a machine with {} cores ({}) and {:.0} GiB of memory. Its disk takes {} µs for a synced write of 4 KiB.\n\
         A timed load is measured for {} s, after {} s of warm-up.\n",
        super::dates(&results.runs)?,
        last.machine.cores,
        last.machine.cpu,
        last.machine.memory_bytes as f64 / super::GIB,
        number(fsync.median().unwrap_or_default() * 1_000.0, 0),
        last.seconds,
        last.warm_up_seconds,
    ))
}

fn comparison(results: &Results) -> String {
    use System::{Nats, NatsSync, Rabbitmq, Redis, Ticketrail};
    let systems = [Ticketrail, Rabbitmq, NatsSync, Nats, Redis];
    let mut heading = vec![String::new()];
    heading.extend(systems.map(|system| title(results, system)));
    let mut rows = Vec::new();
    for (name, load, column) in COMPARED {
        let mut row = vec![name.to_owned()];
        row.extend(systems.map(|system| median(results, system, load, &column)));
        rows.push(row);
    }
    lines(heading, rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(path: &str) -> String {
        fs::read_to_string(path).expect("a file of the project")
    }

    fn published() -> Results {
        Results::load(Path::new(crate::page::RESULTS)).expect("the published results")
    }

    #[test]
    fn all_pages_have_the_figures_of_the_published_results() {
        let results = published();
        let whole = crate::page::text(&results).expect("a page");
        assert!(read(crate::page::PAGE) == whole, "run `report`");
        for page in PAGES {
            let text = read(page);
            assert!(text.contains(END), "{page} has no excerpt");
            let new = renewed(&text, &results).expect("sound markers");
            assert!(text == new, "{page}: run `report`");
        }
    }

    #[test]
    fn only_the_text_between_markers_is_replaced() {
        let page = "before\n<!-- bench: machine -->\nstale\n<!-- bench: end -->\nafter\n";
        let new = renewed(page, &published()).expect("sound markers");
        assert!(new.starts_with("before\n<!-- bench: machine -->\n\nMeasured "));
        assert!(new.ends_with("\n\n<!-- bench: end -->\nafter\n") && !new.contains("stale"));
    }

    #[test]
    fn wrong_markers_are_refused() {
        for page in [
            "<!-- bench: nothing -->\n<!-- bench: end -->",
            "<!-- bench: headline -->\n",
            "<!-- bench: headline -->\nprose\n<!-- bench: machine -->\n<!-- bench: end -->",
            "<!-- bench: end -->",
        ] {
            assert!(renewed(page, &published()).is_err(), "{page}");
        }
    }
}
