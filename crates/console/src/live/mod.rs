//! What the cluster does now, for all pages: one task looks, whoever watches gets what changed, and the last day is kept.

mod exchanges;
mod history;
mod look;
mod needs;
mod row;
mod rows;
#[cfg(test)]
mod tests;
mod tls;
mod workers;

use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::response::sse::Event;
use futures::Stream;
use futures::stream;
use prost_types::Timestamp;
use serde_json::{Value, json};
use ticketrail_client::overview::Watcher;
use ticketrail_client::proto::Exchange;
use ticketrail_client::{Client, Result};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::Instant;

use crate::redirect::RequiresTls;
use history::History;
use look::{Look, Table};
pub(crate) use needs::{Aside, Kind};

/// Between two looks, and how much longer for each queue: looks shall cost the cluster next to nothing, however many queues there are.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const LOOK_LATER_PER_QUEUE: Duration = Duration::from_micros(300);
/// So many queues are looked at.
const QUEUES_MAX: usize = 20_000;

/// See the top of the file.
pub(crate) struct Live {
    looks: watch::Receiver<Arc<Look>>,
    history: Arc<Mutex<History>>,
    list_again: Arc<Notify>,
    requires_tls: RequiresTls,
}

impl Live {
    /// Looks from now on, for as long as this is there.
    pub(crate) fn start(client: &Client) -> Result<Self> {
        let watcher = Watcher::new(client, QUEUES_MAX)?.in_all_namespaces();
        let (looks, seen) = watch::channel(Arc::default());
        let history = Arc::new(Mutex::new(History::default()));
        let list_again = Arc::new(Notify::new());
        let (rounds, losing) = mpsc::channel(1);
        let (policy, requires_tls) = watch::channel(None);
        let looking = keep_looking(watcher, losing, looks, policy, Arc::clone(&history));
        let (client, again) = (client.clone(), Arc::clone(&list_again));
        tokio::spawn(async move {
            tokio::select! {
                () = looking => {}
                () = exchanges::keep_listing(&client, rounds, &again) => {}
            }
        });
        Ok(Self {
            looks: seen,
            history,
            list_again,
            requires_tls,
        })
    }

    /// Follows the cluster's policy. It stays as it was while no node answers.
    pub(crate) fn requires_tls(&self) -> RequiresTls {
        self.requires_tls.clone()
    }

    /// The cluster's time at the last look, in milliseconds since 1970.
    pub(crate) fn at(&self) -> u64 {
        self.looks.borrow().at
    }

    /// Lets the next look show a change of an exchange.
    pub(crate) fn list_exchanges_again(&self) {
        self.list_again.notify_one();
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

    /// The last `span_ms` of a queue, or of all of them together, and what happened to the nodes.
    pub(crate) fn history(&self, incarnation: Option<u64>, span_ms: u64) -> Value {
        let history = lock(&self.history);
        json!({ "samples": history.over(incarnation, span_ms), "events": history.events() })
    }
}

fn lock(history: &Mutex<History>) -> MutexGuard<'_, History> {
    // What it guards is changed by single calls that do not panic halfway.
    history.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Milliseconds since 1970; 0 for an earlier time.
fn epoch_ms(time: &Timestamp) -> u64 {
    let ms = time.seconds.saturating_mul(1_000);
    u64::try_from(ms.saturating_add(i64::from(time.nanos / 1_000_000))).unwrap_or_default()
}

/// Ends when nobody wants to know any more.
async fn keep_looking(
    mut watcher: Watcher,
    mut losing: mpsc::Receiver<Vec<Exchange>>,
    looks: watch::Sender<Arc<Look>>,
    requires_tls: watch::Sender<Option<bool>>,
    history: Arc<Mutex<History>>,
) {
    let mut table = Table::default();
    loop {
        let began = Instant::now();
        let seen = tokio::select! {
            seen = watcher.look() => seen,
            () = looks.closed() => return,
        };
        if let Some(is_required) = tls::is_required(&seen) {
            requires_tls.send_replace(Some(is_required));
        }
        if let Ok(exchanges) = losing.try_recv() {
            table.note_losing(exchanges);
        }
        let look = table.note(seen);
        lock(&history).note(&look);
        let queues = u32::try_from(look.queues()).unwrap_or(u32::MAX);
        if looks.send(Arc::new(look)).is_err() {
            return;
        }
        let pause = LOOK_EVERY + LOOK_LATER_PER_QUEUE * queues;
        tokio::time::sleep_until(began + pause).await;
    }
}
