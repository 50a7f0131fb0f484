use bytes::Bytes;
use prost::Message as _;

use super::entry::check_version;
use super::error::DecodeError;
use super::kept_bodies::{KEPT, decode_kept};
use super::message::correction_of;
use crate::store;
use crate::store::command::Kind;

/// The message bodies of one entry, found by the place of their command and their place in it. Holds
/// slices of the entry's payload, and so keeps it in memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bodies {
    /// By ascending place of the command and item.
    publishes: Vec<PublishBodies>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct PublishBodies {
    place: u32,
    /// Item index of the first message: above 0 if earlier ones were not kept.
    first_item: u32,
    runs: Vec<RunRoute>,
    messages: Vec<Bytes>,
}

/// How neighbouring messages of a publish were addressed.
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
    /// Item `item` of the publish or transaction at `place`; none where there is no such item.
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

    /// Each message, with the place of its command and its index in that command.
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

    /// Adds the publish at `place`; places come in ascending order.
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

    /// Adds what is kept of a publish, behind what was added before. False if it does not come in order.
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

/// The bodies of an entry's payload, or of what is kept of it, without building the commands for the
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

/// How the runs of a publish were addressed, their ends checked against the number of messages.
fn run_routes(publish: &store::Publish) -> Result<Vec<RunRoute>, DecodeError> {
    let mut end = 0_u64;
    let mut routes = Vec::with_capacity(publish.runs.len());
    for run in &publish.runs {
        end += u64::from(run.count);
        // Past u32 the counts cannot match any number of messages that fits into an entry.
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
