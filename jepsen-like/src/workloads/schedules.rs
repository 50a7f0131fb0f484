//! A hundred schedules of one second. Some are paused now and then, some skip overlapping occurrences, and the others must skip nothing.

use ticketrail_checker::history::{Action, Evidence, Occurrence, Recurrence, Rules, Tally};
use ticketrail_proto::v1::header_value::Value;
use ticketrail_proto::v1::{
    CreateScheduleRequest, Delivery, ListSchedulesRequest, MissedPolicy, PauseScheduleRequest,
    ReceiveRequest, ResumeScheduleRequest, Schedule, ScheduleSettings, SettleItem, SettleKind,
    SettleRequest,
};
use ticketrail_tests::cluster::{duration, millis};
use tokio::time::sleep;

use super::Load;
use crate::grpc::{Client, rpc, rpc_until_ok, settings};

const QUEUE: &str = "scheduled";
const OWNERS: usize = 10;
const SCHEDULES_PER_OWNER: usize = 10;
/// The place among an owner's schedules of the one that it pauses, and of the one that skips overlapping occurrences.
const PAUSED: usize = 0;
const OVERLAPPING: usize = 1;
const EVERY_MS: u64 = 1_000;

/// The milliseconds of a `Timestamp`, whose crate this one does not name.
macro_rules! unix_ms {
    ($time:expr) => {
        $time.seconds as u64 * 1_000 + $time.nanos as u64 / 1_000_000
    };
}

pub(super) fn start(load: &mut Load) {
    let rules = Rules {
        scheduled: true,
        expects: vec![Evidence::Occurrences, Evidence::Skip],
        ..Rules::default()
    };
    load.track(QUEUE.into(), rules);
    for owner in 0..OWNERS {
        load.producer(|client| async move {
            own(client, owner).await;
        });
    }
    load.producer(|mut client| async move {
        while client.pace(1_000).await {
            tally(&mut client).await;
        }
    });
    load.consumer(consume);
    load.consumer(consume);
}

/// Creates some schedules, pauses one again and again, and stops all for the drain. Returns `None` if the run ends before.
async fn own(mut client: Client, owner: usize) -> Option<()> {
    client.create_queue(QUEUE, settings()).await;
    let mut all = Vec::new();
    for number in 0..SCHEDULES_PER_OWNER {
        all.push(create(&mut client, owner, number).await?);
    }
    loop {
        let name = &all[PAUSED].schedule;
        pause(&mut client, name).await;
        sleep(millis(2 * EVERY_MS)).await;
        resume(&mut client, name).await;
        if !client.is_loading() || !client.pace(EVERY_MS).await {
            break;
        }
    }
    catch_up(&mut client, &all).await?;
    for one in &all {
        pause(&mut client, &one.schedule).await;
    }
    while tally(&mut client).await.is_none() && client.is_running() {}
    Some(())
}

async fn create(client: &mut Client, owner: usize, number: usize) -> Option<Recurrence> {
    let may_skip = matches!(number, PAUSED | OVERLAPPING);
    let on_missed = match may_skip {
        true => [MissedPolicy::Once, MissedPolicy::Skip][owner % 2],
        false => MissedPolicy::All,
    };
    let request = CreateScheduleRequest {
        name: format!("tick-{owner}-{number}"),
        settings: Some(ScheduleSettings {
            every: Some(duration(millis(EVERY_MS))),
            routing_key: QUEUE.to_owned(),
            on_missed: on_missed.into(),
            skip_overlapping: number == OVERLAPPING,
            ..ScheduleSettings::default()
        }),
        ..CreateScheduleRequest::default()
    };
    let start = client.context.now();
    // After a lost answer the schedule may have begun.
    let tally = tally_of(&rpc_until_ok!(client, schedules.create_schedule, request)?.schedule?);
    let recurrence = Recurrence {
        first: tally.next? - tally.total() * EVERY_MS,
        schedule: tally.schedule,
        queue: QUEUE.to_owned(),
        every_ms: EVERY_MS,
        may_skip,
    };
    let action = Action::Schedule(recurrence.clone());
    client.context.record_step(0, start, action, None);
    Some(recurrence)
}

