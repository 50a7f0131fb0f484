//! The steps of a request: read it, find its operation, admit it, run it, and count it.

use http::header::{CONTENT_TYPE, ORIGIN, USER_AGENT};
use http::request::Parts;
use http::{HeaderValue, Method};
use hyper::body::Incoming;
use ticketrail_broker::{CallKind, Credentials};
use ticketrail_gateway::Call;
use ticketrail_gateway::limits::RETRY_AFTER;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_proto::error::Reason;
use tokio::time::{Instant, sleep};

use super::operations::Service;
use super::response::{self, Response};
use super::{Peer, body};
use crate::access::Login;
use crate::context::{Context, DEFAULT_REGION, Operation};
use crate::error::{Error, Kind, Result, quoted};
use crate::limits::{OPERATION_TIME_MAX, PATIENCE};
use crate::sns;
use crate::wire::{Format, Params, Tree, Writer};

/// The header in which a request in JSON names its action.
const TARGET: &str = "x-amz-target";

pub(super) async fn answer(peer: &Peer, request: http::Request<Incoming>) -> Response {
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
    let mut result = request.serve(incoming).await;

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

struct Request<'a> {
    peer: &'a Peer,
    head: &'a Parts,
    format: Format,
    /// These two are known once the operation is.
    service: Service,
    counted: Option<OpenCall>,
}

impl Request<'_> {
    async fn serve(&mut self, incoming: Incoming) -> Result<Writer> {
        let (peer, head) = (self.peer, self.head);
        let target = head
            .headers
            .get(TARGET)
            .and_then(|target| target.to_str().ok());
        let named =
            target.map(|target| self.begin(target.strip_prefix("AmazonSQS.").unwrap_or(target)));
        // A form names its action in the body. Only those that publish are large.
        let kind = named
            .as_ref()
            .and_then(|named| named.as_ref().ok())
            .map_or(CallKind::Publish, |named| named.kind);
        let (body, share) = body::read(peer, incoming, kind).await?;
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
        let _share = match share {
            None => body::share(peer, operation.kind, body.len()).await?,
            taken => taken,
        };
        let stopping = &peer.port.gateway.stopping;
        let login = peer.signatures.check(&peer.port.gateway, head, &body);
        if matches!(login.credentials(), Credentials::None) && is_from_web_page(head) {
            let message =
                "A request from a web page needs an access key or a token of this cluster.";
            return Err(Error::new(Kind::ACCESS_DENIED, message));
        }
        loop {
            match self.run(operation, params, &login, arrived).await {
                // The step that failed has had no effect.
                Err(error)
                    if matches!(error.reason(), Reason::NoLeader | Reason::Overloaded)
                        && arrived.elapsed() < PATIENCE
                        && !stopping.is_refusing() => {}
                result => return result,
            }
            sleep(RETRY_AFTER).await;
        }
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
            namespace: caller.namespace().unwrap_or(&port.settings.namespace),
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

/// Any site can make its visitor's browser send a form, also to a cluster on the visitor's own machine.
fn is_from_web_page(head: &Parts) -> bool {
    let site = head.headers.get("sec-fetch-site");
    head.headers.contains_key(ORIGIN) || site.is_some_and(|site| site != "none")
}

fn no_action() -> Error {
    let message = "The request names no action. This port serves Amazon's SQS and SNS: use it as the endpoint of an SDK.";
    Error::new(Kind::MISSING_ACTION, message)
}
