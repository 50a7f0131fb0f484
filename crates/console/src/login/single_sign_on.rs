//! The login at an OpenID Connect provider. The session then uses the provider's ID token, which the cluster judges like any other.
//!
//! The provider sends the browser back to the page `/login`, whose script passes the answer on. So all steps are same-origin requests.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{ConnectInfo, State};
use axum::http::header::{ORIGIN, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::{Client, Login};
use ticketrail_oidc::{CodeFlow, FlowError, Tokens};
use tokio::time::{Instant, sleep_until};

use super::sessions::ClusterAccess;
use super::{Logins, require_privacy, turn};
use crate::http::acceptor::Arrival;
use crate::http::answer::{Answer, Refused, not_logged_in};
use crate::http::credentials::{fresh_token, text};
use crate::mutex::lock;

/// A token with less time left is not renewed.
const RENEWAL_TIME_MIN: Duration = Duration::from_secs(1);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Begin {
    provider: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Finish {
    /// The query with which the provider has sent the browser back.
    query: String,
}

pub(super) async fn providers(State(logins): State<Arc<Logins>>) -> Answer {
    let names = flows(&logins).await.into_iter().map(|it| it.provider);
    Ok(Json(json!({ "providers": Vec::from_iter(names) })))
}

pub(super) async fn begin(
    State(logins): State<Arc<Logins>>,
    ConnectInfo(arrival): ConnectInfo<Arrival>,
    headers: HeaderMap,
    Json(Begin { provider }): Json<Begin>,
) -> Result<Response, Refused> {
    require_privacy(arrival)?;
    let (flow, verifier) = (
        flow(&logins, &provider).await?,
        fresh_token() + &fresh_token(),
    );
    let _turn = turn(&logins.provider_turns).await?;
    let url = flow.begin(&verifier, &redirect_uri(&headers)).await?;
    let cookie = (logins.verifier_cookie).set(&format!("{provider}.{verifier}"), &headers, arrival);
    Ok(([(SET_COOKIE, cookie)], Json(json!({ "url": url }))).into_response())
}

pub(super) async fn finish(
    logins: &Logins,
    headers: &HeaderMap,
    arrival: Arrival,
    given: &Finish,
) -> Result<ClusterAccess, Refused> {
    let begun = logins.verifier_cookie.id(headers, arrival);
    let Some((provider, verifier)) = begun.and_then(|it| it.split_once('.')) else {
        return Err(not_logged_in(
            "this browser has begun no login here: try again",
        ));
    };
    let flow = flow(logins, provider).await?;
    let tokens = {
        let _turn = turn(&logins.provider_turns).await?;
        (flow.finish(verifier, &redirect_uri(headers), &given.query)).await?
    };
    let access = (logins.authenticate(Login::Token(tokens.id_token.clone()))).await?;
    let renewing = keep_renewing(flow, tokens, access.shared.client.clone());
    tokio::spawn(access.ended.clone().run_until_cancelled_owned(renewing));
    Ok(access)
}

/// Tries whenever half of the remaining time has passed. If that fails for good, the session ends with its token.
async fn keep_renewing(flow: CodeFlow, mut tokens: Tokens, client: Client) {
    let mut expires = Instant::now() + tokens.time_left;
    while expires - Instant::now() >= RENEWAL_TIME_MIN {
        sleep_until(expires - (expires - Instant::now()) / 2).await;
        match flow.renew(&tokens).await {
            Ok(new) if client.replace_token(&new.id_token).is_ok() => {
                (expires, tokens) = (Instant::now() + new.time_left, new);
            }
            Ok(_) | Err(FlowError::Unavailable(_)) => {}
            Err(FlowError::Refused(why)) => {
                return tracing::info!(
                    provider = flow.provider,
                    why,
                    "a console session is not renewed"
                );
            }
        }
    }
}

/// The guard has checked `Origin`, and the provider accepts only the addresses that are registered there.
fn redirect_uri(headers: &HeaderMap) -> String {
    format!("{}/login", text(headers, ORIGIN))
}

async fn flow(logins: &Logins, provider: &str) -> Result<CodeFlow, Refused> {
    let mut all = flows(logins).await.into_iter();
    let unknown = || Refused::field("provider", "there is no such provider: reload the page");
    all.find(|it| it.provider == provider).ok_or_else(unknown)
}

/// A node logs a mistake in the file.
async fn flows(logins: &Logins) -> Vec<CodeFlow> {
    if let Some(file) = logins.oidc_file.clone()
        && let Ok(flows) = CodeFlow::all_in(file).await
    {
        *lock(&logins.flows) = flows;
    }
    lock(&logins.flows).clone()
}

impl From<FlowError> for Refused {
    fn from(error: FlowError) -> Self {
        match error {
            FlowError::Refused(why) => not_logged_in(&why),
            FlowError::Unavailable(why) => Self::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "PROVIDER_UNAVAILABLE",
                &format!("single sign-on is not available: {why}"),
            ),
        }
    }
}
