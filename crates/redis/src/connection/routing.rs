//! Passes a connection to the shard of its database, at its first command that needs one.

use ticketrail_gateway::Served;

use super::Connection;
use super::input::End;
use crate::commands::Plan;
use crate::error::Error;

/// Whether this shard is known to have a connection's database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Routed {
    NotYet,
    Here,
    /// It had the one before the last `SELECT` or login.
    Earlier,
}

impl Routed {
    pub(super) fn doubt(&mut self) {
        if *self == Self::Here {
            *self = Self::Earlier;
        }
    }
}

pub(super) fn uses_database(plan: &Plan) -> bool {
    match plan {
        Plan::Step(step) => !step.operations.is_empty(),
        Plan::Wait(_) | Plan::After(..) | Plan::Search(_) | Plan::Scan(_) | Plan::Flush(_) => true,
        Plan::Change(_) | Plan::Control(_) => false,
    }
}

impl Connection {
    pub(super) fn needs_route(&self) -> bool {
        self.route != Routed::Here && self.link.gateway.has_shards()
    }

    /// Fails with the end of the connection if another shard serves it from now on.
    pub(super) async fn route(&mut self) -> Result<(), Error> {
        self.flush().await?;
        let (served, ends) = match self.link.admit().await {
            Ok(broker) => {
                let namespace = self.link.database.namespace(broker.caller());
                (
                    self.socket.hand_over(&self.link.gateway, namespace).await,
                    true,
                )
            }
            Err(error) => {
                // The owner might run this command in a replay, although it has failed here.
                self.socket.input.reader.take_recording();
                (Err(error), self.link.connection.is_relayed())
            }
        };
        match served {
            Ok(Served::Here) => self.route = Routed::Here,
            Ok(Served::Elsewhere) => return Err(Error::GONE),
            Err(error) => {
                // Only a new connection can try again, and a pool would keep this one.
                if ends && self.route == Routed::NotYet {
                    self.socket.input.end.get_or_insert(End::Drained);
                }
                return Err(error);
            }
        }
        Ok(())
    }

    /// Refuses to flush databases of other shards, which would seem empty here.
    pub(super) async fn check_all_here(&mut self, databases: &[u8]) -> Result<(), Error> {
        if !self.link.gateway.has_shards() {
            return Ok(());
        }
        let broker = self.link.admit().await?;
        let is_elsewhere = |number: &&u8| {
            let database = self.session.settings.database(**number);
            let namespace = database.namespace(broker.caller());
            self.link.gateway.other_owner(namespace).is_some()
        };
        match databases.iter().find(is_elsewhere) {
            None => Ok(()),
            Some(number) => Err(Error::unsupported(format!(
                "database {number} is in another shard, so nothing was flushed; use FLUSHDB on a connection for each database"
            ))),
        }
    }
}
