use bytes::Bytes;
use ticketrail_core::{BodyRef, FailureKind, MessageState, Offset};

use super::*;

type Change = fn(&mut v1::MessageFilter);

fn filter(change: Change) -> Result<MessageFilter, Problem> {
    let mut given = v1::MessageFilter::default();
    change(&mut given);
    MessageFilter::new(Some(given))
}

fn header(key: &str, value: Value) -> v1::Header {
    v1::Header {
        key: key.to_owned(),
        value: Some(value.into()),
        ..Default::default()
    }
}

fn text(key: &str, value: &str) -> v1::Header {
    header(key, Value::Text(value.to_owned()))
}

/// A header filter that matches any value.
fn any(key: &str) -> v1::Header {
    v1::Header {
        key: key.to_owned(),
        value: None,
        ..Default::default()
    }
}

fn of_no_kind(key: &str) -> v1::Header {
    v1::Header {
        key: key.to_owned(),
        value: Some(v1::HeaderValue::default()),
        ..Default::default()
    }
}

/// Message 7, which was first rejected in `orders` and then expired in `jobs` at 2 s.
fn letter() -> Peeked {
    let death = |queue: &str, reason, at| Death {
        arrived_by: None,
        left_by: None,
        offset: None,
        queue: queue.to_owned(),
        reason,
        count: 1,
        first_time: WallTime(at),
        last_time: WallTime(at),
        routing_key: queue.to_owned(),
    };
    Peeked {
        offset: Offset(0),
        message_id: MessageId(7),
        body: BodyRef::default(),
        state: MessageState::Ready,
        delivery_count: 0,
        deaths: vec![
            death("orders", DeathReason::Rejected, 1_000),
            death("jobs", DeathReason::Expired, 2_000),
        ],
        published_at: WallTime(0),
        due: None,
        expires_at: None,
        redriven_by: None,
        failures: None,
    }
}

#[test]
fn a_letter_fits_by_its_id_and_its_last_death() {
    let table: &[(Change, bool)] = &[
        (|_| {}, true),
        (|f| f.message_ids = vec![9, 7], true),
        (|f| f.message_ids = vec![9, 8], false),
        (|f| f.reasons = vec![2], true),
        (|f| f.reasons = vec![4, 2], true),
        (|f| f.reasons = vec![1], false),
        (|f| f.source_queue = "jobs".into(), true),
        (|f| f.source_queue = "orders".into(), false),
        (|f| f.died_after.get_or_insert_default().seconds = 2, true),
        (|f| f.died_after.get_or_insert_default().seconds = 3, false),
        (|f| f.died_before.get_or_insert_default().seconds = 3, true),
        (|f| f.died_before.get_or_insert_default().seconds = 2, false),
    ];
    let alive = Peeked {
        deaths: Vec::new(),
        ..letter()
    };
    for (place, (change, fits)) in table.iter().enumerate() {
        let filter = filter(*change).unwrap();
        assert_eq!(filter.fits(&letter()), *fits, "{place}");
        assert!(!filter.asks_for_content());
        // A message that never died matches only filters that do not ask about deaths.
        assert_eq!(filter.fits(&alive), place < 2, "{place}");
    }
    let there = letter().offset;
    let fits = |id, offset| MessageFilter::of(Some(MessageId(id)), offset).fits(&letter());
    assert!(fits(7, None) && fits(7, Some(there)));
    assert!(!fits(7, Some(there.plus(1))) && !fits(8, Some(there)));
}

#[test]
fn a_message_fits_by_its_last_failure() {
    let failures = Some(Failures {
        count: 2,
        kind: FailureKind::Rejected,
        reason: "order 4711 is unknown".to_owned(),
    });
    let failed = Peeked {
        failures,
        ..letter()
    };
    // Each row is (filter change, [matches the failed message, matches a message that never failed]).
    let table: &[(Change, [bool; 2])] = &[
        (|f| f.failure_kinds = vec![3, 2], [true, false]),
        (|f| f.failure_kinds = vec![1], [false, false]),
        (|f| f.failure_kinds = vec![0], [false, true]),
        (
            |f| f.failure_reason = Some("order 4711 is unknown".into()),
            [true, false],
        ),
        (
            |f| f.failure_reason = Some("order * is unknown".into()),
            [false, false],
        ),
        (|f| f.failure_reason = Some(String::new()), [false, true]),
        (
            |f| f.failure_pattern = Some("order * is unknown".into()),
            [true, false],
        ),
        (
            |f| f.failure_pattern = Some("order *".into()),
            [false, false],
        ),
        (|f| f.failure_pattern = Some(String::new()), [false, true]),
    ];
    for (place, (change, fits)) in table.iter().enumerate() {
        // Encode and decode the filter, as happens when it is stored with a job.
        let filter = MessageFilter::decode(&filter(*change).unwrap().encode()).unwrap();
        assert_eq!(
            [&failed, &letter()].map(|one| filter.fits(one)),
            *fits,
            "{place}"
        );
        assert!(!filter.fits_all());
    }
}

