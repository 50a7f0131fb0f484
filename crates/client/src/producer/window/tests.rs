use super::*;
use crate::data::message::Message;
use std::time::Duration;
use tonic::Code;

mod model;

fn window(messages: u32) -> Window<u32> {
    let mut window = Window::new(1, false);
    for n in 0..messages {
        window.push(item(10), n);
    }
    window
}

fn item(bytes: usize) -> v1::PublishItem {
    let message = Some(Message::new(vec![0; bytes]).into());
    v1::PublishItem {
        message,
        ..Default::default()
    }
}

fn send(window: &mut Window<u32>) -> (u64, usize) {
    let frame = window.take_frame(window.sendable(1024, 1 << 30));
    (frame.first_sequence, frame.items.len())
}

fn confirm(through_sequence: u64, ranges: &[(u64, u32, u64)]) -> v1::PublishConfirm {
    let range = |&(first_sequence, count, first_message_id): &(u64, u32, u64)| v1::ConfirmedRange {
        first_sequence,
        count,
        first_message_id,
        queues: 1,
        position: None,
    };
    let ranges = ranges.iter().map(range).collect();
    v1::PublishConfirm {
        through_sequence,
        ranges,
        exceptions: vec![],
    }
}

fn refusing(mut confirm: v1::PublishConfirm, refused: &[(u64, Code, &str)]) -> v1::PublishConfirm {
    for &(sequence, code, reason) in refused {
        let retry_after = (code == Code::ResourceExhausted).then_some(prost_types::Duration {
            seconds: 3,
            nanos: 0,
        });
        let kind = Some(Kind::Refusal(v1::Refusal {
            code: code.into(),
            reason: reason.into(),
            retry_after,
            ..Default::default()
        }));
        confirm
            .exceptions
            .push(v1::PublishException { sequence, kind });
    }
    confirm
}

type Answer = (u32, Result<u64, String>);

fn answers(window: &mut Window<u32>, confirm: v1::PublishConfirm) -> (Progress, Vec<Answer>) {
    let mut answers = Vec::new();
    let progress = window.confirm(confirm, |reply, result| {
        let result = result
            .map(|one| one.message_id)
            .map_err(|e| e.reason().to_owned());
        answers.push((reply, result));
    });
    (progress, answers)
}

#[test]
fn frames_keep_to_count_bytes_and_credit() {
    let mut window = window(250);
    assert_eq!(window.sendable(1024, 1 << 30), FRAME_MESSAGES_MAX);
    assert_eq!(send(&mut window), (1, 100));
    assert_eq!(window.sendable(130, 1 << 30), 30);
    assert_eq!(window.sendable(100, 1 << 30), 0);
    assert_eq!(window.sendable(1024, 1), 0);
    assert_eq!(send(&mut window), (101, 100));
    assert_eq!(send(&mut window), (201, 50));
    assert_eq!(window.sendable(1024, 1 << 30), 0);
}

#[test]
fn a_large_message_travels_alone_even_beyond_the_credit_of_bytes() {
    let mut window = Window::new(1, false);
    window.push(item(1_000_000), 0);
    window.push(item(10), 1);
    assert_eq!(window.sendable(10, 1000), 1);
    send(&mut window);
    assert_eq!(window.sendable(10, 1000), 0);
    assert_eq!(window.sendable(10, 2_000_000), 1);
}

#[test]
fn confirms_are_cumulative_and_find_their_ids() {
    let mut window = window(5);
    send(&mut window);
    let (_, first) = answers(&mut window, confirm(3, &[(1, 2, 70), (3, 1, 90)]));
    assert_eq!(first, [(0, Ok(70)), (1, Ok(71)), (2, Ok(90))]);
    let (_, again) = answers(&mut window, confirm(3, &[(1, 2, 70)]));
    assert!(again.is_empty());
    let (_, rest) = answers(&mut window, confirm(5, &[(4, 2, 91)]));
    assert_eq!(rest, [(3, Ok(91)), (4, Ok(92))]);
    assert!(window.is_empty() && !window.is_waiting());
}

