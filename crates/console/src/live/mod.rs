//! What the cluster does now, for all pages: one task looks, whoever watches gets what changed, and the last hour is kept.

mod history;
mod look;
#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::response::sse::Event;
use futures::Stream;
use futures::stream;
use serde_json::{Value, json};
use ticketrail_client::overview::Watcher;
use ticketrail_client::{Client, Result};
use tokio::sync::watch;
use tokio::time::Instant;

use history::History;
use look::{Look, Table};

/// Between two looks, and how much longer for each queue: looks shall cost the cluster next to nothing, however many queues there are.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const LOOK_LATER_PER_QUEUE: Duration = Duration::from_micros(300);
/// So many queues are looked at.
const QUEUES_MAX: usize = 20_000;

/// See the top of the file.
pub(crate) struct Live {
    looks: watch::Receiver<Arc<Look>>,
    history: Arc<Mutex<History>>,
}

impl Live {
    /// Looks from now on, for as long as this is there.
    pub(crate) fn start(client: &Client) -> Result<Self> {
        let watcher = Watcher::new(client, QUEUES_MAX)?.in_all_namespaces();
        let (looks, seen) = watch::channel(Arc::default());
        let history = Arc::new(Mutex::new(History::default()));
        tokio::spawn(keep_looking(watcher, looks, Arc::clone(&history)));
        Ok(Self {
            looks: seen,
            history,
        })
    }

    /// All that is known now, and then what changes.
    pub(crate) fn events(
        &self,
    ) -> impl Stream<Item = std::result::Result<Event, Infallible>> + use<> {
        let mut looks = self.looks.clone();
        looks.mark_changed();
        stream::unfold((looks, None), async |(mut looks, told)| {
            looks.changed().await.ok()?;
            let look = Arc::clone(&looks.borrow_and_update());
            let text = look.since(told);
            Some((Ok(Event::default().data(text)), (looks, Some(look.version))))
        })
    }

    /// The last hour of a queue, or of all of them together, and what happened to the nodes in it.
    pub(crate) fn history(&self, incarnation: Option<u64>) -> Value {
        let history = lock(&self.history);
        json!({ "samples": history.samples(incarnation), "events": history.events() })
    }
}

fn lock(history: &Mutex<History>) -> MutexGuard<'_, History> {
    // What it guards is changed by single calls that do not panic halfway.
    history.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Ends when nobody wants to know any more.
async fn keep_looking(
    mut watcher: Watcher,
    looks: watch::Sender<Arc<Look>>,
    history: Arc<Mutex<History>>,
) {
    let mut table = Table::default();
    loop {
        let began = Instant::now();
        let look = tokio::select! {
            seen = watcher.look() => table.note(seen),
            () = looks.closed() => return,
        };
        lock(&history).note(&look);
        let queues = u32::try_from(look.queues()).unwrap_or(u32::MAX);
        if looks.send(Arc::new(look)).is_err() {
            return;
        }
        let pause = LOOK_EVERY + LOOK_LATER_PER_QUEUE * queues;
        tokio::time::sleep_until(began + pause).await;
    }
}
