//! The keys that wait in a queue or a group. The state has only their hashes: the text of a key is in the message that it waits for.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use ticketrail_core::view::{KeyView, Peeked};
use ticketrail_core::{KeyHash, Offset, QueueId, Right, State, WallTime};
use ticketrail_proto::error::Problem;
use tokio::task::yield_now;
use tokio::time::Instant;

use crate::broker::on_behalf::OnBehalf;
use crate::input::hashes::key_hash;

/// How many keys are examined per lock of the state. Apply waits meanwhile.
const LOOK_KEYS: usize = 512;

/// Which keys come first in a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyOrder {
    /// Those that have waited for the longest time.
    LongestWait,
    /// Those with the most waiting messages.
    MostMessages,
}

/// Asks for the keys that wait.
#[derive(Clone, Copy, Debug)]
pub struct KeyQuery<'a> {
    /// Only this key, also if nothing waits behind its message; empty: all.
    pub key: &'a str,
    /// Only keys that a parked message holds.
    pub held_only: bool,
    /// The sort order.
    pub order: KeyOrder,
    /// The maximum number of keys to list.
    pub keys_max: usize,
}

/// The answer to a [`KeyQuery`]. It is not a snapshot.
#[derive(Clone, Debug)]
pub struct ListedKeys {
    /// The queue's incarnation.
    pub queue: QueueId,
    /// The first keys.
    pub keys: Vec<ListedKey>,
    /// How many match the query.
    pub total: u64,
}

/// One key of a list.
#[derive(Clone, Debug)]
pub struct ListedKey {
    /// The message that it waits for. [`crate::Broker::peeked_message`] reads it.
    pub head: Peeked,
    /// Messages behind that one.
    pub waiting: u64,
    /// Since when it waits; none if it does not.
    pub since: Option<WallTime>,
}

impl OnBehalf {
    /// Lists the keys that wait in a queue, or in a group by its joined name.
    ///
    /// # Errors
    /// No such namespace, queue or group; it is a stream; no leader in time.
    pub async fn list_keys(
        &self,
        namespace: &str,
        queue: &str,
        query: KeyQuery<'_>,
        deadline: Instant,
    ) -> Result<ListedKeys, Problem> {
        let id = self.read_queue_as(Right::Peek, namespace, queue, deadline, |_, view| {
            view.stream.is_none().then_some(view.id)
        });
        let id = id.await?;
        let id = id.ok_or_else(|| {
            self.log()
                .no_deliveries_for(&self.sight(), namespace, queue)
        })?;
        let mut first = First::new(query);
        match key_hash(query.key) {
            Some(key) => first.add(self.replica().with_state(|state| state.key(id, key))),
            None => self.walk_keys(id, &mut first).await,
        }
        let total = first.total;
        // Read each key again, together with its head: a busy key has moved on since the walk.
        let look = |state: &State| {
            let keys = first.into_keys().filter_map(|key| listed(state, id, key));
            keys.collect()
        };
        Ok(ListedKeys {
            queue: id,
            keys: self.replica().with_state(look),
            total,
        })
    }

    async fn walk_keys(&self, queue: QueueId, first: &mut First<'_>) {
        let mut after = None;
        loop {
            let look = |state: &State| state.waiting_keys(queue, after, LOOK_KEYS);
            let page = self.replica().with_state(look);
            after = page.get(LOOK_KEYS - 1).map(|last| last.key);
            first.add(page);
            if after.is_none() {
                return;
            }
            yield_now().await;
        }
    }
}

fn listed(state: &State, queue: QueueId, key: KeyHash) -> Option<ListedKey> {
    let key = state.key(queue, key)?;
    let head = state.peek(queue, None, key.head, 1).pop();
    Some(ListedKey {
        head: head.filter(|head| head.offset == key.head)?,
        waiting: key.waiting,
        since: key.since,
    })
}

/// The place of a key in a list, the lowest first: by its messages if that is asked for, then by its wait, then by the age of its head.
type Rank = (Reverse<u64>, Option<WallTime>, Offset, KeyHash);

/// Keeps the keys that rank first among those added.
struct First<'a> {
    query: KeyQuery<'a>,
    /// The last of them is on top.
    ranks: BinaryHeap<Rank>,
    total: u64,
}

impl<'a> First<'a> {
    fn new(query: KeyQuery<'a>) -> Self {
        Self {
            query,
            ranks: BinaryHeap::new(),
            total: 0,
        }
    }

    fn add(&mut self, keys: impl IntoIterator<Item = KeyView>) {
        let query = self.query;
        for key in keys
            .into_iter()
            .filter(|key| key.is_held || !query.held_only)
        {
            let messages = match query.order {
                KeyOrder::LongestWait => 0,
                KeyOrder::MostMessages => key.waiting,
            };
            self.total += 1;
            self.ranks
                .push((Reverse(messages), key.since, key.head, key.key));
            if self.ranks.len() > query.keys_max {
                self.ranks.pop();
            }
        }
    }

    fn into_keys(self) -> impl Iterator<Item = KeyHash> {
        let ranks = self.ranks.into_sorted_vec().into_iter();
        ranks.map(|(.., key)| key)
    }
}
