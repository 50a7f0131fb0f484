//! A group of Kafka's consumers: its lag in each partition, and its members.

use ticketrail_client::proto::Group;
use ticketrail_views::settings::Owner;
use ticketrail_views::text::units::{count_of, show_count};

use super::group::{first_pairs, lag_time};
use super::{name, table_of};

/// What `group show` prints.
pub(crate) fn text(group: &Group) -> String {
    let mut parts = vec![super::pairs(&pairs(group))];
    parts.extend((!group.positions.is_empty()).then(|| partitions(group)));
    parts.extend((!group.members.is_empty()).then(|| members(group)));
    parts.join("\n\n")
}

fn pairs(group: &Group) -> Vec<(&'static str, String)> {
    let stats = group.stats.unwrap_or_default();
    let mut pairs = first_pairs(group);
    pairs.push(("type", "Kafka: its consumers commit positions".to_owned()));
    pairs.extend(Owner::Group.shown(&group.settings.clone().unwrap_or_default()));
    pairs.extend([
        ("", String::new()),
        ("lag", lag(group)),
        ("lag time", lag_time(group)),
        ("stream offset", show_count(group.oldest_pending_offset)),
        ("consumers", stats.consumers.to_string()),
        ("", String::new()),
        ("advanced by", show_count(stats.acknowledged)),
        ("replayed", show_count(stats.replayed)),
        ("skipped", show_count(stats.skipped)),
        ("cut", show_count(stats.cut)),
    ]);
    pairs
}

/// Only its consumers know where they begin in a partition without a commit.
fn lag(group: &Group) -> String {
    let without_commit = group.positions.iter().filter(|it| it.offset < 0);
    let lag = count_of(group.lag, "message");
    match without_commit
        .map(|it| it.end_offset.saturating_sub(it.first_offset))
        .sum()
    {
        0 => lag,
        more => format!(
            "{lag}, and up to {} in partitions without a commit",
            show_count(more)
        ),
    }
}

fn partitions(group: &Group) -> String {
    let rows = group.positions.iter().map(|position| {
        let (partition, end) = (
            position.partition.to_string(),
            show_count(position.end_offset),
        );
        let Ok(offset) = u64::try_from(position.offset) else {
            return [partition, "-".into(), end, "-".into(), "no commit".into()];
        };
        let is_kept = (position.first_offset..=position.end_offset).contains(&offset);
        [
            partition,
            show_count(offset),
            end,
            show_count(position.lag),
            if is_kept { "" } else { "out of range" }.to_owned(),
        ]
    });
    let titles = ["PARTITION", "#POSITION", "#END", "#LAG", "NOTE"];
    table_of(&titles, &rows.collect::<Vec<_>>(), &["NOTE"])
}

fn members(group: &Group) -> String {
    let rows = group.members.iter().map(|member| {
        [
            name(&member.member_id),
            super::only_if(!member.instance_id.is_empty(), || name(&member.instance_id)),
            name(&member.client_id),
            name(&member.client_host),
            ranges(&member.partitions),
        ]
    });
    let titles = ["MEMBER", "INSTANCE", "CLIENT", "HOST", "PARTITIONS"];
    table_of(&titles, &rows.collect::<Vec<_>>(), &["INSTANCE"])
}

/// Ascending numbers in short, as in `0-3, 7`.
fn ranges(partitions: &[u32]) -> String {
    let runs = partitions.chunk_by(|one, next| one.abs_diff(*next) == 1);
    let texts = runs.map(|run| match run {
        [first, .., last] => format!("{first}-{last}"),
        _ => run[0].to_string(),
    });
    texts
        .reduce(|all, next| all + ", " + &next)
        .unwrap_or_else(|| "-".to_owned())
}
