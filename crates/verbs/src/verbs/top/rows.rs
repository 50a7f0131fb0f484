//! The rows of the table of queues. Each stream has its groups below it.

use std::time::Duration;

use ratatui::style::{Color, Style};
use ticketrail_views::overview::{GroupRow, Overview, QueueRow};
use ticketrail_views::text::units::{show_about, show_count};

use super::view::View;
use crate::show;

/// The cells of each row, in the order of the view.
pub(super) fn all(seen: &Overview, view: &View) -> Vec<(Vec<String>, Style)> {
    let mut rows = Vec::new();
    for queue in view.rows(&seen.queues) {
        rows.push(cells(queue, None));
        if queue.stream.is_some() {
            rows.extend(
                seen.groups_of(queue)
                    .map(|group| cells(&group.row, Some(group))),
            );
        }
    }
    rows
}

/// The cells and style of a queue's or group's row. Columns that are empty in every row are dropped when the table is drawn.
fn cells(queue: &QueueRow, group: Option<&GroupRow>) -> (Vec<String>, Style) {
    let rate = |rate: Option<f64>| match rate {
        None => "-".to_owned(),
        Some(rate) if rate > 0.0 && rate < 10.0 => format!("{rate:.1}"),
        Some(rate) => show_count(rate.round() as u64),
    };
    let age = |age: Option<Duration>| age.map_or_else(|| "-".to_owned(), show_about);
    // Show a dash in a stream's delivery columns, since only its groups deliver messages.
    let delivering = |cell: String| {
        if queue.stream.is_some() {
            "-".to_owned()
        } else {
            cell
        }
    };
    let (name, oldest) = match group {
        Some(group) => (
            format!("└ {}", show::name(&group.name)),
            (group.lag > 0).then_some(group.lag_time),
        ),
        None => (show::name(&queue.name), queue.oldest_ready_age),
    };
    let has_positions = group.is_some_and(|group| group.has_positions);
    let cells = vec![
        name,
        queue
            .stream
            .map_or_else(String::new, |_| show_count(queue.stats.kept)),
        group.map_or_else(String::new, |group| show_count(group.lag)),
        delivering(show_count(queue.ready)),
        match has_positions {
            true => "-".to_owned(),
            false => delivering(show_count(queue.in_flight)),
        },
        show_count(queue.delayed),
        match queue.parked {
            0 => String::new(),
            parked => show_count(parked),
        },
        rate(queue.published_per_second),
        delivering(rate(queue.acknowledged_per_second)),
        age(oldest),
        delivering(queue.consumers.to_string()),
        match (queue.paused, queue.full) {
            (true, true) => "paused, full",
            (true, false) => "paused",
            (false, true) => "full",
            (false, false) if has_positions => "Kafka",
            (false, false) => "",
        }
        .to_owned(),
    ];
    let style = match queue.paused || queue.full {
        true => Style::new().fg(Color::Yellow),
        false => Style::new(),
    };
    (cells, style)
}
