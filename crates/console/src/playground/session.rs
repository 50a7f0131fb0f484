//! A session: its namespace, and the producers and workers in it.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_client::proto::ApplyTopologyRequest;
use ticketrail_client::{CancellationToken, Client, ClientOptions, Result};
use tokio::sync::{Mutex, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, sleep};

use super::actors::{look, send, work};
use super::cleaning::{claim, clean, delete_all, sweep};
use super::names::namespace_of;
use super::plan::Plan;
use super::settings::Settings;
use super::tally::Tally;

/// The interval between updates to the page. One update in `STATE_EVERY` includes the current state.
const TELL_EVERY: Duration = Duration::from_millis(50);
const STATE_EVERY: u32 = 5;
/// The delay before a session restarts after an error.
const AGAIN_AFTER: Duration = Duration::from_secs(1);
/// How often the queues are redeclared. That counts as use, and so keeps `idle_expiry` from deleting queues that have no workers.
const USE_EVERY: Duration = Duration::from_secs(20);

/// One page's playground: its namespace, producers and workers.
pub(super) struct Session {
    settings: watch::Sender<Settings>,
    urgent: mpsc::Sender<()>,
    /// `None` until the session's queues exist.
    play: watch::Receiver<Option<Play>>,
    tally: Arc<Tally>,
    ticks: Mutex<(Interval, u32)>,
    stop: CancellationToken,
    gone: CancellationToken,
}

/// What the tasks of a session share.
#[derive(Clone)]
pub(super) struct Play {
    pub(super) client: Client,
    pub(super) id: u64,
    pub(super) plan: &'static Plan,
    pub(super) settings: watch::Receiver<Settings>,
    pub(super) tally: Arc<Tally>,
    pub(super) began: Instant,
}

