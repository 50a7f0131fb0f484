//! A stream cuts nothing early and keeps nothing beyond its limits. Its offsets and the times of its messages never go back.

use std::collections::BTreeMap;

use ticketrail_core::{Offset, WallTime};

use super::Violation;

/// What a stream is to keep.
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    /// Each message for so long.
    pub age_ms: Option<u64>,
    /// So many.
    pub messages: Option<u64>,
    /// So much.
    pub bytes: Option<u64>,
}

impl Limits {
    /// The lower one of each.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let lower = |one: Option<u64>, other| one.into_iter().chain(other).min();
        Self {
            age_ms: lower(self.age_ms, other.age_ms),
            messages: lower(self.messages, other.messages),
            bytes: lower(self.bytes, other.bytes),
        }
    }
}

/// What a stream keeps after an entry.
#[derive(Clone, Copy, Debug, Default)]
pub struct Kept {
    /// From this offset.
    pub first: Offset,
    /// Up to this one, which the next message gets.
    pub end: Offset,
    /// Their bytes.
    pub bytes: u64,
    /// Replicated time.
    pub now: WallTime,
    /// The limits that the entry left.
    pub limits: Limits,
}

/// One stream, entry by entry.
pub struct Retention {
    /// No message has more bytes.
    largest: u64,
    before: Kept,
    times: BTreeMap<Offset, WallTime>,
}

impl Retention {
    /// A new stream, whose messages have at most so many bytes.
    #[must_use]
    pub fn new(largest: u64) -> Self {
        Self {
            largest,
            before: Kept::default(),
            times: BTreeMap::new(),
        }
    }

    /// The offset that the next message got before this entry.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.before.end
    }

    /// A message came to the stream with an entry of the time `now`, and says that it was published at a time.
    ///
    /// # Errors
    /// That is another time.
    pub fn came(&mut self, offset: Offset, at: WallTime, now: WallTime) -> Result<(), Violation> {
        self.times.insert(offset, at);
        match at == now {
            true => Ok(()),
            false => Err(format!("offset {offset} came at {now:?} and says {at:?}")),
        }
    }

    /// What is kept after the next entry. `meanwhile` are the lowest limits that its commands set; a purge is one of 0 messages.
    ///
    /// # Errors
    /// Something is back, was cut early, or should have been cut.
    pub fn after(&mut self, index: u64, kept: Kept, meanwhile: Limits) -> Result<(), Violation> {
        let before = std::mem::replace(&mut self.before, kept);
        let lowest = meanwhile.and(before.limits).and(kept.limits);
        let wrong = if kept.first < before.first || kept.end < before.end.max(kept.first) {
            "goes back"
        } else if kept.first > before.first && !self.may_cut(kept, lowest) {
            "cuts early"
        } else if self.keeps_too_much(kept) {
            "keeps too much"
        } else {
            return Ok(());
        };
        Err(format!(
            "a stream {wrong} at entry {index}: from {before:?} to {kept:?}"
        ))
    }

    /// Whether the last message that was cut had to go; then so had those before it.
    fn may_cut(&self, kept: Kept, limits: Limits) -> bool {
        let last = Offset(kept.first.0 - 1);
        let is_passed = |max: Option<u64>, there: u64| max.is_some_and(|max| there > max);
        limits.messages == Some(0)
            || is_passed(limits.messages, kept.end.0 - last.0)
            || is_passed(limits.bytes, kept.bytes + self.largest)
            || self.is_old(last, kept.now, limits)
    }

    fn keeps_too_much(&self, kept: Kept) -> bool {
        let (count, limits) = (kept.end.0 - kept.first.0, kept.limits);
        limits.messages.is_some_and(|max| count > max)
            || limits.bytes.is_some_and(|max| kept.bytes > max)
            || self.is_old(kept.first, kept.now, limits)
    }

    fn is_old(&self, offset: Offset, now: WallTime, limits: Limits) -> bool {
        let end = self.times.get(&offset).zip(limits.age_ms);
        end.is_some_and(|(at, age_ms)| at.plus_ms(age_ms) <= now)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    const NONE: Limits = Limits {
        age_ms: None,
        messages: None,
        bytes: None,
    };

    /// Three messages of 10 bytes came at the times 0, 100 and 200. Then an entry leaves those from `first` on.
    fn after(first: u64, now: u64, limits: Limits, meanwhile: Limits) -> Result<(), Violation> {
        let mut retention = Retention::new(10);
        let kept = |first, end: u64, now, limits| Kept {
            first: Offset(first),
            end: Offset(end),
            bytes: 10 * (end - first),
            now: WallTime(now),
            limits,
        };
        for offset in 0..3 {
            let at = WallTime(100 * offset);
            retention.came(Offset(offset), at, at).unwrap();
            let kept = kept(0, offset + 1, at.0, NONE);
            retention.after(offset, kept, NONE).unwrap();
        }
        retention.after(3, kept(first, 3, now, limits), meanwhile)
    }

    #[test]
    fn a_cut_that_is_early_or_late_is_told_for_each_limit() {
        let (age_ms, messages, bytes) = (Some(1_000), Some(2), Some(25));
        for limits in [
            Limits { age_ms, ..NONE },
            Limits { messages, ..NONE },
            Limits { bytes, ..NONE },
        ] {
            after(1, 1_099, limits, NONE).unwrap();
            after(1, 1_099, NONE, limits).unwrap();
            let told = |first| after(first, 1_099, limits, NONE).unwrap_err();
            assert!(told(0).contains("keeps too much"));
            assert!(told(2).contains("cuts early"));
        }
        after(2, 1_100, Limits { age_ms, ..NONE }, NONE).unwrap();
    }

    #[test]
    fn without_a_limit_only_a_purge_cuts() {
        let messages = Some(0);
        after(3, 200, NONE, Limits { messages, ..NONE }).unwrap();
        assert!(after(1, u64::MAX, NONE, NONE).is_err());
    }

    #[test]
    fn an_end_that_goes_back_and_a_wrong_time_are_told() {
        let mut retention = Retention::new(10);
        let kept = Kept {
            end: Offset(1),
            ..Kept::default()
        };
        retention.after(1, kept, NONE).unwrap();
        assert!(retention.after(2, Kept::default(), NONE).is_err());
        assert!(retention.came(Offset(0), WallTime(4), WallTime(5)).is_err());
    }
}
