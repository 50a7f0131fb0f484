//! Converts a topology and its changes to and from the public protobuf messages.

use prost::Message as _;
use ticketrail_core::{Labels, QueueKind, QueueSettings, ScheduleSettings};
use ticketrail_proto::error::{Problem, Problems};
use ticketrail_proto::{public, v1};

use super::changes::{Changed, Subject, TopologyChange};
use crate::input::check::{foreign_name, new_name};
use crate::input::limits::TOPOLOGY_BYTES_MAX;
use crate::input::names::QueueName;
use crate::input::policy::policy;
use crate::input::queue_settings;
use crate::input::routing::binding;
use crate::input::schedule::message_of;
use crate::input::valid::Valid;
use crate::streams::position::StartPosition;
use crate::topology::declared::{DeclaredGroup, DeclaredTopology};

impl Valid<DeclaredTopology> {
    /// Parses and validates a declared topology.
    ///
    /// # Errors
    /// Reports all invalid fields together. Field paths begin with `topology`.
    pub fn topology(wire: Option<v1::Topology>) -> Result<Self, Problem> {
        let wire = wire.ok_or_else(|| Problem::invalid_field("topology", "given"))?;
        let (max, bytes) = (TOPOLOGY_BYTES_MAX, wire.encoded_len());
        if bytes > max {
            let must = format!("up to {max} bytes, it has {bytes}");
            return Err(Problem::invalid_field("topology", must));
        }
        let at = |list: &str, place: usize| format!("topology.{list}[{place}]");
        let mut problems = Problems::default();
        let mut declared = DeclaredTopology::default();
        let mut labelled = |subject, Valid(labels): Valid<Labels>| {
            if !labels.is_empty() {
                declared.labels.insert(subject, labels);
            }
        };
        let own = problems.checked(Valid::labels(&wire.labels, "topology.labels"));
        labelled(Subject::Namespace, own.unwrap_or_else(Valid::no_labels));
        for (place, queue) in wire.queues.into_iter().enumerate() {
            // An exported file must apply, also with a stream that a Kafka client has named.
            let kind = queue.settings.as_ref().map(v1::QueueSettings::kind);
            let checked = match kind {
                Some(v1::QueueKind::Stream) => foreign_name(&queue.name, "name"),
                _ => new_name(&queue.name, "name"),
            };
            let checked = checked.and_then(|()| queue_settings::of_queue(queue.settings.as_ref()));
            let checked = checked.and_then(|it| Ok((it, Valid::labels(&queue.labels, "labels")?)));
            let checked = checked.map_err(|problem| problem.inside(&at("queues", place)));
            if let Some((settings, labels)) = problems.checked(checked) {
                labelled(Subject::Queue(queue.name.clone()), labels);
                let groups = groups(
                    &queue.groups,
                    &settings,
                    &at("queues", place),
                    &mut problems,
                );
                if !groups.is_empty() {
                    declared.groups.insert(queue.name.clone(), groups);
                }
                declared.queues.push((queue.name, settings));
            }
        }
        for (place, exchange) in wire.exchanges.into_iter().enumerate() {
            let checked = new_name(&exchange.name, "name");
            let checked =
                checked.and_then(|()| Valid::exchange_settings(exchange.settings.as_ref()));
            let checked =
                checked.and_then(|it| Ok((it, Valid::labels(&exchange.labels, "labels")?)));
            let checked = checked.map_err(|problem| problem.inside(&at("exchanges", place)));
            if let Some((settings, labels)) = problems.checked(checked) {
                labelled(Subject::Exchange(exchange.name.clone()), labels);
                declared.exchanges.push((exchange.name, settings.0));
            }
        }
        for (place, wire) in wire.bindings.into_iter().enumerate() {
            let checked = Valid::labels(&wire.labels, "labels");
            let checked = checked.and_then(|labels| Ok((binding(wire)?, labels)));
            let checked = checked.map_err(|problem| problem.inside(&at("bindings", place)));
            if let Some((binding, labels)) = problems.checked(checked) {
                labelled(Subject::Binding(binding.clone()), labels);
                declared.bindings.push(binding);
            }
        }
        for (place, schedule) in wire.schedules.into_iter().enumerate() {
            let checked = new_name(&schedule.name, "name");
            let checked = checked.and_then(|()| Valid::schedule_settings(schedule.settings));
            let checked = checked.map_err(|problem| problem.inside(&at("schedules", place)));
            if let Some(Valid(settings)) = problems.checked(checked) {
                declared.schedules.push((schedule.name, settings));
            }
        }
        for (place, wire) in wire.policies.into_iter().enumerate() {
            let checked = policy(wire).map_err(|problem| problem.inside(&at("policies", place)));
            declared.policies.extend(problems.checked(checked));
        }
        problems.check()?;
        Ok(Self(declared))
    }
}

