//! The requests to an entity's `$management`.

use std::collections::BTreeSet;

use std::time::Duration;

use ticketrail_amqp1::{Map, Value};
use ticketrail_azure::SUBSCRIPTIONS;
use ticketrail_broker::limits::{ANSWER_BYTES_MAX, PAGE_MAX};
use ticketrail_broker::{
    AuthorizedBroker, CallKind, MessageFilter, Namespace, PageSize, PeekQuery, Valid, Values,
    Writer,
};
use ticketrail_core::limits::CANCELLED_PER_COMMAND_MAX;
use ticketrail_core::view::BindingFilter;
use ticketrail_core::{Destination, MessageId, Offset, Right};
use ticketrail_destinations::{now_ms, patiently};
use ticketrail_proto::receipt::ShortReceipt;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::receiver::receive;
use crate::delivery::{DEFERRED, Reader, name_lock, session_of, state_of};
use crate::entity::{Access, deadline};
use crate::error::{INVALID, NO_MESSAGE, Result, SESSION_LOST, TIMEOUT, TOO_LARGE, unsupported};
use crate::limits::ASKED_MESSAGES_MAX;
use crate::sending::send;
use crate::settling::{Verdict, lock_lost, no_changes, settle, token_of};

/// Marks the number that a scheduled message gets from its sender's call: that is its id, which is the same in all subscriptions.
const SCHEDULED_BIT: i64 = 1 << 62;

/// A request, with what its connection knows of the session that it names.
pub(crate) struct Operation {
    pub(crate) access: Access,
    pub(crate) name: String,
    pub(crate) body: Value,
    /// `None` unless the connection holds that session.
    pub(crate) holder: Option<Writer>,
}

impl Operation {
    /// An answer without content has the status 204.
    pub(crate) async fn perform(self) -> Result<Option<Map>> {
        let answer = match self.name.strip_prefix("com.microsoft:").unwrap_or_default() {
            "peek-message" => return self.peek().await,
            "receive-by-sequence-number" => self.receive_deferred().await?,
            "update-disposition" => self
                .settle(&self.verdict()?)
                .await
                .map(|_| Map::default())?,
            "renew-lock" => self.renew().await?,
            "schedule-message" => self.schedule().await?,
            "cancel-scheduled-message" => self.cancel().await.map(|()| Map::default())?,
            "get-session-state" => {
                let (states, session) = self.states().await?;
                let state = patiently(|deadline| states.get(session, deadline)).await?;
                Map::of([(
                    "session-state",
                    state.map(|it| Value::Binary(it.body)).into(),
                )])
            }
            "set-session-state" => self.set_state().await.map(|()| Map::default())?,
            "renew-session-lock" => return Err(self.session_lost()),
            "add-rule" | "remove-rule" | "enumerate-rules" => {
                return Err(unsupported(
                    "managing rules over AMQP",
                    "use the administration API",
                ));
            }
            _ => {
                return Err(unsupported(
                    &format!("the operation {:.80?}", self.name),
                    "see the page \"From Azure Service Bus\"",
                ));
            }
        };
        Ok(Some(answer))
    }

    pub(crate) fn session(&self) -> Option<&str> {
        self.body.get("session-id").text()
    }

    fn session_lost(&self) -> crate::error::Failure {
        SESSION_LOST.because(
            "this connection does not hold the session, or its lock has expired; accept it again",
        )
    }

    fn check_holder(&self) -> Result<()> {
        match self.session().is_none() || self.holder.is_some() {
            true => Ok(()),
            false => Err(self.session_lost()),
        }
    }

    async fn reader(&self, right: Right) -> Result<Reader> {
        let (access, broker) = (
            self.access.clone(),
            self.access.admit("other", CallKind::Read).await?.broker,
        );
        let entity = access.entity(&broker, right).await?;
        Ok(Reader {
            access,
            broker,
            entity,
        })
    }

    fn numbers(&self, most: usize) -> Result<Vec<i64>> {
        let numbers = self
            .body
            .get("sequence-numbers")
            .elements()
            .iter()
            .map(Value::integer);
        let numbers = numbers
            .collect::<Option<Vec<_>>>()
            .filter(|all| (1..=most).contains(&all.len()));
        numbers
            .ok_or_else(|| INVALID.because(format!("a request needs 1 to {most} sequence numbers")))
    }

