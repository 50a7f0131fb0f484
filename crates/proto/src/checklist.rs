//! Support for the `completeness` tests, which find code that fails to handle a queue setting or an exchange type. This module is not
//! part of the API; it is here because the tests of several crates need it.
//!
//! The names are read from the proto file, so the lists here are always complete.

use prost::Message;
use prost::encoding::{DecodeContext, decode_key, skip_field};
use prost_types::FileDescriptorSet;
use ticketrail_core::command::{CreateQueue, UpdateQueue};
use ticketrail_core::settings::{self as core, Role};
use ticketrail_core::{Command, version};

use crate::public::PUBLIC_DESCRIPTORS;
pub use crate::settings::example_settings;
use crate::v1::{self, ExchangeType, QueueSettings};

/// One setting of a queue.
#[derive(Debug)]
pub struct Setting {
    /// Its name in the proto file.
    pub name: String,
    /// Queue settings with only this setting set, to its value in [`example_settings`]. For a stream-only setting, `kind` is set too.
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
    let settable = described.filter(|field| field.name() != "kind");
    let settings = settable.map(|field| {
        let name = field.name().to_owned();
        let own = fields(&example).filter(|(number, _)| *number == field.number());
        let own: Vec<u8> = own.flat_map(|(_, bytes)| bytes.to_vec()).collect();
        assert!(
            !own.is_empty(),
            "give `{name}` a value other than its default in crates/proto/src/settings.rs"
        );
        let mut alone = QueueSettings::decode(&*own).expect("it was just encoded");
        // `keep_forever` is the one public setting that the core does not have.
        let in_core = core::Setting::from_public_name(&name);
        if in_core.is_none_or(|setting| !setting.applies_to(Role::WorkQueue)) {
            alone.set_kind(v1::QueueKind::Stream);
        }
        Setting { name, alone }
    });
    settings.collect()
}

/// Sample commands, as (name, command): a `CreateQueue` and an `UpdateQueue` for each scalar setting added after release 0.3.0.
/// The older settings have hand-written samples.
#[must_use]
pub fn commands_with_newer_scalars() -> Vec<(String, Command)> {
    let commands = |(setting, _): (core::Setting, _)| {
        let mut settings = core::QueueSettings::default();
        settings.set_number(setting, Some(1));
        let mut changes = core::QueueChanges::default();
        changes.insert(setting, &settings);
        let create = Command::CreateQueue(CreateQueue {
            namespace: "shop".to_owned(),
            queue: "orders".to_owned(),
            settings,
        });
        let update = Command::UpdateQueue(UpdateQueue {
            namespace: "shop".to_owned(),
            queue: "orders".to_owned(),
            changes,
            revision: None,
        });
        let name = setting.descriptor().name;
        [
            (format!("create_queue_with_{name}"), create),
            (format!("update_queue_{name}"), update),
        ]
    };
    let newer = core::Setting::scalars_after(version::RELEASE_0_3_0);
    newer.flat_map(commands).collect()
}

/// Splits a well-formed protobuf message into its fields, as (field number, encoded bytes including the tag).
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
