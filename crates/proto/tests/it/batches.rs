//! Record batches in entries, and what compaction keeps of them.

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use ticketrail_core::Command;
use ticketrail_core::version::{COMPACTION, MERGED_CALLS};
use ticketrail_proto::batch::UNPACKED_BYTES_MAX;
use ticketrail_proto::stored::{
    Bodies, DecodeError, Items, StoredCommand, check_items, decode_bodies, decode_entry,
    decode_message, encode_entry, keep_bodies, may_have_batches,
};

use crate::golden::fixture;
use crate::{arbitrary, samples};

const VALUES: [&str; 4] = ["zero", "one", "two", "three"];

/// Batches at the places 0 and 2. The name of the first stream ends with that of the second.
fn entry() -> Bytes {
    let calls = vec![
        samples::produce("old events", &VALUES),
        Command::Note.into(),
        samples::produce("events", &VALUES),
    ];
    encode_entry(samples::stamps(), calls, MERGED_CALLS)
}

/// Single records, by place and item.
fn items(records: &[(u32, u32)]) -> Vec<Items> {
    let wanted = records.iter().map(|&(place, first_item)| Items {
        place,
        first_item,
        count: 1,
    });
    wanted.collect()
}

/// Keeps them as a node does until all others can read a thinned batch.
fn keep(payload: Bytes, records: &[(u32, u32)]) -> Result<Bytes, DecodeError> {
    keep_bodies(payload, &items(records), COMPACTION - 1)
}

fn thin(payload: Bytes, records: &[(u32, u32)]) -> Result<Bytes, DecodeError> {
    keep_bodies(payload, &items(records), COMPACTION)
}

fn batches(payload: Bytes) -> Vec<(u32, String, Bytes)> {
    let bodies = decode_bodies(payload).unwrap();
    bodies
        .batches()
        .map(|(place, stream, batch)| (place, stream.to_owned(), batch.bytes().clone()))
        .collect()
}

#[test]
fn an_entry_has_its_batches_as_they_came() {
    let stored = fixture("store/entry_with_batches", &entry());
    assert!(may_have_batches(&stored) && !may_have_batches(&samples::entry()));
    let bodies = decode_bodies(stored.clone()).unwrap();
    assert!(bodies.contains(2, 3) && !bodies.contains(2, 4) && !bodies.contains(1, 0));
    let batch = samples::produce("", &VALUES).messages.remove(0);
    assert_eq!(
        batches(stored),
        [
            (0, "old events".to_owned(), batch.clone()),
            (2, "events".to_owned(), batch)
        ]
    );
}

#[test]
fn a_batch_stays_whole_while_its_last_record_is_wanted() {
    let kept = fixture("store/kept_batch", &keep(entry(), &[(2, 3)]).unwrap());
    assert!(may_have_batches(&kept));
    assert_eq!(batches(kept), batches(entry())[1..]);
}

#[test]
fn earlier_records_become_single_messages() {
    let wanted = [(0, 1), (2, 0), (2, 2)];
    let kept = keep(entry(), &wanted).unwrap();
    assert!(!may_have_batches(&kept) && batches(kept.clone()).is_empty());
    let bodies = decode_bodies(kept.clone()).unwrap();
    let found = bodies.iter().map(|(place, item, body)| {
        assert_eq!(
            decode_message(body.message.clone()).unwrap().body,
            VALUES[item as usize]
        );
        (place, item, body.routing_key)
    });
    assert_eq!(
        Vec::from_iter(found),
        [(0, 1, "old events"), (2, 0, "events"), (2, 2, "events")]
    );

    let mixed = keep(entry(), &[(0, 1), (0, 3), (2, 0), (2, 2)]).unwrap();
    assert!(may_have_batches(&mixed));
    assert_eq!(keep(mixed, &wanted).unwrap(), kept, "in two steps");
}

#[test]
fn a_batch_stays_whole_if_its_messages_would_be_larger() {
    let payload = encode_entry(
        samples::stamps(),
        vec![samples::produce("events", &["x"; 60])],
        MERGED_CALLS,
    );
    let all_but_the_last = Vec::from_iter((0..59).map(|item| (0, item)));
    assert_eq!(
        batches(keep(payload.clone(), &all_but_the_last).unwrap()),
        batches(payload)
    );
}

#[test]
fn a_record_that_is_not_there_cannot_be_kept() {
    for (payload, item) in [(entry(), 4), (keep(entry(), &[(2, 0)]).unwrap(), 1)] {
        let error = keep(payload, &[(2, item)]).unwrap_err();
        assert!(
            matches!(error, DecodeError::MissingBody { place: 2, .. }),
            "{error}"
        );
    }
}

#[test]
fn a_thinned_batch_has_only_the_wanted_records_at_their_items() {
    let wanted = [(2, 1), (2, 3)];
    let kept = fixture("store/thinned_batch", &thin(entry(), &wanted).unwrap());
    let bodies = decode_bodies(kept.clone()).unwrap();
    let (stream, batch) = bodies.batch(2).unwrap();
    let records = Bodies::of_records(2, stream, &batch.unpack(UNPACKED_BYTES_MAX).unwrap());
    let records = records.unwrap();
    let found = records
        .iter()
        .map(|(_, item, body)| (item, decode_message(body.message.clone()).unwrap().body));
    assert_eq!(
        Vec::from_iter(found),
        [(1, "one".into()), (3, "three".into())]
    );

    check_items(kept.clone(), &items(&wanted)).unwrap();
    for gone in [[(2, 0)], [(2, 2)], [(0, 1)]] {
        assert!(check_items(kept.clone(), &items(&gone)).is_err());
        assert!(thin(kept.clone(), &gone).is_err());
    }
    let in_two_steps = thin(kept, &wanted[..1]).unwrap();
    assert_eq!(in_two_steps, thin(entry(), &wanted[..1]).unwrap());
}

proptest! {
    #[test]
    fn an_entry_of_batches_reads_back(mut commands in vec(arbitrary::produce(), 1..4), repeated in 0..2_usize) {
        // A single command is not merged, and a repeated one shares its template.
        commands.extend_from_within(..repeated);
        let call = |(k, command): (usize, &Command)| StoredCommand {
            command: command.clone(),
            ..samples::produce("", &VALUES[k..])
        };
        let calls = Vec::from_iter(commands.iter().enumerate().map(call));
        let payload = encode_entry(samples::stamps(), calls.clone(), MERGED_CALLS);
        prop_assert!(may_have_batches(&payload));
        prop_assert!(payload.len() <= calls.iter().map(StoredCommand::bytes_max).sum::<usize>() + 24);
        let read = decode_entry(payload.clone()).unwrap();
        prop_assert_eq!(read.entry.commands, commands);
        for (place, call) in (0..).zip(calls) {
            let (_, batch) = read.bodies.batch(place).unwrap();
            prop_assert_eq!(batch.bytes(), &call.messages[0]);
            prop_assert!(payload.as_ptr_range().contains(&batch.bytes().as_ptr()), "a batch was copied");
        }
    }
}
