//! Dead letters that are named by their offsets, in a cluster whose nodes may not know that.
//!
//! A node of release 0.2.0 overlooks offsets, and would take each letter that fits the rest of a request. So until all nodes are upgraded,
//! a request goes only where that rest means the same letters.

use ticketrail_proto::error::Reason;
use ticketrail_proto::v1::{MessageFilter, PeekRequest};
use tonic::Code;

use crate::client::Client;
use crate::error::{Error, Result};

impl Client {
    /// A filter of dead letters as all nodes of this cluster understand it.
    ///
    /// # Errors
    ///
    /// `NOT_YET`: only offsets tell the letters from others, and the cluster is not upgraded.
    pub(crate) async fn understood(
        &self,
        queue: &str,
        filter: Option<MessageFilter>,
    ) -> Result<Option<MessageFilter>> {
        let Some(mut filter) = filter else {
            return Ok(None);
        };
        if filter.offsets.is_empty() || self.is_upgraded().await? {
            return Ok(Some(filter));
        }
        let offsets = std::mem::take(&mut filter.offsets);
        if filter.message_ids.is_empty() {
            return Err(not_yet());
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
                return Err(not_yet());
            }
            if page.next_page_token.is_empty() {
                return Ok(request.filter);
            }
            request.page_token = page.next_page_token;
        }
    }
}

fn not_yet() -> Error {
    let text = "telling dead letters apart by their `offsets` must wait until the cluster is upgraded: \
                `ticketrail cluster status` says what it waits for";
    Error::new(Code::Unimplemented, Reason::NotYet.as_str(), text).with_field("filter.offsets")
}
