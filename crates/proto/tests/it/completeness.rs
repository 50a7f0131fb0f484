//! The samples, and so the fixtures, have each setting of a queue.

use prost::Message;
use ticketrail_core::{Command, Row};
use ticketrail_proto::checklist::{fields, none_forgotten};
use ticketrail_proto::store;

use crate::{samples, schema};

/// The fields of a stored message that none of these encoded samples has.
fn unused(message: &str, encoded: &[Vec<u8>]) -> Vec<String> {
    let used: Vec<i32> = encoded
        .iter()
        .flat_map(|bytes| fields(bytes))
        .map(|(number, _)| number)
        .collect();
    let files = schema::descriptors().file;
    let stored = files
        .iter()
        .filter(|file| file.package() == "ticketrail.store.v1");
    let mut messages = stored.flat_map(|file| &file.message_type);
    let all = messages
        .find(|one| one.name() == message)
        .unwrap()
        .field
        .iter();
    let unused = all.filter(|field| !used.contains(&field.number()));
    unused
        .map(|field| format!("{message}.{}", field.name()))
        .collect()
}

#[test]
fn the_samples_have_each_setting() {
    let (mut created, mut changed) = (Vec::new(), Vec::new());
    for (_, command, _) in samples::commands()
        .into_iter()
        .chain(samples::newer_commands())
    {
        match command {
            Command::CreateQueue(c) => {
                created.push(store::QueueSettings::from(&c.settings).encode_to_vec())
            }
            Command::UpdateQueue(c) => {
                changed.push(store::QueueChanges::from(&c.changes).encode_to_vec())
            }
            _ => {}
        }
    }
    for (_, _, row) in samples::rows() {
        if let Row::Queue(queue) = row {
            created.push(store::QueueSettings::from(&queue.settings).encode_to_vec());
        }
    }
    none_forgotten(
        [
            unused("QueueSettings", &created),
            unused("QueueChanges", &changed),
        ]
        .concat(),
        "A scalar needs its row in crates/proto/src/settings.rs, and the next release's version in the core's table. For another setting, \
         add a new `CreateQueue` and a new `UpdateQueue` with it to `commands` in crates/proto/tests/it/samples/times.rs, \
         and leave the samples that exist unchanged.",
    );
}
