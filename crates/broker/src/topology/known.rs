//! The existing resources among those that a declaration names, read at one moment.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::view::{BindingFilter, QueueView};
use ticketrail_core::{
    Binding, Destination, ExchangeId, ExchangeSettings, Labels, QueueSettings, ScheduleName,
    ScheduleSettings, State, StreamPosition, WallTime, join_group,
};
use ticketrail_proto::error::Problem;

use super::changes::Subject;
use super::declared::{DeclaredTopology, declarable_groups};
use super::exchanges::{bindings_between, fits_budget};
use crate::contents::group_type::has_positions;
use crate::input::limits::BINDINGS_BUDGET;
use crate::log::visibility::Visibility;
use crate::streams::position::Stream;

/// The existing parts of a namespace, against which a declaration is planned.
#[derive(Debug, Default)]
pub(super) struct Known {
    pub(super) queues: BTreeMap<String, KnownQueue>,
    /// Consumer groups, keyed by the combined stream and group name.
    pub(super) groups: BTreeMap<String, KnownQueue>,
    /// The declared groups whose names Kafka's consumers use, as combined names.
    pub(super) groups_with_positions: BTreeSet<String>,
    /// The start position of each declared group that does not exist yet, keyed by the combined stream and group name.
    pub(super) starts: BTreeMap<String, Result<StreamPosition, Problem>>,
    pub(super) exchanges: BTreeMap<String, ExchangeSettings>,
    pub(super) bindings: Vec<Binding>,
    pub(super) schedules: BTreeMap<String, ScheduleSettings>,
    /// The time from which new schedules count.
    pub(super) now: WallTime,
    /// The current labels of the parts that are declared with labels.
    pub(super) labels: BTreeMap<Subject, Labels>,
}

#[derive(Clone, Debug)]
pub(super) struct KnownQueue {
    /// Its own settings.
    pub(super) settings: QueueSettings,
    /// Its policy gives it another idle expiry.
    pub(super) expires_by_policy: bool,
    /// The number of its messages, in any state.
    pub(super) messages: u64,
    /// The total size of the queue's messages in bytes.
    pub(super) bytes: u64,
    /// The queue was made for one consumer: nobody declares it, and it ends with that consumer.
    pub(super) exclusive: bool,
}

impl KnownQueue {
    /// Whether it is deleted when unused, once it has the `declared` settings.
    pub(super) fn expires_with(&self, declared: &QueueSettings) -> bool {
        self.expires_by_policy || declared.idle_expiry_ms.is_some()
    }
}

impl Known {
    /// Reads all parts of a namespace that the caller may see.
    pub(super) fn all(
        state: &State,
        visibility: &Visibility,
        namespace: &str,
    ) -> Result<Self, Problem> {
        let all = DeclaredTopology::of(state, visibility, namespace)?;
        let queues = visibility.queues(state, namespace, None);
        Ok(Self {
            queues: queues.map(queue).collect(),
            exchanges: all.exchanges.into_iter().collect(),
            bindings: all.bindings,
            schedules: all.schedules.into_iter().collect(),
            groups: declarable_groups(state, visibility, namespace)
                .map(queue)
                .collect(),
            ..Self::default()
        })
    }

    /// Records the declared groups that exist, and resolves the start positions of the missing ones. `now` is the wall clock time.
    pub(super) fn add_groups(
        &mut self,
        state: &State,
        namespace: &str,
        declared: &DeclaredTopology,
        now: WallTime,
    ) {
        for (stream_name, groups) in &declared.groups {
            let stream = Stream::named(state, namespace, stream_name);
            for group in groups {
                let name = join_group(stream_name, &group.name);
                if let Some(there) = state.queue(namespace, &name) {
                    self.groups.extend([queue(there)]);
                    self.groups_with_positions
                        .extend(has_positions(&there).then_some(name));
                    continue;
                }
                let start = match stream {
                    Some(stream) => stream.position(group.start, now),
                    None => group.start.in_new_stream(now),
                };
                self.starts.insert(name, start);
            }
        }
    }

