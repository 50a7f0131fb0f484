//! `POST /api/exchanges/VHOST/NAME/publish`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::AUTHORIZATION;
use serde_json::json;
use ticketrail_broker::Problem;
use ticketrail_gateway::access::claimed_user;
use ticketrail_gateway::http::RequestBody;

use super::answer::{self, Answer};
use super::exchanges::exchange_of;
use super::fields::{Fields, missing, short};
use super::properties;
use super::request::Request;
use crate::exception::Exception;
use crate::publishing::{Content, publish_one};
use crate::wire::method::BasicPublish;

impl Request<'_> {
    pub(super) async fn publish(
        &self,
        virtual_host: &str,
        exchange: &str,
        body: RequestBody,
    ) -> Result<Answer, Exception> {
        let mut fields = self.fields(body, true).await?;
        let routing_key = fields.short("routing_key")?;
        let content = Content {
            method: BasicPublish {
                exchange: short(exchange_of(exchange), "exchange")?,
                routing_key: routing_key.ok_or_else(|| missing("routing_key"))?,
                mandatory: true,
                ..BasicPublish::default()
            },
            properties: properties::read(fields.inner("properties")?)?,
            body: payload(&mut fields)?,
            ..Content::default()
        };
        self.api.gateway.limits.check_body(content.body.len())?;
        let topology = self.enter(virtual_host).await?;
        let header = self.head.headers.get(AUTHORIZATION);
        let login = header.and_then(|header| claimed_user(header.as_bytes()));
        let publishing = publish_one(&topology, &self.broker, login.as_deref(), content);
        let is_routed = Box::pin(publishing).await?;
        Ok(answer::ok(&json!({ "routed": is_routed })))
    }
}

fn payload(fields: &mut Fields) -> Result<Bytes, Problem> {
    let mut payload = fields.required_text("payload")?;
    match fields.required_text("payload_encoding")?.as_str() {
        "string" => Ok(payload.into()),
        "base64" => {
            // The command `base64` breaks its lines.
            payload.retain(|letter| !letter.is_ascii_whitespace());
            match STANDARD.decode(payload) {
                Ok(bytes) => Ok(bytes.into()),
                Err(why) => Err(Problem::invalid_field("payload", format!("base64: {why}"))),
            }
        }
        _ => Err(Problem::invalid_field(
            "payload_encoding",
            "`string` or `base64`",
        )),
    }
}
