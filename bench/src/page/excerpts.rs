//! The figures that other pages quote. They stand between `<!-- bench: NAME -->` and `<!-- bench: end -->`, and are written
//! together with `RESULTS.md`, so that no page can contradict it.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};

use super::rates::{CPU, P50, P99, RATE};
use super::series::{Series, number};
use super::summary::{self, FAILOVER};
use super::table::{Column, lines};
use crate::loads::Load;
use crate::results::Results;
use crate::system::System;

/// As seen from `bench/`.
const PAGES: [&str; 2] = ["../README.md", "../docs/figures.md"];
const BEGIN: &str = "<!-- bench: ";
const END: &str = "<!-- bench: end -->";

const LARGEST_NODE: Column<'_> = Column {
    heading: "MiB",
    decimals: 0,
    better: None,
    figure: |figures| figures.resident_mib.iter().copied().max_by(f64::total_cmp),
};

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
    use System::{Nats, NatsSync, Rabbitmq, Redis, RedisWait};
    Ok(match name {
        "headline" => headline(results)?,
        "machine" => machine(results)?,
        "ticketrail" => ticketrail(results),
        "million" => million(results),
        "same-promise" => summary::beside(results, &[Rabbitmq, NatsSync]),
        "weaker-promise" => summary::beside(results, &[Nats, Redis, RedisWait]),
        "floor" => super::goals::table(results),
        _ => bail!("there is no excerpt `{name}`"),
    })
}

fn median(results: &Results, system: System, load: Load, column: &Column<'_>) -> String {
    let median = column.series(results, load, system).median();
    median.map_or("-".to_owned(), |median| number(median, column.decimals))
}

fn cells<const N: usize>(texts: [&str; N]) -> Vec<String> {
    texts.map(str::to_owned).into()
}

fn headline(results: &Results) -> Result<String> {
    let cores = results.runs.last().context("no run")?.machine.cores;
    let row = |system, name: &str| {
        let of = |load, column| median(results, system, load, &column);
        vec![
            name.to_owned(),
            of(Load::EndToEnd, RATE),
            format!("{} ms", of(Load::Sync1, P50)),
            format!("{} ms", of(Load::Sync1, P99)),
            format!("{} s", of(Load::Failover, FAILOVER)),
        ]
    };
    let heading = cells([
        "",
        "messages/s published, delivered and acknowledged",
        "one confirm, p50",
        "p99",
        "leader killed to the next confirm",
    ]);
    let rows = vec![
        row(System::Ticketrail, "**Ticketrail**"),
        row(System::Rabbitmq, "RabbitMQ, quorum queues"),
        row(System::NatsSync, "NATS JetStream, sync always"),
    ];
    Ok(format!(
        "Three nodes and the load share one machine with {cores} cores. Bodies have 1 KiB. Every confirm follows a synced write \
         on a majority.\n\n{}",
        lines(heading, rows)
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

fn ticketrail(results: &Results) -> String {
    let loads = [
        (
            Load::EndToEnd,
            "publish, deliver and acknowledge: 8 producers, 8 consumers",
        ),
        (Load::Publish, "publish only, into a growing backlog"),
        (Load::Sync64, "64 producers that wait for each confirm"),
        (Load::Sync1, "one producer that waits for each confirm"),
        (
            Load::Paced,
            "1,000 messages/s one by one, from publish to receive",
        ),
        (Load::Drain, "drain a backlog of 100,000 x 100 B"),
        (Load::Priorities, "the same drain with five priorities"),
        (
            Load::Fanout,
            "a fanout to 10 queues (10 deliveries count as one message)",
        ),
        (Load::Topic, "a topic exchange with 1,000 bindings"),
        (Load::Stream, "a stream with one group"),
        (Load::IdleGroups, "the same beside 10,000 idle groups"),
        (
            Load::Groups,
            "a stream with 10 groups (10 deliveries count as one message)",
        ),
        (Load::Replay, "a group replays a million messages"),
        (
            Load::ReplayBeside,
            "the same beside 1,000 messages/s (latencies of those)",
        ),
        (Load::Keys1, "end to end, all messages with one key"),
        (Load::Keys1000, "the same with 1,000 keys"),
        (Load::Keys100000, "the same with 100,000 keys"),
        (
            Load::StuckKey,
            "the same beside a key that hangs with a million messages",
        ),
        (Load::Ids, "end to end, a deduplication id on each message"),
        (Load::IdsSteady, "10,000 ids a second for six minutes"),
        (
            Load::Transactions,
            "64 workers: receive, then acknowledge and publish in one transaction",
        ),
    ];
    let is_measured =
        |(load, _): &(Load, &str)| !results.figures(System::Ticketrail, *load).is_empty();
    let rows = loads.into_iter().filter(is_measured).map(|(load, name)| {
        let of = |column: Column<'_>| {
            let series = column.series(results, load, System::Ticketrail);
            series.shown(column.decimals)
        };
        vec![name.to_owned(), of(RATE), of(P50), of(P99), of(CPU)]
    });
    let heading = cells([
        "load",
        "messages/s",
        "p50 ms",
        "p99 ms",
        "CPU of all nodes, µs per message",
    ]);
    let failover = FAILOVER.series(results, Load::Failover, System::Ticketrail);
    format!(
        "{}\nAfter `kill -9` of the leader, the next confirm takes {} s, in {} kills.\n",
        lines(heading, rows.collect()),
        failover.shown(FAILOVER.decimals),
        failover.len()
    )
}

fn million(results: &Results) -> String {
    let loads = [
        (Load::Queued, "no time of its own", "to publish"),
        (Load::Ttl, "a time to live", "to publish"),
        (
            Load::Delayed,
            "a delay that differs from its neighbours'",
            "to publish, wait, deliver and acknowledge",
        ),
    ];
    let mut rows = Vec::new();
    for (load, name, work) in loads {
        if !results.figures(System::Ticketrail, load).is_empty() {
            let of = |column| median(results, System::Ticketrail, load, &column);
            rows.push(vec![
                name.to_owned(),
                format!("{} MiB", of(LARGEST_NODE)),
                format!("{} µs {work}", of(CPU)),
            ]);
        }
    }
    let heading = cells([
        "each message has",
        "resident memory of the largest node",
        "CPU of all nodes per message",
    ]);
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
            "<!-- bench: floor -->\n",
            "<!-- bench: floor -->\nprose\n<!-- bench: machine -->\n<!-- bench: end -->",
            "<!-- bench: end -->",
        ] {
            assert!(renewed(page, &published()).is_err(), "{page}");
        }
    }
}
