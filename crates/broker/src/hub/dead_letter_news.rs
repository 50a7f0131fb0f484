//! Notifies the dead-letter worker of new work.

use std::collections::BTreeSet;
use std::mem;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use ticketrail_core::{Command, QueueId};
use tokio::sync::Notify;

use crate::runtime::lock;

/// The maximum number of queues tracked individually; beyond that, all count as changed. This bounds followers, which never drain the set.
const QUEUES_MAX: usize = 1_000;

/// The dead-letter work that has come up since the last call of `take`.
#[derive(Debug, Default)]
pub(crate) struct News {
    came: Notify,
    parked: Mutex<Parked>,
    ways: AtomicBool,
}

/// The pending dead-letter work, as taken from [`News`].
#[derive(Debug, Default)]
pub(crate) struct PendingNews {
    pub(crate) parked: Parked,
    /// Whether routing has changed, so that unroutable dead letters may have a route now.
    pub(crate) ways: bool,
}

/// Queues that may have parked messages.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Parked {
    queues: BTreeSet<QueueId>,
    is_each: bool,
}

impl Parked {
    pub(crate) fn is_any(&self) -> bool {
        self.is_each || !self.queues.is_empty()
    }

    pub(crate) fn is_in(&self, queue: QueueId) -> bool {
        self.is_each || self.queues.contains(&queue)
    }

    fn add(&mut self, queue: QueueId) {
        if self.queues.len() >= QUEUES_MAX {
            self.add_each();
        }
        if !self.is_each {
            self.queues.insert(queue);
        }
    }

    fn add_each(&mut self) {
        self.queues.clear();
        self.is_each = true;
    }
}

impl News {
    /// Checks applied commands for new dead-letter work. This is on the hot path, and most commands cause none.
    pub(crate) fn applied(&self, commands: &[Command]) {
        for command in commands {
            match command {
                Command::StartJob(_) | Command::ChangeJob(_) => self.ring(),
                Command::UpdateQueue(_)
                | Command::CreateExchange(_)
                | Command::UpdateExchange(_)
                | Command::CreateLabelled(_)
                | Command::Declare(_)
                | Command::ReplaceBindings(_)
                | Command::CreateBinding(_) => {
                    self.ways.store(true, Ordering::Release);
                    self.ring();
                }
                _ => {}
            }
        }
    }

    /// Records that a queue has parked messages, and wakes the dead-letter worker.
    pub(crate) fn parked(&self, queue: QueueId) {
        lock(&self.parked).add(queue);
        self.ring();
    }

    /// Records that any queue may have parked messages, and wakes the dead-letter worker.
    pub(crate) fn parked_somewhere(&self) {
        lock(&self.parked).add_each();
        self.ring();
    }

    /// Wakes the dead-letter worker.
    pub(crate) fn ring(&self) {
        self.came.notify_one();
    }

    /// Takes the pending notifications. Call it before reading the state.
    pub(crate) fn take(&self) -> PendingNews {
        PendingNews {
            parked: mem::take(&mut *lock(&self.parked)),
            ways: self.ways.swap(false, Ordering::AcqRel),
        }
    }

    /// Waits for a notification; returns at once if one came since the previous wait. Only one task may wait.
    pub(crate) async fn came(&self) {
        self.came.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use ticketrail_core::command::{
        ChangeJob, CreateQueue, DeleteQueue, JobChange, Publish, UpdateQueue,
    };
    use ticketrail_core::{JobId, QueueChanges, QueueSettings};

    use super::*;

    #[test]
    fn only_what_matters_wakes_who_waits() {
        let namespace = || "default".to_owned();
        let queue = || "q".to_owned();
        let publish = Command::Publish(Publish {
            namespace: namespace(),
            producer: None,
            atomic: false,
            runs: Vec::new(),
            takes: None,
            request: None,
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: ticketrail_core::UserId::ANONYMOUS,
        });
        let delete = Command::DeleteQueue(DeleteQueue {
            namespace: namespace(),
            queue: queue(),
            if_empty: false,
            if_unused: false,
            ignores_leased: false,
        });
        let create = Command::CreateQueue(CreateQueue {
            namespace: namespace(),
            queue: queue(),
            settings: QueueSettings::default(),
        });
        let resume = Command::ChangeJob(ChangeJob {
            namespace: namespace(),
            job: JobId(1),
            change: JobChange::Resume,
        });
        let update = Command::UpdateQueue(UpdateQueue {
            namespace: namespace(),
            queue: queue(),
            changes: QueueChanges::default(),
            revision: None,
        });
        let news = News::default();
        let told = |commands: &[Command]| {
            news.applied(commands);
            (news.came().now_or_never().is_some(), news.take().ways)
        };
        assert_eq!(told(&[publish.clone(), delete, create]), (false, false));
        assert_eq!(told(&[publish.clone(), resume]), (true, false));
        assert_eq!(told(&[update, publish]), (true, true));
        assert_eq!(told(&[]), (false, false), "it was told");
    }

    #[test]
    fn queues_that_parked_messages_are_told_once_and_many_together() {
        let news = News::default();
        news.parked(QueueId(7));
        let told = news.take().parked;
        assert!(told.is_in(QueueId(7)) && !told.is_in(QueueId(8)));
        assert!(!news.take().parked.is_any());
        for queue in 0..2 * QUEUES_MAX as u64 {
            news.parked(QueueId(queue));
        }
        let told = news.take().parked;
        assert!(told.queues.is_empty() && told.is_in(QueueId(u64::MAX)));
        news.parked_somewhere();
        assert!(news.take().parked.is_in(QueueId(7)));
    }
}
