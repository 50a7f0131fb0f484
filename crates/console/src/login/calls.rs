//! Logging in and out, and who is logged in. These calls need no login.

use std::sync::Arc;

use axum::extract::{ConnectInfo, DefaultBodyLimit, State};
use axum::http::HeaderMap;
use axum::http::header::SET_COOKIE;
use axum::response::{AppendHeaders, IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::Login;
use ticketrail_views::json::user::permission_json;
use tokio::time::Instant;

use super::sessions::{ClusterAccess, Key};
use super::{Logins, Visitor, require_privacy, single_sign_on};
use crate::http::acceptor::Arrival;
use crate::http::answer::Refused;
use crate::http::credentials::fresh_token;
use crate::mutex::lock;

pub(crate) const PATHS: [&str; 6] = [
    "/api/session",
    "/api/login",
    "/api/logout",
    "/api/login/providers",
    "/api/login/begin",
    "/api/login/finish",
];
/// The size limit of a login request. It fits the longest JWT.
const BODY_BYTES_MAX: usize = 16 << 10;
const NAME_BYTES_MAX: usize = 128;

pub(crate) fn routes(logins: Arc<Logins>) -> Router {
    let [session, login, logout, providers, begin, finish] = PATHS;
    Router::new()
        .route(session, get(show))
        .route(login, post(log_in))
        .route(logout, post(log_out))
        .route(providers, get(single_sign_on::providers))
        .route(begin, post(single_sign_on::begin))
        .route(finish, post(finish_single_sign_on))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(logins)
}

/// Shows the session without asking a node, so pages may call it often.
async fn show(
    State(logins): State<Arc<Logins>>,
    ConnectInfo(arrival): ConnectInfo<Arrival>,
    Extension(visitor): Extension<Visitor>,
    headers: HeaderMap,
) -> Response {
    let (state, shared) = match &visitor {
        Visitor::User(visit) => ("logged_in", Some(&visit.shared)),
        Visitor::Own => ("without_login", Some(&logins.own)),
        Visitor::Stranger => ("needs_login", None),
        Visitor::Former => ("over", None),
    };
    let user = shared.and_then(|shared| shared.login_status.borrow().user.clone());
    let permissions = |all: &[_]| Vec::from_iter(all.iter().map(permission_json));
    let told = json!({
        "state": state,
        "user": user.as_ref().map(|user| &user.name),
        "permissions": user.as_ref().map(|user| permissions(&user.permissions)),
        "takes_secrets": arrival.is_private(),
    });
    let is_over = matches!(visitor, Visitor::Former);
    let removal = is_over.then(|| (SET_COOKIE, logins.cookie.remove(&headers, arrival)));
    (AppendHeaders(removal), Json(told)).into_response()
}

/// The body of a login request. It holds secrets, so it has no `Debug`.
#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
struct Credentials {
    user: String,
    password: String,
    token: String,
}

async fn log_in(
    State(logins): State<Arc<Logins>>,
    ConnectInfo(arrival): ConnectInfo<Arrival>,
    headers: HeaderMap,
    Json(given): Json<Credentials>,
) -> Result<Response, Refused> {
    require_privacy(arrival)?;
    let (from, name, token) = (arrival.from, given.user.as_str(), given.token.trim());
    if name.len() > NAME_BYTES_MAX {
        let message =
            format!("`user` is longer than {NAME_BYTES_MAX} bytes, the limit for a user name");
        return Err(Refused::field("user", &message));
    }
    let access = match (name.is_empty(), given.password.is_empty(), token.is_empty()) {
        (false, false, true) => {
            logins
                .authenticate_by_password(from, name, given.password)
                .await?
        }
        (true, true, false) => logins.authenticate(Login::Token(token.to_owned())).await?,
        _ => {
            let message = "give a user and a password, or else a token alone";
            return Err(Refused::field("user", message));
        }
    };
    begin_session(&logins, access, &headers, arrival)
}

async fn finish_single_sign_on(
    State(logins): State<Arc<Logins>>,
    ConnectInfo(arrival): ConnectInfo<Arrival>,
    headers: HeaderMap,
    Json(given): Json<single_sign_on::Finish>,
) -> Response {
    let access = single_sign_on::finish(&logins, &headers, arrival, &given).await;
    let begun = access.and_then(|access| begin_session(&logins, access, &headers, arrival));
    let removal = logins.verifier_cookie.remove(&headers, arrival);
    (AppendHeaders([(SET_COOKIE, removal)]), begun).into_response()
}

fn begin_session(
    logins: &Logins,
    access: ClusterAccess,
    headers: &HeaderMap,
    arrival: Arrival,
) -> Result<Response, Refused> {
    // Always issue a new session id, to prevent session fixation: an attacker may know the id that the browser sent.
    let (id, user) = (fresh_token(), access.user.clone());
    lock(&logins.sessions).begin(Key::Cookie(id.clone()), access, Instant::now())?;
    end_session(logins, headers, arrival);
    // Log the browser's address here, because the cluster's audit log sees only the console's address.
    tracing::info!(?user, from = %arrival.from, "a user logged in to the console");
    let cookie = [(SET_COOKIE, logins.cookie.set(&id, headers, arrival))];
    Ok((cookie, Json(json!({ "user": user }))).into_response())
}

async fn log_out(
    State(logins): State<Arc<Logins>>,
    ConnectInfo(arrival): ConnectInfo<Arrival>,
    headers: HeaderMap,
) -> Response {
    end_session(&logins, &headers, arrival);
    let removal = [(SET_COOKIE, logins.cookie.remove(&headers, arrival))];
    (removal, Json(json!({}))).into_response()
}

fn end_session(logins: &Logins, headers: &HeaderMap, arrival: Arrival) {
    if let Some(key) = logins.key(headers, arrival) {
        lock(&logins.sessions).end(&key);
    }
}
