//! The operations that show a violation, among those around them.

use std::collections::BTreeMap;

use super::lanes::Leader;
use super::{clock, escape, number, omitted, table};
use crate::history::{
    Action, Delivery, History, Item, Micros, Operation, SECOND, Settlement, Value,
};
use crate::{Analysis, Violation};

/// How many violations of one invariant are shown.
const CASES_MAX: usize = 3;
/// How many operations of one violation are shown: its first and its last ones.
const PROOF_MAX: usize = 12;
/// How many faults, recoveries, exits and new leaders are shown on each side of such an operation.
const EVENTS_AROUND: usize = 3;

/// A violation that is shown.
pub(super) struct Case<'a> {
    /// Its anchor in the page.
    pub(super) id: String,
    /// When it happened, as far as the history tells.
    pub(super) time: Micros,
    title: String,
    violation: &'a Violation,
    /// The positions of its operations in the history.
    proof: Vec<usize>,
}

pub(super) fn cases<'a>(history: &History, analysis: &'a Analysis) -> Vec<Case<'a>> {
    let (all, violations) = (history.operations(), &analysis.violations);
    let position = |line| all.binary_search_by_key(line, |step| step.line).ok();
    let mut cases = Vec::new();
    for same in violations.chunk_by(|one, other| one.invariant == other.invariant) {
        for (nth, violation) in (1..=CASES_MAX).zip(same) {
            let mut proof: Vec<_> = violation.lines.iter().filter_map(position).collect();
            if proof.len() > PROOF_MAX {
                proof.drain(PROOF_MAX / 2..proof.len() - PROOF_MAX / 2);
            }
            // A loss is noticed only in the final drain, so the message's last trace says more.
            let steps = proof.iter().map(|at| &all[*at]);
            let is_drain = |step: &Operation| matches!(step.action, Action::Drained { .. });
            let last = steps.max_by_key(|step| (!is_drain(step), step.end));
            cases.push(Case {
                id: format!("{}-{nth}", violation.invariant),
                time: last.map_or(0, |step| step.end),
                title: format!("{}, {nth} of {}", violation.invariant, number(same.len())),
                violation,
                proof,
            });
        }
    }
    cases
}

pub(super) fn html(history: &History, leaders: &[Leader], cases: &[Case]) -> String {
    let all = history.operations();
    let is_event = |step: &&Operation| {
        matches!(
            step.action,
            Action::Fault { .. } | Action::Recover | Action::Exit { .. }
        )
    };
    let mut events: Vec<_> = all.iter().filter(is_event).collect();
    events.extend(leaders.iter().map(|leader| leader.status));
    events.sort_by_key(|event| place(event));
    cases.iter().map(|case| case.html(all, &events)).collect()
}

impl Case<'_> {
    fn html(&self, all: &[Operation], events: &[&Operation]) -> String {
        let mut rows = BTreeMap::new();
        for &at in &self.proof {
            let next = events.partition_point(|event| place(event) < place(&all[at]));
            let near = next.saturating_sub(EVENTS_AROUND)..events.len().min(next + EVENTS_AROUND);
            for &event in &events[near] {
                rows.entry(place(event)).or_insert(("event", event));
            }
            for other in &all[at.saturating_sub(1)..all.len().min(at + 2)] {
                rows.entry(place(other)).or_insert(("neighbour", other));
            }
            rows.insert(place(&all[at]), ("proof", &all[at]));
        }
        let head = ["Line", "Start", "End", "Client", "Node", "Outcome", "What"];
        let table = table("operations", &head, rows.into_values().map(row));
        let (id, title, text) = (&self.id, &self.title, escape(&self.violation.text));
        let rest = omitted(self.violation.lines.len(), PROOF_MAX, "Red rows");
        let open = if id.ends_with("-1") { " open" } else { "" };
        format!(
            "<details class='case' id='{id}'{open}><summary><b>{title}</b> {text}</summary>{table}\
             <p>Red rows show the violation, and open to their JSON. Yellow rows are the nearest \
             faults, recoveries and new leaders. Grey rows are neighbouring lines.</p>{rest}</details>\n"
        )
    }
}

/// A fault is listed where it starts, and all else where it ends.
fn place(step: &Operation) -> (Micros, usize) {
    match step.action {
        Action::Fault { .. } => (step.start, step.line),
        _ => (step.end, step.line),
    }
}

fn row((class, step): (&str, &Operation)) -> String {
    let exact = |time| format!("{}.{:06}", clock(time), time % SECOND);
    let (line, start, end) = (step.line, exact(step.start), exact(step.end));
    let name = |id: u64| {
        if id == 0 {
            "–".into()
        } else {
            id.to_string()
        }
    };
    let (client, node) = (name(step.client), name(step.node));
    let outcome = format!("{:?}", step.outcome).to_lowercase();
    let (what, error) = (escape(&describe(&step.action)), escape(&step.error));
    let mut what = format!("{what} <i>{error}</i>");
    if class == "proof" {
        let json = escape(&step.to_json());
        what = format!("<details><summary>{what}</summary><code>{json}</code></details>");
    }
    format!(
        "<tr class='{class}'><td>{line}<td>{start}<td>{end}<td>{client}<td>{node}\
         <td>{outcome}<td class='text'>{what}"
    )
}

fn describe(action: &Action) -> String {
    let values = |all: &[Delivery]| Vec::from_iter(all.iter().map(|message| message.value));
    let settled = |one: &Settlement| {
        let verb = format!("{:?}", one.kind).to_lowercase();
        (verb, one.queue.clone(), one.refused, one.value)
    };
    match action {
        Action::Publish { items, acks } => {
            let sent = |one: &Item| ("publish".into(), one.queue.clone(), one.refused, one.value);
            grouped(items.iter().map(sent).chain(acks.iter().map(settled)))
        }
        Action::Settle(settlements) => grouped(settlements.iter().map(settled)),
        Action::Receive { queue, deliveries } => {
            format!("receive {queue} {:?}", values(deliveries))
        }
        Action::Read {
            queue, messages, ..
        } => format!("read {queue} {:?}", values(messages)),
        Action::Status { term, leader, .. } if *leader != 0 => {
            format!("node {leader} leads in term {term}")
        }
        other => {
            let json = serde_json::to_string(other).unwrap_or_default();
            json.replace(":{", " – ")
                .replace(['"', '{', '}'], "")
                .replace(':', ": ")
                .replace(',', ", ")
        }
    }
}

/// Lists values by verb, queue, and whether they were refused.
fn grouped(entries: impl Iterator<Item = (String, String, bool, Value)>) -> String {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (verb, queue, refused, value) in entries {
        let name = format!("{}{verb} {queue}", if refused { "refused: " } else { "" });
        groups.entry(name).or_default().push(value);
    }
    Vec::from_iter(groups.iter().map(|(name, all)| format!("{name} {all:?}"))).join(", ")
}
