//! Plans the changes that make a namespace match a declaration. They come in dependency order: queues, groups, exchanges (each after its
//! alternate exchange), bindings, labels, schedules, and finally deletions.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::command::{
    CreateBinding, CreateExchange, CreateQueue, UpdateExchange, UpdateQueue,
};
use ticketrail_core::{
    Binding, BindingRule, Command, Destination, ExchangeSettings, QueueKind, QueueSettings,
    Rejection,
};
use ticketrail_proto::error::{Problem, Problems};

use super::changes::Subject;
use super::declared::DeclaredTopology;
use super::groups::group_changes;
use super::known::{Known, KnownQueue};
use super::labels::add_labels;
use super::planned_change::PlannedChange;
use super::protocols::is_lenient;
use super::schedules::schedule_changes;
use super::setting_changes;
use super::undeclared::delete_others;
use crate::input::routing::check_can_match;

/// Plans the changes that turn the existing topology into the declared one.
///
/// # Errors
/// Reports all problems together: something is declared twice; a queue's new limit is below its current contents; the type of an exchange
/// differs; alternate exchanges form a cycle. With `deletes_others`, which requires `known` to cover the whole namespace:
/// a declared resource depends on one that would be deleted.
pub(super) fn plan(
    namespace: &str,
    declared: &DeclaredTopology,
    known: &Known,
    deletes_others: bool,
) -> Result<Vec<PlannedChange>, Problem> {
    let DeclaredTopology {
        queues,
        exchanges,
        bindings,
        groups: _,
        schedules: _,
        policies,
        labels: _,
    } = declared;
    let mut problems = Problems::default();
    let names = queues.iter().map(|(name, _)| name);
    let at = |place| format!("{}.name", queue_at(place));
    check_once(names, at, &mut problems);
    let names = exchanges.iter().map(|(name, _)| name);
    let at = |place| format!("{}.name", exchange_at(place));
    check_once(names, at, &mut problems);
    check_once(bindings.iter().map(key), binding_at, &mut problems);
    let names = policies.iter().map(|policy| &policy.name);
    let at = |place| format!("topology.policies[{place}].name");
    check_once(names, at, &mut problems);
    let mut changes = queue_changes(namespace, queues, known, &mut problems);
    changes.extend(group_changes(namespace, declared, known, &mut problems));
    changes.extend(exchange_changes(
        namespace,
        exchanges,
        known,
        &mut problems,
    )?);
    check_rules(declared, known, &mut problems);
    changes.extend(binding_changes(namespace, bindings, known));
    add_labels(namespace, declared, known, &mut changes, &mut problems);
    changes.extend(schedule_changes(namespace, declared, known, &mut problems));
    if deletes_others {
        let others = delete_others(namespace, declared, known, &mut problems)?;
        changes.extend(others);
    }
    problems.check()?;
    Ok(changes)
}

pub(super) fn queue_at(place: usize) -> String {
    format!("topology.queues[{place}]")
}

pub(super) fn exchange_at(place: usize) -> String {
    format!("topology.exchanges[{place}]")
}

pub(super) fn binding_at(place: usize) -> String {
    format!("topology.bindings[{place}]")
}

/// The identity of a binding: its exchange, whether it leads to a queue, the name of its destination, and its rule.
pub(super) type Key<'a> = (&'a str, bool, &'a str, &'a BindingRule);

pub(super) fn key(binding: &Binding) -> Key<'_> {
    let (is_queue, to) = match &binding.to {
        Destination::Queue(name) => (true, name),
        Destination::Exchange(name) => (false, name),
    };
    (
        binding.exchange.as_str(),
        is_queue,
        to.as_str(),
        &binding.rule,
    )
}

pub(super) fn check_once<K: Ord>(
    declared: impl Iterator<Item = K>,
    at: impl Fn(usize) -> String,
    problems: &mut Problems,
) {
    let mut places = BTreeMap::new();
    for (place, key) in declared.enumerate() {
        if let Some(first) = places.insert(key, place) {
            let must = format!("declared once, `{}` is the same", at(first));
            problems.add(Problem::invalid_field(at(place), must));
        }
    }
}

