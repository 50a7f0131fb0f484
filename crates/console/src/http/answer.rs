//! The answer to a call of the API: JSON, or the reason for a refusal.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use ticketrail_client::{Code, Error, Reason};

pub(crate) type Answer = Result<Json<Value>, Refused>;

/// An error response: why a request was not carried out.
#[derive(Debug, Clone)]
pub(crate) struct Refused {
    code: StatusCode,
    pub(crate) told: Value,
}

impl Refused {
    pub(crate) fn new(code: StatusCode, reason: &str, message: &str) -> Self {
        let told = json!({ "reason": reason, "message": message });
        Self { code, told }
    }

    /// A 400 response that reports an invalid request field.
    pub(crate) fn field(field: &str, message: &str) -> Self {
        let mut refused = Self::new(StatusCode::BAD_REQUEST, "INVALID_FIELD", message);
        refused.told["field"] = field.into();
        refused
    }

    /// Whether the request was refused because its login is wrong or missing.
    pub(crate) fn is_about_the_login(&self) -> bool {
        self.code == StatusCode::UNAUTHORIZED
    }
}

impl From<Error> for Refused {
    fn from(error: Error) -> Self {
        let code = match error.code() {
            Code::InvalidArgument | Code::OutOfRange => StatusCode::BAD_REQUEST,
            Code::Unauthenticated => StatusCode::UNAUTHORIZED,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::AlreadyExists | Code::FailedPrecondition | Code::Aborted => StatusCode::CONFLICT,
            Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        let told = json!({
            "reason": error.reason(),
            "message": error.message(),
            "field": error.field(),
            "violations": error.violations(),
            "outcome_unknown": error.is_outcome_unknown(),
        });
        Self { code, told }
    }
}

impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        (self.code, Json(self.told)).into_response()
    }
}

pub(crate) fn session_over() -> Refused {
    not_logged_in("this session has ended: log in again")
}

pub(crate) fn not_logged_in(message: &str) -> Refused {
    let reason = Reason::NotLoggedIn.as_str();
    Refused::new(StatusCode::UNAUTHORIZED, reason, message)
}
