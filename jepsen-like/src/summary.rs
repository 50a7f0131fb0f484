//! Checks stored histories, writes their reports, and prints the verdicts.

use std::fs::{self, File};
use std::io::BufReader;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use comfy_table::Table;
use comfy_table::presets::ASCII_MARKDOWN;
use ticketrail_checker::availability::{LEGEND, Outages};
use ticketrail_checker::history::{History, Micros};
use ticketrail_checker::{Analysis, Totals, Verdict, report};

/// The name of the history in a run's folder.
pub const HISTORY: &str = "history.jsonl";
/// How many violations of one invariant are printed.
const SHOWN_MAX: usize = 3;

/// Returns whether all runs passed.
///
/// # Errors
/// When a history cannot be read, or a report cannot be written.
pub fn check(folders: &[PathBuf]) -> Result<bool> {
    let mut runs = table([
        "run",
        "minutes",
        "faults",
        "elections",
        "operations",
        "unknown",
        "confirmed",
        "redelivered",
    ]);
    let (mut outages, mut analyses) = (Outages::default(), Vec::new());
    for folder in folders {
        ensure!(
            !folder.is_file(),
            "{} is a file: name the directory of its run",
            folder.display()
        );
        let (path, page) = (folder.join(HISTORY), folder.join("report.html"));
        eprintln!("checking {}", folder.display());
        let history = File::open(&path).and_then(|file| History::read(&mut BufReader::new(file)));
        let history = history
            .with_context(|| format!("cannot read {}, which `run` writes", path.display()))?;
        let analysis = ticketrail_checker::check(&history);
        fs::write(&page, report::html(&history, &analysis))
            .with_context(|| format!("cannot write {}", page.display()))?;
        outages.add(&history);
        let Totals {
            fault_time,
            faults,
            elections,
            operations,
            unknown,
            confirmed,
            redelivered,
            ..
        } = analysis.totals;
        let mut row = vec![
            folder.file_name().unwrap_or_default().display().to_string(),
            format!("{:.1}", fault_time as f64 / 60e6),
        ];
        row.extend(
            [
                faults,
                elections,
                operations,
                unknown,
                confirmed,
                redelivered,
            ]
            .map(|count| count.to_string()),
        );
        runs.add_row(row);
        analyses.push((page, analysis));
    }
    let mut faults = table([
        "fault",
        "hit",
        "times",
        "without service, p50",
        "max",
        "after it, max",
    ]);
    let seconds = |time: Micros| format!("{:.2} s", time as f64 / 1e6);
    for row in outages.rows() {
        faults.add_row([
            row.nemesis,
            row.target,
            &row.faults.to_string(),
            &seconds(row.median),
            &seconds(row.max),
            &seconds(row.after_max),
        ]);
    }
    println!("\n{faults}\n\n{LEGEND}\n\n{runs}\n");
    for (page, analysis) in &analyses {
        print_findings(analysis);
        println!("{} ({})", analysis.verdict(), page.display());
    }
    Ok(analyses
        .iter()
        .all(|(_, analysis)| analysis.verdict() == Verdict::Passed))
}

fn table<const N: usize>(header: [&str; N]) -> Table {
    let mut table = Table::new();
    table.load_style(ASCII_MARKDOWN).set_header(header);
    table
}

fn print_findings(analysis: &Analysis) {
    for same in analysis
        .violations
        .chunk_by(|one, other| one.invariant == other.invariant)
    {
        println!("violations of `{}`: {}", same[0].invariant, same.len());
        for violation in same.iter().take(SHOWN_MAX) {
            let lines = &violation.lines[..violation.lines.len().min(12)];
            println!("  {} (lines {lines:?})", violation.text);
        }
    }
    if analysis.verdict() == Verdict::Void {
        analysis
            .missing
            .iter()
            .for_each(|missing| println!("{missing}"));
    }
}
