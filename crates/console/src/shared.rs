//! What the pages of one login share, and nobody else sees. Each request gets one from `login`, and has no other way to the cluster.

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

/// The argument by which a handler gets the state of its request's login.
pub(crate) type UserState = Extension<Arc<Shared>>;

/// The state that all users of the console share.
pub(crate) struct ConsoleState {
    pub(crate) looks: LiveViews,
    /// The past of all queues, also of those that a user may not watch.
    pub(crate) record: Mutex<History>,
    pub(crate) nodes: Option<mpsc::Sender<NodeOrder>>,
}

impl Shared {
    /// The client, in a namespace.
    pub(crate) fn of(&self, namespace: &str) -> Client {
        self.client.with_namespace(namespace)
    }

    /// The namespace that pages begin with: the console's, or else the first one that the user may see.
    pub(crate) async fn first_namespace(&self) -> String {
        let own = match self.client.namespace() {
            "" => "default",
            namespace => namespace,
        };
        // An administrator's pages must not wait for a cluster that is down.
        if self.require_admin("see all namespaces").is_ok() {
            return own.to_owned();
        }
        let all = self.client.list_namespaces().await.unwrap_or_default();
        let first = all.iter().min_by_key(|one| one.name != own);
        first.map_or(own, |first| &first.name).to_owned()
    }

    /// The group that a page names, or else its work queue.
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

    /// Guards actions that the console performs without asking a node. A cluster that has never reported a user counts as having none.
    pub(crate) fn require_admin(&self, what: &str) -> Result<(), Refused> {
        let login_status = self.login_status.borrow();
        let Some(user) = &login_status.user else {
            return Ok(());
        };
        if (user.permissions.iter()).any(|one| one.right() == Right::Admin) {
            return Ok(());
        }
        let name = &user.name;
        let message = format!("user `{name}` may not {what}: that needs the right `admin`");
        let reason = Reason::NotAllowed.as_str();
        Err(Refused::new(StatusCode::FORBIDDEN, reason, &message))
    }
}

/// The queue or consumer group that a request is about.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct QueueName {
    pub(crate) namespace: String,
    pub(crate) queue: String,
    /// A consumer group of that stream, in calls that take one. Empty means the queue itself.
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

/// Somebody at a page wants a node to stop or to start.
#[derive(Debug)]
pub struct NodeOrder {
    /// The node's id.
    pub node_id: u64,
    /// True starts the node; false kills it.
    pub start: bool,
    /// Receives `Ok` when the order is done, or the reason why it failed.
    pub done: oneshot::Sender<Result<(), String>>,
}
