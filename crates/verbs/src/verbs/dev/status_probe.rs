//! Polls the nodes of `dev` for their leader: as an ordinary client, or through their admin sockets once its login is refused.
//!
//! Users who experiment may disable anonymous access or revoke `admin`'s token. `dev` must still work then, without flooding the refusal list.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ticketrail_client::proto::GetClusterResponse;
use ticketrail_client::{Client, ClientOptions, Error, Reason};

use super::plan::Plan;

/// How long one question to the cluster may take.
pub(super) const TIMEOUT: Duration = Duration::from_secs(1);

/// Asks the nodes of `dev` for the cluster's status.
pub(super) struct StatusProbe {
    all: Client,
    is_shut_out: AtomicBool,
}

impl StatusProbe {
    pub(super) fn new(plan: &Plan) -> Result<Self, Error> {
        let options = plan.admin_options().timeout(TIMEOUT);
        Ok(Self {
            all: options.connect_lazy(plan.endpoints())?,
            is_shut_out: AtomicBool::new(false),
        })
    }

    /// The cluster's status according to this node.
    pub(super) async fn of_node(
        &self,
        plan: &Plan,
        id: u64,
        timeout: Duration,
    ) -> Result<GetClusterResponse, Error> {
        if !self.is_shut_out.load(Ordering::Relaxed) {
            let options = plan.admin_options().timeout(timeout);
            if let Some(answer) = self.ask(&options.connect_lazy(plan.endpoint(id))?).await {
                return answer;
            }
        }
        as_owner(plan, id, timeout)?.cluster().await
    }

    /// The cluster's status according to any node. `running` names a running node.
    pub(super) async fn of_any(
        &self,
        plan: &Plan,
        running: u64,
    ) -> Result<GetClusterResponse, Error> {
        if !self.is_shut_out.load(Ordering::Relaxed)
            && let Some(answer) = self.ask(&self.all).await
        {
            return answer;
        }
        self.of_node(plan, running, TIMEOUT).await
    }

    /// Requests the cluster's status. Returns `None` if the login is refused.
    async fn ask(&self, client: &Client) -> Option<Result<GetClusterResponse, Error>> {
        match client.cluster().await {
            Err(error) if error.is(Reason::NotLoggedIn) => {
                self.is_shut_out.store(true, Ordering::Relaxed);
                None
            }
            answer => Some(answer),
        }
    }
}

/// A client of a node's admin socket.
pub(super) fn as_owner(plan: &Plan, id: u64, timeout: Duration) -> Result<Client, Error> {
    let socket = format!("unix:{}", plan.node_dir(id).join("admin.sock").display());
    ClientOptions::new().timeout(timeout).connect_lazy(socket)
}
