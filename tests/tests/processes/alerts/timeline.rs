//! What real nodes told, put on a timeline of hours: alerts wait for minutes and look back for hours, which no test can.
//!
//! A phase is what the nodes told at two moments. Whatever was going on between them is taken to go on as long as the phase lasts: counters
//! grow at the rate that was seen, and so do ages and what fills up. All else stays as it was.
//!
//! The speed of the machine does not count: what happened between two looks took [`BETWEEN`], however long it really took.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::Instant;

/// Values by series, `name{labels}`.
pub(super) type Series = BTreeMap<String, f64>;

/// What all nodes told at one moment; none of one that did not answer.
pub(super) struct Look {
    /// The nodes were asked between these two instants.
    pub(super) began: Instant,
    pub(super) ended: Instant,
    pub(super) wall: SystemTime,
    pub(super) nodes: BTreeMap<u64, Option<Series>>,
}

impl Look {
    /// What those told that answered.
    pub(super) fn told(&self) -> impl Iterator<Item = &Series> {
        self.nodes.values().flatten()
    }
}

/// Whether two looks are short beside the time between them. Else an age that began anew may have grown as much as one that did not.
pub(super) fn are_apart(first: &Look, second: &Look) -> bool {
    let looking = (first.ended - first.began) + (second.ended - second.began);
    second.began - first.ended >= 2 * looking
}

/// What went on for a while.
pub(super) struct Phase {
    pub(super) minutes: u32,
    pub(super) looks: [Look; 2],
    /// The alerts that must fire at its end; none at all where it is empty.
    pub(super) fires: Vec<&'static str>,
}

/// What grows by itself while nobody does anything about it.
const AGES: [&str; 2] = ["_age_seconds", "_lag_seconds"];
/// What goes on growing while a trouble lasts.
const GROWS: [&str; 3] = [
    "_lag_entries",
    "_stream_bytes{",
    "_bound_used{bound=\"disk\"",
];
/// What was counted in the last 15 minutes. The test is over before a node forgets any of it.
const RECENT: &str = "_recent_";
/// Times of day, which are told by the clock of the timeline.
const TIMES: [&str; 2] = ["_timestamp_seconds", "process_start_time_seconds"];

/// The buckets of the log's syncs, up to their bound.
const SYNCS: &str = "ticketrail_log_sync_seconds_bucket{le=\"";
/// The bound of the last bucket whose syncs are quick.
const QUICK_SYNC_SECONDS: f64 = 0.1;
/// An idle node makes a sync or two between two looks, and a stall of the machine may hit those. That is no slow disk.
const STALLED_SYNCS_MAX: f64 = 2.0;

/// Reads an answer of `/metrics`, as far as the rules ask for it.
pub(super) fn series(text: &str, rules: &str) -> Series {
    let told = text.lines().filter(|line| !line.starts_with('#'));
    // Most names have many series, and the rules are long.
    let mut asked_for = BTreeMap::new();
    let read = |line| {
        let (series, value) = str::rsplit_once(line, ' ')?;
        let name = series.split('{').next()?;
        let is_asked_for = *asked_for
            .entry(name)
            .or_insert_with(|| rules.contains(name));
        is_asked_for.then_some((series.to_owned(), value.parse().ok()?))
    };
    told.filter_map(read).collect()
}

fn is_counter(name: &str) -> bool {
    ["_total", "_bucket", "_sum", "_count"]
        .iter()
        .any(|end| name.split('{').next().unwrap_or_default().ends_with(end))
}

/// The test of promtool's that has these phases one after the other, and asks what fires at the end of the last one.
pub(super) fn as_test(phases: &[Phase]) -> String {
    let nodes: BTreeSet<u64> = phases[0].looks[0].nodes.keys().copied().collect();
    let mut text = String::from(
        "rule_files: [alerts.yml]\nevaluation_interval: 5m\ntests:\n  - interval: 1m\n    input_series:\n",
    );
    for node in nodes {
        let mut names: BTreeSet<&str> = BTreeSet::new();
        for look in phases.iter().flat_map(|phase| &phase.looks) {
            names.extend(
                look.nodes[&node]
                    .iter()
                    .flat_map(|told| told.keys().map(String::as_str)),
            );
        }
        line(&mut text, node, "up", &ups(phases, node));
        for name in names {
            line(&mut text, node, name, &values(phases, node, name));
        }
    }
    text += "    promql_expr_test:\n";
    let minute = phases.iter().map(|phase| phase.minutes).sum::<u32>() - 1;
    if let Some(phase) = phases.last() {
        if phase.fires.is_empty() {
            // A failure shows what fires.
            let expression = "ALERTS{alertstate=\"firing\"}";
            let _ = writeln!(
                text,
                "      - {{expr: '{expression}', eval_time: {minute}m, exp_samples: []}}"
            );
        }
        for alert in &phase.fires {
            let expression =
                format!("count(ALERTS{{alertname=\"{alert}\",alertstate=\"firing\"}}) > bool 0");
            let _ = writeln!(
                text,
                "      - {{expr: '{expression}', eval_time: {minute}m, exp_samples: [{{labels: '{{}}', value: 1}}]}}"
            );
        }
    }
    text
}

fn line(text: &mut String, node: u64, series: &str, values: &str) {
    let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
    let comma = if labels == "}" { "" } else { "," };
    // Promtool has no test for an empty value between braces, nor does any rule.
    let _ = writeln!(
        text,
        "      - {{series: '{name}{{job=\"ticketrail\",instance=\"{node}\"{comma}{labels}', values: '{values}'}}"
    );
}

