//! `ticketrail consume`: print messages as they come, or hand them to a command.

mod acknowledge;
mod command;
mod exclusive;
mod exec;
mod last_line;
mod preview;
mod relay;
mod variables;

use std::sync::Arc;

use ticketrail_client::proto::{Queue, Right};
use ticketrail_client::{CancellationToken, Consumer, Error, Leased, Settling, Worker};
use ticketrail_views::text::units::{count_of, show_count};

use super::receive::is_settled;
use crate::args::Consume;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::invocation::rights::may_here;
use crate::process::signals;
use crate::queues::source::Source;
use crate::show::{message, remark};
use command::Commands;
use exec::Exec;

/// The upper bound of the default prefetch. An explicit `--prefetch` may exceed it.
const PREFETCH_MAX: u32 = 10_000;

/// The running consumer, which either prints messages or executes a command for each.
enum Started {
    Printing(Consumer),
    Executing(Worker, Arc<Exec>),
}

pub(super) async fn run(context: &Context, mut args: Consume) -> Result {
    // `--exclusive` implies `--ack` when printing: an exclusive queue has no other consumers to leave the messages for.
    args.ack |= args.exclusive && args.exec.is_none();
    let commands = Commands::default();
    let running = commands.clone();
    let stop = signals::watch(move || running.kill());
    let exec = args
        .exec
        .as_ref()
        .map(|command| Exec::new(context, &args, command, commands, &stop));
    let Some(started) = stop.run_until_cancelled(start(context, &args, exec)).await else {
        return all_counted(&args, 0);
    };
    let started = started.map_err(|error| exclusive::refused(&args.queue, error))?;
    let mut lost = None;
    if args.exclusive {
        let queue = match &started {
            Started::Printing(consumer) => consumer.queue(),
            Started::Executing(worker, _) => worker.queue(),
        };
        args.queue = queue.name();
        lost = Some(exclusive::watch(context, queue, &stop));
    }
    let done = consume(context, &args, started, &stop).await;
    if lost.is_some_and(|lost| lost.is_cancelled()) {
        return Err(exclusive::lost(&args.queue));
    }
    let done = done?;
    if args.idle.is_some() && !args.exclusive && !stop.is_cancelled() {
        tell_delayed(context, &source(&args)).await;
    }
    all_counted(&args, done)
}

async fn start(
    context: &Context,
    args: &Consume,
    exec: Option<Arc<Exec>>,
) -> Result<Started, Error> {
    let usual_name = || format!("ticketrail consume ({})", std::process::id());
    let mut consumer = context
        .client
        .consumer(&args.queue)
        .group(source(args).group)
        .exclusive(args.exclusive)
        .prefetch(prefetch(args))
        .auto_extend(true)
        .name(args.name.clone().unwrap_or_else(usual_name))
        .wait_for_ready(false)
        .give_up_after(context.global.timeout);
    if let Some(bytes) = args.prefetch_bytes {
        consumer = consumer.prefetch_bytes(bytes);
    }
    if let Some(messages) = args.key_prefetch {
        consumer = consumer.key_prefetch(messages);
    }
    if let Some(priority) = args.consumer_priority {
        consumer = consumer.priority(priority);
    }
    Ok(match exec {
        Some(exec) => Started::Executing(exec.start(consumer, args).await?, exec),
        None => Started::Printing(consumer.start().await?),
    })
}

/// Returns how many messages were handled.
async fn consume(
    context: &Context,
    args: &Consume,
    started: Started,
    stop: &CancellationToken,
) -> Result<u64> {
    // If the lookup fails, nothing is said about the queue.
    let source = source(args);
    // Check the `watch` right first: a user who may publish can own an exclusive queue without any permission on its name.
    let queue =
        match !args.exclusive || may_here(&context.client, Right::Watch, &args.queue, "").await {
            true => source.get(&context.client).await.unwrap_or_default(),
            false => Queue::default(),
        };
    if queue.paused {
        remark(&super::queue::paused(&source));
    }
    super::queue::tell_blocked(context, &source, &queue).await;
    match started {
        Started::Executing(worker, exec) => exec.run(worker, source, stop).await,
        Started::Printing(consumer) if args.ack => {
            acknowledge::run(context, args, prefetch(args), consumer, stop).await
        }
        Started::Printing(consumer) => {
            preview::run(context, args, prefetch(args), consumer, stop).await
        }
    }
}

/// A signal is the usual end of a consumer, but a failure if it has handled fewer messages than --count asks for.
fn all_counted(args: &Consume, done: u64) -> Result {
    match (args.count, signals::first()) {
        (Some(count), Some(by)) if done < count => Err(Failure::Stopped {
            by,
            text: format!(
                "stopped after {} of {}",
                show_count(done),
                count_of(count, "message")
            ),
        }),
        _ => Ok(()),
    }
}

/// Reports the delayed messages, because an idle exit looks as if all work was done.
async fn tell_delayed(context: &Context, source: &Source) {
    // The command has succeeded, so a failure of this lookup is ignored.
    let stats = source.calls(&context.client).stats().await;
    let stats = stats.unwrap_or_default();
    if let Some(text) = super::queue::keys::all_wait(context, source, &stats) {
        remark(&text);
    }
    let delayed = stats.delayed;
    if delayed > 0 {
        remark(&format!(
            "{} of {source} will be ready after a while",
            count_of(delayed, "message")
        ));
    }
}

fn source(args: &Consume) -> Source {
    Source::given(&args.queue, &args.in_group)
}

fn prefetch(args: &Consume) -> u32 {
    let wanted = match (&args.exec, args.ack) {
        (Some(_), _) => u32::from(args.jobs) * args.key_prefetch.unwrap_or(1),
        (None, true) => acknowledge::PREFETCH,
        (None, false) => return preview::held_max(args),
    };
    let count = args
        .count
        .map_or(wanted, |count| u32::try_from(count).unwrap_or(u32::MAX));
    args.prefetch
        .unwrap_or_else(|| wanted.min(count).clamp(1, PREFETCH_MAX))
}

/// A message as it is printed.
fn printed(context: &Context, args: &Consume, delivery: &Leased) -> Vec<u8> {
    message::printed(delivery, (context.show, args.raw), message::delivery_line)
}

/// Whether the output is exactly one body and nothing else.
fn is_only(args: &Consume) -> bool {
    args.raw && args.count == Some(1)
}

/// Releases messages without counting their deliveries, and returns their number.
async fn give_back(held: impl Iterator<Item = Leased>) -> u64 {
    let releases: Vec<Settling> = held.map(Leased::release).collect();
    let mut given_back = 0;
    for release in releases {
        given_back += u64::from(release.await.is_ok_and(is_settled));
    }
    given_back
}

/// Fails if any settlement came too late.
fn all_in_time(lost: u64) -> Result {
    match lost {
        0 => Ok(()),
        lost => Err(Failure::Refused(format!(
            "{} could not be settled: the lease had ended, and they may be redelivered",
            count_of(lost, "message")
        ))),
    }
}
