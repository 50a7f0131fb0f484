//! The revision of a queue or a group, as clients see it.

use ticketrail_proto::error::Problem;

use super::Checked;

/// The revision that an etag means; `None` where it is empty.
pub(crate) fn revision(etag: &str) -> Checked<Option<u64>> {
    if etag.is_empty() {
        return Ok(None);
    }
    let revision = etag
        .strip_prefix('r')
        .and_then(|digits| digits.parse().ok());
    revision
        .map(Some)
        .ok_or_else(|| Problem::invalid_field("etag", "the `etag` that was read, or empty"))
}

#[cfg(test)]
mod tests {
    use ticketrail_proto::public;

    use super::*;

    #[test]
    fn an_etag_comes_back() {
        assert_eq!(revision(&public::etag(7)), Ok(Some(7)));
        assert_eq!(revision(""), Ok(None));
        assert!(revision("7").is_err() && revision("rx").is_err());
    }
}
