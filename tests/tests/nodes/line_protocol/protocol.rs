//! A protocol of text lines. It is the smallest example of a protocol, and uses nothing of `server` or `grpc`.
//!
//! | the client sends | the node answers |
//! | --- | --- |
//! | `LOGIN token` | `OK user` |
//! | `PUBLISH queue body` | `OK`, once the message is committed |
//! | `CONSUME queue` | `OK`, then `MESSAGE id body` for each delivery, and `GOAWAY` when the node stops |
//! | `ACK id`, while it consumes | `OK`, once the ack is committed |
//!
//! A refusal is `ERROR reason sentence`.

use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{SinkExt, StreamExt};
use ticketrail_broker::{
    CallBudgets, CallKind, ConsumerEnd, ConsumerEvent, Credentials, Problem, PublishBatch, Trace,
};
use ticketrail_gateway::listen::{Accepted, Connection, Incoming, Opening};
use ticketrail_gateway::{Admitted, Call, Gateway, Protocol};
use ticketrail_proto::v1;
use tokio::time::Instant;
use tokio_util::codec::{Framed, LinesCodec};

const LINE_BYTES_MAX: usize = 4_096;

pub(super) struct Lines;

impl Protocol for Lines {
    fn opening(&self) -> Opening {
        Opening {
            goodbye: |why| format!("ERROR OVERLOADED {why}\n").into_bytes(),
            ..Opening::new("lines")
        }
    }

    fn methods(&self) -> Vec<String> {
        ["LOGIN", "PUBLISH", "CONSUME"].map(str::to_owned).into()
    }

    fn serve(&self, gateway: Arc<Gateway>, mut incoming: Incoming) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            while let Some(accepted) = incoming.next().await {
                let session = Session {
                    gateway: Arc::clone(&gateway),
                    connection: Arc::clone(accepted.connection()),
                    lines: Framed::new(accepted, LinesCodec::new_with_max_length(LINE_BYTES_MAX)),
                    token: None,
                };
                gateway.streams.spawn(session.run());
            }
        })
    }
}

struct Session {
    gateway: Arc<Gateway>,
    connection: Arc<Connection>,
    lines: Framed<Accepted, LinesCodec>,
    token: Option<String>,
}

impl Session {
    async fn run(mut self) {
        loop {
            let line = tokio::select! {
                biased;
                () = self.gateway.stopping.drains() => None,
                line = self.lines.next() => line,
            };
            let Some(Ok(line)) = line else { return };
            let (method, rest) = first_word(&line);
            let counted = self.gateway.calls.begin(method);
            let answer = match method {
                "LOGIN" => self.log_in(rest).await,
                "PUBLISH" => self.publish(rest).await,
                "CONSUME" => self.consume(rest).await,
                _ => Err(Problem::invalid_field("line", "LOGIN, PUBLISH or CONSUME")),
            };
            counted.end(answer.as_ref().err());
            let answer = answer.unwrap_or_else(|why| format!("ERROR {} {why}", why.reason()));
            self.write(&answer).await;
        }
    }

    /// Passes the gate, and returns the call's deadline, too.
    async fn admit(
        &mut self,
        method: &str,
        kind: CallKind,
    ) -> Result<(Admitted, Instant), Problem> {
        let token = self.token.as_deref();
        let credentials = token.map_or(Credentials::None, Credentials::Token);
        let call = Call::new(method, kind, credentials);
        let admitted = self.gateway.admit(&self.connection, &call).await?;
        Ok((admitted, call.deadline))
    }

    async fn log_in(&mut self, token: &str) -> Result<String, Problem> {
        self.token = Some(token.to_owned());
        let (admitted, _) = self.admit("LOGIN", CallKind::Read).await?;
        Ok(format!("OK {}", admitted.broker.caller().name()))
    }

    async fn publish(&mut self, arguments: &str) -> Result<String, Problem> {
        let (queue, body) = first_word(arguments);
        let (admitted, deadline) = self.admit("PUBLISH", CallKind::Publish).await?;
        let own_budget = Some(&self.connection.publish);
        let budgets = CallBudgets::new(self.gateway.admission(), CallKind::Publish, own_budget);
        let _share = budgets.try_take(body.len())?;
        let item = v1::PublishItem {
            routing_key: queue.to_owned(),
            message: Some(v1::Message {
                body: body.to_owned().into(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let (limits, trace) = (&self.gateway.limits, Trace::default());
        let batch = PublishBatch::new("", None, "", limits.messages(vec![item], &trace), limits)?;
        let published = admitted.broker.publish(batch, deadline).await?;
        match published.refused.first() {
            Some(refused) => Err(admitted.broker.refusal_for("", &refused.rejection)),
            None => Ok("OK".to_owned()),
        }
    }

    async fn consume(&mut self, queue: &str) -> Result<String, Problem> {
        let (admitted, _) = self.admit("CONSUME", CallKind::Consume).await?;
        let open = v1::ConsumeOpen {
            queue: queue.to_owned(),
            ..Default::default()
        };
        let client = self.connection.client_info();
        let opened = admitted.broker.consumer(open, client, self.gateway.clone());
        let mut consumer = opened.await?.consumer;
        self.write("OK").await;
        loop {
            let event = tokio::select! {
                line = self.lines.next(), if consumer.wants_input() => {
                    match line {
                        Some(Ok(line)) => _ = consumer.settle(&[ack(&line)?], &[], None),
                        Some(Err(_)) => return Err(Problem::invalid_field("line", "short UTF-8")),
                        None => consumer.close(),
                    }
                    continue;
                }
                event = consumer.next() => event,
            };
            match event {
                ConsumerEvent::Deliveries(batch) => {
                    for delivery in batch.decode()? {
                        let body = delivery.message.unwrap_or_default().body;
                        let line =
                            format!("MESSAGE {} {}", delivery.delivery_id, body.escape_ascii());
                        self.write(&line).await;
                    }
                }
                ConsumerEvent::Settled(answer) if answer.exceptions.is_empty() => {
                    self.write("OK").await
                }
                ConsumerEvent::Settled(_) => {
                    return Err(Problem::invalid_field("id", "a leased delivery"));
                }
                ConsumerEvent::GoAway => self.write("GOAWAY").await,
                ConsumerEvent::Ended(ConsumerEnd::Closed) => return Ok("OK".to_owned()),
                ConsumerEvent::Ended(ConsumerEnd::Cancelled(why) | ConsumerEnd::Failed(why)) => {
                    return Err(why);
                }
                _ => {}
            }
        }
    }

    async fn write(&mut self, line: &str) {
        // The next read notices a broken connection.
        let _ = self.lines.send(line).await;
    }
}

fn first_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

fn ack(line: &str) -> Result<v1::SettleRange, Problem> {
    let id = line.strip_prefix("ACK ").and_then(|id| id.parse().ok());
    let id = id.ok_or_else(|| Problem::invalid_field("line", "ACK and a delivery id"))?;
    Ok(v1::SettleRange {
        first_delivery_id: id,
        last_delivery_id: id,
        kind: v1::SettleKind::Ack.into(),
        ..Default::default()
    })
}
