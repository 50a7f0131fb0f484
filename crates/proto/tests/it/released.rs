//! How release 0.1.0 reads today's bytes while the state has version 1: it ignores the fields that it does not know.

use prost::Message;
use ticketrail_core::command::{CreateQueue, UpdateQueue};
use ticketrail_core::{Command, QueueChanges, QueueSettings, RetryBackoff};
use ticketrail_proto::store;
use ticketrail_proto::store::command::Kind;
use ticketrail_proto::stored::{decode_commands, encode_command};

/// Reads a command as release 0.1.0 does.
fn as_released(command: &Command) -> Command {
    let mut stored = store::Command::decode(encode_command(command, None, &[])).unwrap();
    match stored.kind.as_mut().unwrap() {
        Kind::CreateQueue(create) => {
            let settings = create.settings.as_mut().unwrap();
            settings.max_deliveries_open = false;
            settings.retry_backoff_open = false;
        }
        Kind::UpdateQueue(update) => {
            let changes = update.changes.as_mut().unwrap();
            changes.max_deliveries_open = false;
            changes.retry_backoff.as_mut().unwrap().open = false;
        }
        other => panic!("{other:?}"),
    }
    decode_commands(stored.encode_to_vec().into())
        .unwrap()
        .remove(0)
        .command
}

#[test]
fn settings_that_are_left_open_mean_what_they_always_did() {
    let create = |settings| {
        Command::CreateQueue(CreateQueue {
            namespace: "default".to_owned(),
            queue: "orders".to_owned(),
            settings,
        })
    };
    let filled_in = QueueSettings {
        max_deliveries: Some(10),
        retry_backoff: Some(RetryBackoff::NO_WAIT),
        ..QueueSettings::default()
    };
    let open = create(QueueSettings::default());
    assert_eq!(as_released(&open), create(filled_in));

    let update = |max_deliveries, retry_backoff| {
        Command::UpdateQueue(UpdateQueue {
            namespace: "default".to_owned(),
            queue: "orders".to_owned(),
            changes: QueueChanges {
                max_deliveries: Some(max_deliveries),
                retry_backoff: Some(retry_backoff),
                ..QueueChanges::default()
            },
            revision: None,
        })
    };
    let filled_in = update(Some(10), Some(RetryBackoff::NO_WAIT));
    assert_eq!(as_released(&update(None, None)), filled_in);
}
