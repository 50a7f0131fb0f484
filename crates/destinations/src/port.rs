//! Where a client has arrived.

use std::sync::Arc;

use ticketrail_broker::{CallKind, Caller, Credentials};
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::{Admitted, Call, Gateway};
use ticketrail_proto::error::Problem;

/// A connection, with the node and the namespace that it is for.
#[derive(Clone)]
pub struct Port {
    /// The node.
    pub gateway: Arc<Gateway>,
    /// The connection.
    pub connection: Arc<Connection>,
    /// What the names of its methods begin with.
    pub protocol: &'static str,
    /// The namespace of its destinations.
    pub namespace: Arc<str>,
}

impl Port {
    /// This connection, in the home of a caller that has one.
    #[must_use]
    pub fn for_caller(&self, caller: &Caller) -> Self {
        Self {
            namespace: caller.namespace_or(&self.namespace).into(),
            ..self.clone()
        }
    }

    /// The name of a method in the metrics.
    #[must_use]
    pub fn method(&self, name: &str) -> String {
        format!("{}/{name}", self.protocol)
    }

    /// Passes the gate.
    ///
    /// # Errors
    /// Those of [`Gateway::admit`].
    pub async fn admit(
        &self,
        credentials: Credentials<'_>,
        method: &str,
        kind: CallKind,
    ) -> Result<Admitted, Problem> {
        let method = self.method(method);
        let mut call = Call::new(&method, kind, credentials);
        call.namespace = &self.namespace;
        self.gateway.admit(&self.connection, &call).await
    }
}
