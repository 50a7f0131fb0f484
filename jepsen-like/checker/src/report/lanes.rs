//! What happened to each node. A node that joins takes the lane of one that has left.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::chart::{Chart, GAP_MAX, WIDTH};
use super::escape;
use crate::history::{Action, History, Micros, Operation, SECOND};

/// The height of a lane, in pixels: the node's name, its faults, and a line while it leads.
const LANE: f64 = 44.0;
/// The width of a fault's slanted name.
const NAME: f64 = 13.0;

/// The leader of a term, and the first status that named it.
pub(super) struct Leader<'a> {
    term: u64,
    node: u64,
    pub(super) status: &'a Operation,
    /// When a status last named it.
    until: Micros,
}

pub(super) struct Lanes<'a> {
    nodes: BTreeMap<u64, Node<'a>>,
    faults: Vec<Fault<'a>>,
    leaders: &'a [Leader<'a>],
}

struct Node<'a> {
    /// From the first to the last operation that names it.
    life: Range<Micros>,
    exits: Vec<(Micros, bool, &'a str)>,
}

struct Fault<'a> {
    time: Range<Micros>,
    nemesis: &'a str,
    target: &'a str,
    nodes: &'a [u64],
}

/// The leaders of each shard, in the order of their terms.
pub(super) fn leaders(history: &History) -> Vec<Leader<'_>> {
    let mut terms = BTreeMap::new();
    for status in history.operations().iter().filter(|call| call.is_ok()) {
        if let Action::Status { term, leader, .. } = status.action
            && leader != 0
        {
            let known = terms.entry((status.shard, term, leader)).or_insert(Leader {
                term,
                node: leader,
                status,
                until: 0,
            });
            known.until = known.until.max(status.end);
            if status.end < known.status.end {
                known.status = status;
            }
        }
    }
    terms.into_values().collect()
}

/// The name of a nemesis, with its colour.
pub(super) fn key(nemesis: &str) -> String {
    format!("<span data-kind='{0}'>{0}</span>", escape(nemesis))
}

impl<'a> Lanes<'a> {
    pub(super) fn of(history: &'a History, leaders: &'a [Leader<'a>]) -> Self {
        let mut lanes = Self {
            nodes: BTreeMap::new(),
            faults: Vec::new(),
            leaders,
        };
        for step in history.operations() {
            match &step.action {
                Action::Fault {
                    nemesis,
                    target,
                    nodes,
                } if step.is_ok() => {
                    for id in nodes {
                        lanes.seen(*id, step);
                    }
                    let time = step.start..step.end;
                    lanes.faults.push(Fault {
                        time,
                        nemesis,
                        target,
                        nodes,
                    });
                }
                Action::Exit {
                    expected,
                    last_line,
                } => {
                    let node = lanes.seen(step.node, step);
                    node.exits.push((step.end, *expected, last_line));
                }
                _ if step.node != 0 => _ = lanes.seen(step.node, step),
                _ => {}
            }
        }
        lanes.faults.sort_by_key(|fault| fault.time.start);
        lanes
    }

    fn seen(&mut self, id: u64, step: &Operation) -> &mut Node<'a> {
        let (life, exits) = (step.start..step.end, Vec::new());
        let node = self.nodes.entry(id).or_insert(Node { life, exits });
        node.life = node.life.start.min(step.start)..node.life.end.max(step.end);
        node
    }

    pub(super) fn legend(&self) -> String {
        let nemeses: BTreeSet<_> = self.faults.iter().map(|fault| fault.nemesis).collect();
        format!(
            "<div class='legend'><span data-kind='leader'>leader</span>\
             <span data-kind='outage'>no confirm for over {} s</span><span>✕ expected exit</span>\
             <span><b>✕</b> crash</span><span><b>▲</b> violation</span>\
             <span>Point at a bar for details.</span></div><div class='legend'>{}</div>",
            GAP_MAX as f64 / SECOND as f64,
            String::from_iter(nemeses.into_iter().map(key))
        )
    }

    pub(super) fn draw(&self, chart: &mut Chart) {
        self.draw_names(chart);
        let (top, mut ends) = (chart.top, Vec::new());
        for (id, node) in &self.nodes {
            if chart.shows(&node.life) {
                let free = ends.iter().position(|end| *end < node.life.start);
                let lane = free.unwrap_or(ends.len());
                ends.resize(ends.len().max(lane + 1), 0);
                ends[lane] = node.life.end;
                chart.top = top + LANE * lane as f64;
                self.draw_node(chart, *id, node);
            }
        }
        chart.top = top + LANE * ends.len().max(1) as f64;
    }

    /// Names the faults above the lanes, if there is room.
    fn draw_names(&self, chart: &mut Chart) {
        let faults = Vec::from_iter(self.faults.iter().filter(|fault| chart.shows(&fault.time)));
        if !faults.is_empty() && faults.len() as f64 * NAME < WIDTH * 0.8 {
            chart.top += 76.0;
            let mut x = -NAME;
            for fault in faults {
                x = (chart.x(fault.time.start) + NAME / 2.0).max(x + NAME);
                chart.text("slanted", x, -2.0, &escape(fault.nemesis));
            }
        }
    }

    fn draw_node(&self, chart: &mut Chart, id: u64, Node { life, exits }: &Node) {
        let (name, x) = (format!("node {id}"), chart.x(life.start));
        chart.bar("member", life, 14.0..38.0, &name);
        match chart.x(life.end) - x {
            50.0.. => chart.text("node", x, 11.0, &name),
            16.0.. => chart.text("node", x, 11.0, &id.to_string()),
            _ => {}
        }
        let faults = Vec::from_iter(self.faults.iter().filter(|fault| fault.nodes.contains(&id)));
        for together in faults.chunk_by(|one, next| next.time.start < one.time.end) {
            let y = |row| 14.0 + 24.0 * row as f64 / together.len() as f64;
            for (row, fault) in together.iter().enumerate() {
                let nemesis = escape(fault.nemesis);
                let tip = format!("{nemesis}: {} {:?}", escape(fault.target), fault.nodes);
                chart.bar(&nemesis, &fault.time, y(row)..y(row + 1), &tip);
            }
        }
        let leaders = self.leaders.iter().enumerate();
        for (at, leader) in leaders.filter(|(_, leader)| leader.node == id) {
            let next = self.leaders.get(at + 1);
            let next = next.filter(|next| next.status.shard == leader.status.shard);
            let end = next.map_or(leader.until, |next| next.status.end.min(leader.until));
            let tip = format!("{name} leads in term {}", leader.term);
            chart.bar("leader", &(leader.status.end..end), 38.0..42.0, &tip);
        }
        for &(time, expected, last_line) in exits {
            if chart.shows(&(time..time)) {
                let class = if expected { "exit" } else { "exit crash" };
                let mark = format!("✕<title>{name} exited: {}</title>", escape(last_line));
                chart.text(class, chart.x(time), 31.0, &mark);
            }
        }
    }
}
