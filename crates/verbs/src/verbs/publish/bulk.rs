//! Publishes many messages in order over one gRPC stream, and stops at the first that is refused.

use std::pin::pin;
use std::time::{Duration, Instant};

use indicatif::ProgressBar;
use ticketrail_client::{Confirm, Error, Producer};
use ticketrail_views::text::units::{count_of, show_about, show_count};
use tokio::signal::unix::SignalKind;
use tokio::sync::mpsc;

use super::delayed::{self, Waiting};
use super::input::{Input, InputPosition};
use super::resume_advice::{left_out, refused, stopped};
use super::resume_check::{self, ProducerState};
use super::{Context, destination_json, keys, publication};
use crate::args::Publish;
use crate::failure::{Failure, Result};
use crate::process::signals;
use crate::records::Records;
use crate::show;

/// The capacity of the channel of pending confirms. It exceeds the number of messages that can be unconfirmed at once.
const CONFIRMS_AHEAD: usize = 4_096;
/// How long to wait after a signal for outstanding confirms.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(2);
/// How often to check whether publishing has stalled.
const LOOK_EVERY: Duration = Duration::from_millis(500);
const PROGRESS: &str = "{spinner} {human_pos} stored   {rate}{msg}";

pub(super) async fn publish(context: &Context, args: &Publish, records: Records) -> Result {
    let opened = resume_check::open(context, args).await?;
    let stored_before = opened.last_sequence();
    let mut input = Input::new(args, records);
    while input.taken() < args.skip && input.next().await?.is_some() {}
    let before = ProducerState {
        context,
        args,
        producer: &opened,
    };
    let corrected = tokio::select! {
        biased;
        corrected = before.compare(&mut input) => corrected?,
        by = signals::stop_signal() => return Err(stopped(args, by, &Tally::default())),
    };
    resume_check::tell(context, args, stored_before);
    let producer = context
        .client
        .producer()
        .opened(opened)
        .strict(true)
        .give_up_after(context.global.timeout)
        .start()
        .await?;
    let started = Instant::now();
    let (confirms, waiting) = mpsc::channel(CONFIRMS_AHEAD);
    let bar = show::progress(None, PROGRESS);
    let has_ids = keys::has_ids(&args.keys);
    let counting = tokio::spawn(count(waiting, delayed::is_any(args), has_ids, bar.clone()));
    let (sent, by, counted) = {
        let mut publishing = pin!(async {
            let (sent, by) = tokio::select! {
                sent = send(args, &producer, &mut input, confirms) => (sent, None),
                by = signals::stop_signal() => (Ok(()), Some(by)),
            };
            (sent, by, counting.await)
        });
        let mut seen = Seen::default();
        loop {
            tokio::select! {
                biased;
                done = &mut publishing => break done,
                () = tokio::time::sleep(LOOK_EVERY) => seen.look(&producer, bar.as_ref()),
            }
        }
    };
    let mut tally = counted.map_err(|error| Failure::local("counting", error))?;
    (tally.corrected, tally.unfinished) = (corrected, input.unfinished());
    let reported = report(context, args, &tally, started.elapsed(), stored_before);
    if let Some((place, error)) = tally.failed.take() {
        return Err(refused(args, place, error));
    }
    if let Some(by) = by.or(tally.given_up) {
        return Err(stopped(args, by, &tally));
    }
    sent?;
    reported?;
    Ok(producer.close().await?)
}

/// Sends message after message until the input or the producer ends.
async fn send(
    args: &Publish,
    producer: &Producer,
    input: &mut Input<'_>,
    confirms: mpsc::Sender<(InputPosition, Confirm)>,
) -> Result {
    while let Some((place, body)) = input.next().await? {
        // Reserve the confirm's slot before sending, so that every sent message is counted even if this future is cancelled.
        let Ok(permit) = confirms.reserve().await else {
            break;
        };
        // If the producer has ended, one of the confirms has the reason.
        let Ok(confirm) = producer.send(publication(args, body)).await else {
            break;
        };
        permit.send((place, confirm));
    }
    Ok(())
}

/// What has become of the new messages so far.
#[derive(Debug, Default)]
pub(super) struct Tally {
    stored: u64,
    /// Messages that were confirmed but reached no queue.
    dropped: u64,
    /// Messages that had been stored before.
    duplicates: u64,
    /// The ids of the stored messages that are delayed.
    ids: Waiting,
    /// The last stored message.
    pub(super) last: Option<InputPosition>,
    failed: Option<(InputPosition, Error)>,
    /// The stop signal, if waiting for confirms timed out after it. `unconfirmed` counts the confirms that were still missing.
    given_up: Option<SignalKind>,
    pub(super) unconfirmed: u64,
    /// Earlier messages that had changed, and were published again.
    corrected: u64,
    /// The last message of the input, if it is still being written.
    unfinished: Option<InputPosition>,
}

