//! Plans the deletion of everything that is not declared.

use std::collections::BTreeSet;

use ticketrail_core::command::{DELAY_QUEUE_PREFIX, DeleteBinding, DeleteExchange, DeleteQueue};
use ticketrail_core::{Command, Destination, join_group, split_group};
use ticketrail_proto::error::{Problem, Problems, Reason};

use super::changes::{Changed, Subject, TopologyChange};
use super::declared::DeclaredTopology;
use super::groups::each_group;
use super::known::Known;
use super::plan::{Key, binding_at, exchange_at, key, order_by_alternates, queue_at};
use super::planned_change::PlannedChange;
use super::schedules::{delete_schedules, schedule_at};

/// Plans the deletion of all known but undeclared schedules, bindings, exchanges, groups and queues, empty or not. No declared resource may
/// refer to one of them. Exclusive queues are kept, along with their bindings from exchanges that are kept. So are those exchanges' delay queues.
///
/// # Errors
/// Alternate exchanges form a cycle.
pub(super) fn delete_others(
    namespace: &str,
    declared: &DeclaredTopology,
    known: &Known,
    problems: &mut Problems,
) -> Result<Vec<PlannedChange>, Problem> {
    let stay = Staying::of(declared);
    stay.check(declared, known, problems);
    let mut plan = delete_schedules(namespace, declared, known);
    let bindings: BTreeSet<Key<'_>> = declared.bindings.iter().map(key).collect();
    for binding in &known.bindings {
        let serves_one =
            known.is_exclusive(&binding.to) && stay.exchanges.contains(binding.exchange.as_str());
        if !serves_one && !bindings.contains(&key(binding)) {
            let command = Command::DeleteBinding(DeleteBinding {
                namespace: namespace.to_owned(),
                binding: binding.clone(),
            });
            plan.push(PlannedChange::delete(
                Subject::Binding(binding.clone()),
                command,
            ));
        }
    }
    let others = known.exchanges.iter();
    let others = others.filter(|(name, _)| !stay.exchanges.contains(name.as_str()));
    let others: Vec<_> = others
        .map(|(name, settings)| (name.clone(), settings.clone()))
        .collect();
    // Delete each exchange before its alternate exchange, which it needs for as long as it exists.
    for place in order_by_alternates(&others)?.into_iter().rev() {
        if let Some((name, _)) = others.get(place) {
            let command = Command::DeleteExchange(DeleteExchange {
                namespace: namespace.to_owned(),
                exchange: name.clone(),
                with_bindings: false,
                with_sources: false,
            });
            plan.push(PlannedChange::delete(
                Subject::Exchange(name.clone()),
                command,
            ));
        }
    }
    for (name, there) in known.groups.iter().chain(&known.queues) {
        let delays_for = name.strip_prefix(DELAY_QUEUE_PREFIX);
        if delays_for.is_some_and(|exchange| stay.exchanges.contains(exchange))
            || there.exclusive
            || stay.queues.contains(name.as_str())
            || stay.groups.contains(name)
        {
            continue;
        }
        let command = Command::DeleteQueue(DeleteQueue {
            namespace: namespace.to_owned(),
            queue: name.clone(),
            if_empty: true,
            if_unused: false,
            ignores_leased: false,
        });
        let mut planned = PlannedChange::delete(Subject::Queue(name.clone()), command);
        planned.change.messages = there.messages;
        plan.push(planned);
    }
    Ok(plan)
}

/// Checks that the queues to be deleted are empty.
///
/// # Errors
/// Names the first queue that has messages.
pub(super) fn check_empty(plan: &[PlannedChange]) -> Result<(), Problem> {
    let changes = plan.iter().map(|planned| &planned.change);
    let mut full = changes.filter(|change| change.messages > 0);
    let Some(TopologyChange {
        subject: Changed::Queue(queue),
        messages,
        ..
    }) = full.next()
    else {
        return Ok(());
    };
    let (queue, group) = split_group(queue);
    let problem = match group {
        None => {
            let message = format!(
                "the queue `{queue}` is not declared and has messages ({messages}): purge it first, or declare it"
            );
            Problem::new(Reason::QueueNotEmpty, message)
        }
        Some(group) => {
            let message = format!(
                "group `{group}` of `{queue}` is not declared and has messages to work on ({messages}): delete it first, or declare it"
            );
            Problem::new(Reason::QueueNotEmpty, message).with("group", group)
        }
    };
    Err(problem.with("queue", queue).with("messages", messages))
}

/// The names of the queues, groups and exchanges that will not be deleted.
struct Staying<'a> {
    queues: BTreeSet<&'a str>,
    /// Each group's combined stream and group name.
    groups: BTreeSet<String>,
    exchanges: BTreeSet<&'a str>,
}

impl<'a> Staying<'a> {
    fn of(declared: &'a DeclaredTopology) -> Self {
        let (queues, exchanges) = (declared.queues.iter(), declared.exchanges.iter());
        Self {
            queues: queues.map(|(name, _)| name.as_str()).collect(),
            groups: each_group(declared)
                .map(|(_, stream, group)| join_group(stream, &group.name))
                .collect(),
            exchanges: exchanges.map(|(name, _)| name.as_str()).collect(),
        }
    }

    /// Checks that no declared part leads to a part that is deleted.
    fn check(&self, declared: &DeclaredTopology, known: &Known, problems: &mut Problems) {
        let mut check = |stay: &BTreeSet<&str>, name: &str, field: String| {
            if !stay.contains(name) {
                let must = format!(
                    "declared, too: `{name}` is not, and `delete_others` leaves nothing else"
                );
                problems.add(Problem::invalid_field(field, must));
            }
        };
        let queues = declared.queues.iter().enumerate();
        let queues = queues.map(|(place, (_, settings))| (queue_at(place), settings));
        let groups = each_group(declared).map(|(at, _, group)| (at, &group.settings));
        for (at, settings) in queues.chain(groups) {
            let Some(target) = &settings.dead_letter else {
                continue;
            };
            let exchange = &target.exchange;
            let field = || format!("{at}.settings.dead_letter");
            // Check only dead-letter targets that exist: the plan cannot delete a missing one.
            match target.to_queue() {
                Some(queue) if known.queues.contains_key(queue) => {
                    check(&self.queues, queue, field());
                }
                None if known.exchanges.contains_key(exchange) => {
                    check(&self.exchanges, exchange, field());
                }
                _ => {}
            }
        }
        for (place, (_, settings)) in declared.exchanges.iter().enumerate() {
            if let Some(name) = &settings.alternate_exchange
                && (!settings.rabbitmq_rules || known.exchanges.contains_key(name))
            {
                let field = format!("{}.settings.alternate_exchange", exchange_at(place));
                check(&self.exchanges, name, field);
            }
        }
        for (place, (_, settings)) in declared.schedules.iter().enumerate() {
            let field = |name: &str| format!("{}.settings.{name}", schedule_at(place));
            match settings.exchange.as_str() {
                "" => check(&self.queues, &settings.routing_key, field("routing_key")),
                exchange => check(&self.exchanges, exchange, field("exchange")),
            }
        }
        for (place, binding) in declared.bindings.iter().enumerate() {
            let field = |end: &str| format!("{}.{end}", binding_at(place));
            check(&self.exchanges, &binding.exchange, field("exchange"));
            match &binding.to {
                Destination::Queue(name) => check(&self.queues, name, field("queue")),
                Destination::Exchange(name) => {
                    check(&self.exchanges, name, field("to_exchange"));
                }
            }
        }
    }
}
