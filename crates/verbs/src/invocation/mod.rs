//! One run of a verb: its client and options, the rights of its user, and its questions at the terminal.

pub(crate) mod command_line;
pub(crate) mod consent;
mod own_namespace;
pub(crate) mod rights;
pub(crate) mod secret;
mod shards;

use std::time::Duration;

use serde_json::Value;
use ticketrail_client::{Client, Clock, Error};
use ticketrail_views::overview;

use crate::args::Global;
use crate::contexts;
use crate::failure::{Failure, Result};
use crate::show::{Show, remark};

/// What every verb that talks to a cluster has at hand.
pub struct Context {
    pub(crate) client: Client,
    /// Where the output goes.
    pub show: Show,
    /// The global options, completed from the stored context.
    pub global: Global,
}

impl Context {
    pub(crate) fn new(global: Global) -> Result<Self> {
        let global = contexts::settle(global)?;
        let client = global.client_options().connect_lazy([&global.endpoints]);
        let client = client.map_err(|error| contexts::named_in(error.into(), &global))?;
        Ok(Self {
            client,
            show: Show::new(global.output),
            global,
        })
    }

    /// Builds a `Context` for a verb that contacts no node. No stored context or CA is read, so an invalid one cannot fail the verb.
    pub(crate) fn without_cluster(global: Global) -> Result<Self> {
        Ok(Self {
            client: Client::connect_lazy(crate::args::ENDPOINTS_DEFAULT)?,
            show: Show::new(global.output),
            global,
        })
    }

    /// A client of a single node. Its calls fail at once if the node is unreachable.
    pub(crate) fn client_of(&self, endpoint: &str, timeout: Duration) -> Result<Client, Error> {
        let client = overview::client_of(&self.client, endpoint, self.global.timeout.min(timeout))?;
        Ok(client.with_shard(self.client.shard()))
    }

    /// Prints a verb's result: a sentence for people, or an object for programs.
    pub(crate) fn done(&self, sentence: &str, object: &Value) -> Result {
        Ok(self.show.done(sentence, object)?)
    }

    /// Prints one object per line.
    pub(crate) fn json_lines(&self, mut objects: impl Iterator<Item = Value>) -> Result {
        Ok(objects.try_for_each(|object| self.show.json(&object))?)
    }

    /// Prints a remark. Commands that it suggests get the options for the current cluster and namespace.
    pub(crate) fn remark(&self, text: &str) {
        remark(&command_line::in_same_place(text, &self.global));
    }

    /// Like [`Self::remark`], but prints nothing if the output is JSON.
    pub(crate) fn advise(&self, text: &str) {
        if !self.show.is_json() {
            self.remark(text);
        }
    }

    /// The cluster's clock. Ages are measured by it, because this machine's clock may be days off.
    pub(crate) async fn clock(&self) -> Result<Clock> {
        self.client.clock().await.map_err(Failure::before_change)
    }
}