    async fn peek(&self) -> Result<Option<Map>> {
        self.access.wait_for_output().await;
        let (reader, end) = (self.reader(Right::Peek).await?, deadline());
        let wanted = self
            .body
            .get("message-count")
            .integer()
            .unwrap_or(1)
            .clamp(0, ASKED_MESSAGES_MAX as i64) as usize;
        let first = self.body.get("from-sequence-number").integer().unwrap_or(0);
        let (mut found, mut from, mut bytes) = (Vec::new(), Some(offset_of(first.max(1))), 0);
        while let Some(at) = from.filter(|_| found.len() < wanted && bytes < ANSWER_BYTES_MAX) {
            if Instant::now() >= end {
                return Err(TIMEOUT.because("the session's messages were not found in time; peek from a later sequence number"));
            }
            let size = if self.session().is_some() {
                ASKED_MESSAGES_MAX
            } else {
                wanted - found.len()
            };
            let (page, next) = page(&reader, at, size, false).await?;
            let of_session = |it: &v1::PeekedMessage| {
                self.session().is_none() || self.session() == session_of(it.message.as_ref())
            };
            for peeked in page
                .into_iter()
                .filter(of_session)
                .take(wanted - found.len())
            {
                let state = state_of(&peeked);
                let message = reader.message(peeked, state).await.encode();
                bytes += message.len();
                found.push(Value::Map(Map::of([("message", Value::Binary(message))])));
            }
            from = next;
        }
        Ok((!found.is_empty()).then(|| Map::of([("messages", Value::List(found))])))
    }

    /// It gets all of the messages or none.
    async fn receive_deferred(&self) -> Result<Map> {
        self.check_holder()?;
        self.access.wait_for_output().await;
        let (reader, mut numbers) = (
            self.reader(Right::Consume).await?,
            self.numbers(ASKED_MESSAGES_MAX)?,
        );
        numbers.dedup();
        let missing = || {
            NO_MESSAGE.because("a sequence number is not that of a deferred message, or the message is locked or has expired")
        };
        for number in &numbers {
            let is_of_session = |it: &v1::PeekedMessage| {
                reader.entity.requires_session != Some(true)
                    || session_of(it.message.as_ref()) == self.session()
            };
            let found = look_at(&reader, *number).await?;
            found
                .filter(|it| state_of(it) == DEFERRED && is_of_session(it))
                .ok_or_else(missing)?;
        }
        let offsets = numbers.iter().copied().map(offset_of).collect();
        let received = receive(
            &self.access,
            &reader.broker,
            numbers.len() as u32,
            Duration::ZERO,
            offsets,
        )
        .await?;
        let tokens = Vec::from_iter(received.deliveries.iter().map(token_of));
        if tokens.len() < numbers.len() {
            settle(&self.access, &Verdict::Release, &tokens).await?;
            return Err(missing());
        }
        let messages = reader
            .locked(received.deliveries, DEFERRED)
            .await
            .into_iter();
        if self.body.get("receiver-settle-mode").integer() == Some(0) {
            settle(&self.access, &Verdict::Complete, &tokens).await?;
        }
        let entry = |(token, mut message): (ShortReceipt, ticketrail_amqp1::Message)| {
            name_lock(&mut message, token);
            Value::Map(Map::of([
                ("message", Value::Binary(message.encode())),
                ("lock-token", Value::Uuid(token.0)),
            ]))
        };
        Ok(Map::of([(
            "messages",
            Value::List(messages.map(entry).collect()),
        )]))
    }

    fn verdict(&self) -> Result<Verdict> {
        if let Value::Map(changes) = self.body.get("properties-to-modify") {
            no_changes(changes)?;
        }
        let text = |key| self.body.get(key).text().unwrap_or_default();
        Ok(match text("disposition-status") {
            "completed" => Verdict::Complete,
            "abandoned" => Verdict::Abandon,
            // Service Bus spells it so.
            "defered" => Verdict::Defer,
            "suspended" => Verdict::DeadLetter(
                text("deadletter-reason").to_owned(),
                text("deadletter-description").to_owned(),
            ),
            _ => return Err(INVALID.because(
                "`disposition-status` must be `completed`, `abandoned`, `defered` or `suspended`",
            )),
        })
    }

    /// Returns how many tokens the request has.
    async fn settle(&self, verdict: &Verdict) -> Result<usize> {
        self.check_holder()?;
        let token = |value: &Value| match value {
            Value::Uuid(token) => Ok(ShortReceipt(*token)),
            _ => Err(INVALID.because("a lock token must be a UUID")),
        };
        let tokens = self
            .body
            .get("lock-tokens")
            .elements()
            .iter()
            .map(token)
            .collect::<Result<Vec<_>>>()?;
        let had_locks = settle(&self.access, verdict, &tokens).await?;
        if had_locks.contains(&false) {
            Err(lock_lost())
        } else {
            Ok(tokens.len())
        }
    }

    async fn renew(&self) -> Result<Map> {
        let lock = self.reader(Right::Consume).await?.entity.lock;
        let until = Value::Timestamp(now_ms() + lock.as_millis() as i64);
        let count = self.settle(&Verdict::Renew(lock)).await?;
        Ok(Map::of([("expirations", Value::Array(vec![until; count]))]))
    }

    async fn schedule(&self) -> Result<Map> {
        let messages = self.body.get("messages").elements().iter();
        let payloads = messages.map(|it| Some((0, it.get("message").binary()?.clone())));
        let payloads = payloads
            .collect::<Option<Vec<_>>>()
            .ok_or_else(|| INVALID.because("each of `messages` needs a `message`"))?;
        let mut ids = Vec::new();
        send(&self.access, &payloads, &mut ids).await?;
        let numbers = ids
            .into_iter()
            .map(|id| Value::Long(id as i64 | SCHEDULED_BIT));
        Ok(Map::of([(
            "sequence-numbers",
            Value::Array(numbers.collect()),
        )]))
    }

