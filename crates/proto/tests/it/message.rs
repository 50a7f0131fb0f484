use prost::Message as _;
use ticketrail_proto::store::{StoredCorrection, StoredMessage};
use ticketrail_proto::stored::{correction_of, decode_message, encode_corrected, encode_message};
use ticketrail_proto::v1::ExtraProperties;

use crate::samples;

#[test]
fn the_stored_message_and_the_public_one_are_the_same_bytes() {
    let public = encode_message(&samples::message());
    let stored = StoredMessage::decode(public.clone()).unwrap();
    assert_eq!(stored.body, samples::message().body);
    assert_eq!(stored.headers.len(), 6, "one header of each kind");
    assert!(
        stored
            .headers
            .iter()
            .all(|h| h.value.as_ref().is_some_and(|v| v.value.is_some()))
    );
    assert_eq!(
        stored.encode_to_vec(),
        public,
        "a field is missing in StoredMessage"
    );
}

#[test]
fn extra_properties_and_type_labels_are_the_same_bytes_too() {
    let mut message = samples::message();
    message.headers[1].type_label = "I".to_owned();
    message.properties.as_mut().unwrap().extra = Some(Box::new(ExtraProperties {
        content_encoding: "gzip".to_owned(),
        message_id: "order-7".to_owned(),
        r#type: "order.created".to_owned(),
        app_id: "shop".to_owned(),
        user_id: "ada".to_owned(),
        timestamp: Some(0),
        transient: true,
        amqp: vec![0x10, 0, 1].into(),
        aws: vec![0x08, 1].into(),
        key: vec![0xff, 0].into(),
        tombstone: true,
        record_time_ms: Some(-1),
        amqp1: vec![0x45].into(),
    }));
    let public = encode_message(&message);
    let stored = StoredMessage::decode(public.clone()).unwrap();
    assert_eq!(stored.encode_to_vec(), public);
}

#[test]
fn a_body_is_a_slice_of_the_stored_bytes() {
    let stored = encode_message(&samples::message());
    let range = stored.as_ptr_range();
    let body = decode_message(stored.clone()).unwrap().body;
    assert!(range.contains(&body.as_ptr()));
}

#[test]
fn a_corrected_message_is_the_same_message_to_who_overlooks_its_correction() {
    let correction = StoredCorrection {
        queue: "failed".to_owned(),
        offset: 1,
        message_id: 7,
        exchange: "events".to_owned(),
        routing_key: "paid".to_owned(),
    };
    let stored = encode_corrected(&samples::message(), correction.clone());
    assert!(
        stored.starts_with(b"\x7a\x1a\x0a\x06failed\x10\x01\x18\x07\x22\x06events\x2a\x04paid")
    );
    assert_eq!(correction_of(&stored), Some(correction));
    assert_eq!(decode_message(stored).unwrap(), samples::message());
    assert_eq!(correction_of(&encode_message(&samples::message())), None);
}
