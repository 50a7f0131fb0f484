//! Garbage bytes are refused with an error, and never cause a panic.

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use prost::Message as _;
use ticketrail_core::row::Row;
use ticketrail_proto::receipt::Receipt;
use ticketrail_proto::stored::{
    DecodeError, Items, decode_bodies, decode_commands, decode_entry, decode_message, decode_row,
    decode_row_key, encode_command, encode_commands, encode_row, encode_row_key, keep_bodies,
};
use ticketrail_proto::{peer, store, v1};

use crate::samples;

fn decode_as_everything(bytes: &[u8]) {
    let shared = Bytes::copy_from_slice(bytes);
    let _ = decode_entry(shared.clone());
    let _ = decode_bodies(shared.clone());
    let _ = decode_commands(shared.clone());
    let _ = decode_message(shared.clone());
    let _ = decode_row(bytes);
    let _ = decode_row_key(bytes);
    let _ = Receipt::decode(7, bytes);
    let _ = peer::AppendEntriesRequest::decode(shared.clone());
    let _ = peer::ForwardRequest::decode(shared.clone());
    let _ = store::CheckpointMeta::decode(shared.clone());
    let _ = v1::PublishStreamRequest::decode(shared.clone());
    let _ = v1::ConsumeRequest::decode(shared);
}

/// Valid encodings, for the tests to damage.
fn written() -> Vec<Vec<u8>> {
    let mut all = vec![samples::entry().to_vec()];
    let commands = samples::commands()
        .into_iter()
        .chain(samples::newer_commands());
    for (_, command, messages) in commands {
        all.push(encode_command(&command, Some(samples::origin()), &messages).to_vec());
    }
    let items = Items {
        place: samples::commands().len() as u32 - 1,
        first_item: 1,
        count: 2,
    };
    all.push(
        keep_bodies(samples::entry(), &[items], ticketrail_core::STATE_VERSION)
            .unwrap()
            .to_vec(),
    );
    for (_, key, row) in samples::rows() {
        all.push(encode_row_key(&key));
        all.push(encode_row(&row));
    }
    all
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]

    #[test]
    fn random_bytes_never_panic(bytes in vec(any::<u8>(), 0..300)) {
        decode_as_everything(&bytes);
    }
}

#[test]
fn the_marks_of_transactions_must_fit_the_pieces() {
    let decode = |in_transaction: &[bool], distances: &[u64]| {
        let kind = store::row::Kind::Pieces(store::PiecesRow {
            offset_steps: vec![7],
            stream_offset_steps: vec![9],
            counts: vec![1],
            max_time_steps: vec![0],
            kinds: vec![store::PieceKind::Batch.into()],
            in_transaction: in_transaction.to_vec(),
            transaction_distances: distances.to_vec(),
        });
        decode_row(&store::Row { kind: Some(kind) }.encode_to_vec())
    };
    let Ok(Row::Pieces(pieces)) = decode(&[true], &[2]) else {
        panic!("a valid row was refused");
    };
    assert_eq!(pieces[0].transaction, Some(5));
    let refused = Err(DecodeError::OutOfRange { field: "PiecesRow" });
    assert_eq!(decode(&[true], &[]), refused);
    assert_eq!(decode(&[], &[2]), refused);
    assert_eq!(decode(&[true, false], &[2]), refused);
}

#[test]
fn every_changed_byte_and_every_cut_is_taken_calmly() {
    for bytes in written() {
        for at in 0..bytes.len() {
            decode_as_everything(&bytes[..at]);
            for mask in [0x01, 0x08, 0x80, 0xff] {
                let mut bad = bytes.clone();
                bad[at] ^= mask;
                decode_as_everything(&bad);
            }
        }
    }
}

#[test]
fn what_a_later_release_wrote_asks_for_an_upgrade() {
    let newer = store::Entry {
        version: 2,
        ..Default::default()
    };
    let found = decode_entry(newer.encode_to_vec().into());
    assert_eq!(
        found,
        Err(DecodeError::UnknownVersion {
            what: "Entry",
            found: 2,
            known: 1
        })
    );

    // Field 2047 of Command: a kind that this program does not know.
    let unknown = store::Entry {
        version: 1,
        ..Default::default()
    };
    let mut bytes = unknown.encode_to_vec();
    bytes.extend_from_slice(&[0x22, 3, 0xfa, 0x7f, 0]);
    assert_eq!(decode_entry(bytes.into()), Err(DecodeError::UnknownCommand));
}

