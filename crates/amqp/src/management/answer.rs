//! HTTP responses, and errors in RabbitMQ's form.

use bytes::Bytes;
use http::header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{HeaderValue, Method, StatusCode};
use serde_json::{Value, json};
pub(super) use ticketrail_gateway::http::Response as Answer;
use ticketrail_gateway::http::response;
use ticketrail_proto::error::Reason;
use tonic::Code;

use crate::exception::Exception;

/// Some tools, such as Nagios's plugins, send their password only for this realm.
const CHALLENGE: &str = r#"Basic realm="RabbitMQ Management""#;

pub(super) fn ok(body: &Value) -> Answer {
    with_status(StatusCode::OK, body.to_string().into())
}

/// The answer to a change.
pub(super) fn done(is_created: bool) -> Answer {
    let status = match is_created {
        true => StatusCode::CREATED,
        false => StatusCode::NO_CONTENT,
    };
    with_status(status, Bytes::new())
}

pub(super) fn with_status(status: StatusCode, json: Bytes) -> Answer {
    let mut answer = response(status, json);
    let required = match status {
        StatusCode::UNAUTHORIZED => Some((WWW_AUTHENTICATE, CHALLENGE)),
        StatusCode::METHOD_NOT_ALLOWED => Some((ALLOW, "GET, HEAD")),
        _ => None,
    };
    let always = [
        (CONTENT_TYPE, "application/json"),
        (CACHE_CONTROL, "no-cache"),
    ];
    for (name, value) in always.into_iter().chain(required) {
        answer
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    answer
}

pub(super) fn error(status: StatusCode, word: &str, reason: &str) -> Answer {
    let body = json!({ "error": word, "reason": reason });
    with_status(status, body.to_string().into())
}

pub(super) fn not_found(reason: &str) -> Answer {
    error(StatusCode::NOT_FOUND, "Object Not Found", reason)
}

pub(super) fn not_allowed(reason: &str) -> Answer {
    error(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", reason)
}

pub(super) fn writes_are_off() -> Answer {
    not_allowed(
        "changes through this API are turned off; set `amqp.management_writes` on the nodes",
    )
}

pub(super) fn refusal(exception: &Exception, method: &Method) -> Answer {
    let (status, word) = match (exception.reason, exception.reason.code()) {
        (_, Code::NotFound) if matches!(*method, Method::PUT | Method::POST) => {
            (StatusCode::NOT_FOUND, "not_found")
        }
        (_, Code::NotFound) => return not_found(&exception.text),
        (_, Code::Unauthenticated | Code::PermissionDenied) => {
            (StatusCode::UNAUTHORIZED, "not_authorized")
        }
        (Reason::Overloaded, _) => (StatusCode::SERVICE_UNAVAILABLE, "service_unavailable"),
        (
            _,
            Code::InvalidArgument
            | Code::FailedPrecondition
            | Code::AlreadyExists
            | Code::ResourceExhausted,
        ) => (StatusCode::BAD_REQUEST, "bad_request"),
        _ => (StatusCode::SERVICE_UNAVAILABLE, "service_unavailable"),
    };
    error(status, word, &exception.text)
}
