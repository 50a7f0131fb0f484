//! Which queue a consumer gets messages from.

use std::fmt;

use tokio::sync::watch;

/// The queue that a consumer reads from. It can change only for an [exclusive](crate::ConsumerBuilder::exclusive) consumer.
#[derive(Clone)]
pub struct ConsumedQueue(watch::Receiver<String>);

impl ConsumedQueue {
    /// The current name counts as seen, so `replaced` reports only later ones.
    pub(super) fn new(mut names: watch::Receiver<String>) -> Self {
        names.mark_unchanged();
        Self(names)
    }

    /// The queue's name.
    pub fn name(&self) -> String {
        self.0.borrow().clone()
    }

    /// Waits until an exclusive queue is replaced because its session ended, and returns the new queue's name; `None` once the consumer
    /// has ended. The old queue's messages and bindings are lost.
    ///
    /// This is cancel safe: the next call reports the replacement.
    pub async fn replaced(&mut self) -> Option<String> {
        self.0.changed().await.ok()?;
        Some(self.0.borrow_and_update().clone())
    }
}

impl fmt::Debug for ConsumedQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ConsumedQueue").field(&self.name()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_program_hears_of_each_other_queue_and_of_the_end() {
        let (names, told) = watch::channel(String::new());
        names.send_replace("first".to_owned());
        let mut queue = ConsumedQueue::new(told);
        assert_eq!(queue.name(), "first");
        // A queue with the same name is still a replacement.
        for name in ["first", "second"] {
            names.send_replace(name.to_owned());
            assert_eq!(queue.replaced().await.as_deref(), Some(name));
        }
        drop(names);
        assert_eq!(queue.replaced().await, None);
        assert_eq!(queue.name(), "second");
    }
}
