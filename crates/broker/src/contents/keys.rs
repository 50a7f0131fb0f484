//! Lists the waiting keys of a queue or group. The state has only their hashes, so each key's text is read from its first message.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use prost::Message as _;
use ticketrail_core::view::{KeyView, Peeked};
use ticketrail_core::{KeyHash, Offset, QueueId, Right, State, WallTime};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::KeyOrder;
use ticketrail_proto::{public, v1};
use tokio::task::yield_now;
use tokio::time::Instant;

use super::group_type::refuse_positions;
use crate::broker::authorized::AuthorizedBroker;
use crate::input::check;
use crate::input::hashes::key_hash;
use crate::input::limits::{
    ANSWER_BYTES_MAX, ANSWER_SPARE_BYTES, FIELD_BYTES, LISTED_KEYS_DEFAULT, LISTED_KEYS_MAX,
};
use crate::input::names::QueueRef;
use crate::overload::Share;

/// How many keys are examined per lock of the state. No entry is applied meanwhile.
const LOOK_KEYS: usize = 512;

impl AuthorizedBroker {
    /// Lists the waiting keys of a queue or group; the list is not a snapshot. Hold the returned budget share until the client has the answer.
    ///
    /// # Errors
    /// A field is invalid; no such namespace, queue or group; the name is that of a stream; no leader in time.
    pub async fn list_keys(
        &self,
        request: &v1::ListKeysRequest,
        deadline: Instant,
    ) -> Result<(v1::ListKeysResponse, Share), Problem> {
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let mut first = TopKeys::new(request)?;
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        let id = self.read_queue(Right::Peek, namespace, queue, deadline, |_, view| {
            refuse_positions(&view).map(|()| view.stream.is_none().then_some(view.id))
        });
        let id = id.await??;
        let id = id.ok_or_else(|| {
            self.log()
                .no_deliveries_for(&self.visibility(), namespace, queue)
        })?;
        if request.key.is_empty() {
            self.walk_keys(id, &mut first).await;
        }
        // `0xff` may be a text, or the spelling of a binary key.
        let binary = binary_key(&request.key).and_then(key_hash);
        for key in key_hash(&request.key).into_iter().chain(binary) {
            first.add(self.replica().with_state(|state| state.key(id, key)));
        }
        let total = first.total;
        // Read each key again together with its first message, since an active key may have advanced since the scan.
        let look = |state: &State| {
            let keys = first.into_keys().filter_map(|key| listed(state, id, key));
            keys.collect()
        };
        let found: Vec<_> = self.replica().with_state(look);
        let _from_disk = self.admission().answer_from_disk(deadline).await?;
        let mut share = self.admission().answer(deadline).await?;
        let (mut keys, mut bytes) = (Vec::new(), ANSWER_SPARE_BYTES);
        for (key, head) in found {
            // The key's first message may have left the queue in the meantime.
            let Some(head) = self.broker().peeked_message(id, head, deadline).await? else {
                continue;
            };
            let key = waiting_key(key, head.into_public(true)?);
            let with_it = bytes + key.encoded_len() + FIELD_BYTES;
            if with_it > ANSWER_BYTES_MAX {
                break;
            }
            bytes = with_it;
            keys.push(key);
        }
        share.shrink_to(bytes);
        Ok((v1::ListKeysResponse { keys, total }, share))
    }

    async fn walk_keys(&self, queue: QueueId, first: &mut TopKeys) {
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

/// The bytes that [`v1::Properties::ordering_key_text`] spells as `text`.
fn binary_key(text: &str) -> Option<Vec<u8>> {
    let digits = text.strip_prefix("0x")?;
    let byte = |at: usize| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
    (0..digits.len()).step_by(2).map(byte).collect()
}

fn listed(state: &State, queue: QueueId, key: KeyHash) -> Option<(KeyView, Peeked)> {
    let key = state.key(queue, key)?;
    let head = state.peek(queue, None, key.head, 1).pop();
    Some((key, head.filter(|head| head.offset == key.head)?))
}

fn waiting_key(key: KeyView, head: v1::PeekedMessage) -> v1::WaitingKey {
    let properties = head.message.as_ref().and_then(|it| it.properties.as_ref());
    v1::WaitingKey {
        key: properties.map_or_else(String::new, v1::Properties::ordering_key_text),
        waiting: key.waiting,
        since: key.since.map(public::timestamp),
        head: Some(head),
    }
}

/// The sort order of keys, lowest first: (waiting messages or 0 if not sorted by them, start of the wait, first message's offset, key).
type Rank = (Reverse<u64>, Option<WallTime>, Offset, KeyHash);

/// Keeps the keys that rank first among those added.
struct TopKeys {
    /// Whether to list only keys that are blocked by a parked message.
    held_only: bool,
    order: KeyOrder,
    keys_max: usize,
    /// A max-heap, so the key that ranks last is dropped first.
    ranks: BinaryHeap<Rank>,
    total: u64,
}

impl TopKeys {
    fn new(request: &v1::ListKeysRequest) -> Result<Self, Problem> {
        let keys_max = request.max_keys.unwrap_or(LISTED_KEYS_DEFAULT);
        check::within(keys_max, 1..=LISTED_KEYS_MAX, "max_keys")?;
        let order = KeyOrder::try_from(request.order).map_err(|_| {
            let must = format!("LONGEST_WAIT or MOST_MESSAGES, it is {}", request.order);
            Problem::invalid_field("order", must)
        })?;
        Ok(Self {
            held_only: request.held_only,
            order,
            keys_max: keys_max as usize,
            ranks: BinaryHeap::new(),
            total: 0,
        })
    }

    fn add(&mut self, keys: impl IntoIterator<Item = KeyView>) {
        let held_only = self.held_only;
        for key in keys.into_iter().filter(|key| key.is_held || !held_only) {
            let messages = match self.order {
                KeyOrder::Unspecified | KeyOrder::LongestWait => 0,
                KeyOrder::MostMessages => key.waiting,
            };
            self.total += 1;
            self.ranks
                .push((Reverse(messages), key.since, key.head, key.key));
            if self.ranks.len() > self.keys_max {
                self.ranks.pop();
            }
        }
    }

    fn into_keys(self) -> impl Iterator<Item = KeyHash> {
        let ranks = self.ranks.into_sorted_vec().into_iter();
        ranks.map(|(.., key)| key)
    }
}
