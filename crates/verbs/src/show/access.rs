//! Counts of refused calls and of calls without a login, summed over all nodes.

use std::collections::BTreeMap;

use prost_types::Timestamp;
use serde_json::{Value, json};
use ticketrail_client::proto::{AccessCount, GetLoginActivityResponse};
use ticketrail_views::audit::Logins;
use ticketrail_views::json::text;
use ticketrail_views::text::units::show_count;

use super::user::permission_in_words;
use super::{name, only_if, or_dash, second, table_of, time_json};

/// How often one user made one kind of request from one host, summed over all nodes.
#[derive(Debug)]
pub(crate) struct Total {
    pub(crate) count: AccessCount,
    node_ids: Vec<u64>,
}

/// The key by which counts are merged.
pub(crate) type Subject = [String; 5];

/// Sums, over all nodes, the counts that `list` selects from each node's response. The most recently seen total comes last.
pub(crate) fn totals(
    activity: &Logins,
    list: impl Fn(&GetLoginActivityResponse) -> &Vec<AccessCount>,
) -> Vec<Total> {
    let mut totals: BTreeMap<Subject, Total> = BTreeMap::new();
    for node in &activity.nodes {
        for one in list(node) {
            let total = totals.entry(subject(one)).or_insert_with(|| Total {
                count: AccessCount {
                    count: 0,
                    ..one.clone()
                },
                node_ids: Vec::new(),
            });
            let sum = &mut total.count;
            sum.count = sum.count.saturating_add(one.count);
            sum.first_at = std::cmp::min_by_key(sum.first_at, one.first_at, |time| order(*time));
            sum.last_at = std::cmp::max_by_key(sum.last_at, one.last_at, |time| order(*time));
            total.node_ids.push(node.node_id);
        }
    }
    let mut totals: Vec<Total> = totals.into_values().collect();
    totals.sort_by_key(|total| order(total.count.last_at));
    totals
}

pub(crate) fn subject(count: &AccessCount) -> Subject {
    let wanted = count.wanted.as_ref().map(permission_in_words);
    [
        count.user.clone(),
        count.host.clone(),
        count.program.clone(),
        wanted.unwrap_or_default(),
        count.login_failure.clone(),
    ]
}

/// Converts a timestamp to a sort key.
pub(crate) fn order(time: Option<Timestamp>) -> Option<(i64, i32)> {
    time.map(|time| (time.seconds, time.nanos))
}

/// The time since which the counts are complete: the latest start of any responding node, since a restart resets a node's counts.
pub(crate) fn complete_since(activity: &Logins) -> String {
    let starts = activity.nodes.iter().map(|node| node.since);
    second(starts.max_by_key(|since| order(*since)).flatten().as_ref())
}

/// Says which nodes are missing from the sums, if any are.
pub(crate) fn silent(activity: &Logins) -> Option<String> {
    let nodes = name(&activity.silent_names().join(" and "));
    (!nodes.is_empty())
        .then(|| format!("warning: {nodes} did not answer, so this may be incomplete"))
}

/// A table of the totals. `what` is the title of the last column, and `with_user` adds a column of users.
pub(crate) fn table(totals: &[Total], what: &str, with_user: bool) -> String {
    let rows = totals.iter().map(|Total { count, .. }| {
        [
            second(count.last_at.as_ref()),
            only_if(with_user, || or_dash(name(&count.user))),
            or_dash(name(&count.host)),
            or_dash(name(&count.program)),
            show_count(count.count),
            match &count.wanted {
                Some(wanted) => permission_in_words(wanted),
                None => format!("login: {}", name(&count.login_failure)),
            },
        ]
    });
    let titles = ["LAST", "USER", "FROM", "PROGRAM", "#COUNT", what];
    table_of(&titles, &rows.collect::<Vec<_>>(), &["USER"])
}

pub(crate) fn json(Total { count, node_ids }: &Total) -> Value {
    let wanted = count.wanted.as_ref();
    json!({
        "user": text(&count.user),
        "host": count.host,
        "program": count.program,
        "right": wanted.map(|wanted| wanted.right().word()),
        "namespace": wanted.and_then(|wanted| text(&wanted.namespace)),
        "name": wanted.and_then(|wanted| text(&wanted.name)),
        "group": wanted.and_then(|wanted| text(&wanted.group)),
        "login_failure": text(&count.login_failure),
        "count": count.count,
        "first_at": time_json(count.first_at.as_ref()),
        "last_at": time_json(count.last_at.as_ref()),
        "node_ids": node_ids,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_refusal_on_two_nodes_is_one_line_and_a_silent_node_is_named() {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        let refused = |host: &str, count, first, last| AccessCount {
            host: host.to_owned(),
            login_failure: "wrong password".to_owned(),
            count,
            first_at: at(first),
            last_at: at(last),
            ..AccessCount::default()
        };
        let node = |node_id, refusals| GetLoginActivityResponse {
            node_id,
            refusals,
            ..GetLoginActivityResponse::default()
        };
        let activity = Logins {
            nodes: vec![
                node(1, vec![refused("a", 2, 5, 9), refused("b", 1, 7, 7)]),
                node(2, vec![refused("a", 3, 1, 6)]),
            ],
            silent: vec![(String::new(), 3)],
        };
        let totals = totals(&activity, |node| &node.refusals);
        let counts: Vec<_> = totals.iter().map(|total| total.count.clone()).collect();
        assert_eq!(counts, [refused("b", 1, 7, 7), refused("a", 5, 1, 9)]);
        assert_eq!(totals[1].node_ids, [1, 2]);
        assert!(silent(&activity).unwrap().contains("node 3 did not answer"));
    }
}