    /// Reads the parts that a declaration names and, within a budget, the exchanges that lead to them.
    pub(super) fn named(state: &State, namespace: &str, declared: &DeclaredTopology) -> Self {
        let mut known = Self::default();
        let mut open: Vec<String> = Vec::new();
        for (name, settings) in &declared.exchanges {
            open.push(name.clone());
            open.extend(settings.alternate_exchange.clone());
        }
        let mut queues: BTreeSet<&str> = BTreeSet::new();
        queues.extend(declared.queues.iter().map(|(name, _)| name.as_str()));
        for (name, settings) in &declared.schedules {
            if let Ok(there) = state.schedule(&ScheduleName::new(namespace, name)) {
                known.schedules.insert(name.clone(), there.settings.clone());
            }
            match settings.exchange.as_str() {
                "" => queues.extend([settings.routing_key.as_str()]),
                exchange => open.push(exchange.to_owned()),
            }
        }
        // Bindings beyond the budget are treated as missing. That is harmless: creating one again changes nothing.
        let mut budget = BINDINGS_BUDGET;
        let mut seen = BTreeSet::new();
        for binding in &declared.bindings {
            open.push(binding.exchange.clone());
            match &binding.to {
                Destination::Exchange(name) => open.push(name.clone()),
                Destination::Queue(name) if seen.insert((&binding.exchange, name)) => {
                    queues.insert(name);
                    let there = bindings_between(state, namespace, &binding.exchange, &binding.to);
                    known.add(there, &mut budget);
                }
                Destination::Queue(_) => {}
            }
        }
        let queues = queues.into_iter();
        let queues = queues.filter_map(|name| state.queue(namespace, name));
        known.queues = queues.map(queue).collect();
        known.follow(state, namespace, open, budget);
        known
    }

    /// Drops resources hidden from the caller, so that no error names them. A routing cycle through one is still caught at apply time.
    pub(super) fn seen_by(mut self, visibility: &Visibility, namespace: &str) -> Self {
        self.queues
            .retain(|name, _| visibility.sees(namespace, name));
        self.exchanges
            .retain(|name, _| visibility.sees(namespace, name));
        self.bindings
            .retain(|binding| visibility.sees_binding(namespace, binding));
        self
    }

    /// Adds the exchanges in `open` and then, transitively and within `budget`, their alternates and the exchanges that route to them.
    fn follow(&mut self, state: &State, namespace: &str, mut open: Vec<String>, mut budget: usize) {
        while let Some(name) = open.pop() {
            if self.exchanges.contains_key(&name) {
                continue;
            }
            let Some(there) = state.exchange(namespace, &name) else {
                continue;
            };
            let settings = there.settings();
            if let (Some(alternate), 1..) = (&settings.alternate_exchange, budget) {
                budget -= 1;
                open.push(alternate.clone());
            }
            let start = (ExchangeId(0), 0);
            let leading = state.bindings(namespace, BindingFilter::ToExchange(&name), start);
            let before = self.bindings.len();
            self.add(leading.map(|(_, binding)| binding), &mut budget);
            let found = self.bindings[before..].iter();
            open.extend(found.map(|binding| binding.exchange.clone()));
            self.exchanges.insert(name, settings);
        }
    }

    /// Whether `to` is an exclusive queue, which belongs to a single consumer.
    pub(super) fn is_exclusive(&self, to: &Destination) -> bool {
        match to {
            Destination::Queue(name) => self.queues.get(name).is_some_and(|queue| queue.exclusive),
            Destination::Exchange(_) => false,
        }
    }

    fn add(&mut self, bindings: impl Iterator<Item = Binding>, budget: &mut usize) {
        self.bindings
            .extend(bindings.take_while(|binding| fits_budget(budget, binding)));
    }
}

fn queue(view: QueueView<'_>) -> (String, KnownQueue) {
    let kept = view.stream.map_or(0, |stream| stream.kept());
    let there = KnownQueue {
        settings: view.own_settings.clone(),
        expires_by_policy: view.settings.idle_expiry_ms != view.own_settings.idle_expiry_ms,
        messages: view.ready + view.delayed + view.in_flight + view.parked + kept,
        bytes: view.bytes,
        exclusive: view.exclusive,
    };
    (view.name.to_owned(), there)
}
