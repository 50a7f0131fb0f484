//! Passes a connection to the shard of its database, at its first command that needs one. If it later selects a database of another shard,
//! it stays where it is, and those commands go through a [`Visit`].

use bytes::Bytes;
use ticketrail_core::shard::ShardId;
use ticketrail_gateway::Served;

use super::Connection;
use super::input::End;
use super::presence::Risk;
use super::visit::Visit;
use crate::commands::{Command, Control, Plan};
use crate::error::Error;

/// Which shard is known to have a connection's database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Routed {
    NotYet,
    Here,
    Away(ShardId),
    /// That was known before the last `SELECT` or login.
    Earlier,
}

impl Routed {
    pub(super) fn doubt(&mut self) {
        if *self != Self::NotYet {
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
        match self.route {
            Routed::NotYet => return self.hand_over().await,
            Routed::Earlier => {
                let owner = self.owner_of(self.session.database).await?;
                self.route = owner.map_or(Routed::Here, Routed::Away);
            }
            Routed::Here | Routed::Away(_) => drop(self.link.admit().await?),
        }
        Ok(())
    }

    /// Lets another shard answer a command, if that is for one. `command` is `None` for an unknown name.
    pub(super) async fn pass_on(
        &mut self,
        command: Option<&Command>,
        words: &[Bytes],
    ) -> Result<bool, Error> {
        if self.route == Routed::NotYet {
            return Ok(false);
        }
        let valid = command.filter(|it| it.check_arity(words).is_ok());
        let plan = valid.and_then(|it| it.plan(words, &self.session, false).ok());
        let is_queued = self.visits.values().any(|it| it.is_in_transaction);
        let is_multi = matches!(plan, Some(Plan::Control(Control::Multi)));
        let is_for_owner = match &plan {
            Some(Plan::Control(Control::Reset | Control::Quit)) => false,
            _ if is_queued || is_multi => true,
            None | Some(Plan::Flush(_)) => false,
            Some(plan) => uses_database(plan),
        };
        if !is_for_owner {
            return Ok(false);
        }
        let (shard, mut visit) = match self.visit_owner().await {
            Ok(Some(found)) => found,
            Ok(None) => return Ok(false),
            // The commands that follow might succeed, and they must not be done one by one.
            Err(error) if is_multi && !error.is_denial() => {
                self.socket.write(Err(error), self.session.version).await?;
                return Err(Error::GONE);
            }
            Err(error) => return Err(error),
        };
        // Only what takes nothing away still runs after its client has left.
        if !matches!(&plan, Some(Plan::Step(it)) if Risk::of(&it.operations) == Risk::None) {
            self.socket.check_present().await?;
        }
        let may_block = !is_queued && matches!(plan, Some(Plan::Wait(_) | Plan::After(..)));
        let is_ok = self.relay(&mut visit, words, may_block).await?;
        match command.map(|it| it.name) {
            Some("multi") if is_ok => visit.is_in_transaction = true,
            Some("discard") if is_ok => visit.is_in_transaction = false,
            Some("exec") => visit.is_in_transaction = false,
            _ => {}
        }
        self.visits.insert(shard, visit);
        Ok(true)
    }

    /// Flushes those of `databases` that other shards have, and returns the rest. It changes nothing unless it reaches all owners.
    pub(super) async fn flush_elsewhere(&mut self, databases: Vec<u8>) -> Result<Vec<u8>, Error> {
        if !self.link.gateway.has_shards() {
            return Ok(databases);
        }
        self.flush().await?;
        let (mut own, mut others) = (Vec::new(), Vec::new());
        for database in databases {
            match self.owner_of(database).await? {
                None => own.push(database),
                Some(shard) => {
                    let visit = self.visit(shard, database).await?;
                    self.visits.insert(shard, visit);
                    others.push((shard, database));
                }
            }
        }
        for (shard, database) in others {
            let mut visit = self.visit(shard, database).await?;
            self.socket.check_present().await?;
            self.socket.beside(visit.ask(&["FLUSHDB"])).await?;
            self.visits.insert(shard, visit);
        }
        Ok(own)
    }

    async fn hand_over(&mut self) -> Result<(), Error> {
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
                if ends {
                    self.socket.input.end.get_or_insert(End::Drained);
                }
                return Err(error);
            }
        }
        Ok(())
    }

    async fn owner_of(&mut self, database: u8) -> Result<Option<ShardId>, Error> {
        let (link, database) = (&self.link, self.session.settings.database(database));
        let broker = link.admit().await?;
        let namespace = database.namespace(broker.caller());
        let asking = link.gateway.owner_of(&link.connection, namespace);
        Ok(self.socket.beside(asking).await?)
    }

    /// The visit for the selected database, if another shard has that.
    async fn visit_owner(&mut self) -> Result<Option<(ShardId, Visit)>, Error> {
        match self.route {
            // The owner checks the login, and must see each command of a transaction.
            Routed::Away(_) => self.flush().await?,
            _ => self.route().await?,
        }
        let Routed::Away(shard) = self.route else {
            return Ok(None);
        };
        let visit = self.visit(shard, self.session.database).await?;
        Ok(Some((shard, visit)))
    }

    /// Takes the visit to a shard out of `visits`, or begins one.
    async fn visit(&mut self, shard: ShardId, database: u8) -> Result<Visit, Error> {
        let mut kept = self.visits.remove(&shard);
        kept.take_if(|it| !it.is_in_transaction && it.has_ended());
        let (link, session) = (&self.link, &self.session);
        let beginning = async move {
            let mut visit = match kept {
                Some(visit) => visit,
                None => {
                    let tunnel = link.gateway.connect_for(&link.connection, shard).await?;
                    Visit::begin(tunnel, session, link.login.as_ref()).await?
                }
            };
            visit.select(database).await?;
            Ok(visit)
        };
        self.socket.beside(beginning).await
    }

    /// Sends a command, and copies its reply. Returns whether that is no error.
    async fn relay(
        &mut self,
        visit: &mut Visit,
        words: &[Bytes],
        may_block: bool,
    ) -> Result<bool, Error> {
        self.socket.beside(visit.send(words)).await?;
        if may_block {
            let is_answered = tokio::select! {
                biased;
                () = visit.answers() => true,
                _ = self.socket.input_ends() => false,
            };
            if !is_answered && (self.socket.input.end.is_some() || self.socket.is_abandoned()) {
                visit.leave().await?;
            }
        }
        let mut is_ok = None;
        while visit.has_more() {
            let piece = self.socket.beside(visit.next_piece()).await?;
            is_ok.get_or_insert(!piece.starts_with(b"-"));
            self.socket.write_encoded(&piece).await?;
        }
        Ok(is_ok == Some(true))
    }
}
