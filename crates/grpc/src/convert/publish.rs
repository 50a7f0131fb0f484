use std::ops::Range;

use ticketrail_broker::limits::{STREAM_CREDIT_BYTES, STREAM_CREDIT_MESSAGES};
use ticketrail_broker::{Pause, Published, Trace};
use ticketrail_core::Rejection;
use ticketrail_core::outcome::{AcceptedRange, RefusedItem};
use ticketrail_core::view::NamedProducer;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::public::{commit_position, duration_to_proto, timestamp};
use ticketrail_proto::{public, v1};

use super::Checked;

/// The trace context in a request's metadata.
pub(crate) fn trace<T>(request: &tonic::Request<T>) -> Trace {
    let metadata = request.metadata();
    Trace::of(|key| metadata.get(key)?.to_str().ok())
}

/// A producer as a client sees it.
pub(crate) fn named_producer(producer: NamedProducer<'_>) -> v1::NamedProducer {
    v1::NamedProducer {
        name: producer.name.to_owned(),
        producer_id: public::id(producer.id.0),
        epoch: producer.epoch,
        last_sequence: producer.last_sequence,
        last_used_at: Some(timestamp(producer.used_at)),
    }
}

/// The results of an all-or-nothing batch of `count` messages. If any was refused, the error is the first rejection, converted by
/// `refusal`, with the indexes of all refused items.
pub(crate) fn item_results(
    published: &Published,
    count: usize,
    refusal: impl Fn(&Rejection) -> Problem,
) -> Checked<Vec<v1::PublishResult>> {
    if !published.refused.is_empty() {
        return Err(batch_refused(&published.refused, refusal));
    }
    Ok(results(&published.accepted, count))
}

/// A result for each of `count` accepted messages.
pub(crate) fn results(accepted: &[AcceptedRange], count: usize) -> Vec<v1::PublishResult> {
    let mut results = Vec::with_capacity(count);
    for range in accepted {
        results.extend((0..range.count).map(|place| result(range, place)));
    }
    results
}

fn batch_refused(refused: &[RefusedItem], refusal: impl Fn(&Rejection) -> Problem) -> Problem {
    let own = |item: &&RefusedItem| item.rejection != Rejection::BatchRefused;
    let items: Vec<_> = refused
        .iter()
        .filter(own)
        .map(|item| item.item.to_string())
        .collect();
    let first = refused.iter().find(own).or(refused.first());
    let problem = first.map_or_else(
        || Problem::from(&Rejection::BatchRefused),
        |first| refusal(&first.rejection).inside(&format!("items[{}]", first.item)),
    );
    problem.with("items", items.join(","))
}

fn result(range: &AcceptedRange, place: u32) -> v1::PublishResult {
    let first = range.first_message_id.0;
    v1::PublishResult {
        message_id: if first == 0 {
            0
        } else {
            first + u64::from(place)
        },
        queues: range.queues,
        duplicate: range.duplicate,
    }
}

/// Adds the outcomes of the messages with these `sequences` to `confirm`. `refusal` converts a rejection into the client's error.
pub(crate) fn confirm(
    sequences: Range<u64>,
    published: &Published,
    refusal: impl Fn(&Rejection) -> Problem,
    confirm: &mut v1::PublishConfirm,
) {
    confirm.through_sequence = sequences.end - 1;
    for range in &published.accepted {
        let sequence = sequences.start + u64::from(range.first_item);
        if range.duplicate || range.queues == 0 {
            confirm
                .exceptions
                .extend((0..range.count).map(|place| v1::PublishException {
                    sequence: sequence + u64::from(place),
                    kind: Some(v1::publish_exception::Kind::Result(result(range, place))),
                }));
        } else {
            confirm.ranges.push(v1::ConfirmedRange {
                first_sequence: sequence,
                count: range.count,
                first_message_id: range.first_message_id.0,
                queues: range.queues,
                position: Some(commit_position(published.position)),
            });
        }
    }
    confirm
        .exceptions
        .extend(published.refused.iter().map(|item| {
            let sequence = sequences.start + u64::from(item.item);
            refused(sequence, refusal(&item.rejection))
        }));
    confirm
        .exceptions
        .sort_by_key(|exception| exception.sequence);
}

