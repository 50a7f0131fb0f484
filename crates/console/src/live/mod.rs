//! The live view that all pages of one user share. One task polls the cluster, pages get the changes, and the last day is kept.

mod archive;
mod history;
mod login_status;
mod namespaces;
mod needs;
mod per_user;
pub(crate) mod playground_label;
mod record;
mod row;
mod rows;
mod snapshot;
#[cfg(test)]
mod tests;
mod tls;
mod workers;

use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::response::sse::Event;
use futures::{Stream, stream};
use prost_types::Timestamp;
use serde_json::Value;
use ticketrail_client::{Client, Result};
use ticketrail_views::overview::Watcher;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::Instant;

use crate::http::redirect::RequiresTls;
use crate::mutex::lock;
use snapshot::{Snapshot, Tracker};

pub(crate) use history::History;
pub(crate) use login_status::LoginStatus;
pub(crate) use needs::{Kind, Snooze, schedule_problem};
pub(crate) use per_user::LiveViews;
pub(crate) use record::keep_recording;

/// The base interval between polls. It grows with the number of queues, so that polling stays cheap for the cluster.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const LOOK_LATER_PER_QUEUE: Duration = Duration::from_micros(300);
const FIRST_LOOK_MAX: Duration = Duration::from_secs(10);
/// The maximum number of queues in a poll.
const QUEUES_MAX: usize = 20_000;

/// A live view of the cluster, shared by all pages of one user.
pub(crate) struct Live {
    looks: watch::Receiver<Arc<Snapshot>>,
    history: Arc<Mutex<History>>,
    list_again: Arc<Notify>,
    requires_tls: RequiresTls,
}

impl Live {
    /// Polls the cluster until the returned view is dropped or the login ends. Polling pauses while the login is denied access.
    pub(crate) fn start(
        history: History,
        client: &Client,
        login_status: watch::Receiver<LoginStatus>,
    ) -> Result<Self> {
        Self::start_from(None, history, client, login_status)
    }

    /// Like [`Self::start`], for a view that begins later than the recorder.
    fn start_from(
        recorder: Option<Arc<Mutex<Tracker>>>,
        history: History,
        client: &Client,
        mut login_status: watch::Receiver<LoginStatus>,
    ) -> Result<Self> {
        let (looks, seen) = watch::channel(Arc::default());
        let history = Arc::new(Mutex::new(history));
        let list_again = Arc::new(Notify::new());
        let (rounds, listed) = mpsc::channel(1);
        let (policy, requires_tls) = watch::channel(None);
        let (unavailable, to_skip) = watch::channel(Vec::new());
        let mut poller = Poller {
            watcher: Watcher::new(client, QUEUES_MAX)?.in_all_namespaces(),
            tracker: Tracker::default(),
            recorder,
            listed,
            unavailable,
            looks,
            requires_tls: policy,
            history: Arc::clone(&history),
        };
        let (client, again) = (client.clone(), Arc::clone(&list_again));
        tokio::spawn(async move {
            // Poll only while the login has access. Otherwise the nodes would count every poll as a refused request.
            while poller.is_let_in(&mut login_status).await {
                tokio::select! {
                    () = poller.keep_looking() => return,
                    () = namespaces::keep_listing(&client, &to_skip, &rounds, &again) => return,
                    _ = LoginStatus::until_shut(&mut login_status, true) => {}
                }
            }
        });
        Ok(Self {
            looks: seen,
            history,
            list_again,
            requires_tls,
        })
    }

    fn has_ended(&self) -> bool {
        self.looks.has_changed().is_err()
    }

    /// A receiver of the cluster's TLS policy. The last value is kept while no node answers.
    pub(crate) fn requires_tls(&self) -> RequiresTls {
        self.requires_tls.clone()
    }

    /// The cluster's time at the last poll, in milliseconds since 1970.
    pub(crate) fn at(&self) -> u64 {
        self.looks.borrow().at
    }

    /// Refreshes the list of exchanges now, so that the next poll shows a change that was just made.
    pub(crate) fn list_exchanges_again(&self) {
        self.list_again.notify_one();
    }

