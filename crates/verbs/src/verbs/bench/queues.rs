//! The queues of a run: made by it, and deleted by it.

use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use ticketrail_client::{Client, Error, QueueSettings, QueueStats};
use ticketrail_views::advice::retention::unfinished;
use tokio::time::Instant;

use super::plan::Plan;
use crate::failure::{Failure, Result};

/// How many queues are created or queried concurrently.
const AT_ONCE: usize = 16;
/// How long one queue may take to be deleted: it may hold many messages.
const DELETE_WITHIN: Duration = Duration::from_secs(120);
/// How long a deletion may take while no node answers.
const DELETE_UNANSWERED: Duration = Duration::from_secs(10);
/// The pause after a deletion that failed.
const DELETE_PAUSE: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(super) struct Queues {
    client: Client,
    names: Vec<String>,
    /// The names and incarnations of the queues that this run created.
    made: Vec<(String, u64)>,
    /// The counts before the run, of queues that existed.
    before: Vec<QueueStats>,
}

/// What the broker counted during the run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(super) struct Counted {
    pub(super) published: u64,
    pub(super) acknowledged: u64,
    pub(super) granted: u64,
    /// The number of messages still in the queues, in any state.
    pub(super) held: u64,
}

impl Queues {
    /// Creates the missing queues. After a failure, deletes those that it has created.
    pub(super) async fn prepare(client: &Client, plan: &Plan) -> Result<Self> {
        let mut queues = Self {
            client: client.clone(),
            names: plan.queues.clone(),
            made: Vec::new(),
            before: Vec::new(),
        };
        queues.look(plan.reuse).await?;
        if let Err(failure) = queues.make(plan.reuse).await {
            // Ignore a cleanup error, so that the original failure is reported.
            let _ = queues.remove(false).await;
            return Err(failure);
        }
        Ok(queues)
    }

    /// Checks for existing queues that the run must not touch.
    async fn look(&mut self, reuse: bool) -> Result {
        let client = &self.client;
        let found: Vec<Option<QueueStats>> = stream::iter(&self.names)
            .map(|name| async move {
                match client.queue_stats(name).await {
                    Ok(stats) => Ok(Some(stats)),
                    Err(error) if error.reason() == "QUEUE_NOT_FOUND" => Ok(None),
                    Err(error) => Err(error),
                }
            })
            .buffered(AT_ONCE)
            .try_collect()
            .await?;
        for (name, stats) in self.names.iter().zip(found) {
            let Some(stats) = stats else {
                self.before.push(QueueStats::default());
                continue;
            };
            if !reuse {
                return Err(exists(name));
            }
            if unfinished(&stats) > 0 || stats.consumers > 0 {
                return Err(Failure::Refused(format!(
                    "queue `{name}` is in use: --reuse accepts only empty queues without consumers, because it acknowledges every message \
                     that it receives"
                )));
            }
            self.before.push(stats);
        }
        Ok(())
    }

    async fn make(&mut self, reuse: bool) -> Result {
        // No delivery limit, so that leases that expire under overload never cause a message to be given up.
        let settings = QueueSettings {
            max_deliveries: Some(0),
            ..Default::default()
        };
        let existed = |stats: &QueueStats| stats.position.is_some();
        let missing: Vec<String> = (self.names.iter().zip(&self.before))
            .filter(|(_, stats)| !existed(stats))
            .map(|(name, _)| name.clone())
            .collect();
        let (client, settings) = (&self.client, &settings);
        let mut making = stream::iter(missing)
            .map(|name| async move {
                let answer = client.create_queue(&name, settings.clone()).await;
                (name, answer)
            })
            .buffered(AT_ONCE);
        let mut failed = None;
        // Waits for all answers, to know which queues were created.
        while let Some((name, answer)) = making.next().await {
            match answer {
                Ok(answer) if answer.already_existed && !reuse => {
                    failed.get_or_insert(exists(&name));
                }
                Ok(answer) if answer.already_existed => {}
                Ok(answer) => self
                    .made
                    .push((name, answer.queue.unwrap_or_default().incarnation)),
                Err(error) => {
                    failed.get_or_insert(error.into());
                }
            }
        }
        failed.map_or(Ok(()), Err)
    }

    /// What the broker counted since the beginning.
    pub(super) async fn counted(&self) -> Result<Counted, Error> {
        let now: Vec<QueueStats> = stream::iter(&self.names)
            .map(|name| self.client.queue_stats(name))
            .buffered(AT_ONCE)
            .try_collect()
            .await?;
        let mut sum = Counted::default();
        for (now, before) in now.iter().zip(&self.before) {
            sum.published += now.published.saturating_sub(before.published);
            sum.acknowledged += now.acknowledged.saturating_sub(before.acknowledged);
            sum.granted += now.granted.saturating_sub(before.granted);
            sum.held += unfinished(now);
        }
        Ok(sum)
    }

    /// Deletes the queues that this run created, unless `keep` is set.
    pub(super) async fn remove(&self, keep: bool) -> Result {
        let made = if keep { &[][..] } else { &self.made };
        for (name, incarnation) in made {
            delete(&self.client, name, *incarnation)
                .await
                .map_err(|error| {
                    let hint =
                        format!("its queues may be left: ticketrail queue delete --force {name}");
                    Failure::from(error).hint(hint)
                })?;
        }
        Ok(())
    }
}

async fn delete(client: &Client, name: &str, incarnation: u64) -> Result<(), Error> {
    let begun = Instant::now();
    loop {
        let deleted = async {
            // During a long run, somebody may have replaced the queue with another of the same name.
            if client.get_queue(name).await?.incarnation == incarnation {
                client.delete_queue(name).await?;
            }
            Ok::<(), Error>(())
        };
        match deleted.await {
            Ok(()) => return Ok(()),
            Err(error) if error.reason() == "QUEUE_NOT_FOUND" => return Ok(()),
            Err(error) if begun.elapsed() >= patience(&error) => return Err(error),
            // Retry: an interrupted deletion of a large queue resumes where it stopped.
            Err(error) if error.is_retryable() || error.is_outcome_unknown() => {
                tokio::time::sleep(error.retry_after().unwrap_or(DELETE_PAUSE)).await;
            }
            Err(error) => return Err(error),
        }
    }
}

fn patience(error: &Error) -> Duration {
    match error.reason() {
        "CONNECT_FAILED" | "NO_LEADER" => DELETE_UNANSWERED,
        _ => DELETE_WITHIN,
    }
}

fn exists(name: &str) -> Failure {
    Failure::Refused(format!(
        "queue `{name}` exists: choose another --queue-prefix, use --reuse if it is yours to empty, or: ticketrail queue delete --force \
         {name}"
    ))
}
