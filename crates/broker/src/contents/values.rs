//! Named values that a protocol stores for its clients, such as the state of a session.
//!
//! A value is the newest message of its ordering key, in a work queue that nobody consumes. So quotas, backups and the tools for messages
//! need no code for it. A write appends, and then deletes the older messages of its key.

use ticketrail_core::command::{Allowance, Command, MessageRef, RemoveMessages, RunOptions};
use ticketrail_core::limits::{KEY_BYTES_MAX, MOVED_PER_COMMAND_MAX};
use ticketrail_core::{
    KeyHash, MessageId, Offset, Owner, Peeked, QueueId, Right, SessionId, State, VALUES_SUFFIX,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::broker::{AuthorizedBroker, Broker};
use crate::consumer::Consumer;
use crate::input::hashes::key_hash;
use crate::input::message::NewMessage;
use crate::input::names::Name;
use crate::input::trace::Trace;
use crate::input::valid::Valid;
use crate::publishing::transact::Transaction;

/// The values in one queue. The right to them has been checked.
pub struct Values {
    node: AuthorizedBroker,
    namespace: String,
    queue: String,
}

/// A consumer's session, on which a write can depend.
#[derive(Clone, Copy, Debug)]
pub struct Writer(SessionId, Owner);

impl Consumer {
    /// For writes that must fail once this consumer has ended.
    #[must_use]
    pub fn writer(&self) -> Writer {
        let (_, handle) = self.handles();
        Writer(handle.session(), handle.owner())
    }
}

/// A value to store, or its deletion.
#[derive(Clone)]
pub struct Write<'a> {
    values: &'a Values,
    name: &'a str,
    is_deletion: bool,
    message: NewMessage,
}

impl AuthorizedBroker {
    /// [The values](Broker::values) of `owner`, for the users of the queue or exchange `of`.
    ///
    /// # Errors
    /// The caller lacks `right` on `of`.
    pub async fn values(&self, of: Name<'_>, right: Right, owner: &str) -> Result<Values, Problem> {
        let (namespace, name) = of.parts();
        self.require(right, namespace, name).await?;
        Ok(self.broker().values(namespace, owner))
    }
}

impl Broker {
    /// The values in the queue whose name is `owner` and [`VALUES_SUFFIX`]. No permission is checked, so a client must not choose `owner`.
    #[must_use]
    pub fn values(&self, namespace: &str, owner: &str) -> Values {
        Values {
            node: self.authorized_for(&self.own_caller()),
            namespace: namespace.to_owned(),
            queue: format!("{owner}{VALUES_SUFFIX}"),
        }
    }

    /// The namespaces in which this node knows a queue of `owner`'s values.
    #[must_use]
    pub fn namespaces_with_values(&self, owner: &str) -> Vec<String> {
        let queue = format!("{owner}{VALUES_SUFFIX}");
        self.replica().with_state(|state| {
            let has_queue = |namespace: &&str| state.queue(namespace, &queue).is_some();
            state
                .namespaces()
                .filter(has_queue)
                .map(str::to_owned)
                .collect()
        })
    }
}

impl Write<'_> {
    /// Lets it exceed the quota.
    #[must_use]
    pub fn with_allowance(mut self, allowance: Allowance) -> Self {
        let options = RunOptions {
            allowance,
            ..RunOptions::NONE
        };
        self.message = self.message.with_options(options);
        self
    }
}

impl Values {
    /// Whether this node knows of any value from an offset on.
    #[must_use]
    pub fn has_any(&self, from: Offset) -> bool {
        self.node.replica().with_state(|state| {
            let queue = state.queue(&self.namespace, &self.queue);
            queue.is_some_and(|it| !state.peek(it.id, None, from, 1).is_empty())
        })
    }

    /// Reads a value linearizably. Its name must not be empty.
    ///
    /// # Errors
    /// No leader in time; this node cannot read it.
    pub async fn get(&self, name: &str, deadline: Instant) -> Result<Option<v1::Message>, Problem> {
        let broker = self.node.broker();
        loop {
            let line = broker.read(deadline, |state| self.line(state, key_hash(name)?));
            let newest = line.await?.and_then(|(id, mut all)| Some((id, all.pop()?)));
            let Some((id, newest)) = newest else {
                return Ok(None);
            };
            // It may have been replaced meanwhile.
            if let Some(read) = broker.peeked_message(id, newest, deadline).await? {
                return Ok(read
                    .into_public(false)?
                    .message
                    .filter(|it| !is_deletion(it)));
            }
        }
    }

