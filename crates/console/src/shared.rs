//! Per-login state, which other logins cannot see. Each request gets its `Shared` from `login`, and has no other access to the cluster.

use std::fmt;
use std::sync::{Arc, Mutex};

use axum::Extension;
use axum::http::StatusCode;
use serde::Deserialize;
use ticketrail_client::proto::Right;
use ticketrail_client::{Client, ConsumerGroup, Reason};
use tokio::sync::{mpsc, oneshot, watch};

use crate::http::answer::Refused;
use crate::http::cache::Cache;
use crate::live::{History, Live, LiveViews, LoginStatus};

/// The state that the pages of one login share, including their client.
pub(crate) struct Shared {
    pub(crate) client: Client,
    pub(crate) login_status: watch::Receiver<LoginStatus>,
    /// The live view of visitors without a login. `None` for a user, whose view starts when a page asks for it.
    pub(crate) own_look: Option<Arc<Live>>,
    pub(crate) cache: Cache,
    pub(crate) console: Arc<ConsoleState>,
}

/// The extractor that gives a handler the state of its request's login.
pub(crate) type UserState = Extension<Arc<Shared>>;

/// The state that all users of the console share.
pub(crate) struct ConsoleState {
    pub(crate) looks: LiveViews,
    /// The recorded history of all queues. It includes queues that a given user may not watch.
    pub(crate) record: Mutex<History>,
    pub(crate) nodes: Option<mpsc::Sender<NodeOrder>>,
}

impl Shared {
    /// Returns this login's client, scoped to `namespace`.
    pub(crate) fn of(&self, namespace: &str) -> Client {
        self.client.with_namespace(namespace)
    }

    /// The namespace to show first: the console's own if the user may see it, or else the first one that the user may see.
    pub(crate) async fn first_namespace(&self) -> String {
        let own = match self.client.namespace() {
            "" => "default",
            namespace => namespace,
        };
        // An admin may see every namespace, so skip the listing: the admin's pages must load even while the cluster is down.
        if self.require_admin("see all namespaces").is_ok() {
            return own.to_owned();
        }
        let all = self.client.list_namespaces().await.unwrap_or_default();
        let first = all.iter().min_by_key(|one| one.name != own);
        first.map_or(own, |first| &first.name).to_owned()
    }

    /// A handle to the consumer group that `of` names, or to the work queue itself if the group name is empty.
    pub(crate) fn group(&self, of: &QueueName) -> ConsumerGroup {
        self.of(&of.namespace).group(&of.queue, &of.group)
    }

    /// The user's live view of the cluster.
    pub(crate) fn live(&self) -> Result<Arc<Live>, Refused> {
        match &self.own_look {
            Some(own) => Ok(Arc::clone(own)),
            None => self.console.looks.of(&self.client, &self.login_status),
        }
    }

    /// Requires the `admin` right, for actions that no node checks. If the cluster has never reported a user, it is assumed to have no
    /// users, and the action is allowed.
    pub(crate) fn require_admin(&self, what: &str) -> Result<(), Refused> {
        let login_status = self.login_status.borrow();
        let Some(user) = &login_status.user else {
            return Ok(());
        };
        if (user.permissions.iter()).any(|one| one.right() == Right::Admin) {
            return Ok(());
        }
        let name = &user.name;
        let message = format!("user `{name}` may not {what}: that needs the permission `admin`");
        let reason = Reason::NotAllowed.as_str();
        Err(Refused::new(StatusCode::FORBIDDEN, reason, &message))
    }
}

/// The queue or consumer group that a request is about.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct QueueName {
    pub(crate) namespace: String,
    pub(crate) queue: String,
    /// A consumer group of the stream named by `queue`, for calls that accept a group. Empty means the queue itself.
    #[serde(default)]
    pub(crate) group: String,
}

impl fmt::Display for QueueName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.group.is_empty() {
            write!(f, "group `{}` of ", self.group)?;
        }
        write!(f, "`{}`", self.queue)
    }
}

/// A console user's request to stop or start a node.
#[derive(Debug)]
pub struct NodeOrder {
    /// The node's id.
    pub node_id: u64,
    /// True starts the node; false kills it.
    pub start: bool,
    /// Receives `Ok` when the order is done, or the reason why it failed.
    pub done: oneshot::Sender<Result<(), String>>,
}