#[test]
fn a_reader_skips_to_the_next_offset_that_is_named() {
    let named = filter(|filter| filter.offsets = vec![900, 5]).unwrap();
    let next = [0, 5, 6, 901].map(|from| named.first_from(Offset(from)).map(|next| next.0));
    assert_eq!(next, [Some(5), Some(5), Some(900), None]);
}

#[test]
fn a_header_fits_by_its_value_or_by_how_that_is_written() {
    let mut time = v1::MessageFilter::default().died_after.unwrap_or_default();
    time.seconds = 86_400;
    let message = v1::Message {
        headers: vec![
            text("customer", "12"),
            header("tries", Value::Integer(12)),
            header("price", Value::Real(1.5)),
            header("paid", Value::Boolean(true)),
            header("due", Value::Time(time)),
            header("key", Value::Bytes(Bytes::from_static(b"12"))),
            header("odd", Value::Real(f64::NAN)),
        ],
        ..v1::Message::default()
    };
    let table = [
        (text("customer", "12"), true),
        (text("customer", "1"), false),
        (header("customer", Value::Integer(12)), false),
        (text("tries", "12"), true),
        (text("tries", "13"), false),
        (header("tries", Value::Integer(12)), true),
        (text("price", "1.50"), true),
        (text("paid", "true"), true),
        (text("paid", "yes"), false),
        (text("due", "1970-01-02T00:00:00Z"), true),
        (text("key", "12"), false),
        (text("odd", "NaN"), false),
        (header("odd", Value::Real(f64::NAN)), false),
        (text("nothing", ""), false),
        (any("odd"), true),
        (any("nothing"), false),
    ];
    let fits_all_of = |headers: Vec<v1::Header>| {
        let given = v1::MessageFilter {
            headers,
            ..v1::MessageFilter::default()
        };
        let filter = MessageFilter::new(Some(given)).unwrap();
        assert!(filter.asks_for_content());
        filter.fits_content(&message)
    };
    for (wanted, fits) in table {
        assert_eq!(fits_all_of(vec![wanted.clone()]), fits, "{wanted:?}");
    }
    let both = |tries| vec![text("customer", "12"), text("tries", tries)];
    assert!(fits_all_of(both("12")) && !fits_all_of(both("13")));
}

#[test]
fn text_is_found_in_any_body() {
    let table: [(&[u8], bool); 5] = [
        (b"{\"city\": \"K\xc3\xb6ln\"}", true),
        (b"\xff\xc3K\xc3\xb6ln\xff", true),
        (b"K\xc3", false),
        (b"k\xc3\xb6ln", false),
        (b"", false),
    ];
    for (body, found) in table {
        assert_eq!(has_text(body, "Köln"), found, "{body:?}");
        assert!(has_text(body, ""));
    }
}

#[test]
fn it_comes_back_from_a_job_as_it_was_given() {
    let given = v1::MessageFilter {
        message_ids: vec![3, 1, 3],
        reasons: vec![2],
        headers: vec![text("customer", "12"), any("tries")],
        ..v1::MessageFilter::default()
    };
    let filter = MessageFilter::new(Some(given.clone())).unwrap();
    assert_eq!(
        MessageFilter::decode(&filter.encode()),
        Some(filter.clone())
    );
    let ids = vec![1, 3];
    let sorted = v1::MessageFilter {
        message_ids: ids,
        ..given
    };
    assert_eq!(filter.into_proto(), Some(sorted));
    let all = MessageFilter::new(None).unwrap();
    assert_eq!(all.encode(), Vec::<u8>::new());
    assert_eq!(MessageFilter::decode(&[]), Some(all.clone()));
    assert_eq!(all.into_proto(), None);
    assert_eq!(MessageFilter::decode(b"\xff"), None);
}

#[test]
fn each_bad_field_is_named() {
    let table: &[(Change, &str)] = &[
        (
            |f| f.message_ids = (0..1_001).collect(),
            "filter.message_ids",
        ),
        (|f| f.reasons = vec![1, 0], "filter.reasons[1]"),
        (|f| f.reasons = vec![99], "filter.reasons[0]"),
        (|f| f.source_queue = "a\nb".into(), "filter.source_queue"),
        (
            |f| f.died_after.get_or_insert_default().nanos = -1,
            "filter.died_after",
        ),
        (
            |f| {
                f.died_after.get_or_insert_default().seconds = 5;
                f.died_before.get_or_insert_default().seconds = 5;
            },
            "filter.died_before",
        ),
        (
            |f| f.headers = (0..17).map(|n| text(&n.to_string(), "")).collect(),
            "filter.headers",
        ),
        (
            |f| f.headers = vec![v1::Header::default()],
            "filter.headers[0].key",
        ),
        // An unknown kind must not match every kind.
        (
            |f| f.headers = vec![any("a"), of_no_kind("b")],
            "filter.headers[1].value",
        ),
        (|f| f.body_text = "x".repeat(1_025), "filter.body_text"),
    ];
    for (change, field) in table {
        let problem = filter(*change).unwrap_err();
        let named = format!("`{field}` must");
        assert!(problem.message().starts_with(&named), "{field}: {problem}");
    }
}
