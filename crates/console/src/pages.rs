//! Serves the static files of the `pages/` folder.

use std::borrow::Cow;
use std::path::Path;

use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Router, extract};
use serde_json::{Value, json};
use ticketrail_views::json::settings::key;
use ticketrail_views::json::text;
use ticketrail_views::settings::{Field, SETTINGS};

use crate::http::credentials::is_from_here;

macro_rules! files {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../pages/", $name)))),*]
    };
}

const HTML: &str = "text/html; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";
const INDEX: &str = include_str!("../pages/index.html");
const FILES: &[(&str, &str)] = files![
    "app.js",
    "aside.js",
    "audit.js",
    "bindings.js",
    "body.js",
    "chart.js",
    "cluster-archive.js",
    "cluster-caps.js",
    "cluster-tls.js",
    "cluster.js",
    "connections.js",
    "consumers.js",
    "dead-letters.js",
    "direction.js",
    "dom.js",
    "exchange.js",
    "failures.js",
    "feed-worker.js",
    "feed.js",
    "format.js",
    "forms.css",
    "forms.js",
    "group-table.js",
    "group.js",
    "icon.svg",
    "import.js",
    "jobs.js",
    "kafka-group.js",
    "keys.js",
    "knobs.js",
    "labels.js",
    "letter-groups.js",
    "live.js",
    "login.js",
    "losses.js",
    "map-layout.js",
    "map.js",
    "message-actions.js",
    "message-list.js",
    "message-past.js",
    "message.js",
    "messages.css",
    "needs.js",
    "overview.css",
    "overview.js",
    "play.js",
    "playground.css",
    "playground.js",
    "plot.js",
    "policies.js",
    "policy-values.js",
    "position.js",
    "publish.js",
    "queue-ways.js",
    "queue-actions.js",
    "queue.js",
    "reader.js",
    "rights.js",
    "route.js",
    "scene.js",
    "schedule-form.js",
    "schedule.js",
    "schedules.css",
    "schedules.js",
    "search.js",
    "seek.js",
    "server.js",
    "session.js",
    "settings.js",
    "stage.js",
    "status.js",
    "stream-page.js",
    "stream.js",
    "streams.css",
    "style.css",
    "table.js",
    "topology.js",
    "transactions.js",
    "users.css",
    "users.js",
];

pub(crate) fn routes() -> Router {
    Router::new()
        .route("/assets/{name}", get(file))
        // Serve the index page for every other path: its script chooses the view from the URL.
        .fallback(get(index))
}

async fn index(headers: HeaderMap) -> Response {
    // Links from other sites carry the session cookie too. Mark the page, so that its script starts nothing, such as a playground.
    if !is_from_here(&headers) {
        return locked("");
    }
    let page = newest("index.html", INDEX);
    ([(CONTENT_TYPE, HTML)], page).into_response()
}

/// The index page for a request without the token, showing `why` instead of its content. `why` is not escaped, so it must not be user input.
///
/// A browser omits the token's cookie when it follows a link from another site, but sends it with the requests that this page then makes.
/// So a visitor who has the cookie still gets the scripts and sees the view. Everybody else gets no scripts, and sees only `why`.
pub(crate) fn locked(why: &str) -> Response {
    let page = newest("index.html", INDEX)
        .replacen("<header>", "<header hidden>", 1)
        .replacen("</main>", &format!("<p id=\"locked\">{why}</p></main>"), 1);
    ([(CONTENT_TYPE, HTML)], page).into_response()
}

/// Returns an embedded file. A development build reads it from the checkout instead, so that a reload shows changes.
fn newest(name: &str, embedded: &'static str) -> Cow<'static, str> {
    if cfg!(debug_assertions) {
        let file = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("pages")
            .join(name);
        if let Ok(text) = std::fs::read_to_string(file) {
            return text.into();
        }
    }
    embedded.into()
}

async fn file(extract::Path(name): extract::Path<String>) -> Response {
    if name == "setting-table.js" {
        return ([(CONTENT_TYPE, SCRIPT)], setting_table()).into_response();
    }
    let found = FILES.iter().find(|(file, _)| *file == name);
    let Some((name, text)) = found else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let kind = match name.rsplit('.').next() {
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => SCRIPT,
    };
    ([(CONTENT_TYPE, kind)], newest(name, text)).into_response()
}

/// The JavaScript module from which `settings.js` builds its form.
fn setting_table() -> String {
    let rows = SETTINGS.iter().filter_map(|row| Some((row, row.form?)));
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(|(_, form)| form.order);
    let mut labels = json!({});
    let fields = rows.into_iter().map(|(setting, form)| {
        let kind: Value = match setting.field {
            Field::Duration(_) | Field::DurationOrNone(_) => "seconds".into(),
            Field::Count(_) | Field::CountOrNever(_) | Field::Size(_) => "whole".into(),
            Field::Rate(_) => "real".into(),
            Field::Switch(_) => "flag".into(),
            Field::Target => "target".into(),
            Field::Backoff => "backoff".into(),
            Field::Choice(_, _, words) => {
                for word in words {
                    labels[word.name] = word.label.into();
                }
                words.iter().map(|word| word.name).collect()
            }
        };
        json!({
            "name": key(setting), "kind": kind, "owners": setting.owners,
            "label": form.label, "empty": text(form.placeholder), "hint": text(form.hint),
            "in_policies": setting.in_policy,
        })
    });
    let fields: Value = fields.collect();
    format!("export const SETTINGS = {fields};\nexport const WORDS = {labels};\n")
}
