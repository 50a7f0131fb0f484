//! [`AuthorizedBroker`]: the broker, as one user may use it.

use std::sync::Arc;

use ticketrail_core::limits::NAME_BYTES_MAX;
use ticketrail_core::{Act, Command, Outcome};
use ticketrail_proto::error::Problem;
use ticketrail_raft::Replica;
use tokio::time::Instant;

use super::Broker;
use super::state::{Committed, done};
use crate::access::caller::Caller;
use crate::input::namespace::namespace_or_default;
use crate::log::Log;
use crate::log::submit::log_act;
use crate::log::suggestions::ANY_NAMESPACE;
use crate::overload::{Admission, Holder};

/// The broker's API for one user: every method checks the caller's rights. Protocols get only this handle, which exposes neither the
/// [`Broker`] nor the state. Cheap to clone.
#[derive(Clone)]
pub struct AuthorizedBroker {
    broker: Broker,
    caller: Caller,
}

impl Broker {
    /// Returns a handle that makes calls with this caller's rights.
    #[must_use]
    pub fn authorized_for(&self, caller: &Caller) -> AuthorizedBroker {
        AuthorizedBroker {
            broker: self.clone(),
            caller: caller.clone(),
        }
    }
}

impl AuthorizedBroker {
    /// The user who makes the calls.
    #[must_use]
    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    /// This node's admission control.
    #[must_use]
    pub fn admission(&self) -> &Arc<Admission> {
        self.broker.admission()
    }

    /// For whom the node's caps count what this user holds in a namespace. That name need not be checked yet.
    #[must_use]
    pub fn holder<'a>(&'a self, namespace: &'a str) -> Holder<'a> {
        let namespace = match namespace.len() <= NAME_BYTES_MAX {
            true => namespace_or_default(namespace),
            false => "",
        };
        let name = self.caller.name();
        Holder { name, namespace }
    }

    /// Whether all nodes know what came with this version of the state machine.
    #[must_use]
    pub fn is_upgraded_to(&self, version: u32) -> bool {
        self.log().state_version() >= version
    }

    pub(crate) fn broker(&self) -> &Broker {
        &self.broker
    }

    pub(crate) fn log(&self) -> &Arc<Log> {
        self.broker.log()
    }

    pub(crate) fn replica(&self) -> &Replica {
        self.broker.replica()
    }

    /// Writes an audit entry for an action that has no command. During a cluster upgrade, the action goes only to this node's log output.
    pub async fn note(&self, act: Act, deadline: Instant) -> Result<(), Problem> {
        if !self.log().keeps_acts() {
            log_act(&act);
            return Ok(());
        }
        let noted = self.write_audited(act, Command::Note, deadline, done);
        noted.await.map(drop)
    }

    /// Submits a command together with its audit record `act`, in one log entry. `take` extracts the result from the command's outcome.
    pub(crate) async fn write_audited<T>(
        &self,
        act: Act,
        command: Command,
        deadline: Instant,
        take: impl FnOnce(&Outcome) -> Option<T>,
    ) -> Result<Committed<T>, Problem> {
        self.write_checked(ANY_NAMESPACE, Some(act), &command, deadline, take)
            .await
    }
}
