//! Admits a request, and passes it to the handler of its path: in `read`, or in `write`.

use std::time::Duration;

use futures::FutureExt;
use http::header::{AUTHORIZATION, USER_AGENT};
use http::request::Parts;
use http::{HeaderValue, Method, StatusCode};
use percent_encoding::percent_decode_str;
use ticketrail_broker::{CallKind, Credentials, Problem};
use ticketrail_gateway::access::{Need, Presented};
use ticketrail_gateway::http::{RequestBody, is_from_web_page, relay};
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::{Call, Route};
use ticketrail_proto::error::Reason;
use ticketrail_rabbitmq::namespace_of;
use tokio::time::timeout_at;

use super::answer::{self, Answer};
use super::bindings::Ends;
use super::overview::feature_flags;
use super::query::Query;
use super::request::{Api, Request};
use super::shards::{self, Scope};
use crate::exception::Exception;
use crate::shared::count_failure;

/// The first part of each path below `/api`.
pub(super) const RESOURCES: [&str; 15] = [
    "queues",
    "exchanges",
    "bindings",
    "connections",
    "channels",
    "consumers",
    "nodes",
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
    let is_read = matches!(head.method, Method::GET | Method::HEAD);
    let (resource, path) = match parts[..] {
        ["api", resource, ..] if RESOURCES.contains(&resource) => (resource, &parts[1..]),
        _ if is_read => return unknown_path(&[]),
        ["api", "parameters", ..] => {
            return answer::not_allowed(
                "Ticketrail has no federation or shovels; run a shovel in a RabbitMQ, with this broker as its source or destination",
            );
        }
        _ => return unknown_write(&[]),
    };
    let kind = match (&head.method, path) {
        _ if is_read => CallKind::Read,
        // This port has no pages of its own. A login proves nothing, since a browser remembers it for all pages.
        _ if is_from_web_page(&head.headers) => {
            let reason =
                "a web page may not make changes; use a tool such as `rabbitmqadmin` or `curl`";
            return answer::error(StatusCode::FORBIDDEN, "forbidden", reason);
        }
        // NServiceBus sets a delivery limit at its start, which has never needed the setting. The handler checks it for other policies.
        (&Method::PUT, &["policies", _, _]) => CallKind::Topology,
        _ if !api.allows_writes => return answer::writes_are_off(),
        (&Method::POST, &["exchanges", _, _, "publish"]) => CallKind::Publish,
        (&Method::POST, &["queues", _, _, "get"]) => CallKind::Consume,
        _ => CallKind::Topology,
    };
    let header = |name| head.headers.get(name).map(HeaderValue::as_bytes);
    if let Some(client) = &connection.client {
        client.introduce(|| header(USER_AGENT).unwrap_or_default());
    }
    // This comes before the gate, so that the troubles of this shard refuse no request for another.
    let refused = |problem: Problem| answer::refusal(&problem.into(), &head.method);
    match shards::owner(&api.gateway, connection, path).await {
        Ok(None) => {}
        Ok(Some(shard)) => {
            let relayed = relay(&api.gateway, connection, shard, head, body);
            return relayed.boxed().await.unwrap_or_else(refused);
        }
        Err(problem) => return refused(problem),
    }
    let method = method(resource);
    let mut call = Call::new(&method, kind, Credentials::None);
    call.presented = Presented::Header(header(AUTHORIZATION));
    if kind == CallKind::Consume {
        call.namespace = namespace_of(path[1]);
    }
    if resource.starts_with("health") {
        // A probe must get its answer from a node that has no majority, too.
        (call.need, call.route) = (Need::Status, Route::Local);
    }
    let mut counted = api.gateway.calls.begin(&method);
    let answered = timeout_at(call.deadline, async {
        let admitted = api.gateway.admit(connection, &call).await?;
        let _slot = admitted.slot;
        let request = Request {
            broker: admitted.broker,
            api,
            connection,
            head,
            scope: Scope::of(&api.gateway, connection, path),
            query: Query::parse(head.uri.query().unwrap_or_default()),
            deadline: call.deadline,
        };
        match is_read {
            true => read(&request, path).boxed().await.map_err(Exception::from),
            false => write(&request, &head.method, path, body).boxed().await,
        }
    });
    match answered.await.unwrap_or_else(|_| Err(too_late(is_read))) {
        Ok(answer) => {
            counted.end(None);
            answer
        }
        Err(exception) => {
            count_failure(&mut counted, &exception);
            answer::refusal(&exception, &head.method)
        }
    }
}

