//! The JSON that `rabbitmqctl export_definitions` and the management plugin write.

use serde::Deserialize;
use serde_json::Value;

use crate::declaration::{Arguments, table};
use crate::policy::Policy;

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a JSON object")]
pub(super) struct RawFile {
    pub(super) vhosts: Vec<RawHost>,
    pub(super) queues: Vec<RawObject>,
    pub(super) exchanges: Vec<RawObject>,
    pub(super) bindings: Vec<RawBinding>,
    pub(super) policies: Vec<Policy>,
    pub(super) parameters: Vec<RawParameter>,
    /// Users, permissions, versions, and whatever a later release adds.
    #[serde(flatten)]
    pub(super) rest: Arguments,
}

#[derive(Deserialize)]
pub(super) struct RawHost {
    pub(super) name: String,
    pub(super) default_queue_type: Option<String>,
    #[serde(default)]
    pub(super) metadata: Value,
}

/// A queue or an exchange.
#[derive(Deserialize)]
pub(super) struct RawObject {
    pub(super) vhost: Option<String>,
    pub(super) name: String,
    #[serde(rename = "type")]
    pub(super) kind: Option<String>,
    pub(super) durable: Option<bool>,
    #[serde(default)]
    pub(super) auto_delete: bool,
    #[serde(default)]
    pub(super) internal: bool,
    #[serde(default, deserialize_with = "table")]
    pub(super) arguments: Arguments,
}

#[derive(Deserialize)]
pub(super) struct RawBinding {
    pub(super) vhost: Option<String>,
    pub(super) source: String,
    pub(super) destination: String,
    pub(super) destination_type: DestinationType,
    #[serde(default)]
    pub(super) routing_key: String,
    #[serde(default, deserialize_with = "table")]
    pub(super) arguments: Arguments,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum DestinationType {
    Queue,
    Exchange,
}

/// An operator policy, a shovel, a federation upstream, or the like.
#[derive(Deserialize)]
pub(super) struct RawParameter {
    pub(super) vhost: Option<String>,
    pub(super) component: String,
    pub(super) name: String,
    #[serde(default)]
    pub(super) value: Value,
}
