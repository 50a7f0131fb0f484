//! The playground: real producers and workers on real queues, in a namespace of their own that goes away with the page.
//!
//! A page has a session for as long as it reads its event stream. The page's controls are [`Settings`], from which `plan` makes a topology.
//! `session` and its `actors` run the plan, `tally` reports to the page, and `code` writes the plan as a program.

mod actors;
mod cleaning;
mod code;
mod names;
mod plan;
mod session;
mod settings;
mod tally;

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::sync::{Arc, Mutex, Weak};

use axum::extract::{Query, State};
use axum::http::StatusCode;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use futures::stream;
use serde::Deserialize;
use serde_json::json;
use ticketrail_client::StreamPosition;

use crate::http::answer::{Answer, Refused};
use crate::mutex::lock;
use crate::shared::{Shared, UserState};
use session::Session;
use settings::Settings;

const SESSIONS_MAX: usize = 8;
/// The maximum bytes of routing key and headers in a manually sent message. They must fit the label that the page draws on it.
const LABEL_BYTES_MAX: usize = 100;

/// All playground sessions. Each is visible only to the login that started it.
#[derive(Clone, Default)]
pub(crate) struct Playgrounds {
    sessions: Arc<Mutex<HashMap<u64, Owned>>>,
}

type Owned = (Weak<Shared>, Arc<Session>);

impl Playgrounds {
    fn begin(&self, owner: &Arc<Shared>, settings: Settings) -> Option<SessionGuard> {
        let mut sessions = lock(&self.sessions);
        if sessions.len() >= SESSIONS_MAX {
            return None;
        }
        // Keep the id small enough for JavaScript to represent exactly.
        let id = rand::random_range(1..=u64::from(u32::MAX));
        let session = Arc::new(Session::start(&owner.client, id, settings));
        sessions.insert(id, (Arc::downgrade(owner), Arc::clone(&session)));
        Some(SessionGuard {
            all: self.clone(),
            id,
            session,
        })
    }

    fn session_of(&self, shared: &Arc<Shared>, id: u64) -> Result<Arc<Session>, Refused> {
        let found = lock(&self.sessions).get(&id).cloned();
        let own = found.filter(|(owner, _)| owner.ptr_eq(&Arc::downgrade(shared)));
        let gone = "this playground has ended: load the page again";
        let gone = || Refused::new(StatusCode::NOT_FOUND, "PLAYGROUND_ENDED", gone);
        own.map(|(_, session)| session).ok_or_else(gone)
    }

    /// Ends all sessions, and waits until their queues and namespaces are gone.
    pub(crate) async fn end(&self) {
        let sessions = std::mem::take(&mut *lock(&self.sessions));
        for (_, session) in sessions.values() {
            session.end();
        }
        for (_, session) in sessions.into_values() {
            session.ended().await;
        }
    }
}

/// Ends a session when its page stops reading the event stream.
struct SessionGuard {
    all: Playgrounds,
    id: u64,
    session: Arc<Session>,
}

impl Drop for SessionGuard {
    fn drop(&mut self) {
        self.session.end();
        lock(&self.all.sessions).remove(&self.id);
    }
}

pub(crate) fn routes(all: Playgrounds) -> Router {
    Router::new()
        .route("/api/playground", get(play))
        .route("/api/playground/settings", post(change_settings))
        .route("/api/playground/priority", post(send_urgent))
        .route("/api/playground/send", post(send_own))
        .route("/api/playground/replay", post(replay))
        .route("/api/playground/code", get(show_code))
        .with_state(all)
}

#[derive(Deserialize)]
struct SettingsQuery {
    /// [`Settings`], as JSON.
    settings: String,
}

impl SettingsQuery {
    fn read(&self) -> Result<Settings, Refused> {
        let settings: Settings = serde_json::from_str(&self.settings)
            .map_err(|error| Refused::field("settings", &error.to_string()))?;
        settings.check()?;
        Ok(settings)
    }
}