/// Adds messages that were refused for the same reason to a confirm.
pub(crate) fn refuse(sequences: Range<u64>, problem: &Problem, confirm: &mut v1::PublishConfirm) {
    confirm.through_sequence = sequences.end - 1;
    let refusals = sequences.map(|sequence| refused(sequence, problem.clone()));
    confirm.exceptions.extend(refusals);
}

fn refused(sequence: u64, problem: Problem) -> v1::PublishException {
    let refusal = v1::publish_exception::Kind::Refusal(problem.into_refusal());
    v1::PublishException {
        sequence,
        kind: Some(refusal),
    }
}

/// The frame that pauses a publish stream by setting its credit to zero.
pub(crate) fn paused(pause: Pause) -> v1::PublishFlow {
    v1::PublishFlow {
        credit_messages: 0,
        credit_bytes: 0,
        blocked: true,
        reason: Reason::Overloaded.as_str().to_owned(),
        retry_after: Some(duration_to_proto(pause.retry_after)),
        message: pause.message,
    }
}

/// The frame that gives a stream its credit back.
pub(crate) fn resumed() -> v1::PublishFlow {
    v1::PublishFlow {
        credit_messages: STREAM_CREDIT_MESSAGES,
        credit_bytes: STREAM_CREDIT_BYTES,
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_core::{MessageId, Position};

    #[test]
    fn a_pause_takes_the_credit_and_its_end_returns_it() {
        let told = paused(Pause {
            retry_after: std::time::Duration::from_secs(1),
            message: String::new(),
        });
        assert!(told.blocked && told.credit_messages == 0 && told.retry_after.is_some());
        assert_eq!(told.reason, "OVERLOADED");
        let told = resumed();
        assert!(!told.blocked && told.credit_messages == STREAM_CREDIT_MESSAGES);
    }

    fn plain(rejection: &Rejection) -> Problem {
        Problem::from(rejection)
    }

    fn published() -> Published {
        let range = |first_item, count, id, queues, duplicate| AcceptedRange {
            first_item,
            count,
            first_message_id: MessageId(id),
            queues,
            duplicate,
        };
        Published {
            position: Position { index: 5, place: 1 },
            accepted: vec![range(0, 2, 40, 1, false), range(2, 1, 0, 0, true)],
            refused: vec![],
        }
    }

    #[test]
    fn results_are_per_item_and_confirms_are_per_range() {
        let results = item_results(&published(), 3, plain).unwrap();
        let found: Vec<_> = results
            .iter()
            .map(|r| (r.message_id, r.queues, r.duplicate))
            .collect();
        assert_eq!(found, [(40, 1, false), (41, 1, false), (0, 0, true)]);

        let refused = RefusedItem {
            item: 3,
            rejection: Rejection::OutOfSequence { expected: 9 },
        };
        let published = Published {
            refused: vec![refused],
            ..published()
        };
        let mut frame = v1::PublishConfirm::default();
        confirm(100..104, &published, plain, &mut frame);
        assert_eq!(frame.through_sequence, 103);
        assert_eq!(
            (frame.ranges[0].first_sequence, frame.ranges[0].count),
            (100, 2)
        );
        let sequences: Vec<_> = frame.exceptions.iter().map(|e| e.sequence).collect();
        assert_eq!(sequences, [102, 103]);
    }

    #[test]
    fn a_refused_batch_names_the_guilty_items() {
        let refused = |item, rejection| RefusedItem { item, rejection };
        let unroutable = || Rejection::Unroutable {
            exchange: String::new(),
            routing_key: "nowhere".to_owned(),
        };
        let published = Published {
            accepted: vec![],
            refused: vec![
                refused(0, Rejection::BatchRefused),
                refused(1, unroutable()),
                refused(2, Rejection::BatchRefused),
                refused(3, unroutable()),
            ],
            ..published()
        };
        let problem = item_results(&published, 4, plain).unwrap_err();
        assert_eq!(problem.reason(), Reason::Unroutable);
        assert_eq!(problem, Problem::from(&unroutable()).with("items", "1,3"));
    }
}
