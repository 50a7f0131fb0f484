//! The report of a run: one HTML file without scripts. All text from the history goes through `escape`.

mod chart;
mod lanes;
mod violations;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::availability::{LEGEND, Outages};
use crate::history::{Action, History, Micros, Outcome, SECOND};
use crate::{Analysis, INVARIANTS, Totals, Verdict};

/// How many reasons of errors are listed.
const REASONS_MAX: usize = 20;
/// How many characters of one text are shown.
const TEXT_MAX: usize = 3_000;

/// The whole page.
#[must_use]
pub fn html(history: &History, analysis: &Analysis) -> String {
    let leaders = lanes::leaders(history);
    let cases = violations::cases(history, analysis);
    format!(
        "<!doctype html><html lang='en'><meta charset='utf-8'>\
         <meta name='viewport' content='width=device-width'>\
         <title>Ticketrail fault test, {verdict}</title><style>{style}</style>\n\
         {header}{totals}{timeline}{violations}\
         <div class='columns'><div>{outages}</div><div>{invariants}{errors}</div></div></html>\n",
        verdict = analysis.verdict(),
        style = include_str!("style.css"),
        header = header(history, analysis),
        totals = totals(&analysis.totals),
        timeline = section("Timeline", &chart::html(history, &leaders, &cases)),
        violations = violations::html(history, &leaders, &cases),
        outages = section("Time without service, by fault", &outages(history)),
        invariants = section("Invariants", &invariants(analysis)),
        errors = section("Errors that clients saw", &errors(history)),
    )
}

fn header(history: &History, analysis: &Analysis) -> String {
    let verdict = analysis.verdict();
    let plan = history
        .operations()
        .iter()
        .find_map(|step| match &step.action {
            Action::Plan {
                command, cluster, ..
            } => Some((escape(command), escape(cluster))),
            _ => None,
        });
    let mut html = format!("<header class='{verdict:?}'>Ticketrail fault test<h1>{verdict}</h1>");
    if let Some((command, cluster)) = plan {
        html += &format!("{cluster} · <code>{command}</code>");
    }
    if verdict == Verdict::Void {
        let item = |reason: &String| format!("<li>{}", escape(reason));
        let reasons: String = analysis.missing.iter().map(item).collect();
        html += &format!("<ul>{reasons}</ul>");
    }
    html + "</header>\n"
}

fn totals(totals: &Totals) -> String {
    let tiles = [
        (clock(totals.fault_time), "under faults"),
        (number(totals.faults), "faults"),
        (number(totals.elections), "elections"),
        (number(totals.operations), "operations"),
        (number(totals.unknown), "unknown outcomes"),
        (number(totals.confirmed), "messages confirmed"),
        (number(totals.acknowledged), "acks confirmed"),
        (number(totals.redelivered), "redelivered"),
    ];
    let tiles = tiles.map(|(value, name)| format!("<div><b>{value}</b>{name}</div>"));
    format!("<div class='totals'>{}</div>\n", tiles.concat())
}

fn outages(history: &History) -> String {
    let mut outages = Outages::default();
    outages.add(history);
    let rows = outages.rows().map(|row| {
        let (fault, target, times) = (lanes::key(row.nemesis), escape(row.target), row.faults);
        let [median, max, after] = [row.median, row.max, row.after_max].map(seconds);
        format!("<tr><td>{fault}<td>{target}<td>{times}<td>{median}<td>{max}<td>{after}")
    });
    table(
        "outages",
        &["Fault", "Hit", "Times", "p50", "Max", "After it"],
        rows,
    ) + &format!("<p>{LEGEND}</p>")
}

fn invariants(analysis: &Analysis) -> String {
    let rows = INVARIANTS.iter().map(|invariant| {
        let (name, promise) = (invariant.name, escape(invariant.promise));
        let all = analysis.violations.iter();
        let result = match all.filter(|found| found.invariant == name).count() {
            0 if analysis.untested.contains(&name) => "not tested".to_owned(),
            0 if analysis.missing.is_empty() => "<b class='held'>held</b>".to_owned(),
            0 => "none found".to_owned(),
            count => format!("<a href='#{name}-1'>broken {} ×</a>", number(count)),
        };
        format!("<tr><td><b>{name}</b><td class='text'>{promise}<td>{result}")
    });
    table("invariants", &["Violation", "Promise", "Result"], rows)
}

fn errors(history: &History) -> String {
    let mut counts: BTreeMap<&str, [usize; 2]> = BTreeMap::new();
    let calls = history.operations().iter();
    for call in calls.filter(|call| call.client != 0 && !call.is_ok()) {
        counts.entry(&call.error).or_default()[usize::from(call.outcome == Outcome::Info)] += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, [fail, info])| Reverse(fail + info));
    let rows = counts.iter().take(REASONS_MAX).map(|(reason, counts)| {
        let (reason, [fail, info]) = (escape(reason), counts.map(number));
        format!("<tr><td class='text'><code>{reason}</code><td>{fail}<td>{info}")
    });
    let head = ["Reason", "No effect (fail)", "Unknown (info)"];
    table("errors", &head, rows) + &omitted(counts.len(), REASONS_MAX, "Rarer reasons")
}

fn section(title: &str, body: &str) -> String {
    format!("<section><h2>{title}</h2>{body}</section>\n")
}

fn table(class: &str, head: &[&str], rows: impl Iterator<Item = String>) -> String {
    let (head, rows) = (head.join("<th>"), String::from_iter(rows));
    if rows.is_empty() {
        return "<p>None.</p>".to_owned();
    }
    format!("<table class='{class}'><tr><th>{head}{rows}</table>")
}

fn omitted(all: usize, shown: usize, what: &str) -> String {
    match all.saturating_sub(shown) {
        0 => String::new(),
        rest => format!("<p>{what} not shown: {}.</p>", number(rest)),
    }
}

/// Makes text safe in an element or a quoted attribute, and cuts it if it is very long.
fn escape(text: &str) -> String {
    let mut html = String::new();
    for (at, character) in text.chars().enumerate() {
        match character {
            _ if at == TEXT_MAX => return html + "…",
            '&' | '<' | '>' | '"' | '\'' => html += &format!("&#{};", u32::from(character)),
            _ => html.push(character),
        }
    }
    html
}

fn number(value: usize) -> String {
    match value {
        ..1_000 => value.to_string(),
        _ => format!("{},{:03}", number(value / 1_000), value % 1_000),
    }
}

fn seconds(time: Micros) -> String {
    format!("{:.2} s", time as f64 / SECOND as f64)
}

/// Minutes and seconds, as in the progress that a run prints.
fn clock(time: Micros) -> String {
    format!("{}:{:02}", time / SECOND / 60, time / SECOND % 60)
}
