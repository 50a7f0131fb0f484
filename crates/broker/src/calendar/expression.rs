//! A cron expression, which matches civil times. `croner` parses it and matches days; it knows no time zone.

use croner::parser::{CronParser, Year};
use croner::{Cron, CronError, Weekday};
use jiff::civil::{Date, DateTime, Time};
use ticketrail_proto::error::Problem;

use super::fields::{FIELDS, Field, unwrapped};

/// How far ahead a match is looked for. The rarest days, such as a 29 February that is a Monday, are up to 40 years apart.
const YEARS_MAX: i16 = 41;

/// A valid expression that matches some time.
#[derive(Debug)]
pub(crate) struct Expression {
    cron: Cron,
    /// The matching values, ascending.
    hours: Vec<i8>,
    minutes: Vec<i8>,
    seconds: Vec<i8>,
    /// Whether the hour begins with `*`.
    pub(super) has_wildcard_hour: bool,
}

impl Expression {
    pub(super) fn new(text: &str) -> Result<Self, Problem> {
        let cron = parse(text).map_err(|_| mistake(text))?;
        let pattern = &cron.pattern;
        let matching = |end: u8, matches: &dyn Fn(u32) -> Result<bool, CronError>| {
            let values = (0..end).filter(|value| matches((*value).into()) == Ok(true));
            values.map(u8::cast_signed).collect()
        };
        // The pattern has a name such as `@hourly` written out.
        let hour = pattern.as_str().split_whitespace().rev().nth(3);
        let expression = Self {
            hours: matching(24, &|hour| pattern.hour_match(hour)),
            minutes: matching(60, &|minute| pattern.minute_match(minute)),
            seconds: matching(60, &|second| pattern.second_match(second)),
            has_wildcard_hour: hour.is_some_and(|hour| hour.starts_with('*')),
            cron,
        };
        // An expression has no year, so any start will do.
        match expression.first_from(DateTime::constant(2000, 1, 1, 0, 0, 0, 0)) {
            Some(_) => Ok(expression),
            None => Err(Problem::field_must(
                "cron",
                format!(
                    "match a date that exists: `{}` never fires",
                    text.escape_debug()
                ),
            )),
        }
    }

    /// The first matching time at or after `from`.
    pub(super) fn first_from(&self, from: DateTime) -> Option<DateTime> {
        let (mut date, mut time) = (from.date(), from.time());
        while date.year() - from.year() <= YEARS_MAX {
            if self.cron.pattern.month_match(date.month() as u32) != Ok(true) {
                date = date.last_of_month();
            } else if let Some(time) = self.has_day(date).then(|| self.time_from(time)).flatten() {
                return Some(date.to_datetime(time));
            }
            (date, time) = (date.tomorrow().ok()?, Time::midnight());
        }
        None
    }

    fn has_day(&self, date: Date) -> bool {
        let weekday = Weekday::from_days_from_sunday(date.weekday().to_sunday_zero_offset() as u32);
        let (year, month, day) = (date.year().into(), date.month() as u32, date.day() as u32);
        self.cron.pattern.day_match(year, month, day, weekday) == Ok(true)
    }

    /// The first matching time of day at or after `from`.
    fn time_from(&self, from: Time) -> Option<Time> {
        let from = (from.hour(), from.minute(), from.second());
        for &hour in self.hours.iter().filter(|hour| **hour >= from.0) {
            let is_ahead = |minute: &&i8| (hour, **minute) >= (from.0, from.1);
            for &minute in self.minutes.iter().filter(is_ahead) {
                let mut seconds = self.seconds.iter();
                if let Some(&second) = seconds.find(|second| (hour, minute, **second) >= from) {
                    return Time::new(hour, minute, second, 0).ok();
                }
            }
        }
        None
    }
}

fn parse(text: &str) -> Result<Cron, CronError> {
    // Sloppy ranges are those like `5/15`, which many crons accept.
    let parser = CronParser::builder().year(Year::Disallowed);
    let parser = parser.sloppy_ranges(true).build();
    parser.parse(unwrapped(text).as_deref().unwrap_or(text))
}

/// Explains why an expression does not parse. The wrong field is the first that fails among wildcards.
fn mistake(text: &str) -> Problem {
    let given: Vec<&str> = text.split_whitespace().collect();
    let wrong_field = || {
        let first = FIELDS
            .len()
            .checked_sub(given.len())
            .filter(|it| *it <= 1)?;
        (first..).zip(&given).find_map(|(place, field)| {
            let mut alone = ["*"; FIELDS.len()];
            alone[place] = field;
            let Field { name, values, .. } = FIELDS[place];
            let field = field.escape_debug();
            parse(&alone.join(" ")).is_err().then(|| format!(
                "have a valid {name}, not `{field}`: the values are {values}, alone or as in `*`, `1,3`, `1-5` and `*/2`"
            ))
        })
    };
    let must = match given[..] {
        [name] if name.starts_with('@') => format!(
            "be @hourly, @daily, @weekly, @monthly or @yearly if it begins with @, not `{}`",
            name.escape_debug()
        ),
        _ => wrong_field().unwrap_or_else(|| format!(
            "have five fields, as in `0 2 * * MON-FRI` (minute, hour, day of the month, month, day of the week), or six with the second \
             first; it has {}",
            given.len()
        )),
    };
    Problem::field_must("cron", must)
}
