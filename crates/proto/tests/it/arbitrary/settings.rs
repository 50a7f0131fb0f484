//! Any settings of a queue, and any change of them.

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use ticketrail_core::settings::Setting;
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

/// Settings in which each scalar of the core's table has any value.
fn scalars() -> impl Strategy<Value = QueueSettings> {
    vec(any::<Option<u64>>(), Setting::ALL.len()).prop_map(|numbers| {
        let mut settings = QueueSettings::default();
        for (setting, number) in Setting::ALL.iter().zip(numbers) {
            settings.set_number(*setting, number);
        }
        settings
    })
}

pub(super) fn settings() -> BoxedStrategy<QueueSettings> {
    (
        scalars(),
        (any::<Option<u32>>(), of(backoff()), of(dead_letter())),
        (kind(), overflow(), of(rate())),
        (on_reject(), on_key_failure(), deduplication()),
    )
        .prop_map(|(mut all, retries, limits, policies)| {
            (all.max_deliveries, all.retry_backoff, all.dead_letter) = retries;
            (all.kind, all.overflow, all.rate) = limits;
            (all.on_reject, all.on_key_failure, all.deduplication) = policies;
            all
        })
        .boxed()
}

pub(super) fn changes() -> BoxedStrategy<QueueChanges> {
    (settings(), vec(any::<bool>(), Setting::ALL.len()))
        .prop_map(|(values, are_changed)| {
            let mut changes = QueueChanges::default();
            for (setting, is_changed) in Setting::ALL.iter().zip(are_changed) {
                if is_changed {
                    changes.insert(*setting, &values);
                }
            }
            changes
        })
        .boxed()
}
