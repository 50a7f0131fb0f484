//! `/api/overview`, `/api/feature-flags` and `/api/whoami`.

use serde_json::{Value, json};
use ticketrail_broker::Problem;
use ticketrail_proto::v1::ExchangeType;
use ticketrail_rabbitmq::VERSION;

use super::answer::{self, Answer};
use super::counts::Counts;
use super::health::protocol_name;
use super::request::{Request, unless_deleted};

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
        let types = ExchangeType::all().map(|kind| json!({ "name": kind.word(), "enabled": true }));
        let listeners = gateway.listeners().iter().map(|(protocol, address)| {
            json!({ "node": self.node(), "protocol": protocol_name(protocol), "ip_address": address.ip(), "port": address.port() })
        });
        Ok(answer::ok(&self.query.columns_of(json!({
            "product_name": "Ticketrail",
            "product_version": env!("CARGO_PKG_VERSION"),
            "rabbitmq_version": VERSION,
            "management_version": VERSION,
            "cluster_name": format!("{:032x}", gateway.cluster_id),
            "node": self.node(),
            "rates_mode": "basic",
            "disable_stats": false,
            "exchange_types": Value::from_iter(types),
            "listeners": Value::from_iter(listeners),
            "object_totals": objects,
            "queue_totals": totals.with_lengths(json!({})),
            "message_stats": totals.message_stats(),
        }))))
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