#[test]
fn a_message_that_the_node_does_not_take_is_refused_alone_and_in_its_turn() {
    let mut window = window(0);
    window.restart(100);
    // Make a message whose non-body part just exceeds `BESIDE_BODY_MAX`, above which the client refuses it without asking the node.
    let mut long = item(1);
    long.routing_key = "k".repeat(BESIDE_BODY_MAX);
    for (reply, item) in [item(100), item(101), item(99), long]
        .into_iter()
        .enumerate()
    {
        window.push(item, reply as u32);
    }
    assert_eq!(send(&mut window), (1, 4));
    let (_, told) = answers(&mut window, confirm(4, &[(1, 1, 70), (3, 1, 71)]));
    let refused = |reply| (reply, Err("INVALID_FIELD".to_owned()));
    assert_eq!(told, [(0, Ok(70)), refused(1), (2, Ok(71)), refused(3)]);
    window.push(item(100), 4);
    window.restart(99);
    let frame = window.take_frame(1);
    assert_eq!(frame.items[0].message, Some(v1::Message::default()));
}

#[test]
fn a_strict_producer_ends_when_it_comes_to_what_the_node_does_not_take() {
    let mut window = Window::new(1, true);
    window.restart(100);
    window.push(item(100), 0);
    window.push(item(101), 1);
    assert!(window.too_large().is_none());
    assert_eq!(send(&mut window), (1, 1));
    assert!(window.too_large().is_none());
    answers(&mut window, confirm(1, &[(1, 1, 70)]));
    assert_eq!(window.sendable(1024, 1 << 30), 0);
    assert_eq!(window.too_large().unwrap().field(), Some("message.body"));
}

#[test]
fn a_refused_message_of_a_broken_stream_is_in_doubt_until_its_place_is_filled() {
    let outcome = |became: Option<Kind>| {
        let mut window = window(1);
        send(&mut window);
        window.restart(usize::MAX);
        send(&mut window);
        let missing = (1, Code::FailedPrecondition, "UNROUTABLE");
        let (_, told) = answers(&mut window, refusing(confirm(1, &[]), &[missing]));
        assert!(told.is_empty());
        send(&mut window);
        let mut unknown = None;
        let mut confirm = confirm(1, &[]);
        let exception = |kind| v1::PublishException {
            sequence: 1,
            kind: Some(kind),
        };
        confirm.exceptions.extend(became.map(exception));
        window.confirm(confirm, |_, result| {
            let error = result.unwrap_err();
            assert_eq!(error.reason(), "UNROUTABLE");
            unknown = Some(error.is_outcome_unknown());
        });
        unknown
    };
    assert_eq!(outcome(None), Some(false));
    let reused = v1::Refusal {
        reason: "SEQUENCE_REUSED".to_owned(),
        ..v1::Refusal::default()
    };
    assert_eq!(outcome(Some(Kind::Refusal(reused))), Some(true));
    let stored_long_ago = v1::PublishResult {
        duplicate: true,
        ..v1::PublishResult::default()
    };
    assert_eq!(outcome(Some(Kind::Result(stored_long_ago))), Some(true));
}

#[test]
fn all_messages_that_are_wrong_in_themselves_are_refused_at_once() {
    let mut window = window(5);
    send(&mut window);
    let (wrong, behind) = ("INVALID_FIELD", "OUT_OF_SEQUENCE");
    let refused = [(2, wrong), (3, behind), (4, wrong), (5, behind)];
    let refused = refused.map(|(sequence, reason)| (sequence, Code::InvalidArgument, reason));
    let mut refusals = refusing(confirm(5, &[(1, 1, 70)]), &refused);
    for exception in &mut refusals.exceptions {
        if let Some(Kind::Refusal(refusal)) = &mut exception.kind
            && refusal.reason == wrong
        {
            refusal.field = "message.body".to_owned();
        }
    }
    let (_, told) = answers(&mut window, refusals);
    let refused = |reply| (reply, Err(wrong.to_owned()));
    assert_eq!(told, [(0, Ok(70))]);
    assert_eq!(send(&mut window), (2, 4));
    let (_, told) = answers(&mut window, confirm(5, &[(3, 1, 71), (5, 1, 72)]));
    assert_eq!(told, [refused(1), (2, Ok(71)), refused(3), (4, Ok(72))]);
}

