//! `ticketrail audit`: who changed what, and who was refused.

use std::collections::BTreeMap;
use std::time::Duration;

use prost_types::Timestamp;
use ticketrail_client::Error;
use ticketrail_client::proto::{AccessCount, ListAuditEntriesRequest};
use ticketrail_views::audit::{Entry, Log, Logins};
use ticketrail_views::json::text;
use ticketrail_views::text::units::show_count;
use tokio::time::sleep;

use super::cluster::shards::require_all;
use crate::args::{Audit, By, Past};
use crate::failure::Result;
use crate::invocation::Context;
use crate::invocation::rights::matches;
use crate::show::access::{self, Total, order};
use crate::show::{self, name, or_dash, second};

const FOLLOW_EVERY: Duration = Duration::from_secs(1);
/// The maximum number of entries that a shard keeps.
pub(super) const ENTRIES_MAX: u32 = 100_000;
/// The initial column widths for --follow. They fit usual values, since the titles are printed before later entries are known.
const FOLLOW_WIDTHS: [usize; 8] = [20, 8, 12, 21, 17, 12, 24, 0];

pub(super) async fn run(context: &Context, args: &Audit) -> Result {
    let global = &context.global;
    let filter = ListAuditEntriesRequest {
        user: args.user.clone().unwrap_or_default(),
        // Filter only by an explicit `--namespace`: using the context's namespace would hide changes to users and nodes.
        namespace: match global.given.namespace {
            By::Flag => global.namespace.clone(),
            By::Variable | By::Nobody => String::new(),
        },
        name: args.on.clone().unwrap_or_default(),
        action: args.action.clone().unwrap_or_default(),
        since: time(context, args.since).await?,
        until: time(context, args.until).await?,
        ..ListAuditEntriesRequest::default()
    };
    match args.refused {
        true => refusals(context, args, &filter).await,
        false => changes(context, args, filter).await,
    }
}

async fn time(context: &Context, past: Option<Past>) -> Result<Option<Timestamp>> {
    Ok(match past {
        None => None,
        Some(Past::Ago(age)) => Some(context.clock().await?.ago(age)),
        Some(Past::At(time)) => Some(time.meant_before(context.clock().await?.now())),
    })
}

async fn changes(context: &Context, args: &Audit, filter: ListAuditEntriesRequest) -> Result {
    let mut log = Log::new(&context.client);
    // One extra entry shows whether any are left out.
    let page = log.newest(filter.clone(), args.limit + 1).await?;
    let (mut entries, kept_since, mut silent) = (page.entries, page.kept_since, page.silent);
    let is_cut = entries.len() > args.limit as usize;
    entries.truncate(args.limit as usize);
    let mut columns = args.follow.then_some(Columns(FOLLOW_WIDTHS));
    print(context, &entries, true, columns.as_mut())?;
    if is_cut {
        tell_cut(context, args);
    } else if let Some(kept) = kept_since.filter(|kept| order(filter.since) < order(Some(*kept))) {
        show::remark(&format!(
            "entries before {} are no longer kept",
            second(Some(&kept))
        ));
    }
    if entries.is_empty() && !context.show.is_json() {
        show::remark(match args.action {
            Some(_) => "no entry matches; an action is the name of a call, such as PurgeQueue",
            None => "no entry matches",
        });
    }
    if !args.follow {
        return require_all(silent.keys());
    }
    tell_silent(&BTreeMap::new(), &silent);
    let (mut outage, mut needs_titles) = (Outage::default(), entries.is_empty());
    loop {
        sleep(FOLLOW_EVERY).await;
        let Some(page) = outage.tolerate(log.newest(filter.clone(), ENTRIES_MAX).await)? else {
            continue;
        };
        print(context, &page.entries, needs_titles, columns.as_mut())?;
        needs_titles &= page.entries.is_empty();
        tell_silent(&silent, &page.silent);
        silent = page.silent;
    }
}

/// Names the shards that have fallen silent, each with the reason.
fn tell_silent(before: &BTreeMap<String, String>, now: &BTreeMap<String, String>) {
    for (shard, why) in now.iter().filter(|(it, _)| !before.contains_key(*it)) {
        show::remark(&format!(
            "warning: the entries of shard `{}` follow when it answers: {why}",
            name(shard)
        ));
    }
}

fn print(
    context: &Context,
    newest_first: &[Entry],
    with_titles: bool,
    columns: Option<&mut Columns>,
) -> Result {
    let entries = newest_first.iter().rev();
    if context.show.is_json() {
        return context.json_lines(entries.map(Entry::json));
    }
    let rows = entries.map(|Entry { shard, entry }| {
        [
            second(entry.time.as_ref()),
            name(shard),
            or_dash(name(&entry.user)),
            or_dash(name(&entry.address)),
            or_dash(name(&entry.action)),
            or_dash(name(&entry.namespace)),
            match text(&entry.group) {
                Some(group) => format!("{} (group {})", name(&entry.name), name(group)),
                None => or_dash(name(&entry.name)),
            },
            name(&entry.detail),
        ]
    });
    let titles = [
        "TIME",
        "SHARD",
        "USER",
        "FROM",
        "ACTION",
        "NAMESPACE",
        "NAME",
        "DETAIL",
    ];
    let rows: Vec<_> = rows.collect();
    let table = match columns {
        Some(columns) => columns.table(titles, &rows),
        None => show::table_of(&titles, &rows, &["SHARD", "DETAIL"]),
    };
    print_table(context, &table, with_titles)
}

