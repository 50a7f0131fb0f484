//! A time zone, and what daylight saving does to the times of an expression.

use jiff::Timestamp;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use ticketrail_core::WallTime;
use ticketrail_hints::nearest_name;
use ticketrail_proto::error::Problem;

use super::expression::Expression;

/// A zone of the database that is compiled into this program. The host's database is never read.
#[derive(Clone, Debug)]
pub(crate) struct Zone(TimeZone);

impl Zone {
    pub(super) fn new(name: &str) -> Result<Self, Problem> {
        let zone = TimeZoneDatabase::bundled().get(name).ok();
        // The database ignores case, but each zone must have one spelling, or equal settings would differ.
        let zone = zone.filter(|zone| zone.iana_name() == Some(name));
        zone.map(Self).ok_or_else(|| unknown(name))
    }

    /// The first occurrence after `time`. A civil time that is skipped occurs at the end of the gap. One that is repeated occurs the
    /// first time, and also the second time if the hour is a wildcard.
    pub(super) fn after(&self, expression: &Expression, time: WallTime) -> Option<WallTime> {
        let second = |second| Timestamp::from_second(second).ok();
        let wall = |at: Timestamp| u64::try_from(at.as_millisecond()).ok().map(WallTime);
        // Each round searches from `from` on, with the offset that the zone has at `base`.
        let mut base = second((time.0 / 1_000).cast_signed())?;
        let mut from = second(base.as_second() + 1)?;
        loop {
            let offset = self.0.to_offset(base);
            let civil = expression.first_from(offset.to_datetime(from))?;
            let at = offset.to_timestamp(civil).ok()?;
            let change = self.0.following(base).next();
            if let Some(change) = change.filter(|change| change.timestamp() <= at) {
                if civil < change.offset().to_datetime(change.timestamp()) {
                    return wall(change.timestamp());
                }
                (base, from) = (change.timestamp(), change.timestamp());
            } else if expression.has_wildcard_hour
                || self.0.to_ambiguous_timestamp(civil).earlier().ok()? == at
            {
                return wall(at);
            } else {
                (base, from) = (at, second(at.as_second() + 1)?);
            }
        }
    }
}

fn unknown(name: &str) -> Problem {
    let database = TimeZoneDatabase::bundled();
    let names: Vec<_> = database.available().collect();
    let names = || names.iter().map(|known| known.as_str());
    let city = name.rsplit('/').next().unwrap_or(name).replace(' ', "_");
    let has_city = |known: &&str| {
        let last = known.rsplit('/').next();
        last.is_some_and(|last| last.eq_ignore_ascii_case(&city))
    };
    let same = names().find(|known| known.eq_ignore_ascii_case(name));
    let nearest = same
        .or_else(|| names().find(has_city))
        .or_else(|| nearest_name(name, names()));
    let hint = match nearest {
        Some(nearest) => format!(" (did you mean `{nearest}`?)"),
        None => "; examples are `UTC` and `America/New_York`".to_owned(),
    };
    let name = name.escape_debug();
    let must = format!("the IANA name of a time zone, `{name}` is unknown{hint}");
    Problem::invalid_field("zone", must)
}
