//! Applies a plan to a scratch state machine that has a copy of the existing topology. So invalid names, settings, patterns, missing
//! destinations and cycles are found by the real rules, before anything is changed.

use std::collections::BTreeSet;

use ticketrail_core::command::{
    Bootstrap, CreateBinding, CreateExchange, CreateGroup, CreateNamespace, CreateQueue,
    CreateSchedule, SetVersion, UpdateExchange,
};
use ticketrail_core::{
    Command, Destination, Entry, ExchangeSettings, Outcome, Rejection, STATE_VERSION, Stamps,
    State, StreamPosition, split_group,
};
use ticketrail_hints::nearest_name;
use ticketrail_proto::error::{Problem, Problems, Reason};

use super::changes::Changed;
use super::known::Known;
use super::planned_change::PlannedChange;

/// The maximum number of refused changes to report. Each report is costly: it scans all names for a suggestion.
const TOLD_MAX: usize = 20;

/// Dry-runs the plan's creations and updates on a scratch state machine.
///
/// # Errors
/// Lists the refused changes, each under its field path in the declaration.
pub(super) fn check(namespace: &str, known: &Known, plan: &[PlannedChange]) -> Result<(), Problem> {
    let mut commands = what_is_there(namespace, known);
    let there = commands.len();
    // The plan has already checked labels against the existing ones, which the trial state lacks.
    let is_tried = |planned: &&PlannedChange| {
        !planned.deletes() && !matches!(planned.command, Command::UpdateLabels(_))
    };
    let made = || plan.iter().filter(is_tried);
    commands.extend(made().map(|planned| on_trial(&planned.command)));
    let stamps = Stamps::default();
    let tried = State::new().apply(
        1,
        &Entry {
            stamps,
            commands,
            acts: Vec::new(),
        },
        &(),
    );
    let tried = tried.map_err(|halt| {
        tracing::error!(%halt, "a declaration cannot be tried");
        Problem::new(
            Reason::Internal,
            "the declaration cannot be tried; please report this",
        )
    })?;
    let mut problems = Problems::default();
    let mut told = 0;
    let mut missing = BTreeSet::new();
    for (planned, outcome) in made().zip(tried.outcomes.iter().skip(there)) {
        let Outcome::Rejected(rejection) = outcome else {
            continue;
        };
        // Do not report a change that failed only because it depends on an earlier refused change.
        let may_be_right = needs(rejection).is_some_and(|name| missing.contains(&name));
        missing.extend(made_by(planned));
        if !may_be_right {
            problems.add(refused(planned, rejection, known, plan));
            told += 1;
        }
        if told == TOLD_MAX {
            break;
        }
    }
    problems.check()
}

/// Adapts a command to the dry run, which has empty streams and no schedules.
fn on_trial(command: &Command) -> Command {
    match command.clone() {
        // The plan has already checked the start position against the real stream.
        Command::CreateGroup(create) => Command::CreateGroup(CreateGroup {
            start: StreamPosition::Earliest,
            ..create
        }),
        Command::UpdateSchedule(update) => Command::CreateSchedule(CreateSchedule {
            schedule: update.schedule,
            settings: update.settings,
            first: update.first,
        }),
        other => other,
    }
}

/// A queue or exchange, as (`true` for a queue, name).
type Name<'a> = (bool, &'a str);

/// What a change makes, if that is a queue or an exchange.
fn made_by(planned: &PlannedChange) -> Option<Name<'_>> {
    match &planned.change.subject {
        Changed::Queue(name) => Some((true, name.as_str())),
        Changed::Exchange(name) => Some((false, name.as_str())),
        Changed::Namespace | Changed::Binding(_) | Changed::Schedule(_) | Changed::Policy(_) => {
            None
        }
    }
}

/// The missing queue or exchange that a rejection names.
fn needs(rejection: &Rejection) -> Option<Name<'_>> {
    match rejection {
        Rejection::QueueNotFound { queue, .. } => Some((true, queue.as_str())),
        Rejection::ExchangeNotFound { exchange, .. } => Some((false, exchange.as_str())),
        _ => None,
    }
}

