//! The pages, as they are in `pages/`.

use std::borrow::Cow;
use std::path::Path;
use std::sync::Arc;

use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Router, extract};

use crate::Shared;

macro_rules! files {
    ($($name:literal),* $(,)?) => {
        &[$(($name, include_str!(concat!("../pages/", $name)))),*]
    };
}

const INDEX: &str = include_str!("../pages/index.html");
const FILES: &[(&str, &str)] = files![
    "app.js",
    "chart.js",
    "cluster.js",
    "dead-letters.js",
    "dom.js",
    "exchange.js",
    "format.js",
    "icon.svg",
    "labels.js",
    "live.js",
    "map.js",
    "message.js",
    "overview.js",
    "playground.js",
    "queue.js",
    "scene.js",
    "server.js",
    "settings.js",
    "style.css",
    "table.js",
];

pub(crate) fn routes() -> Router<Arc<Shared>> {
    Router::new()
        .route("/assets/{name}", get(file))
        // Each view has an address of its own, which the page itself reads.
        .fallback(get(index))
}

async fn index() -> Response {
    let page = newest("index.html", INDEX);
    ([(CONTENT_TYPE, "text/html; charset=utf-8")], page).into_response()
}

/// A file as it is embedded. In a build for developers as it is in the checkout now, so that a change is seen when the page is loaded again.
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
    let found = FILES.iter().find(|(file, _)| *file == name);
    let Some((name, text)) = found else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let kind = match name.rsplit('.').next() {
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/javascript; charset=utf-8",
    };
    ([(CONTENT_TYPE, kind)], newest(name, text)).into_response()
}
