//! Policies, which give settings to queues by a pattern.

use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;

const POLICY_CALL: &str = "a call about policies";

impl Client {
    /// Creates or replaces a policy, and returns when all queues follow it. A lower limit can delete messages: `validate_only` reports
    /// how many, and changes nothing. An empty namespace in the request means that of this client.
    ///
    /// ```no_run
    /// use ticketrail_client::Client;
    /// use ticketrail_client::proto::{Policy, QueueSettings, SetPolicyRequest};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let policy = Policy {
    ///     name: "ten-tries".to_owned(),
    ///     pattern: r"^jobs\.".to_owned(),
    ///     settings: Some(QueueSettings {
    ///         max_deliveries: Some(10),
    ///         ..QueueSettings::default()
    ///     }),
    ///     ..Policy::default()
    /// };
    /// let request = SetPolicyRequest {
    ///     policy: Some(policy),
    ///     ..SetPolicyRequest::default()
    /// };
    /// let effect = client.set_policy(request).await?.effect.unwrap_or_default();
    /// println!("{} queues have changed", effect.changed_queues);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD`, `NAMESPACE_NOT_FOUND`; `NOT_YET` until all nodes run release 0.5.0; and the errors common to all calls: see
    /// [`Error`](crate::Error). If an answer is lost, the call is repeated, and reports only what was left to do.
    pub async fn set_policy(
        &self,
        mut request: v1::SetPolicyRequest,
    ) -> Result<v1::SetPolicyResponse> {
        self.fill_namespace(&mut request.namespace);
        self.call_newer(POLICY_CALL, Repeat::Always, request).await
    }

    /// The policies of the namespace, in the order in which they are tried.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`; `NOT_YET` until all nodes run release 0.5.0; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn policies(&self) -> Result<Vec<v1::Policy>> {
        let request = v1::ListPoliciesRequest {
            namespace: self.namespace.clone(),
        };
        let answer = self.call_newer(POLICY_CALL, Repeat::Always, request);
        Ok(answer.await?.policies)
    }

    /// Deletes a policy, if it exists. Its queues go back to their own settings, or follow the next policy that matches.
    ///
    /// # Errors
    ///
    /// As [`set_policy`](Client::set_policy).
    pub async fn delete_policy(
        &self,
        mut request: v1::DeletePolicyRequest,
    ) -> Result<v1::DeletePolicyResponse> {
        self.fill_namespace(&mut request.namespace);
        self.call_newer(POLICY_CALL, Repeat::Always, request).await
    }
}