fn ups(phases: &[Phase], node: u64) -> String {
    let up = phases.iter().map(|phase| {
        let is_up = phase.looks[1].nodes[&node].is_some();
        ramp(f64::from(u8::from(is_up)), 0.0, phase.minutes)
    });
    up.collect::<Vec<_>>().join(" ")
}

/// So many minutes, from a value on.
fn ramp(from: f64, each: f64, minutes: u32) -> String {
    let sign = if each < 0.0 { '-' } else { '+' };
    format!("{from}{sign}{}x{}", each.abs(), minutes - 1)
}

fn values(phases: &[Phase], node: u64, name: &str) -> String {
    let mut minute = 0;
    // What was really told last, and what the timeline has then.
    let mut before: Option<(f64, f64)> = None;
    let mut all = Vec::new();
    for phase in phases {
        let told = |look: &Look| look.nodes[&node].as_ref()?.get(name).copied();
        let [first, second] = &phase.looks;
        // At least so long lay between the answers of a node.
        let seconds = (second.began - first.ended).as_secs_f64();
        let Some(last) = told(second) else {
            // It is gone: stale first, then nothing.
            all.push(match phase.minutes {
                1 => "stale".to_owned(),
                more => format!("stale _x{}", more - 1),
            });
            (minute, before) = (minute + phase.minutes, None);
            continue;
        };
        let is_age = name
            .split('{')
            .next()
            .is_some_and(|name| AGES.iter().any(|end| name.ends_with(end)));
        let begin = match told(first) {
            Some(value) => value,
            // The first of its kind was counted in between.
            None if (is_counter(name) || name.contains(RECENT)) && first.nodes[&node].is_some() => {
                0.0
            }
            None => last,
        };
        let goes_on = last - begin - stalled_syncs(phase, node, name).unwrap_or(0.0);
        let a_minute = goes_on / BETWEEN.as_secs_f64() * 60.0;
        let (from, each) = match () {
            () if TIMES
                .iter()
                .any(|end| name.starts_with(end) || name.contains(end)) =>
            {
                let now = second.wall.duration_since(UNIX_EPOCH).unwrap_or_default();
                (last - now.as_secs_f64() + f64::from(minute) * 60.0, 0.0)
            }
            () if name.contains(RECENT) => (15.0 * a_minute.max(0.0), 0.0),
            () if is_counter(name) => {
                let from = match before {
                    // As much as was really added since; less than before is a new process.
                    Some((real, shown)) if begin >= real => shown + begin - real,
                    _ => begin,
                };
                (from, a_minute)
            }
            // Nothing happened in between that made it young again.
            () if is_age && last - begin > 0.9 * seconds => (begin, 60.0),
            () if !phase.fires.is_empty()
                && a_minute > 0.0
                && GROWS.iter().any(|part| name.contains(part)) =>
            {
                (begin, a_minute)
            }
            () => (last, 0.0),
        };
        all.push(ramp(from, each, phase.minutes));
        before = Some((last, from + each * f64::from(phase.minutes - 1)));
        minute += phase.minutes;
    }
    all.join(" ")
}

/// How many syncs of this bucket were held up by the machine while nothing was wrong. They happened once, and do not go on.
fn stalled_syncs(phase: &Phase, node: u64, name: &str) -> Option<f64> {
    let bound = name.strip_prefix(SYNCS)?.strip_suffix("\"}")?;
    let added = |bound: &str| {
        let name = format!("{SYNCS}{bound}\"}}");
        let told = |look: &Look| look.nodes[&node].as_ref()?.get(&name).copied();
        Some(told(&phase.looks[1])? - told(&phase.looks[0])?)
    };
    let quick = added(&QUICK_SYNC_SECONDS.to_string())?;
    let is_stall = phase.fires.is_empty() && added("+Inf")? - quick <= STALLED_SYNCS_MAX;
    is_stall.then_some((added(bound)? - quick).max(0.0))
}

/// Between the two looks of a phase, at least.
pub(super) const BETWEEN: Duration = Duration::from_millis(800);

/// The judge itself, on what a node may tell of its syncs while nothing should fire.
#[test]
#[ignore = "needs promtool"]
fn a_stalled_sync_is_no_slow_disk_but_several_are() {
    super::require_promtool();
    let rules = std::fs::read_to_string(super::folder().join("alerts.yml")).unwrap();
    let now = Instant::now();
    let look = |at, slow: f64| {
        let buckets = [
            ("0.05", 9.0),
            ("0.1", 9.0),
            ("1", 9.0 + slow),
            ("+Inf", 9.0 + slow),
        ];
        let buckets = buckets.map(|(bound, count)| (format!("{SYNCS}{bound}\"}}"), count));
        Look {
            began: at,
            ended: at,
            wall: SystemTime::now(),
            nodes: [(1, Some(buckets.into()))].into(),
        }
    };
    let judged = |slow| {
        let phase = Phase {
            minutes: 30,
            looks: [look(now, 0.0), look(now + BETWEEN, slow)],
            fires: Vec::new(),
        };
        super::fires_as_it_should(&rules, &[phase])
    };
    judged(STALLED_SYNCS_MAX).unwrap();
    let why = judged(STALLED_SYNCS_MAX + 1.0).unwrap_err();
    assert!(why.contains("TicketrailSlowSyncs"), "{why}");
}
