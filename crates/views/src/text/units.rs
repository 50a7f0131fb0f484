//! Durations, sizes and counts as people write and read them.

use std::time::Duration;

const UNITS: [(&str, u64); 5] = [
    ("ms", 1),
    ("s", 1_000),
    ("m", 60_000),
    ("h", 3_600_000),
    ("d", 86_400_000),
];

/// Reads `250ms`, `30s`, `5m`, `12h`, `7d`, and sums such as `1h30m`. Every number but 0 needs a unit.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let wrong = || format!("`{text}` is not a duration: write 250ms, 30s, 5m, 12h, 7d or 1h30m");
    if let Ok(number) = text.parse::<u64>() {
        return match number {
            0 => Ok(Duration::ZERO),
            _ => Err(format!("`{text}` has no unit: write {text}s or {text}ms")),
        };
    }
    let mut rest = text;
    let mut sum: u64 = 0;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit()).ok_or_else(wrong)?;
        let number: u64 = rest[..digits].parse().map_err(|_| wrong())?;
        rest = &rest[digits..];
        let letters = rest
            .find(|c: char| c.is_ascii_digit())
            .unwrap_or(rest.len());
        let unit = UNITS
            .iter()
            .find(|(name, _)| *name == &rest[..letters])
            .ok_or_else(wrong)?;
        rest = &rest[letters..];
        sum = number
            .checked_mul(unit.1)
            .and_then(|ms| sum.checked_add(ms))
            .ok_or_else(wrong)?;
    }
    if text.is_empty() {
        Err(wrong())
    } else {
        Ok(Duration::from_millis(sum))
    }
}

const SIZES: [(&str, u64); 6] = [
    ("", 1),
    ("B", 1),
    ("KiB", 1 << 10),
    ("MiB", 1 << 20),
    ("GiB", 1 << 30),
    ("TiB", 1 << 40),
];

/// Reads `64KiB`, `4MiB`, `1GiB`; a bare number is bytes.
pub fn parse_bytes(text: &str) -> Result<u64, String> {
    let wrong = || format!("`{text}` is not a size: write 65536, 64KiB, 4MiB or 1GiB");
    let digits = text.find(|c: char| !c.is_ascii_digit());
    let (number, unit) = text.split_at(digits.unwrap_or(text.len()));
    let number: u64 = number.parse().map_err(|_| wrong())?;
    let unit = unit.trim_start();
    let found = SIZES
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(unit));
    found
        .and_then(|(_, bytes)| number.checked_mul(*bytes))
        .ok_or_else(wrong)
}

/// The shortest exact form: `1h30m`, `250ms`, `0s`.
pub fn show_duration(duration: Duration) -> String {
    let mut ms = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let mut text = String::new();
    for (name, length) in UNITS.iter().rev() {
        if ms >= *length {
            text.push_str(&format!("{}{name}", ms / length));
            ms %= length;
        }
    }
    if text.is_empty() {
        "0s".to_owned()
    } else {
        text
    }
}

/// For ages and waits: two significant parts at most, `2m05s`, `3.2s`, `80ms`.
pub fn show_about(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match seconds {
        0 => format!("{}ms", duration.as_millis()),
        1..=59 => format!("{:.1}s", duration.as_secs_f64()),
        60..=3_599 => format!("{}m{:02}s", seconds / 60, seconds % 60),
        3_600..=86_399 => format!("{}h{:02}m", seconds / 3_600, seconds % 3_600 / 60),
        _ => format!("{}d{:02}h", seconds / 86_400, seconds % 86_400 / 3_600),
    }
}

/// Formats a size in the shortest exact form that can be parsed back: `1GiB`, `65537B`.
pub fn show_size(bytes: u64) -> String {
    // Not TiB, which release 0.2.0 cannot read in an exported file.
    let mut units = SIZES.iter().rev().skip(1);
    let unit = units.find(|(_, size)| bytes >= *size && bytes.is_multiple_of(*size));
    let (name, size) = unit.unwrap_or(&("B", 1));
    format!("{}{name}", bytes / size)
}

/// Formats a rounded size: `1.2 KiB`.
pub fn show_bytes(bytes: u64) -> String {
    const NAMES: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let mut size = bytes as f64;
    let mut unit = 0;
    while size >= 1024.0 && unit + 1 < NAMES.len() {
        size /= 1024.0;
        unit += 1;
    }
    if unit == 0 {
        format!("{bytes} B")
    } else {
        format!("{size:.1} {}", NAMES[unit])
    }
}

/// Formats a count with commas: `12,345,678`.
pub fn show_count(count: u64) -> String {
    let digits = count.to_string();
    let mut text = String::new();
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A count with its noun: `1 message`, `12,345 messages`.
pub fn count_of(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", show_count(count), plural(count))
}

/// The plural ending for a count: `s`, or nothing for 1.
pub fn plural(count: u64) -> &'static str {
    if count == 1 { "" } else { "s" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_and_shows_durations() {
        let cases = [
            ("250ms", 250),
            ("30s", 30_000),
            ("1h30m", 5_400_000),
            ("7d", 604_800_000),
            ("0s", 0),
        ];
        for (text, ms) in cases {
            assert_eq!(
                parse_duration(text),
                Ok(Duration::from_millis(ms)),
                "{text}"
            );
            assert_eq!(show_duration(Duration::from_millis(ms)), text);
        }
        assert_eq!(parse_duration("0"), Ok(Duration::ZERO));
    }

    #[test]
    fn refuses_what_is_no_duration() {
        for text in [
            "",
            "s",
            "-1s",
            "1.5s",
            "5x",
            "5 s",
            "15",
            "99999999999999999999s",
            "400000000000d",
        ] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn reads_sizes() {
        assert_eq!(parse_bytes("65536"), Ok(65_536));
        assert_eq!(parse_bytes("64 kib"), Ok(65_536));
        assert_eq!(parse_bytes("4MiB"), Ok(4 << 20));
        for text in ["0B", "65537B", "64KiB", "4MiB", "1GiB", "1025MiB"] {
            assert_eq!(show_size(parse_bytes(text).unwrap()), text);
        }
        for text in ["", "MiB", "-1", "1.5MiB", "4MB", "99999999999GiB"] {
            assert!(parse_bytes(text).is_err(), "{text}");
        }
    }

    #[test]
    fn shows_ages_bytes_and_counts() {
        assert_eq!(show_about(Duration::from_millis(80)), "80ms");
        assert_eq!(show_about(Duration::from_millis(3_210)), "3.2s");
        assert_eq!(show_about(Duration::from_secs(125)), "2m05s");
        assert_eq!(show_about(Duration::from_secs(90_000)), "1d01h");
        assert_eq!(show_bytes(1_023), "1023 B");
        assert_eq!(show_bytes(1_536), "1.5 KiB");
        assert_eq!(show_count(0), "0");
        assert_eq!(show_count(1_234_567), "1,234,567");
        assert_eq!(show_count(123), "123");
    }
}
