//! The layout of `top`: a line about the cluster, the nodes, the queues, and a line about keys.
//!
//! In a narrow terminal the least important columns are dropped first; a name gets the rest of the line.

use Kind::{Number, Text, Word};
use ratatui::Frame;
use ratatui::layout::{Alignment, Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Block, Clear, Paragraph, Row, Table};
use ticketrail_client::proto::NodeRole;
use ticketrail_views::overview::{NodeRow, Overview};
use ticketrail_views::text::units::{show_about, show_bytes, show_count};

use super::rows;
use super::view::View;
use crate::args::SortBy;
use crate::queues::parked;
use crate::show;

/// Blanks between columns.
const GAP: u16 = 2;
/// The minimum width to which a name column is truncated. A column of shorter names is not widened to it.
const NAME_MIN: u16 = 8;

const HELP: [(&str, &str); 11] = [
    ("q", "quit"),
    ("/", "filter by name; Enter keeps it, Esc takes it back"),
    ("Esc", "no filter"),
    ("d", "sort by ready messages (depth)"),
    ("f", "sort by messages in flight"),
    ("p", "sort by published per second"),
    ("a", "sort by acknowledged per second"),
    ("o", "sort by the age of the oldest ready message"),
    ("n", "sort by name"),
    ("r", "the other way round"),
    ("arrows, PgUp, PgDn, Home, End", "move"),
];

/// A column. In a narrow terminal, the one with the lowest priority is dropped first.
struct Column {
    title: &'static str,
    priority: u8,
    kind: Kind,
    sort: Option<SortBy>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Number,
    /// Shown whole or not at all: a truncated address looks like another one.
    Word,
    /// Text that may be truncated to fit.
    Text,
}

const fn column(title: &'static str, priority: u8, kind: Kind, sort: Option<SortBy>) -> Column {
    Column {
        title,
        priority,
        kind,
        sort,
    }
}

const NODES: [Column; 10] = [
    column("NODE", 9, Number, None),
    column("SHARD", 9, Text, None),
    column("ROLE", 8, Word, None),
    column("CLIENTS", 4, Word, None),
    column("VERSION", 2, Word, None),
    column("APPLIED", 5, Number, None),
    column("BEHIND", 6, Number, None),
    column("DISK", 3, Number, None),
    column("FREE", 1, Number, None),
    column("STATE", 7, Text, None),
];

const QUEUES: [Column; 12] = [
    column("QUEUE", 9, Text, Some(SortBy::Name)),
    column("KEPT", 3, Number, None),
    column("LAG", 8, Number, None),
    column("READY", 8, Number, Some(SortBy::Depth)),
    column("IN FLIGHT", 5, Number, Some(SortBy::InFlight)),
    column("DELAYED", 1, Number, None),
    column("PARKED", 7, Number, None),
    column("PUBLISHED/S", 7, Number, Some(SortBy::Published)),
    column("ACKED/S", 6, Number, Some(SortBy::Acked)),
    column("OLDEST", 4, Number, Some(SortBy::Age)),
    column("CONSUMERS", 3, Number, None),
    column("STATE", 2, Text, None),
];

/// Columns that apply only to streams and their groups, or to several shards. They are hidden in an empty table.
const UNUSUAL: [&str; 3] = ["KEPT", "LAG", "SHARD"];

/// The number of lines needed to show everything.
pub(super) fn height(seen: &Overview, view: &View, width: u16) -> u16 {
    let nodes = seen.nodes.len() + 1;
    let queues = rows::all(seen, view).len() + 1;
    let lines = 3 + remarks(seen, width).len() + nodes + queues;
    // Use at least twice the node table's height, since `all` gives that table at most half of the screen.
    u16::try_from(lines.max(2 * nodes)).unwrap_or(u16::MAX)
}

