//! The steps of a request: read it, find its operation, admit it, run it, and count it.

use bytes::Bytes;
use http::header::{CONTENT_TYPE, USER_AGENT};
use http::request::Parts;
use http::{HeaderValue, Method};
use ticketrail_broker::{CallBudgets, CallKind, Credentials, Subject};
use ticketrail_gateway::http::{
    NoBody, RequestBody, Response, WholeBody, is_from_web_page, read_body, relay,
};
use ticketrail_gateway::limits::RETRY_AFTER;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_gateway::runtime::patiently_for;
use ticketrail_gateway::{Call, Route};
use ticketrail_proto::error::Reason;
use tokio::time::{Instant, sleep};

use super::operations::Service;
use super::{Peer, response};
use crate::access::Login;
use crate::context::{Context, DEFAULT_REGION, Operation};
use crate::error::{Error, Kind, Result, quoted};
use crate::limits::{BODY_BYTES_MAX, MESSAGE_BYTES_MAX, OPERATION_TIME_MAX, PATIENCE};
use crate::sns;
use crate::wire::{Format, Params, Tree, Writer};

/// The header in which a request in JSON names its action.
const TARGET: &str = "x-amz-target";

pub(super) async fn answer(peer: &Peer, request: http::Request<RequestBody>) -> Response {
    let (gateway, (head, incoming)) = (&*peer.port.gateway, request.into_parts());
    if head.uri.path() == "/health"
        && head.uri.query().is_none()
        && matches!(head.method, Method::GET | Method::HEAD)
    {
        return response::health(gateway);
    }
    if let Some(client) = &peer.connection.client {
        client.introduce(|| program(&head).as_bytes());
    }
    let is_json = |content_type: &HeaderValue| {
        content_type
            .as_bytes()
            .starts_with(b"application/x-amz-json")
    };
    let format = match head.headers.contains_key(TARGET)
        || head.headers.get(CONTENT_TYPE).is_some_and(is_json)
    {
        true => Format::Json,
        false => Format::Query,
    };
    let mut request = Request {
        peer,
        head: &head,
        format,
        service: Service::Sqs,
        counted: None,
    };
    let mut result = match request.serve(incoming).await {
        Ok(Answer::Relayed(response)) => return response,
        Ok(Answer::Own(writer)) => Ok(writer),
        Err(error) => Err(error),
    };

    let mut counted = request
        .counted
        .unwrap_or_else(|| gateway.calls.begin("other"));
    let reason = result.as_ref().err().map(Error::reason);
    counted.set_status(reason.map_or(0, |reason| reason.code() as usize), reason);
    if request.service == Service::Sns {
        result = result.map_err(sns::error);
    }
    let mut response = response::of(
        format,
        request.service,
        result,
        &peer.port.next_request_id(),
    );
    if gateway.stopping.is_refusing() {
        response::close(&mut response);
    }
    response
}

enum Answer {
    Own(Writer),
    /// From the shard of the namespace.
    Relayed(Response),
}

struct Request<'a> {
    peer: &'a Peer,
    head: &'a Parts,
    format: Format,
    /// These two are known once the operation is.
    service: Service,
    counted: Option<OpenCall>,
}

