//! Any settings of a queue, and any change of them.

use proptest::option::of;
use proptest::prelude::*;
use ticketrail_core::*;

use super::name;

fn backoff() -> impl Strategy<Value = RetryBackoff> {
    let waits = any::<(u64, u32, u64, u32, bool)>().prop_map(
        |(base_ms, factor_percent, max_ms, jitter_percent, first_at_once)| RetryBackoff {
            base_ms,
            factor_percent,
            max_ms,
            jitter_percent,
            first_at_once,
        },
    );
    prop_oneof![1 => Just(RetryBackoff::NO_WAIT), 3 => waits]
}

fn on_reject() -> impl Strategy<Value = OnReject> {
    prop_oneof![Just(OnReject::Drop), Just(OnReject::Park)]
}

fn on_key_failure() -> impl Strategy<Value = OnKeyFailure> {
    prop_oneof![Just(OnKeyFailure::GoOn), Just(OnKeyFailure::Hold)]
}

fn deduplication() -> impl Strategy<Value = Deduplication> {
    prop_oneof![Just(Deduplication::Window), Just(Deduplication::UntilDone)]
}

fn kind() -> impl Strategy<Value = QueueKind> {
    prop_oneof![Just(QueueKind::Work), Just(QueueKind::Stream)]
}

fn overflow() -> impl Strategy<Value = Overflow> {
    prop_oneof![
        Just(Overflow::RejectPublish),
        Just(Overflow::DropHead),
        Just(Overflow::DeadLetterHead),
    ]
}

pub(super) fn rate() -> impl Strategy<Value = Rate> {
    any::<u64>().prop_map(Rate)
}

pub(super) fn dead_letter() -> impl Strategy<Value = DeadLetter> {
    (name(), of(name())).prop_map(|(exchange, routing_key)| DeadLetter {
        exchange,
        routing_key,
    })
}

pub(super) fn settings() -> BoxedStrategy<QueueSettings> {
    (
        any::<(u64, Option<u32>, bool, bool)>(),
        (of(backoff()), of(dead_letter()), on_reject()),
        any::<[Option<u64>; 6]>(),
        (overflow(), of(rate()), kind()),
        (on_key_failure(), deduplication()),
    )
        .prop_map(
            |(numbers, failures, most, limits, (on_key_failure, deduplication))| {
                let (lease_ms, max_deliveries, paused, alone) = numbers;
                let (retry_backoff, dead_letter, on_reject) = failures;
                let [
                    message_ttl_ms,
                    max_messages,
                    max_bytes,
                    idle_expiry_ms,
                    max_age_ms,
                    deduplication_window_ms,
                ] = most;
                let (overflow, rate, kind) = limits;
                QueueSettings {
                    kind,
                    lease_ms,
                    max_deliveries,
                    retry_backoff,
                    dead_letter,
                    on_reject,
                    message_ttl_ms,
                    max_messages,
                    max_bytes,
                    overflow,
                    rate,
                    single_active_consumer: alone,
                    idle_expiry_ms,
                    paused,
                    max_age_ms,
                    on_key_failure,
                    deduplication,
                    deduplication_window_ms,
                }
            },
        )
        .boxed()
}

pub(super) fn changes() -> BoxedStrategy<QueueChanges> {
    (
        any::<(Option<u64>, Option<Option<u32>>, Option<bool>, Option<bool>)>(),
        (of(of(backoff())), of(of(dead_letter())), of(on_reject())),
        any::<[Option<Option<u64>>; 6]>(),
        (of(overflow()), of(of(rate()))),
        (of(on_key_failure()), of(deduplication())),
    )
        .prop_map(
            |(numbers, failures, most, limits, (on_key_failure, deduplication))| {
                let (lease_ms, max_deliveries, paused, alone) = numbers;
                let (retry_backoff, dead_letter, on_reject) = failures;
                let [
                    message_ttl_ms,
                    max_messages,
                    max_bytes,
                    idle_expiry_ms,
                    max_age_ms,
                    deduplication_window_ms,
                ] = most;
                let (overflow, rate) = limits;
                QueueChanges {
                    lease_ms,
                    max_deliveries,
                    retry_backoff,
                    dead_letter,
                    on_reject,
                    message_ttl_ms,
                    max_messages,
                    max_bytes,
                    overflow,
                    rate,
                    single_active_consumer: alone,
                    idle_expiry_ms,
                    paused,
                    max_age_ms,
                    on_key_failure,
                    deduplication,
                    deduplication_window_ms,
                }
            },
        )
        .boxed()
}
