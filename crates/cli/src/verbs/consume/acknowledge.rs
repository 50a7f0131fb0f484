//! Printing messages, and acknowledging each that has arrived at whoever reads it.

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

use super::super::Context;
use super::super::receive::{acknowledged_text, is_settled};
use super::{all_in_time, give_back, is_only, printed};
use crate::args::Consume;
use crate::failure::Result;
use crate::show::output::{LEFT_MAX, Output};
use crate::show::remark;

/// The most messages that are held, unless said otherwise.
pub(super) const PREFETCH: u32 = 200;
/// How long the reader may block the output of a message: as long as a command may take, unless said otherwise.
const BLOCKED_MAX: Duration = Duration::from_secs(60 * 60);
/// How long the message that is being printed may take at the end: longer than it may be left by a reader that is there.
const LAST_MAX: Duration = LEFT_MAX.saturating_mul(2);

/// How many messages it acknowledged.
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
    // First: what goes back would otherwise come again.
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
    /// The most that are held at a time, and what the consumer was told of that.
    prefetch: u32,
    asked_for: u32,
    /// How many were taken to be printed.
    seen: u64,
    /// Those that have not arrived.
    held: VecDeque<Leased>,
    /// How long a lease lasts.
    lease: Duration,
    /// When the last one arrived, or was taken while there was no other.
    moved: Instant,
    /// None has arrived for so long that only the one is held that is being printed.
    is_stuck: bool,
    /// How many have arrived.
    arrived: u64,
    /// What becomes of their acknowledgements.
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
                    // It was on its way.
                    Some(delivery) => drop(delivery?.release()),
                    None => return Ok(()),
                },
                changed = printer.arrived.changed() => match changed {
                    Ok(()) => {
                        let arrived = *printer.arrived.borrow();
                        self.acknowledge(arrived);
                    }
                    // It cannot print any more, and says why when it is ended.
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

    /// Who holds that many gets no more.
    fn hold_at_most(&mut self, count: u32, consumer: &Consumer) {
        if self.asked_for != count {
            self.asked_for = count;
            consumer.set_prefetch(count);
        }
    }

    /// When whoever reads has taken nothing for a lease, if nothing moves before.
    fn stuck_at(&self) -> Option<Instant> {
        let waits = !self.held.is_empty() && !self.is_stuck;
        waits.then(|| self.moved + self.lease.max(LAST_MAX))
    }

    /// Others get what nobody reads here. Only what is being printed stays, until that goes on.
    fn give_back_unprinted(&mut self, printer: &Printer, consumer: &Consumer) {
        self.is_stuck = true;
        // First: what is given back would otherwise come again.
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
        // The channel is not full, as nobody else sends. If the printer has ended, this is given back with the others.
        let _ = printer.texts.try_send(text);
    }

    /// So many have arrived by now.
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

/// A thread that prints: whoever reads may be slow, and meanwhile leases are extended and signals heard.
struct Printer {
    texts: mpsc::Sender<Vec<u8>>,
    /// Those that it has not begun with.
    waiting: Arc<Mutex<mpsc::Receiver<Vec<u8>>>>,
    /// How many of them have arrived.
    arrived: watch::Receiver<u64>,
    /// Nothing more is to be printed.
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

    /// Takes back what it has not begun with; how many texts.
    fn withdraw(&self) -> usize {
        // Where it waits for the next text itself, there is none.
        let Ok(mut waiting) = self.waiting.try_lock() else {
            return 0;
        };
        std::iter::from_fn(|| waiting.try_recv().ok()).count()
    }

    /// Prints nothing more; how many texts have arrived, and what went wrong with the next one.
    async fn end(self) -> (u64, io::Result<()>) {
        self.ended.cancel();
        drop(self.texts);
        let result = match timeout(LAST_MAX, self.thread).await {
            Ok(ended) => ended.unwrap_or_else(|error| Err(io::Error::other(error))),
            // Somebody may still read it, and somebody else gets it again.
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