impl Request<'_> {
    async fn serve(&mut self, incoming: RequestBody) -> Result<Answer> {
        let (peer, head) = (self.peer, self.head);
        let target = head
            .headers
            .get(TARGET)
            .and_then(|target| target.to_str().ok());
        let named =
            target.map(|target| self.begin(target.strip_prefix("AmazonSQS.").unwrap_or(target)));
        // A form names its action in the body. Only those that publish are large.
        let publishes = !matches!(&named, Some(Ok(named)) if named.kind != CallKind::Publish);
        let admission = peer.port.gateway.admission();
        let read = read_body(incoming, BODY_BYTES_MAX, publishes, admission).await;
        let (body, arriving) = read.map_err(no_body)?;
        let named = named.transpose()?;
        let tree = match self.format {
            Format::Json => Tree::json(&body)?,
            Format::Query => Tree::form(head.uri.query().unwrap_or_default().as_bytes(), &body)?,
        };
        let params = tree.params();
        let operation = match (named, self.format) {
            (Some(operation), _) => operation,
            (None, Format::Json) => return Err(no_action()),
            (None, Format::Query) => {
                let action = params.text("Action")?.ok_or_else(no_action)?;
                self.service = Service::of_form(params.text("Version")?, action);
                self.begin(action)?
            }
        };
        let arrived = Instant::now();
        let stopping = &peer.port.gateway.stopping;
        let login = peer.signatures.check(&peer.port.gateway, head, &body);
        if matches!(login.credentials(), Credentials::None) && is_from_web_page(&head.headers) {
            let message =
                "A request from a web page needs an access key or a token of this cluster.";
            return Err(Error::new(Kind::ACCESS_DENIED, message));
        }
        if peer.port.gateway.has_shards()
            && let Some(response) = Box::pin(self.relay(operation, &login, &body)).await?
        {
            return Ok(Answer::Relayed(response));
        }
        let budgets = CallBudgets::new(admission, operation.kind, Some(&peer.connection.publish));
        let take = |_| std::future::ready(budgets.try_take(body.len()));
        let _share = patiently_for(PATIENCE, take).await?;
        drop(arriving);
        loop {
            match self.run(operation, params, &login, arrived).await {
                // The step that failed has had no effect.
                Err(error)
                    if matches!(error.reason(), Reason::NoLeader | Reason::Overloaded)
                        && arrived.elapsed() < PATIENCE
                        && !stopping.is_refusing() => {}
                result => return result.map(Answer::Own),
            }
            sleep(RETRY_AFTER).await;
        }
    }

    /// Lets the shard of the caller's namespace answer, if that is another.
    async fn relay(
        &self,
        operation: &Operation,
        login: &Login<'_>,
        body: &Bytes,
    ) -> Result<Option<Response>> {
        let (port, connection) = (&*self.peer.port, &*self.peer.connection);
        let call = Call {
            route: Route::Local,
            ..Call::new(operation.method, CallKind::Read, login.credentials())
        };
        let admitted = patiently_for(PATIENCE, |_| port.gateway.admit(connection, &call)).await;
        let broker = admitted.map_err(|problem| login.refusal(problem))?.broker;
        let namespace = broker.caller().namespace_or(&port.settings.namespace);
        let (gateway, subject) = (&*port.gateway, Subject::Namespace(namespace));
        let attempt = |deadline| async move {
            let Some(shard) = gateway.locate(connection, subject, deadline).await? else {
                return Ok(None);
            };
            let body = WholeBody::new(body.clone());
            relay(gateway, connection, shard, self.head, body)
                .await
                .map(Some)
        };
        Ok(patiently_for(PATIENCE, attempt).await?)
    }

    fn begin(&mut self, action: &str) -> Result<&'static Operation> {
        let operation = self.service.find(action).ok_or_else(|| {
            let message = format!(
                "The action {} is not valid for this endpoint.",
                quoted(action)
            );
            Error::new(Kind::INVALID_ACTION, message)
        })?;
        self.counted = Some(self.peer.port.gateway.calls.begin(operation.method));
        Ok(operation)
    }

    async fn run(
        &self,
        operation: &Operation,
        params: Params<'_>,
        login: &Login<'_>,
        arrived: Instant,
    ) -> Result<Writer> {
        let (port, connection, deadline) = (
            &*self.peer.port,
            &*self.peer.connection,
            arrived + OPERATION_TIME_MAX,
        );
        // A receive takes its slot when it begins to wait.
        let call = Call {
            slot: None,
            deadline,
            ..Call::new(operation.method, operation.kind, login.credentials())
        };
        let admitted = port.gateway.admit(connection, &call).await;
        let admitted = admitted.map_err(|problem| login.refusal(problem))?;
        let caller = admitted.broker.caller().clone();
        let context = Context {
            gateway: &port.gateway,
            connection,
            settings: &port.settings,
            method: operation.method,
            namespace: caller.namespace_or(&port.settings.namespace),
            broker: admitted.broker,
            region: login.region().unwrap_or(DEFAULT_REGION),
            head: self.head,
            arrived,
            deadline,
        };
        let mut answer = Writer::new(self.format, operation.action(), self.service.xmlns());
        (operation.run)(&context, params, &mut answer).await?;
        Ok(answer)
    }
}

/// The user agent, without the long list of metadata that SDKs append to their name.
fn program(head: &Parts) -> &str {
    let agent = head.headers.get(USER_AGENT).and_then(|it| it.to_str().ok());
    let agent = agent.unwrap_or_default();
    let metadata = [" md/", " ua/"].into_iter().filter_map(|it| agent.find(it));
    &agent[..metadata.min().unwrap_or(agent.len())]
}

fn no_body(why: NoBody) -> Error {
    match why {
        NoBody::TooLarge => Error::invalid(format!(
            "The request has more than {BODY_BYTES_MAX} bytes. Its messages must be shorter than {MESSAGE_BYTES_MAX} bytes."
        )),
        NoBody::Unreadable(why) => {
            Error::invalid(format!("The body of the request cannot be read: {why}."))
        }
        NoBody::Interrupted(problem) => problem.into(),
        NoBody::Late(problem) => Error::new(Kind::REQUEST_TIMEOUT, problem.message()),
    }
}

fn no_action() -> Error {
    let message = "The request names no action. This port serves Amazon's SQS and SNS: use it as the endpoint of an SDK.";
    Error::new(Kind::MISSING_ACTION, message)
}
