//! The HTTP around an answer.

use http::header::{CONNECTION, CONTENT_TYPE};
use http::{HeaderValue, StatusCode};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::http::{Response, response};

use super::operations::Service;
use crate::error::{Error, Result};
use crate::wire::{Format, Writer};

pub(super) fn of(
    format: Format,
    service: Service,
    result: Result<Writer>,
    request_id: &str,
) -> Response {
    let mut response = match result {
        Ok(answer) => response(StatusCode::OK, answer.finish(request_id)),
        Err(error) => refusal(format, service, &error, request_id),
    };
    let content_type = match format {
        Format::Json => "application/x-amz-json-1.0",
        Format::Query => "text/xml",
    };
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    set(&mut response, "x-amzn-requestid", request_id);
    response
}

/// Tells a load balancer whether to send clients here. It needs no login, so it does not say why.
pub(super) fn health(gateway: &Gateway) -> Response {
    let (status, text) = match gateway.health().unhealthy {
        None => (StatusCode::OK, "ok\n"),
        Some(_) => (StatusCode::SERVICE_UNAVAILABLE, "unavailable\n"),
    };
    response(status, text)
}

/// Makes the client connect anew, so that a load balancer can choose another node.
pub(super) fn close(response: &mut Response) {
    response
        .headers_mut()
        .insert(CONNECTION, HeaderValue::from_static("close"));
}

fn refusal(format: Format, service: Service, error: &Error, request_id: &str) -> Response {
    let kind = error.kind();
    let status = StatusCode::from_u16(kind.status).expect("each kind has a status of HTTP");
    let mut response = response(
        status,
        Writer::error(format, service.xmlns(), error, request_id),
    );
    if format == Format::Json {
        // SDKs give programs this code, so that those written for XML go on working.
        set(
            &mut response,
            "x-amzn-query-error",
            &format!("{};{}", kind.code, kind.fault()),
        );
    }
    if !kind.is_senders_fault() {
        close(&mut response);
    }
    response
}

fn set(response: &mut Response, name: &'static str, value: &str) {
    let value = HeaderValue::from_str(value).expect("ids and codes are ASCII");
    response.headers_mut().insert(name, value);
}