/// Parses and validates the consumer groups declared for one queue, whose settings are `queue`.
fn groups(
    wire: &[v1::DeclaredGroup],
    queue: &QueueSettings,
    at: &str,
    problems: &mut Problems,
) -> Vec<DeclaredGroup> {
    if queue.kind != QueueKind::Stream && !wire.is_empty() {
        let must = "empty for a work queue: only a queue of the kind STREAM has groups";
        problems.add(Problem::invalid_field(format!("{at}.groups"), must));
        return Vec::new();
    }
    let checked = |(place, wire)| {
        let inside = |problem: Problem| problem.inside(&format!("{at}.groups[{place}]"));
        problems.checked(group(wire).map_err(inside))
    };
    wire.iter().enumerate().filter_map(checked).collect()
}

fn group(wire: &v1::DeclaredGroup) -> Result<DeclaredGroup, Problem> {
    new_name(&wire.name, "name")?;
    Ok(DeclaredGroup {
        name: wire.name.clone(),
        start: StartPosition::new(wire.start, "start")?,
        settings: queue_settings::of_group(wire.settings.as_ref())?,
    })
}

/// Exports a group. Its start is the earliest message, so that a group that is created from the export misses nothing.
fn group_to_proto(group: &DeclaredGroup) -> v1::DeclaredGroup {
    let kind = Some(v1::stream_position::Kind::Earliest(true));
    v1::DeclaredGroup {
        name: group.name.clone(),
        start: Some(v1::StreamPosition { kind }),
        settings: chosen(&group.settings, public::group_settings(&group.settings)),
    }
}

/// Exports a schedule, without the settings that have their defaults.
fn schedule_to_proto(
    (name, settings): &(String, ScheduleSettings),
) -> Result<v1::DeclaredSchedule, Problem> {
    let mut wire = public::schedule_settings(settings);
    if wire.on_missed() == v1::MissedPolicy::Once {
        wire.set_on_missed(v1::MissedPolicy::Unspecified);
    }
    if !settings.message.is_empty() {
        wire.message = Some(message_of(settings)?);
    }
    Ok(v1::DeclaredSchedule {
        name: name.clone(),
        settings: Some(wire),
    })
}

impl DeclaredTopology {
    /// Converts the topology to its public protobuf form, which [`Valid::topology`] parses.
    ///
    /// # Errors
    /// The topology is too large for a response.
    pub fn to_public(&self) -> Result<v1::Topology, Problem> {
        let max = TOPOLOGY_BYTES_MAX;
        // Check the size before copying the labels: they may be many times larger than an answer can be.
        let bytes: usize = self.labels.values().map(Labels::bytes).sum();
        if bytes > max {
            let what = format!("{bytes} bytes of labels, at most {max}");
            return Err(Problem::topology_too_large(&what));
        }
        let labels = |subject: Subject| {
            let labels = self.labels.get(&subject);
            labels
                .map(|labels| public::labels(labels, ""))
                .unwrap_or_default()
        };
        let queues = self.queues.iter();
        let queues = queues.map(|(name, settings)| v1::DeclaredQueue {
            name: name.clone(),
            settings: chosen(settings, public::queue_settings(settings)),
            groups: self.groups_of(name).iter().map(group_to_proto).collect(),
            labels: labels(Subject::Queue(name.clone())),
        });
        let exchanges = self.exchanges.iter();
        let exchanges = exchanges.map(|(name, settings)| v1::DeclaredExchange {
            name: name.clone(),
            settings: Some(public::exchange_settings(settings)),
            labels: labels(Subject::Exchange(name.clone())),
        });
        let bindings = self.bindings.iter().map(|binding| v1::Binding {
            labels: labels(Subject::Binding(binding.clone())),
            ..public::binding(binding)
        });
        let wire = v1::Topology {
            queues: queues.collect(),
            exchanges: exchanges.collect(),
            bindings: bindings.collect(),
            schedules: self
                .schedules
                .iter()
                .map(schedule_to_proto)
                .collect::<Result<_, _>>()?,
            policies: self.policies.iter().map(public::policy).collect(),
            labels: labels(Subject::Namespace),
        };
        let bytes = wire.encoded_len();
        if bytes > max {
            let what = format!(
                "{bytes} bytes of queues, groups, exchanges, bindings and schedules, at most {max}"
            );
            return Err(Problem::topology_too_large(&what));
        }
        Ok(wire)
    }
}

/// Removes unset and default values from `wire`. Returns `None` if nothing is left.
fn chosen(settings: &QueueSettings, mut wire: v1::QueueSettings) -> Option<v1::QueueSettings> {
    let default = QueueSettings::default();
    if settings.kind == default.kind {
        wire.kind = v1::QueueKind::Unspecified as i32;
    }
    if settings.lease_ms == default.lease_ms {
        wire.lease_duration = None;
    }
    if settings.max_deliveries.is_none() {
        wire.max_deliveries = None;
    }
    if settings.retry_backoff.is_none() {
        wire.retry_backoff = None;
    }
    if settings.on_reject == default.on_reject {
        wire.on_reject = v1::RejectPolicy::Unspecified as i32;
    }
    if settings.on_key_failure == default.on_key_failure {
        wire.on_key_failure = v1::KeyFailurePolicy::Unspecified as i32;
    }
    if settings.deduplication == default.deduplication {
        wire.deduplication = v1::DeduplicationMode::Unspecified as i32;
    }
    if settings.overflow == default.overflow {
        wire.overflow = v1::OverflowPolicy::Unspecified as i32;
    }
    (wire != v1::QueueSettings::default()).then_some(wire)
}

