use jiff::Timestamp;

use super::*;

fn cron(expression: &str, zone: &str) -> Result<Calendar, Problem> {
    let (expression, zone) = (expression.to_owned(), zone.to_owned());
    Calendar::new(&Recurrence::Cron { expression, zone })
}

fn time(text: &str) -> WallTime {
    WallTime(text.parse::<Timestamp>().unwrap().as_millisecond() as u64)
}

/// Checks that each of `times` after the first is the occurrence that follows the one before it.
#[track_caller]
fn check(expression: &str, zone: &str, times: &str) {
    let calendar = cron(expression, zone).unwrap();
    let times: Vec<_> = times.split_whitespace().collect();
    for pair in times.windows(2) {
        let found = calendar.after(time(pair[0])).unwrap();
        let shown = Timestamp::from_millisecond(found.0 as i64).unwrap();
        assert_eq!(found, time(pair[1]), "{expression}: {pair:?}, got {shown}");
    }
}

#[test]
#[rustfmt::skip]
fn a_skipped_time_fires_once_at_the_end_of_the_gap() {
    let zurich = |expression, times| check(expression, "Europe/Zurich", times);
    zurich("30 2 * * *", "2025-03-29T02:30+01 2025-03-30T03:00+02 2025-03-31T02:30+02");
    zurich("30 2 * * *", "2025-03-30T01:59:59.5+01 2025-03-30T03:00+02");
    zurich("0,30 2,3 * * *", "2025-03-30T01:00+01 2025-03-30T03:00+02 2025-03-30T03:30+02");
    zurich("*/30 * * * *", "2025-03-30T01:30+01 2025-03-30T03:00+02 2025-03-30T03:30+02");
    check("15 2 * * *", "Australia/Lord_Howe", "2025-10-04T02:15+10:30 2025-10-05T02:30+11 2025-10-06T02:15+11");
    check("@daily", "America/Santiago", "2025-09-06T00:00-04 2025-09-07T01:00-03 2025-09-08T00:00-03");
}

#[test]
#[rustfmt::skip]
fn a_repeated_time_fires_the_first_time_unless_the_hour_is_a_wildcard() {
    let zurich = |expression, times| check(expression, "Europe/Zurich", times);
    zurich("30 2 * * *", "2025-10-25T02:30+02 2025-10-26T02:30+02 2025-10-27T02:30+01");
    zurich("30 2 * * *", "2025-10-26T02:10+01 2025-10-27T02:30+01");
    zurich("*/30 1-3 * * *", "2025-10-26T02:00+02 2025-10-26T02:30+02 2025-10-26T03:00+01");
    zurich("30 * * * *", "2025-10-26T01:30+02 2025-10-26T02:30+02 2025-10-26T02:30+01 2025-10-26T03:30+01");
    zurich("@hourly", "2025-10-26T02:00+02 2025-10-26T02:00+01 2025-10-26T03:00+01");
    check("45 1 * * *", "Australia/Lord_Howe", "2025-04-05T01:45+11 2025-04-06T01:45+11 2025-04-07T01:45+10:30");
    check("45 * * * *", "Australia/Lord_Howe", "2025-04-06T01:45+11 2025-04-06T01:45+10:30 2025-04-06T02:45+10:30");
}

#[test]
#[rustfmt::skip]
fn days_and_seconds_match_as_in_cron() {
    let utc = |expression, times| check(expression, "UTC", times);
    utc("0 0 29 2 *", "2092-03-01T00:00Z 2096-02-29T00:00Z 2104-02-29T00:00Z");
    utc("0 0 L * *", "2025-01-31T00:00Z 2025-02-28T00:00Z");
    // With both kinds of day, either one is enough.
    utc("0 0 15 * FRI", "2025-06-12T00:00Z 2025-06-13T00:00Z 2025-06-15T00:00Z 2025-06-20T00:00Z");
    for sunday in ["0 9 * * 0", "0 9 * * 7", "0 9 * * sun"] {
        utc(sunday, "2025-06-12T00:00Z 2025-06-15T09:00Z 2025-06-22T09:00Z");
    }
    utc("5/30 * * * * *", "2025-12-31T23:59:05.001Z 2025-12-31T23:59:35Z 2026-01-01T00:00:05Z");
}

