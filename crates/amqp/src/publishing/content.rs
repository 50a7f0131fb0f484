//! A message as a client publishes it, and its checks.

use bytes::Bytes;
use ticketrail_broker::{AuthorizedBroker, MessageShare, ROUTING_HEADERS, may_name_group};
use ticketrail_core::command::{ExtraRouting, RunOptions};
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::exception::{Code, Exception};
use crate::limits::CALL_WAIT_MAX;
use crate::shared::Shared;
use crate::topology::{DIRECT_REPLY_TO, Topology};
use crate::wire::method::{BasicPublish, BasicReturn};
use crate::wire::{Method, Properties, ShortString};
use crate::{message, notices};

/// The class and method of `basic.publish`.
pub(crate) const PUBLISH: (u16, u16) = (60, 40);

/// The three frames of a publish, put together.
#[derive(Default)]
pub(crate) struct Content {
    pub(crate) method: BasicPublish,
    pub(crate) properties: Properties,
    pub(crate) body: Bytes,
    /// The size of all its frames.
    pub(crate) bytes: usize,
    pub(crate) share: Option<MessageShare>,
}

/// Turns a channel's messages into the broker's.
pub(super) struct Checker {
    pub(super) broker: AuthorizedBroker,
    /// The exchange of the previous message in this batch, which need not be checked again.
    pub(super) last_exchange: Option<ShortString>,
}

/// A message in the broker's form, and what its headers add to its route.
#[derive(Clone)]
pub(super) struct Item {
    pub(super) item: v1::PublishItem,
    pub(super) routing: Option<Box<ExtraRouting>>,
}

impl Item {
    /// The size of the body, which is all that `x-max-length-bytes` counts.
    pub(super) fn body_bytes(&self) -> Option<u32> {
        self.item.message.as_ref()?.body.len().try_into().ok()
    }

    /// What a publisher sends. There are no `rules` while some nodes do not know them.
    pub(super) fn with_rules(
        self,
        rules: Option<&RunOptions>,
        limits_bodies: bool,
    ) -> (v1::PublishItem, RunOptions) {
        let body_bytes = self.body_bytes().filter(|_| limits_bodies);
        let Self { item, routing } = self;
        let options = match rules {
            Some(rules) => RunOptions {
                routing,
                body_bytes,
                ..*rules
            },
            None => RunOptions {
                routing,
                ..RunOptions::NONE
            },
        };
        (item, options)
    }
}

impl Checker {
    pub(super) fn new(broker: AuthorizedBroker) -> Self {
        Self {
            broker,
            last_exchange: None,
        }
    }

    /// `login` is the name that the client has given with its password.
    pub(super) async fn item(
        &mut self,
        topology: &Topology,
        login: Option<&str>,
        content: &Content,
    ) -> Result<Item, Exception> {
        let Content {
            method,
            properties,
            body,
            ..
        } = content;
        if method.immediate {
            // RabbitMQ's text, which a client's tests compare.
            return Err(Exception::new(Code::NotImplemented, "immediate=true"));
        }
        if let Some(user_id) = &properties.user_id {
            self.check_user_id(login, user_id)?;
        }
        let (Ok(exchange), Ok(routing_key)) = (method.exchange.text(), method.routing_key.text())
        else {
            let text = "the exchange and the routing key of a message must be UTF-8";
            return Err(Exception::new(Code::PreconditionFailed, text));
        };
        if !exchange.is_empty() && self.last_exchange.as_ref() != Some(&method.exchange) {
            Box::pin(topology.check_exchange(&self.broker, exchange)).await?;
            self.last_exchange = Some(method.exchange.clone());
        }
        if exchange.is_empty() && may_name_group(routing_key) {
            Box::pin(topology.check_no_group(&self.broker, routing_key)).await?;
        }
        let message = message::published(properties, body.clone())?;
        let mut keys = message.headers.iter().map(|header| header.key.as_str());
        let is_routed_by_headers = keys.any(|key| ROUTING_HEADERS.contains(&key));
        let mut item = v1::PublishItem {
            exchange: exchange.to_owned(),
            routing_key: routing_key.to_owned(),
            mandatory: method.mandatory,
            message: Some(message),
        };
        let mut routing = None;
        if is_routed_by_headers {
            let (namespace, deadline) = (topology.namespace(), Instant::now() + CALL_WAIT_MAX);
            routing =
                Box::pin(self.broker.route_by_headers(namespace, &mut item, deadline)).await?;
        }
        Ok(Item { item, routing })
    }

    /// Consumers trust `user_id`. The name beside a token is not verified, so it counts only for a client without a user.
    fn check_user_id(&self, login: Option<&str>, user_id: &ShortString) -> Result<(), Exception> {
        let caller = self.broker.caller();
        let user = match login {
            Some(user) if caller.is_anonymous() => user,
            _ => caller.name(),
        };
        // A relay such as a shovel needs the permission `impersonate`. Where nobody logs in, the name alone decides, as for RabbitMQ's `guest`.
        let may_relay = || {
            !caller.is_anonymous() && user_id.text().is_ok_and(|name| caller.may_publish_as(name))
        };
        if user_id.bytes() == user || may_relay() {
            return Ok(());
        }
        let claimed = String::from_utf8_lossy(user_id.bytes());
        let text = format!(
            "user_id property set to '{claimed}' but authenticated user was '{user}'; use that name or none, or get the permission `impersonate`"
        );
        Err(Exception::new(Code::PreconditionFailed, text))
    }
}

impl Content {
    /// Puts the channel's own reply queue in the place of [`DIRECT_REPLY_TO`].
    pub(crate) fn resolve_reply_to(
        &mut self,
        queue: Option<&ShortString>,
    ) -> Result<(), Exception> {
        if let Some(reply_to) = &mut self.properties.reply_to
            && reply_to.bytes() == DIRECT_REPLY_TO
        {
            let text = "fast reply consumer does not exist; consume `amq.rabbitmq.reply-to` on this channel first";
            *reply_to = queue
                .cloned()
                .ok_or_else(|| Exception::new(Code::PreconditionFailed, text))?;
        }
        Ok(())
    }

    /// Handles a message that the broker refused because it reached no queue: AMQP returns it if it is mandatory, and else drops it.
    pub(super) fn return_or_drop(self, shared: &Shared, channel: u16) {
        let BasicPublish {
            exchange,
            routing_key,
            mandatory,
            ..
        } = self.method;
        if !mandatory {
            shared.gateway.calls.count_dropped(1);
            // Late replies are routine, and each has another name.
            if !routing_key.bytes().starts_with(b"amq.") {
                let (queue, namespace) = (
                    routing_key.text().unwrap_or_default(),
                    shared.topology.namespace(),
                );
                notices::once(format!(
                    "a message was dropped, since namespace `{namespace}` has no queue `{queue}`; publish with `mandatory` to get such messages back"
                ));
            }
            return;
        }
        let returned = Method::BasicReturn(BasicReturn {
            reply_code: Code::NoRoute as u16,
            reply_text: ShortString::truncated(Code::NoRoute.name()),
            exchange,
            routing_key,
        });
        shared
            .output
            .send_message(channel, returned, self.properties, self.body);
    }
}
