//! Declarations of queues, exchanges, bindings and schedules, and the export of a namespace in that form.

use std::collections::BTreeMap;

use ticketrail_core::view::BindingFilter;
use ticketrail_core::{
    Binding, Destination, ExchangeId, ExchangeSettings, Labels, Policy, QueueSettings, QueueView,
    Right, ScheduleSettings, State, StreamPosition, split_group,
};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::changes::Subject;
use super::exchanges::fits_budget;
use crate::broker::authorized::AuthorizedBroker;
use crate::contents::group_type::has_positions;
use crate::input::limits::{BINDINGS_BUDGET, TOPOLOGY_GROUPS_MAX, TOPOLOGY_PARTS_MAX};
use crate::input::names::Namespace;
use crate::log::visibility::Visibility;
use crate::streams::position::StartPosition;

/// Queues, exchanges, bindings and schedules of a namespace. The headers of a binding come in the order of their names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeclaredTopology {
    /// The queues by name, with their own settings. Whether a queue is paused is not declared.
    pub queues: Vec<(String, QueueSettings)>,
    /// The consumer groups, by stream name. Streams without groups have no entry.
    pub groups: BTreeMap<String, Vec<DeclaredGroup>>,
    /// The exchanges by name, with their settings.
    pub exchanges: Vec<(String, ExchangeSettings)>,
    /// The bindings.
    pub bindings: Vec<Binding>,
    /// The schedules by name, with their settings. Whether a schedule is paused is not declared.
    pub schedules: Vec<(String, ScheduleSettings)>,
    /// The policies.
    pub policies: Vec<Policy>,
    /// The labels of the parts that have any, and of the namespace.
    pub labels: BTreeMap<Subject, Labels>,
}

/// A consumer group of a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeclaredGroup {
    /// The group's name, without the stream's.
    pub name: String,
    /// The start position for a newly created group. An existing group keeps its position.
    pub start: StartPosition,
    /// Its settings.
    pub settings: QueueSettings,
}

impl DeclaredTopology {
    /// How many queues, exchanges, bindings and schedules there are together.
    #[must_use]
    pub fn parts(&self) -> usize {
        self.queues.len() + self.exchanges.len() + self.bindings.len() + self.schedules.len()
    }

    /// How many groups all its streams have together.
    pub(super) fn group_count(&self) -> usize {
        self.groups.values().map(Vec::len).sum()
    }

    /// The groups of a stream; none for a work queue.
    #[must_use]
    pub fn groups_of(&self, stream: &str) -> &[DeclaredGroup] {
        self.groups.get(stream).map_or(&[], Vec::as_slice)
    }

    /// Iterates over the namespace and its queues, exchanges and bindings, as (index within its own list, subject).
    pub(super) fn subjects(&self) -> impl Iterator<Item = (usize, Subject)> {
        let (queues, exchanges) = (self.queues.iter(), self.exchanges.iter());
        let queues = queues.map(|(name, _)| Subject::Queue(name.clone()));
        let exchanges = exchanges.map(|(name, _)| Subject::Exchange(name.clone()));
        let bindings = self.bindings.iter().cloned().map(Subject::Binding);
        std::iter::once((0, Subject::Namespace))
            .chain(queues.enumerate())
            .chain(exchanges.enumerate())
            .chain(bindings.enumerate())
    }