    /// A number is one that `schedule` has returned, or one that a peek has shown.
    async fn cancel(&self) -> Result<()> {
        let (reader, mut ids) = (self.reader(Right::Publish).await?, Vec::new());
        let missing = || {
            NO_MESSAGE
                .because("a sequence number is not that of a message which is still scheduled")
        };
        for number in self.numbers(CANCELLED_PER_COMMAND_MAX)? {
            ids.push(MessageId(match number & SCHEDULED_BIT {
                0 if reader.entity.is_topic => return Err(missing()),
                0 => {
                    look_at(&reader, number)
                        .await?
                        .ok_or_else(missing)?
                        .message_id
                }
                _ => (number ^ SCHEDULED_BIT) as u64,
            }));
        }
        let (broker, namespace, path) = (
            &reader.broker,
            Namespace::new(self.access.namespace())?,
            self.access.path.to_string(),
        );
        if !reader.entity.is_topic {
            let left = broker
                .cancel_delayed(namespace, Some(path), ids, deadline())
                .await?
                .value;
            return if left.is_empty() {
                Ok(())
            } else {
                Err(missing())
            };
        }
        // A topic's message may have passed no rule, so none need be found. But each subscription that may have it must be searched.
        let prefix = format!("{path}{SUBSCRIPTIONS}");
        broker
            .caller()
            .require(
                Right::Publish,
                ticketrail_broker::Resource::name(self.access.namespace(), &prefix),
            )
            .await?;
        for queue in queues_behind(broker, namespace, path).await? {
            broker
                .cancel_delayed(namespace, Some(queue), ids.clone(), deadline())
                .await?;
        }
        Ok(())
    }

    async fn states(&self) -> Result<(Values, &str)> {
        let session = self
            .session()
            .filter(|_| self.holder.is_some())
            .ok_or_else(|| self.session_lost())?;
        let broker = self.reader(Right::Consume).await?.broker;
        Ok((
            broker
                .values(self.access.name()?, Right::Consume, &self.access.path)
                .await?,
            session,
        ))
    }

    async fn set_state(&self) -> Result<()> {
        let ((states, session), state) = (
            self.states().await?,
            self.body.get("session-state").binary(),
        );
        let bytes_max = self.access.port.gateway.limits.body_bytes_max;
        if state.is_some_and(|it| it.len() > bytes_max) {
            return Err(TOO_LARGE.because(format!(
                "the state of a session may have {bytes_max} bytes; see `limits.body_bytes_max`"
            )));
        }
        let state = state.map(|body| v1::Message {
            body: body.clone(),
            ..Default::default()
        });
        Ok(patiently(|deadline| states.set(session, state.clone(), self.holder, deadline)).await?)
    }
}

/// The queues that a topic's messages can reach. A signature for the topic must not cancel messages in others.
async fn queues_behind(
    broker: &AuthorizedBroker,
    namespace: Namespace<'_>,
    topic: String,
) -> Result<BTreeSet<String>> {
    let (mut queues, mut topics) = (BTreeSet::new(), BTreeSet::from([topic.clone()]));
    let mut unvisited = vec![topic];
    while let Some(topic) = unvisited.pop() {
        let all = broker.all_bindings(namespace, BindingFilter::Of(&topic), deadline());
        for (binding, _) in all
            .await?
            .into_iter()
            .filter(|(it, _)| it.exchange == topic)
        {
            match binding.to {
                Destination::Queue(queue) => drop(queues.insert(queue)),
                Destination::Exchange(next) if topics.insert(next.clone()) => unvisited.push(next),
                Destination::Exchange(_) => {}
            }
        }
    }
    Ok(queues)
}

fn offset_of(number: i64) -> Offset {
    Offset(number.cast_unsigned().wrapping_sub(1))
}

async fn look_at(reader: &Reader, number: i64) -> Result<Option<v1::PeekedMessage>> {
    let (mut found, _) = page(reader, offset_of(number), 1, true).await?;
    Ok(found.pop().filter(|it| it.offset == offset_of(number).0))
}

async fn page(
    reader: &Reader,
    from: Offset,
    size: usize,
    without_bodies: bool,
) -> Result<(Vec<v1::PeekedMessage>, Option<Offset>)> {
    let queue = reader.access.name()?.into();
    let peek = |deadline| async move {
        let query = PeekQuery {
            queue,
            size: PageSize::new(Some(PAGE_MAX.min(size as u32)), 1)?,
            states: Valid::states(&[])?,
            filter: MessageFilter::default(),
            dead_letters_only: false,
            from,
            without_bodies,
        };
        reader.broker.peek(query, deadline).await
    };
    let page = patiently(peek).await?;
    Ok((page.messages, page.next))
}
