//! `ticketrail top`: a live view of nodes and queues in the terminal.
//!
//! One task polls the cluster ([`keep_looking`]); the other draws the result (`draw`) as the user's keys have chosen
//! (`view`). So a node that hangs never blocks the keyboard.
//!
//! Start reading at [`run`], then `view`. The polling itself is in `ticketrail_views::overview`.

mod draw;
mod json;
mod nodes;
mod rows;
mod view;

use std::io::IsTerminal;
use std::time::Duration;

use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::buffer::Buffer;
use ratatui::crossterm::event::{self, Event, KeyEventKind};
use ratatui::text::Span;
use ticketrail_views::overview::{Overview, Watcher};
use tokio::sync::{mpsc, watch as channel};
use tokio::time::MissedTickBehavior;

use crate::args::Top;
use crate::failure::{Effect, Failure, Result};
use crate::invocation::Context;
use crate::process::signals;
use crate::show::remark;
use view::{Action, View};

const INTERVAL_MIN: Duration = Duration::from_millis(200);
const INTERVAL_MAX: Duration = Duration::from_secs(3_600);
/// How often the keyboard thread checks whether its receiver has been dropped.
const KEYS_EVERY: Duration = Duration::from_millis(100);
/// The capacity of the channel of keyboard events.
const KEYS_AHEAD: usize = 64;
/// The width for --once if no terminal reports one.
const WIDTH: u16 = 120;

pub(super) async fn run(context: &Context, args: Top) -> Result {
    if args.interval < INTERVAL_MIN || args.interval > INTERVAL_MAX {
        let text = "--interval must be between 200ms and 1h";
        return Err(Failure::Usage(text.to_owned()));
    }
    let view = View::new(args.sort, args.filter.clone());
    let mut watcher = Watcher::new(&context.client, usize::from(args.queues))?;
    watcher.set_filter(args.filter);
    if args.once {
        return once(context, watcher, &view, args.interval).await;
    }
    if context.show.is_json() {
        return objects(context, watcher, &view, args.interval).await;
    }
    if !std::io::stdout().is_terminal() {
        let text = "top needs a terminal; --once prints one frame, --output json an object for each refresh";
        return Err(Failure::Usage(text.to_owned()));
    }
    interactive(watcher, view, args.interval).await
}

/// Polls twice, to get rates, and prints one complete frame.
async fn once(context: &Context, mut watcher: Watcher, view: &View, interval: Duration) -> Result {
    watcher.look().await;
    tokio::time::sleep(interval).await;
    let seen = watcher.look().await;
    let width = match std::io::stdout().is_terminal() {
        true => ratatui::crossterm::terminal::size().map_or(WIDTH, |(width, _)| width),
        false => WIDTH,
    };
    match context.show.is_json() {
        true => context.show.json(&json::object(&seen, view))?,
        false => context.show.line(&frame(&seen, view, width))?,
    }
    match seen.error() {
        // The command only reads, so nothing was changed.
        Some(error) => Err(Failure::from(error.clone()).with_effect(Effect::Incomplete)),
        None => Ok(()),
    }
}

/// Prints one object per poll, until it is interrupted or the reader is gone.
async fn objects(
    context: &Context,
    mut watcher: Watcher,
    view: &View,
    interval: Duration,
) -> Result {
    let mut stop = std::pin::pin!(signals::to_stop());
    let mut ticks = tokio::time::interval(interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = &mut stop => return Ok(()),
        }
        let seen = tokio::select! {
            seen = watcher.look() => seen,
            () = &mut stop => return Ok(()),
        };
        context.show.json(&json::object(&seen, view))?;
    }
}

/// Renders one frame as text, tall enough to show every row.
fn frame(seen: &Overview, view: &View, width: u16) -> String {
    let height = draw::height(seen, view, width);
    let Ok(mut terminal) = Terminal::new(TestBackend::new(width.max(1), height));
    let Ok(_) = terminal.draw(|frame| draw::all(frame, seen, &mut view.clone(), false));
    text(terminal.backend().buffer())
}

