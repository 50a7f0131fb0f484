//! Global search: looks for a text in messages, in exchange names, and as the id of a message that has left its queue. Resources created
//! by playgrounds are excluded.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::extract::Query;
use axum::routing::get;
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use ticketrail_client::proto::{MessageMatch, SearchMessagesRequest};
use ticketrail_client::{Client, Error, Reason};
use ticketrail_views::json::{exchange, message};
use tokio::time::timeout;

use super::lacks_right;
use super::messages::events::event_json;
use super::messages::exact::{Exact, with_exact_ids};
use crate::http::answer::{Answer, Refused};
use crate::live::playground_label::is_played;
use crate::shared::{Shared, UserState};

/// The longest text that the cluster looks for.
const TEXT_BYTES_MAX: usize = 1_024;
/// The maximum number of exchanges in a result.
const EXCHANGES_MAX: usize = 20;
/// The time limit for querying the namespaces, one after the other.
const NAMESPACES_LOOK_MAX: Duration = Duration::from_secs(5);

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/search", get(messages))
        .route("/api/search/exchanges", get(exchanges))
        .route("/api/search/id", get(last_event))
}

#[derive(Deserialize)]
struct Search {
    #[serde(default)]
    q: String,
    #[serde(default)]
    page_token: String,
}

impl Search {
    fn text(&self) -> Result<&str, Refused> {
        let bytes = self.q.len();
        if (1..=TEXT_BYTES_MAX).contains(&bytes) {
            return Ok(&self.q);
        }
        let text = format!("search for a text of 1 to {TEXT_BYTES_MAX} bytes: this has {bytes}");
        Err(Refused::field("q", &text))
    }
}

/// Runs one step of a message search, which takes about a second. The browser requests each step, so closing the page stops the search.
async fn messages(shared: UserState, Query(search): Query<Search>) -> Answer {
    let request = SearchMessagesRequest {
        all_namespaces: true,
        text: search.text()?.to_owned(),
        page_token: search.page_token,
        ..SearchMessagesRequest::default()
    };
    let found = shared.client.search_messages(request).await?;
    let matches = outside_playgrounds(&shared.client, &found.matches).await?;
    Ok(Json(json!({
        "matches": matches,
        "searched": found.searched_messages,
        "remaining": found.remaining_messages,
        "remaining_queues": found.remaining_queues,
        "unreadable": found.unreadable_messages,
        "next_page_token": found.next_page_token,
    })))
}

async fn outside_playgrounds(client: &Client, all: &[MessageMatch]) -> Result<Vec<Value>, Error> {
    let mut real = BTreeSet::new();
    for name in BTreeSet::from_iter(all.iter().map(|one| &one.namespace)) {
        let namespace = if_still_there(client.get_namespace(name).await)?;
        if namespace.is_some_and(|namespace| !is_played(name, &namespace.labels)) {
            real.insert(name);
        }
    }
    let shown = all.iter().filter(|one| real.contains(&one.namespace));
    Ok(shown.map(message::match_json).map(with_exact_ids).collect())
}

/// The exchanges whose name contains the search text, ignoring case.
async fn exchanges(shared: UserState, Query(search): Query<Search>) -> Answer {
    let text = search.text()?.to_lowercase();
    let mut found = Vec::new();
    let look = async {
        for client in namespaces(&shared).await? {
            let all = if_still_there(client.list_exchanges().await)?;
            let all = all.into_iter().flatten();
            for one in all.filter(|one| one.name.to_lowercase().contains(&text)) {
                if found.len() == EXCHANGES_MAX {
                    return Ok(false);
                }
                found.push(exchange::json(&one));
            }
        }
        Ok::<_, Error>(true)
    };
    let is_all = timeout(NAMESPACES_LOOK_MAX, look).await;
    let is_all = is_all.unwrap_or(Ok(false))?;
    Ok(Json(json!({ "exchanges": found, "is_all": is_all })))
}

#[derive(Deserialize)]
struct ById {
    id: Exact,
}

/// The namespace and the last event of the message with this id; null if the node remembers none.
async fn last_event(shared: UserState, Query(one): Query<ById>) -> Answer {
    let look = async {
        for client in namespaces(&shared).await? {
            let past = if_still_there(client.message_events(one.id.0).await)?;
            if let Some(event) = past.and_then(|mut past| past.events.pop()) {
                let found = json!({ "namespace": client.namespace(), "event": event_json(&event) });
                return Ok(found);
            }
        }
        Ok::<_, Error>(Value::Null)
    };
    let told = match timeout(NAMESPACES_LOOK_MAX, look).await {
        Ok(found) => json!({ "found": found?, "is_all": true }),
        Err(_) => json!({ "found": null, "is_all": false }),
    };
    Ok(Json(told))
}

/// Returns a client for each namespace except those of playgrounds. The console's own namespace comes first.
async fn namespaces(shared: &Shared) -> Result<Vec<Client>, Error> {
    let mut all = shared.client.list_namespaces().await?;
    all.retain(|one| !is_played(&one.name, &one.labels));
    all.sort_by_key(|one| one.name != shared.client.namespace());
    Ok(all.iter().map(|one| shared.of(&one.name)).collect())
}

/// Turns an error into `None` if the namespace was deleted during the search, or if the user may not search it.
fn if_still_there<T>(answer: Result<T, Error>) -> Result<Option<T>, Error> {
    match answer {
        Err(error) if error.is(Reason::NamespaceNotFound) || lacks_right(&error) => Ok(None),
        answer => answer.map(Some),
    }
}