    /// Streams the full snapshot, and then its changes. The stream's `Arc` keeps this view from being evicted for another user's view.
    pub(crate) fn events(
        self: Arc<Self>,
    ) -> impl Stream<Item = std::result::Result<Event, Infallible>> + use<> {
        // `changed()` on this clone skips the empty initial snapshot, which a page would mistake for a cluster without queues.
        let looks = self.looks.clone();
        stream::unfold((self, looks, None), async |(live, mut looks, told)| {
            looks.changed().await.ok()?;
            let look = Arc::clone(&looks.borrow_and_update());
            let event = Event::default().data(look.since(told));
            Some((Ok(event), (live, looks, Some(look.version))))
        })
    }

    /// The last `span_ms` of one queue or of all, and the events of the nodes. `record` supplies the time before this view began.
    pub(crate) async fn history(
        &self,
        record: &Mutex<History>,
        incarnation: Option<u64>,
        span_ms: u64,
    ) -> Value {
        let mut looks = self.looks.clone();
        // Wait for the first poll, which shows the queues that this user may watch. On a timeout the history is empty.
        let _ = tokio::time::timeout(FIRST_LOOK_MAX, looks.changed()).await;
        let look = Arc::clone(&looks.borrow());
        lock(&self.history).after(&lock(record), &look, incarnation, span_ms)
    }
}

fn pause_after(look: &Snapshot) -> Duration {
    LOOK_EVERY + LOOK_LATER_PER_QUEUE * u32::try_from(look.queues()).unwrap_or(u32::MAX)
}

/// Milliseconds since 1970; 0 for an earlier time.
fn epoch_ms(time: &Timestamp) -> u64 {
    let ms = time.seconds.saturating_mul(1_000);
    u64::try_from(ms.saturating_add(i64::from(time.nanos / 1_000_000))).unwrap_or_default()
}

/// The task that polls the cluster.
struct Poller {
    watcher: Watcher,
    tracker: Tracker,
    /// The recorder's tracker, until the first poll that succeeds.
    recorder: Option<Arc<Mutex<Tracker>>>,
    listed: mpsc::Receiver<namespaces::Round>,
    /// The namespaces whose shard does not answer, which the rounds skip.
    unavailable: watch::Sender<Vec<String>>,
    looks: watch::Sender<Arc<Snapshot>>,
    requires_tls: watch::Sender<Option<bool>>,
    history: Arc<Mutex<History>>,
}

impl Poller {
    /// Waits until the cluster accepts the login. Returns false if the login ends first, or all snapshot receivers are dropped.
    async fn is_let_in(&self, login_status: &mut watch::Receiver<LoginStatus>) -> bool {
        // Ignore the error: if the login has ended, `until_shut` below returns false.
        let _ = login_status.wait_for(|now| now.is_asked).await;
        if login_status.borrow().is_shut {
            self.requires_tls.send_replace(Some(true));
        }
        tokio::select! {
            is_let_in = LoginStatus::until_shut(login_status, false) => is_let_in,
            () = self.looks.closed() => false,
        }
    }

    /// Polls until no receiver is left.
    async fn keep_looking(&mut self) {
        loop {
            let began = Instant::now();
            let seen = tokio::select! {
                seen = self.watcher.look() => seen,
                () = self.looks.closed() => return,
            };
            if let Some(is_required) = tls::is_required(&seen) {
                self.requires_tls.send_replace(Some(is_required));
            }
            self.unavailable
                .send_replace(seen.unavailable_namespaces.clone());
            if let Ok(round) = self.listed.try_recv() {
                self.tracker.note_losing(round.losing);
                self.tracker.with_quota = round.with_quota;
                self.tracker.of_schedules = round.of_schedules;
            }
            if let Some(recorder) = self.recorder.take_if(|_| seen.queues_error.is_none()) {
                self.tracker.continue_from(&lock(&recorder), &seen);
            }
            let look = self.tracker.note(seen);
            lock(&self.history).note(&look);
            let pause = pause_after(&look);
            if self.looks.send(Arc::new(look)).is_err() {
                return;
            }
            tokio::time::sleep_until(began + pause).await;
        }
    }
}
