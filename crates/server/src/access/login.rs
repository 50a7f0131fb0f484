//! The login of one connection. It is made once: later calls only compare their `authorization` with that of the last one.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use ticketrail_broker::{Broker, Caller, Source, is_same_secret};
use ticketrail_core::NodeId;
use ticketrail_proto::error::Problem;
use tokio::time::Instant;
use tonic::codegen::http::HeaderMap;
use tonic::codegen::http::header::AUTHORIZATION;

use super::Authorization;

/// The metadata in which a node says its id when it calls a member's port for clients. It counts only with the certificate of a node.
pub(crate) const AS_NODE: &str = "ticketrail-node";

/// The cached login of one connection.
pub(crate) struct Login {
    source: Arc<Source>,
    /// The client presented a node certificate.
    is_node: bool,
    last: ArcSwapOption<Last>,
}

struct Last {
    /// A copy: the header itself would keep a whole buffer of the connection alive.
    authorization: Option<Box<[u8]>>,
    caller: Caller,
}

impl Login {
    pub(crate) fn new(source: Source, is_node: bool) -> Arc<Self> {
        Arc::new(Self {
            source: Arc::new(source),
            is_node,
            last: ArcSwapOption::empty(),
        })
    }

    pub(crate) fn source(&self) -> &Source {
        &self.source
    }

    /// Returns the caller of the last call, if this call has the same credentials and they are still valid.
    pub(crate) fn remembered(&self, headers: &HeaderMap) -> Option<Caller> {
        let last = self.last.load();
        let last = last.as_deref()?;
        let is_same = match (&last.authorization, headers.get(AUTHORIZATION)) {
            (None, None) => true,
            (Some(before), Some(now)) => is_same_secret(before, now.as_bytes()),
            _ => false,
        };
        (is_same && last.caller.is_up_to_date()).then(|| last.caller.clone())
    }

    /// Returns the id of the calling node, if the caller is a node acting for itself.
    pub(crate) fn node(&self, headers: &HeaderMap) -> Option<NodeId> {
        let said = headers.get(AS_NODE).filter(|_| self.is_node)?;
        said.to_str().ok()?.parse().ok().map(NodeId)
    }

    /// Logs in by what this node knows now: see [`Broker::log_in_for_status`].
    pub(crate) async fn caller(
        &self,
        broker: &Broker,
        headers: &HeaderMap,
        deadline: Instant,
    ) -> Result<Caller, Problem> {
        if let Some(node) = self.node(headers) {
            return Ok(broker.node_caller(node, &self.source));
        }
        if let Some(caller) = self.remembered(headers) {
            return Ok(caller);
        }
        let header = headers.get(AUTHORIZATION);
        let authorization = Authorization::read(header);
        let caller = broker.log_in_for_status(authorization.credentials(), &self.source, deadline);
        let caller = caller.await?;
        self.last.store(Some(Arc::new(Last {
            authorization: header.map(|header| header.as_bytes().into()),
            caller: caller.clone(),
        })));
        Ok(caller)
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Login({:?})", self.source)
    }
}
