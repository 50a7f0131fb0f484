//! `ticketrail queue keys`, and what other verbs say about keys that wait.

use ticketrail_client::proto::{ListKeysRequest, WaitingKey};
use ticketrail_client::{KeyOrder, QueueSettings, QueueStats};
use ticketrail_views::settings::{QueueOptions, holds};
use ticketrail_views::text::units::{count_of, show_count};

use crate::args::{KeySort, Keys};
use crate::failure::Result;
use crate::invocation::Context;
use crate::invocation::command_line::in_same_place;
use crate::queues::source::Source;
use crate::queues::target::Target;
use crate::show::{self, key};

pub(super) async fn run(context: &Context, args: Keys) -> Result {
    let source = Source::given(&args.name, &args.in_group);
    let order = match args.sort {
        KeySort::Wait => KeyOrder::LongestWait,
        KeySort::Count => KeyOrder::MostMessages,
    };
    let request = ListKeysRequest {
        namespace: String::new(),
        queue: source.queue.clone(),
        group: source.group.clone(),
        max_keys: Some(args.limit),
        order: order.into(),
        key: args.key.clone().unwrap_or_default(),
        held_only: args.held,
    };
    let listed = context.client.list_keys(request).await?;
    if context.show.is_json() {
        return context.json_lines(listed.keys.iter().map(key::json));
    }
    if listed.keys.is_empty() {
        show::remark(&none(&args, &source));
        return Ok(());
    }
    let table = key::table(&listed.keys, context.clock().await?);
    context.show.line(&table)?;
    let shown = listed.keys.len() as u64;
    if listed.total > shown {
        let (shown, total) = (show_count(shown), show_count(listed.total));
        show::remark(&format!("{shown} of {total} keys: --limit shows more"));
    }
    if let Some(held) = listed.keys.iter().find(|waiting| key::is_held(waiting)) {
        context.advise(&ways_on(&source, held));
    }
    Ok(())
}

fn none(args: &Keys, source: &Source) -> String {
    match (args.key.as_deref().map(show::name), args.held) {
        (Some(key), true) => format!("key `{key}` is not blocked in {source}"),
        (Some(key), false) => format!("{source} has no message with the key `{key}`"),
        (None, true) => format!("no key is blocked in {source}"),
        (None, false) => format!("no ordering key is waiting in {source}"),
    }
}

/// The commands that free a held key. They name the offset, because copies of a message share its id.
fn ways_on(source: &Source, held: &WaitingKey) -> String {
    let head = held.head.clone().unwrap_or_default();
    let (key, id) = (show::name(&held.key), head.message_id);
    let (name, offset) = (source.typed(), head.offset);
    let lines = [
        format!("key `{key}` is blocked until you decide about message {id}:"),
        format!("  retry it:   ticketrail dead redrive {name} --offset {offset}"),
        format!("  correct it: ticketrail dead edit {name} --offset {offset}"),
        format!("  delete it:  ticketrail dead delete {name} --offset {offset}"),
    ];
    lines.join("\n")
}

/// Explains how the key failure policy `hold` interacts with other settings, if `options` set the policy or one of those settings.
pub(in crate::verbs) fn explain_hold(
    context: &Context,
    options: &QueueOptions,
    settings: Option<&QueueSettings>,
) {
    let Some(settings) = settings.filter(|settings| holds(settings)) else {
        return;
    };
    if options.names("on_key_failure") && settings.max_deliveries == Some(0) {
        let text = "no delivery limit: a message that always fails is retried forever, and blocks its ordering key (--max-deliveries \
            parks it)";
        context.advise(text);
    }
    let is_news = options.names("dead_letter") || options.names("on_key_failure");
    let others = match Target::of(settings) {
        Some(target) if is_news => format!("only messages without an ordering key go to {target}"),
        None if options.names("on_reject") => {
            "--on-reject applies only to messages without an ordering key".to_owned()
        }
        _ => return,
    };
    context.advise(&format!(
        "a message with an ordering key is parked in its place when it is rejected or out of retries: {others}"
    ));
}

/// Why a queue with ready messages delivers none, if all of them wait for their keys.
pub(in crate::verbs) fn all_wait(
    context: &Context,
    source: &Source,
    stats: &QueueStats,
) -> Option<String> {
    let count = stats.waiting_for_key;
    let wait = match count {
        0 => return None,
        _ if count < stats.ready => return None,
        1 => "waits for an earlier one with the same ordering key",
        _ => "wait for earlier ones with the same ordering keys",
    };
    let text = format!(
        "{} of {source} {wait}: ticketrail queue keys {}",
        count_of(count, "message"),
        source.typed()
    );
    Some(in_same_place(&text, &context.global))
}
