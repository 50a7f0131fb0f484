//! `/api/health/checks/*` and `/api/aliveness-test`. A check that fails answers 503.

use http::StatusCode;
use serde_json::{Value, json};
use ticketrail_broker::{Namespace, Problem};
use ticketrail_core::NodeId;
use ticketrail_proto::v1;
use ticketrail_rabbitmq::namespace_of;

use super::answer::{self, Answer};
use super::request::Request;

impl Request<'_> {
    /// Passes if a majority answers and publishes are accepted. Unlike RabbitMQ's test, it writes nothing.
    pub(super) async fn aliveness(&self, virtual_host: &str) -> Result<Answer, Problem> {
        let namespace = Namespace::new(namespace_of(virtual_host))?;
        self.broker.namespace(namespace, self.deadline).await?;
        self.health_check(&["alarms"]).await
    }

    pub(super) async fn health_check(&self, check: &[&str]) -> Result<Answer, Problem> {
        let gateway = &self.api.gateway;
        let status = gateway.cluster_status(self.broker.caller())?;
        let listeners = gateway.listeners().iter();
        let failure = match *check {
            ["alarms"] => status.publishes_refused.map(|alarm| alarm.message),
            ["local-alarms"] => {
                let alarm = status
                    .publishes_refused
                    .filter(|alarm| alarm.short_node_id == gateway.node_id.0);
                alarm.map(|alarm| alarm.message)
            }
            ["virtual-hosts" | "is-in-service" | "ready-to-serve-clients"] => {
                Some(status.why_not_well).filter(|why| !why.is_empty())
            }
            ["node-is-quorum-critical" | "node-is-mirror-sync-critical"] => {
                self.why_critical(&status).await?
            }
            ["certificate-expiration", count, unit] => expiring(&status, seconds(count, unit)?),
            ["port-listener", port] => {
                let port: u16 = port
                    .parse()
                    .map_err(|_| Problem::invalid_field("port", "a number up to 65535"))?;
                let ports = listeners.map(|(_, address)| address.port().into());
                return Ok(listener("port", &port.into(), ports.collect()));
            }
            ["protocol-listener", name] => {
                let names = listeners.map(|(name, _)| protocol_name(name).into());
                return Ok(listener(
                    "protocol",
                    &protocol_name(&name.to_lowercase()).into(),
                    names.collect(),
                ));
            }
            _ => return Ok(answer::not_found("there is no such health check")),
        };
        Ok(match failure {
            None => answer::ok(&json!({ "status": "ok" })),
            Some(reason) => failed(json!({ "reason": reason })),
        })
    }

    /// Why the cluster would have no majority without this node. As in RabbitMQ, a cluster of one node passes.
    async fn why_critical(
        &self,
        status: &v1::GetClusterResponse,
    ) -> Result<Option<String>, Problem> {
        let gateway = &self.api.gateway;
        let voters = status.nodes.iter().filter(|node| node.voter);
        let voters: Vec<_> = voters.map(|node| NodeId(node.node_id)).collect();
        if voters.len() == 1 || !voters.contains(&gateway.node_id) {
            return Ok(None);
        }
        let silent = self.silent_nodes().await?;
        let others = voters.iter().filter(|id| !silent.contains(id)).count() - 1;
        let why = || {
            format!(
                "only {others} of {} voters would be left without this node",
                voters.len()
            )
        };
        Ok((others <= voters.len() / 2).then(why))
    }
}

/// RabbitMQ's name for the protocol of a port.
pub(super) fn protocol_name(name: &str) -> &str {
    match name {
        "amqp091" | "amqp0.9.1" | "amqp0-9-1" | "amqp0_9_1" => "amqp",
        super::PROTOCOL | "http_api" | "management" => "http",
        same => same,
    }
}

fn listener(kind: &str, wanted: &Value, open: Vec<Value>) -> Answer {
    match open.contains(wanted) {
        true => answer::ok(&json!({ "status": "ok", kind: wanted })),
        false => failed(
            json!({ "reason": "No active listener", "missing": wanted, (format!("{kind}s")): open }),
        ),
    }
}

fn failed(mut body: Value) -> Answer {
    body["status"] = "failed".into();
    answer::with_status(StatusCode::SERVICE_UNAVAILABLE, body.to_string().into())
}

fn seconds(count: &str, unit: &str) -> Result<i64, Problem> {
    let count: u32 = count
        .parse()
        .map_err(|_| Problem::invalid_field("within", "a whole number"))?;
    let days = match unit {
        "days" => 1,
        "weeks" => 7,
        "months" => 30,
        "years" => 365,
        _ => {
            return Err(Problem::invalid_field(
                "unit",
                "days, weeks, months or years",
            ));
        }
    };
    Ok(i64::from(count) * days * 86_400)
}

fn expiring(status: &v1::GetClusterResponse, within_seconds: i64) -> Option<String> {
    let until = status.time_now?.seconds + within_seconds;
    status.tls.as_ref()?.certificates.iter().find_map(|one| {
        let end = one.expires_at.filter(|end| end.seconds <= until)?;
        Some(format!(
            "the certificate `{}` expires at {end}",
            one.subject
        ))
    })
}
