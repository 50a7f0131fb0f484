//! The warnings and errors that the library logs in this process. All tests share them, so each looks for its own queue.

use std::io;
use std::sync::{Mutex, Once};

use ticketrail_tests::cluster::until;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;

use super::PATIENCE;

static TEXT: Mutex<Vec<u8>> = Mutex::new(Vec::new());

struct Writer;

impl io::Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        TEXT.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Keeps the log from now on.
pub(super) fn keep() {
    static BEGUN: Once = Once::new();
    BEGUN.call_once(|| {
        let lines = tracing_subscriber::fmt::layer().with_writer(|| Writer);
        let library = Targets::new().with_target("ticketrail_client", LevelFilter::WARN);
        let registry = tracing_subscriber::registry().with(library);
        registry.with(lines.with_ansi(false)).init();
    });
}

/// The lines that name this queue and have these words.
pub(super) fn lines(queue: &str, words: &str) -> Vec<String> {
    let text = String::from_utf8_lossy(&TEXT.lock().unwrap()).into_owned();
    let field = format!("queue=\"{queue}\"");
    let chosen = |line: &&str| line.contains(&field) && line.contains(words);
    text.lines().filter(chosen).map(str::to_owned).collect()
}

/// Waits for such a line.
pub(super) async fn says(queue: &str, words: &str) {
    until(words, PATIENCE, async || {
        let found = lines(queue, words).pop();
        found.ok_or_else(|| lines(queue, ""))
    })
    .await;
}
