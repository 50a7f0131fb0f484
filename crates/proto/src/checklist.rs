//! Support for the tests named `forgotten`, which find a place that lacks a setting of a queue or a type of exchange. It is here since the
//! tests of several crates need it, and it is no part of the API.
//!
//! The names come from the proto file, so no list here can lack one.

use prost::Message;
use prost::encoding::{DecodeContext, decode_key, skip_field};
use prost_types::{Duration, FileDescriptorSet};

use crate::public::PUBLIC_DESCRIPTORS;
use crate::v1::{self, ExchangeType, QueueSettings};

/// Fields of `QueueSettings` that are not set alone: `kind` comes with [`OF_STREAMS`].
const NOT_ALONE: [&str; 1] = ["kind"];
/// Settings that only a stream has.
const OF_STREAMS: [&str; 2] = ["max_age", "keep_forever"];

/// Each setting with a value that is not its default, and that is valid without the others in a queue of its kind.
#[must_use]
pub fn example_settings() -> QueueSettings {
    let seconds = |seconds| Some(Duration { seconds, nanos: 0 });
    QueueSettings {
        kind: v1::QueueKind::Unspecified.into(),
        lease_duration: seconds(60),
        max_deliveries: Some(3),
        retry_backoff: Some(v1::RetryBackoff {
            base: seconds(2),
            factor: Some(1.5),
            max: seconds(90),
            jitter_percent: Some(10),
            first_at_once: false,
        }),
        dead_letter: Some(v1::DeadLetterTarget {
            exchange: String::new(),
            routing_key: Some("dead".to_owned()),
        }),
        on_reject: v1::RejectPolicy::Park.into(),
        message_ttl: seconds(3_600),
        max_messages: Some(10_000),
        max_bytes: Some(1 << 30),
        overflow: v1::OverflowPolicy::DropHead.into(),
        messages_per_second: Some(12.5),
        single_active_consumer: true,
        idle_expiry: seconds(86_400),
        max_age: seconds(604_800),
        keep_forever: true,
        deduplication_window: seconds(600),
        deduplication: v1::DeduplicationMode::UntilDone.into(),
        on_key_failure: v1::KeyFailurePolicy::Hold.into(),
    }
}

/// One setting of a queue.
#[derive(Debug)]
pub struct Setting {
    /// Its name in the proto file.
    pub name: String,
    /// Settings in which only this one is set, as in [`example_settings`]. A setting of streams comes with their `kind`.
    pub alone: QueueSettings,
}

/// All settings of a queue.
#[must_use]
pub fn settings() -> Vec<Setting> {
    let files = FileDescriptorSet::decode(PUBLIC_DESCRIPTORS).expect("the build made them");
    let mut messages = files.file.iter().flat_map(|file| &file.message_type);
    let message = messages.find(|message| message.name() == "QueueSettings");
    let described = message.expect("it is public").field.iter();
    let example = example_settings().encode_to_vec();
    let settable = described.filter(|field| !NOT_ALONE.contains(&field.name()));
    let settings = settable.map(|field| {
        let name = field.name().to_owned();
        let own = fields(&example).filter(|(number, _)| *number == field.number());
        let own: Vec<u8> = own.flat_map(|(_, bytes)| bytes.to_vec()).collect();
        assert!(
            !own.is_empty(),
            "give `{name}` a value other than its default in crates/proto/src/checklist.rs"
        );
        let mut alone = QueueSettings::decode(&*own).expect("it was just encoded");
        if OF_STREAMS.contains(&field.name()) {
            alone.set_kind(v1::QueueKind::Stream);
        }
        Setting { name, alone }
    });
    settings.collect()
}

/// The fields of a well-formed encoded message: the number of each, and its bytes with their key.
pub fn fields(mut rest: &[u8]) -> impl Iterator<Item = (i32, &[u8])> {
    std::iter::from_fn(move || {
        let all = rest;
        let (number, wire_type) = decode_key(&mut rest).ok()?;
        skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
        Some((number.try_into().ok()?, &all[..all.len() - rest.len()]))
    })
}

/// Fails with `advice` unless `has` is true of each setting of a queue.
#[track_caller]
pub fn each_setting(advice: &str, has: impl Fn(&Setting) -> bool) {
    let missing = settings().into_iter().filter(|setting| !has(setting));
    none_forgotten(missing.map(|setting| setting.name), advice);
}

/// Fails with `advice` unless `has` is true of the name of each exchange type.
#[track_caller]
pub fn each_exchange_type(advice: &str, has: impl Fn(&str) -> bool) {
    let words = ExchangeType::all().map(ExchangeType::word);
    none_forgotten(words.filter(|word| !has(word)), advice);
}

/// Fails with `advice` if any name is missing.
#[track_caller]
pub fn none_forgotten(missing: impl IntoIterator<Item = impl Into<String>>, advice: &str) {
    let missing: Vec<String> = missing.into_iter().map(Into::into).collect();
    let names = missing.join("`, `");
    assert!(missing.is_empty(), "forgotten: `{names}`. {advice}");
}
