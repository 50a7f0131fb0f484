//! Keeps proposals in order while the leader's Raft lease has expired. Proposals that openraft refused for that reason are retried
//! in their original order, and new proposals wait behind them.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard};

/// The proposals that wait for the leader to regain its Raft lease.
#[derive(Default)]
pub(crate) struct ProposalQueue {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    tickets: u64,
    waiting: BTreeSet<u64>,
}

impl ProposalQueue {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic under this lock")
    }

    /// Gives a proposal its ticket. The proposal is queued only if others are already waiting.
    pub(crate) fn join(self: &Arc<Self>) -> ProposalTicket {
        let mut state = self.lock();
        state.tickets += 1;
        let ticket = state.tickets;
        if !state.waiting.is_empty() {
            state.waiting.insert(ticket);
        }
        ProposalTicket {
            queue: self.clone(),
            ticket,
        }
    }
}

/// A proposal's position in the queue. Dropping the ticket leaves the queue.
pub(crate) struct ProposalTicket {
    queue: Arc<ProposalQueue>,
    ticket: u64,
}

impl ProposalTicket {
    /// Whether no earlier proposal is waiting.
    pub(crate) fn is_first(&self) -> bool {
        let state = self.queue.lock();
        state
            .waiting
            .first()
            .is_none_or(|first| *first >= self.ticket)
    }

    /// Makes a refused proposal wait at its original place in the order.
    pub(crate) fn wait(&self) {
        self.queue.lock().waiting.insert(self.ticket);
    }
}

impl Drop for ProposalTicket {
    fn drop(&mut self) {
        self.queue.lock().waiting.remove(&self.ticket);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_came_first_goes_first_and_newcomers_wait() {
        let queue = Arc::new(ProposalQueue::default());
        let (first, second) = (queue.join(), queue.join());
        assert!(
            first.is_first() && second.is_first(),
            "without a queue nobody waits"
        );
        second.wait();
        assert!(second.is_first());
        first.wait();
        let third = queue.join();
        assert!(first.is_first() && !second.is_first() && !third.is_first());
        drop(first);
        assert!(second.is_first() && !third.is_first());
        drop(second);
        assert!(third.is_first());
        drop(third);
        assert!(queue.join().is_first());
    }
}
