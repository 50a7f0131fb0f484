//! The commands that add and remove messages by their place.

use bytes::Bytes;
use ticketrail_core::MessageId;
use ticketrail_core::command::{
    DeleteFromStream, Expire, ExpireWhen, Keep, Pop, PopTarget, Publish, Push, Together, TrimList,
    TrimStream,
};

use super::publish::{self, publish, publish_from};
use crate::store::{self, trim_stream};
use crate::stored::error::{DecodeError, required};
use crate::stored::field::{Decoded, Field, convert};
use crate::stored::labels::{labels, labels_from};
use crate::stored::parts::{end, end_from};

convert! {
    struct TrimList => store::TrimList { namespace, queue, start, stop }
    struct Together => store::Together { namespace, count }
}

pub(super) fn push(c: &Push, messages: &[Bytes]) -> store::Push {
    store::Push {
        publish: Some(publish(&c.publish, messages)),
        queue: (c.queue != routing_key(&c.publish)).then(|| c.queue.clone()),
        end: end(c.end),
        create: c.create.is_some(),
        labels: c.create.as_ref().map(labels).unwrap_or_default(),
        only_if_filled: c.only_if_filled,
    }
}

pub(super) fn push_from(c: store::Push) -> Result<Push, DecodeError> {
    let publish = publish_from(required(c.publish, "Push.publish")?)?;
    Ok(Push {
        queue: c.queue.unwrap_or_else(|| routing_key(&publish).to_owned()),
        end: end_from(c.end, "Push.end")?,
        create: c.create.then(|| labels_from(&c.labels)),
        only_if_filled: c.only_if_filled,
        publish,
    })
}

fn routing_key(publish: &Publish) -> &str {
    publish.runs.first().map_or("", |run| &run.routing_key)
}

/// An upper bound of the stored size of a push's names and lists, without its messages.
pub(super) fn push_bytes_max(c: &Push) -> usize {
    let labels = c.create.as_ref().map_or(0, |it| 16 * it.len() + it.bytes());
    c.queue.len() + labels + publish::bytes_max(&c.publish)
}

pub(super) fn pop(c: &Pop) -> store::Pop {
    store::Pop {
        namespace: c.namespace.clone(),
        queues: c.queues.clone(),
        end: end(Some(c.end)),
        count: c.count,
        to: c.to.as_ref().map(|to| store::PopTarget {
            queue: to.queue.clone(),
            end: end(Some(to.end)),
            create: to.create,
        }),
        fetched: c.fetched.as_ref().map(|ids| store::FetchedMessages {
            ids: ids.iter().map(|id| id.0).collect(),
        }),
    }
}

pub(super) fn pop_from(c: store::Pop) -> Result<Pop, DecodeError> {
    let required_end = |end, field| required(end_from(end, field)?, field);
    let target = |to: store::PopTarget| {
        required_end(to.end, "PopTarget.end").map(|end| PopTarget {
            queue: to.queue,
            end,
            create: to.create,
        })
    };
    Ok(Pop {
        namespace: c.namespace,
        queues: c.queues,
        end: required_end(c.end, "Pop.end")?,
        count: c.count,
        to: c.to.map(target).transpose()?,
        fetched: c
            .fetched
            .map(|it| it.ids.into_iter().map(MessageId).collect()),
    })
}

/// An upper bound of the stored size of a pop's names and ids.
pub(super) fn pop_bytes_max(c: &Pop) -> usize {
    let names = c.queues.iter().chain(c.to.iter().map(|to| &to.queue));
    let ids = c.fetched.as_ref().map_or(0, |ids| 10 * ids.len() + 12);
    c.namespace.len() + ids + names.map(|name| name.len() + 6).sum::<usize>()
}

pub(super) fn trim_stream(c: &TrimStream) -> store::TrimStream {
    store::TrimStream {
        namespace: c.namespace.clone(),
        stream: c.stream.clone(),
        keep: Some(match c.keep {
            Keep::Newest(count) => trim_stream::Keep::Newest(count),
            Keep::From(place) => trim_stream::Keep::From(place.into()),
        }),
        limit: (c.limit != u64::MAX).then_some(c.limit),
    }
}

pub(super) fn trim_stream_from(c: store::TrimStream) -> Result<TrimStream, DecodeError> {
    Ok(TrimStream {
        namespace: c.namespace,
        stream: c.stream,
        keep: match required(c.keep, "TrimStream.keep")? {
            trim_stream::Keep::Newest(count) => Keep::Newest(count),
            trim_stream::Keep::From(place) => Keep::From(place.into()),
        },
        limit: c.limit.unwrap_or(u64::MAX),
    })
}

pub(super) fn delete(c: &DeleteFromStream) -> store::DeleteFromStream {
    store::DeleteFromStream {
        namespace: c.namespace.clone(),
        stream: c.stream.clone(),
        messages: c.messages.iter().copied().map(Into::into).collect(),
    }
}

pub(super) fn delete_from(c: store::DeleteFromStream) -> DeleteFromStream {
    DeleteFromStream {
        namespace: c.namespace,
        stream: c.stream,
        messages: c.messages.into_iter().map(Into::into).collect(),
    }
}

pub(super) fn expire(c: &Expire) -> store::Expire {
    store::Expire {
        namespace: c.namespace.clone(),
        queue: c.queue.clone(),
        after_ms: c.after_ms,
        when_unset: c.when.unset,
        when_later: c.when.later,
        when_sooner: c.when.sooner,
    }
}

pub(super) fn expire_from(c: store::Expire) -> Expire {
    Expire {
        namespace: c.namespace,
        queue: c.queue,
        after_ms: c.after_ms,
        when: ExpireWhen {
            unset: c.when_unset,
            later: c.when_later,
            sooner: c.when_sooner,
        },
    }
}
