//! The commands that attach, steer and detach a consumer.

use ticketrail_core::command::{
    AttachConsumer, DetachConsumer, Fetch, QueueDeclaration, SetPrefetch,
};
use ticketrail_core::{SessionId, UserId};

use crate::store;
use crate::stored::error::{DecodeError, required};
use crate::stored::field::{Decoded, Field, convert, from_message};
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
        declaration: c.declaration.as_deref().map(|it| Box::new(it.to_stored())),
        queue_owner: c.queue_owner.map(|session| id128(session.0)),
    }
}

pub(super) fn attach_from(c: store::AttachConsumer) -> Result<AttachConsumer, DecodeError> {
    let declaration = c.declaration.map(|stored| from_message(*stored));
    Ok(AttachConsumer {
        namespace: c.namespace,
        queue: c.queue,
        session: Field::from_stored(c.session, "AttachConsumer.session")?,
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

convert! {
    struct QueueDeclaration => store::QueueDeclaration { settings, labels }
    struct SetPrefetch => store::SetPrefetch { session, owner, prefetch, prefetch_bytes, passive }
    struct Fetch => store::Fetch { session, owner, offsets }
    struct DetachConsumer => store::DetachConsumer { session, owner, release, in_order }
}
