//! The JSON that `rabbitmqctl export_definitions` and the management plugin write.

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::declaration::Arguments;

#[derive(Default, Deserialize)]
#[serde(default, expecting = "a JSON object")]
pub(super) struct RawFile {
    pub(super) vhosts: Vec<RawHost>,
    pub(super) queues: Vec<RawObject>,
    pub(super) exchanges: Vec<RawObject>,
    pub(super) bindings: Vec<RawBinding>,
    pub(super) policies: Vec<RawPolicy>,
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

#[derive(Deserialize)]
pub(super) struct RawPolicy {
    pub(super) vhost: Option<String>,
    #[serde(default)]
    pub(super) name: String,
    pub(super) pattern: String,
    #[serde(default, rename = "apply-to")]
    pub(super) apply_to: ApplyTo,
    #[serde(default)]
    pub(super) priority: i64,
    #[serde(deserialize_with = "table")]
    pub(super) definition: Arguments,
    #[serde(skip)]
    pub(super) is_of_operator: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ApplyTo {
    #[default]
    All,
    Exchanges,
    Queues,
    ClassicQueues,
    QuorumQueues,
    Streams,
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

/// Some releases write a table as a list of pairs.
fn table<'de, D: Deserializer<'de>>(from: D) -> Result<Arguments, D::Error> {
    match Value::deserialize(from)? {
        Value::Object(table) => Ok(table),
        Value::Null => Ok(Arguments::new()),
        pairs => Vec::<(String, Value)>::deserialize(pairs)
            .map(Arguments::from_iter)
            .map_err(|_| Error::custom("expected an object of keys and values")),
    }
}
