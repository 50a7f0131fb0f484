//! Warns at the start if a port serves a namespace that does not exist. That is no error, since only a running cluster can create it.

use ticketrail_broker::Broker;
use tokio::time::sleep;

use crate::config::ServerConfig;
use crate::limits;

/// The namespaces of the open ports, each with the name of its setting.
pub(super) struct PortNamespaces(Vec<(&'static str, String)>);

impl PortNamespaces {
    pub(super) fn of(config: &ServerConfig) -> Self {
        let (redis, sqs, kafka) = (&config.redis, &config.sqs, &config.kafka);
        let activemq = &config.activemq;
        let either = [
            &activemq.listen[..],
            &activemq.stomp_listen,
            &activemq.mqtt_listen,
            &config.amqp.listen,
            &config.amqp.servicebus_listen,
        ]
        .concat();
        let ports = [
            ("activemq.namespace", &activemq.namespace, &either),
            ("redis.namespace", &redis.namespace, &redis.listen),
            ("sqs.namespace", &sqs.namespace, &sqs.listen),
            ("kafka.namespace", &kafka.namespace, &kafka.listen),
        ];
        let open = ports.into_iter().filter(|(.., listen)| !listen.is_empty());
        Self(
            open.map(|(setting, name, _)| (setting, name.clone()))
                .collect(),
        )
    }

    pub(super) async fn warn_of_missing(self, broker: Broker) {
        let replica = broker.replica();
        for (setting, namespace) in self.0 {
            // A node knows the users once it has caught up with the log. Before that, it may lack a namespace that exists.
            while !broker.knows_users() || replica.with_state(|state| state.cluster_id().is_none())
            {
                sleep(limits::ENTER_AGAIN).await;
            }
            if replica.with_state(|state| state.placement(&namespace).is_none()) {
                tracing::warn!(
                    setting,
                    namespace,
                    "the namespace of this setting does not exist, so the port's clients cannot store anything in it: create it with \
                     `ticketrail namespace create`, or correct the setting"
                );
            }
        }
    }
}
