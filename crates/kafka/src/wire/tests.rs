use bytes::Bytes;

use super::*;
use crate::error::Code;
use crate::limits::{COPIED_BYTES_MAX, ITEMS_MAX};

/// Produce 9 with acks -1, of the records `abc` to partition 2 of `t`. Its header and its partition have a tagged field.
const PRODUCE: &[u8] =
    b"\x01\x07\x01x\0\xff\xff\0\0\0\x09\x02\x02t\x02\0\0\0\x02\x04abc\x01\x05\x02yz\0\0";

fn header(version: u8, body: &[u8]) -> Header {
    Header::of(
        [&[0, 0, 0, version], &b"\0\0\0\x07\0\x02me"[..], body]
            .concat()
            .into(),
    )
    .unwrap()
}

fn decode<R: Request>(version: u8, body: &[u8]) -> Result<R, Malformed> {
    Ok(header(version, body).request(ITEMS_MAX)?.0)
}

#[test]
fn tagged_fields_are_skipped_and_records_stay_in_their_frame() {
    let header = header(9, PRODUCE);
    let (request, _) = header.request::<ProduceRequest>(ITEMS_MAX).unwrap();
    let partition = &request.topics[0].partitions[0];
    assert_eq!(
        (request.acks, &*request.topics[0].name, partition.index),
        (-1, "t", 2)
    );
    assert_eq!(partition.records, "abc");
    assert!(
        header
            .rest
            .as_ptr_range()
            .contains(&partition.records.as_ptr())
    );
}

#[test]
fn a_field_that_a_version_lacks_has_its_default() {
    let creates = |version| {
        decode::<MetadataRequest>(version, b"\xff\xff\xff\xff\0")
            .unwrap()
            .allow_auto_topic_creation
    };
    assert_eq!([creates(3), creates(4)], [true, false]);
}

#[test]
fn a_request_that_is_cut_anywhere_is_refused() {
    for length in 0..PRODUCE.len() {
        assert!(
            decode::<ProduceRequest>(9, &PRODUCE[..length]).is_err(),
            "{length}"
        );
    }
}

#[test]
fn impossible_lengths_and_texts_are_refused() {
    for (version, body, why) in [
        (0, &b"\x7f\xff\xff\xff"[..], Malformed::Length),
        (0, b"\x80\0\0\0", Malformed::Length),
        (0, b"\0\0\0\x01\x7f\xffg", Malformed::Length),
        (0, b"\0\0\0\x01\xff\xff", Malformed::Null),
        (0, b"\0\0\0\x01\0\x01\xff", Malformed::Text),
        (2, b"\0\xff\xff\xff\xff\x0f", Malformed::Length),
        (2, b"\0\x80\x80\x80\x80\x80\0", Malformed::Length),
    ] {
        assert_eq!(
            decode::<DeleteGroupsRequest>(version, body).err(),
            Some(why),
            "{body:?}"
        );
    }
}

#[test]
fn items_and_tags_are_counted_over_the_whole_request() {
    let items = |max| {
        header(9, PRODUCE)
            .request::<ProduceRequest>(max)
            .map(|it| it.1)
    };
    assert_eq!([items(4), items(3)], [Ok(4), Err(Malformed::TooManyItems)]);
}

#[test]
fn a_response_has_the_fields_and_tags_of_its_version() {
    let response = HeartbeatRequest::default().refuse(&Error::new(Code::NotCoordinator, ""));
    let frame = |version| Writer::frame(&HeartbeatRequest::API, version, 7, &response).concat();
    assert_eq!(frame(0), b"\0\0\0\x06\0\0\0\x07\0\x10");
    assert_eq!(frame(4), b"\0\0\0\x0c\0\0\0\x07\0\0\0\0\0\0\x10\0");
}

#[test]
fn the_header_of_api_versions_has_no_tags() {
    let frame = Writer::frame(
        &ApiVersionsRequest::API,
        3,
        7,
        &ApiVersionsResponse::default(),
    );
    assert_eq!(frame.concat(), b"\0\0\0\x0c\0\0\0\x07\0\0\x01\0\0\0\0\0");
}

#[test]
fn large_records_are_not_copied() {
    let large = Bytes::from(vec![1; COPIED_BYTES_MAX + 1]);
    let records = vec!["a".into(), large.clone(), "z".into()];
    let parts = Writer::frame(&FetchRequest::API, 12, 7, &records);
    assert_eq!(parts[0], b"\0\0\x08\x0d\0\0\0\x07\0\x04\x02a\x82\x10"[..]);
    assert_eq!(parts[1].as_ptr(), large.as_ptr());
    assert_eq!(parts[2..], ["\x02z"]);
}

#[test]
fn a_commit_in_a_transaction_has_a_member_from_version_3_on() {
    // The id `x`, the group `g`, producer 5 in epoch 1, and offset 9 for partition 2 of `t`.
    let old = b"\0\x01x\0\x01g\0\0\0\0\0\0\0\x05\0\x01\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x02\0\0\0\0\0\0\0\x09\xff\xff";
    // The same from the member `m` of generation 4, in leader epoch 3.
    let new = b"\0\x02x\x02g\0\0\0\0\0\0\0\x05\0\x01\0\0\0\x04\x02m\0\x02\x02t\x02\0\0\0\x02\0\0\0\0\0\0\0\x09\0\0\0\x03\0\0\0\0";
    for (version, body, member, epoch) in [(0, &old[..], (-1, ""), -1), (3, &new[..], (4, "m"), 3)]
    {
        let request = decode::<TxnOffsetCommitRequest>(version, body).unwrap();
        assert_eq!((request.producer_id, request.producer_epoch), (5, 1));
        assert_eq!((request.generation_id, &*request.member_id), member);
        let it = &request.topics[0].partitions[0];
        assert_eq!((it.index, it.offset, it.leader_epoch), (2, 9, epoch));
    }
}

#[test]
fn a_refusal_to_add_partitions_names_each_of_them() {
    let body = b"\0\x01x\0\0\0\0\0\0\0\x05\0\x01\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x02";
    let request = decode::<AddPartitionsToTxnRequest>(0, body).unwrap();
    let response = request.refuse(&Error::new(Code::ConcurrentTransactions, ""));
    assert_eq!(
        Writer::frame(&AddPartitionsToTxnRequest::API, 3, 7, &response).concat(),
        b"\0\0\0\x16\0\0\0\x07\0\0\0\0\0\x02\x02t\x02\0\0\0\x02\0\x33\0\0\0"
    );
}
