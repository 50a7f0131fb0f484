//! Remarks about parked messages and what they wait for, which commands on a queue print.

use ticketrail_client::QueueStats;
use ticketrail_client::proto::Queue;
use ticketrail_views::settings::holds;
use ticketrail_views::text::units::{count_of, show_count};

use super::fate::parked;
use super::source::Source;
use super::target::{Target, obstacle};
use crate::invocation::Context;
use crate::show::quoted;

/// Prints how many messages are parked in a queue, if any, and what they wait for.
pub(crate) async fn tell(context: &Context, source: &Source, queue: &Queue, stats: &QueueStats) {
    tell_held(context, source, stats);
    let count = stats.parked.saturating_sub(stats.held_keys);
    if count == 0 {
        return;
    }
    let until = until(context, queue).await;
    let place = match queue.settings.as_ref().and_then(Target::of) {
        Some(target) if until.is_none() => format!("on the way from {source} to {target}"),
        _ => parked(source, until.as_deref()),
    };
    let text = format!("{} {place}", count_of(count, "message"));
    context.remark(&text);
}

/// Describes what must happen before the queue's dead-letter target accepts messages; `None` if no obstacle is known.
pub(crate) async fn until(context: &Context, queue: &Queue) -> Option<String> {
    let target = Target::of(queue.settings.as_ref()?)?;
    obstacle(&context.client, target).await
}

/// Explains why `source` keeps its dead letters parked instead of passing them on.
pub(crate) async fn why(context: &Context, source: &Source) -> Option<String> {
    // If the lookup fails, the remark is left out.
    let found = source.get(&context.client).await.ok()?;
    if found.settings.as_ref().is_some_and(holds) {
        let (name, keys) = (source.with_noun(), source.typed());
        return Some(format!(
            "a parked message with an ordering key blocks that key in {name}: ticketrail queue keys {keys} --held"
        ));
    }
    let until = until(context, &found).await;
    let target = found.settings.as_ref().and_then(Target::of);
    Some(reason(source, target, until.as_deref()))
}

fn reason(source: &Source, target: Option<Target<'_>>, until: Option<&str>) -> String {
    let why = match (target, until) {
        (None, _) => "it has no dead-letter target".to_owned(),
        (Some(_), Some(until)) => format!("they move on when {until}"),
        (Some(target), None) => format!("they are on the way to {target}"),
    };
    format!("messages that failed permanently are parked in {source}: {why}")
}

/// One line for many queues: their names, and how many messages are parked in each.
pub(crate) fn summary<'a>(queues: impl Iterator<Item = (&'a str, u64)>) -> Option<String> {
    let parking: Vec<(&str, u64)> = queues.filter(|(_, parked)| *parked > 0).collect();
    let parked = count_of(parking.iter().map(|(_, parked)| parked).sum(), "message");
    match &parking[..] {
        [] => None,
        [(name, _)] => Some(format!(
            "{parked} parked in `{name}`: ticketrail dead list {}",
            quoted(name)
        )),
        many => Some(format!(
            "{parked} parked in {} queues: ticketrail dead list QUEUE",
            many.len()
        )),
    }
}

/// Says how many keys are held, if any are.
fn tell_held(context: &Context, source: &Source, stats: &QueueStats) {
    let are = match stats.held_keys {
        0 => return,
        1 => "key is blocked by a parked message",
        _ => "keys are blocked by parked messages",
    };
    let (count, name) = (show_count(stats.held_keys), source.typed());
    let text = format!("{count} {are}: ticketrail queue keys {name} --held");
    context.advise(&text);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_parked_says_what_it_waits_for() {
        let reason = |target, until| reason(&"jobs".into(), target, until);
        let text =
            "messages that failed permanently are parked in `jobs`: it has no dead-letter target";
        assert_eq!(reason(None, None), text);
        let late = Some(Target::Queue("late"));
        let waits = reason(late, Some("`late` is no longer full"));
        assert!(
            waits.ends_with("they move on when `late` is no longer full"),
            "{waits}"
        );
        assert!(reason(late, None).ends_with("on the way to `late`"));
    }

    #[test]
    fn one_queue_is_named_and_many_are_counted() {
        let summary = |queues: &[(&'static str, u64)]| summary(queues.iter().copied());
        assert_eq!(summary(&[("orders", 0)]), None);
        assert_eq!(
            summary(&[("orders", 0), ("my mail", 1)]).unwrap(),
            "1 message parked in `my mail`: ticketrail dead list 'my mail'"
        );
        assert_eq!(
            summary(&[("orders", 1_200), ("mail", 1)]).unwrap(),
            "1,201 messages parked in 2 queues: ticketrail dead list QUEUE"
        );
    }
}