/// Waits until each schedule has dealt with all occurrences up to now. One that stands still keeps the drain from ending.
async fn catch_up(client: &mut Client, all: &[Recurrence]) -> Option<()> {
    // Each shard has its own clock.
    client.pinned = client.context.state().members(client.shard).pop();
    let now = unix_ms!(client.view().await?.time_now?);
    client.pinned = None;
    while client.is_running() {
        let tallies = tally(client).await.unwrap_or_default();
        let has_caught_up = |one: &Recurrence| {
            let tally = tallies.iter().find(|tally| tally.schedule == one.schedule);
            tally.is_some_and(|tally| one.time_of(tally.total()) > now)
        };
        if all.iter().all(has_caught_up) {
            return Some(());
        }
        // A pause with an unknown outcome may have come after its resume.
        resume(client, &all[PAUSED].schedule).await;
        sleep(millis(EVERY_MS / 2)).await;
    }
    None
}

async fn pause(client: &mut Client, name: &str) {
    let request = PauseScheduleRequest {
        name: name.to_owned(),
        ..PauseScheduleRequest::default()
    };
    rpc_until_ok!(client, schedules.pause_schedule, request);
}

async fn resume(client: &mut Client, name: &str) {
    let request = ResumeScheduleRequest {
        name: name.to_owned(),
        ..ResumeScheduleRequest::default()
    };
    rpc_until_ok!(client, schedules.resume_schedule, request);
}

/// Makes one attempt to read the counters of all schedules.
async fn tally(client: &mut Client) -> Option<Vec<Tally>> {
    let request = ListSchedulesRequest {
        page_size: Some((OWNERS * SCHEDULES_PER_OWNER) as u32),
        ..ListSchedulesRequest::default()
    };
    let call = rpc!(client, schedules.list_schedules, request);
    let listed = call.result.iter().flat_map(|answer| &answer.schedules);
    let mut tallies: Vec<_> = listed.map(tally_of).collect();
    // Just after a resume, the next time is beyond the occurrences of the pause, which are not counted yet.
    let paused = format!("-{PAUSED}");
    for tally in &mut tallies {
        tally.next.take_if(|_| tally.schedule.ends_with(&paused));
    }
    client.record(&call, Action::Tally(tallies.clone()));
    call.result.is_ok().then_some(tallies)
}

fn tally_of(schedule: &Schedule) -> Tally {
    let next = schedule.next_times.first().filter(|_| !schedule.paused);
    Tally {
        schedule: schedule.name.clone(),
        published: schedule.published,
        skipped: schedule.skipped,
        next: next.map(|time| unix_ms!(time)),
    }
}

/// Records each message before it acknowledges that, so the history of a drained queue has them all. Lost answers need no retry.
async fn consume(mut client: Client) {
    let request = ReceiveRequest {
        queue: QUEUE.to_owned(),
        max_messages: Some(500),
        wait: Some(duration(millis(300))),
        ..ReceiveRequest::default()
    };
    while client.is_running() {
        let call = rpc!(client, consumer.receive, request);
        let deliveries = || call.result.iter().flat_map(|answer| &answer.deliveries);
        let arrived = Action::Arrive(deliveries().map(occurrence).collect());
        client.record(&call, arrived);
        let ack = |delivery: &Delivery| SettleItem {
            receipt: delivery.receipt.clone(),
            kind: SettleKind::Ack.into(),
            ..SettleItem::default()
        };
        let acks = SettleRequest {
            items: deliveries().map(ack).collect(),
            ..SettleRequest::default()
        };
        if client.is_loading() {
            client.pace(400).await;
        }
        if !acks.items.is_empty() {
            rpc!(client, consumer.settle, acks);
        }
    }
}

fn occurrence(delivery: &Delivery) -> Occurrence {
    let mut occurrence = Occurrence {
        id: delivery.message_id,
        published_at: delivery.published_at.map_or(0, |time| unix_ms!(time)),
        ..Occurrence::default()
    };
    for header in delivery.message.iter().flat_map(|message| &message.headers) {
        let value = header.value.as_ref().and_then(|value| value.value.as_ref());
        match (header.key.as_str(), value) {
            ("ticketrail-schedule", Some(Value::Text(name))) => {
                occurrence.schedule.clone_from(name)
            }
            ("ticketrail-scheduled-at", Some(Value::Time(time))) => occurrence.due = unix_ms!(time),
            _ => {}
        }
    }
    occurrence
}
