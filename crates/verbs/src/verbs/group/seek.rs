//! `ticketrail group seek`: moves a group's position, and reports, before and after, what is redelivered and what is skipped.

use ticketrail_client::proto::{Group, SeekGroupResponse};
use ticketrail_client::{Error, Reason};
use ticketrail_views::text::position::Position;
use ticketrail_views::text::times;
use ticketrail_views::text::units::{count_of, show_count};

use crate::args::Seek;
use crate::failure::{Failure, Result};
use crate::invocation::{Context, consent};
use crate::queues::position;
use crate::queues::source::Source;
use crate::show;

pub(super) async fn run(context: &Context, args: &Seek) -> Result {
    let source = Source::from(&args.group);
    let calls = source.calls(&context.client);
    let to = position::meant(context, &source.queue, args.to).await?;
    // Show how the time was interpreted, since the user may have omitted the time zone or the date.
    if let (Position::Time(_), Some(time)) = (args.to, position::time_shown(to)) {
        context.advise(&format!("--to means {time}"));
    }
    let before = match calls.get().await {
        // Continue: the seek will be refused, too, and its error names the right that the user needs.
        Err(error) if error.is(Reason::NotAllowed) => Group::default(),
        found => found.map_err(Failure::before_change)?,
    };
    let is_previewed = args.dry_run || (!args.yes && consent::can_ask());
    if is_previewed {
        let planned = calls
            .preview_seek(to)
            .await
            .map_err(Failure::before_change)?;
        let sentence = in_words(&source.group, &planned, time(&planned), false);
        warn(&before, &planned);
        if args.dry_run {
            return context.done(&sentence, &show::group::seek_json(&planned));
        }
        if !consent::ask(context, format!("{sentence}\nmove it?")).await? {
            return Err(Failure::Refused("the group was not moved".to_owned()));
        }
    }
    let moved = calls.seek(to).await;
    let moved = moved.map_err(|error| failure(&source, error))?;
    let sentence = in_words(&source.group, &moved, time(&moved), true);
    context.done(&sentence, &show::group::seek_json(&moved))?;
    if !is_previewed {
        warn(&before, &moved);
    }
    if moved.previous_offset != moved.offset {
        // Seeking back does not undo a seek: the group has forgotten which messages it had finished and which keys were waiting.
        let (seek, before) = (source.command("seek"), moved.previous_offset);
        context.advise(&format!(
                "a seek cannot be undone; see what going back would repeat and skip: {seek} --to {before} --dry-run"
            ),
        );
    }
    Ok(())
}

/// The failure of a seek, with a hint if the group may have moved.
pub(super) fn failure(source: &Source, error: Error) -> Failure {
    match error.is_outcome_unknown() {
        true => Failure::from(error).hint(format!("see where it is: {}", source.command("show"))),
        false => error.into(),
    }
}

/// Warns about a seek's surprising side effects: skipped unfinished messages, gaps in a key's order, and freed held keys.
fn warn(group: &Group, seek: &SeekGroupResponse) {
    if group.positions.len() > 1 {
        show::remark(
            "this seek moves the group in every partition; --partition moves it in only one",
        );
    }
    if seek.skipped > 0 && seek.previous_offset < group.next_offset {
        let oldest = seek.previous_offset;
        show::remark(&format!(
            "warning: this seek skips older messages that are leased, or wait for a retry or for their key; --to {oldest} includes them"
        ));
    }
    let waiting = group.stats.map_or(0, |stats| stats.waiting_for_key);
    if seek.skipped > 0 && waiting > 0 {
        show::remark(
            "warning: messages that wait for a skipped one with the same ordering key are delivered without it",
        );
    }
    let held = group.stats.map_or(0, |stats| stats.held_keys);
    if held > 0 {
        show::remark(&format!(
            "warning: this seek unblocks {}: a parked message before offset {} stays parked, and the later messages of its key are \
             delivered without it",
            count_of(held, "ordering key"),
            show_count(seek.offset)
        ));
    }
}

/// The time of the message at the group's new position; `None` at the end of the stream.
pub(super) fn time(seek: &SeekGroupResponse) -> Option<String> {
    times::show_with_zone(seek.time.as_ref()?)
}

pub(super) fn in_words(
    group: &str,
    seek: &SeekGroupResponse,
    time: Option<String>,
    is_done: bool,
) -> String {
    let counted = |count: u64, [one, many, would]: [&str; 3]| {
        let verb = match (is_done, count) {
            (false, _) => would,
            (true, 1) => one,
            (true, _) => many,
        };
        (count > 0).then(|| format!("{} {verb}", count_of(count, "message")))
    };
    let effects = [
        counted(
            seek.replayed,
            ["comes again", "come again", "would come again"],
        ),
        counted(
            seek.skipped,
            ["is skipped", "are skipped", "would be skipped"],
        ),
    ];
    let effects = effects
        .into_iter()
        .flatten()
        .reduce(|one, other| format!("{one}, and {other}"));
    format!(
        "group `{group}` {} on at offset {}{}: {}",
        if is_done { "goes" } else { "would go" },
        show_count(seek.offset),
        time.map_or_else(String::new, |time| format!(" of {time}")),
        effects
            .as_deref()
            .unwrap_or("nothing is repeated or skipped"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seek_says_what_comes_again_and_what_is_skipped() {
        let told = |replayed, skipped, time: Option<&str>, is_done| {
            let seek = SeekGroupResponse {
                offset: 18_220,
                replayed,
                skipped,
                ..Default::default()
            };
            in_words("billing", &seek, time.map(str::to_owned), is_done)
        };
        assert_eq!(
            told(41_007, 0, Some("2026-12-01 00:00:00 CET"), true),
            "group `billing` goes on at offset 18,220 of 2026-12-01 00:00:00 CET: 41,007 messages come again"
        );
        assert_eq!(
            told(1, 2, None, false),
            "group `billing` would go on at offset 18,220: 1 message would come again, and 2 messages would be skipped"
        );
        assert!(told(0, 1, None, true).ends_with(": 1 message is skipped"));
        assert!(told(0, 0, None, true).ends_with(": nothing is repeated or skipped"));
    }
}
