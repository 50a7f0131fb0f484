//! The commands of many calls, merged into one stored command.
//!
//! Concurrent calls mostly differ in a few numbers. So each is split into a *template*, which is stored and decoded once for all calls that
//! share it, and its own *words*.

use std::{mem, vec};

use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::command::{Publish, PublishRequest, Settle};
use ticketrail_core::version::MERGED_CALLS;
use ticketrail_core::{Command, DeduplicationHash, KeyHash};

use super::command::{StoredCommand, message_count, stored_command, stored_command_from};
use super::error::DecodeError;
use crate::store;
use crate::store::command::Kind;

/// How many of the newest templates a call is compared with.
const COMPARED_MAX: usize = 8;

/// Encodes commands for the leader of a cluster with this state version.
#[must_use]
pub fn encode_commands(commands: Vec<StoredCommand>, state_version: u32) -> Vec<Bytes> {
    let stored = merge(commands, state_version).into_iter();
    stored.map(|one| one.encode_to_vec().into()).collect()
}

/// Decodes one stored command into the commands of its calls.
///
/// # Errors
/// When the bytes are not a command that this program knows completely.
pub fn decode_commands(encoded: Bytes) -> Result<Vec<StoredCommand>, DecodeError> {
    let stored = store::Command::decode(encoded).map_err(DecodeError::malformed("Command"))?;
    let mut commands = Vec::with_capacity(count(&stored));
    split(stored, |mut call, messages| {
        call.messages = messages.collect();
        commands.push(call);
    })?;
    Ok(commands)
}

/// The stored form of commands: a single one if the state version allows that.
pub(super) fn merge(commands: Vec<StoredCommand>, state_version: u32) -> Vec<store::Command> {
    if commands.len() < 2 || state_version < MERGED_CALLS {
        return commands.iter().map(stored_command).collect();
    }
    let (mut calls, mut templates) = (store::Calls::default(), Vec::new());
    for mut call in commands {
        calls.messages.append(&mut call.messages);
        own_words(&mut call, &mut |word| {
            calls.words.push(word);
            0
        });
        let mut newest = (0..templates.len()).rev().take(COMPARED_MAX);
        let index = newest.find(|index| templates[*index] == call);
        calls.order.push(index.unwrap_or(templates.len()) as u32);
        if index.is_none() {
            templates.push(call);
        }
    }
    calls.templates = templates.iter().map(stored_command).collect();
    vec![store::Command {
        kind: Some(Kind::Calls(calls)),
        ..store::Command::default()
    }]
}

/// The number of calls in a stored command.
pub(super) fn count(stored: &store::Command) -> usize {
    match &stored.kind {
        Some(Kind::Calls(calls)) => calls.order.len(),
        _ => 1,
    }
}

/// The messages of one call. They come beside the call, since an entry keeps all its messages in one list.
pub(super) type Messages<'a> = std::iter::Take<&'a mut vec::IntoIter<Bytes>>;

