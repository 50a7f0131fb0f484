//! `/api/overview`, `/api/feature-flags` and `/api/whoami`.

use serde_json::{Value, json};
use ticketrail_broker::Problem;
use ticketrail_proto::v1::ExchangeType;
use ticketrail_rabbitmq::VERSION;

use super::answer::{self, Answer};
use super::counts::Counts;
use super::health::protocol_name;
use super::memory::AnswerMemory;
use super::request::{Request, unless_deleted};
use super::shards::{Parts, Scope};

/// The feature flags of RabbitMQ that tell a program what it may use.
const FEATURES: [&str; 3] = ["implicit_default_bindings", "quorum_queue", "stream_queue"];

pub(super) fn feature_flags() -> Answer {
    let flags =
        FEATURES.map(|name| json!({ "name": name, "state": "enabled", "stability": "required" }));
    answer::ok(&Value::from_iter(flags))
}

impl Request<'_> {
    pub(super) async fn overview(&self) -> Result<Answer, Problem> {
        let (mut totals, mut exchanges) = (Counts::default(), 0);
        for namespace in self.namespaces().await? {
            totals += unless_deleted(self.totals(&namespace).await)?;
            exchanges += unless_deleted(self.exchange_count(&namespace).await)?;
        }
        let (gateway, caller) = (&self.api.gateway, self.broker.caller());
        let mut objects = json!({ "queues": totals.queues, "exchanges": exchanges, "consumers": totals.consumers });
        if caller.is_admin() {
            let (connections, channels) = self.connection_counts().await;
            objects["connections"] = connections.into();
            objects["channels"] = channels.into();
        }
        let mut sums = json!([
            objects,
            totals.with_lengths(json!({})),
            totals.message_stats()
        ]);
        if self.scope == Scope::Part {
            return Ok(answer::ok(&sums));
        }
        let (mut parts, mut cluster_id) = (Parts::default(), gateway.cluster_id);
        if self.scope == Scope::Whole {
            parts = self.parts(&mut AnswerMemory::new(self).await?).await?;
            parts.answers.iter().for_each(|part| add(&mut sums, part));
            cluster_id = (gateway.shards().first()).map_or(cluster_id, |main| main.cluster_id);
        }
        let types = ExchangeType::all().map(|kind| json!({ "name": kind.word(), "enabled": true }));
        let listeners = gateway.listeners().iter().map(|(protocol, address)| {
            json!({ "node": self.node(), "protocol": protocol_name(protocol), "ip_address": address.ip(), "port": address.port() })
        });
        let overview = self.query.columns_of(json!({
            "product_name": "Ticketrail",
            "product_version": env!("CARGO_PKG_VERSION"),
            "rabbitmq_version": VERSION,
            "management_version": VERSION,
            "cluster_name": format!("{cluster_id:032x}"),
            "node": self.node(),
            "rates_mode": "basic",
            "disable_stats": false,
            "exchange_types": Value::from_iter(types),
            "listeners": Value::from_iter(listeners),
            "object_totals": sums[0],
            "queue_totals": sums[1],
            "message_stats": sums[2],
        }));
        Ok(parts.mark(answer::ok(&overview)))
    }

    pub(super) fn who_am_i(&self) -> Answer {
        let caller = self.broker.caller();
        let tag = if caller.is_admin() {
            "administrator"
        } else {
            "management"
        };
        answer::ok(&json!({ "name": caller.name(), "tags": [tag] }))
    }
}

/// Adds to each number the one at the same place of `part`.
fn add(sum: &mut Value, part: &Value) {
    match sum {
        Value::Array(items) => {
            for (place, item) in items.iter_mut().enumerate() {
                add(item, &part[place]);
            }
        }
        Value::Object(fields) => fields.iter_mut().for_each(|(key, it)| add(it, &part[key])),
        Value::Number(count) if count.is_u64() => {
            *sum = (count.as_u64().unwrap_or_default() + part.as_u64().unwrap_or_default()).into();
        }
        rate => {
            let both = rate.as_f64().unwrap_or_default() + part.as_f64().unwrap_or_default();
            *rate = ((both * 10.0).round() / 10.0).into();
        }
    }
}
