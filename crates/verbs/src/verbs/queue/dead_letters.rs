//! Warnings about dead-letter targets that are valid but probably a mistake.

use std::collections::BTreeSet;

use ticketrail_client::proto::{DeclaredQueue, Queue, Right, Topology};
use ticketrail_client::{Reason, RejectPolicy};
use ticketrail_hints::nearest_name;
use ticketrail_views::settings::holds;
use ticketrail_views::text::units::show_count;

use crate::invocation::Context;
use crate::invocation::rights::may_here;
use crate::queues::target::Target;
use crate::show::{self, quoted};

/// The maximum number of a file's queues that are reported individually.
const TOLD_MAX: usize = 10;

/// Checks the dead-letter target of an existing queue.
pub(super) async fn look_at(context: &Context, queue: &str, target: Target<'_>) {
    let target = match target {
        Target::Queue(target) => target,
        Target::Exchange(exchange) => return look_at_exchange(context, queue, exchange).await,
    };
    let mut there = Vec::new();
    if target != queue {
        if !may_here(&context.client, Right::Watch, target, "").await {
            return;
        }
        // The command has succeeded, so a failure of this lookup is ignored.
        let found = context.client.get_queue(target).await;
        if !found.is_err_and(|error| error.reason() == "QUEUE_NOT_FOUND") {
            return;
        }
        if context.client.get_exchange(target).await.is_ok() {
            return context.remark(&is_exchange(queue, target));
        }
        there = context.client.list_queues().await.unwrap_or_default();
    }
    let names = there.iter().map(|queue| queue.name.as_str());
    context.remark(&in_words(queue, target, names));
}

/// Warns if a queue drops the messages that consumers reject.
pub(super) fn tell_dropped(context: &Context, queue: &Queue) {
    let drops = queue.settings.as_ref().is_some_and(|settings| {
        settings.dead_letter.is_none() && settings.on_reject() != RejectPolicy::Park
    });
    if drops && !context.show.is_json() {
        let holds = queue.settings.as_ref().is_some_and(holds);
        let which = if holds { " without a key" } else { "" };
        show::remark(&format!(
            "no dead-letter queue: rejected messages{which} are dropped (--dead-letter or --on-reject park keeps them)"
        ));
    }
}

/// Warns if the target exchange is missing or routes nowhere: dead letters then stay in their queue.
async fn look_at_exchange(context: &Context, queue: &str, exchange: &str) {
    if !may_here(&context.client, Right::Watch, exchange, "").await {
        return;
    }
    let name = quoted(exchange);
    let (what, command) = match context.client.get_exchange(exchange).await {
        Ok(found) if found.bindings == 0 => (
            format!("exchange `{exchange}` leads to no queue yet"),
            format!("ticketrail binding create {name} QUEUE"),
        ),
        Err(error) if error.is(Reason::ExchangeNotFound) => (
            format!("there is no exchange `{exchange}` yet"),
            format!("ticketrail exchange create {name} --type TYPE"),
        ),
        // The command has succeeded, so a failed lookup is ignored.
        _ => return,
    };
    let text = format!("{what}: dead letters stay in `{queue}`, parked, until: {command}");
    context.remark(&text);
}

/// Checks the dead-letter targets of all queues that a topology file declares, whether those queues exist yet or not.
pub(in crate::verbs) async fn look_at_declared(context: &Context, topology: &Topology) {
    let queues = &topology.queues;
    for (queue, exchange) in exchange_targets(topology).into_iter().take(TOLD_MAX) {
        look_at_exchange(context, queue, exchange).await;
    }
    let declared: BTreeSet<&str> = queues.iter().map(|queue| queue.name.as_str()).collect();
    let odd = odd_targets(queues, &declared);
    if odd.is_empty() {
        return;
    }
    // A failure of this lookup must not fail the command.
    let Ok(there) = context.client.list_queues().await else {
        return;
    };
    let names = there.iter().map(|queue| queue.name.as_str());
    let names: BTreeSet<&str> = names.chain(declared).collect();
    let odd = odd_targets(queues, &names);
    for (queue, target) in odd.iter().take(TOLD_MAX) {
        context.remark(&in_words(queue, target, names.iter().copied()));
    }
    if odd.len() > TOLD_MAX {
        let more = show_count((odd.len() - TOLD_MAX) as u64);
        show::remark(&format!("the same applies to {more} more"));
    }
}