/// Draws the whole screen. `keys` says whether it is interactive.
pub(super) fn all(frame: &mut Frame, seen: &Overview, view: &mut View, keys: bool) {
    let area = frame.area();
    let remarks = remarks(seen, area.width);
    let nodes = table(&NODES, None, seen.nodes.iter().map(node_cells).collect());
    let queues = table(&QUEUES, Some(view), rows::all(seen, view));
    // Limit the node table to half of the screen, so that the queues stay visible with many nodes.
    let nodes_height = (seen.nodes.len() as u16 + 1).min(area.height / 2);
    let areas = Layout::vertical([
        Constraint::Length(1),
        Constraint::Length(remarks.len() as u16),
        Constraint::Length(1),
        Constraint::Length(nodes_height),
        Constraint::Length(1),
        Constraint::Fill(1),
        Constraint::Length(u16::from(keys)),
    ]);
    let [top, told, _, node_area, _, queue_area, bottom] = areas.areas(area);
    frame.render_widget(headline(seen), top);
    let warning = Style::new().fg(Color::Yellow);
    let told_lines: Vec<Line> = remarks
        .into_iter()
        .map(|text| Line::styled(text, warning))
        .collect();
    frame.render_widget(Paragraph::new(told_lines), told);
    nodes.draw(frame, node_area, 0);
    let shown = usize::from(queue_area.height.saturating_sub(1));
    view.first = view.first.min(queues.rows.len().saturating_sub(shown));
    queues.draw(frame, queue_area, view.first);
    if keys {
        frame.render_widget(keys_line(view), bottom);
    }
    if view.help {
        help(frame, area);
    }
}

fn headline(seen: &Overview) -> Line<'static> {
    if seen.cluster_id.is_empty() {
        let text = if seen.looked {
            "no cluster"
        } else {
            "looking for the cluster"
        };
        return Line::from(text);
    }
    let bold = Style::new().add_modifier(Modifier::BOLD);
    let led = seen.shards.iter().filter(|it| it.leader_node_id.is_some());
    let (leader, is_led) = match (seen.leader_node_id, led.count(), seen.shards.len()) {
        (Some(node), _, 0) => (format!("node {node} leads"), true),
        (None, _, 0) => ("no leader".to_owned(), false),
        (_, led, all) => (format!("a leader in {led} of {all} shards"), led == all),
    };
    let leader = match is_led {
        true => Span::raw(leader),
        false => Span::styled(leader, bold.fg(Color::Red)),
    };
    let term = show::only_if(seen.shards.is_empty(), || format!("   term {}", seen.term));
    let short: String = show::hex(&seen.cluster_id).chars().take(8).collect();
    let nodes = seen.nodes.len();
    let up = seen.nodes_up();
    Line::from(vec![
        Span::styled(format!("cluster {short}"), bold),
        Span::raw("   "),
        leader,
        Span::raw(format!("   {up} of {nodes} nodes up{term}")),
    ])
}

/// The warnings, wrapped into lines.
fn remarks(seen: &Overview, width: u16) -> Vec<String> {
    let mut remarks = Vec::new();
    if let Some(error) = &seen.nodes_error {
        remarks.push(format!("no node answers: {}", error.message()));
    }
    let refused = seen.publishes_refused.as_ref();
    let refused = refused.filter(|_| seen.shards.is_empty());
    remarks.extend(refused.map(|refused| refused.message.clone()));
    if let Some(error) = &seen.queues_error {
        remarks.push(format!(
            "queues as of {} ago: {} ({})",
            show_about(seen.queues_age),
            error.message(),
            error.reason()
        ));
    }
    remarks.extend(super::nodes::remarks(seen));
    let parked = seen.queues.iter();
    let parked = parked.map(|queue| (queue.name.as_str(), queue.parked));
    remarks.extend(parked::summary(parked));
    if seen.more_queues {
        remarks.push(format!(
            "only the first {} queues by name that fit: narrow it with a filter, or see more with --queues",
            show_count(seen.queues.len() as u64)
        ));
    }
    if seen.more_groups {
        let shown = show_count(seen.groups.len() as u64);
        remarks.push(format!(
            "only the first {shown} groups by name: ticketrail group list shows all"
        ));
    }
    let lines = remarks.iter().flat_map(|remark| wrapped(remark, width));
    lines.collect()
}

