//! Parses a file while skipping its invalid parts, so that all mistakes can be reported at once.

use std::collections::BTreeMap;
use std::mem;
use std::ops::Range;

use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue, Deserializer, Error};

use super::mistake::Lines;

/// The maximum number of mistakes to look for: the file is read again after each.
const MISTAKES_MAX: usize = 20;

/// Mistakes by line number, one per line.
#[derive(Debug, Default)]
pub(super) struct Mistakes(BTreeMap<usize, String>);

impl Mistakes {
    pub(super) fn add(&mut self, line: usize, mistake: String) {
        self.0.entry(line).or_insert(mistake);
    }

    /// All mistakes in line order, if there are any.
    pub(super) fn in_words(&self) -> Option<String> {
        let lines = self.0.iter();
        let lines: Vec<String> = lines
            .map(|(line, mistake)| format!("line {line}: {mistake}"))
            .collect();
        (!lines.is_empty()).then(|| lines.join("\n  "))
    }
}

/// Parses the file, leaving out the queue settings, and the whole exchanges, bindings, schedules and policies, that have mistakes.
pub(super) fn read<T>(text: &str, lines: &Lines<'_>, mistakes: &mut Mistakes) -> T
where
    T: for<'de> Deserialize<'de> + Default,
{
    let mut add = |error: &Error| {
        let (line, mistake) = lines.in_words(error);
        mistakes.add(line, mistake);
    };
    let mut root = match DeTable::parse(text) {
        Ok(root) => root,
        Err(error) => {
            // Stop at a syntax error, since later errors may only be its consequences.
            add(&error);
            return T::default();
        }
    };
    for _ in 0..MISTAKES_MAX {
        let error = match T::deserialize(Deserializer::from(root.clone())) {
            Ok(read) => return read,
            Err(error) => error,
        };
        add(&error);
        let place = error.span().unwrap_or_default();
        // Drop only the wrong setting of a queue. Anything else is dropped whole, since it has required fields.
        let queues = root.get_ref().get("queues");
        let is_setting = queues.is_some_and(|queues| has(queues, &place));
        let depth = 1 + usize::from(is_setting);
        if !take_out(root.get_mut(), &place, depth) {
            break;
        }
    }
    T::default()
}

/// Removes the innermost entry that contains the span `place`, descending at most `depth` levels. Returns whether one was removed.
fn take_out(table: &mut DeTable<'_>, place: &Range<usize>, depth: usize) -> bool {
    let mut parts = table.iter();
    let found = parts.find(|(key, value)| key.span() == *place || has(value, place));
    let Some(key) = found.map(|(key, _)| key.clone()) else {
        return false;
    };
    let is_done = match table.get_mut(&key).map(Spanned::get_mut) {
        Some(DeValue::Table(below)) if depth > 0 => take_out(below, place, depth - 1),
        Some(DeValue::Array(array)) if depth > 0 => {
            let before = array.len();
            let parts = mem::replace(array, DeArray::new()).into_iter();
            *array = parts.filter(|part| !has(part, place)).collect();
            array.len() < before
        }
        _ => false,
    };
    is_done || table.remove(&key).is_some()
}

/// Whether `place`, the span of an error, is the span of `value` or of a key or value nested in it.
fn has(value: &Spanned<DeValue<'_>>, place: &Range<usize>) -> bool {
    let is_below = match value.get_ref() {
        DeValue::Table(table) => table
            .iter()
            .any(|(key, value)| key.span() == *place || has(value, place)),
        DeValue::Array(array) => array.iter().any(|part| has(part, place)),
        _ => false,
    };
    is_below || value.span() == *place
}