#[test]
fn merged_calls_whose_lists_do_not_fit_are_refused() {
    let merged =
        encode_commands(samples::frequent_calls(), ticketrail_core::STATE_VERSION).remove(0);
    let damages: [fn(&mut store::Calls); 6] = [
        |calls| calls.order[0] = 999,
        |calls| calls.words.push(0),
        |calls| calls.words.truncate(1),
        |calls| calls.messages.push(Bytes::new()),
        |calls| calls.messages.truncate(1),
        |calls| calls.templates[0].kind = Some(store::command::Kind::Calls(calls.clone())),
    ];
    for (nth, damage) in damages.into_iter().enumerate() {
        let mut stored = store::Command::decode(merged.clone()).unwrap();
        let Some(store::command::Kind::Calls(calls)) = &mut stored.kind else {
            panic!("the calls were not merged");
        };
        assert!(calls.templates.len() <= calls.order.len() / 2);
        damage(calls);
        assert!(
            decode_commands(stored.encode_to_vec().into()).is_err(),
            "{nth}"
        );
    }
}

#[test]
fn an_entry_without_version_is_no_entry() {
    let found = decode_entry(Bytes::new());
    assert_eq!(
        found,
        Err(DecodeError::Missing {
            field: "Entry.version"
        })
    );
}

#[test]
fn a_publish_whose_runs_do_not_add_up_is_refused() {
    let run = store::PublishRun {
        count: u32::MAX,
        ..Default::default()
    };
    let publish = store::Publish {
        runs: vec![run.clone(), run],
        messages: vec![Bytes::new()],
        ..Default::default()
    };
    let command = store::Command {
        act: None,
        origin: None,
        kind: Some(store::command::Kind::Publish(publish)),
    };
    let found = decode_commands(command.encode_to_vec().into());
    let counted = 2 * u64::from(u32::MAX);
    assert_eq!(
        found,
        Err(DecodeError::MessageCount {
            messages: 1,
            counted
        })
    );
}

#[test]
fn a_transaction_whose_runs_do_not_add_up_is_refused() {
    let transact = store::Transact {
        settle: Some(store::Settle::default()),
        publish: Some(store::Publish {
            messages: vec![Bytes::new()],
            ..Default::default()
        }),
        ..Default::default()
    };
    let command = store::Command {
        act: None,
        origin: None,
        kind: Some(store::command::Kind::Transact(transact)),
    };
    let (messages, counted) = (1, 0);
    assert_eq!(
        decode_commands(command.encode_to_vec().into()),
        Err(DecodeError::MessageCount { messages, counted })
    );
}

#[test]
fn what_no_writer_writes_is_refused_by_its_field() {
    use store::command::Kind;
    let settings = store::QueueSettings {
        overflow: 9,
        ..Default::default()
    };
    let cases = [
        (
            "Publish.deduplication_ids",
            Kind::Publish(store::Publish {
                deduplication_ids: Bytes::from_static(&[1; 17]),
                ..Default::default()
            }),
        ),
        (
            "Receive.client",
            Kind::Receive(store::Receive {
                client: "nobody:1".to_owned(),
                ..Default::default()
            }),
        ),
        (
            "Overflow",
            Kind::CreateQueue(store::CreateQueue {
                settings: Some(settings),
                ..Default::default()
            }),
        ),
        (
            "ChangeJob.change",
            Kind::ChangeJob(store::ChangeJob::default()),
        ),
        (
            "SetTlsPolicy.policy",
            Kind::SetTlsPolicy(store::SetTlsPolicy {
                cluster_id: Some(store::Id128::default()),
                policy: 9,
            }),
        ),
        (
            "Permission.right",
            Kind::UpdateUser(store::UpdateUser {
                allow: vec![store::Permission::default()],
                ..Default::default()
            }),
        ),
        (
            "OpenProducer.expected",
            Kind::OpenProducer(store::OpenProducer {
                fresh_id: Some(store::Id128::default()),
                expected: 9,
                ..Default::default()
            }),
        ),
    ];
    for (field, kind) in cases {
        let command = store::Command {
            act: None,
            origin: None,
            kind: Some(kind),
        };
        let found = decode_commands(command.encode_to_vec().into());
        assert_eq!(found, Err(DecodeError::OutOfRange { field }));
    }
}

