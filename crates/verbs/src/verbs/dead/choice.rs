//! Selects exactly the dead letter that the user means. Copies of a message share an id, even in one queue; only the offset is unique.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use ticketrail_client::proto::{PeekRequest, PeekedMessage};
use ticketrail_client::{DeadLetterSummary, MessageFilter};
use ticketrail_views::text::units::show_count;

use super::Context;
use super::list::look;
use crate::args::OneLetter;
use crate::failure::{Effect, Failure, Result};
use crate::invocation::command_line::again;
use crate::queues::source::Source;
use crate::show::dead_letter::place;
use crate::verbs::queue::each_message;

/// The maximum number of dead letters with one id that are offered as choices.
const OFFERED_MAX: u32 = 50;
/// The maximum number of dead letters that are looked up by id.
const NAMED_MAX: u32 = 10_000;

/// Finds the single dead letter that the command refers to. If several match, the error lists a complete command for each.
pub(super) async fn one(
    context: &Context,
    source: &Source,
    letter: &OneLetter,
) -> Result<PeekedMessage> {
    let filter = MessageFilter {
        message_ids: Vec::from_iter(letter.id),
        offsets: Vec::from_iter(letter.offset),
        source_queue: letter.from.clone().unwrap_or_default(),
        ..MessageFilter::default()
    };
    let most = letter.offset.map_or(OFFERED_MAX, |_| 1);
    let mut found = all(context, look(source, Some(filter)), most).await?;
    let name = source.typed();
    if let [first, _, ..] = &found[..] {
        let id = first.message_id;
        let offered = found.iter().map(|letter| {
            let command = again(&[], &["--offset", &letter.offset.to_string()]);
            format!("\n  {}: {command}", place(letter))
        });
        let offered: String = offered.collect();
        return Err(Failure::Refused(format!(
            "several dead letters in {source} have the id {id}: choose one{offered}"
        )));
    }
    found.pop().ok_or_else(|| {
        let named = [
            letter.id.map(|id| format!(" {id}")),
            letter.offset.map(|offset| format!(" at offset {offset}")),
            letter.from.as_ref().map(|from| format!(" from `{from}`")),
        ];
        let named: String = named.into_iter().flatten().collect();
        Failure::Refused(format!(
            "{source} has no dead letter{named}\n  list its dead letters: ticketrail dead list {name}"
        ))
    })
}

/// Looks up the dead letters that `filter` names by id or offset; returns false if none of them exists. Warns about shared ids.
/// For offsets, adds the ids found to `filter`, so that it cannot match other messages if the queue is recreated.
pub(super) async fn named(
    context: &Context,
    source: &Source,
    filter: &mut MessageFilter,
) -> Result<bool> {
    if filter.message_ids.is_empty() && filter.offsets.is_empty() {
        return Ok(true);
    }
    let request = PeekRequest {
        without_bodies: true,
        ..look(source, Some(filter.clone()))
    };
    let found = all(context, request, NAMED_MAX).await;
    let found = found.map_err(|failure| failure.with_effect(Effect::Nothing))?;
    let mut by_id: BTreeMap<u64, Vec<&PeekedMessage>> = BTreeMap::new();
    for letter in &found {
        by_id.entry(letter.message_id).or_default().push(letter);
    }
    if !filter.offsets.is_empty() {
        filter.message_ids = by_id.into_keys().collect();
        return Ok(!found.is_empty());
    }
    for (id, letters) in by_id.iter().filter(|(_, letters)| letters.len() > 1) {
        let count = show_count(letters.len() as u64);
        let places = letters
            .iter()
            .map(|letter| format!("\n  {}", place(letter)));
        let places: String = places.collect();
        let text = format!(
            "{count} dead letters have the id {id}, and all are selected; --offset chooses one{places}"
        );
        context.remark(&text);
    }
    Ok(!found.is_empty())
}

/// A filter for the dead letters that were counted, excluding later ones: the user may take long to confirm their number.
pub(super) fn as_counted(
    filter: Option<MessageFilter>,
    counted: &DeadLetterSummary,
) -> Option<MessageFilter> {
    let times = counted.groups.iter().filter_map(|group| group.last_time);
    let last = times
        .filter_map(|time| SystemTime::try_from(time).ok())
        .max();
    let mut filter = filter.unwrap_or_default();
    if let Some(last) = last {
        filter.died_before = Some((last + Duration::from_millis(1)).into());
    }
    Some(filter)
}

async fn all(context: &Context, request: PeekRequest, most: u32) -> Result<Vec<PeekedMessage>> {
    let mut found = Vec::new();
    each_message(context, request, most, |letter| {
        found.push(letter.clone());
        Ok(())
    })
    .await?;
    Ok(found)
}
