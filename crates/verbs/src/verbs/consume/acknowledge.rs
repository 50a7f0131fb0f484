//! Prints messages, and acknowledges each once it has reached the reader.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use ticketrail_client::{CancellationToken, Consumer, Error, Leased, SettleOutcome, Settling};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::super::receive::{acknowledged_text, is_settled};
use super::{all_in_time, give_back, is_only, printed};
use crate::args::Consume;
use crate::failure::Result;
use crate::invocation::Context;
use crate::show::output::{LEFT_MAX, Output};
use crate::show::remark;

/// The default maximum of messages held at a time.
pub(super) const PREFETCH: u32 = 200;
/// How long the reader may block the output of a message: the same as a command's default time limit.
const BLOCKED_MAX: Duration = Duration::from_secs(60 * 60);
/// How long to wait at shutdown for the message being printed: longer than a live reader may leave it unread.
const LAST_MAX: Duration = LEFT_MAX.saturating_mul(2);

/// Returns how many messages were acknowledged.
pub(super) async fn run(
    context: &Context,
    args: &Consume,
    prefetch: u32,
    mut consumer: Consumer,
    stop: &CancellationToken,
) -> Result<u64> {
    let mut printer = Printer::start(is_only(args));
    let mut messages = Messages {
        context,
        args,
        prefetch,
        asked_for: prefetch,
        seen: 0,
        held: VecDeque::new(),
        lease: Duration::ZERO,
        moved: Instant::now(),
        is_stuck: false,
        arrived: 0,
        answers: FuturesUnordered::new(),
        acknowledged: 0,
        lost: 0,
    };
    let taken = messages.take(&mut consumer, &mut printer, stop).await;
    // Stop first, or the released messages would be delivered here again.
    consumer.stop();
    let (arrived, all_printed) = printer.end().await;
    messages.acknowledge(arrived);
    let given_back = give_back(messages.held.drain(..)).await;
    let answered = messages.all_answered().await;
    let closed = consumer.close().await;
    remark(&acknowledged_text(messages.acknowledged, given_back));
    taken?;
    answered?;
    closed?;
    all_in_time(messages.lost)?;
    all_printed?;
    Ok(messages.acknowledged)
}

/// The messages that were taken, in the order in which they are printed.
struct Messages<'a> {
    context: &'a Context,
    args: &'a Consume,
    /// The maximum number of messages held at a time, and the limit last set on the consumer.
    prefetch: u32,
    asked_for: u32,
    /// The number of messages accepted for printing.
    seen: u64,
    /// The messages that have not reached the reader yet.
    held: VecDeque<Leased>,
    /// How long a lease lasts.
    lease: Duration,
    /// The time of the last progress: a message reached the reader, or a message was received while none was held.
    moved: Instant,
    /// Whether the reader has stalled, so that only the message being printed is held.
    is_stuck: bool,
    /// How many messages have reached the reader.
    arrived: u64,
    /// The pending acknowledgements.
    answers: FuturesUnordered<Settling>,
    acknowledged: u64,
    lost: u64,
}

