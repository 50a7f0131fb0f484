//! When a schedule is due. Everything here is a pure function of a recurrence and a time.
//!
//! Start at [`Calendar`]. `expression` matches civil times, and `zone` turns them into instants. `fields` reads what the parser does not.

mod expression;
mod fields;
#[cfg(test)]
mod tests;
mod zone;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use ticketrail_core::{Recurrence, WallTime};
use ticketrail_proto::error::Problem;

use self::expression::Expression;
use self::zone::Zone;

/// How many parsed expressions are cached. Each takes about 6 KiB.
const CACHED_MAX: usize = 2_048;

/// Parsed expressions by their text. Parsing is slow, and many schedules share few expressions.
static EXPRESSIONS: Mutex<BTreeMap<String, Arc<Expression>>> = Mutex::new(BTreeMap::new());

/// The occurrences of a recurrence.
#[derive(Clone, Debug)]
pub(crate) enum Calendar {
    Cron(Arc<Expression>, Zone),
    Interval { ms: u64 },
}

/// Consecutive occurrences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) count: u64,
    pub(crate) last: WallTime,
    /// The occurrence after `last`.
    pub(crate) next: Option<WallTime>,
}

impl Calendar {
    /// # Errors
    /// The expression is invalid or never fires, or the zone is unknown. The field is `cron` or `zone`.
    pub(crate) fn new(recurrence: &Recurrence) -> Result<Self, Problem> {
        Ok(match recurrence {
            Recurrence::Cron { expression, zone } => {
                Self::Cron(self::expression(expression)?, Zone::new(zone)?)
            }
            Recurrence::Interval { ms } => Self::Interval { ms: *ms },
        })
    }

    /// The first occurrence after `time`. An interval counts from `time`.
    pub(crate) fn after(&self, time: WallTime) -> Option<WallTime> {
        match self {
            Self::Cron(expression, zone) => zone.after(expression, time),
            Self::Interval { ms } => time.0.checked_add(*ms).map(WallTime),
        }
    }

    /// The first occurrence after `time`, in the series that has the occurrence `first`.
    pub(crate) fn first_after(&self, first: WallTime, time: WallTime) -> Option<WallTime> {
        match self {
            _ if first > time => Some(first),
            Self::Cron(..) => self.after(time),
            Self::Interval { .. } => self.run(first, time, u64::MAX).next,
        }
    }

    /// The occurrences from `first` up to the time `until`: at least `first` itself, and at most `count_max`. The work grows with their
    /// number, unless [`Self::is_interval`].
    pub(crate) fn run(&self, first: WallTime, until: WallTime, count_max: u64) -> Run {
        let (mut count, mut last) = (1, first);
        if let Self::Interval { ms } = self {
            let further = until.0.saturating_sub(first.0).checked_div(*ms);
            let further = further.unwrap_or(0).min(count_max.saturating_sub(1));
            (count, last) = (further + 1, first.plus_ms(further * ms));
        }
        let mut next = self.after(last);
        while let Some(time) = next.filter(|time| *time <= until && count < count_max) {
            (count, last, next) = (count + 1, time, self.after(time));
        }
        Run { count, last, next }
    }

    pub(crate) fn is_interval(&self) -> bool {
        matches!(self, Self::Interval { .. })
    }
}

/// The first occurrence of a recurrence that begins at `now`.
pub(crate) fn first_occurrence(
    recurrence: &Recurrence,
    now: WallTime,
) -> Result<WallTime, Problem> {
    let first = Calendar::new(recurrence)?.after(now);
    first.ok_or_else(|| Problem::field_must("cron", "match a time in the future"))
}

/// Whether a recurrence has a range such as `23-6`, which releases before 0.5.0 refuse.
pub(crate) fn has_wrapping_range(recurrence: &Recurrence) -> bool {
    matches!(recurrence, Recurrence::Cron { expression, .. } if fields::unwrapped(expression).is_some())
}

/// What a recurrence probably does not mean, as sentences.
pub(crate) fn warnings(recurrence: &Recurrence) -> Vec<String> {
    match recurrence {
        Recurrence::Cron { expression, .. } => fields::long_steps(expression),
        Recurrence::Interval { .. } => Vec::new(),
    }
}

/// Parses an expression, or finds it in the cache.
fn expression(text: &str) -> Result<Arc<Expression>, Problem> {
    let lock = || EXPRESSIONS.lock().expect("no panic under this lock");
    if let Some(known) = lock().get(text) {
        return Ok(Arc::clone(known));
    }
    let parsed = Arc::new(Expression::new(text)?);
    let mut cache = lock();
    if cache.len() >= CACHED_MAX {
        cache.clear();
    }
    cache.insert(text.to_owned(), Arc::clone(&parsed));
    Ok(parsed)
}
