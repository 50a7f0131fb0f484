//! The keys of record batches are in the state only while a group needs them.

use std::vec::Vec;

use crate::command::*;
use crate::stories::keys::*;
use crate::stories::partitions::*;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::*;

const STREAM: QueueId = QueueId(1);

/// The group `g` before a batch with keys.
fn before_batch(count: u32, settings: QueueSettings) -> Script {
    let mut script = topic(1, for_ever());
    script.run(group("g", StreamPosition::Earliest, settings));
    script.produce(Produce {
        has_keys: true,
        ..batch(0, count)
    });
    script
}

fn load(first: u64, keys: &[u64]) -> Command {
    let keys = keys.iter().map(|key| Some(KeyHash::new(*key))).collect();
    Command::LoadKeys(LoadKeys {
        stream: STREAM,
        first: Offset(first),
        keys,
    })
}

/// Does the leader's work. Returns the first offsets of the blocks that it has loaded and unloaded.
fn tend(script: &mut Script) -> (Vec<u64>, Vec<u64>) {
    let mut loaded = Vec::new();
    while let Some(run) = script.state.keys_to_load(STREAM).pop() {
        script.run(load(run.first_offset.0, &[1].repeat(run.count as usize)));
        loaded.push(run.first_offset.0);
    }
    let (unloaded, _) = script.state.keys_to_unload(STREAM, Offset(0));
    unloaded
        .iter()
        .for_each(|block| drop(script.run(Command::UnloadKeys(*block))));
    (loaded, unloaded.iter().map(|block| block.first.0).collect())
}

#[test]
fn a_consumer_gets_records_as_their_keys_are_loaded() {
    let mut script = before_batch(4, impatient());
    script.run(attach(&of_s("g"), 1, 9));
    assert!(script.events.is_empty() && !script.queue(&of_s("g")).receivable);
    assert_eq!(script.state.streams_wanting_keys(), [STREAM]);
    script.restart();
    script.run(load(0, &[1, 1, 2]));
    assert_eq!(
        script.events,
        ["s1 gets 0@1 x1", "s1 gets 2@2 x1", "q1 ready"]
    );
}

#[test]
fn a_cut_ends_the_wait_for_keys() {
    let mut script = before_batch(4, impatient());
    script.run(publish("s", 1));
    script.run(attach(&of_s("g"), 1, 9));
    script.run(trim(0, 4));
    assert_eq!(script.events, ["s1 gets 4@1 x1"]);
}

#[test]
fn keys_are_loaded_ahead_of_a_group_and_unloaded_behind_it() {
    let mut script = before_batch(100_000, impatient());
    assert_eq!(tend(&mut script), ([0, 4_096].into(), [].into()));
    script.run(seek("g", 40_960));
    assert_eq!(
        tend(&mut script),
        ([40_960, 45_056].into(), [0, 4_096].into())
    );
    assert_eq!(tend(&mut script), ([].into(), [].into()));
}

#[test]
fn a_redriven_letter_brings_its_key_back() {
    let (mut script, g) = (before_batch(2, dead_to("dead", 1)), of_s("g"));
    let unload = Command::UnloadKeys(UnloadKeys {
        stream: STREAM,
        first: Offset(0),
        count: 1,
    });
    script.run(create("dead", QueueSettings::default()));
    script.run(load(0, &[1, 1]));
    script.work(&g, 1, SettleKind::Reject, "");
    script.run(unload.clone());
    assert_eq!(script.take(&g, 9), [1]);
    assert_eq!(script.job("dead", redrive(None), 9), (1, 0));
    script.run(unload);
    assert_eq!(script.take(&g, 9), [0; 0]);
    script.end(&g, 1, ACK);
    assert_eq!(script.take(&g, 9), [0]);
}
