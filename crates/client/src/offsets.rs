//! Dead letters that are chosen by their offsets or their failures, in a cluster whose nodes may not know that.
//!
//! A node of release 0.2.0 ignores these fields, and would take each dead letter that matches the rest of a request. So until all nodes
//! are upgraded, a request with offsets is sent only if the rest selects the same dead letters, and one with failures is refused.

use ticketrail_api::v1::{MessageFilter, PeekRequest};

use crate::client::Client;
use crate::error::{Error, Result};
use crate::upgraded::not_yet;

impl Client {
    /// A filter of dead letters as all nodes of this cluster understand it.
    ///
    /// # Errors
    ///
    /// `NOT_YET`: only offsets or failures tell the letters from others, and the cluster is not upgraded.
    pub(crate) async fn understood(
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

    /// Fails with `NOT_YET` if the filter asks about failures or a group and the cluster is not upgraded. Neither is recorded until then.
    pub(crate) async fn check_filter_known(&self, filter: &MessageFilter) -> Result<()> {
        self.check_group(&filter.source_group).await?;
        let fields = [
            ("filter.failure_kinds", !filter.failure_kinds.is_empty()),
            ("filter.failure_reason", filter.failure_reason.is_some()),
            ("filter.failure_pattern", filter.failure_pattern.is_some()),
        ];
        match fields.into_iter().find(|(_, is_set)| *is_set) {
            Some((field, _)) if !self.is_upgraded().await? => {
                Err(not_yet("choosing messages by their failures").with_field(field))
            }
            _ => Ok(()),
        }
    }
}

fn offsets_not_yet() -> Error {
    not_yet("telling dead letters apart by their `offsets`").with_field("filter.offsets")
}
