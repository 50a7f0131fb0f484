//! The archive as this node sees it.

use ticketrail_broker::ArchiveWork;
use ticketrail_proto::v1::ArchiveStatus;

use super::names as n;
use super::text::Text;

pub(super) fn write(status: Option<&ArchiveStatus>, text: &mut Text) {
    let Some(status) = status else {
        return;
    };
    let failing = |work: &str| u8::from(status.failures.iter().any(|it| it.work == work));
    text.each(
        &n::ARCHIVE_FAILING,
        ArchiveWork::ALL.map(|it| (it.word(), failing(it.word()))),
    );
    let newest = status
        .newest_restore_point
        .or(status.since)
        .filter(|_| !status.is_disabling);
    text.maybe(&n::ARCHIVE_POINT, newest.map(|it| it.seconds));
    text.maybe(
        &n::ARCHIVE_POINT_INTERVAL,
        status.restore_point_interval.map(|it| it.seconds),
    );
    let bytes = [
        ("packs", status.pack_bytes),
        ("restore_points", status.restore_point_bytes),
        ("retired", status.retired_bytes),
    ];
    text.each(&n::ARCHIVE_BYTES, bytes);
    text.one(&n::ARCHIVE_WAITING, status.waiting_bytes);
    text.one(&n::ARCHIVE_REQUESTS, status.requests);
    text.each(
        &n::ARCHIVE_TRANSFERRED,
        [("up", status.bytes_written), ("down", status.bytes_read)],
    );
}
