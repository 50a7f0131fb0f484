//! Plans the consumer groups of a declared topology. An existing group keeps its position, regardless of the declared start.

use ticketrail_core::command::{CreateGroup, UpdateQueue};
use ticketrail_core::{Command, join_group};
use ticketrail_proto::error::{Problem, Problems};

use super::changes::Subject;
use super::declared::{DeclaredGroup, DeclaredTopology};
use super::known::Known;
use super::plan::{check_once, queue_at};
use super::planned_change::PlannedChange;
use super::setting_changes;

/// Iterates over the declared groups, as (field path, stream name, group).
pub(super) fn each_group(
    declared: &DeclaredTopology,
) -> impl Iterator<Item = (String, &str, &DeclaredGroup)> {
    let streams = declared.queues.iter().enumerate();
    streams.flat_map(|(place, (stream, _))| {
        let groups = declared.groups_of(stream).iter().enumerate();
        groups.map(move |(nth, group)| (group_at(place, nth), stream.as_str(), group))
    })
}

/// Plans the changes that create and update groups. These must be applied after the changes to the groups' streams.
pub(super) fn group_changes(
    namespace: &str,
    declared: &DeclaredTopology,
    known: &Known,
    problems: &mut Problems,
) -> Vec<PlannedChange> {
    for (place, (stream, _)) in declared.queues.iter().enumerate() {
        let names = declared.groups_of(stream).iter().map(|group| &group.name);
        check_once(
            names,
            |nth| format!("{}.name", group_at(place, nth)),
            problems,
        );
    }
    let mut changes = Vec::new();
    for (at, stream, group) in each_group(declared) {
        let (namespace, name) = (namespace.to_owned(), join_group(stream, &group.name));
        if known.groups_with_positions.contains(&name) {
            let must =
                "another name: this group belongs to Kafka's consumers, which need no declaration";
            problems.add(Problem::invalid_field(format!("{at}.name"), must));
            continue;
        }
        let subject = Subject::Queue(name.clone());
        if let Some(there) = known.groups.get(&name) {
            let (changed, told) = setting_changes::queue_changes(&there.settings, &group.settings);
            if !told.is_empty() {
                let command = Command::UpdateQueue(UpdateQueue {
                    namespace,
                    queue: name,
                    changes: changed,
                    revision: None,
                });
                changes.push(PlannedChange::update(subject, told, command, at));
            }
            continue;
        }
        match known
            .starts
            .get(&name)
            .expect("each group is there or has a start")
        {
            Ok(start) => {
                let command = Command::CreateGroup(CreateGroup {
                    namespace,
                    stream: stream.to_owned(),
                    group: group.name.clone(),
                    start: *start,
                    settings: group.settings.clone(),
                });
                changes.push(PlannedChange::create(subject, command, at));
            }
            Err(problem) => {
                let must = format!("a position in the stream: {}", problem.message());
                problems.add(Problem::invalid_field(format!("{at}.start"), must));
            }
        }
    }
    changes
}

fn group_at(stream: usize, place: usize) -> String {
    format!("{}.groups[{place}]", queue_at(stream))
}
