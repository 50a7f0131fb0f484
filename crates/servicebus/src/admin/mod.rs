//! The administration API: Atom over HTTP. This file logs a request in and finds its route.

mod entities;
mod rules;
mod xml;

use std::sync::Arc;

use futures::future::BoxFuture;
use http::{Method, StatusCode, header};
use percent_encoding::percent_decode_str;
use ticketrail_azure::{Kind, SUBSCRIPTIONS, path_of};
use ticketrail_broker::{AuthorizedBroker, CallKind, Namespace, Subject};
use ticketrail_destinations::{Connect, Port};
use ticketrail_gateway::http::{self as server, Handler, NoBody, RequestBody, Response};
use ticketrail_gateway::listen::{Incoming, Opening};
use ticketrail_gateway::tls::Protection;
use ticketrail_gateway::{Gateway, Protocol, Route};
use tokio::time::Instant;

use self::entities::not_found;
use self::xml::Given;
use crate::entity::{Access, deadline};
use crate::error::{INVALID, Result, TOO_LARGE, UNAUTHORIZED, unsupported};
use crate::limits::{ADMIN_BODY_BYTES_MAX, ADMIN_HEAD_BYTES_MAX, LISTED_ENTITIES_MAX};
use crate::login::{Grant, Login};

const PROTOCOL: &str = "servicebus";
const METHODS: [&str; 4] = ["get", "put", "delete", "other"];

/// The administration API of Service Bus, for the entities of one namespace.
#[derive(Clone, Debug)]
pub struct Administration {
    namespace: Arc<str>,
}

impl Administration {
    /// Serves a namespace.
    #[must_use]
    pub fn new(namespace: &str) -> Self {
        let namespace = namespace.into();
        Self { namespace }
    }
}

impl Protocol for Administration {
    fn opening(&self) -> Opening {
        server::opening(PROTOCOL)
    }

    fn methods(&self) -> Vec<String> {
        METHODS.map(|name| format!("{PROTOCOL}/{name}")).into()
    }

    fn serve(&self, gateway: Arc<Gateway>, incoming: Incoming) -> BoxFuture<'static, ()> {
        let (stopping, namespace) = (gateway.stopping.clone(), Arc::clone(&self.namespace));
        Box::pin(server::serve(
            incoming,
            stopping,
            ADMIN_HEAD_BYTES_MAX,
            move |connection| {
                Box::new(Peer(Port {
                    gateway: Arc::clone(&gateway),
                    connection,
                    protocol: PROTOCOL,
                    namespace: Arc::clone(&namespace),
                }))
            },
        ))
    }
}

struct Peer(Port);

/// A request that has passed the gate.
struct Request<'a> {
    broker: AuthorizedBroker,
    namespace: Namespace<'a>,
    namespace_name: &'a str,
    deadline: Instant,
    body_bytes_max: usize,
    host: &'a str,
    /// The scheme and the host.
    base: String,
}

enum Answer {
    Own(StatusCode, String),
    /// From the shard of the namespace.
    Relayed(Response),
}

impl Handler for Peer {
    fn answer(&self, request: http::Request<RequestBody>) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            let method = request.method().as_str().to_lowercase();
            let method = METHODS
                .into_iter()
                .find(|it| *it == method)
                .unwrap_or("other");
            let call = self.0.gateway.calls.begin(&self.0.method(method));
            let answer = self.serve(request, method).await;
            call.end(answer.as_ref().err().map(|it| &it.problem));
            let answer = match answer {
                Ok(Answer::Relayed(response)) => return response,
                Ok(Answer::Own(status, body)) => Ok((status, body)),
                Err(failure) => Err(failure),
            };
            let (status, body) = answer.unwrap_or_else(|failure| {
                let (status, text) = (failure.condition.1, failure.error().description);
                let inside =
                    xml::element("Code", &status.to_string()) + &xml::element("Detail", &text);
                (
                    StatusCode::from_u16(status).unwrap_or_default(),
                    format!("<Error>{inside}</Error>"),
                )
            });
            let kind = if body.starts_with('{') {
                "application/json"
            } else {
                "application/atom+xml; charset=utf-8"
            };
            let mut response = server::response(status, body);
            response
                .headers_mut()
                .insert(header::CONTENT_TYPE, http::HeaderValue::from_static(kind));
            response
        })
    }
}

