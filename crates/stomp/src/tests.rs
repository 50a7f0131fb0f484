//! Real clients test the rest, in `tests/activemq`.

use bytes::BytesMut;
use proptest::prelude::*;
use ticketrail_destinations::*;

use crate::frame::{Frame as Parsed, Version, Writer};

const CONNECT: &[u8] = b"CONNECT\r\naccept-version:1.2\r\n\r\n\0\n";

/// The requests in `bytes`, which arrive `step` at a time, until the first error.
fn requests(bytes: &[u8], step: usize) -> (Vec<Action>, Option<String>) {
    let mut codec = crate::codec::Stomp::new();
    let (mut input, mut requests, mut out) = (BytesMut::new(), Vec::new(), BytesMut::new());
    let read = bytes.chunks(step).try_for_each(|chunk| {
        input.extend_from_slice(chunk);
        while let Frame::Whole(length) = codec.frame(&input)? {
            codec.decode(input.split_to(length).freeze(), &mut requests, &mut out)?;
        }
        Ok(())
    });
    requests.iter().for_each(|_| codec.answer(None, &mut out));
    let actions = requests.into_iter().map(|request| request.action).collect();
    (actions, read.err().map(|refusal: Refusal| refusal.text()))
}

proptest! {
    #[test]
    fn frames_may_arrive_in_any_pieces(step in 1..60_usize) {
        let sends = b"SEND\ndestination:a\ncontent-length:3\n\n\0\n\n\0\r\nSEND\ndestination:a\n\n\n\nb\0";
        let (actions, error) = requests(&[CONNECT, sends].concat(), step);
        let body = |action| match action {
            Action::Send(send) => match send.content.unwrap().1 {
                ticketrail_destinations::Content::Jms(message) => Some(message.body),
                ticketrail_destinations::Content::Stored(_) => None,
            },
            _ => None,
        };
        prop_assert_eq!(Vec::from_iter(actions.into_iter().filter_map(body)), [&b"\0\n\n"[..], b"\n\nb"]);
        prop_assert_eq!(error, None);
    }

    #[test]
    fn any_text_stays_one_header(name in "[a:\\\\\r\n]{1,8}", value in "[cn:\\\\\r\né]{0,8}") {
        for version in [Version::V10, Version::V12] {
            let mut out = BytesMut::new();
            Writer::begin("MESSAGE", version, &mut out).header(&name, &value).end(b"");
            let headers = Parsed::read(out.freeze(), version).unwrap().unwrap().headers;
            prop_assert_eq!(headers.len(), 1);
            prop_assert!(version == Version::V10 || headers[0] == (name.clone(), value.clone()));
        }
    }

    #[test]
    fn random_frames_cause_no_panic(
        words in prop::collection::vec(prop::sample::select(&[
            "\n", "\n", "\r\n", "\n\n\0", "\0", ":", ",", "\\", "é", "1", "-1", "99999999999", "SEND\n", "SUBSCRIBE\n", "ACK\n",
            "UNSUBSCRIBE\n", "COMMIT\n", "DISCONNECT\n", "destination:", "/temp-queue/", "reply-to:", "id:", "content-length:", "priority:",
        ][..]), 0..40),
        step in 1..20_usize,
    ) {
        requests(&[CONNECT, words.concat().as_bytes()].concat(), step);
    }
}

#[test]
fn a_malformed_frame_names_its_cause() {
    let endless = [&b"SEND\na:"[..], &[b'x'; 200_000]].concat();
    for (frame, why) in [
        (&b"SEND\ndestination:a\0"[..], "an empty line"),
        (b"SEND\ncontent-length:1\n\n\xc3\xa9\0", "no NUL follows"),
        (b"SEND\ncontent-length:-1\n\n\0", "no number"),
        (b"SEND\na:\xff\n\n\0", "not UTF-8"),
        (b"GET / HTTP/1.1\r\n\r\n\0", "unknown command"),
        (&endless, "more than"),
    ] {
        let error = requests(&[CONNECT, frame].concat(), 4_096).1.unwrap();
        assert!(error.contains(why), "{error}");
    }
}