/// Wraps a sentence to the width; only a longer word exceeds it.
fn wrapped(text: &str, width: u16) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for word in text.split(' ') {
        let longer = line.chars().count() + 1 + word.chars().count();
        if !line.is_empty() && longer > usize::from(width) {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(word);
    }
    lines.push(line);
    lines
}

fn node_cells(node: &NodeRow) -> (Vec<String>, Style) {
    let count = |count: Option<u64>| count.map_or_else(|| "-".to_owned(), show_count);
    let bytes = |bytes: Option<u64>| bytes.map_or_else(|| "-".to_owned(), show_bytes);
    let cells = vec![
        node.node_id.to_string(),
        show::name(&node.shard),
        node.role.map_or("-", show::node::role).to_owned(),
        node.client_address.clone(),
        node.server_version.clone(),
        count(node.applied_index),
        count(node.lag_entries),
        bytes(node.disk_taken_bytes),
        bytes(node.disk_free_bytes),
        show::node::state_cell(&node.state, node.why_not_well.as_deref()),
    ];
    let style = match (node.state.is_up(), node.role) {
        (false, _) => Style::new().fg(Color::Red),
        _ if node.why_not_well.is_some() => Style::new().fg(Color::Yellow),
        (true, Some(NodeRole::Leader)) => Style::new().add_modifier(Modifier::BOLD),
        (true, _) => Style::new(),
    };
    (cells, style)
}

struct Drawn<'a> {
    columns: &'a [Column],
    view: Option<(SortBy, bool)>,
    rows: Vec<(Vec<String>, Style)>,
}

fn table<'a>(
    columns: &'a [Column],
    view: Option<&View>,
    rows: Vec<(Vec<String>, Style)>,
) -> Drawn<'a> {
    Drawn {
        columns,
        view: view.map(|view| (view.sort, view.reverse)),
        rows,
    }
}

