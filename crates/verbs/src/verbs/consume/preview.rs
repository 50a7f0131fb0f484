//! Previews a queue: prints messages (one screenful at a terminal), holds their leases for a while, and releases them.

use std::io::{self, IsTerminal};
use std::time::Duration;

use ratatui::crossterm::terminal;
use ticketrail_client::{CancellationToken, Consumer, Leased};
use ticketrail_views::text::units::{count_of, plural, show_count, show_duration};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::{give_back, is_only, printed};
use crate::args::Consume;
use crate::failure::Result;
use crate::invocation::Context;
use crate::show::remark;

/// How many messages are shown at a terminal that does not say how many fit.
const SCREENFUL: u32 = 20;
/// Terminal rows reserved for the remarks printed below the messages.
const ROWS_SAID: u16 = 2;
/// The default maximum of messages held.
const HELD_MAX: u32 = 10_000;
/// After this long without a message, all available messages count as shown.
const PAUSE: Duration = Duration::from_millis(500);
/// The timeout for looking up how many more messages are ready in the queue.
const ASK_MAX: Duration = Duration::from_secs(1);

/// How many messages are shown and held.
pub(super) fn held_max(args: &Consume) -> u32 {
    most(screenful(), args.count, args.prefetch)
}

/// The number of messages to hold. `screenful` is how many fit the terminal, if there is one.
fn most(screenful: Option<u32>, count: Option<u64>, prefetch: Option<u32>) -> u32 {
    let count = count.map(|count| u32::try_from(count).unwrap_or(u32::MAX).max(1));
    match (prefetch, count) {
        (Some(prefetch), Some(count)) => prefetch.min(count),
        (Some(prefetch), None) => prefetch,
        (None, Some(count)) => count.min(HELD_MAX),
        (None, None) => screenful.unwrap_or(HELD_MAX),
    }
}

fn screenful() -> Option<u32> {
    let rows = || match terminal::size() {
        Ok((_, rows)) if rows > 0 => u32::from(rows.saturating_sub(ROWS_SAID).max(1)),
        _ => SCREENFUL,
    };
    io::stdout().is_terminal().then(rows)
}

/// Shows messages until `held_max` are held, and returns how many were shown.
pub(super) async fn run(
    context: &Context,
    args: &Consume,
    held_max: u32,
    mut consumer: Consumer,
    stop: &CancellationToken,
) -> Result<u64> {
    let mut look = Preview {
        context,
        args,
        held_max: held_max as usize,
        shown: Vec::new(),
        is_told: false,
    };
    let seen = look.take(&mut consumer, stop).await;
    let shown = look.shown.len() as u64;
    // Stop first, or the released messages would be delivered here again.
    consumer.stop();
    let given_back = give_back(look.shown.drain(..)).await;
    let closed = consumer.close().await;
    seen?;
    closed?;
    if look.is_told {
        remark(&format!(
            "{} released to {}, without using up a delivery",
            count_of(given_back, "message"),
            super::source(args)
        ));
    }
    Ok(shown)
}

struct Preview<'a> {
    context: &'a Context,
    args: &'a Consume,
    held_max: usize,
    shown: Vec<Leased>,
    /// Whether the user was told that the messages are held.
    is_told: bool,
}

impl Preview<'_> {
    async fn take(&mut self, consumer: &mut Consumer, stop: &CancellationToken) -> Result {
        let mut last = Instant::now();
        // The hold time starts with the first message, since no other consumer gets it meanwhile.
        let mut until = None;
        while self
            .args
            .count
            .is_none_or(|count| (self.shown.len() as u64) < count)
        {
            let is_full = self.shown.len() >= self.held_max;
            let is_silent = !self.is_told && !self.shown.is_empty();
            let pause = if is_full { Duration::ZERO } else { PAUSE };
            let idle = self.args.idle;
            tokio::select! {
                delivery = consumer.next(), if !is_full => match delivery {
                    Some(delivery) => {
                        last = Instant::now();
                        until = until.or(Some(last + self.args.hold));
                        self.show(delivery?)?;
                    }
                    None => return Ok(()),
                },
                () = sleep(pause), if is_silent => self.tell().await,
                () = sleep_until(until.unwrap_or(last)), if until.is_some() => return Ok(()),
                () = sleep_until(last + idle.unwrap_or_default()), if idle.is_some() => return Ok(()),
                () = stop.cancelled() => return Ok(()),
            }
        }
        Ok(())
    }

    fn show(&mut self, delivery: Leased) -> Result {
        let text = printed(self.context, self.args, &delivery);
        // Keep the delivery before printing, so that it is released if printing fails.
        self.shown.push(delivery);
        Ok(self.context.show.body(&text, is_only(self.args))?)
    }

    async fn tell(&mut self) {
        self.is_told = true;
        let shown = self.shown.len() as u64;
        let calls = super::source(self.args).calls(&self.context.client);
        let stats = calls.stats();
        let all = match timeout(ASK_MAX, stats).await {
            Ok(Ok(stats)) => shown + stats.ready,
            // Without the queue's count, the remark has only the number shown.
            _ => shown,
        };
        let counts = match all == shown {
            true => show_count(shown),
            false => format!("{} of {}", show_count(shown), show_count(all)),
        };
        remark(&format!(
            "{counts} message{} shown, not removed, and leased for {} at most; use --ack or --exec COMMAND to consume",
            plural(all),
            show_duration(self.args.hold)
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_look_holds_what_it_is_told_or_what_fits_the_terminal() {
        let terminal = Some(20);
        assert_eq!(most(terminal, None, None), 20);
        assert_eq!(most(terminal, None, Some(5)), 5);
        assert_eq!(most(terminal, None, Some(500)), 500);
        assert_eq!(most(terminal, Some(3), None), 3);
        assert_eq!(most(terminal, Some(300), None), 300);
        assert_eq!(most(terminal, Some(300), Some(100)), 100);
        assert_eq!(most(terminal, Some(u64::MAX), None), HELD_MAX);
        assert_eq!(most(None, None, None), HELD_MAX);
        assert_eq!(most(None, None, Some(5)), 5);
    }
}
