//! Client-facing errors about streams and their consumer groups.

use super::commands::OR_READ_STREAM;
use super::problem::did_you_mean;
use super::rejection::public_fields;
use super::{Problem, Reason};

/// Maximum number of groups that a refusal names.
pub const GROUPS_NAMED_MAX: usize = 10;
/// Maximum bytes of group names in a refusal. Clients accept only a few kilobytes of headers, which contain the message twice. Any two
/// names fit.
const NAMES_BYTES_MAX: usize = 512;

impl Problem {
    /// The stream has no such group; `nearest` is the one that may have been meant.
    #[must_use]
    pub fn group_not_found(
        namespace: &str,
        stream: &str,
        group: &str,
        nearest: Option<&str>,
    ) -> Self {
        let meant = did_you_mean(nearest);
        let message = format!(
            "group `{group}` of `{stream}` not found in namespace `{namespace}`{meant}; create it with CreateGroup"
        );
        Self::new(Reason::GroupNotFound, message)
            .with("namespace", namespace)
            .with("queue", stream)
            .with("group", group)
            .with_optional("nearest_group", nearest)
    }

    /// The error for a call on a stream that must name a group, but does not. `groups` lists the first few of the stream's `total` groups.
    #[must_use]
    pub fn group_required(namespace: &str, stream: &str, groups: &[String], total: u64) -> Self {
        let way_out = match some_of(groups, total) {
            Some(names) => format!("name one of its groups ({names})"),
            None => "it has none yet: create one with CreateGroup".to_owned(),
        };
        needs_group(namespace, stream, &way_out).with("groups", total)
    }

    /// The group exists with other settings. `differs` names them as the state machine does.
    #[must_use]
    pub fn group_exists(differs: &[&'static str]) -> Self {
        let names = public_fields(differs);
        let message = format!(
            "the group exists with other settings ({}); change them with UpdateGroup, or declare the same",
            names.join(", ")
        );
        Self::already_exists(message, &names, "group")
    }

    /// A group was named, or a stream was expected, and the queue is a work queue.
    #[must_use]
    pub fn not_a_stream(namespace: &str, queue: &str) -> Self {
        let message = format!(
            "queue `{queue}` is a work queue, and only a stream has groups and positions; \
             use it without a group, or create a stream with CreateQueue"
        );
        Self::new(Reason::NotAStream, message)
            .with("namespace", namespace)
            .with("queue", queue)
    }

    /// The error for a position outside the stream's retained offsets `first..end`. `what` begins the message: "offset 7 was cut".
    #[must_use]
    pub fn position_out_of_range(what: &str, first: u64, end: u64) -> Self {
        Self::bad_position(
            what,
            "choose a position in it, `earliest` or `latest`",
            first,
            end,
        )
    }

    /// The error for a saved position whose stream id does not match this stream. `first..end` are the offsets that this stream retains.
    #[must_use]
    pub fn position_of_another_stream(first: u64, end: u64) -> Self {
        let what = "the position is from before the stream was restored or created again, or from another stream";
        let remedy = "to miss nothing, read from `earliest`. After a restore you may also read from the offset that `ticketrail restore` \
             has named for the stream, or from your own if that is lower";
        Self::bad_position(what, remedy, first, end)
    }

    fn bad_position(what: &str, remedy: &str, first: u64, end: u64) -> Self {
        let keeps = match end.checked_sub(1).filter(|last| *last >= first) {
            Some(last) => format!("keeps offsets {first} to {last}"),
            None => "keeps no message".to_owned(),
        };
        let message =
            format!("{what}: the stream {keeps}, and its next message gets offset {end}; {remedy}");
        Self::new(Reason::PositionOutOfRange, message)
            .with("first_offset", first)
            .with("end_offset", end)
    }
}

/// As [`Problem::group_required`], where the groups are not at hand.
pub(super) fn some_group_required(namespace: &str, stream: &str) -> Problem {
    needs_group(namespace, stream, "name one that ListGroups shows")
}

fn needs_group(namespace: &str, stream: &str, way_out: &str) -> Problem {
    let message = format!(
        "queue `{stream}` is a stream, so this needs a consumer group; {way_out}{OR_READ_STREAM}"
    );
    Problem::new(Reason::GroupRequired, message)
        .with("namespace", namespace)
        .with("queue", stream)
}

/// Lists as many names as fit: "`a`, `b` and 7 more".
fn some_of(groups: &[String], total: u64) -> Option<String> {
    let mut bytes = 0;
    let fitting = groups.iter().take(GROUPS_NAMED_MAX).take_while(|name| {
        bytes += name.len();
        bytes <= NAMES_BYTES_MAX
    });
    let names: Vec<_> = fitting.map(|name| format!("`{name}`")).collect();
    let list = (!names.is_empty()).then(|| names.join(", "))?;
    Some(match total.saturating_sub(names.len() as u64) {
        0 => list,
        more => format!("{list} and {more} more"),
    })
}

pub(super) fn partition_not_found(stream: &str, partition: u32) -> Problem {
    Problem::new(
        Reason::QueueNotFound,
        format!("stream `{stream}` has no partition {partition}"),
    )
    .with("queue", stream)
}

pub(super) fn wrong_group_type(stream: &str, group: &str, has_positions: bool) -> Problem {
    let why = match has_positions {
        true => {
            "belongs to Kafka's consumers, which commit positions and lease nothing; use a group with another name"
        }
        false => {
            "leases its messages, so Kafka's consumers cannot commit to it; give them another `group.id`"
        }
    };
    Problem::new(
        Reason::WrongGroupType,
        format!("group `{group}` of stream `{stream}` {why}"),
    )
    .with("queue", stream)
    .with("group", group)
}

pub(super) fn key_required(stream: &str) -> Problem {
    let message = format!(
        "stream `{stream}` is compacted, so each message needs a key; give the message an ordering key, or publish it to a stream \
         that is not compacted"
    );
    Problem::new(Reason::KeyRequired, message).with("queue", stream)
}

pub(super) fn group_in_use(joined_name: &str, consumers: u64) -> Problem {
    let (stream, group) = ticketrail_core::split_group(joined_name);
    let group = group.unwrap_or_default();
    let message = format!(
        "group `{group}` of stream `{stream}` is in use (consumers: {consumers}); stop its consumers first"
    );
    Problem::new(Reason::QueueInUse, message)
        .with("queue", stream)
        .with("group", group)
        .with("consumers", consumers)
}

#[cfg(test)]
mod tests {
    use ticketrail_core::{Offset, Rejection, join_group};
    use tonic::Code;