impl Peer {
    async fn serve(&self, request: http::Request<RequestBody>, method: &str) -> Result<Answer> {
        let (port, (head, body)) = (&self.0, request.into_parts());
        let given = percent_decode_str(head.uri.path().trim_matches('/')).decode_utf8_lossy();
        // A signature would be checked against what follows it.
        if given.contains("://") {
            return Err(INVALID.because("a path must not have `://`"));
        }
        let path = path_of(&format!("sb://host/{given}"));
        // Scripts for the emulator wait for this.
        if path == "health"
            && head.method == Method::GET
            && !head.headers.contains_key(header::AUTHORIZATION)
        {
            port.gateway.admit_work(Route::Quorum)?;
            return Ok(Answer::Own(
                StatusCode::OK,
                r#"{"status":"healthy"}"#.to_owned(),
            ));
        }
        if path == "$servicebus/websocket" {
            return Err(unsupported(
                "AMQP over WebSockets",
                "use the transport type `Amqp`",
            ));
        }
        if server::is_from_web_page(&head.headers) {
            return Err(UNAUTHORIZED.because("a web page cannot use this API"));
        }
        let text = |name| head.headers.get(name).and_then(|it| it.to_str().ok());
        let grant = text(header::AUTHORIZATION)
            .map(|token| Grant::read(token, &path, &port.gateway))
            .transpose()?;
        let login = grant
            .as_ref()
            .map_or_else(|| Login::Sasl(Connect::default()), |it| it.login.clone());
        let access = Access {
            port: port.clone(),
            login: Arc::new(login),
            path: path.as_str().into(),
        };
        let kind = if head.method == Method::GET {
            CallKind::Read
        } else {
            CallKind::Topology
        };
        let host = text(header::HOST).unwrap_or_default();
        let scheme = if port.connection.protection == Protection::Tls {
            "https"
        } else {
            "http"
        };
        let broker = access.admit(method, kind).await?.broker;
        let port = &port.for_caller(broker.caller());
        let (gateway, subject) = (&port.gateway, Subject::Namespace(&port.namespace));
        if gateway.has_shards()
            && let Some(shard) = gateway
                .locate(&port.connection, subject, deadline())
                .await?
        {
            let relayed = server::relay(gateway, &port.connection, shard, &head, body);
            return Ok(Answer::Relayed(relayed.await?));
        }
        let request = Request {
            broker,
            namespace: Namespace::new(&port.namespace)?,
            namespace_name: &port.namespace,
            deadline: deadline(),
            body_bytes_max: port.gateway.limits.body_bytes_max,
            host,
            base: format!("{scheme}://{host}"),
        };
        let (entity, rule) = split_rule(&path);
        let answer: Result<_> = match head.method {
            Method::GET => Ok((
                StatusCode::OK,
                request
                    .get(&path, head.uri.query().unwrap_or_default())
                    .await?,
            )),
            Method::PUT => {
                let (body, _share) =
                    server::read_body(body, ADMIN_BODY_BYTES_MAX, false, port.gateway.admission())
                        .await
                        .map_err(no_body)?;
                let is_update = head.headers.contains_key(header::IF_MATCH);
                let entry = match (xml::read(&body)?, rule) {
                    (Given::Entity(wanted, first_rule), None) => {
                        let targets = [
                            (wanted.forward_to(), "servicebussupplementaryauthorization"),
                            (
                                wanted.forward_dead_letters_to(),
                                "servicebusdlqsupplementaryauthorization",
                            ),
                        ];
                        for (target, name) in targets {
                            // A signature for one entity needs a second one to send messages to another.
                            if let Some(target) = target
                                .filter(|it| grant.as_ref().is_some_and(|grant| !grant.covers(it)))
                            {
                                let lacking = || {
                                    UNAUTHORIZED.because(format!("forwarding to `{target}` needs a signature for it in `{name}`"))
                                };
                                let token = head
                                    .headers
                                    .get(name)
                                    .and_then(|it| it.to_str().ok())
                                    .ok_or_else(lacking)?;
                                let second = Grant::read(token, target, &port.gateway)?;
                                port.admit(second.login.credentials(), method, kind).await?;
                            }
                        }
                        request
                            .entry(&request.put(&path, wanted, first_rule, is_update).await?)
                            .await?
                    }
                    (Given::Rule(mut rule), Some(_)) => {
                        given
                            .rsplit('/')
                            .next()
                            .unwrap_or_default()
                            .clone_into(&mut rule.name);
                        let subscription = request.find_as(entity, Kind::Subscription).await?;
                        request.put_rule(&subscription, &rule, is_update).await?;
                        request.rule_entry(&subscription, &rule)
                    }
                    _ => {
                        return Err(INVALID.because(
                            "the body describes another kind of entity than the path names",
                        ));
                    }
                };
                Ok((
                    if is_update {
                        StatusCode::OK
                    } else {
                        StatusCode::CREATED
                    },
                    entry,
                ))
            }
            Method::DELETE => {
                let found = request
                    .find(entity)
                    .await?
                    .filter(|_| !entity.contains("/$"))
                    .ok_or_else(|| not_found(entity))?;
                match rule {
                    Some(name) => {
                        request
                            .delete_rule(
                                &found,
                                &request
                                    .rule(&found, name)
                                    .await?
                                    .ok_or_else(|| not_found(&path))?,
                            )
                            .await?
                    }
                    None => request.delete(&found).await?,
                }
                Ok((StatusCode::OK, String::new()))
            }
            _ => Err(unsupported("sending and receiving over HTTP", "use AMQP")),
        };
        answer.map(|(status, text)| Answer::Own(status, text))
    }
}