async fn play(
    all: State<Playgrounds>,
    shared: UserState,
    Query(wanted): Query<SettingsQuery>,
) -> Result<Response, Refused> {
    shared.require_admin("create the namespace of a playground")?;
    let Some(playing) = all.begin(&shared, wanted.read()?) else {
        let message = format!(
            "{SESSIONS_MAX} playgrounds are already running on this console: close one of them"
        );
        let code = StatusCode::TOO_MANY_REQUESTS;
        return Err(Refused::new(code, "TOO_MANY_PLAYGROUNDS", &message));
    };
    let events = stream::unfold(playing, async |playing| {
        let told = playing.session.next().await?;
        let event = Event::default().data(told);
        Some((Ok::<_, Infallible>(event), playing))
    });
    let stream = Sse::new(events).keep_alive(KeepAlive::default());
    Ok(stream.into_response())
}

#[derive(Deserialize)]
struct SettingsChange {
    id: u64,
    settings: Settings,
}

async fn change_settings(
    all: State<Playgrounds>,
    shared: UserState,
    Json(change): Json<SettingsChange>,
) -> Answer {
    change.settings.check()?;
    all.session_of(&shared, change.id)?
        .change_settings(change.settings);
    Ok(Json(json!({})))
}

#[derive(Deserialize)]
struct SessionId {
    id: u64,
}

async fn send_urgent(
    all: State<Playgrounds>,
    shared: UserState,
    Json(of): Json<SessionId>,
) -> Answer {
    all.session_of(&shared, of.id)?.send_urgent();
    Ok(Json(json!({})))
}

/// Moves the first group of the playground's stream back to the start.
async fn replay(all: State<Playgrounds>, shared: UserState, Json(of): Json<SessionId>) -> Answer {
    let play = all.session_of(&shared, of.id)?.play();
    let group = play.and_then(|play| {
        let stream = play.plan.stream.as_ref()?;
        Some(play.client.group(stream.name, *stream.groups.first()?))
    });
    let Some(group) = group else {
        let message = "this playground has no stream yet: choose one first";
        return Err(Refused::new(StatusCode::CONFLICT, "NO_STREAM", message));
    };
    let moved = group.seek(StreamPosition::Earliest).await?;
    Ok(Json(ticketrail_views::json::group::seek_json(&moved)))
}

#[derive(Deserialize)]
struct ManualMessage {
    id: u64,
    #[serde(default)]
    key: String,
    #[serde(default)]
    headers: BTreeMap<String, String>,
}

/// Sends one message through the playground's exchange, and returns the indexes of the queues that it reached.
async fn send_own(
    all: State<Playgrounds>,
    shared: UserState,
    Json(own): Json<ManualMessage>,
) -> Answer {
    let headers = own.headers.iter();
    let headers = Vec::from_iter(headers.map(|(key, value)| (key.as_str(), value.as_str())));
    if plan::label(&own.key, &headers).len() > LABEL_BYTES_MAX {
        let field = if headers.is_empty() { "key" } else { "headers" };
        let message = format!("`{field}` must be {LABEL_BYTES_MAX} bytes at most");
        return Err(Refused::field(field, &message));
    }
    let play = all.session_of(&shared, own.id)?.play();
    let Some(play) = play.filter(|play| play.plan.exchange.is_some()) else {
        let message = "this playground has no exchange yet: choose a type of exchange first";
        return Err(Refused::new(StatusCode::CONFLICT, "NO_EXCHANGE", message));
    };
    let queues = actors::send_own(&play, &own.key, &headers).await?;
    Ok(Json(json!({ "queues": queues })))
}

async fn show_code(shared: UserState, Query(wanted): Query<SettingsQuery>) -> Answer {
    let settings = wanted.read()?;
    let top = code::how_to_connect(&shared.client);
    Ok(Json(json!({
        "python": format!("{top}{}", code::python(&settings)),
        "shell": format!("{top}{}", code::shell(&settings)),
    })))
}
