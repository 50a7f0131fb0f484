//! Decides which user a request acts as. The console checks neither secrets nor rights itself: it passes the user's secret to the cluster.
//!
//! [`admit`] gives each request the [`Shared`] of its session, of its bearer token, or else of the console's own login. `calls` handles
//! login and logout, `single_sign_on` the login at a provider, `sessions` tracks who is logged in, and `throttle` slows down password guessing.

mod calls;
mod cookie;
mod sessions;
mod single_sign_on;
mod throttle;

use std::convert::Infallible;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use ticketrail_client::{CancellationToken, Client, Error, Login};
use ticketrail_oidc::{CodeFlow, is_jwt};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep, timeout};

use crate::api;
use crate::http::acceptor::Arrival;
use crate::http::answer::{Refused, not_logged_in, session_over};
use crate::http::cache::Cache;
use crate::http::credentials::{CookieSuffix, HasToken, bearer};
use crate::http::redirect::RequiresTls;
use crate::live::{History, Live, LoginStatus};
use crate::mutex::lock;
use crate::shared::{ConsoleState, Shared};
use cookie::Cookie;
use sessions::{ClusterAccess, Key, Sessions, Visit};
use throttle::Throttle;

pub(crate) use calls::{PATHS, routes};

/// The prefix of every user token. Any other `Bearer` value than that or a provider's JWT is the console's own token, or is meant for a proxy.
const TOKEN_PREFIX: &str = "trk1_";
/// The maximum number of secrets tried at once, each on its own connection. Further logins wait up to `TURN_WAIT_MAX`.
const TRIES_AT_ONCE_MAX: usize = 8;
const TURN_WAIT_MAX: Duration = Duration::from_secs(10);
const SWEEP_EVERY: Duration = Duration::from_secs(1);

/// The console's login state, which maps each request to a user.
pub(crate) struct Logins {
    /// The state for visitors who do not log in. They act as `anonymous`, or with the console's own login.
    own: Arc<Shared>,
    own_ended: CancellationToken,
    cookie: Cookie,
    /// It holds the secret of a single sign-on while the browser is at the provider.
    verifier_cookie: Cookie,
    oidc_file: Option<PathBuf>,
    sessions: Mutex<Sessions>,
    throttle: Mutex<Throttle>,
    turns: Semaphore,
    /// For what may wait for a provider, which must not hold up a local user.
    provider_turns: Semaphore,
    /// The providers when their file was last without a mistake.
    flows: Mutex<Vec<CodeFlow>>,
}

/// Whom a request comes from.
#[derive(Clone)]
enum Visitor {
    User(Visit),
    Own,
    /// A visitor who must log in first.
    Stranger,
    /// A visitor whose session has ended, and who must not silently become `anonymous`.
    Former,
}

impl Logins {
    /// Creates the login state. Also returns a receiver of the cluster's TLS policy, as seen by the console's own client.
    pub(crate) fn new(
        client: Client,
        console: Arc<ConsoleState>,
        suffix: CookieSuffix,
        providers: Option<(PathBuf, Vec<CodeFlow>)>,
    ) -> Result<(Self, RequiresTls), Error> {
        let (oidc_file, flows) = providers.unzip();
        let own_ended = CancellationToken::new();
        let login_status = LoginStatus::of_own(&client, own_ended.clone());
        let live = Live::start(History::default(), &client, login_status.clone())
            .inspect_err(|_| own_ended.cancel())?;
        let requires_tls = live.requires_tls();
        let own = Shared {
            client,
            login_status,
            own_look: Some(Arc::new(live)),
            cache: Cache::default(),
            console,
        };
        let logins = Self {
            own: Arc::new(own),
            own_ended,
            cookie: Cookie(suffix.clone(), "session"),
            verifier_cookie: Cookie(suffix, "verifier"),
            oidc_file,
            sessions: Mutex::default(),
            throttle: Mutex::default(),
            turns: Semaphore::new(TRIES_AT_ONCE_MAX),
            provider_turns: Semaphore::new(TRIES_AT_ONCE_MAX),
            flows: Mutex::new(flows.unwrap_or_default()),
        };
        Ok((logins, requires_tls))
    }

