//! The calls that open, list and delete named producers.

use ticketrail_api::Reason;
use ticketrail_api::v1::{self, ProducerExpectation};

use super::{Claims, OpenedProducer};
use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::error::{Error, Result};

/// How many names a page of the listing asks for.
const PAGE_SIZE: u32 = 1_000;

impl Client {
    /// Opens a producer. A named producer keeps its id and last sequence until it is [deleted](Client::delete_producer), and opening it
    /// fences its previous user. An empty name always creates a new producer.
    ///
    /// # Errors
    ///
    /// `TOO_MANY_PRODUCERS`, `INVALID_FIELD`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn open_producer(&self, name: impl Into<String>) -> Result<OpenedProducer> {
        self.open_producer_expecting(name, ProducerExpectation::Unspecified)
            .await
    }

    /// Like [`open_producer`](Client::open_producer), but checks whether messages were already stored under the name. This catches a misspelt
    /// name, which would republish everything, and an old name reused after the source database was reset, which would skip the new data.
    ///
    /// # Errors
    ///
    /// As [`open_producer`](Client::open_producer). `PRODUCER_EXISTS` if the name was expected to be new, and `PRODUCER_NOT_FOUND`
    /// if it was expected to be known. In both cases nothing was opened, and nobody is fenced.
    pub async fn open_producer_expecting(
        &self,
        name: impl Into<String>,
        expected: ProducerExpectation,
    ) -> Result<OpenedProducer> {
        let name = name.into();
        let request = v1::OpenProducerRequest {
            namespace: self.namespace.clone(),
            name: name.clone(),
            expected: expected.into(),
        };
        let response = self.call(Repeat::Always, request).await?;
        let opened = OpenedProducer {
            id: response.producer_id,
            epoch: response.epoch,
            last_sequence: response.last_sequence,
            claims: Claims::default(),
        };
        check_expectation(&name, expected, &opened)?;
        Ok(opened)
    }

    /// A page of the named producers with this prefix, by name; `page_token` is the `next_page_token` of the page before, empty for
    /// the first one.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`, `INVALID_FIELD` for the token; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn list_producers_page(
        &self,
        name_prefix: impl Into<String>,
        page_token: impl Into<String>,
    ) -> Result<v1::ListProducersResponse> {
        let request = v1::ListProducersRequest {
            namespace: self.namespace.clone(),
            page_size: Some(PAGE_SIZE),
            page_token: page_token.into(),
            name_prefix: name_prefix.into(),
        };
        self.call(Repeat::Always, request).await
    }

    /// All named producers of the namespace with this prefix, by name. An empty prefix matches all.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn list_producers(
        &self,
        name_prefix: impl Into<String>,
    ) -> Result<Vec<v1::NamedProducer>> {
        let name_prefix = name_prefix.into();
        all_pages(|page_token| async {
            let page = self.list_producers_page(&name_prefix, page_token).await?;
            Ok((page.producers, page.next_page_token))
        })
        .await
    }

    /// Deletes a named producer and its sequence state. Its current user can no longer publish, and reopening the name starts from scratch.
    /// Messages already published are not affected.
    ///
    /// # Errors
    ///
    /// `PRODUCER_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error). Not retried if the outcome is unknown.
    pub async fn delete_producer(
        &self,
        name: impl Into<String>,
    ) -> Result<v1::DeleteProducerResponse> {
        let request = v1::DeleteProducerRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
        };
        self.call(Repeat::IfNothingDone, request).await
    }
}

/// Checks the expectation in the client, too: nodes of release 0.1.0 ignore it.
fn check_expectation(
    name: &str,
    expected: ProducerExpectation,
    opened: &OpenedProducer,
) -> Result<()> {
    let (reason, message) = match expected {
        ProducerExpectation::New if !opened.is_new() => {
            let told = "messages were stored under the producer name";
            let message = format!("{told} `{name}`, which was expected to be new");
            (Reason::ProducerExists, message)
        }
        ProducerExpectation::Known if opened.is_new() => {
            let told = "no message was ever stored under the producer name";
            (Reason::ProducerNotFound, format!("{told} `{name}`"))
        }
        _ => return Ok(()),
    };
    Err(Error::new(reason.code(), reason.as_str(), message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_as_expected_also_where_the_node_did_not_look() {
        let opened = |last_sequence| OpenedProducer {
            id: bytes::Bytes::new(),
            epoch: 1,
            last_sequence,
            claims: Claims::default(),
        };
        use ProducerExpectation::{Known, New, Unspecified};
        for (expected, last_sequence, reason) in [
            (Unspecified, 0, None),
            (Unspecified, 7, None),
            (New, 0, None),
            (New, 7, Some("PRODUCER_EXISTS")),
            (Known, 0, Some("PRODUCER_NOT_FOUND")),
            (Known, 7, None),
        ] {
            let looked = check_expectation("import", expected, &opened(last_sequence));
            let found = looked.err().map(|error| error.reason().to_owned());
            assert_eq!(found.as_deref(), reason, "{expected:?} {last_sequence}");
        }
    }
}