impl Request<'_> {
    async fn get(&self, path: &str, query: &str) -> Result<String> {
        let number = |name: &str, usual| {
            let given = form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == name);
            let wrong = |_| INVALID.because(format!("`{name}` must be a whole number from 0"));
            given.map_or(Ok(usual), |(_, text)| {
                text.parse::<u32>().map(|it| it as usize).map_err(wrong)
            })
        };
        let (skip, top) = (
            number("$skip", 0)?,
            number("$top", LISTED_ENTITIES_MAX)?.min(LISTED_ENTITIES_MAX),
        );
        let url = format!("{}/{path}", self.base);
        let feed = |entries: Vec<String>| {
            let next = (entries.len() == top && top > 0)
                .then(|| format!("{url}?%24skip={}&%24top={top}", skip + top));
            xml::feed(&url, next, &entries)
        };
        let paths = match (
            path,
            path.strip_suffix(SUBSCRIPTIONS.trim_end_matches('/')),
            split_rule(path),
        ) {
            ("$namespaceinfo", ..) => return Ok(self.namespace_entry()),
            ("$resources/queues", ..) => self.paths(Kind::Queue, skip + top).await?,
            ("$resources/topics", ..) => self.paths(Kind::Topic, skip + top).await?,
            (.., (subscription, Some(name))) => {
                let subscription = self.find_as(subscription, Kind::Subscription).await?;
                if name.is_empty() {
                    let rules = self
                        .rules(&subscription)
                        .await?
                        .into_iter()
                        .skip(skip)
                        .take(top);
                    return Ok(feed(
                        rules
                            .map(|it| self.rule_entry(&subscription, &it))
                            .collect(),
                    ));
                }
                return Ok(self.rule_entry(
                    &subscription,
                    &self
                        .rule(&subscription, name)
                        .await?
                        .ok_or_else(|| not_found(path))?,
                ));
            }
            (_, Some(topic), _) if !path.contains(SUBSCRIPTIONS) => {
                self.subscriptions(&self.find_as(topic, Kind::Topic).await?.path)
                    .await?
            }
            _ => {
                return match self.find(path).await? {
                    Some(found) => self.entry(&found).await,
                    None if path.contains(SUBSCRIPTIONS) => Err(not_found(path)),
                    None => Ok(xml::feed(&url, None, &[])),
                };
            }
        };
        let mut entries = Vec::new();
        for path in paths.iter().skip(skip).take(top) {
            if let Some(found) = self.find(path).await? {
                entries.push(self.entry(&found).await?);
            }
        }
        Ok(feed(entries))
    }

    fn namespace_entry(&self) -> String {
        let (name, now) = (self.namespace_name, xml::time(None));
        let fields = [
            ("CreatedTime", &*now),
            ("MessagingSKU", "Standard"),
            ("ModifiedTime", &now),
            ("Name", name),
            ("NamespaceType", "Messaging"),
        ];
        let inside = String::from_iter(fields.map(|(name, text)| xml::element(name, text)));
        xml::entry(&self.base, "$namespaceinfo", name, "NamespaceInfo", &inside)
    }
}

/// The entity of a path, and the name of a rule if it is below one's `rules`; that is empty for their list.
fn split_rule(path: &str) -> (&str, Option<&str>) {
    let name_start = path.find(SUBSCRIPTIONS).map(|at| at + SUBSCRIPTIONS.len());
    let name_end = name_start.and_then(|start| Some(start + path[start..].find('/')?));
    let rule = name_end.and_then(|end| Some((end, path[end..].strip_prefix("/rules")?)));
    match rule.filter(|(_, rest)| rest.is_empty() || rest.starts_with('/')) {
        Some((end, rest)) => (&path[..end], Some(rest.trim_start_matches('/'))),
        None => (path, None),
    }
}

fn no_body(why: NoBody) -> crate::error::Failure {
    match why {
        NoBody::TooLarge => TOO_LARGE.because(format!(
            "a description may have {ADMIN_BODY_BYTES_MAX} bytes"
        )),
        NoBody::Unreadable(why) => INVALID.because(why),
        NoBody::Interrupted(problem) | NoBody::Late(problem) => problem.into(),
    }
}