    use super::*;

    #[test]
    fn a_joined_name_is_told_as_a_stream_and_a_group() {
        let rejection = Rejection::QueueNotFound {
            namespace: "shop".to_owned(),
            queue: join_group("events", "biling"),
        };
        let refusal = Problem::from(&rejection).into_refusal();
        assert_eq!(refusal.reason, "GROUP_NOT_FOUND");
        assert_eq!(
            refusal.message,
            "group `biling` of `events` not found in namespace `shop`; create it with CreateGroup"
        );
        assert_eq!(refusal.metadata["queue"], "events");
        assert_eq!(refusal.metadata["group"], "biling");

        let meant = Problem::group_not_found("shop", "events", "biling", Some("billing"));
        assert!(meant.message().contains("did you mean `billing`?"));
        assert_eq!(meant.into_refusal().metadata["nearest_group"], "billing");
    }

    #[test]
    fn who_names_no_group_hears_of_those_that_there_are() {
        let told = |groups: &[String], total| {
            let problem = Problem::group_required("shop", "events", groups, total);
            problem.message().to_owned()
        };
        assert!(told(&[], 0).contains("none yet: create one with CreateGroup"));
        let names: Vec<String> = (0..12).map(|number| format!("g{number}")).collect();
        assert!(told(&names[..2], 2).contains("(`g0`, `g1`), or only look with ReadStream"));
        assert!(told(&names, 10_000).contains("`g9` and 9990 more)"));
        let long = told(&vec!["ü".repeat(127); 10], 10);
        assert!(long.contains("and 8 more") && long.len() < 1_024, "{long}");
    }

    #[test]
    fn a_position_out_of_range_says_what_is_kept() {
        let told = |first, end| {
            let (first_offset, end_offset) = (Offset(first), Offset(end));
            let rejection = Rejection::PositionOutOfRange {
                first_offset,
                end_offset,
            };
            Problem::from(&rejection).into_refusal()
        };
        let refusal = told(7, 10);
        assert_eq!(refusal.code, Code::OutOfRange as i32);
        assert!(refusal.message.contains("keeps offsets 7 to 9"));
        assert_eq!(refusal.metadata["first_offset"], "7");
        assert_eq!(refusal.metadata["end_offset"], "10");
        for end in [0, 10] {
            assert!(told(end, end).message.contains("keeps no message"));
        }
    }

    #[test]
    fn a_declaration_of_another_kind_is_not_sent_to_an_update() {
        let differs = vec!["kind", "max_age_ms"];
        let refusal = Problem::from(&Rejection::QueueExists { differs }).into_refusal();
        assert!(refusal.message.contains("never changes"), "{refusal:?}");
        assert_eq!(refusal.metadata["differs"], "kind");
        let group = Problem::group_exists(&["lease_ms"]);
        assert!(
            group
                .message()
                .contains("(lease_duration); change them with UpdateGroup")
        );
    }
}
