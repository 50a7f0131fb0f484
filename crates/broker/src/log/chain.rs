//! Keeps pipelined commands in order without help from the state machine.
//!
//! A leader proposes the commands that it has taken in their order, and the end of its term loses only the last ones. So a command of a
//! chain is sent only in the term of its predecessor, and only in the same batch or after the leader has taken that batch. Any other is
//! lost at once. The lost commands of a chain are therefore a suffix, which the caller can submit again as a new chain.

use std::sync::{Arc, Mutex};

use crate::runtime::lock;

/// Commands of one lane, none of which may enter the log without those before it.
#[derive(Debug, Default)]
pub(crate) struct Chain {
    progress: Arc<Mutex<Progress>>,
    length: u64,
}

/// A command's place in its [`Chain`].
#[derive(Debug)]
pub(crate) struct ChainPlace {
    progress: Arc<Mutex<Progress>>,
    index: u64,
}

#[derive(Debug, Default)]
struct Progress {
    /// The term in which the first command was sent.
    term: Option<u64>,
    /// How many commands were sent.
    sent: u64,
    last_batch: BatchState,
}

/// What is known of the last batch with commands of a chain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum BatchState {
    /// Later commands cannot overtake it.
    #[default]
    Taken,
    /// It was forwarded, and the leader has not answered yet.
    Unanswered,
    /// The leader does not have it, or may not have it.
    Failed,
}

impl Chain {
    /// The place of the next command.
    pub(crate) fn append(&mut self) -> ChainPlace {
        self.length += 1;
        ChainPlace {
            progress: Arc::clone(&self.progress),
            index: self.length - 1,
        }
    }
}

impl ChainPlace {
    /// Whether the command must wait until the leader of `term` has answered an earlier batch.
    pub(super) fn must_wait(&self, term: u64) -> bool {
        let progress = lock(&self.progress);
        progress.last_batch == BatchState::Unanswered && progress.term == Some(term)
    }

    /// Whether the command would directly follow its predecessor if it were sent in `term`.
    pub(super) fn is_next(&self, term: u64) -> bool {
        let progress = lock(&self.progress);
        progress.last_batch == BatchState::Taken
            && progress.sent == self.index
            && progress.term.is_none_or(|first| first == term)
    }

    pub(super) fn note_sent(&self, term: u64) {
        let mut progress = lock(&self.progress);
        progress.term = Some(term);
        progress.sent += 1;
    }

    pub(super) fn note_batch(&self, state: BatchState) {
        lock(&self.progress).last_batch = state;
    }
}
