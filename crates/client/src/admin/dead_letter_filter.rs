//! Filters on the offsets or failures of dead letters, in a cluster that may have older nodes.
//!
//! A node of release 0.2.0 ignores these fields, and would act on every dead letter that matches the other conditions. So until all nodes are
//! upgraded, an offset filter is sent only if its other conditions select the same dead letters, and a failure filter is refused.

use ticketrail_api::v1::{MessageFilter, PeekRequest};

use crate::client::Client;
use crate::client::compatibility::not_yet;
use crate::error::{Error, Result};

impl Client {
    /// Rewrites a filter of dead letters so that all nodes of this cluster support it.
    ///
    /// # Errors
    ///
    /// `NOT_YET`: the selection depends on offsets or failures, and the cluster is not upgraded.
    pub(crate) async fn supported_filter(
        &self,
        queue: &str,
        filter: Option<MessageFilter>,
    ) -> Result<Option<MessageFilter>> {
        let Some(mut filter) = filter else {
            return Ok(None);
        };
        self.check_filter_known(&filter).await?;
        if filter.offsets.is_empty() || self.is_upgraded().await? {
            return Ok(Some(filter));
        }
        let offsets = std::mem::take(&mut filter.offsets);
        if filter.message_ids.is_empty() {
            return Err(offsets_not_yet());
        }
        let mut request = PeekRequest {
            queue: queue.to_owned(),
            filter: Some(filter),
            dead_letters_only: true,
            without_bodies: true,
            ..PeekRequest::default()
        };
        loop {
            let page = self.peek(request.clone()).await?;
            let mut found = page.messages.iter();
            if found.any(|letter| !offsets.contains(&letter.offset)) {
                return Err(offsets_not_yet());
            }
            if page.next_page_token.is_empty() {
                return Ok(request.filter);
            }
            request.page_token = page.next_page_token;
        }
    }
}

fn offsets_not_yet() -> Error {
    not_yet("telling dead letters apart by their `offsets`").with_field("filter.offsets")
}