    /// The offset behind all values that are stored now.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn end(&self, deadline: Instant) -> Result<Offset, Problem> {
        let end = |state: &State| Some(state.queue(&self.namespace, &self.queue)?.next_offset);
        Ok(self
            .node
            .broker()
            .read(deadline, end)
            .await?
            .unwrap_or(Offset(0)))
    }

    /// Reads some of the values, from an offset on, and says where to go on. Their ordering keys are their names.
    ///
    /// # Errors
    /// Those of [`Self::get`].
    pub async fn some(
        &self,
        from: Offset,
        deadline: Instant,
    ) -> Result<(Vec<v1::PeekedMessage>, Option<Offset>), Problem> {
        let broker = self.node.broker();
        let look = |state: &State| {
            let id = state.queue(&self.namespace, &self.queue)?.id;
            Some((id, state.peek(id, None, from, READ_AT_ONCE)))
        };
        let Some((id, found)) = broker.read(deadline, look).await? else {
            return Ok((Vec::new(), None));
        };
        let (mut values, mut next, mut bytes) = (Vec::new(), None, 0);
        for peeked in found {
            if bytes >= READ_BYTES_MAX {
                break;
            }
            let offset = peeked.offset;
            next = Some(offset.plus(1));
            let Some(read) = broker.peeked_message(id, peeked, deadline).await? else {
                continue;
            };
            bytes += read.message.len();
            let value = read.into_public(false)?;
            let message = value.message.as_ref().filter(|it| !is_deletion(it));
            let is_newest = |key| {
                let last = |state: &State| Some(self.line(state, key)?.1.pop()?.offset);
                self.node.replica().with_state(last) == Some(offset)
            };
            if message.and_then(key_of).is_some_and(is_newest) {
                values.push(value);
            }
        }
        Ok((values, next))
    }

    /// Stores a value, or deletes it. With a `writer`, that must still be connected. It may be repeated.
    ///
    /// # Errors
    /// `SessionNotFound` for the writer; those of a publish.
    pub async fn set(
        &self,
        name: &str,
        value: Option<v1::Message>,
        writer: Option<Writer>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        self.commit(("", writer), &[self.write(name, value)?], None, deadline)
            .await
    }

    /// Prepares a value for [`Self::commit`]. A deletion makes room, so it may exceed the quota.
    ///
    /// # Errors
    /// The value is no valid message.
    pub fn write<'a>(
        &'a self,
        name: &'a str,
        value: Option<v1::Message>,
    ) -> Result<Write<'a>, Problem> {
        let is_deletion = value.is_none();
        let mut message = value.unwrap_or_default();
        let properties = message.properties.get_or_insert_default();
        let extra = properties.extra.get_or_insert_default();
        extra.tombstone = is_deletion;
        match name.len() <= KEY_BYTES_MAX {
            true => name.clone_into(&mut properties.group_key),
            false => extra.key = name.to_owned().into(),
        }
        let (to, trace) = (self.queue.clone(), Trace::default());
        let write = Write {
            values: self,
            name,
            is_deletion,
            message: NewMessage::new(String::new(), to, true, &message, &trace, usize::MAX)?,
        };
        Ok(match is_deletion {
            true => write.with_allowance(Allowance::Half),
            false => write,
        })
    }

    /// Stores values of this namespace together with a `message`, all or nothing, and once for a request id that is not empty.
    ///
    /// # Errors
    /// Those of [`Self::set`]; `RequestIdReused`.
    pub async fn commit(
        &self,
        (request_id, writer): (&str, Option<Writer>),
        writes: &[Write<'_>],
        message: Option<NewMessage>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (node, namespace) = (&self.node, &*self.namespace);
        for write in writes {
            let queue = Name::foreign(namespace, &write.values.queue)?;
            if !node.knows_queue(queue) {
                let (settings, labels) = (Valid::queue_settings(None)?, Valid::no_labels());
                node.declare_queue(queue, settings, labels, deadline)
                    .await?;
            }
        }
        let messages = writes.iter().map(|it| it.message.clone()).chain(message);
        let session = writer.map(|Writer(session, owner)| (session, owner));
        let transaction =
            Transaction::of_session((namespace, request_id), session, messages.collect());
        let transacted = node.transact(transaction, deadline).await?;
        let mut causes = transacted.published.refused.iter().map(|it| &it.rejection);
        if let Some(cause) = causes.next() {
            return Err(node.refusal_for(namespace, cause));
        }
        let ids = transacted.published.accepted.iter().flat_map(|it| {
            (0..it.count.into()).map(|place: u64| MessageId(it.first_message_id.0 + place))
        });
        for (write, own) in writes.iter().zip(Vec::from_iter(ids)) {
            write.values.remove_older(write, own, deadline).await;
        }
        Ok(())
    }

    /// The value is stored even if this fails, and the next write tries again.
    async fn remove_older(&self, write: &Write<'_>, own: MessageId, deadline: Instant) {
        let line = |state: &State| self.line(state, key_hash(write.name)?);
        let line = self.node.replica().with_state(line);
        let messages = line.into_iter().flat_map(|(_, all)| all);
        let older =
            messages.filter(|it| it.message_id < own || write.is_deletion && it.message_id == own);
        let messages = Vec::from_iter(older.map(|it| MessageRef {
            offset: it.offset,
            message: it.message_id,
        }));
        if !messages.is_empty() {
            let command = Command::RemoveMessages(RemoveMessages {
                namespace: self.namespace.clone(),
                queue: self.queue.clone(),
                messages,
                to_queue: None,
            });
            drop(self.node.log().submit(&command, deadline).await);
        }
    }

    /// The messages of a key, oldest first.
    fn line(&self, state: &State, key: KeyHash) -> Option<(QueueId, Vec<Peeked>)> {
        let id = state.queue(&self.namespace, &self.queue)?.id;
        let behind = state.waiting_for(id, key, MOVED_PER_COMMAND_MAX - 1);
        let offsets = [state.key(id, key)?.head].into_iter().chain(behind);
        Some((
            id,
            offsets.flat_map(|at| state.peek(id, None, at, 1)).collect(),
        ))
    }
}

/// How many values are looked up at a time, and their bytes, which one value may exceed.
const READ_AT_ONCE: usize = 256;
const READ_BYTES_MAX: usize = 256 << 10;

fn key_of(message: &v1::Message) -> Option<KeyHash> {
    let properties = message.properties.as_ref()?;
    key_hash(&properties.group_key).or_else(|| key_hash(&properties.extra.as_ref()?.key))
}

fn is_deletion(message: &v1::Message) -> bool {
    let extra = message.properties.as_ref().and_then(|it| it.extra.as_ref());
    extra.is_some_and(|it| it.tombstone)
}
