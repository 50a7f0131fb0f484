//! Durations of ISO 8601, as .NET writes them: `P1DT2H3M4.5S`.

use std::fmt::Write as _;
use std::time::Duration;

const DAY: f64 = 86_400.0;

pub(crate) fn parse(text: &str) -> Option<Duration> {
    let rest = text.trim().strip_prefix('P').filter(|it| !it.is_empty())?;
    let (date, time) = rest.split_once('T').unwrap_or((rest, ""));
    let of_date = seconds(
        date,
        &[
            ('Y', 365.0 * DAY),
            ('M', 30.0 * DAY),
            ('W', 7.0 * DAY),
            ('D', DAY),
        ],
    )?;
    let of_time = seconds(time, &[('H', 3_600.0), ('M', 60.0), ('S', 1.0)])?;
    let ms = ((of_date + of_time) * 1_000.0).round();
    (ms >= 0.0).then(|| Duration::from_millis(ms as u64))
}

fn seconds(mut text: &str, units: &[(char, f64)]) -> Option<f64> {
    let mut sum = 0.0;
    for &(letter, unit) in units {
        if let Some((number, rest)) = text.split_once(letter) {
            (sum, text) = (sum + number.parse::<f64>().ok()? * unit, rest);
        }
    }
    text.is_empty().then_some(sum)
}

pub(crate) fn write(span: Duration) -> String {
    let (seconds, mut text) = (span.as_secs(), String::from("P"));
    let parts = [
        (seconds / 86_400, "D"),
        (0, "T"),
        (seconds / 3_600 % 24, "H"),
        (seconds / 60 % 60, "M"),
    ];
    for (number, letter) in parts {
        let _ = match number {
            0 if letter == "T" => write!(text, "T"),
            0 => Ok(()),
            _ => write!(text, "{number}{letter}"),
        };
    }
    match span.as_millis() % 60_000 {
        0 if !span.is_zero() => text.trim_end_matches('T').to_owned(),
        ms => format!("{text}{}S", ms as f64 / 1_000.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_written_as_they_are_read() {
        for text in ["PT0S", "PT1M", "P14D", "P1DT2H3M4.5S", "PT20S"] {
            assert_eq!(write(parse(text).unwrap()), text);
        }
        assert_eq!(
            ["", "P", "1M", "PT-1S", "PT1X", "PTNaNS"].map(parse),
            [None; 6]
        );
    }
}