#[test]
fn a_wrong_message_ends_a_strict_producer_and_nothing_else_is_in_doubt() {
    let mut window = Window::new(1, true);
    (0..3).for_each(|n| window.push(item(10), n));
    send(&mut window);
    let behind = (Code::FailedPrecondition, "OUT_OF_SEQUENCE");
    let refused = [
        (1, Code::InvalidArgument, "INVALID_FIELD"),
        (2, behind.0, behind.1),
        (3, behind.0, behind.1),
    ];
    let (progress, told) = answers(&mut window, refusing(confirm(3, &[]), &refused));
    assert!(told.is_empty(), "it is told to all");
    let Progress::Fatal(error) = progress else {
        panic!("{progress:?}");
    };
    let mut unknown = Vec::new();
    window.fail(&error, |_, result| {
        unknown.push(result.unwrap_err().is_outcome_unknown());
    });
    assert_eq!(unknown, [false; 3]);
}

#[test]
fn a_broken_stream_sends_again_from_the_first_unconfirmed() {
    let mut window = window(5);
    send(&mut window);
    answers(&mut window, confirm(2, &[(1, 2, 70)]));
    window.restart(usize::MAX);
    assert_eq!(send(&mut window), (3, 3));
}

#[test]
fn what_a_node_that_stops_did_not_take_was_surely_not_stored() {
    let mut window = window(3);
    send(&mut window);
    answers(&mut window, confirm(1, &[(1, 1, 70)]));
    window.not_taken();
    let error = Error::new(Code::Unavailable, "NO_LEADER", "");
    let mut unknown = Vec::new();
    window.fail(&error, |_, result| {
        unknown.push(result.unwrap_err().is_outcome_unknown());
    });
    assert_eq!(unknown, [false, false]);
}

#[test]
fn a_confirm_beyond_what_was_sent_confirms_only_what_was_sent() {
    let mut window = window(3);
    window.take_frame(1);
    let (_, got) = answers(&mut window, confirm(9, &[(1, 9, 70)]));
    assert_eq!(got, [(0, Ok(70))]);
    assert_eq!(window.len(), 2);
}

#[test]
fn the_place_of_a_refused_message_is_filled() {
    let mut window = window(4);
    send(&mut window);
    let (_, got) = answers(
        &mut window,
        refusing(
            confirm(3, &[(1, 1, 70)]),
            &[
                (2, Code::NotFound, "QUEUE_NOT_FOUND"),
                (3, Code::FailedPrecondition, "OUT_OF_SEQUENCE"),
            ],
        ),
    );
    assert_eq!(got, [(0, Ok(70))]);
    assert_eq!(window.sendable(1024, 1 << 30), 0, "4 is still under way");
    let late = refusing(
        confirm(4, &[]),
        &[(4, Code::FailedPrecondition, "OUT_OF_SEQUENCE")],
    );
    let (progress, got) = answers(&mut window, late);
    assert!(matches!(progress, Progress::Going));
    assert!(got.is_empty());
    assert_eq!(send(&mut window), (2, 3));
    let (_, got) = answers(&mut window, confirm(4, &[(3, 2, 80)]));
    let refused = (1, Err("QUEUE_NOT_FOUND".to_owned()));
    assert_eq!(got, [refused, (2, Ok(80)), (3, Ok(81))]);
}