    /// Reads the parts of a namespace that the caller may see, without labels and policies. Fails if there are too many.
    pub(super) fn of(
        state: &State,
        visibility: &Visibility,
        namespace: &str,
    ) -> Result<Self, Problem> {
        let max = TOPOLOGY_PARTS_MAX;
        if !has_few_parts(state, visibility, namespace) {
            let what = format!("more than {max} queues, exchanges, bindings and schedules");
            return Err(Problem::topology_too_large(&what));
        }
        if declarable_groups(state, visibility, namespace)
            .nth(TOPOLOGY_GROUPS_MAX)
            .is_some()
        {
            let what = format!("more than {TOPOLOGY_GROUPS_MAX} consumer groups");
            return Err(Problem::topology_too_large(&what));
        }
        let start = (ExchangeId(0), 0);
        let bindings = state.bindings(namespace, BindingFilter::All, start);
        let mut budget = BINDINGS_BUDGET;
        let bindings = bindings.map(|(_, binding)| binding);
        let bindings = bindings.take_while(|binding| fits_budget(&mut budget, binding));
        let bindings = bindings.filter(|binding| visibility.sees_binding(namespace, binding));
        let bindings: Vec<Binding> = bindings.collect();
        if budget == 0 {
            let what = "bindings with more headers than fit in a response";
            return Err(Problem::topology_too_large(what));
        }
        let queues = visibility.queues(state, namespace, None);
        let exchanges = visibility.exchanges(state, namespace, None);
        Ok(Self {
            groups: groups(state, visibility, namespace),
            queues: queues
                .map(|queue| (queue.name.to_owned(), queue.own_settings.clone()))
                .collect(),
            exchanges: exchanges
                .map(|exchange| (exchange.name.to_owned(), exchange.settings()))
                .collect(),
            bindings,
            schedules: (visibility.schedules(state, namespace, None))
                .map(|(name, row)| (name.to_owned(), row.settings.clone()))
                .collect(),
            policies: Vec::new(),
            labels: BTreeMap::new(),
        })
    }

    fn with_labels(mut self, state: &State, namespace: &str) -> Self {
        if state.has_labels() {
            self.labels = labels_of(
                state,
                namespace,
                self.subjects().map(|(_, subject)| subject),
            );
        }
        self
    }

    /// Removes exclusive queues and the bindings to them, which are never part of a declaration.
    fn without_exclusive(mut self, state: &State, namespace: &str) -> Self {
        let is_exclusive = |name: &str| is_exclusive(state, namespace, name);
        self.queues.retain(|(name, _)| !is_exclusive(name));
        self.bindings.retain(|binding| match &binding.to {
            Destination::Queue(name) => !is_exclusive(name),
            Destination::Exchange(_) => true,
        });
        self
    }
}

/// The groups that belong to a topology. Those of Kafka's consumers do not: their commits create them.
pub(super) fn declarable_groups<'a>(
    state: &'a State,
    visibility: &'a Visibility,
    namespace: &'a str,
) -> impl Iterator<Item = QueueView<'a>> {
    let all = visibility.groups(state, namespace, None, None);
    all.filter(|view| !has_positions(view))
}

fn groups(
    state: &State,
    visibility: &Visibility,
    namespace: &str,
) -> BTreeMap<String, Vec<DeclaredGroup>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for view in declarable_groups(state, visibility, namespace) {
        let (stream, name) = split_group(view.name);
        groups
            .entry(stream.to_owned())
            .or_default()
            .push(DeclaredGroup {
                name: name.unwrap_or_default().to_owned(),
                start: StartPosition::At(StreamPosition::Earliest),
                settings: view.own_settings.clone(),
            });
    }
    groups
}

/// Returns the labels of the subjects that exist and have any.
pub(super) fn labels_of(
    state: &State,
    namespace: &str,
    subjects: impl Iterator<Item = Subject>,
) -> BTreeMap<Subject, Labels> {
    let found = subjects.filter_map(|subject| {
        let labels = state.labels_by_name(namespace, &subject).ok()?;
        (!labels.is_empty()).then_some((subject, labels))
    });
    found.collect()
}

fn is_exclusive(state: &State, namespace: &str, queue: &str) -> bool {
    let queue = state.queue(namespace, queue);
    queue.is_some_and(|queue| queue.exclusive)
}