/// Passes each call of a stored command to `each`, which must take all its messages.
pub(super) fn split(
    stored: store::Command,
    mut each: impl FnMut(StoredCommand, Messages<'_>),
) -> Result<(), DecodeError> {
    let Some(Kind::Calls(calls)) = stored.kind else {
        let mut call = stored_command_from(stored)?;
        let mut messages = mem::take(&mut call.messages).into_iter();
        let count = messages.len();
        check_messages(count, message_count(&call.command))?;
        each(call, messages.by_ref().take(count));
        return Ok(());
    };
    let mut templates = Vec::with_capacity(calls.templates.len());
    for template in calls.templates {
        templates.push(Template::new(stored_command_from(template)?));
    }
    let (mut words, mut messages) = (0, 0_u64);
    for index in &calls.order {
        let (template, field) = (templates.get_mut(*index as usize), "Calls.order");
        let template = template.ok_or(DecodeError::OutOfRange { field })?;
        template.uses += 1;
        words += template.words;
        messages = messages.saturating_add(template.messages);
    }
    check_messages(calls.messages.len(), messages)?;
    if words != calls.words.len() {
        let field = "Calls.words";
        return Err(DecodeError::OutOfRange { field });
    }
    let (mut words, mut messages) = (calls.words.into_iter(), calls.messages.into_iter());
    for index in calls.order {
        let template = &mut templates[index as usize];
        let mut call = template.take();
        own_words(&mut call, &mut |_| words.next().unwrap_or_default());
        each(call, messages.by_ref().take(template.messages as usize));
    }
    Ok(())
}

fn check_messages(messages: usize, counted: u64) -> Result<(), DecodeError> {
    match messages as u64 == counted {
        true => Ok(()),
        false => Err(DecodeError::MessageCount { messages, counted }),
    }
}

/// A decoded template, and how many words and messages each of its calls has.
struct Template {
    call: StoredCommand,
    words: usize,
    messages: u64,
    /// The calls that still need it.
    uses: usize,
}

impl Template {
    fn new(mut call: StoredCommand) -> Self {
        let mut words = 0;
        own_words(&mut call, &mut |word| {
            words += 1;
            word
        });
        Self {
            messages: message_count(&call.command),
            call,
            words,
            uses: 0,
        }
    }

    /// The last call gets the template itself, so a large command that shares nothing is not copied.
    fn take(&mut self) -> StoredCommand {
        self.uses -= 1;
        match self.uses {
            0 => mem::replace(&mut self.call, Command::Note.into()),
            _ => self.call.clone(),
        }
    }
}

/// Replaces each value that differs from call to call with what `swap` returns for it.
///
/// The choice and the order of these values are part of the stored format. A field that is not named here stays in the template.
fn own_words(call: &mut StoredCommand, swap: &mut impl FnMut(u64) -> u64) {
    if let Some(origin) = &mut call.origin {
        origin.correlation = swap(origin.correlation);
    }
    match &mut call.command {
        Command::Publish(publish) => publish_words(publish, swap),
        Command::Settle(settle) => settle_words(settle, swap),
        Command::SettleWithOutput(output) => {
            settle_words(&mut output.settle, swap);
            output.bytes = swap(output.bytes.into()) as u32;
        }
        Command::Transact(transact) => {
            request_words(&mut transact.request, swap);
            settle_words(&mut transact.settle, swap);
            publish_words(&mut transact.publish, swap);
        }
        Command::Push(push) => publish_words(&mut push.publish, swap),
        Command::Produce(produce) => {
            produce.partition = swap(produce.partition.into()) as u32;
            produce.count = swap(produce.count.into()) as u32;
            produce.bytes = swap(produce.bytes);
            produce.max_time_ms = swap(produce.max_time_ms as u64) as i64;
            if let Some(sequence) = &mut produce.sequence {
                sequence.producer = swap(sequence.producer);
                sequence.first_sequence = swap(sequence.first_sequence.into()) as u32;
            }
        }
        Command::AcknowledgePending(acknowledge) => {
            if let Some(first) = acknowledge.messages.first_mut() {
                first.time.0 = swap(first.time.0);
                first.offset.0 = swap(first.offset.0);
            }
        }
        Command::Receive(receive) => {
            if let Some(client) = &mut receive.client {
                client.set_port(swap(client.port().into()) as u16);
            }
            for part in receive.attempt.chunks_mut(8) {
                let (mut word, length) = ([0; 8], part.len());
                word[..length].copy_from_slice(part);
                part.copy_from_slice(&swap(u64::from_le_bytes(word)).to_le_bytes()[..length]);
            }
        }
        _ => {}
    }
}

fn publish_words(publish: &mut Publish, swap: &mut impl FnMut(u64) -> u64) {
    if let Some(producer) = &mut publish.producer {
        producer.id.0 = wide(producer.id.0, swap);
        producer.epoch = swap(producer.epoch.into()) as u32;
        producer.first_sequence = swap(producer.first_sequence);
        for digest in producer
            .digests
            .iter_mut()
            .chain(&mut producer.former_digests)
        {
            *digest = swap(*digest);
        }
    }
    request_words(&mut publish.request, swap);
    if let Some(run) = publish.runs.first_mut() {
        run.bytes = swap(run.bytes);
    }
    if let Some(Some(key)) = publish.keys.first_mut() {
        *key = KeyHash::new(swap(key.0.get()));
    }
    if let Some(Some(id)) = publish.deduplication_ids.first_mut() {
        *id = DeduplicationHash::new(wide(id.0.get(), swap));
    }
}

fn settle_words(settle: &mut Settle, swap: &mut impl FnMut(u64) -> u64) {
    if let Some(session) = &mut settle.session {
        session.0 = wide(session.0, swap);
    }
    if let Some(range) = settle.ranges.first_mut() {
        range.first_offset.0 = swap(range.first_offset.0);
        range.first_fence.0 = swap(range.first_fence.0);
        range.count = swap(range.count.into()) as u32;
    }
}

fn request_words(request: &mut Option<PublishRequest>, swap: &mut impl FnMut(u64) -> u64) {
    if let Some(request) = request {
        request.id = wide(request.id, swap);
        request.digest = swap(request.digest);
    }
}

/// Swaps 128 bits as two words, the upper one first.
fn wide(value: u128, swap: &mut impl FnMut(u64) -> u64) -> u128 {
    u128::from(swap((value >> 64) as u64)) << 64 | u128::from(swap(value as u64))
}