#[test]
#[rustfmt::skip]
fn a_range_may_wrap_around() {
    let utc = |expression, times| check(expression, "UTC", times);
    utc("0 23-1 * * *", "2025-06-12T12:00Z 2025-06-12T23:00Z 2025-06-13T00:00Z 2025-06-13T01:00Z 2025-06-13T23:00Z");
    utc("0 21-4/3,12 * * *", "2025-06-12T12:00Z 2025-06-12T21:00Z 2025-06-13T00:00Z 2025-06-13T03:00Z 2025-06-13T12:00Z");
    utc("0 0 * * sat-MON", "2025-06-12T00:00Z 2025-06-14T00:00Z 2025-06-15T00:00Z 2025-06-16T00:00Z 2025-06-21T00:00Z");
    utc("0 0 * * 5-2/2", "2025-06-12T00:00Z 2025-06-13T00:00Z 2025-06-15T00:00Z 2025-06-17T00:00Z 2025-06-20T00:00Z");
    utc("0 0 31-1 DEC-JAN *", "2025-06-12T00:00Z 2025-12-01T00:00Z 2025-12-31T00:00Z 2026-01-01T00:00Z 2026-01-31T00:00Z");
    utc("0 0 1-7 * +7-1", "2025-06-12T00:00Z 2025-07-06T00:00Z 2025-07-07T00:00Z 2025-08-03T00:00Z");
    // Older nodes read these, so they must not wait for an upgrade.
    for known in ["0 9-17 * * MON-FRI", "0 0 * * SAT-SUN", "0 0 * * 5-7", "@daily"] {
        assert_eq!(super::fields::unwrapped(known), None, "{known}");
    }
    for wrong in ["0 24-6 * * *", "0 23-6/0 * * *", "0 0 * * 8-1", "0 0 5-0 * *"] {
        assert!(cron(wrong, "UTC").is_err(), "{wrong}");
    }
}

#[test]
fn a_step_beyond_its_field_gets_a_warning() {
    let warnings = |expression| super::fields::long_steps(expression).len();
    assert_eq!(
        ["*/90 * * * *", "0 0/36 */45 * *", "*/61 * * * * *"].map(warnings),
        [1, 2, 1]
    );
    assert_eq!(
        ["*/60 */24 * * *", "*/45 * * * *", "@hourly"].map(warnings),
        [0; 3]
    );
    check(
        "*/90 * * * *",
        "UTC",
        "2025-06-12T00:00Z 2025-06-12T01:00Z 2025-06-12T02:00Z",
    );
}

#[test]
fn a_mistake_is_named() {
    for (expression, zone, expected) in [
        ("0 0 30 2 *", "UTC", "`0 0 30 2 *` never fires"),
        ("0 24 * * *", "UTC", "valid hour, not `24`"),
        ("60 0 0 * * *", "UTC", "valid second, not `60`"),
        ("*/0 * * * *", "UTC", "valid minute, not `*/0`"),
        ("0 0 * * MONDAY", "UTC", "valid day of the week"),
        ("0 0 * *", "UTC", "it has 4"),
        ("0 0 0 * * * 2030", "UTC", "it has 7"),
        ("@reboot", "UTC", "@hourly, @daily"),
        ("@daily", "Europe/Zuerich", "did you mean `Europe/Zurich`?"),
        ("@daily", "europe/zurich", "did you mean `Europe/Zurich`?"),
        ("@daily", "new york", "did you mean `America/New_York`?"),
        ("@daily", "+02:00", "examples are `UTC`"),
    ] {
        let problem = cron(expression, zone).unwrap_err();
        assert!(problem.message().contains(expected), "{problem}");
    }
}

#[test]
fn an_interval_and_an_expression_count_alike() {
    let (first, until) = (time("2025-01-01T00:00Z"), time("2025-01-01T01:00:30Z"));
    for calendar in [
        Calendar::Interval { ms: 60_000 },
        cron("* * * * *", "UTC").unwrap(),
    ] {
        for (count_max, count) in [(1, 1), (10, 10), (1_000, 61)] {
            let last = first.plus_ms((count - 1) * 60_000);
            let next = Some(last.plus_ms(60_000));
            assert_eq!(
                calendar.run(first, until, count_max),
                Run { count, last, next }
            );
        }
        assert_eq!(
            calendar.first_after(first, until),
            Some(time("2025-01-01T01:01Z"))
        );
    }
}