fn queue_changes(
    namespace: &str,
    declared: &[(String, QueueSettings)],
    known: &Known,
    problems: &mut Problems,
) -> Vec<PlannedChange> {
    let mut changes = Vec::new();
    for (place, (name, settings)) in declared.iter().enumerate() {
        let (namespace, queue) = (namespace.to_owned(), name.clone());
        let (subject, at) = (Subject::Queue(name.clone()), queue_at(place));
        let Some(there) = known.queues.get(name) else {
            let command = Command::CreateQueue(CreateQueue {
                namespace,
                queue,
                settings: settings.clone(),
            });
            changes.push(PlannedChange::create(subject, command, at));
            continue;
        };
        if there.exclusive {
            let must = format!(
                "a different name: `{name}` is an exclusive queue, which is deleted when its consumer ends"
            );
            problems.add(Problem::invalid_field(format!("{at}.name"), must));
            continue;
        }
        if there.settings.kind != settings.kind {
            let must = format!(
                "{}, since the kind of `{name}` cannot change; for another kind delete the queue and apply this again",
                setting_changes::queue_kind(there.settings.kind).to_uppercase()
            );
            problems.add(Problem::invalid_field(format!("{at}.settings.kind"), must));
            continue;
        }
        // Check work queues only: a stream simply drops the messages that exceed a lowered limit.
        if settings.kind == QueueKind::Work {
            check_limits(there, settings, &at, problems);
        }
        let (changed, told) = setting_changes::queue_changes(&there.settings, settings);
        if !told.is_empty() {
            let command = Command::UpdateQueue(UpdateQueue {
                namespace,
                queue,
                changes: changed,
                revision: None,
            });
            changes.push(PlannedChange::update(subject, told, command, at));
        }
    }
    changes
}

/// A limit that is set or lowered must not be below what the queue contains.
fn check_limits(there: &KnownQueue, wanted: &QueueSettings, at: &str, problems: &mut Problems) {
    let before = &there.settings;
    let limits = [
        (
            "settings.max_messages",
            before.max_messages,
            wanted.max_messages,
            there.messages,
        ),
        (
            "settings.max_bytes",
            before.max_bytes,
            wanted.max_bytes,
            there.bytes,
        ),
    ];
    for (field, before, wanted, there) in limits {
        if wanted != before && wanted.is_some_and(|max| max < there) {
            let too_low = Rejection::LimitTooLow { field, there };
            problems.add(Problem::from(&too_low).inside(at));
        }
    }
}

fn exchange_changes(
    namespace: &str,
    declared: &[(String, ExchangeSettings)],
    known: &Known,
    problems: &mut Problems,
) -> Result<Vec<PlannedChange>, Problem> {
    let (mut changes, mut updates) = (Vec::new(), Vec::new());
    for place in order_by_alternates(declared)? {
        let Some((name, settings)) = declared.get(place) else {
            continue;
        };
        let (namespace, exchange) = (namespace.to_owned(), name.clone());
        let (subject, at) = (Subject::Exchange(name.clone()), exchange_at(place));
        let Some(there) = known.exchanges.get(name) else {
            let command = Command::CreateExchange(CreateExchange {
                namespace,
                exchange,
                settings: settings.clone(),
            });
            changes.push(PlannedChange::create(subject, command, at));
            continue;
        };
        if there.kind != settings.kind {
            let must = format!(
                "{}, since the type of `{name}` cannot change; for another type delete the exchange and apply this again",
                setting_changes::exchange_type(there.kind)
            );
            problems.add(Problem::invalid_field(format!("{at}.settings.type"), must));
            continue;
        }
        for flag in there.differences(settings) {
            if flag != "alternate_exchange" {
                let must = format!(
                    "false, since `{name}` cannot gain it; delete the exchange and apply this again"
                );
                problems.add(Problem::invalid_field(
                    format!("{at}.settings.{flag}"),
                    must,
                ));
            }
        }
        let before = there.alternate_exchange.as_deref();
        let after = settings.alternate_exchange.as_deref();
        if before != after {
            let told = vec![setting_changes::alternate_change(before, after)];
            let command = Command::UpdateExchange(UpdateExchange {
                namespace,
                exchange,
                alternate_exchange: settings.alternate_exchange.clone(),
            });
            let planned = PlannedChange::update(subject, told, command, at);
            updates.push((after.is_some(), planned));
        }
    }
    // Updates that remove an alternate exchange come first: the old edge could otherwise close a cycle.
    updates.sort_by_key(|(leads_on, _)| *leads_on);
    changes.extend(updates.into_iter().map(|(_, planned)| planned));
    Ok(changes)
}

