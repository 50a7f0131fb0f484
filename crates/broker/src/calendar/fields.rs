//! The fields of a cron expression as text: ranges that wrap around, which `croner` refuses, and steps that it takes without a word.

/// One field of an expression.
pub(super) struct Field {
    pub(super) name: &'static str,
    /// The allowed values, for an error.
    pub(super) values: &'static str,
    first: usize,
    /// The number of different values.
    count: usize,
    /// The names of the values from `first` on.
    words: &'static str,
}

/// The fields of an expression with seconds.
#[rustfmt::skip]
pub(super) const FIELDS: [Field; 6] = [
    Field { name: "second", values: "0-59", first: 0, count: 60, words: "" },
    Field { name: "minute", values: "0-59", first: 0, count: 60, words: "" },
    Field { name: "hour", values: "0-23", first: 0, count: 24, words: "" },
    Field { name: "day of the month", values: "1-31, or L for the last", first: 1, count: 31, words: "" },
    Field { name: "month", values: "1-12 or JAN-DEC", first: 1, count: 12, words: "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC" },
    Field { name: "day of the week", values: "0-7 or SUN-SAT", first: 0, count: 7, words: "SUN MON TUE WED THU FRI SAT" },
];

/// The expression with a list in place of each range that wraps around, such as `23,0,1` for `23-1`. `None` if it has no such range.
pub(super) fn unwrapped(expression: &str) -> Option<String> {
    let (mut wraps, mut fields) = (false, Vec::new());
    for (field, text) in fields_of(expression) {
        // `+` before the days of the week means that both day fields must match.
        let (plus, list) = text.split_at(usize::from(text.starts_with('+')));
        let parts = list.split(',').map(|part| {
            let values = field.wrapping(part);
            wraps |= values.is_some();
            values.unwrap_or_else(|| part.to_owned())
        });
        fields.push(plus.to_owned() + &Vec::from_iter(parts).join(","));
    }
    wraps.then(|| fields.join(" "))
}

/// A warning for each step that is longer than its field. Each hour, day or month starts the count again, so such a step never happens.
pub(super) fn long_steps(expression: &str) -> Vec<String> {
    let mut warnings = Vec::new();
    for (Field { name, count, .. }, text) in fields_of(expression) {
        for part in text.split(',') {
            if step_of(part).is_some_and(|(_, step)| step > *count) {
                warnings.push(format!(
                    "the step of `{part}` exceeds the {count} values of the {name}, so only its first value matches; \
                     for a fixed interval, use `every`"
                ));
            }
        }
    }
    warnings
}

impl Field {
    /// The values of a range that wraps around, as a list. `None` for any other part.
    fn wrapping(&self, part: &str) -> Option<String> {
        let (range, step) = step_of(part)?;
        let (from, to) = range.split_once('-')?;
        // `croner` reads `SUN` at the end of a range as 7.
        if to.eq_ignore_ascii_case("SUN") {
            return None;
        }
        let (from, to) = (self.place(from)?, self.place(to)?);
        let places = (from > to && step > 0).then(|| (from..=to + self.count).step_by(step))?;
        let values = places.map(|place| (self.first + place % self.count).to_string());
        Some(Vec::from_iter(values).join(","))
    }

    /// How far a value is from the first one. Sunday as 7 is the only value behind the last.
    fn place(&self, value: &str) -> Option<usize> {
        let mut words = self.words.split_whitespace();
        words
            .position(|word| word.eq_ignore_ascii_case(value))
            .or_else(|| {
                let is_number = value.bytes().all(|byte| byte.is_ascii_digit());
                let place = value.parse::<usize>().ok()?.checked_sub(self.first)?;
                (is_number && (place < self.count || (place, self.count) == (7, 7)))
                    .then_some(place)
            })
    }
}

/// The fields of an expression with their texts. There are none unless it has five or six.
fn fields_of(expression: &str) -> impl Iterator<Item = (&'static Field, &str)> {
    let all: &'static [Field] = &FIELDS;
    let fields = match expression.split_whitespace().count() {
        6 => all,
        5 => &all[1..],
        _ => &[],
    };
    fields.iter().zip(expression.split_whitespace())
}

/// Splits `1-9/2` into its range and its step, which is 1 by default. `None` if the step is no number.
fn step_of(part: &str) -> Option<(&str, usize)> {
    let (range, step) = part.split_once('/').unwrap_or((part, "1"));
    let is_number = step.bytes().all(|byte| byte.is_ascii_digit());
    Some((range, step.parse().ok().filter(|_| is_number)?))
}
