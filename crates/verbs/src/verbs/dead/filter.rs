//! Converts the options that select dead letters to an API filter, and back to options that can be pasted.

use ticketrail_client::proto::{Header, header_value};
use ticketrail_client::{Clock, DeathReason, FailureKind, MessageFilter};
use ticketrail_views::json::message::failure_kind;
use ticketrail_views::text::units::{show_count, show_duration};

use super::Context;
use crate::args::{FailedBy, Ids, LetterFilter, Reason};
use crate::failure::{Failure, Result};
use crate::show::{message, quoted};

/// The maximum number of ids, and of offsets, in one filter.
const IDS_MAX: u64 = 1_000;

/// The API filter; `None` means all. Ages are resolved now, by the cluster's clock, so a count and a later action match the same letters.
pub(super) async fn wanted(
    context: &Context,
    filter: &LetterFilter,
) -> Result<Option<MessageFilter>> {
    let mut wanted = without_ages(filter)?;
    if filter.older_than.or(filter.newer_than).is_some() {
        add_ages(&mut wanted, filter, context.clock().await?);
    }
    Ok((wanted != MessageFilter::default()).then_some(wanted))
}

fn add_ages(wanted: &mut MessageFilter, filter: &LetterFilter, clock: Clock) {
    wanted.died_after = filter.newer_than.map(|age| clock.ago(age));
    wanted.died_before = filter.older_than.map(|age| clock.ago(age));
}

fn without_ages(filter: &LetterFilter) -> Result<MessageFilter> {
    if let (Some(older), Some(newer)) = (filter.older_than, filter.newer_than)
        && older >= newer
    {
        let (older, newer) = (show_duration(older), show_duration(newer));
        let text = format!("nothing is older than {older} and newer than {newer}");
        return Err(Failure::Usage(text));
    }
    let each = |ids: &[Ids], option: &str| {
        Ids::each(ids, IDS_MAX).ok_or_else(|| {
            let most = show_count(IDS_MAX);
            Failure::Usage(format!(
                "{option} names more than {most} dead letters, the limit for one command"
            ))
        })
    };
    let reasons = filter.reasons.iter();
    Ok(MessageFilter {
        message_ids: each(&filter.ids, "--id")?,
        offsets: each(&filter.offsets, "--offset")?,
        reasons: reasons.map(|reason| death(*reason).into()).collect(),
        source_queue: filter.from.clone().unwrap_or_default(),
        source_group: filter.from_group.clone().unwrap_or_default(),
        died_after: None,
        died_before: None,
        headers: filter.headers.iter().map(header).collect(),
        body_text: filter.text.clone().unwrap_or_default(),
        failure_kinds: filter
            .failure_kinds
            .iter()
            .map(|by| kind(*by).into())
            .collect(),
        failure_reason: filter.failure.clone(),
        failure_pattern: filter.failure_pattern.clone(),
    })
}

fn header((key, value): &(String, Option<String>)) -> Header {
    let text = |text: &String| header_value::Value::Text(text.clone()).into();
    Header {
        key: key.clone(),
        value: value.as_ref().map(text),
        ..Default::default()
    }
}

fn death(reason: Reason) -> DeathReason {
    match reason {
        Reason::Rejected => DeathReason::Rejected,
        Reason::Expired => DeathReason::Expired,
        Reason::MaxDeliveries => DeathReason::MaxDeliveries,
        Reason::MaxLength => DeathReason::MaxLength,
    }
}

fn kind(by: FailedBy) -> FailureKind {
    match by {
        FailedBy::Nacked => FailureKind::Nacked,
        FailedBy::Rejected => FailureKind::Rejected,
        FailedBy::LeaseExpired => FailureKind::LeaseExpired,
        FailedBy::ConsumerLost => FailureKind::ConsumerLost,
    }
}

/// Formats `filter` as options to append to a command line.
pub(super) fn typed(filter: &LetterFilter) -> String {
    let ids = filter.ids.iter().map(|id| format!("--id {id}"));
    let offsets = filter.offsets.iter().map(|at| format!("--offset {at}"));
    let reasons = filter.reasons.iter();
    let reasons = reasons.map(|reason| format!("--reason {}", message::reason(death(*reason))));
    let headers = filter.headers.iter();
    let headers = headers.map(|(key, value)| match value {
        Some(value) => format!("--header {}", quoted(&format!("{key}={value}"))),
        None => format!("--header {}", quoted(key)),
    });
    let kinds = filter.failure_kinds.iter();
    let kinds = kinds.map(|by| format!("--failure-kind {}", failure_kind(kind(*by))));
    let (older, newer) = (filter.older_than, filter.newer_than);
    let others = [
        ("--from", &filter.from),
        ("--from-group", &filter.from_group),
        ("--older-than", &older.map(show_duration)),
        ("--newer-than", &newer.map(show_duration)),
        ("--text", &filter.text),
        ("--failure", &filter.failure),
        ("--failure-pattern", &filter.failure_pattern),
    ];
    let others =
        others.map(|(option, value)| Some(format!("{option} {}", quoted(value.as_ref()?))));
    let all = ids
        .chain(offsets)
        .chain(reasons)
        .chain(headers)
        .chain(kinds)
        .chain(others.into_iter().flatten());
    all.map(|option| format!(" {option}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, Command, FromArgMatches};

    fn read(line: &str) -> LetterFilter {
        let command = LetterFilter::augment_args(Command::new("list").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace());
        LetterFilter::from_arg_matches(&matches.unwrap()).unwrap()
    }

    fn wanted(filter: &LetterFilter) -> Result<MessageFilter> {
        let now = std::time::UNIX_EPOCH + std::time::Duration::from_secs(10 * 86_400);
        let mut wanted = without_ages(filter)?;
        add_ages(&mut wanted, filter, Clock::showing(now));
        Ok(wanted)
    }

    #[test]
    fn what_is_said_is_asked_for() {
        assert_eq!(wanted(&read("")).unwrap(), MessageFilter::default());
        let line = "--id 9,7-8 --reason expired --reason max-deliveries --from jobs --older-than 1d --text resize";
        let found = wanted(&read(line)).unwrap();
        assert_eq!(found.message_ids, [7, 8, 9]);
        let reasons = [DeathReason::Expired, DeathReason::MaxDeliveries];
        assert_eq!(found.reasons, reasons.map(i32::from));
        assert_eq!(
            (&*found.source_queue, &*found.body_text),
            ("jobs", "resize")
        );
        assert_eq!(found.died_before.unwrap().seconds / 86_400, 9);
        assert_eq!(found.died_after, None);
        let line = "--header customer=12 --header city";
        let found = wanted(&read(line)).unwrap();
        assert_eq!(found.headers[0].key, "customer");
        assert!(found.headers[0].value.is_some() && found.headers[1].value.is_none());
        let nothing = wanted(&read("--older-than 2d --newer-than 1d"));
        assert_eq!(nothing.unwrap_err().exit_code(), 2);
        let too_many = wanted(&read("--id 1-1001"));
        assert_eq!(too_many.unwrap_err().exit_code(), 2);
        assert!(wanted(&read("--offset 0-18446744073709551615")).is_err());
    }

    #[test]
    fn it_can_be_typed_again() {
        let line = " --id 7-9 --offset 0-2 --reason max_deliveries --header customer=12 --header city --failure-kind lease_expired --from jobs --newer-than 1h30m --text resize --failure gas --failure-pattern oven";
        assert_eq!(
            typed(&read(line)),
            line.replace("customer=12", "'customer=12'")
        );
        assert_eq!(typed(&read("")), "");
    }
}
