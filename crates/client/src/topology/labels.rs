//! Labels: key-value pairs that the cluster stores with a namespace, queue, exchange or binding.

use std::collections::BTreeMap;

use ticketrail_api::v1::{self, update_labels_request::Subject};

use crate::client::Client;
use crate::error::Result;

/// Label values by key. A resource has up to 1,024 labels, with up to 32 KiB of keys and values in total. A key has 1 to 255 bytes and no
/// control characters.
pub type Labels = BTreeMap<String, String>;

/// A resource that has labels.
#[derive(Debug, Clone, PartialEq)]
pub enum Labelled {
    /// The namespace of the client.
    Namespace,
    /// The queue of this name.
    Queue(String),
    /// The exchange of this name.
    Exchange(String),
    /// The binding that equals this one, ignoring labels.
    Binding(v1::Binding),
}

impl Client {
    /// Sets some labels and removes others, all at once. Keys that are not named stay as they are. The answer has all labels after the change;
    /// with nothing to set or remove, this only reads them.
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, Labelled, Labels};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let orders = Labelled::Queue("orders".to_owned());
    /// let team = Labels::from([("team".to_owned(), "billing".to_owned())]);
    /// client.update_labels(orders, team, vec!["on-call".to_owned()]).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`, `QUEUE_NOT_FOUND`, `EXCHANGE_NOT_FOUND`, `BINDING_NOT_FOUND`, `INVALID_FIELD`, `TOO_MANY_LABELS`; `NOT_YET` while
    /// the cluster has a node of a release before 0.3.0; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn update_labels(
        &self,
        of: Labelled,
        set: Labels,
        remove: Vec<String>,
    ) -> Result<v1::UpdateLabelsResponse> {
        if let Labelled::Binding(binding) = &of {
            self.check_binding_filter(binding).await?;
        }
        let request = v1::UpdateLabelsRequest {
            namespace: self.namespace.clone(),
            subject: Some(match of {
                Labelled::Namespace => Subject::NamespaceItself(true),
                Labelled::Queue(name) => Subject::Queue(name),
                Labelled::Exchange(name) => Subject::Exchange(name),
                Labelled::Binding(binding) => Subject::Binding(binding),
            }),
            set,
            remove,
        };
        self.call_labels(request).await
    }

    /// Fails if labels are given before the cluster is upgraded: an older node would create the resource and ignore its labels.
    pub(super) async fn check_labels<'a>(
        &self,
        all: impl IntoIterator<Item = &'a Labels>,
    ) -> Result<()> {
        if all.into_iter().all(Labels::is_empty) {
            return Ok(());
        }
        self.check_upgraded().await
    }
}
