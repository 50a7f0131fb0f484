//! Snoozes and unsnoozes an alert in the console's "Needs attention" list.

use axum::routing::post;
use axum::{Json, Router};
use serde::Deserialize;
use ticketrail_client::{Labelled, Labels};

use super::done;
use crate::http::answer::{Answer, Refused};
use crate::live::{Kind, Snooze};
use crate::shared::{Shared, UserState};

pub(super) fn routes() -> Router {
    Router::new()
        .route("/api/needs/aside", post(put_aside))
        .route("/api/needs/back", post(take_back))
}

/// Identifies an alert in the console's "Needs attention" list.
#[derive(Deserialize)]
struct Line {
    namespace: String,
    queue: Option<String>,
    group: Option<String>,
    exchange: Option<String>,
    kind: Kind,
}

#[derive(Deserialize)]
struct PutAside {
    #[serde(flatten)]
    line: Line,
    aside: Snooze,
}

async fn put_aside(shared: UserState, Json(wanted): Json<PutAside>) -> Answer {
    let PutAside { line, aside } = wanted;
    let (owner, key) = line.label()?;
    let text = aside.text(line.kind, shared.live()?.at());
    let text = text.map_err(|(field, message)| Refused::field(field, &message))?;
    let set = Labels::from([(key, text)]);
    relabel(&shared, &line, owner, set, Vec::new()).await
}

async fn take_back(shared: UserState, Json(line): Json<Line>) -> Answer {
    let (owner, key) = line.label()?;
    relabel(&shared, &line, owner, Labels::new(), vec![key]).await
}

async fn relabel(
    shared: &Shared,
    line: &Line,
    owner: Labelled,
    set: Labels,
    remove: Vec<String>,
) -> Answer {
    let client = shared.of(&line.namespace);
    client.update_labels(owner, set, remove).await?;
    if line.exchange.is_some()
        && let Ok(live) = shared.live()
    {
        live.list_exchanges_again();
    }
    done()
}

impl Line {
    /// The queue or exchange that carries the line's snooze label, and the label's key.
    fn label(&self) -> Result<(Labelled, String), Refused> {
        let Some(key) = Snooze::key(self.kind, self.group.as_deref()) else {
            let message = "`kind` must be a problem of a queue or of an exchange";
            return Err(Refused::field("kind", message));
        };
        match (self.kind == Kind::Unroutable, &self.queue, &self.exchange) {
            (false, Some(queue), None) => Ok((Labelled::Queue(queue.clone()), key)),
            (true, None, Some(exchange)) => Ok((Labelled::Exchange(exchange.clone()), key)),
            (false, ..) => Err(Refused::field(
                "queue",
                "this kind is a problem of a queue: give `queue`, and no `exchange`",
            )),
            (true, ..) => Err(Refused::field(
                "exchange",
                "this kind is a problem of an exchange: give `exchange`, and no `queue`",
            )),
        }
    }
}