/// Returns the indexes of the exchanges, ordered so that each comes after its alternate exchange, unless it needs only its name.
pub(super) fn order_by_alternates(
    exchanges: &[(String, ExchangeSettings)],
) -> Result<Vec<usize>, Problem> {
    let places = exchanges.iter().enumerate();
    let places: BTreeMap<&str, usize> = places
        .map(|(place, (name, _))| (name.as_str(), place))
        .collect();
    let next = |place: usize| {
        let (_, settings) = exchanges.get(place)?;
        let alternate = settings.alternate_exchange.as_deref()?;
        places
            .get(alternate)
            .copied()
            .filter(|_| !settings.rabbitmq_rules)
    };
    let mut order = Vec::with_capacity(exchanges.len());
    // Maps the index of each visited exchange to the index at which the walk that reached it began.
    let mut seen: BTreeMap<usize, usize> = BTreeMap::new();
    for first in 0..exchanges.len() {
        let mut way = Vec::new();
        let mut open = Some(first);
        while let Some(place) = open {
            match seen.insert(place, first) {
                None => {}
                Some(began) if began == first => {
                    let round = way.iter().skip_while(|at| **at != place);
                    let round = round.filter_map(|at: &usize| exchanges.get(*at));
                    let through = round.map(|(name, _)| name.clone()).collect();
                    return Err(Problem::from(&Rejection::RoutingCycle { through }));
                }
                Some(_) => break,
            }
            way.push(place);
            open = next(place);
        }
        order.extend(way.into_iter().rev());
    }
    Ok(order)
}

/// Refuses bindings that can match nothing, except those of RabbitMQ's clients.
fn check_rules(declared: &DeclaredTopology, known: &Known, problems: &mut Problems) {
    let exchanges = declared
        .exchanges
        .iter()
        .map(|(name, settings)| (name, settings));
    let lenient: BTreeSet<&String> = exchanges
        .chain(&known.exchanges)
        .filter_map(|(name, settings)| settings.rabbitmq_rules.then_some(name))
        .collect();
    for (place, binding) in declared.bindings.iter().enumerate() {
        let labels = || declared.labels.get(&Subject::Binding(binding.clone()));
        if let Err(problem) = check_can_match(&binding.rule)
            && !lenient.contains(&binding.exchange)
            && !labels().is_some_and(is_lenient)
        {
            problems.add(problem.inside(&binding_at(place)));
        }
    }
}

fn binding_changes(namespace: &str, declared: &[Binding], known: &Known) -> Vec<PlannedChange> {
    let there: BTreeSet<Key<'_>> = known.bindings.iter().map(key).collect();
    let mut changes = Vec::new();
    for (place, binding) in declared.iter().enumerate() {
        if !there.contains(&key(binding)) {
            let command = Command::CreateBinding(CreateBinding {
                namespace: namespace.to_owned(),
                binding: binding.clone(),
            });
            let subject = Subject::Binding(binding.clone());
            changes.push(PlannedChange::create(subject, command, binding_at(place)));
        }
    }
    changes
}

#[cfg(test)]
mod tests;