/// Three publishes, of two, one and two kinds of copies.
fn requests_row() -> store::RequestsRow {
    store::RequestsRow {
        ids: vec![7; 3 * 16].into(),
        digests: vec![1, 2, 3],
        stored_at_ms: vec![123_000, 0, 456],
        first_message_ids: vec![77, 8, -2],
        more_copies: vec![1, 0, 1],
        messages: vec![2, 6, 1, 3, 1],
        queues: vec![1, 0, 1, 2, 1],
        duplicate_of: vec![0, 5, 0, 0, 0],
    }
}

fn decode_requests(row: store::RequestsRow) -> Result<Row, DecodeError> {
    let kind = Some(store::row::Kind::Requests(row));
    decode_row(&store::Row { kind }.encode_to_vec())
}

#[test]
fn columns_of_requests_that_do_not_fit_together_are_refused() {
    type Damage = fn(&mut store::RequestsRow);
    let damages: [(&str, Damage); 17] = [
        ("a duplicate less", |row| row.duplicate_of.truncate(4)),
        ("half an id", |row| row.ids.truncate(40)),
        ("an id less", |row| row.ids.truncate(32)),
        ("no ids", |row| row.ids.clear()),
        ("a digest less", |row| row.digests.truncate(2)),
        ("a digest more", |row| row.digests.push(4)),
        ("a time less", |row| row.stored_at_ms.truncate(2)),
        ("a time more", |row| row.stored_at_ms.push(4)),
        ("a message id less", |row| row.first_message_ids.truncate(2)),
        ("a message id more", |row| row.first_message_ids.push(4)),
        ("kinds of copies for two", |row| row.more_copies.truncate(2)),
        ("kinds of copies for none", |row| row.more_copies.clear()),
        ("kinds of copies for four", |row| row.more_copies.push(0)),
        ("more kinds than there are", |row| {
            row.more_copies[2] = u32::MAX
        }),
        ("fewer kinds than there are", |row| row.more_copies[2] = 0),
        ("a count of queues less", |row| row.queues.truncate(4)),
        ("a kind for nobody", |row| {
            row.messages.push(1);
            row.queues.push(1);
            row.duplicate_of.push(0);
        }),
    ];
    assert!(matches!(decode_requests(requests_row()), Ok(Row::Requests(all)) if all.len() == 3));
    let refused = Err(DecodeError::OutOfRange {
        field: "RequestsRow",
    });
    for (what, damage) in damages {
        let mut row = requests_row();
        damage(&mut row);
        assert_eq!(decode_requests(row), refused, "{what}");
    }
}

#[test]
fn columns_of_deduplication_ids_that_do_not_fit_together_are_refused() {
    type Damage = fn(&mut store::WindowIdsRow);
    let decode = |damage: Damage| {
        let mut row = store::WindowIdsRow {
            hashes: vec![7; 2 * 16].into(),
            message_ids: vec![77, 1],
            until_ms: vec![300_000, 0],
        };
        damage(&mut row);
        let kind = Some(store::row::Kind::WindowIds(row));
        decode_row(&store::Row { kind }.encode_to_vec())
    };
    assert!(matches!(decode(|_| ()), Ok(Row::WindowIds(all)) if all.len() == 2));
    let damages: [(&str, Damage); 5] = [
        ("half a hash more", |row| row.hashes = vec![7; 40].into()),
        ("a hash less", |row| row.hashes.truncate(16)),
        ("hashes of 0", |row| row.hashes = vec![0; 32].into()),
        ("a message id less", |row| row.message_ids.truncate(1)),
        ("a time more", |row| row.until_ms.push(4)),
    ];
    for (what, damage) in damages {
        let field = "WindowIdsRow";
        assert_eq!(
            decode(damage),
            Err(DecodeError::OutOfRange { field }),
            "{what}"
        );
    }
}
