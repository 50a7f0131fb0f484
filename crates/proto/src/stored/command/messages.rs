//! The stored forms of `RemoveMessages` and `RetimeMessages`.

use ticketrail_core::command::{MessageRef, RemoveMessages, RetimeMessages};
use ticketrail_core::{MessageId, Offset};

use crate::store;

pub(super) fn remove(command: &RemoveMessages) -> store::RemoveMessages {
    let message = |named: &MessageRef| store::MessageRef {
        offset: named.offset.0,
        message_id: named.message.0,
    };
    store::RemoveMessages {
        namespace: command.namespace.clone(),
        queue: command.queue.clone(),
        messages: command.messages.iter().map(message).collect(),
        to_queue: command.to_queue.clone(),
    }
}

pub(super) fn remove_from(stored: store::RemoveMessages) -> RemoveMessages {
    let message = |named: store::MessageRef| MessageRef {
        offset: Offset(named.offset),
        message: MessageId(named.message_id),
    };
    RemoveMessages {
        namespace: stored.namespace,
        queue: stored.queue,
        messages: stored.messages.into_iter().map(message).collect(),
        to_queue: stored.to_queue,
    }
}

pub(super) fn retime(command: &RetimeMessages) -> store::RetimeMessages {
    store::RetimeMessages {
        namespace: command.namespace.clone(),
        queue: command.queue.clone(),
        first_offset: command.first.0,
        count: command.count,
        raised_from_ms: command.raised_from_ms,
    }
}

pub(super) fn retime_from(stored: store::RetimeMessages) -> RetimeMessages {
    RetimeMessages {
        namespace: stored.namespace,
        queue: stored.queue,
        first: Offset(stored.first_offset),
        count: stored.count,
        raised_from_ms: stored.raised_from_ms,
    }
}