    /// Periodically removes expired sessions, so that they end on time even if they make no further request.
    pub(crate) async fn keep_sweeping(&self) -> Infallible {
        loop {
            sleep(SWEEP_EVERY).await;
            lock(&self.sessions).sweep(Instant::now());
        }
    }

    /// Whether the cluster requires a login for everything. False until a node has said so.
    pub(crate) async fn is_closed(&self) -> bool {
        let mut login_status = self.own.login_status.clone();
        let asked = login_status
            .wait_for(|login_status| login_status.is_asked)
            .await;
        asked.is_ok_and(|login_status| login_status.is_shut)
    }

    /// Whether a request is in a session, or has a user's token that [`admit`] will try.
    pub(crate) fn has_login(&self, headers: &HeaderMap, arrival: Arrival) -> bool {
        let key = self.key(headers, arrival);
        key.is_some_and(|key| matches!(key, Key::Token(_)) || self.visit(&key).is_some())
    }

    fn key(&self, headers: &HeaderMap, arrival: Arrival) -> Option<Key> {
        let is_ours =
            |it: &str| it.starts_with(TOKEN_PREFIX) || self.oidc_file.is_some() && is_jwt(it);
        match bearer(headers) {
            Some(token) if is_ours(token) => Some(Key::Token(token.to_owned())),
            _ => Some(Key::Cookie(self.cookie.id(headers, arrival)?.to_owned())),
        }
    }

    fn visit(&self, key: &Key) -> Option<Visit> {
        lock(&self.sessions).visit(key, Instant::now())
    }

    async fn visitor(
        &self,
        key: Option<Key>,
        arrival: Arrival,
        has_token: bool,
    ) -> Result<Visitor, Refused> {
        let Some(key) = key else {
            return Ok(match has_token && !self.is_closed().await {
                true => Visitor::Own,
                false => Visitor::Stranger,
            });
        };
        let Key::Token(token) = &key else {
            return Ok(self.visit(&key).map_or(Visitor::Former, Visitor::User));
        };
        require_privacy(arrival)?;
        if let Some(visit) = self.visit(&key) {
            return Ok(Visitor::User(visit));
        }
        let access = self.authenticate(Login::Token(token.clone())).await?;
        let visit = lock(&self.sessions).begin(key, access, Instant::now())?;
        Ok(Visitor::User(visit))
    }

    /// Has the cluster check a password, unless the address is throttled.
    async fn authenticate_by_password(
        &self,
        from: IpAddr,
        user: &str,
        password: String,
    ) -> Result<ClusterAccess, Refused> {
        let admitted = lock(&self.throttle).admit(from, user, Instant::now());
        admitted.map_err(|pause| {
            let seconds = pause.as_millis().div_ceil(1_000);
            let message = format!("too many wrong passwords from {from}: try again in {seconds} s");
            Refused::new(StatusCode::TOO_MANY_REQUESTS, "TOO_MANY_LOGINS", &message)
        })?;
        let login = Login::Password {
            user: user.to_owned(),
            password,
        };
        let access = self.authenticate(login).await;
        if access.as_ref().is_err_and(Refused::is_about_the_login) {
            // The user name is not logged: people type their password there by mistake.
            tracing::info!(%from, "a wrong password came to the console");
            return access;
        }
        let mut throttle = lock(&self.throttle);
        throttle.take_back(from, user, Instant::now());
        if access.is_ok() {
            throttle.forgive(from, user);
        }
        access
    }

    /// Has the cluster check a secret.
    async fn authenticate(&self, login: Login) -> Result<ClusterAccess, Refused> {
        let has_jwt = matches!(&login, Login::Token(token) if is_jwt(token));
        let turns = if has_jwt {
            &self.provider_turns
        } else {
            &self.turns
        };
        let _turn = turn(turns).await?;
        let client = self.own.client.with_login(Some(login))?;
        let told = client.who_am_i().await?;
        // Make sure that a secret was actually checked: an admin socket accepts any secret as an admin, and a cluster without users as `anonymous`.
        let Some(user) = told.user.filter(|_| !told.secret_id.is_empty()) else {
            return Err(not_logged_in(
                "the cluster has no users, or this console is on an admin socket, so no login is checked: open the address that the console printed",
            ));
        };
        let (name, ended) = (user.name.clone(), CancellationToken::new());
        let shared = Shared {
            login_status: LoginStatus::of_user(&client, user, ended.clone()),
            client,
            own_look: None,
            cache: Cache::default(),
            console: Arc::clone(&self.own.console),
        };
        Ok(ClusterAccess {
            user: name,
            secret_id: (!has_jwt).then_some(told.secret_id),
            shared: Arc::new(shared),
            ended,
        })
    }
}

