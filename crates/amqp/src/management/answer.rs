//! HTTP responses, and errors in RabbitMQ's form.

use bytes::Bytes;
use http::header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{HeaderValue, StatusCode};
use serde_json::{Value, json};
use ticketrail_broker::Problem;
pub(super) use ticketrail_gateway::http::Response as Answer;
use ticketrail_gateway::http::response;
use tonic::Code;

pub(super) fn ok(body: &Value) -> Answer {
    with_status(StatusCode::OK, body.to_string().into())
}

pub(super) fn with_status(status: StatusCode, json: Bytes) -> Answer {
    let mut answer = response(status, json);
    let required = match status {
        StatusCode::UNAUTHORIZED => Some((WWW_AUTHENTICATE, r#"Basic realm="Ticketrail""#)),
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

pub(super) fn refusal(problem: &Problem) -> Answer {
    let (status, word) = match problem.reason().code() {
        Code::NotFound => return not_found(&problem.message_with_commands()),
        Code::Unauthenticated | Code::PermissionDenied => {
            (StatusCode::UNAUTHORIZED, "not_authorized")
        }
        Code::InvalidArgument | Code::FailedPrecondition => {
            (StatusCode::BAD_REQUEST, "bad_request")
        }
        _ => (StatusCode::SERVICE_UNAVAILABLE, "service_unavailable"),
    };
    error(status, word, &problem.message_with_commands())
}