#[test]
fn a_message_is_not_refused_for_what_others_of_its_frame_reach() {
    let mut window = window(3);
    send(&mut window);
    let crowded = |sequence| (sequence, Code::FailedPrecondition, TOO_MANY_COPIES);
    let behind = (3, Code::FailedPrecondition, "OUT_OF_SEQUENCE");
    let refusals = refusing(confirm(3, &[(1, 1, 70)]), &[crowded(2), behind]);
    let (progress, got) = answers(&mut window, refusals);
    assert!(matches!(progress, Progress::Going));
    assert_eq!(got, [(0, Ok(70))]);
    let again = window.take_frame(2);
    assert_eq!((again.first_sequence, &again.items[0]), (2, &item(10)));
    // Message 2 is refused again although it now starts its frame, so it exceeds the limit of copies on its own.
    answers(
        &mut window,
        refusing(confirm(3, &[]), &[crowded(2), behind]),
    );
    assert_eq!(send(&mut window), (2, 2));
    let (_, got) = answers(&mut window, confirm(3, &[(3, 1, 80)]));
    let refused = (1, Err(TOO_MANY_COPIES.to_owned()));
    assert_eq!(got, [refused, (2, Ok(80))]);
}

/// Builds the confirm of a queue that accepts the messages before `sequence`, and is full from `sequence` on.
fn full_at(sequence: u64, through_sequence: u64) -> v1::PublishConfirm {
    let taken = u32::try_from(sequence - 1).unwrap();
    let behind = (sequence + 1..=through_sequence)
        .map(|behind| (behind, Code::FailedPrecondition, "OUT_OF_SEQUENCE"));
    let full = [(sequence, Code::ResourceExhausted, "QUEUE_FULL")];
    let refused: Vec<_> = full.into_iter().chain(behind).collect();
    refusing(confirm(through_sequence, &[(1, taken, 70)]), &refused)
}

#[test]
fn a_full_queue_is_tried_again_with_the_same_sequence() {
    let mut window = window(3);
    send(&mut window);
    let (progress, got) = answers(&mut window, full_at(2, 3));
    assert!(
        matches!(progress, Progress::Later(error) if error.retry_after() == Some(Duration::from_secs(3)))
    );
    assert_eq!(got, [(0, Ok(70))]);
    let again = window.take_frame(1);
    assert_eq!((again.first_sequence, &again.items[0]), (2, &item(10)));
}

#[test]
fn behind_a_full_queue_few_are_sent_and_more_as_they_are_taken() {
    let mut window = window(300);
    send(&mut window);
    let (_, got) = answers(&mut window, full_at(6, 100));
    assert_eq!(got.len(), 5);
    let mut first = 6;
    for expected in [1, 2, 4, 8, 16, 32, 64, FRAME_MESSAGES_MAX] {
        assert_eq!(send(&mut window), (first, expected));
        first += expected as u64;
        if expected < FRAME_MESSAGES_MAX {
            assert_eq!(window.sendable(1024, 1 << 30), 0, "{expected}");
        }
        let taken = (first - expected as u64, expected as u32, 80);
        let (_, got) = answers(&mut window, confirm(first - 1, &[taken]));
        assert_eq!(got.len(), expected);
    }
}

#[test]
fn what_never_fits_into_its_queue_is_refused_alone() {
    let mut window = window(2);
    send(&mut window);
    let too_small = "QUEUE_TOO_SMALL";
    let refused = [
        (1, Code::FailedPrecondition, too_small),
        (2, Code::FailedPrecondition, "OUT_OF_SEQUENCE"),
    ];
    let (progress, got) = answers(&mut window, refusing(confirm(2, &[]), &refused));
    assert!(matches!(progress, Progress::Going) && got.is_empty());
    assert_eq!(send(&mut window), (1, 2));
    let (_, got) = answers(&mut window, confirm(2, &[(2, 1, 80)]));
    assert_eq!(got, [(0, Err(too_small.to_owned())), (1, Ok(80))]);
}

