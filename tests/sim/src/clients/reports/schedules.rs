//! The owner of two schedules of one second. It pauses one now and then, and in the end counts what their queues got.

use ticketrail_core::{OnMissed, Recurrence, ScheduleName, ScheduleSettings, State};

use super::{Client, NAMESPACE};
use crate::invariants::{INTERVAL_MS, Violation};
use crate::names;

/// Each publishes to the queue of its name, from which nobody takes anything. So the second one skips all but its first occurrence.
const SCHEDULES: [(&str, bool); 2] = [("ticks", false), ("overlapping", true)];

pub(super) async fn run(mut owner: Client) {
    for (name, skip_overlapping) in SCHEDULES {
        owner.declare_for_reports(name).await;
        owner
            .until_answered(|broker, by| async move {
                let settings = broker.valid(ScheduleSettings {
                    recurrence: Recurrence::Interval { ms: INTERVAL_MS },
                    exchange: String::new(),
                    routing_key: name.to_owned(),
                    message: [].into(),
                    on_missed: OnMissed::Once,
                    skip_overlapping,
                });
                broker
                    .create_schedule(names::name(NAMESPACE, name), settings, by)
                    .await
            })
            .await;
    }
    let (ticks, _) = SCHEDULES[0];
    while !owner.stopped() {
        owner.pause(500, 2_000).await;
        if owner.dice.percent(20) {
            owner.pause_schedule(ticks, true).await;
            owner.pause(100, 2_000).await;
            owner.pause_schedule(ticks, false).await;
        }
    }
    for (name, _) in SCHEDULES {
        let checked = owner.wait_for_schedule(name).await;
        owner.history.must(checked);
        owner.pause_schedule(name, true).await;
    }
}

impl Client {
    async fn pause_schedule(&mut self, name: &'static str, paused: bool) {
        self.until_answered(|broker, by| async move {
            broker
                .pause_schedule(names::name(NAMESPACE, name), paused, by)
                .await
        })
        .await;
    }

    /// Waits until no occurrence is overdue, and checks that the queue has a message for each published one.
    async fn wait_for_schedule(&mut self, name: &'static str) -> Result<(), Violation> {
        loop {
            let counts = self.until_answered(|broker, by| async move {
                let counts = broker.read_queue(NAMESPACE, name, by, |state: &State, queue| {
                    let row = state.schedule(&ScheduleName::new(NAMESPACE, name)).ok()?;
                    // A pause whose answer was lost may take effect after its resumption.
                    let is_overdue = row.due().is_some_and(|due| due <= state.wall_now());
                    (!is_overdue).then_some((row.published, queue.ready))
                });
                counts.await
            });
            match counts.await {
                None => self.pause(50, 200).await,
                Some((published, there)) if published == there => return Ok(()),
                Some((published, there)) => {
                    return Err(format!(
                        "schedule `{name}` has published {published} messages, and its queue has {there}"
                    ));
                }
            }
        }
    }
}
