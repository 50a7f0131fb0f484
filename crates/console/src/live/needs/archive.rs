//! Work on the archive that keeps failing, and a restore point that is overdue.

use prost_types::Timestamp;
use ticketrail_client::proto::ArchiveStatus;
use ticketrail_views::overview::{NodeRow, Overview, node_name};

use super::{Kind, Need, Sentence, Subject, Weight};

/// A shorter failure is no news: stores fail single requests.
const FAILING_MS_MIN: u64 = 60_000;
/// A restore point is overdue after so many intervals, and not before [`FAILING_MS_MIN`].
const INTERVALS_MAX: u64 = 3;

pub(in crate::live) fn of_archive(seen: &Overview, at: u64) -> Vec<Need> {
    let shards = seen.nodes.chunk_by(|one, next| one.shard == next.shard);
    let all = shards.flat_map(|nodes| of_shard(nodes, at));
    all.map(|sentence| Need::new(Kind::Cluster, Weight::Grave, Subject::Cluster {}, sentence))
        .collect()
}

fn of_shard(nodes: &[NodeRow], at: u64) -> Vec<Sentence> {
    let own = || {
        nodes
            .iter()
            .filter_map(|node| Some((node, node.archive.as_ref()?)))
    };
    let newest = own().max_by_key(|(_, it)| it.newest_restore_point.map(ms));
    let overdue = newest.and_then(|(node, it)| overdue(&node.shard, it, at));
    let failing =
        own().flat_map(|(node, it)| failing(node_name(&node.shard, node.node_id), it, at));
    overdue.into_iter().chain(failing).collect()
}

fn overdue(shard: &str, status: &ArchiveStatus, at: u64) -> Option<Sentence> {
    let since = ms(status.newest_restore_point.or(status.since)?);
    let interval_ms = u64::try_from(status.restore_point_interval?.seconds).ok()? * 1_000;
    let is_overdue = at.saturating_sub(since) > (INTERVALS_MAX * interval_ms).max(FAILING_MS_MIN);
    (is_overdue && !status.is_disabling).then(|| {
        let subject = match shard {
            "" => "The archive".to_owned(),
            shard => format!("The archive of shard {shard}"),
        };
        Sentence::about(&subject)
            .says(" has got no restore point for ")
            .age(since)
            .says(".")
    })
}

fn failing(node: String, status: &ArchiveStatus, at: u64) -> impl Iterator<Item = Sentence> {
    status.failures.iter().filter_map(move |it| {
        let since = it
            .since
            .map(ms)
            .filter(|since| at.saturating_sub(*since) > FAILING_MS_MIN)?;
        let words = format!(
            " has failed at the archive's {} for ",
            it.work.replace('_', " ")
        );
        let sentence = Sentence::about(&node).says(words).age(since);
        Some(match it.message.as_str() {
            "" => sentence.says("."),
            cause => sentence.says(": ").quote(cause),
        })
    })
}

fn ms(at: Timestamp) -> u64 {
    u64::try_from(at.seconds).unwrap_or(0) * 1_000
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::ArchiveFailure;

    use super::*;

    #[test]
    fn a_lasting_failure_and_three_missed_restore_points_need_attention() {
        let since = Some(Timestamp {
            seconds: 1_000,
            nanos: 0,
        });
        let work = "upload".to_owned();
        let status = ArchiveStatus {
            newest_restore_point: since,
            restore_point_interval: Some(prost_types::Duration {
                seconds: 300,
                nanos: 0,
            }),
            failures: vec![ArchiveFailure {
                work,
                since,
                message: String::new(),
            }],
            ..ArchiveStatus::default()
        };
        let found = |after_s: u64| {
            let at = (1_000 + after_s) * 1_000;
            (
                failing(node_name("", 1), &status, at).count(),
                overdue("", &status, at).is_some(),
            )
        };
        assert_eq!(
            [found(60), found(61), found(901)],
            [(0, false), (1, false), (1, true)]
        );
    }
}
