//! The leader moves the index of archived messages out of the memory, page by page. [`PageIndex`] has the rules.

use std::time::Duration;

use ticketrail_core::command::PageIndex;
use ticketrail_core::{Command, PageContents, PageCursor};
use ticketrail_proto::stored::{decode_page, encode_page};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use super::{Archive, COMMAND_TIME_MAX};
use crate::log::route::Urgency;

/// The shortest pause between two searches.
const REST_MIN: Duration = Duration::from_secs(2);
/// The pause for each step of a search that has found no page. Ranges that groups keep in the memory are looked at each time.
const REST_PER_STEP: Duration = Duration::from_millis(1);

impl Archive {
    /// Never returns.
    pub(super) async fn page_indexes(&self, items: usize) {
        loop {
            self.log.hub.wait_for_archive().await;
            let (mut at, mut rest) = (PageCursor::default(), Duration::ZERO);
            while let Some(step) = self.log.replica.with_state(|state| {
                state.archive()?;
                state.find_page(at, items, state.packed_end())
            }) {
                at = step.next;
                match step.found {
                    Some((command, contents)) => self.propose(command, &contents).await,
                    None => rest += REST_PER_STEP,
                }
                yield_now().await;
            }
            sleep(rest.max(REST_MIN)).await;
        }
    }

    async fn propose(&self, mut command: PageIndex, contents: &PageContents) {
        let body = encode_page(contents);
        // The body will be the only copy, and apply does not decode it.
        assert!(
            decode_page(&body).is_ok_and(|it| it == *contents),
            "a page is decoded as it was encoded"
        );
        command.bytes = body.len() as u32;
        let (command, deadline) = (
            Command::PageIndex(command),
            Instant::now() + COMMAND_TIME_MAX,
        );
        // After a failure, the next search finds the range again.
        let _ = self
            .log
            .submit_with(None, &command, &[body], Urgency::Now, deadline)
            .await;
    }
}
