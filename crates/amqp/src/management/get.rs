//! `POST /api/queues/VHOST/NAME/get`.
//!
//! Nothing is settled until the whole answer is built. If it cannot be built, the messages return to their queue, and no delivery counts.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use ticketrail_broker::Problem;
use ticketrail_core::limits::PREFETCH_MAX;
use ticketrail_gateway::http::RequestBody;
use ticketrail_proto::error::Reason;
use tokio::time::{timeout, timeout_at};

use super::answer::Answer;
use super::fields::{Fields, missing};
use super::limits::{LIST_BYTES_MAX, SETTLE_WAIT_MAX};
use super::memory::AnswerMemory;
use super::properties;
use super::request::Request;
use crate::consuming::{Getter, Verdict};
use crate::exception::Exception;
use crate::message::Outgoing;

struct Wanted {
    count: u64,
    verdict: Verdict,
    is_base64: bool,
    /// The most bytes of each body to show.
    truncate: u64,
}

/// The answer so far.
struct Got {
    memory: AnswerMemory,
    /// A list without its closing bracket.
    json: String,
    count: u64,
}

impl Request<'_> {
    pub(super) async fn get(
        &self,
        virtual_host: &str,
        queue: &str,
        body: RequestBody,
    ) -> Result<Answer, Exception> {
        let wanted = Wanted::read(self.fields(body, false).await?)?;
        let topology = self.enter(virtual_host).await?;
        let mut got = Got {
            memory: AnswerMemory::new(self).await?,
            json: "[".to_owned(),
            count: 0,
        };
        let mut getter = Box::pin(Getter::open(&topology, &self.broker, queue)).await?;
        // The request's own deadline must not fall between the settlement and the answer.
        let until = self.deadline - 2 * SETTLE_WAIT_MAX;
        let filled = timeout_at(until, got.fill(&mut getter, &wanted)).await;
        let filled = filled.unwrap_or_else(|_| Err(too_slow(got.count)));
        let verdict = filled.is_ok().then_some(wanted.verdict);
        // A settlement that is not confirmed may still have removed the messages, so they are sent anyway. At worst they come again.
        let _ = timeout(SETTLE_WAIT_MAX, getter.end(verdict)).await;
        filled?;
        got.json.push(']');
        Ok(got.memory.answer(got.json))
    }
}

impl Got {
    async fn fill(&mut self, getter: &mut Getter, wanted: &Wanted) -> Result<(), Exception> {
        while self.count < wanted.count {
            if self.count >= u64::from(PREFETCH_MAX) {
                return Err(
                    Problem::invalid_field("count", format!("at most {PREFETCH_MAX}")).into(),
                );
            }
            let (messages, ready) = getter.get().await?;
            if messages.is_empty() {
                break;
            }
            for message in messages {
                let json = wanted.describe(&message, ready).to_string();
                if !self.memory.grow(json.len() + 1).await? {
                    return Err(too_large(self.count));
                }
                if self.count > 0 {
                    self.json.push(',');
                }
                self.json.push_str(&json);
                self.count += 1;
            }
        }
        Ok(())
    }
}

impl Wanted {
    fn read(mut fields: Fields) -> Result<Self, Problem> {
        let verdict = match fields.required_text("ackmode")?.as_str() {
            "ack_requeue_false" => Verdict::Ack,
            "reject_requeue_false" => Verdict::Discard,
            "ack_requeue_true" | "reject_requeue_true" => Verdict::Requeue,
            _ => {
                let must = "`ack_requeue_true`, `ack_requeue_false`, `reject_requeue_true` or `reject_requeue_false`";
                return Err(Problem::invalid_field("ackmode", must));
            }
        };
        let is_base64 = match fields.required_text("encoding")?.as_str() {
            "auto" => false,
            "base64" => true,
            _ => return Err(Problem::invalid_field("encoding", "`auto` or `base64`")),
        };
        Ok(Self {
            count: fields.number("count")?.ok_or_else(|| missing("count"))?,
            verdict,
            is_base64,
            truncate: fields.number("truncate")?.unwrap_or(u64::MAX),
        })
    }

    fn describe(&self, message: &Outgoing, ready: u64) -> Value {
        let shown = self.truncate.min(message.body.len() as u64) as usize;
        let shown = &message.body[..shown];
        let (payload, encoding) = match std::str::from_utf8(shown) {
            Ok(text) if !self.is_base64 => (text.to_owned(), "string"),
            _ => (STANDARD.encode(shown), "base64"),
        };
        let mut described = json!({
            "payload_bytes": message.body.len(),
            "redelivered": message.redelivered,
            "exchange": properties::text(message.exchange.bytes()),
            "routing_key": properties::text(message.routing_key.bytes()),
            "message_count": ready,
            "properties": properties::describe(&message.properties),
            "payload_encoding": encoding,
        });
        // The macro would copy it.
        described["payload"] = payload.into();
        described
    }
}

fn too_large(fitting: u64) -> Exception {
    let text = format!(
        "an answer may have {} MiB, which holds {fitting} of these messages, so none was removed; lower `count`, or give `truncate`",
        LIST_BYTES_MAX >> 20
    );
    Problem::new(Reason::InvalidField, text).into()
}

fn too_slow(count: u64) -> Exception {
    let text = format!(
        "the time ran out after {count} messages, so none was removed; lower `count`, or try again"
    );
    Problem::new(Reason::DeadlinePassed, text).into()
}
