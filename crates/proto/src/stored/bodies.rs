use bytes::Bytes;
use prost::Message as _;

use super::entry::check_version;
use super::error::DecodeError;
use super::kept_bodies::{KEPT, decode_kept};
use super::message::correction_of;
use crate::store;
use crate::store::command::Kind;

/// The message bodies of one entry, addressed by `place` (the command's index in the entry) and `item` (the message's index in the
/// command). Holds slices of the entry's payload, and so keeps the payload in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bodies {
    /// Sorted by the command's index in the entry, then by the index of the first message.
    publishes: Vec<PublishBodies>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct PublishBodies {
    place: u32,
    /// The index in its publish of the first message stored here; above 0 if compaction dropped earlier messages.
    first_item: u32,
    runs: Vec<RunRoute>,
    messages: Vec<Bytes>,
}

/// The exchange and routing key shared by a run of consecutive messages in a publish.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RunRoute {
    /// The index of the first message after the run, counted from the first one stored here.
    end: u32,
    exchange: String,
    routing_key: String,
}

/// One message as it was published.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredBody<'a> {
    /// The exchange that it was published to; empty for the default one.
    pub exchange: &'a str,
    /// The routing key that it was published with.
    pub routing_key: &'a str,
    /// Its encoded `StoredMessage`.
    pub message: &'a Bytes,
}

impl StoredBody<'_> {
    /// The exchange and the routing key that consumers see. A corrected message has those of the dead letter that it replaced.
    #[must_use]
    pub fn published_to(&self) -> (String, String) {
        match correction_of(self.message) {
            Some(correction) => (correction.exchange, correction.routing_key),
            None => (self.exchange.to_owned(), self.routing_key.to_owned()),
        }
    }
}

impl Bodies {
    /// Message number `item` of the publish or transaction at index `place` in the entry, if it exists.
    #[must_use]
    pub fn get(&self, place: u32, item: u32) -> Option<StoredBody<'_>> {
        let after = self
            .publishes
            .partition_point(|publish| (publish.place, publish.first_item) <= (place, item));
        let publish = self.publishes.get(after.checked_sub(1)?)?;
        if publish.place != place {
            return None;
        }
        let nth = item - publish.first_item;
        let message = publish.messages.get(nth as usize)?;
        let run = publish.runs.partition_point(|run| run.end <= nth);
        let run = publish.runs.get(run)?;
        Some(StoredBody {
            exchange: &run.exchange,
            routing_key: &run.routing_key,
            message,
        })
    }

    /// Iterates over the messages, as (command's index in the entry, message's index in the command, body).
    pub fn iter(&self) -> impl Iterator<Item = (u32, u32, StoredBody<'_>)> {
        self.publishes.iter().flat_map(move |publish| {
            let items = (publish.first_item..=u32::MAX).take(publish.messages.len());
            items
                .filter_map(move |item| Some((publish.place, item, self.get(publish.place, item)?)))
        })
    }

    /// Whether there are no messages.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.publishes.is_empty()
    }

    /// Adds the messages of the command at index `place` in the entry. Commands must be added in ascending order.
    pub(crate) fn add(&mut self, place: u32, runs: Vec<RunRoute>, messages: Vec<Bytes>) {
        // A transaction may have only settlements, and no messages.
        if messages.is_empty() {
            return;
        }
        self.publishes.push(PublishBodies {
            place,
            first_item: 0,
            runs,
            messages,
        });
    }

    /// Appends a run of messages that compaction kept. Returns false if the run is empty, out of range or out of order.
    pub(super) fn add_kept(&mut self, run: store::KeptRun) -> bool {
        let (place, first_item) = (run.place, run.first_item);
        let Ok(count) = u32::try_from(run.messages.len()) else {
            return false;
        };
        let follows = self.publishes.last().is_none_or(|last| {
            let end = u64::from(last.first_item) + last.messages.len() as u64;
            (last.place, end) <= (place, u64::from(first_item))
        });
        if count == 0 || !follows || first_item.checked_add(count - 1).is_none() {
            return false;
        }
        self.publishes.push(PublishBodies {
            place,
            first_item,
            runs: vec![RunRoute {
                end: count,
                exchange: run.exchange,
                routing_key: run.routing_key,
            }],
            messages: run.messages,
        });
        true
    }
}

/// Decodes only the message bodies from an entry's payload, whether whole or compacted, without building the commands for the
/// state machine.
///
/// # Errors
/// When the bytes are not an entry of a known version.
pub fn decode_bodies(payload: Bytes) -> Result<Bodies, DecodeError> {
    if payload.first() == Some(&KEPT) {
        return decode_kept(payload.slice(1..));
    }
    let mut bodies = Bodies::default();
    let entry = store::Entry::decode(payload).map_err(DecodeError::malformed("Entry"))?;
    check_version(entry.version)?;
    for (place, mut command) in (0..).zip(entry.commands) {
        if let Some((runs, messages)) = take_bodies(&mut command)? {
            bodies.add(place, runs, messages);
        }
    }
    Ok(bodies)
}

/// The messages of a command, and how they were addressed.
type RoutedMessages = (Vec<RunRoute>, Vec<Bytes>);

/// Takes the messages out of a command. This is the only place that knows which commands have any.
pub(crate) fn take_bodies(
    command: &mut store::Command,
) -> Result<Option<RoutedMessages>, DecodeError> {
    let publish = match &mut command.kind {
        Some(Kind::Publish(publish)) => Some(publish),
        Some(Kind::Transact(transact)) => transact.publish.as_mut(),
        _ => None,
    };
    let Some(publish) = publish else {
        return Ok(None);
    };
    let runs = run_routes(publish)?;
    Ok(Some((runs, std::mem::take(&mut publish.messages))))
}

/// The exchange and routing key of each run of a publish. Fails unless the runs' counts add up to the number of messages.
fn run_routes(publish: &store::Publish) -> Result<Vec<RunRoute>, DecodeError> {
    let mut end = 0_u64;
    let mut routes = Vec::with_capacity(publish.runs.len());
    for run in &publish.runs {
        end += u64::from(run.count);
        // Saturating is safe: no entry holds more than `u32::MAX` messages, so the check below then fails anyway.
        routes.push(RunRoute {
            end: u32::try_from(end).unwrap_or(u32::MAX),
            exchange: run.exchange.clone(),
            routing_key: run.routing_key.clone(),
        });
    }
    if end == publish.messages.len() as u64 {
        Ok(routes)
    } else {
        Err(DecodeError::MessageCount {
            messages: publish.messages.len(),
            counted: end,
        })
    }
}
