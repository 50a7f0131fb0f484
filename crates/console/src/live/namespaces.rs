//! Polls the namespaces' quotas, the exchanges that have lost messages, and the failing schedules. This runs less often than the queue polls.

use std::time::Duration;

use ticketrail_client::proto::{Exchange, ListSchedulesRequest, Namespace};
use ticketrail_client::{Client, Reason, Result};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::Instant;

use super::needs::{Need, SCHEDULES_NAMED_MAX, Snooze, of_schedules};
use super::playground_label::is_played;

/// The pause after a round is a multiple of the round's duration, so that rounds take a small share of the cluster's time.
const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_PER_ROUND: u32 = 20;
/// Caps the pause between polling rounds, so that a round slowed by a leader election does not delay the next one for long.
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// The maximum number of exchanges with losses that are kept.
const LOSING_MAX: usize = 2_000;

/// The result of one polling round: the namespaces that have a quota, the exchanges that have lost messages, and the alerts for schedules.
pub(super) struct Round {
    pub(super) with_quota: Vec<Namespace>,
    pub(super) losing: Vec<Exchange>,
    pub(super) of_schedules: Vec<Need>,
}

/// Sends the result of each round until the receiver is dropped. `again` ends a pause early.
pub(super) async fn keep_listing(
    client: &Client,
    to_skip: &watch::Receiver<Vec<String>>,
    rounds: &mpsc::Sender<Round>,
    again: &Notify,
) {
    loop {
        let began = Instant::now();
        let pause = match round(client, to_skip).await {
            Ok(round) => {
                let took = began.elapsed();
                if rounds.send(round).await.is_err() {
                    return;
                }
                (took * PAUSE_PER_ROUND).clamp(PAUSE_MIN, PAUSE_MAX)
            }
            // Ignore the error: the queue polls already report problems with the cluster.
            Err(_) => PAUSE_MIN,
        };
        let _ = tokio::time::timeout(pause, again.notified()).await;
    }
}

async fn round(client: &Client, to_skip: &watch::Receiver<Vec<String>>) -> Result<Round> {
    let mut namespaces = client.list_namespaces().await?;
    namespaces.retain(|one| !to_skip.borrow().contains(&one.name));
    let losing = losing(client, &namespaces).await?;
    let of_schedules = failing_schedules(client, &namespaces).await?;
    namespaces.retain(|one| one.quota.is_some());
    Ok(Round {
        with_quota: namespaces,
        losing,
        of_schedules,
    })
}

async fn failing_schedules(client: &Client, namespaces: &[Namespace]) -> Result<Vec<Need>> {
    let mut needs = Vec::new();
    for namespace in namespaces {
        let request = ListSchedulesRequest {
            namespace: namespace.name.clone(),
            page_size: Some(SCHEDULES_NAMED_MAX + 1),
            failing_only: true,
            ..ListSchedulesRequest::default()
        };
        match client.list_schedules_page(request).await {
            Ok(page) => needs.extend(of_schedules(&namespace.name, &page.schedules)),
            // The cluster has older nodes, and so no schedules.
            Err(error) if error.is(Reason::NotYet) => break,
            Err(error) if error.is(Reason::NamespaceNotFound) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(needs)
}

async fn losing(client: &Client, namespaces: &[Namespace]) -> Result<Vec<Exchange>> {
    let mut losing = Vec::new();
    for namespace in namespaces {
        let inside = client.with_namespace(&namespace.name);
        let exchanges = match inside.list_exchanges().await {
            Ok(exchanges) => exchanges,
            // The namespace was deleted after it was listed.
            Err(error) if error.is(Reason::NamespaceNotFound) => continue,
            Err(error) => return Err(error),
        };
        for mut exchange in exchanges {
            if losing.len() == LOSING_MAX {
                return Ok(losing);
            }
            if exchange.unroutable > 0 && !is_played(&exchange.namespace, &exchange.labels) {
                exchange.labels.retain(|key, _| Snooze::is_key(key));
                losing.push(exchange);
            }
        }
    }
    Ok(losing)
}
