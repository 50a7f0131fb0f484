//! Requests to `$cbs` and to `$management`, and their answers. Each of the two nodes has a link in either direction.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use ticketrail_amqp1::{Body, Endpoint, LinkId, Map, Message, Properties, Transfer, Value};
use ticketrail_broker::CallKind;

use super::work::Done;
use super::{CBS, Link, ServiceBus, Source};
use crate::error::{Result, unsupported};
use crate::links::operations::Operation;
use crate::login::Grant;

impl ServiceBus {
    pub(super) fn request(
        &mut self,
        id: LinkId,
        node: &Arc<str>,
        transfer: &Transfer,
    ) -> Result<()> {
        let mut message = Message::decode(transfer.payload.clone())?;
        let (to, request_id) = (
            self.reply_link(id, node, &message),
            std::mem::take(&mut message.properties.0[Properties::MESSAGE_ID]),
        );
        let text = |name| {
            message
                .application
                .get(name)
                .text()
                .unwrap_or_default()
                .to_owned()
        };
        let (name, body, port) = (
            text("operation"),
            message.body.value()?,
            self.logins.port.clone(),
        );
        // A value takes far more memory than its byte on the wire, but a large request is mostly one binary.
        let bytes = transfer.payload.len() + 40 * transfer.payload.len().min(20_000);
        if &**node == CBS {
            let audience = text("name");
            let granted = async move {
                if name != "put-token" {
                    return Err(unsupported("this operation on `$cbs`", "use `put-token`"));
                }
                let grant = Grant::read(body.text().unwrap_or_default(), &audience, &port.gateway)?;
                let admitted = port
                    .admit(grant.login.credentials(), "connect", CallKind::Read)
                    .await?;
                Ok((grant, admitted.broker.caller().clone()))
            };
            let call = self.begin_call("connect");
            let counted = async move {
                let granted = granted.await;
                call.end(granted.as_ref().err().map(|it| &it.problem));
                Done::Granted(to, request_id, granted)
            };
            self.work.add(counted, bytes, false);
            return Ok(());
        }
        let mut operation = self.logins.access(node).map(|access| Operation {
            access,
            name,
            body,
            holder: None,
        });
        let mut renewed = None;
        if let Ok(operation) = &mut operation {
            let held = self.links.values_mut().find_map(|link| match link {
                Link::Receiver(it) if it.access.path == *node => match &mut it.source {
                    Source::Session(session) if Some(&*session.id) == operation.session() => {
                        Some(session)
                    }
                    _ => None,
                },
                _ => None,
            });
            operation.holder = held.as_ref().map(|it| it.writer());
            renewed = held
                .filter(|_| operation.name == "com.microsoft:renew-session-lock")
                .map(|it| it.renew());
        }
        let call = self.begin_call("other");
        let answered = async move {
            let answer = match (renewed, operation) {
                (Some(until), _) => Ok(Some(Map::of([("expiration", Value::Timestamp(until))]))),
                (None, Ok(operation)) => operation.perform().await,
                (None, Err(failure)) => Err(failure),
            };
            call.end(answer.as_ref().err().map(|it| &it.problem));
            Done::Answered(to, request_id, answer)
        };
        self.work.add(answered, bytes, true);
        Ok(())
    }

    /// Python's SDK names no address, or the same for all its links. It attaches the two of a pair one after the other.
    fn reply_link(&self, from: LinkId, node: &str, request: &Message) -> Option<LinkId> {
        let wanted = request.properties.0[Properties::REPLY_TO].text();
        let candidates = self.links.iter().filter_map(|(id, link)| match link {
            Link::Replies(of, address) if **of == *node => {
                Some((address.as_deref() != wanted, id.abs_diff(from), *id))
            }
            _ => None,
        });
        candidates.min().map(|(.., id)| id)
    }
}

/// The two nodes differ in the names of an answer's properties.
pub(super) fn answer(
    (to, request_id): (Option<LinkId>, Value),
    is_of_cbs: bool,
    answer: Result<Option<Map>>,
    endpoint: &mut Endpoint,
    out: &mut BytesMut,
) {
    let names = match is_of_cbs {
        true => ["status-code", "status-description", "error-condition"],
        false => ["statusCode", "statusDescription", "errorCondition"],
    };
    let (status, error, body) = match answer {
        Ok(Some(body)) => (if is_of_cbs { 202 } else { 200 }, None, Value::Map(body)),
        Ok(None) => (204, None, Value::Null),
        Err(failure) => (failure.condition.1, Some(failure.error()), Value::Null),
    };
    let text = error.as_ref().map_or("OK", |it| &it.description);
    let values = [Value::Int(status.into()), text.into()];
    let values = values
        .into_iter()
        .chain(error.as_ref().map(|it| Value::symbol(&it.condition)));
    let mut message = Message {
        application: Map::of(names.into_iter().zip(values)),
        body: Body::of(&body),
        ..Message::default()
    };
    message.properties.0[Properties::CORRELATION_ID] = request_id;
    if let Some(to) = to {
        endpoint.transfer(
            to,
            Bytes::copy_from_slice(&rand::random::<[u8; 8]>()),
            false,
            message,
            out,
        );
    }
}