/// Whether a namespace has at most `TOPOLOGY_PARTS_MAX` visible queues, exchanges and bindings, not counting exclusive queues and their
/// bindings. Scans at most `BINDINGS_BUDGET` queues and as many bindings.
fn has_few_parts(state: &State, visibility: &Visibility, namespace: &str) -> bool {
    let mut left = TOPOLOGY_PARTS_MAX;
    let mut take = |count: usize| {
        let rest = left.checked_sub(count);
        left = rest.unwrap_or_default();
        rest.is_some()
    };
    let max = TOPOLOGY_PARTS_MAX + 1;
    let queues = visibility.queues(state, namespace, None);
    let queues = queues
        .take(BINDINGS_BUDGET)
        .filter(|queue| !queue.exclusive);
    let exchanges = visibility.exchanges(state, namespace, None);
    let bindings = state.bindings(namespace, BindingFilter::All, (ExchangeId(0), 0));
    let bindings = bindings.take(BINDINGS_BUDGET);
    let bindings = bindings.filter(|(_, binding)| visibility.sees_binding(namespace, binding));
    let declared = bindings.filter(|(_, binding)| match &binding.to {
        Destination::Queue(name) => !is_exclusive(state, namespace, name),
        Destination::Exchange(_) => true,
    });
    take(queues.take(max).count())
        && take(exchanges.take(max).count())
        && take(declared.take(max).count())
        && take(
            visibility
                .schedules(state, namespace, None)
                .take(max)
                .count(),
        )
}

impl AuthorizedBroker {
    /// Exports all queues, exchanges, bindings and schedules of a namespace that the caller may watch, with their labels.
    /// Exclusive queues are left out, and so are the policies unless the caller may watch everything.
    ///
    /// # Errors
    /// No such namespace; the caller may not peek at the message of a schedule; too many resources for one response; no leader in time.
    pub async fn export_topology(
        &self,
        Namespace(namespace): Namespace<'_>,
        deadline: Instant,
    ) -> Result<DeclaredTopology, Problem> {
        let look = |state: &State, visibility: &Visibility| {
            let all = DeclaredTopology::of(state, visibility, namespace)?;
            let mut declared = all.without_exclusive(state, namespace);
            if let Some(policies) = state.policies(namespace)
                && visibility.sees_all(namespace)
            {
                declared.policies = policies.iter().cloned().collect();
            }
            Ok::<_, Problem>(declared.with_labels(state, namespace))
        };
        let declared = self.read_namespace(namespace, deadline, look).await??;
        // Applying an export without the messages would erase them.
        for (name, settings) in &declared.schedules {
            if !settings.message.is_empty() {
                self.require(Right::Peek, namespace, name).await?;
            }
        }
        Ok(declared)
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::command::{Bootstrap, CreateGroup, CreateQueue, SetVersion};
    use ticketrail_core::{Command, Entry, QueueKind, STATE_VERSION, Stamps};
    use ticketrail_proto::error::Reason;

    use super::*;

    #[test]
    fn groups_have_a_bound_of_their_own() {
        let group = |number: usize| {
            Command::CreateGroup(CreateGroup {
                namespace: "default".to_owned(),
                stream: "events".to_owned(),
                group: number.to_string(),
                start: StreamPosition::Earliest,
                settings: QueueSettings::default(),
            })
        };
        let mut state = State::new();
        let mut export_after = |index, commands| {
            let stamps = Stamps::default();
            state
                .apply(
                    index,
                    &Entry {
                        stamps,
                        commands,
                        acts: Vec::new(),
                    },
                    &(),
                )
                .unwrap();
            DeclaredTopology::of(&state, &Visibility::of_anonymous(&state), "default")
        };
        let mut commands = vec![
            Command::Bootstrap(Bootstrap {
                cluster_id: 1,
                hash_seed: 1,
            }),
            Command::SetVersion(SetVersion {
                version: STATE_VERSION,
            }),
            Command::CreateQueue(CreateQueue {
                namespace: "default".to_owned(),
                queue: "events".to_owned(),
                settings: QueueSettings {
                    kind: QueueKind::Stream,
                    max_messages: Some(1),
                    ..QueueSettings::default()
                },
            }),
        ];
        commands.extend((0..TOPOLOGY_GROUPS_MAX).map(group));
        let all = export_after(1, commands).unwrap();
        assert_eq!((all.parts(), all.group_count()), (1, TOPOLOGY_GROUPS_MAX));
        let problem = export_after(2, vec![group(TOPOLOGY_GROUPS_MAX)]).unwrap_err();
        assert_eq!(problem.reason(), Reason::TopologyTooLarge);
        assert!(problem.message().contains("consumer groups"), "{problem}");
    }
}
