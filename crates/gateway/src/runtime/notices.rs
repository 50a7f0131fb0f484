//! Logs each refused or ignored request once. Programs repeat theirs at every reconnect, and many never show the answer.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use tokio::time::Instant;

use crate::limits::{NOTICES_MAX, NOTICES_PAUSE};

/// The warnings that this process has logged about the clients of one protocol.
pub struct Notices {
    message: &'static str,
    logged: Mutex<Logged>,
}

struct Logged {
    texts: BTreeSet<String>,
    newest_at: Option<Instant>,
}

impl Notices {
    /// Notices whose log lines have this message.
    pub const fn new(message: &'static str) -> Self {
        let logged = Mutex::new(Logged {
            texts: BTreeSet::new(),
            newest_at: None,
        });
        Self { message, logged }
    }

    /// Logs a warning, unless the same one was logged before.
    pub fn once(&self, text: &str) {
        let mut logged = self.logged.lock().unwrap_or_else(PoisonError::into_inner);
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
            tracing::warn!(notice = text, "{}", self.message);
        }
    }
}
