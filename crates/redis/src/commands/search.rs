//! `LREM` and `LPOS`. The state machine knows no bodies, so this node searches the list first.

use bytes::Bytes;
use ticketrail_broker::Action;
use ticketrail_core::End;
use ticketrail_core::command::MessageRef;

use super::arguments::Arguments;
use super::plan::{Parsed, Plan, Step, on};
use crate::error::Error;
use crate::reply::Reply;

/// A search for the elements with one body.
pub(crate) struct Search {
    pub(crate) name: String,
    pub(crate) body: Bytes,
    pub(crate) from: End,
    /// How many matches it needs.
    pub(crate) count: u64,
    pub(crate) compared_max: u64,
    /// `None` if the matches are removed.
    places: Option<Places>,
}

/// The matches whose places are the reply.
#[derive(Clone, Copy)]
struct Places {
    skipped: usize,
    is_array: bool,
}

impl Search {
    pub(crate) fn removes(&self) -> bool {
        self.places.is_none()
    }

    /// The rest of the command, given the matches and their distances from the end.
    pub(crate) fn step(&self, matches: Vec<(u64, MessageRef)>) -> Step {
        let (distances, elements): (Vec<_>, Vec<_>) = matches.into_iter().unzip();
        let Some(Places { skipped, is_array }) = self.places else {
            let remove = (!elements.is_empty()).then(|| on(&self.name, Action::Remove(elements)));
            return Step::count(remove.into_iter().collect());
        };
        let needs_length = self.from == End::Right;
        let summarize = needs_length.then(|| on(&self.name, Action::Summarize));
        Step::new(summarize.into_iter().collect(), move |answers| {
            let length = needs_length.then(|| answers.length(false)).transpose()?;
            let places = distances.iter().skip(skipped).filter_map(|distance| {
                length.map_or(Some(*distance), |length| length.checked_sub(distance + 1))
            });
            let mut places = places.map(Reply::count);
            Ok(match is_array {
                true => Reply::array(places),
                false => places.next().unwrap_or(Reply::Null),
            })
        })
    }
}

pub(super) fn remove(arguments: &mut Arguments<'_>) -> Parsed {
    let (name, count) = (arguments.name()?, arguments.integer()?);
    Ok(Plan::Search(Search {
        name,
        body: arguments.word()?.clone(),
        from: end_of(count),
        count: or_all(count),
        compared_max: u64::MAX,
        places: None,
    }))
}

pub(super) fn position(arguments: &mut Arguments<'_>) -> Parsed {
    let (name, body) = (arguments.name()?, arguments.word()?.clone());
    let (mut rank, mut count, mut compared_max) = (1, None, 0);
    while arguments.has_more() {
        if arguments.option("rank", 1) {
            rank = arguments.integer()?;
            if rank == 0 {
                return Err(Error::invalid(
                    "RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list",
                ));
            }
        } else if arguments.option("count", 1) {
            count = Some(arguments.at_least(0, "COUNT can't be negative")?);
        } else if arguments.option("maxlen", 1) {
            compared_max = arguments.at_least(0, "MAXLEN can't be negative")?;
        } else {
            return Err(Error::SYNTAX);
        }
    }
    let skipped = rank.unsigned_abs() - 1;
    Ok(Plan::Search(Search {
        name,
        body,
        from: end_of(rank),
        count: count.map_or(1, or_all).saturating_add(skipped),
        compared_max: or_all(compared_max),
        places: Some(Places {
            skipped: skipped as usize,
            is_array: count.is_some(),
        }),
    }))
}

fn end_of(signed: i64) -> End {
    if signed < 0 { End::Right } else { End::Left }
}

fn or_all(count: i64) -> u64 {
    match count {
        0 => u64::MAX,
        _ => count.unsigned_abs(),
    }
}