#[test]
fn a_strict_producer_ends_at_a_refusal_and_nothing_behind_it_was_stored() {
    let mut window = Window::new(1, true);
    (0..3).for_each(|n| window.push(item(10), n));
    window.take_frame(2);
    window.restart(usize::MAX);
    window.take_frame(3);
    let refused = [
        (1, Code::NotFound, "QUEUE_NOT_FOUND"),
        (2, Code::FailedPrecondition, "OUT_OF_SEQUENCE"),
        (3, Code::FailedPrecondition, "OUT_OF_SEQUENCE"),
    ];
    let (progress, got) = answers(&mut window, refusing(confirm(3, &[]), &refused));
    assert!(got.is_empty());
    let Progress::Fatal(error) = progress else {
        panic!("{progress:?}")
    };
    let mut unknown = Vec::new();
    window.fail(&error, |_, result| {
        unknown.push(result.unwrap_err().is_outcome_unknown())
    });
    assert_eq!(
        unknown,
        [true, true, false],
        "1 and 2 were on a stream that broke"
    );
}

#[test]
fn what_was_stored_behind_a_refusal_is_not_called_undone() {
    let mut window = Window::new(1, true);
    (0..3).for_each(|n| window.push(item(10), n));
    window.take_frame(1);
    window.take_frame(2);
    let missing = (1, Code::FailedPrecondition, "UNROUTABLE");
    let (progress, _) = answers(&mut window, refusing(confirm(1, &[]), &[missing]));
    assert!(matches!(progress, Progress::Going));
    // Messages 2 and 3 are accepted: message 1 has since arrived late from an earlier stream, and by then its queue existed.
    let (progress, _) = answers(&mut window, confirm(3, &[(2, 2, 71)]));
    let Progress::Fatal(error) = progress else {
        panic!("{progress:?}")
    };
    let mut unknown = Vec::new();
    window.fail(&error, |_, result| {
        unknown.push(result.unwrap_err().is_outcome_unknown());
    });
    assert_eq!(unknown, [false, true, true]);
}

#[test]
fn a_fenced_producer_is_over() {
    let mut window = window(2);
    send(&mut window);
    let fenced = refusing(
        confirm(2, &[]),
        &[(1, Code::FailedPrecondition, "PRODUCER_FENCED")],
    );
    let (progress, _) = answers(&mut window, fenced);
    let Progress::Fatal(error) = progress else {
        panic!("{progress:?}")
    };
    let mut failed = 0;
    window.fail(&error, |_, result| failed += u32::from(result.is_err()));
    assert_eq!((failed, window.len()), (2, 0));
}

/// Fails all messages in `window`, and returns for each whether its outcome is reported as unknown.
fn unknown_at_the_end(window: &mut Window<u32>) -> Vec<bool> {
    let (error, mut unknown) = (
        Error::new(Code::PermissionDenied, "NOT_ALLOWED", ""),
        Vec::new(),
    );
    window.fail(&error, |_, result| {
        unknown.push(result.unwrap_err().is_outcome_unknown())
    });
    unknown
}

#[test]
fn a_right_that_is_taken_ends_the_producer_and_leaves_no_doubt() {
    let denied = [(2, Code::PermissionDenied, "NOT_ALLOWED")];
    let mut decided = window(2);
    send(&mut decided);
    let (progress, confirmed) = answers(&mut decided, refusing(confirm(2, &[(1, 1, 7)]), &denied));
    assert!(matches!(progress, Progress::Fatal(_)));
    assert_eq!(confirmed, [(0, Ok(7))]);
    assert_eq!(unknown_at_the_end(&mut decided), [false]);

    // The same case, but the stream ends before the third message is answered.
    let mut cut = window(3);
    send(&mut cut);
    answers(&mut cut, refusing(confirm(2, &[(1, 1, 7)]), &denied));
    assert_eq!(unknown_at_the_end(&mut cut), [false, false]);
}

#[test]
fn what_a_broken_stream_carried_stays_in_doubt_when_the_right_is_taken() {
    let mut window = window(1);
    send(&mut window);
    window.restart(usize::MAX);
    window.push(item(10), 1);
    send(&mut window);
    let refused = [1, 2].map(|sequence| (sequence, Code::PermissionDenied, "NOT_ALLOWED"));
    answers(&mut window, refusing(confirm(2, &[]), &refused));
    assert_eq!(unknown_at_the_end(&mut window), [true, false]);
}