/// One change as a client sees it.
pub(crate) fn topology_change(change: TopologyChange) -> v1::TopologyChange {
    let mut group = String::new();
    let subject = match change.subject {
        Changed::Namespace => v1::topology_change::Subject::NamespaceItself(true),
        Changed::Queue(name) => {
            let queue;
            (queue, group) = QueueName(name).into_fields();
            v1::topology_change::Subject::Queue(queue)
        }
        Changed::Exchange(name) => v1::topology_change::Subject::Exchange(name),
        Changed::Schedule(name) => v1::topology_change::Subject::Schedule(name),
        Changed::Policy(name) => v1::topology_change::Subject::Policy(name),
        Changed::Binding(binding) => {
            v1::topology_change::Subject::Binding(public::binding(&binding))
        }
    };
    v1::TopologyChange {
        kind: change.kind as i32,
        subject: Some(subject),
        settings: change.settings,
        messages: change.messages,
        group,
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::{OnReject, Overflow, RetryBackoff};
    use ticketrail_proto::v1::SettingChange;

    use super::*;

    fn queue(name: &str, settings: Option<v1::QueueSettings>) -> v1::DeclaredQueue {
        let name = name.to_owned();
        v1::DeclaredQueue {
            name,
            settings,
            ..Default::default()
        }
    }

    #[test]
    fn what_is_shown_can_be_declared() {
        let own = QueueSettings {
            lease_ms: 60_000,
            retry_backoff: Some(RetryBackoff::NO_WAIT),
            on_reject: OnReject::Park,
            max_messages: Some(10),
            overflow: Overflow::DropHead,
            single_active_consumer: true,
            ..QueueSettings::default()
        };
        let declared = DeclaredTopology {
            queues: vec![
                ("own".to_owned(), own),
                ("plain".to_owned(), QueueSettings::default()),
            ],
            ..DeclaredTopology::default()
        };
        let wire = declared.to_public().unwrap();
        assert_eq!(wire.queues[1], queue("plain", None));
        let shown = wire.queues[0].settings.clone().unwrap();
        assert_eq!((shown.kind, shown.max_deliveries), (0, None));
        assert_eq!(Valid::topology(Some(wire)), Ok(Valid(declared)));
    }

    #[test]
    fn a_change_takes_no_more_of_an_answer_than_the_broker_counts() {
        let value = v1::header_value::Value::Text("x".repeat(4_096));
        let header = |place| v1::HeaderMatch {
            key: format!("{place:0128}"),
            value: Some(value.clone().into()),
        };
        let large = v1::Binding {
            exchange: "x".repeat(255),
            destination: Some(v1::binding::Destination::Queue("q".repeat(255))),
            routing_key: "k".repeat(255),
            headers: (0..16).map(header).collect(),
            r#match: v1::HeadersMatch::Any as i32,
            ..Default::default()
        };
        let setting = SettingChange {
            name: "dead_letter".to_owned(),
            before: "b".repeat(255),
            after: "a".repeat(255),
        };
        let change = TopologyChange {
            kind: v1::ChangeKind::Delete,
            subject: Changed::Binding(binding(large).unwrap()),
            settings: vec![setting; 6],
            messages: 0,
        };
        let counted = change.answer_bytes();
        let answer = v1::ApplyTopologyResponse {
            changes: vec![topology_change(change)],
        };
        let bytes = answer.encoded_len();
        assert!(
            bytes <= counted && counted < bytes + 300,
            "{bytes}, {counted}"
        );
    }

    #[test]
    fn a_wrong_field_is_named_with_its_way() {
        let streams = v1::QueueSettings {
            kind: v1::QueueKind::Stream as i32,
            ..v1::QueueSettings::default()
        };
        let good = || v1::Topology {
            queues: vec![queue("a", None)],
            ..v1::Topology::default()
        };
        let (mut name, mut setting, mut exchange, mut binding) = (good(), good(), good(), good());
        name.queues.push(queue("tr.b", None));
        setting.queues.push(queue("b", Some(streams)));
        exchange.exchanges.push(v1::DeclaredExchange {
            name: "x".to_owned(),
            settings: None,
            ..Default::default()
        });
        binding.bindings.push(v1::Binding::default());
        for (wire, field) in [
            (Some(name), "topology.queues[1].name"),
            (Some(setting), "topology.queues[1].settings.keep_forever"),
            (Some(exchange), "topology.exchanges[0].settings.type"),
            (Some(binding), "topology.bindings[0].exchange"),
            (None, "topology"),
        ] {
            let problem = Valid::topology(wire).unwrap_err();
            let named = format!("`{field}`");
            assert!(problem.message().starts_with(&named), "{field}: {problem}");
        }
    }
}
