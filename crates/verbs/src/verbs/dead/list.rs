//! `ticketrail dead list` and `dead show`.

use ticketrail_client::proto::PeekRequest;
use ticketrail_client::{DeadLetterSummary, Error, MessageFilter, MessageState};
use ticketrail_views::text::units::show_count;

use super::{Context, choice, filter};
use crate::args::{LetterFilter, OneLetter};
use crate::failure::{Effect, Failure, Result};
use crate::queues::parked;
use crate::queues::source::Source;
use crate::queues::target::Target;
use crate::show::{self, dead_letter, quoted, spinner};
use crate::verbs::queue::each_message;

pub(super) async fn list(
    context: &Context,
    source: &Source,
    filter: &LetterFilter,
    count: u32,
) -> Result {
    let wanted = filter::wanted(context, filter).await?;
    let clock = context.clock().await?;
    let request = look(source, wanted.clone());
    let (mut rows, mut first, mut are_parked) = (Vec::new(), None, false);
    let rest = each_message(context, request, count, |letter| {
        first.get_or_insert((letter.message_id, letter.offset));
        are_parked |= letter.state() == MessageState::Parked;
        if context.show.is_json() {
            context.show.json(&dead_letter::json(letter))?;
        } else {
            rows.push(dead_letter::row(letter, clock));
        }
        Ok(())
    })
    .await?;
    if context.show.is_json() {
        // The list is shown even if this lookup fails.
        if rest.is_some()
            && let Ok(summary) = counted(context, source, wanted).await
        {
            tell_more(context, &summary, count);
        }
        return Ok(());
    }
    if !rows.is_empty() {
        context.show.line(&dead_letter::table(&rows))?;
    }
    let summary = counting(source.calls(&context.client).summarize_failures(wanted)).await?;
    if summary.count() == 0 {
        return tell_none(context, source, filter).await;
    }
    tell_more(context, &summary, count);
    tell(context, source, &summary);
    let failures = dead_letter::by_failure(&summary);
    // Skip the failure summary for a single dead letter: the table already shows its failure.
    if summary.count() > 1 && !failures.is_empty() {
        show::remark(&format!(
            "their last failures:\n  {}",
            failures.join("\n  ")
        ));
    }
    if are_parked && let Some(why) = parked::why(context, source).await {
        context.remark(&why);
    }
    let (name, typed) = (source.typed(), filter::typed(filter));
    let id = first.map_or_else(
        || "ID".to_owned(),
        |(id, offset)| format!("{id} --offset {offset}"),
    );
    let hints = format!(
        "  show one:  ticketrail dead show {name} {id}\n  \
         redrive:   ticketrail dead redrive {name}{typed}\n  \
         delete:    ticketrail dead delete {name}{typed}"
    );
    context.remark(&hints);
    if failures.len() > 1 {
        show::remark(
            "  filter by failure: add --failure TEXT, --failure-pattern PATTERN or --failure-kind KIND",
        );
    }
    Ok(())
}

pub(super) async fn show(context: &Context, source: &Source, which: &OneLetter) -> Result {
    let letter = choice::one(context, source, which).await?;
    let text = dead_letter::whole(&letter, &source.queue, &source.group);
    context.done(&text, &dead_letter::json(&letter))?;
    let (name, id, offset) = (source.typed(), letter.message_id, letter.offset);
    let hints = format!(
        "redrive it: ticketrail dead redrive {name} --id {id} --offset {offset}; edit it first: ticketrail dead edit {name} {id} --offset \
             {offset}"
    );
    context.advise(&hints);
    Ok(())
}

pub(super) fn look(source: &Source, filter: Option<MessageFilter>) -> PeekRequest {
    PeekRequest {
        filter,
        dead_letters_only: true,
        ..source.peek()
    }
}

/// Counts the dead letters that match.
pub(super) async fn counted(
    context: &Context,
    source: &Source,
    filter: Option<MessageFilter>,
) -> Result<DeadLetterSummary> {
    counting(source.calls(&context.client).summarize_dead_letters(filter)).await
}

/// Waits for a summary. Where the cluster has to read each letter, that takes a while.
async fn counting(
    summary: impl Future<Output = Result<DeadLetterSummary, Error>>,
) -> Result<DeadLetterSummary> {
    let bar = spinner();
    if let Some(bar) = &bar {
        bar.set_message("counting");
    }
    let summary = summary.await;
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    // Report a failure as an incomplete read: no dead letter has been changed at this point.
    summary.map_err(|error| Failure::from(error).with_effect(Effect::Incomplete))
}

/// Prints a remark if there are more dead letters than the `shown` ones.
fn tell_more(context: &Context, summary: &DeadLetterSummary, shown: u32) {
    let all = summary.count();
    if all > u64::from(shown) {
        let (first, many) = (show_count(shown.into()), show_count(all));
        let text = format!("the first {first} of {many} are shown: -n {all} shows all");
        context.remark(&text);
    }
}

/// Reports how many dead letters there are, from where and why, and how many cannot be moved.
pub(super) fn tell(context: &Context, source: &Source, summary: &DeadLetterSummary) {
    context.remark(&dead_letter::counted(summary, &source.queue, &source.group));
    if summary.in_flight > 0 {
        let (are, stay) = match summary.in_flight {
            1 => ("is", "stays"),
            _ => ("are", "stay"),
        };
        let text = format!(
            "{} of them {are} leased by consumers, and {stay}: ticketrail lease list {}",
            show_count(summary.in_flight),
            source.typed()
        );
        context.remark(&text);
    }
}

/// Reports that there are no dead letters, and where else to look.
pub(super) async fn tell_none(context: &Context, source: &Source, filter: &LetterFilter) -> Result {
    if !filter::typed(filter).is_empty() {
        let all = counted(context, source, None).await?;
        if all.count() > 0 {
            context.remark(&format!("no dead letter in {source} matches"));
            tell(context, source, &all);
            return Ok(());
        }
    }
    let found = source.get(&context.client).await?;
    let settings = found.settings.unwrap_or_default();
    let elsewhere = match Target::of(&settings) {
        Some(Target::Queue(target)) if target != source.queue => format!(
            "; it sends its dead letters to `{target}`: ticketrail dead list {}",
            quoted(target)
        ),
        Some(Target::Exchange(exchange)) => format!(
            "; it sends its dead letters to exchange `{exchange}`: ticketrail binding list --exchange {}",
            quoted(exchange)
        ),
        _ if found.stream.is_some() => format!(
            "; each of its groups has its own: ticketrail dead list {} --group GROUP",
            source.typed()
        ),
        _ => String::new(),
    };
    context.remark(&format!("{source} has no dead letters{elsewhere}"));
    Ok(())
}