/// Awaits and counts the confirms in order, until the first error.
async fn count(
    mut waiting: mpsc::Receiver<(InputPosition, Confirm)>,
    are_delayed: bool,
    has_ids: bool,
    bar: Option<ProgressBar>,
) -> Tally {
    let mut tally = Tally::default();
    let mut too_late = pin!(async {
        let by = signals::stop_signal().await;
        tokio::time::sleep(CONFIRMED_WITHIN).await;
        by
    });
    loop {
        let next = async {
            let (place, confirm) = waiting.recv().await?;
            Some((place, confirm.await))
        };
        tokio::select! {
            biased;
            confirmed = next => match confirmed {
                Some((place, Ok(published))) => {
                    tally.stored += 1;
                    tally.dropped += u64::from(published.queues == 0 && !published.duplicate);
                    tally.duplicates += u64::from(published.duplicate);
                    // Keep ids only for delayed messages: with concurrent publishers few ids merge into ranges, so each takes memory.
                    if are_delayed && !super::is_deduplicated(has_ids, &published) {
                        tally.ids.add(&published);
                    }
                    tally.last = Some(place);
                }
                Some((place, Err(error))) => {
                    tally.failed = Some((place, error));
                    break;
                }
                None => break,
            },
            by = &mut too_late => {
                tally.given_up = Some(by);
                // Count the confirm that was being awaited, plus those still queued.
                tally.unconfirmed = 1 + waiting.len() as u64;
                break;
            }
        }
        if let Some(bar) = &bar {
            bar.set_position(tally.stored);
        }
    }
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    tally
}

fn report(
    context: &Context,
    args: &Publish,
    tally: &Tally,
    elapsed: Duration,
    stored_before: u64,
) -> Result {
    let rate = tally.stored as f64 / elapsed.as_secs_f64().max(0.001);
    let dropped = if args.optional { tally.dropped } else { 0 };
    // Without deduplication ids, a duplicate can only come from this command's own retry, so it counts as stored.
    let has_ids = keys::has_ids(&args.keys);
    let duplicates = if has_ids { tally.duplicates } else { 0 };
    let stored = tally.stored - dropped - duplicates;
    if context.show.is_json() {
        let mut object = destination_json(args);
        object["stored"] = stored.into();
        object["stored_before"] = stored_before.into();
        object["seconds"] = (elapsed.as_millis() as f64 / 1000.0).into();
        object["messages_per_second"] = rate.round().into();
        if args.optional {
            object["dropped"] = dropped.into();
        }
        if has_ids {
            object["duplicates"] = duplicates.into();
        }
        if !args.correct.is_empty() {
            object["corrected"] = tally.corrected.into();
        }
        if args.whole_lines {
            object["unfinished_line"] = tally.unfinished.map(|place| place.line).into();
        }
        if delayed::is_any(args) {
            object["message_ids"] = tally.ids.json();
        }
        return Ok(context.show.json(&object)?);
    }
    let place = match &args.exchange {
        Some(exchange) => format!("through `{exchange}`"),
        None => format!("in `{}`", args.key),
    };
    let mut sentence = format!("{} stored {place}", count_of(stored, "message"));
    if stored > 0 {
        let rate = show_count(rate.round() as u64);
        let ready = delayed::in_words(args);
        sentence.push_str(&format!(" in {} ({rate}/s){ready}", show_about(elapsed)));
    }
    if duplicates > 0 {
        let count = show_count(duplicates);
        sentence.push_str(&format!("; {count} had been stored before"));
    }
    context.show.line(&sentence)?;
    super::tell_deduplicated(context, args, duplicates);
    delayed::tell(context, args, &tally.ids);
    if dropped > 0 {
        show::remark(&dropped_in_words(dropped, stored));
    }
    if let Some(place) = tally.unfinished.filter(|_| tally.failed.is_none()) {
        show::remark(&left_out(args, place));
    }
    Ok(())
}

fn dropped_in_words(dropped: u64, stored: u64) -> String {
    let more = if stored > 0 { " more" } else { "" };
    let were = if dropped == 1 { "was" } else { "were" };
    let dropped = show_count(dropped);
    format!("{dropped}{more} reached no queue, and {were} dropped")
}

/// The state at the previous check.
#[derive(Debug, Default)]
struct Seen {
    stored: u64,
    /// How often the queue was found to be full.
    full: u64,
}

impl Seen {
    /// Adds a note to the progress bar if publishing has stalled because the queue is full.
    fn look(&mut self, producer: &Producer, bar: Option<&ProgressBar>) {
        let Some(bar) = bar else { return };
        let (stored, full) = (bar.position(), producer.setbacks().queue_full);
        if stored != self.stored {
            bar.set_message("");
        } else if full != self.full {
            bar.set_message("   waiting, because the queue is full or its namespace at its quota");
        }
        *self = Self { stored, full };
    }
}
