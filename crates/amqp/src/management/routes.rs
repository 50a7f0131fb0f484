//! Admits a request, and passes it to the handler of its path.

use std::time::Duration;

use http::header::{AUTHORIZATION, USER_AGENT};
use http::request::Parts;
use http::{HeaderValue, Method, StatusCode};
use percent_encoding::percent_decode_str;
use ticketrail_broker::{CallKind, Credentials, Problem};
use ticketrail_gateway::access::{Need, Presented};
use ticketrail_gateway::http::RequestBody;
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::{Call, Route};
use tokio::time::timeout_at;

use super::answer::{self, Answer};
use super::overview::feature_flags;
use super::query::Query;
use super::request::{Api, Request};

/// The first part of each path below `/api`.
pub(super) const RESOURCES: [&str; 9] = [
    "queues",
    "overview",
    "feature-flags",
    "policies",
    "whoami",
    "vhosts",
    "aliveness-test",
    "health",
    "healthchecks",
];

/// The name of a resource's requests in the metrics.
pub(super) fn method(resource: &str) -> String {
    format!("{}/{resource}", super::PROTOCOL)
}

pub(super) async fn answer(
    api: &Api,
    connection: &Connection,
    head: &Parts,
    body: RequestBody,
) -> Answer {
    let parts = head.uri.path().trim_matches('/').split('/');
    let parts: Vec<_> = parts
        .map(|part| percent_decode_str(part).decode_utf8_lossy())
        .collect();
    let parts: Vec<&str> = parts.iter().map(|part| &**part).collect();
    let (kind, host_of_policy) = match (&head.method, &parts[..]) {
        (&Method::GET | &Method::HEAD, _) => (CallKind::Read, None),
        (&Method::PUT, &["api", "policies", host, _]) => (CallKind::Topology, Some(host)),
        _ => {
            let reason = "this API changes only delivery limits: make other changes over AMQP or with the `ticketrail` command";
            return answer::error(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", reason);
        }
    };
    let (resource, path) = match parts[..] {
        ["api", resource, ..] if RESOURCES.contains(&resource) => (resource, &parts[1..]),
        _ => return unknown_path(),
    };
    let header = |name| head.headers.get(name).map(HeaderValue::as_bytes);
    if let Some(client) = &connection.client {
        client.introduce(|| header(USER_AGENT).unwrap_or_default());
    }
    let method = method(resource);
    let mut call = Call::new(&method, kind, Credentials::None);
    call.presented = Presented::Header(header(AUTHORIZATION));
    if resource.starts_with("health") {
        // A probe must get its answer from a node that has no majority, too.
        (call.need, call.route) = (Need::Status, Route::Local);
    }
    let counted = api.gateway.calls.begin(&method);
    let answered = timeout_at(call.deadline, async {
        let request = Request {
            broker: api.gateway.admit(connection, &call).await?.broker,
            api,
            query: Query::parse(head.uri.query().unwrap_or_default()),
            deadline: call.deadline,
        };
        match host_of_policy {
            Some(host) => request.put_policy(host, body).await,
            None => dispatch(&request, path).await,
        }
    });
    let too_late = |_| {
        Err(Problem::overloaded(
            "time for one request",
            Duration::from_secs(1),
        ))
    };
    let answered = answered.await.unwrap_or_else(too_late);
    counted.end(answered.as_ref().err());
    answered.unwrap_or_else(|problem| answer::refusal(&problem))
}

async fn dispatch(request: &Request<'_>, path: &[&str]) -> Result<Answer, Problem> {
    match *path {
        ["queues"] => request.queues(None).await,
        ["queues", host] => request.queues(Some(host)).await,
        ["queues", host, name] => request.queue(host, name).await,
        ["overview"] => request.overview().await,
        ["feature-flags"] => Ok(feature_flags()),
        // Policies become settings, so none is kept.
        ["policies"] | ["policies", _] => Ok(answer::ok(&serde_json::json!([]))),
        ["whoami"] => Ok(request.who_am_i()),
        ["vhosts"] => request.virtual_hosts().await,
        ["vhosts", host] => request.virtual_host(host).await,
        ["aliveness-test", host] => request.aliveness(host).await,
        ["health", "checks", ref check @ ..] => request.health_check(check).await,
        ["healthchecks", "node"] => request.health_check(&["is-in-service"]).await,
        _ => Ok(unknown_path()),
    }
}

fn unknown_path() -> Answer {
    let served = RESOURCES.join(", ");
    answer::not_found(&format!(
        "Ticketrail serves only a part of RabbitMQ's API, below /api: {served}"
    ))
}
