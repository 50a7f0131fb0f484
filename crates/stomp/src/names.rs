//! The names of destinations. A temporary one belongs to its connection, and other clients know it by a longer name.

use std::collections::BTreeSet;

use ticketrail_destinations::{Destination, DestinationKind, Refusal, RefusalKind};

use crate::frame::Result;

const PREFIXES: [(&str, DestinationKind); 4] = [
    ("/queue/", DestinationKind::Queue),
    ("/topic/", DestinationKind::Topic),
    ("/remote-temp-queue/", DestinationKind::TemporaryQueue),
    ("/remote-temp-topic/", DestinationKind::TemporaryTopic),
];
const OWN_PREFIXES: [(&str, DestinationKind); 2] = [
    ("/temp-queue/", DestinationKind::TemporaryQueue),
    ("/temp-topic/", DestinationKind::TemporaryTopic),
];
/// The temporary destinations of one connection, which live as long as it does, and the bytes of each name.
const TEMPORARY_MAX: usize = 10_000;
const TEMPORARY_BYTES_MAX: usize = 200;

pub(crate) struct Names {
    /// The connection's id.
    pub(crate) connection: String,
    temporary: BTreeSet<Destination>,
    /// The temporary destinations that the current frame is the first to name.
    pub(crate) new: Vec<Destination>,
}

impl Names {
    pub(crate) fn new() -> Self {
        let connection = format!("ID:stomp-{:032x}", rand::random::<u128>());
        Self {
            connection,
            temporary: BTreeSet::new(),
            new: Vec::new(),
        }
    }

    /// A name without a prefix is a queue's. Java's options behind a `?` do not count.
    pub(crate) fn read(&mut self, given: &str) -> Result<Destination> {
        let names = given.split('?').next().unwrap_or_default().split(',');
        let mut parts = names
            .map(|name| self.read_one(name.trim()))
            .collect::<Result<Vec<_>>>()?;
        if parts.len() == 1 {
            return Ok(parts.remove(0));
        }
        let names = Vec::from_iter(parts.iter().map(Destination::to_string));
        Ok(DestinationKind::Queue.named(names.join(",")))
    }

    /// Whether a name says what kind of destination it is.
    pub(crate) fn has_prefix(name: &str) -> bool {
        (PREFIXES.iter().chain(&OWN_PREFIXES)).any(|(prefix, _)| name.starts_with(prefix))
    }

    fn read_one(&mut self, given: &str) -> Result<Destination> {
        let without =
            |&(prefix, kind): &(&str, DestinationKind)| Some((kind, given.strip_prefix(prefix)?));
        let Some((kind, name)) = OWN_PREFIXES.iter().find_map(without) else {
            let (kind, name) = PREFIXES
                .iter()
                .find_map(without)
                .unwrap_or((DestinationKind::Queue, given));
            return Ok(kind.named(name));
        };
        let own = kind.named(format!("{}:{name}", self.connection));
        if !self.temporary.contains(&own) {
            if self.temporary.len() == TEMPORARY_MAX || name.len() > TEMPORARY_BYTES_MAX {
                let text = format!(
                    "a connection may have {TEMPORARY_MAX} temporary destinations, with names of up to {TEMPORARY_BYTES_MAX} bytes; use one for all replies"
                );
                return Err(Refusal::new(RefusalKind::Destination, text));
            }
            self.temporary.insert(own.clone());
            self.new.push(own.clone());
        }
        Ok(own)
    }

    pub(crate) fn write(&self, destination: &Destination) -> String {
        let (prefixes, name) = match self.temporary.contains(destination) {
            true => (
                &OWN_PREFIXES[..],
                &destination.name[self.connection.len() + 1..],
            ),
            false => (&PREFIXES[..], &*destination.name),
        };
        let found = prefixes.iter().find(|(_, kind)| *kind == destination.kind);
        format!("{}{name}", found.map_or("", |(prefix, _)| prefix))
    }
}
