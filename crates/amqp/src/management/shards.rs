//! In a cluster with shards, a request with a virtual host goes to the owner of that. A list of all virtual hosts is merged from a *part*
//! of each shard that answers.

use futures::future::join_all;
use http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};
use http::{HeaderValue, Method, StatusCode};
use serde_json::Value;
use ticketrail_broker::{Problem, Subject};
use ticketrail_core::shard::{Shard, ShardId};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::http::{WholeBody, next_bytes, relay};
use ticketrail_gateway::limits::DEADLINE_DEFAULT;
use ticketrail_gateway::listen::Connection;
use ticketrail_proto::error::Reason;
use ticketrail_rabbitmq::namespace_of;
use tokio::time::{Instant, timeout_at};

use super::answer::Answer;
use super::limits::SHARD_WAIT_MAX;
use super::memory::AnswerMemory;
use super::request::Request;

/// The header that names the shards which an answer leaves out.
const MISSING: &str = "ticketrail-missing-shards";
/// The resources whose paths go on with a virtual host, or else cover all of them.
const BY_VIRTUAL_HOST: [&str; 7] = [
    "queues",
    "exchanges",
    "bindings",
    "consumers",
    "policies",
    "vhosts",
    "aliveness-test",
];

/// Which shards an answer covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// This one.
    Own,
    /// All.
    Whole,
    /// This one, for a node that merges.
    Part,
}

/// What the other shards have answered.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) answers: Vec<Value>,
    /// How many of those are from shards that are older than this one.
    pub(super) older: usize,
    missing: Vec<String>,
}

impl Scope {
    /// `path` is what follows `/api`.
    pub(super) fn of(gateway: &Gateway, connection: &Connection, path: &[&str]) -> Self {
        let covers_all = match *path {
            ["overview" | "connections" | "channels"] | ["connections", _] => true,
            [resource] => BY_VIRTUAL_HOST.contains(&resource),
            _ => false,
        };
        match (covers_all && gateway.has_shards(), connection.is_relayed()) {
            (false, _) => Self::Own,
            (true, false) => Self::Whole,
            (true, true) => Self::Part,
        }
    }
}

/// The other shard that must answer a request.
pub(super) async fn owner(
    gateway: &Gateway,
    connection: &Connection,
    path: &[&str],
) -> Result<Option<ShardId>, Problem> {
    match *path {
        [resource, host, ..] if gateway.has_shards() && BY_VIRTUAL_HOST.contains(&resource) => {
            let subject = Subject::Namespace(namespace_of(host));
            let deadline = Instant::now() + DEADLINE_DEFAULT;
            gateway.locate(connection, subject, deadline).await
        }
        _ => Ok(None),
    }
}

impl Request<'_> {
    /// Makes the same request at the other shards, if the answer is to cover them. Their answers count in `memory`.
    pub(super) async fn parts(&self, memory: &mut AnswerMemory) -> Result<Parts, Problem> {
        let mut parts = Parts::default();
        if self.scope != Scope::Whole {
            return Ok(parts);
        }
        let (gateway, deadline) = (&self.api.gateway, Instant::now() + SHARD_WAIT_MAX);
        let mut shards = gateway.shards();
        shards.retain(|it| it.id != gateway.own_shard());
        let answers = join_all(shards.iter().map(|it| self.ask(it, deadline))).await;
        for (shard, answer) in shards.into_iter().zip(answers) {
            let part = match answer {
                Some(answer) => read(answer, memory).await?,
                None => None,
            };
            match part {
                Some(part) => {
                    parts.answers.push(part);
                    parts.older += usize::from(shard.id < gateway.own_shard());
                }
                None => {
                    gateway.leave_tunnel(self.connection, shard.id);
                    parts.missing.push(shard.name);
                }
            }
        }
        Ok(parts)
    }

    async fn ask(&self, shard: &Shard, deadline: Instant) -> Option<Answer> {
        let (gateway, mut head) = (&self.api.gateway, self.head.clone());
        head.method = Method::GET;
        head.headers.remove(CONTENT_LENGTH);
        head.headers.remove(TRANSFER_ENCODING);
        let asking = relay(
            gateway,
            self.connection,
            shard.id,
            &head,
            WholeBody::default(),
        );
        timeout_at(deadline, asking).await.ok()?.ok()
    }
}

impl Parts {
    /// Says in an answer which shards it leaves out.
    pub(super) fn mark(&self, mut answer: Answer) -> Answer {
        if let Ok(names) = HeaderValue::try_from(self.missing.join(", "))
            && !names.is_empty()
        {
            answer.headers_mut().insert(MISSING, names);
        }
        answer
    }
}

/// `None` if the shard cannot answer now. Fails if the request is at fault.
async fn read(mut answer: Answer, memory: &mut AnswerMemory) -> Result<Option<Value>, Problem> {
    let (mut json, deadline) = (Vec::new(), Instant::now() + SHARD_WAIT_MAX);
    while let Ok(Some(bytes)) = timeout_at(deadline, next_bytes(&mut answer)).await {
        if !memory.grow(bytes.len()).await? {
            let text = "this list is too long for all shards; ask for that of one virtual host";
            return Err(Problem::new(Reason::InvalidField, text));
        }
        json.extend_from_slice(&bytes);
    }
    match (answer.status(), serde_json::from_slice::<Value>(&json)) {
        (StatusCode::OK, Ok(part)) => Ok(Some(part)),
        (StatusCode::BAD_REQUEST, Ok(error)) => {
            let text = error["reason"].as_str().unwrap_or_default();
            Err(Problem::new(Reason::InvalidField, text))
        }
        _ => Ok(None),
    }
}