/// The lines of what was drawn, without the blanks at their ends and empty lines at the end.
fn text(buffer: &Buffer) -> String {
    let mut lines = Vec::new();
    for y in 0..buffer.area.height {
        let mut line = String::new();
        let mut x = 0;
        while x < buffer.area.width {
            let symbol = buffer[(x, y)].symbol();
            line.push_str(symbol);
            // Skip the extra cells that a wide character covers.
            x += u16::try_from(Span::raw(symbol).width()).map_or(1, |width| width.max(1));
        }
        lines.push(line.trim_end().to_owned());
    }
    while lines.last().is_some_and(String::is_empty) {
        lines.pop();
    }
    lines.join("\n")
}

async fn interactive(watcher: Watcher, mut view: View, interval: Duration) -> Result {
    let mut stop = std::pin::pin!(signals::to_stop());
    let (filter, wanted) = channel::channel(view.filter().to_owned());
    let (told, mut seen) = channel::channel(Overview::default());
    let looking = tokio::spawn(keep_looking(watcher, interval, wanted, told));
    let mut keys = read_keys();
    let mut screen = Screen::open()?;
    let result = async {
        loop {
            let now = seen.borrow_and_update().clone();
            let drawing = screen
                .terminal
                .draw(|frame| draw::all(frame, &now, &mut view, true));
            drawing.map_err(|error| Failure::local("drawing on the terminal", error))?;
            tokio::select! {
                changed = seen.changed() => if changed.is_err() {
                    return Err(Failure::Local("the task that polls the cluster has stopped".to_owned()));
                },
                key = keys.recv() => match key {
                    None => return Err(Failure::Local("cannot read keys from the terminal".to_owned())),
                    Some(Event::Key(key)) if key.kind != KeyEventKind::Release => {
                        match view.key(key) {
                            Action::Quit => return Ok(()),
                            Action::Filter => { filter.send_replace(view.filter().to_owned()); }
                            Action::Nothing => {}
                        }
                    }
                    // A resize only needs a redraw.
                    Some(_) => {}
                },
                () = &mut stop => return Ok(()),
            }
        }
    }
    .await;
    looking.abort();
    drop(screen);
    result
}

/// Polls repeatedly, and at once when the filter changes. Sends each result until the receiver is dropped.
async fn keep_looking(
    mut watcher: Watcher,
    interval: Duration,
    mut filter: channel::Receiver<String>,
    told: channel::Sender<Overview>,
) {
    let mut ticks = tokio::time::interval(interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while !told.is_closed() {
        tokio::select! {
            _ = ticks.tick() => {}
            changed = filter.changed() => if changed.is_err() {
                return;
            },
        }
        watcher.set_filter(filter.borrow_and_update().as_str());
        let seen = watcher.look().await;
        told.send_replace(seen);
    }
}

/// A guard that restores the terminal on drop, also after a panic.
struct Screen {
    terminal: ratatui::DefaultTerminal,
}

impl Screen {
    fn open() -> Result<Self> {
        let opened = ratatui::try_init();
        let terminal = opened.map_err(|error| Failure::local("the terminal", error))?;
        Ok(Self { terminal })
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if let Err(error) = ratatui::try_restore() {
            remark(&format!("the terminal may need `reset`: {error}"));
        }
    }
}

/// Reads keyboard events on a separate thread, since reading blocks. The thread exits when the receiver is dropped.
fn read_keys() -> mpsc::Receiver<Event> {
    let (sender, receiver) = mpsc::channel(KEYS_AHEAD);
    tokio::task::spawn_blocking(move || {
        while !sender.is_closed() {
            // An error in polling or reading ends the thread, which the receiver notices.
            let told = match event::poll(KEYS_EVERY) {
                Ok(false) => continue,
                Ok(true) => event::read(),
                Err(error) => Err(error),
            };
            let Ok(event) = told else { return };
            if sender.blocking_send(event).is_err() {
                return;
            }
        }
    });
    receiver
}
