//! Tests of the idle expiry of queues that still have pending work, such as a delayed message or a retry.

use std::string::String;
use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::script::*;
use crate::*;

const IDLE_MS: u64 = 3_000;
const NOTHING: [&str; 0] = [];

/// A cluster with the queue `r`, which is deleted after `IDLE_MS` without use.
fn with_queue(settings: QueueSettings) -> Script {
    let mut script = Script::newest();
    let settings = QueueSettings {
        idle_expiry_ms: Some(IDLE_MS),
        ..settings
    };
    script.run(create("r", settings));
    script
}

fn delayed(delay_ms: u64) -> Command {
    let mut command = publish("r", 1);
    if let Command::Publish(publish) = &mut command {
        publish.runs[0].timing.delay_ms = delay_ms;
    }
    command
}

fn pause(paused: bool) -> Command {
    Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: "r".into(),
        changes: QueueChanges {
            paused: Some(paused),
            ..QueueChanges::default()
        },
        revision: None,
    })
}

/// Advances both lease time and wall time by `ms`. Returns the events as text.
fn wait(script: &mut Script, ms: u64) -> Vec<String> {
    let mut told = Vec::new();
    for _ in 0..ms / 500 {
        let stamps = Stamps {
            lease_now: script.state.lease_now().plus_ms(500),
            wall_now: script.state.wall_now().plus_ms(500),
        };
        script.entry(stamps, vec![]);
        told.append(&mut script.events);
    }
    told
}

/// Checks that the queue lasts for its full idle time from now on, and then ends with this number of messages.
fn ends_after_its_time(script: &mut Script, messages: u64) {
    assert_eq!(wait(script, IDLE_MS - 500), NOTHING);
    let loss = std::format!("`r` loses {messages}");
    assert_eq!(wait(script, 500), [loss.as_str(), "q1 `r` deleted"]);
}

#[test]
fn a_queue_waits_for_a_delayed_message_and_then_for_who_takes_it() {
    let mut script = with_queue(QueueSettings::default());
    script.run(delayed(8_000));
    assert_eq!(wait(&mut script, 8_000), ["q1 ready"]);
    ends_after_its_time(&mut script, 1);
}

#[test]
fn a_queue_waits_for_a_retry() {
    let mut script = with_queue(QueueSettings::default());
    script.run(publish("r", 1));
    script.receive("r", 1, "a");
    let delay_ms = Some(8_000);
    script.settle(vec![range(0, 1, 1, SettleKind::Nack { delay_ms })]);
    assert_eq!(wait(&mut script, 8_000), ["q1 ready"]);
    ends_after_its_time(&mut script, 1);
}

#[test]
fn a_queue_waits_for_the_end_of_its_pause() {
    let mut script = with_queue(QueueSettings::default());
    script.run(publish("r", 2));
    script.run(pause(true));
    assert_eq!(wait(&mut script, 8_000), NOTHING);
    script.run(pause(false));
    ends_after_its_time(&mut script, 2);
}

#[test]
fn each_dead_letter_that_arrives_is_a_use() {
    let mut script = with_queue(QueueSettings::default());
    let settings = QueueSettings {
        message_ttl_ms: Some(2_000),
        ..dead_to("r", 1)
    };
    script.run(create("q", settings));
    for _ in 0..4 {
        script.run(publish("q", 1));
        wait(&mut script, 2_000);
    }
    ends_after_its_time(&mut script, 4);
}

#[test]
fn a_queue_keeps_dead_letters_that_wait_for_their_target() {
    let mut script = with_queue(dead_to("dead", 1));
    script.run(publish("r", 1));
    script.receive("r", 1, "a");
    script.settle(vec![range(0, 1, 1, SettleKind::Reject)]);
    assert_eq!(wait(&mut script, 8_000), NOTHING);
    script.run(create("dead", QueueSettings::default()));
    assert_eq!(wait(&mut script, IDLE_MS), ["q1 `r` deleted"]);
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
}

#[test]
fn a_queue_waits_for_a_job_on_its_letters() {
    let mut script = with_queue(QueueSettings {
        on_reject: OnReject::Park,
        ..QueueSettings::default()
    });
    script.run(publish("r", 1));
    script.receive("r", 1, "a");
    script.settle(vec![range(0, 1, 1, SettleKind::Reject)]);
    script.run(start_job("r", JobTask::Delete));
    assert_eq!(wait(&mut script, 8_000), NOTHING);
    assert_eq!(script.counts("r"), [0, 0, 0, 1]);
}

#[test]
fn a_ready_message_that_nobody_takes_is_no_use() {
    let mut script = with_queue(QueueSettings::default());
    script.run(publish("r", 3));
    ends_after_its_time(&mut script, 3);
}