/// The widths of a table that is printed in parts. They only grow.
struct Columns([usize; 8]);

impl Columns {
    fn table(&mut self, titles: [&str; 8], rows: &[[String; 8]]) -> String {
        for row in rows {
            for (width, cell) in self.0.iter_mut().zip(row) {
                *width = cell.chars().count().max(*width);
            }
        }
        let is_shown = |place: usize| {
            titles[place] != "SHARD" || rows.iter().any(|row| !row[place].is_empty())
        };
        let line = |row: &[String; 8]| {
            let cells = row.iter().zip(self.0).enumerate();
            let cells: Vec<_> = cells
                .filter(|(place, _)| is_shown(*place))
                .map(|(_, (cell, width))| format!("{cell:width$}"))
                .collect();
            cells.join("   ").trim_end().to_owned()
        };
        let titles = titles.map(str::to_owned);
        let lines: Vec<_> = std::iter::once(&titles).chain(rows).map(line).collect();
        lines.join("\n")
    }
}

/// Prints a rendered table, with or without its title line. Prints nothing if it has no rows.
fn print_table(context: &Context, table: &str, with_titles: bool) -> Result {
    match table.split_once('\n') {
        Some((_, rows)) => Ok(context.show.line(if with_titles { table } else { rows })?),
        None => Ok(()),
    }
}

fn tell_cut(context: &Context, args: &Audit) {
    if !(args.follow && context.show.is_json()) {
        let limit = show_count(args.limit.into());
        show::remark(&format!(
            "only the newest {limit} are shown: see more with --limit"
        ));
    }
}

async fn refusals(context: &Context, args: &Audit, filter: &ListAuditEntriesRequest) -> Result {
    let mut activity = Logins::ask(&context.client, &filter.user).await?;
    let (mut told, mut told_silent) = (BTreeMap::new(), None);
    let (mut is_first, mut has_titles, mut outage) = (true, false, Outage::default());
    loop {
        let mut totals = access::totals(&activity, |node| &node.refusals);
        totals.retain(|total| fits(&total.count, filter));
        // New refusals are recognised by their counts, because their times vary by milliseconds between answers.
        let last = |total: &Total| (access::subject(&total.count), total.count.count);
        let before = std::mem::replace(&mut told, totals.iter().map(last).collect());
        totals.retain(|total| before.get(&last(total).0) < Some(&last(total).1));
        let left_out = if is_first {
            totals.len().saturating_sub(args.limit as usize)
        } else {
            0
        };
        let totals = &totals[left_out..];
        if context.show.is_json() {
            context.json_lines(totals.iter().map(access::json))?;
        } else if is_first && totals.is_empty() {
            let since = access::complete_since(&activity);
            show::remark(&format!(
                "no refusal matches; a node forgets them when it restarts, and the last start was at {since}"
            ));
        } else {
            print_table(
                context,
                &access::table(totals, "REFUSED", true),
                !has_titles,
            )?;
            has_titles |= !totals.is_empty();
        }
        if left_out > 0 {
            tell_cut(context, args);
        }
        let silent = access::silent(&activity);
        if let Some(text) = silent.as_ref().filter(|_| silent != told_silent) {
            show::remark(text);
        }
        if !args.follow {
            return Ok(());
        }
        (is_first, told_silent) = (false, silent);
        sleep(FOLLOW_EVERY).await;
        let again = outage.tolerate(Logins::ask(&context.client, &filter.user).await)?;
        activity = again.unwrap_or(activity);
    }
}

/// Whether `count` matches the filter's namespace, name and time range. Checked here because the nodes filter only by user.
fn fits(count: &AccessCount, filter: &ListAuditEntriesRequest) -> bool {
    let wanted = count.wanted.clone().unwrap_or_default();
    let is_within = |pattern: &str, name: &str| pattern.is_empty() || matches(pattern, name);
    is_within(&filter.namespace, &wanted.namespace)
        && is_within(&filter.name, &wanted.name)
        && order(filter.since) <= order(count.last_at)
        && (filter.until.is_none() || order(count.first_at) < order(filter.until))
}

/// Tracks a cluster outage during `--follow`, which must keep running through an election and report the outage only once.
#[derive(Default)]
struct Outage {
    is_told: bool,
}

impl Outage {
    fn tolerate<T>(&mut self, answer: Result<T, Error>) -> Result<Option<T>, Error> {
        match answer {
            Err(error) if error.is_retryable() || error.is_outcome_unknown() => {
                if !std::mem::replace(&mut self.is_told, true) {
                    show::remark(&format!("warning: no answer now, trying again: {error}"));
                }
                Ok(None)
            }
            answer => {
                self.is_told = false;
                answer.map(Some)
            }
        }
    }
}
