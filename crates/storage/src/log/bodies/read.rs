//! Reads ranges of bodies, whether they are in the cache, in log segments or in body segments.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::RangeInclusive;

use bytes::Bytes;

use super::layers::Layer;
use crate::error::StorageError;
use crate::log::reader::{READ_BYTES_MAX, Stretch};
use crate::log::segment::EntryLocation;
use crate::log::shared::Shared;
use crate::log::state::State;

/// The maximum bytes that one call returns, whatever it asks for.
const BYTES_MAX: usize = 16 << 20;
/// The maximum entries per call: they are looked up under the log's lock.
const ENTRIES_MAX: usize = 4096;

pub(crate) fn read_bodies(
    shared: &Shared,
    range: RangeInclusive<u64>,
    bytes_max: usize,
) -> Result<Vec<(u64, Bytes)>, StorageError> {
    let planned = plan(&shared.lock(), range, bytes_max.min(BYTES_MAX));
    let mut found = Vec::with_capacity(planned.len());
    let mut stretch: Option<Stretch> = None;
    for (index, source) in planned {
        let place = match source {
            Found::InMemory(payload) => {
                read_into(&mut found, stretch.take())?;
                found.push((index, payload));
                continue;
            }
            Found::At(place) => place,
        };
        match &mut stretch {
            Some(stretch) if stretch.takes(&place, READ_BYTES_MAX) => stretch.add(index, place),
            _ => {
                read_into(&mut found, stretch.take())?;
                stretch = Some(Stretch::of(index, place));
            }
        }
    }
    read_into(&mut found, stretch)?;
    Ok(found)
}

fn read_into(found: &mut Vec<(u64, Bytes)>, stretch: Option<Stretch>) -> Result<(), StorageError> {
    if let Some(stretch) = stretch {
        let records = stretch.read()?.into_iter();
        found.extend(records.map(|record| (record.index, record.payload)));
    }
    Ok(())
}

enum Found {
    InMemory(Bytes),
    At(EntryLocation),
}

/// A place in which entries are stored.
enum Source<'a> {
    Memory,
    Log,
    Bodies(&'a Layer),
}

impl Source<'_> {
    /// The first entry at or after an index.
    fn next(&self, state: &State, from: u64) -> Option<u64> {
        match self {
            Self::Memory => {
                let first = state.cache.first_index()?.max(from);
                state.cache.get(first).map(|_| first)
            }
            Self::Log => state.served_bodies().into_iter().find_map(|served| {
                let from = Some(from.max(served.start)).filter(|from| *from < served.end)?;
                let next = state.table.reaching(from)?.first_index.max(from);
                (next < served.end).then_some(next)
            }),
            Self::Bodies(layer) => {
                let indexes = &layer.reaching(from)?.indexes;
                let nth = indexes.partition_point(|index| *index < from);
                indexes.get(nth).copied()
            }
        }
    }
}

/// The indexes in `range` whose bodies are stored anywhere, ascending and without duplicates.
pub(crate) fn stored(state: &State, range: RangeInclusive<u64>) -> impl Iterator<Item = u64> {
    let (from, last) = range.into_inner();
    let mut sources = vec![Source::Memory, Source::Log];
    sources.extend(state.bodies.by_index.iter().map(Source::Bodies));
    let mut heads: BinaryHeap<Reverse<(u64, usize)>> = sources
        .iter()
        .enumerate()
        .filter_map(|(nth, source)| Some(Reverse((source.next(state, from)?, nth))))
        .collect();
    let merged = std::iter::from_fn(move || {
        let Reverse((index, nth)) = heads.pop()?;
        let next = sources[nth].next(state, index + 1);
        heads.extend(next.map(|next| Reverse((next, nth))));
        Some(index)
    });
    let mut previous = None;
    merged
        .take_while(move |index| *index <= last)
        .filter(move |index| previous.replace(*index) != Some(*index))
}

fn plan(state: &State, range: RangeInclusive<u64>, bytes_max: usize) -> Vec<(u64, Found)> {
    let find = |index| match state.cache.get(index) {
        Some(record) => Some((index, Found::InMemory(record.payload.clone()))),
        None => Some((index, Found::At(state.locate_body(index)?))),
    };
    let (mut planned, mut bytes) = (Vec::new(), 0);
    for (index, found) in stored(state, range).filter_map(find).take(ENTRIES_MAX) {
        bytes += found.bytes();
        if !planned.is_empty() && bytes > bytes_max {
            break;
        }
        planned.push((index, found));
    }
    planned
}

impl Found {
    fn bytes(&self) -> usize {
        match self {
            Self::InMemory(payload) => payload.len(),
            Self::At(place) => place.payload_bytes(),
        }
    }
}