impl Session {
    pub(super) fn start(client: &Client, id: u64, settings: Settings) -> Self {
        let (settings, wanted) = watch::channel(settings);
        let (urgent, urgent_rx) = mpsc::channel(16);
        let (begun, current) = watch::channel(None);
        let mut ticks = interval(TELL_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let session = Self {
            settings,
            urgent,
            play: current,
            tally: Arc::default(),
            ticks: Mutex::new((ticks, 0)),
            stop: CancellationToken::new(),
            gone: CancellationToken::new(),
        };
        let (tally, stop) = (Arc::clone(&session.tally), session.stop.clone());
        let (client, gone) = (client.clone(), session.gone.clone());
        tokio::spawn(async move {
            let namespace = namespace_of(id);
            let urgent_rx = Arc::new(Mutex::new(urgent_rx));
            let playing = async {
                loop {
                    let played = play(&client, &namespace, id, &wanted, &urgent_rx, &tally, &begun);
                    if let Err(error) = played.await {
                        tally.trouble(error.message());
                    }
                    sleep(AGAIN_AFTER).await;
                }
            };
            tokio::select! {
                () = playing => {}
                () = stop.cancelled() => {}
            }
            clean(&client, &namespace).await;
            gone.cancel();
        });
        session
    }

    pub(super) fn change_settings(&self, settings: Settings) {
        self.settings.send_replace(settings);
    }

    pub(super) fn send_urgent(&self) {
        // Drop the request if the channel is full: with so many urgent messages pending, nobody would miss one.
        let _ = self.urgent.try_send(());
    }

    pub(super) fn play(&self) -> Option<Play> {
        self.play.borrow().clone()
    }

    /// Waits for the next update to send to the page. Returns `None` once the session ends.
    pub(super) async fn next(&self) -> Option<String> {
        let mut ticks = self.ticks.lock().await;
        tokio::select! {
            _ = ticks.0.tick() => {}
            () = self.stop.cancelled() => return None,
        }
        ticks.1 = ticks.1.wrapping_add(1);
        let with_state = ticks.1.is_multiple_of(STATE_EVERY);
        Some(self.tally.take(with_state).to_string())
    }

    /// Starts to shut the session down.
    pub(super) fn end(&self) {
        self.stop.cancel();
    }

    /// Waits until nothing of the session is left in the cluster.
    pub(super) async fn ended(&self) {
        self.gone.cancelled().await;
    }
}

/// Runs the producer and the workers, and follows changes of the settings, until a task fails.
async fn play(
    client: &Client,
    namespace: &str,
    id: u64,
    wanted: &watch::Receiver<Settings>,
    urgent_rx: &Arc<Mutex<mpsc::Receiver<()>>>,
    tally: &Arc<Tally>,
    begun: &watch::Sender<Option<Play>>,
) -> Result<()> {
    let client = ClientOptions::new()
        .timeout(Duration::from_secs(5))
        .namespace(namespace)
        .tls_of(client)
        .login_of(client)
        .connect_lazy(client.endpoints())?;
    let Some(own) = claim(&client).await? else {
        tally.trouble(&format!(
            "the namespace `{namespace}` is somebody else's: load the page again"
        ));
        return Ok(());
    };
    sweep(&client, &own).await;
    let mut wanted = wanted.clone();
    let (mut senders, mut workers) = (JoinSet::new(), JoinSet::new());
    let mut before: Option<Settings> = None;
    // The time origin that the producer and all workers share for measuring waiting times, including workers that start later.
    let mut began = Instant::now();
    loop {
        let settings = wanted.borrow_and_update().clone();
        let plan = Plan::of(&settings);
        let other_queues = before
            .as_ref()
            .is_none_or(|old| (old.exchange, old.stream) != (settings.exchange, settings.stream));
        let emptied = if other_queues {
            senders.shutdown().await;
            workers.shutdown().await;
            delete_all(&client).await?;
            declare(&client, plan, &settings).await?;
            true
        } else {
            declare_again(&client, plan, &settings).await?
        };
        if emptied {
            began = Instant::now();
        }
        let play = Play {
            client: client.clone(),
            id,
            plan,
            settings: wanted.clone(),
            tally: Arc::clone(tally),
            began,
        };
        if emptied {
            let mut told = plan.picture();
            (told["id"], told["namespace"]) = (id.into(), namespace.into());
            begun.send_replace(Some(play.clone()));
            tally.begin(told);
            senders.shutdown().await;
            senders.spawn(send(play.clone(), Arc::clone(urgent_rx)));
            senders.spawn(look(play.clone()));
        }
        let worker_setup = |settings: &Settings| (settings.prefetch, settings.workers.len());
        if emptied || before.as_ref().map(worker_setup) != Some(worker_setup(&settings)) {
            workers.shutdown().await;
            for worker in 0..settings.workers.len() {
                workers.spawn(work(play.clone(), worker, settings.prefetch));
            }
        }
        before = Some(settings);
        tokio::select! {
            changed = wanted.changed() => if changed.is_err() {
                return Ok(());
            },
            () = sleep(USE_EVERY) => {}
            Some(ended) = senders.join_next() => return ended.unwrap_or(Ok(())),
            Some(ended) = workers.join_next() => return ended.unwrap_or(Ok(())),
        }
    }
}

async fn declare(client: &Client, plan: &Plan, settings: &Settings) -> Result<()> {
    let request = ApplyTopologyRequest {
        topology: Some(plan.topology(client.namespace(), settings)),
        ..ApplyTopologyRequest::default()
    };
    client.apply_topology(request).await.map(drop)
}

/// Applies new settings. If the cluster refuses them (a limit below what a queue holds), recreates the queues and returns true.
async fn declare_again(client: &Client, plan: &Plan, settings: &Settings) -> Result<bool> {
    match declare(client, plan, settings).await {
        Ok(()) => Ok(false),
        Err(error) if error.is_retryable() => Err(error),
        Err(_) => {
            delete_all(client).await?;
            declare(client, plan, settings).await?;
            Ok(true)
        }
    }
}
