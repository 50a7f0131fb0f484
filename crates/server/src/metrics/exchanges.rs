//! How many exchanges and bindings there are: counted a few exchanges at a time, so that the state is never held for long.

use ticketrail_core::State;
use ticketrail_raft::Replica;

use crate::limits;

/// The metrics of all exchanges, gathered at roughly the same time.
#[derive(Debug, Default)]
pub(super) struct Exchanges {
    pub(super) count: u64,
    pub(super) bindings: u64,
    /// The exchanges with messages that reached no queue, up to [`limits::LOSING_EXCHANGES_SHOWN_MAX`].
    pub(super) losing: Vec<UnroutableCount>,
}

/// An exchange, and how many of the messages that were published to it reached no queue.
#[derive(Debug)]
pub(super) struct UnroutableCount {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) unroutable: u64,
}

/// The namespace and name of the last exchange that was counted.
type Counted = (String, String);

impl Exchanges {
    pub(super) async fn gather(replica: &Replica) -> Self {
        let mut exchanges = Self::default();
        let mut after = None;
        loop {
            after = replica.with_state(|state| exchanges.page(state, after.as_ref()));
            if after.is_none() {
                return exchanges;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Counts the next exchanges. Returns the last of them, or `None` if no more follow.
    fn page(&mut self, state: &State, after: Option<&Counted>) -> Option<Counted> {
        let mut places_left = limits::QUEUES_PER_HOLD;
        let begun = after.map(|(namespace, _)| namespace.as_str());
        let namespaces = state.namespaces();
        for namespace in namespaces.skip_while(|name| Some(*name) < begun) {
            let after = after.filter(|(begun, _)| begun == namespace);
            let after = after.map(|(_, exchange)| exchange.as_str());
            for exchange in state.exchanges(namespace, after) {
                self.count += 1;
                self.bindings += exchange.bindings;
                if exchange.unroutable > 0 && self.losing.len() < limits::LOSING_EXCHANGES_SHOWN_MAX
                {
                    self.losing.push(UnroutableCount {
                        namespace: namespace.to_owned(),
                        name: exchange.name.to_owned(),
                        unroutable: exchange.unroutable,
                    });
                }
                places_left -= 1;
                if places_left == 0 {
                    return Some((namespace.to_owned(), exchange.name.to_owned()));
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::command::{Bootstrap, CreateExchange, CreateNamespace};
    use ticketrail_core::{Command, Entry, ExchangeSettings, Stamps};

    use super::*;

    #[test]
    fn each_exchange_is_counted_once_in_whatever_namespace() {
        let mut commands = vec![Command::Bootstrap(Bootstrap {
            cluster_id: 1,
            hash_seed: 1,
        })];
        for namespace in ["a", "default", "z"].map(str::to_owned) {
            commands.push(Command::CreateNamespace(CreateNamespace {
                namespace: namespace.clone(),
            }));
            commands.extend((0..limits::QUEUES_PER_HOLD).map(|n| {
                Command::CreateExchange(CreateExchange {
                    namespace: namespace.clone(),
                    exchange: n.to_string(),
                    settings: ExchangeSettings::default(),
                })
            }));
        }
        let (mut state, stamps) = (State::new(), Stamps::default());
        state
            .apply(
                1,
                &Entry {
                    stamps,
                    commands,
                    acts: Vec::new(),
                },
                &(),
            )
            .unwrap();
        let (mut exchanges, mut after, mut pages) = (Exchanges::default(), None, 0);
        loop {
            after = exchanges.page(&state, after.as_ref());
            pages += 1;
            if after.is_none() {
                break;
            }
        }
        let all = 3 * limits::QUEUES_PER_HOLD as u64;
        assert_eq!((exchanges.count, exchanges.bindings, pages), (all, 0, 4));
    }
}
