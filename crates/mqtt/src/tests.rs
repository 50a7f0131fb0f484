use bytes::{Bytes, BytesMut};
use proptest::prelude::*;
use ticketrail_destinations::{Codec as _, Frame, Sizes};

use crate::codec::Mqtt;
use crate::packet::{self, Packet, Publish};
use crate::topics::{key_of, matches, pattern_of, topic_of};

const CONNECT: &[u8] = b"\x10\x0d\x00\x04MQTT\x04\x02\x00\x00\x00\x01a";

#[test]
fn filters_match_as_in_the_standard() {
    for (filter, topic, is_match) in [
        ("sport/#", "sport", true),
        ("sport/+", "sport", false),
        ("sport/+", "sport/", true),
        ("+/+", "/finance", true),
        ("+", "/finance", false),
        ("#", "$SYS/a", false),
        ("$SYS/#", "$SYS/a", true),
        ("a/*", "a/b", false),
        ("+", "a.b", true),
    ] {
        let (pattern, key) = (pattern_of(filter).unwrap(), key_of(topic).unwrap());
        assert_eq!(matches(&pattern, &key), is_match, "{filter} {topic}");
    }
    assert!(
        ["", "a+", "#/a", "a#"]
            .iter()
            .all(|it| pattern_of(it).is_err())
    );
}

proptest! {
    #[test]
    fn a_topic_survives_as_a_key(topic in "[a/.%*>,: é\u{2003}25]{1,20}") {
        let key = key_of(&topic).unwrap();
        prop_assert!(key.trim() == key && !key.contains(['*', '>', ',']) && !key.contains("://"));
        prop_assert_eq!(topic_of(&key), topic);
    }

    #[test]
    fn every_key_becomes_a_valid_topic(key in "[a.+#%023B\0]{0,20}") {
        let topic = topic_of(&key);
        prop_assert!(!topic.is_empty() && !topic.contains(['+', '#', '\0']));
    }

    #[test]
    fn a_publish_is_read_as_it_was_written(size in 0..20_000_usize, qos in 0..3_u8, retains: bool) {
        let (topic, payload) = ("a/b".to_owned(), Bytes::from(vec![7; size]));
        let (publish, mut out) = (Publish { topic, payload, qos, retains }, BytesMut::new());
        publish.write(5, false, &mut out);
        prop_assert_eq!(packet::frame(&out).unwrap(), Frame::Whole(out.len()));
        prop_assert!(matches!(packet::read(out.freeze()), Ok(Packet::Publish(_, read)) if read == publish));
    }

    #[test]
    fn no_packet_causes_a_panic(first: u8, body in prop::collection::vec(prop_oneof![0..6_u8, any::<u8>()], 0..40), cut in 2..CONNECT.len()) {
        for (greets, first, start) in [(true, first, &[][..]), (false, 0x10, &CONNECT[2..cut])] {
            let (mut codec, mut frame) = (Mqtt::new(Sizes { frame_bytes_max: 99, body_bytes_max: 9 }), BytesMut::new());
            let (mut requests, mut out) = (Vec::new(), BytesMut::new());
            if greets {
                codec.decode(CONNECT.into(), &mut requests, &mut out).unwrap();
            }
            packet::write(first, &[start, &body], &mut frame);
            drop((codec.frame(&body), codec.decode(frame.freeze(), &mut requests, &mut out)));
            requests.iter().for_each(|_| codec.answer(None, &mut out));
        }
    }
}