async fn read(request: &Request<'_>, path: &[&str]) -> Result<Answer, Problem> {
    match *path {
        ["queues"] => request.queues(None).await,
        ["queues", host] => request.queues(Some(host)).await,
        ["queues", host, name] => request.queue(host, name).await,
        ["exchanges"] => request.exchanges(None).await,
        ["exchanges", host] => request.exchanges(Some(host)).await,
        ["exchanges", host, name] => request.exchange(host, name).await,
        ["bindings"] => request.bindings(None, Ends::default()).await,
        ["bindings", host] => request.bindings(Some(host), Ends::default()).await,
        ["queues", host, name, "bindings"] => {
            request.bindings(Some(host), Ends::to("q", name)).await
        }
        ["exchanges", host, name, "bindings", "destination"] => {
            request.bindings(Some(host), Ends::to("e", name)).await
        }
        ["exchanges", host, name, "bindings", "source"] => {
            let ends = Ends::default().of(name);
            request.bindings(Some(host), ends).await
        }
        ["bindings", host, "e", source, kind @ ("q" | "e"), name] => {
            let ends = Ends::to(kind, name).of(source);
            request.bindings(Some(host), ends).await
        }
        ["bindings", host, "e", source, kind @ ("q" | "e"), name, key] => {
            let ends = Ends::to(kind, name).of(source);
            request.binding(host, ends, key).await
        }
        ["connections"] => request.connections(None).await,
        ["connections", name] => request.connection_named(name).await,
        ["vhosts", host, "connections"] => request.connections(Some(host)).await,
        ["channels"] => request.channels(None).await,
        ["vhosts", host, "channels"] => request.channels(Some(host)).await,
        ["consumers"] => request.consumers(None).await,
        ["consumers", host] => request.consumers(Some(host)).await,
        ["nodes"] => request.nodes().await,
        ["nodes", name] => request.node_named(name).await,
        ["overview"] => request.overview().await,
        ["feature-flags"] => Ok(feature_flags()),
        ["policies"] => request.policies(None).await,
        ["policies", host] => request.policies(Some(host)).await,
        ["policies", host, name] => request.policy(host, name).await,
        ["whoami"] => Ok(request.who_am_i()),
        ["vhosts"] => request.virtual_hosts().await,
        ["vhosts", host] => request.virtual_host(host).await,
        ["aliveness-test", host] => request.aliveness(host).await,
        ["health", "checks", ref check @ ..] => request.health_check(check).await,
        ["healthchecks", "node"] => request.health_check(&["is-in-service"]).await,
        _ => Ok(unknown_path(path)),
    }
}

async fn write(
    request: &Request<'_>,
    method: &Method,
    path: &[&str],
    body: RequestBody,
) -> Result<Answer, Exception> {
    match (method.as_str(), path) {
        ("PUT", &["vhosts", host]) => Ok(request.put_virtual_host(host, body).await?),
        ("DELETE", &["vhosts", host]) => Ok(request.delete_virtual_host(host).await?),
        ("PUT", &["queues", host, name]) => request.put_queue(host, name, body).await,
        ("DELETE", &["queues", host, name]) => request.delete_queue(host, name).await,
        ("DELETE", &["queues", host, name, "contents"]) => request.purge_queue(host, name).await,
        ("POST", &["queues", host, name, "get"]) => request.get(host, name, body).await,
        ("PUT", &["exchanges", host, name]) => request.put_exchange(host, name, body).await,
        ("DELETE", &["exchanges", host, name]) => request.delete_exchange(host, name).await,
        ("POST", &["exchanges", host, name, "publish"]) => request.publish(host, name, body).await,
        ("POST", &["bindings", host, "e", source, kind @ ("q" | "e"), name]) => {
            request.bind(host, source, kind, name, body).await
        }
        ("DELETE", &["bindings", host, "e", source, kind @ ("q" | "e"), name, key]) => {
            let ends = Ends::to(kind, name).of(source);
            request.unbind(host, ends, key).await
        }
        ("PUT", &["policies", host, name]) => Ok(request.put_policy(host, name, body).await?),
        ("DELETE", &["policies", host, name]) => Ok(request.delete_policy(host, name).await?),
        _ => Ok(unknown_write(path)),
    }
}

fn too_late(is_read: bool) -> Exception {
    let problem = match is_read {
        true => Problem::overloaded("time for one request", Duration::from_secs(1)),
        false => Problem::new(
            Reason::OutcomeUnknown,
            "the request took too long, and may have taken effect in part or in full; check that, or repeat it",
        ),
    };
    problem.into()
}

/// `path` is what follows `/api`. It is empty for an unknown resource.
fn unknown_path(path: &[&str]) -> Answer {
    let (hint, served) = (slash_hint(path), RESOURCES.join(", "));
    answer::not_found(&format!(
        "{hint}Ticketrail serves only a part of RabbitMQ's API, below /api: {served}"
    ))
}

fn unknown_write(path: &[&str]) -> Answer {
    let hint = slash_hint(path);
    answer::not_allowed(&format!(
        "{hint}this API changes only virtual hosts, queues, exchanges, bindings and policies; make other changes with the `ticketrail` command"
    ))
}

/// An empty part usually comes from the virtual host `/`, written as it is.
fn slash_hint(path: &[&str]) -> &'static str {
    match path.contains(&"") {
        true => "the path has an empty part: write `/` in a name or a virtual host as `%2F`; ",
        false => "",
    }
}
