//! The status of a message. Notes, tracebacks and results are a worker's text, and are never printed raw.

use ticketrail_client::proto::Progress;
use ticketrail_client::{MessageStatus, MessageStatusKind as Kind};
use ticketrail_views::json::status::kind_words;
use ticketrail_views::text::units::show_bytes;

use super::message::{block, shorten};
use super::{dead_letter, failures, name, only_if, pairs, quoted, second};

pub(crate) use ticketrail_views::json::status::json;

/// How many characters of a note fit beside a progress bar.
const NOTE_CHARS: usize = 50;

/// The whole status of a message that was published to `queue`.
pub(crate) fn whole(status: &MessageStatus, queue: &str) -> String {
    let id = only_if(status.message_id != 0, || status.message_id.to_string());
    let time = |time: &Option<_>| only_if(time.is_some(), || second(time.as_ref()));
    let in_flight = status.kind() == Kind::InFlight;
    let result = status.result.as_ref().map(|result| {
        let size = show_bytes(result.body.len() as u64);
        match result.content_type.as_str() {
            "" => size,
            content_type => format!("{size}, {}", name(content_type)),
        }
    });
    let dropped = || format!("dropped: {}", name(&status.result_dropped));
    let result = result.unwrap_or_else(|| only_if(!status.result_dropped.is_empty(), dropped));
    let mut lines = vec![
        ("message", id),
        ("status", words(status)),
        (
            "now in",
            only_if(status.queue != queue, || name(&status.queue)),
        ),
        ("worker", worker(status)),
        ("lease ends", only_if(in_flight, || time(&status.until))),
        (
            "progress",
            status.progress.as_ref().map(progress).unwrap_or_default(),
        ),
        (
            "failures",
            status
                .failures
                .as_ref()
                .map(failures::text)
                .unwrap_or_default(),
        ),
        ("published", time(&status.published_at)),
        ("ended", time(&status.ended_at)),
        ("result", result),
    ];
    lines.retain(|(_, value)| !value.is_empty());
    let body = status.result.as_ref().map(|result| &result.body[..]);
    let text = body.map_or(Ok(status.traceback.as_str()), std::str::from_utf8);
    match text.map(block) {
        Ok(text) if !text.is_empty() => format!("{}\n\n{text}", pairs(&lines)),
        _ => pairs(&lines),
    }
}

/// The state of a message in a few words: `in flight, attempt 2`.
pub(crate) fn words(status: &MessageStatus) -> String {
    let (kind, until) = (kind_words(status.kind()), second(status.until.as_ref()));
    match status.kind() {
        Kind::Delayed => format!("{kind} until {until}"),
        Kind::Retrying => format!("{kind} at {until}"),
        Kind::InFlight => {
            let cancelled = only_if(status.cancel_requested, || ", cancel requested".to_owned());
            format!("{kind}, attempt {}{cancelled}", status.delivery_count)
        }
        Kind::Dead => format!("{kind}: {}", dead_letter::in_words(status.death_reason())),
        _ => kind.to_owned(),
    }
}

/// The text beside a progress bar.
pub(crate) fn in_short(status: &MessageStatus) -> String {
    let note = status.progress.as_ref().and_then(|it| it.note.as_deref());
    match note.filter(|note| !note.is_empty()) {
        Some(note) => format!("{}: {}", words(status), shorten(note, NOTE_CHARS)),
        None => words(status),
    }
}

/// `40 %: page 80`.
pub(super) fn progress(progress: &Progress) -> String {
    // Round down, so that 100 % means finished. The cluster counts in millionths.
    let percent = |fraction: f64| format!("{} %", (fraction * 1e6).round() as u64 / 10_000);
    let note = progress.note.as_deref().filter(|note| !note.is_empty());
    let parts = progress.fraction.map(percent).into_iter();
    Vec::from_iter(parts.chain(note.map(name))).join(": ")
}

fn worker(status: &MessageStatus) -> String {
    match (status.consumer_name.as_str(), status.client.as_str()) {
        ("", one) | (one, "") => name(one),
        (consumer, client) => format!("{} at {}", name(consumer), name(client)),
    }
}

/// What the user can do next, where that is not obvious.
pub(crate) fn next_step(status: &MessageStatus, queue: &str) -> Option<String> {
    let (id, typed) = (status.message_id, quoted(queue));
    Some(match status.kind() {
        Kind::Dead if status.queue.is_empty() => return None,
        Kind::Dead => {
            let place = quoted(&status.queue);
            format!(
                "see it: ticketrail dead show {place} {id}\ntry it again: ticketrail dead redrive {place} --id {id}"
            )
        }
        Kind::Gone => format!(
            "`{}` does not have this message, and does not remember how it ended; to keep that for a day: ticketrail queue update {typed} --keep-results 1d",
            name(queue)
        ),
        Kind::NeverPublished if id != 0 => {
            format!("look for it in all queues: ticketrail message search {id}")
        }
        Kind::Done if std::str::from_utf8(&status.result.as_ref()?.body).is_err() => {
            format!(
                "the result is not text; save it: ticketrail message status {typed} {id} --raw > FILE"
            )
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::IntoJobResult;

    #[test]
    fn a_worker_cannot_command_the_terminal() {
        let odd = "a\u{1b}[2J\nb";
        let running = MessageStatus {
            kind: Kind::InFlight.into(),
            consumer_name: odd.to_owned(),
            traceback: odd.to_owned(),
            progress: Some(Progress {
                fraction: Some(0.29),
                note: Some(odd.to_owned()),
            }),
            ..MessageStatus::default()
        };
        let done = MessageStatus {
            result: odd.into_job_result(),
            ..MessageStatus::default()
        };
        assert!(whole(&running, "q").contains("29 %: "));
        assert!(whole(&done, "q").ends_with("\n\na\\u{1b}[2J\nb"));
        for text in [whole(&running, "q"), whole(&done, "q"), in_short(&running)] {
            assert!(!text.contains('\u{1b}'), "{text}");
        }
    }
}
