//! `ticketrail message ...`: single messages of any queue.

mod remove;
mod search;
mod status;

use ticketrail_views::text::units::{count_of, plural, show_count};

use crate::args::Message;
use crate::failure::{Effect, Failure, Result};
use crate::invocation::Context;
use crate::show::{self, event};

pub(super) async fn run(context: &Context, verb: Message) -> Result {
    match verb {
        Message::Status(args) => status::show(context, &args).await,
        Message::Cancel(args) => status::cancel(context, &args).await,
        Message::Progress(args) => status::progress(context, &args).await,
        Message::Search(args) => search::run(context, &args).await,
        Message::Events { id } => events(context, id).await,
        Message::Delete {
            which,
            dry_run: true,
            ..
        } => remove::dry_run(context, &which).await,
        Message::Delete { which, yes, .. } => remove::run(context, &which, None, yes).await,
        Message::Move { which, to, yes } => remove::run(context, &which, Some(&to), yes).await,
    }
}

async fn events(context: &Context, id: u64) -> Result {
    let answer = context.client.message_events(id).await;
    let answer = answer.map_err(|error| Failure::from(error).with_effect(Effect::Incomplete))?;
    if context.show.is_json() {
        context.json_lines(answer.events.iter().map(event::json))?;
    } else if !answer.events.is_empty() {
        context.show.line(&event::table(&answer.events))?;
    }
    if answer.omitted > 0 {
        let (count, s) = (show_count(answer.omitted), plural(answer.omitted));
        show::remark(&format!("not shown: {count} older event{s}"));
    }
    let node = answer.node_id;
    let since = show::time(answer.known_since.as_ref());
    let since = since.map_or_else(String::new, |time| format!(" since {time}"));
    let text = match answer.events.is_empty() {
        true => format!(
            "node {node} has no events for message {id}{since}; it may still be waiting: ticketrail message search {id}"
        ),
        false => format!("node {node} has recorded events{since}"),
    };
    context.remark(&text);
    Ok(())
}

fn messages(count: u64) -> String {
    count_of(count, "message")
}
