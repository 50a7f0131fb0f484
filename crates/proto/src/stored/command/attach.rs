//! The command that attaches a consumer.

use ticketrail_core::command::{AttachConsumer, QueueDeclaration};
use ticketrail_core::{SessionId, UserId};

use super::session_from;
use crate::store;
use crate::stored::error::{DecodeError, required};
use crate::stored::labels::{labels, labels_from};
use crate::stored::parts::{
    client, client_from, id128, id128_from, key_prefetch, key_prefetch_from, mode, mode_from,
    owner, owner_from,
};

pub(super) fn attach(c: &AttachConsumer) -> store::AttachConsumer {
    store::AttachConsumer {
        namespace: c.namespace.clone(),
        queue: c.queue.clone(),
        session: Some(id128(c.session.0)),
        owner: Some(owner(c.owner)),
        prefetch: c.prefetch,
        prefetch_bytes: c.prefetch_bytes,
        lease_ms: c.lease_ms,
        priority: c.priority,
        client: client(c.client),
        exclusive: c.exclusive,
        consumer_name: c.consumer_name.clone(),
        key_prefetch: key_prefetch(c.key_prefetch),
        user_id: c.user.0,
        mode: mode(c.mode),
        declaration: c.declaration.as_deref().map(declaration).map(Box::new),
        queue_owner: c.queue_owner.map(|session| id128(session.0)),
    }
}

pub(super) fn attach_from(c: store::AttachConsumer) -> Result<AttachConsumer, DecodeError> {
    let declaration = c.declaration.map(|stored| declaration_from(*stored));
    Ok(AttachConsumer {
        namespace: c.namespace,
        queue: c.queue,
        session: session_from(c.session, "AttachConsumer.session")?,
        owner: owner_from(required(c.owner, "AttachConsumer.owner")?),
        prefetch: c.prefetch,
        prefetch_bytes: c.prefetch_bytes,
        lease_ms: c.lease_ms,
        priority: c.priority,
        client: client_from(&c.client, "AttachConsumer.client")?,
        exclusive: c.exclusive,
        consumer_name: c.consumer_name,
        key_prefetch: key_prefetch_from(c.key_prefetch),
        user: UserId(c.user_id),
        mode: mode_from(c.mode),
        declaration: declaration.transpose()?.map(Box::new),
        queue_owner: c.queue_owner.map(id128_from).map(SessionId),
    })
}

fn declaration(queue: &QueueDeclaration) -> store::QueueDeclaration {
    store::QueueDeclaration {
        settings: Some((&queue.settings).into()),
        labels: labels(&queue.labels),
    }
}

fn declaration_from(stored: store::QueueDeclaration) -> Result<QueueDeclaration, DecodeError> {
    Ok(QueueDeclaration {
        settings: required(stored.settings, "QueueDeclaration.settings")?.try_into()?,
        labels: labels_from(&stored.labels),
    })
}