impl Drawn<'_> {
    fn draw(&self, frame: &mut Frame, area: Rect, first: usize) {
        let height = usize::from(area.height.saturating_sub(1));
        let shown = self.rows.iter().skip(first).take(height);
        let widths = self.widths(area.width);
        let line = |cells: &[String]| {
            let kept = widths.iter().map(|(place, width)| {
                let text = Line::raw(fitted(&cells[*place], usize::from(*width)));
                text.alignment(match self.columns[*place].kind {
                    Number => Alignment::Right,
                    Word | Text => Alignment::Left,
                })
            });
            Row::new(kept.collect::<Vec<_>>())
        };
        let rows: Vec<Row> = shown
            .map(|(cells, style)| line(cells).style(*style))
            .collect();
        let header = line(&self.titles()).style(Style::new().add_modifier(Modifier::REVERSED));
        let constraints = widths.iter().map(|(_, width)| Constraint::Length(*width));
        let table = Table::new(rows, constraints)
            .header(header)
            .column_spacing(GAP);
        frame.render_widget(table, area);
    }

    fn titles(&self) -> Vec<String> {
        let title = |column: &Column| match self.view {
            Some((sort, reverse)) if column.sort == Some(sort) => {
                format!("{}{}", column.title, if reverse { '^' } else { '*' })
            }
            _ => column.title.to_owned(),
        };
        self.columns.iter().map(title).collect()
    }

    /// The columns to show within `width`, as (column index, column width).
    fn widths(&self, width: u16) -> Vec<(usize, u16)> {
        let titles = self.titles();
        let cells_wide = |place: usize| {
            let cells = self.rows.iter().map(|(cells, _)| cells[place].as_str());
            let widest = cells.chain([titles[place].as_str()]);
            let widest = widest.map(|text| Span::raw(text).width()).max();
            u16::try_from(widest.unwrap_or(0)).unwrap_or(u16::MAX)
        };
        // An empty column is omitted, unless it is the first.
        let says = |place: usize| {
            let mut cells = self.rows.iter().map(|(cells, _)| &cells[place]);
            let is_usual = !UNUSUAL.contains(&self.columns[place].title);
            place == 0 || (self.rows.is_empty() && is_usual) || cells.any(|cell| !cell.is_empty())
        };
        let mut kept: Vec<(usize, u16)> = (0..self.columns.len())
            .filter(|place| says(*place))
            .map(|place| (place, cells_wide(place)))
            .collect();
        let needed = |kept: &[(usize, u16)]| {
            let gaps = GAP * (kept.len() as u16 - 1);
            let name = |place: usize, wide: u16| match self.columns[place].kind {
                Number | Word => wide,
                Text => wide.min(NAME_MIN),
            };
            kept.iter()
                .map(|(place, wide)| u32::from(name(*place, *wide)))
                .sum::<u32>()
                + u32::from(gaps)
        };
        while kept.len() > 1 && needed(&kept) > u32::from(width) {
            let least = kept.iter().enumerate();
            let least = least.min_by_key(|(_, (place, _))| self.columns[*place].priority);
            let Some((at, _)) = least else {
                break;
            };
            kept.remove(at);
        }
        self.cut(kept, width)
    }

    /// Narrows the widest text columns until the line fits.
    fn cut(&self, mut kept: Vec<(usize, u16)>, width: u16) -> Vec<(usize, u16)> {
        let gaps = u32::from(GAP) * (kept.len() as u32 - 1);
        loop {
            let all = kept.iter().map(|(_, wide)| u32::from(*wide)).sum::<u32>() + gaps;
            let over = all.saturating_sub(u32::from(width));
            let texts = kept
                .iter_mut()
                .filter(|(place, wide)| self.columns[*place].kind == Text && *wide > NAME_MIN);
            let Some((_, wide)) = texts.max_by_key(|(_, wide)| *wide).filter(|_| over > 0) else {
                return kept;
            };
            let less = u16::try_from(over)
                .unwrap_or(u16::MAX)
                .min(*wide - NAME_MIN);
            *wide -= less;
        }
    }
}

/// Truncates a text to the width, and marks the cut.
fn fitted(text: &str, width: usize) -> String {
    let wide = |text: &str| Span::raw(text).width();
    if wide(text) <= width {
        return text.to_owned();
    }
    let mut kept = String::new();
    for character in text.chars() {
        kept.push(character);
        if wide(&kept) >= width {
            kept.pop();
            break;
        }
    }
    kept.push('…');
    kept
}

fn keys_line(view: &View) -> Line<'static> {
    if view.is_typing() {
        return Line::from(format!("filter: {}_", view.filter()));
    }
    let dim = Style::new().add_modifier(Modifier::DIM);
    match view.filter() {
        "" => Line::styled(
            "q quit   ? help   / filter   d f p a o n sort   r reverse",
            dim,
        ),
        filter => Line::from(format!(
            "filter: {filter}   Esc no filter   q quit   ? help"
        )),
    }
}

fn help(frame: &mut Frame, area: Rect) {
    let wide = HELP.iter().map(|(key, _)| key.len()).max().unwrap_or(0);
    let lines: Vec<Line> = HELP
        .iter()
        .map(|(key, what)| Line::raw(format!("{key:>wide$}  {what}")))
        .collect();
    let width = lines.iter().map(Line::width).max().unwrap_or(0) as u16 + 4;
    let height = lines.len() as u16 + 2;
    let [middle] = Layout::horizontal([Constraint::Max(width)])
        .flex(ratatui::layout::Flex::Center)
        .areas(area);
    let [place] = Layout::vertical([Constraint::Max(height)])
        .flex(ratatui::layout::Flex::Center)
        .areas(middle);
    let block = Block::bordered()
        .title(" keys ")
        .title_bottom(" any key goes back ");
    frame.render_widget(Clear, place);
    frame.render_widget(Paragraph::new(lines).block(block), place);
}

#[cfg(test)]
mod tests;