impl Messages<'_> {
    async fn take(
        &mut self,
        consumer: &mut Consumer,
        printer: &mut Printer,
        stop: &CancellationToken,
    ) -> Result {
        loop {
            let wants_more = self.args.count.is_none_or(|count| self.seen < count);
            let is_done = self.held.is_empty() && self.answers.is_empty();
            if is_done && !wants_more {
                return Ok(());
            }
            let takes = wants_more && !self.is_stuck;
            self.hold_at_most(if takes { self.prefetch } else { 1 }, consumer);
            let can_print = printer.texts.capacity() > 0;
            let idle = self.args.idle.filter(|_| is_done);
            let stuck_at = self.stuck_at();
            tokio::select! {
                delivery = consumer.next(), if can_print || !takes => match delivery {
                    Some(delivery) if takes => self.print(delivery?, printer),
                    // No more messages are wanted, but this delivery was already in flight: release it.
                    Some(delivery) => drop(delivery?.release()),
                    None => return Ok(()),
                },
                changed = printer.arrived.changed() => match changed {
                    Ok(()) => {
                        let arrived = *printer.arrived.borrow();
                        self.acknowledge(arrived);
                    }
                    // The printer thread has stopped; `Printer::end` will return its error.
                    Err(_) => return Ok(()),
                },
                Some(answer) = self.answers.next(), if !self.answers.is_empty() => {
                    self.note(answer)?;
                }
                () = sleep_until(stuck_at.unwrap_or(self.moved)), if stuck_at.is_some() => {
                    self.give_back_unprinted(printer, consumer);
                }
                () = sleep(idle.unwrap_or_default()), if idle.is_some() => return Ok(()),
                () = stop.cancelled() => return Ok(()),
            }
        }
    }

    /// Limits the consumer to `count` held messages.
    fn hold_at_most(&mut self, count: u32, consumer: &Consumer) {
        if self.asked_for != count {
            self.asked_for = count;
            consumer.set_prefetch(count);
        }
    }

    /// When the reader counts as stalled: after one lease duration without progress.
    fn stuck_at(&self) -> Option<Instant> {
        let waits = !self.held.is_empty() && !self.is_stuck;
        waits.then(|| self.moved + self.lease.max(LAST_MAX))
    }

    /// Releases the unprinted messages to other consumers. Only the one being printed is kept, until the reader resumes.
    fn give_back_unprinted(&mut self, printer: &Printer, consumer: &Consumer) {
        self.is_stuck = true;
        // Lower the limit first, or the released messages would be delivered here again.
        self.hold_at_most(1, consumer);
        let begun = self.held.len().saturating_sub(printer.withdraw());
        for delivery in self.held.drain(begun..) {
            self.seen -= 1;
            drop(delivery.release());
        }
    }

    fn print(&mut self, delivery: Leased, printer: &Printer) {
        if self.held.is_empty() {
            self.moved = Instant::now();
        }
        self.seen += 1;
        self.lease = self.lease.max(delivery.lease_remaining());
        let text = printed(self.context, self.args, &delivery);
        self.held.push_back(delivery);
        // The channel has room, as this is its only sender. If the printer has stopped, the message is released later with the rest of `held`.
        let _ = printer.texts.try_send(text);
    }

    /// Acknowledges the messages that have reached the reader; `arrived` is the running total.
    fn acknowledge(&mut self, arrived: u64) {
        self.moved = Instant::now();
        self.is_stuck = false;
        while self.arrived < arrived
            && let Some(delivery) = self.held.pop_front()
        {
            self.arrived += 1;
            self.answers.push(delivery.ack());
        }
    }

    fn note(&mut self, answer: Result<SettleOutcome, Error>) -> Result {
        match is_settled(answer?) {
            true => self.acknowledged += 1,
            false => self.lost += 1,
        }
        Ok(())
    }

    async fn all_answered(&mut self) -> Result {
        while let Some(answer) = self.answers.next().await {
            self.note(answer)?;
        }
        Ok(())
    }
}

/// A thread that prints, so that leases are extended and signals handled while the reader is slow.
struct Printer {
    texts: mpsc::Sender<Vec<u8>>,
    /// The texts that the thread has not started to print.
    waiting: Arc<Mutex<mpsc::Receiver<Vec<u8>>>>,
    /// How many texts have reached the reader.
    arrived: watch::Receiver<u64>,
    /// Cancelled to make the thread stop printing.
    ended: CancellationToken,
    thread: JoinHandle<io::Result<()>>,
}

impl Printer {
    fn start(is_only: bool) -> Self {
        let (texts, waiting) = mpsc::channel(PREFETCH as usize);
        let waiting = Arc::new(Mutex::new(waiting));
        let to_print = Arc::clone(&waiting);
        let (told, arrived) = watch::channel(0);
        let ended = CancellationToken::new();
        let until = ended.clone();
        Self {
            texts,
            waiting,
            arrived,
            ended,
            thread: tokio::task::spawn_blocking(move || {
                let output = Output::standard(is_only)?;
                print(output, &to_print, &told, &until)
            }),
        }
    }

    /// Withdraws the texts that are not being printed yet, and returns their number.
    fn withdraw(&self) -> usize {
        // If the thread holds the lock, it is waiting for a text, so none is queued.
        let Ok(mut waiting) = self.waiting.try_lock() else {
            return 0;
        };
        std::iter::from_fn(|| waiting.try_recv().ok()).count()
    }

    /// Stops printing. Returns how many texts reached the reader, and the write error, if there was one.
    async fn end(self) -> (u64, io::Result<()>) {
        self.ended.cancel();
        drop(self.texts);
        let result = match timeout(LAST_MAX, self.thread).await {
            Ok(ended) => ended.unwrap_or_else(|error| Err(io::Error::other(error))),
            // Timed out: the message being printed will be redelivered, although the reader may still read it.
            Err(_) => Ok(()),
        };
        let arrived = *self.arrived.borrow();
        (arrived, result)
    }
}

fn print(
    mut output: Output,
    texts: &Mutex<mpsc::Receiver<Vec<u8>>>,
    arrived: &watch::Sender<u64>,
    until: &CancellationToken,
) -> io::Result<()> {
    while let Some(text) = next(texts)
        && !until.is_cancelled()
    {
        output.deliver(&text, BLOCKED_MAX)?;
        arrived.send_modify(|arrived| *arrived += 1);
    }
    Ok(())
}

fn next(texts: &Mutex<mpsc::Receiver<Vec<u8>>>) -> Option<Vec<u8>> {
    let mut texts = texts
        .lock()
        .expect("nothing panics while it holds this lock");
    texts.blocking_recv()
}
