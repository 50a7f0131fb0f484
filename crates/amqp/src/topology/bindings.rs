//! Binds and unbinds queues and exchanges.

use ticketrail_broker::{AuthorizedBroker, Namespace, Valid};
use ticketrail_core::Right;
use ticketrail_core::version::BINDING_ARGUMENTS;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1::{self, binding::Destination};
use ticketrail_rabbitmq::{arguments_as_headers, headers_rule, take_filter};

use super::arguments::{arguments, note_ignored};
use super::exchanges::exchange_name;
use super::queues::refuse_group;
use super::{Topology, idempotently, queue_name, unless_missing};
use crate::exception::{Code, Exception};
use crate::message::header_value;
use crate::wire::{ShortString, Table, Value};

/// A binding as a request names it, without its arguments.
pub(crate) struct Binding<'a> {
    source: &'a str,
    destination: Destination,
    key: &'a str,
}

impl<'a> Binding<'a> {
    /// The channel's last queue stands in for an empty queue name, and then for an empty key, too.
    pub(crate) fn of_queue(
        source: &'a ShortString,
        queue: &ShortString,
        key: &'a ShortString,
        last_queue: &'a str,
    ) -> Result<Self, Exception> {
        Ok(Self {
            destination: Destination::Queue(queue_name(queue, last_queue)?.to_owned()),
            source: exchange_name(source)?,
            key: match utf8(key)? {
                "" if queue.bytes().is_empty() => last_queue,
                key => key,
            },
        })
    }

    pub(crate) fn of_exchange(
        source: &'a ShortString,
        destination: &ShortString,
        key: &'a ShortString,
    ) -> Result<Self, Exception> {
        Ok(Self {
            source: exchange_name(source)?,
            destination: Destination::ToExchange(exchange_name(destination)?.to_owned()),
            key: utf8(key)?,
        })
    }
}

impl Topology {
    /// Returns the binding as it is stored.
    pub(crate) async fn bind(
        &self,
        broker: &AuthorizedBroker,
        binding: Binding<'_>,
        table: &Table,
    ) -> Result<Valid<ticketrail_core::Binding>, Exception> {
        let binding = self.resolve(broker, binding, table).await?;
        let namespace = Namespace::new(&self.namespace)?;
        idempotently(|deadline| broker.declare_binding(namespace, binding.clone(), deadline))
            .await?;
        Ok(binding)
    }

    /// Succeeds if the binding or one of its ends is missing, too.
    pub(super) async fn unbind(
        &self,
        broker: &AuthorizedBroker,
        binding: Binding<'_>,
        table: &Table,
    ) -> Result<(), Exception> {
        let binding = match self.resolve(broker, binding, table).await {
            Err(Exception {
                reason: Reason::QueueNotFound | Reason::ExchangeNotFound,
                ..
            }) => return Ok(()),
            resolved => resolved?,
        };
        self.delete_binding(broker, binding).await
    }

    /// Like [`Self::unbind`], for a binding from the broker's list, whose arguments need no reading.
    pub(crate) async fn unbind_listed(
        &self,
        broker: &AuthorizedBroker,
        listed: v1::Binding,
    ) -> Result<(), Exception> {
        exchange_name(&ShortString::truncated(&listed.exchange))?;
        if let Some(Destination::Queue(name)) = &listed.destination {
            self.existing_queue(broker, name, Right::Watch).await?;
        }
        let binding = Valid::binding(Some(listed))?;
        self.delete_binding(broker, binding).await
    }

    async fn delete_binding(
        &self,
        broker: &AuthorizedBroker,
        binding: Valid<ticketrail_core::Binding>,
    ) -> Result<(), Exception> {
        let namespace = Namespace::new(&self.namespace)?;
        unless_missing(
            idempotently(|deadline| broker.delete_binding(namespace, binding.clone(), deadline))
                .await,
        )?;
        Ok(())
    }

    /// Checks both ends of a binding, and reads its arguments as the type of its exchange requires.
    async fn resolve(
        &self,
        broker: &AuthorizedBroker,
        binding: Binding<'_>,
        table: &Table,
    ) -> Result<Valid<ticketrail_core::Binding>, Exception> {
        // Repeating a bind needs no more, and an operator should not be told to grant more than that.
        let needs = Right::Watch;
        let source = self.existing_exchange(broker, binding.source, needs);
        let source = source.await?;
        match &binding.destination {
            Destination::Queue(name) => {
                refuse_group(name, &self.existing_queue(broker, name, needs).await?)?;
            }
            Destination::ToExchange(name) => {
                drop(self.existing_exchange(broker, name, needs).await?)
            }
        }
        let mut arguments = arguments(table);
        let filter = take_filter(&mut arguments)?;
        let (headers, rule) =
            if source.settings.unwrap_or_default().r#type() == v1::ExchangeType::Headers {
                headers_rule(table.iter().map(header_match).collect::<Result<_, _>>()?)?
            } else {
                note_ignored("a binding", arguments.keys());
                if !broker.is_upgraded_to(BINDING_ARGUMENTS) {
                    arguments.clear();
                }
                (arguments_as_headers(&arguments), Default::default())
            };
        Ok(Valid::binding(Some(v1::Binding {
            exchange: source.name,
            destination: Some(binding.destination),
            routing_key: binding.key.to_owned(),
            headers,
            r#match: rule.into(),
            filter,
            ..Default::default()
        }))?)
    }
}

fn header_match((key, value): (ShortString, Value)) -> Result<v1::HeaderMatch, Exception> {
    Ok(v1::HeaderMatch {
        key: utf8(&key)?.to_owned(),
        value: (value != Value::Null).then(|| header_value(&value)),
    })
}

/// AMQP allows any bytes in keys, so this refusal closes only the channel.
fn utf8(key: &ShortString) -> Result<&str, Exception> {
    let refused = |_| {
        Exception::new(
            Code::PreconditionFailed,
            "a binding's routing key and argument names must be UTF-8",
        )
    };
    key.text().map_err(refused)
}