/// (queue, target) pairs for the queues whose dead-letter target is the queue itself, or a queue that is not in `names`.
fn odd_targets<'a>(queues: &'a [DeclaredQueue], names: &BTreeSet<&str>) -> Vec<(&'a str, &'a str)> {
    let targets = queues.iter().filter_map(|queue| match target(queue)? {
        Target::Queue(target) => Some((queue.name.as_str(), target)),
        Target::Exchange(_) => None,
    });
    let odd = targets.filter(|(queue, target)| queue == target || !names.contains(target));
    odd.collect()
}

/// One (queue, exchange) pair for each dead-letter exchange that `topology` does not declare, with the first queue that uses it.
fn exchange_targets(topology: &Topology) -> Vec<(&str, &str)> {
    let declared = topology.exchanges.iter();
    let mut known: BTreeSet<&str> = declared.map(|exchange| exchange.name.as_str()).collect();
    let targets = topology
        .queues
        .iter()
        .filter_map(|queue| match target(queue)? {
            Target::Exchange(exchange) => Some((queue.name.as_str(), exchange)),
            Target::Queue(_) => None,
        });
    targets
        .filter(|(_, target)| known.insert(*target))
        .collect()
}

fn target(queue: &DeclaredQueue) -> Option<Target<'_>> {
    Target::of(queue.settings.as_ref()?)
}

fn is_exchange(queue: &str, target: &str) -> String {
    format!(
        "there is no queue `{target}`, but an exchange: ticketrail queue update {} --dead-letter-exchange {}",
        quoted(queue),
        quoted(target)
    )
}

/// The warning about a target. `names` has the names of all queues.
fn in_words<'a>(queue: &str, target: &str, names: impl Iterator<Item = &'a str>) -> String {
    if target == queue {
        return format!("dead letters of `{queue}` return to `{queue}`, in an endless loop");
    }
    let nearest = nearest_name(target, names.filter(|name| *name != queue));
    let meant = nearest.map(|name| format!(" (did you mean `{}`?)", show::name(name)));
    format!(
        "there is no queue `{target}` yet{}: dead letters stay in `{queue}`, parked, until: ticketrail queue create {}",
        meant.unwrap_or_default(),
        quoted(target)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::proto::DeclaredExchange;
    use ticketrail_client::{QueueSettings, Target as To};

    fn queue(name: &str, target: &str) -> DeclaredQueue {
        sending(name, To::queue(target))
    }

    fn sending(name: &str, target: To) -> DeclaredQueue {
        let settings = QueueSettings {
            dead_letter: Some(target.into()),
            ..Default::default()
        };
        DeclaredQueue {
            name: name.to_owned(),
            settings: Some(settings),
            ..Default::default()
        }
    }

    #[test]
    fn a_misspelt_target_is_told_with_the_nearest_queue() {
        let names = BTreeSet::from(["k", "k.dead", "loop"]);
        let queues = [
            queue("k", "k.daed"),
            queue("k2", "k.dead"),
            queue("loop", "loop"),
            DeclaredQueue::default(),
        ];
        let odd = odd_targets(&queues, &names);
        assert_eq!(odd, [("k", "k.daed"), ("loop", "loop")]);
        let told = |(queue, target)| in_words(queue, target, names.iter().copied());
        let text = "there is no queue `k.daed` yet (did you mean `k.dead`?): ";
        assert!(told(odd[0]).starts_with(text), "{}", told(odd[0]));
        assert!(told(odd[1]).ends_with("in an endless loop"));
        // A queue is never suggested as its own target.
        assert!(!told(("k.dead", "k.daed")).contains("did you mean"));
    }

    #[test]
    fn an_exchange_that_the_file_does_not_declare_is_looked_at_once() {
        let topology = Topology {
            queues: vec![
                sending("a", To::exchange("failed")),
                sending("b", To::exchange("failed").key("b")),
                sending("c", To::exchange("declared")),
                queue("d", "dead"),
            ],
            exchanges: vec![DeclaredExchange {
                name: "declared".to_owned(),
                settings: None,
                ..Default::default()
            }],
            ..Default::default()
        };
        assert_eq!(exchange_targets(&topology), [("a", "failed")]);
    }
}