/// Commands that recreate the existing parts, as far as other parts depend on them.
fn what_is_there(namespace: &str, known: &Known) -> Vec<Command> {
    let namespace = || namespace.to_owned();
    let mut commands = vec![
        Command::Bootstrap(Bootstrap {
            cluster_id: 1,
            hash_seed: 1,
        }),
        Command::SetVersion(SetVersion {
            version: STATE_VERSION,
        }),
        Command::CreateNamespace(CreateNamespace {
            namespace: namespace(),
        }),
    ];
    commands.extend(known.queues.iter().map(|(queue, there)| {
        Command::CreateQueue(CreateQueue {
            namespace: namespace(),
            queue: queue.clone(),
            settings: there.settings.clone(),
        })
    }));
    commands.extend(known.groups.iter().map(|(name, there)| {
        let (stream, group) = split_group(name);
        Command::CreateGroup(CreateGroup {
            namespace: namespace(),
            stream: stream.to_owned(),
            group: group.unwrap_or_default().to_owned(),
            start: StreamPosition::Earliest,
            settings: there.settings.clone(),
        })
    }));
    commands.extend(known.exchanges.iter().map(|(exchange, settings)| {
        Command::CreateExchange(CreateExchange {
            namespace: namespace(),
            exchange: exchange.clone(),
            settings: ExchangeSettings {
                alternate_exchange: None,
                ..settings.clone()
            },
        })
    }));
    // Set the alternate exchanges once all exchanges exist.
    commands.extend(known.exchanges.iter().map(|(exchange, settings)| {
        Command::UpdateExchange(UpdateExchange {
            namespace: namespace(),
            exchange: exchange.clone(),
            alternate_exchange: settings.alternate_exchange.clone(),
        })
    }));
    let leads_on = known.bindings.iter();
    let leads_on = leads_on.filter(|binding| matches!(binding.to, Destination::Exchange(_)));
    commands.extend(leads_on.map(|binding| {
        Command::CreateBinding(CreateBinding {
            namespace: namespace(),
            binding: binding.clone(),
        })
    }));
    commands
}

/// Converts a change's rejection into an error that names the offending field of the declaration.
fn refused(
    planned: &PlannedChange,
    rejection: &Rejection,
    known: &Known,
    plan: &[PlannedChange],
) -> Problem {
    let at = &planned.declared_at;
    let made = plan.iter().map(|planned| &planned.change.subject);
    let is_exchange = |name: &String| {
        let is_it = |made: &Changed| matches!(made, Changed::Exchange(made) if made == name);
        known.exchanges.contains_key(name) || made.clone().any(is_it)
    };
    let (queue_field, exchange_field) = match planned.change.subject {
        Changed::Schedule(_) => ("settings.routing_key", "exchange"),
        _ => ("queue", "to_exchange"),
    };
    match rejection {
        Rejection::InvalidField { field, must } if field.starts_with("binding.") => {
            Problem::field_must(field.replacen("binding", at, 1), must)
        }
        Rejection::QueueNotFound { queue, .. } if is_exchange(queue) => {
            let must =
                format!("the name of a queue, `{queue}` is an exchange: use `{exchange_field}`");
            Problem::invalid_field(format!("{at}.{queue_field}"), must)
        }
        Rejection::QueueNotFound { queue, .. } => {
            let made = made.filter_map(|subject| match subject {
                Changed::Queue(name) if split_group(name).1.is_none() => Some(name),
                _ => None,
            });
            let names = known.queues.keys().chain(made);
            missing(format!("{at}.{queue_field}"), "queue", queue, names)
        }
        Rejection::ExchangeNotFound { exchange, .. } => {
            let made = made.filter_map(|subject| match subject {
                Changed::Exchange(name) => Some(name),
                _ => None,
            });
            let names = known.exchanges.keys().chain(made);
            let field = match &planned.change.subject {
                Changed::Binding(binding) if binding.exchange == *exchange => "exchange",
                Changed::Binding(_) => "to_exchange",
                Changed::Schedule(_) => "settings.exchange",
                _ => "settings.alternate_exchange",
            };
            missing(format!("{at}.{field}"), "exchange", exchange, names)
        }
        Rejection::RoutingCycle { .. } => {
            Problem::from(rejection).field(at, "messages could loop back to an exchange")
        }
        other => Problem::from(other).inside(at),
    }
}

fn missing<'a>(
    field: String,
    what: &str,
    name: &str,
    names: impl Iterator<Item = &'a String>,
) -> Problem {
    let nearest = nearest_name(name, names.map(String::as_str));
    let meant = nearest.map(|nearest| format!(" (did you mean `{nearest}`?)"));
    let meant = meant.unwrap_or_default();
    let must = format!("the name of a declared or existing {what}, `{name}` is neither{meant}");
    Problem::invalid_field(field, must)
}