impl Drop for Logins {
    fn drop(&mut self) {
        self.own_ended.cancel();
    }
}

/// Middleware that gives each request the `Shared` of its login. It runs after the guard.
pub(crate) async fn admit(
    State(logins): State<Arc<Logins>>,
    ConnectInfo(arrival): ConnectInfo<Arrival>,
    Extension(HasToken(has_token)): Extension<HasToken>,
    mut request: Request,
    next: Next,
) -> Response {
    let key = logins.key(request.headers(), arrival);
    let visitor = match logins.visitor(key, arrival, has_token).await {
        Ok(visitor) => visitor,
        Err(refused) => return refused.into_response(),
    };
    request.extensions_mut().insert(visitor.clone());
    let path = request.uri().path();
    // Static pages contain no cluster data, so they need no login. Nor do the login routes.
    let is_for_all = !api::is_api_path(path) || PATHS.contains(&path);
    let (shared, visit) = match visitor {
        _ if is_for_all => return next.run(request).await,
        Visitor::User(visit) => (Arc::clone(&visit.shared), Some(visit)),
        Visitor::Own => (Arc::clone(&logins.own), None),
        Visitor::Former => return session_over().into_response(),
        Visitor::Stranger => {
            let message = "this cluster requires authentication: log in on any page, or send a user's token as `authorization: Bearer TOKEN`";
            return not_logged_in(message).into_response();
        }
    };
    let changes = request.method() == Method::POST;
    request.extensions_mut().insert(Arc::clone(&shared));
    let response = next.run(request).await;
    if changes {
        shared.cache.forget();
    }
    ending_with_the_login(response, &shared, visit)
}

/// Makes an event-stream response end when its login ends. Otherwise a page could keep reading it for days.
fn ending_with_the_login(response: Response, shared: &Shared, visit: Option<Visit>) -> Response {
    let kind = response.headers().get(CONTENT_TYPE);
    if kind.is_none_or(|kind| kind != "text/event-stream") {
        return response;
    }
    let session = visit.as_ref().map(|visit| visit.ended.clone());
    let mut login_status = shared.login_status.clone();
    let over = async move {
        match session {
            Some(ended) => ended.cancelled().await,
            None => _ = LoginStatus::until_shut(&mut login_status, true).await,
        }
    };
    response.map(|body| {
        let events = body.into_data_stream().inspect(move |_| {
            if let Some(visit) = &visit {
                visit.touch(Instant::now());
            }
        });
        Body::from_stream(events.take_until(over))
    })
}

async fn turn(turns: &Semaphore) -> Result<SemaphorePermit<'_>, Refused> {
    let turn = timeout(TURN_WAIT_MAX, turns.acquire()).await;
    turn.ok().and_then(Result::ok).ok_or_else(|| {
        let message = "too many logins to this console are in progress: try again";
        Refused::new(StatusCode::TOO_MANY_REQUESTS, "TOO_MANY_LOGINS", message)
    })
}

fn require_privacy(arrival: Arrival) -> Result<(), Refused> {
    match arrival.is_private() {
        true => Ok(()),
        false => Err(not_logged_in(
            "the console accepts a password or a token only over HTTPS or on loopback. Others may have read this one: change it now",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_in_plain_is_taken_only_from_this_machine() {
        for (is_encrypted, from, is_taken) in [
            (false, "192.0.2.1", false),
            (true, "192.0.2.1", true),
            (false, "::1", true),
        ] {
            let from = from.parse().unwrap();
            let judged = require_privacy(Arrival { is_encrypted, from });
            assert_eq!(judged.is_ok(), is_taken, "{from}");
        }
    }
}
