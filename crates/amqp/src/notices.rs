//! Logs each refused or ignored request once. Programs repeat theirs at every reconnect, and many never show the answer.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use tokio::time::Instant;

use crate::exception::{Code, Exception};
use crate::limits::{NOTICES_MAX, NOTICES_PAUSE};

struct Logged {
    texts: BTreeSet<String>,
    newest_at: Option<Instant>,
}

static LOGGED: Mutex<Logged> = Mutex::new(Logged {
    texts: BTreeSet::new(),
    newest_at: None,
});

/// Logs a warning, unless this process has logged the same one.
pub(crate) fn once(text: impl AsRef<str>) {
    let text = text.as_ref();
    let mut logged = LOGGED.lock().unwrap_or_else(PoisonError::into_inner);
    if logged.texts.len() >= NOTICES_MAX {
        if logged
            .newest_at
            .is_some_and(|at| at.elapsed() < NOTICES_PAUSE)
        {
            return;
        }
        logged.texts.clear();
    }
    if !logged.texts.contains(text) {
        logged.texts.insert(text.to_owned());
        logged.newest_at = Some(Instant::now());
        tracing::warn!(notice = text, "AMQP client");
    }
}

/// Logs a refusal, except those that correct programs get, too: they probe for queues, and nodes stop.
pub(crate) fn refused(exception: &Exception) {
    if !matches!(exception.code, Code::NotFound | Code::ConnectionForced) {
        once(format!("refused: {}", exception.text));
    }
}
