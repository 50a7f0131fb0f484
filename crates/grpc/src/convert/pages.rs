//! Page tokens.

use ticketrail_broker::{MessageFilter, Page, check};
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::queue_tag;
use xxhash_rust::xxh3::xxh3_64;

use super::Checked;

/// Reads a page token, which is a prefix and the last name of the previous page. The prefix lets other text be refused.
pub(crate) fn page_token(token: &str) -> Checked<Option<&str>> {
    if token.is_empty() {
        return Ok(None);
    }
    let after = token
        .strip_prefix(AFTER)
        .filter(|after| check::name(after, "page_token").is_ok());
    after.map(Some).ok_or_else(bad_token)
}

/// The token of the page after `last`.
pub(crate) fn next_page_token(last: &str) -> String {
    format!("{AFTER}{last}")
}

/// Ties a page token to the tag of a queue, and to what was asked of it.
pub(crate) fn page_tag(queue: u32, asked: &str) -> String {
    format!("{queue:08x}{:08x}", queue_tag(asked, ""))
}

/// The text that represents a filter in a page tag.
pub(crate) fn filter_tag(filter: &MessageFilter) -> String {
    format!("{:016x}", xxh3_64(&filter.encode()))
}

/// The error for an invalid page token.
pub(crate) fn bad_token() -> Problem {
    let must = "the `next_page_token` of the page before, or empty for the first page";
    Problem::invalid_field("page_token", must)
}

const AFTER: &str = "after:";

/// The items of a page, and the token of the next one.
pub(crate) fn page<T>(page: Page<T>) -> (Vec<T>, String) {
    let token = page.next_after.as_deref().map(next_page_token);
    (page.items, token.unwrap_or_default())
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn page_tokens_come_back() {
        assert_eq!(page_token(&next_page_token("q/1")), Ok(Some("q/1")));
        assert_eq!(page_token(""), Ok(None));
        assert!(page_token("q/1").is_err());
        assert!(page_token("after:").is_err());
    }
}
