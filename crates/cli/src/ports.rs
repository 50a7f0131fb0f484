//! The client ports of a node, each with its protocol. The fault tester's `faulty-node` compiles this file, too.

use ticketrail_amqp::{Amqp, Management};
use ticketrail_amqp1::is_amqp1;
use ticketrail_destinations::ActiveMq;
use ticketrail_gateway::cluster::PortAddress;
use ticketrail_gateway::listen::Proxies;
use ticketrail_gateway::{Protocol, SharedPort};
use ticketrail_grpc::Grpc;
use ticketrail_kafka::Kafka;
use ticketrail_mqtt::MQTT;
use ticketrail_openwire::OPENWIRE;
use ticketrail_redis::{Redis, RedisSettings};
use ticketrail_server::{KafkaConfig, Listeners, RunError, ServerConfig};
use ticketrail_servicebus::{AMQP1, Administration};
use ticketrail_sqs::Sqs;
use ticketrail_stomp::STOMP;

/// Binds the node's ports, each with its protocol.
pub(crate) async fn bind(config: &ServerConfig) -> Result<Listeners, RunError> {
    let grpc = Grpc {
        reflection: config.reflection,
    };
    let mut listeners = Listeners::bind(config, grpc).await?;
    let (amqp, redis, sqs) = (&config.amqp, &config.redis, &config.sqs);
    let (addresses, proxies) = (&amqp.listen, &amqp.proxy_protocol_from);
    let protocol = SharedPort {
        first: Amqp::new(amqp.enforce_heartbeats),
        second: ActiveMq::new(AMQP1, &config.activemq.namespace),
        is_second: is_amqp1,
    };
    let management = Management::new(amqp.management_writes);
    open(&mut listeners, addresses, proxies, || protocol).await?;
    let (addresses, proxies) = (
        &amqp.management_listen,
        &amqp.management_proxy_protocol_from,
    );
    open(&mut listeners, addresses, proxies, || management).await?;
    let (addresses, proxies) = (
        &amqp.servicebus_listen,
        &amqp.servicebus_proxy_protocol_from,
    );
    let administration = || Administration::new(&config.activemq.namespace);
    open(&mut listeners, addresses, proxies, administration).await?;
    let settings = RedisSettings {
        namespace: redis.namespace.clone(),
        allow_flush: redis.allow_flush,
    };
    let (addresses, proxies) = (&redis.listen, &redis.proxy_protocol_from);
    open(&mut listeners, addresses, proxies, || Redis::new(settings)).await?;
    let settings = ticketrail_sqs::Settings {
        namespace: sqs.namespace.clone(),
        url: sqs.url.clone(),
        keep_encryption_attributes: sqs.keep_encryption_attributes,
    };
    let (addresses, proxies) = (&sqs.listen, &sqs.proxy_protocol_from);
    open(&mut listeners, addresses, proxies, || Sqs::new(settings)).await?;
    open_kafka(&mut listeners, config.kafka.clone()).await?;
    let activemq = &config.activemq;
    for (wire, addresses, proxies) in [
        (OPENWIRE, &activemq.listen, &activemq.proxy_protocol_from),
        (
            STOMP,
            &activemq.stomp_listen,
            &activemq.stomp_proxy_protocol_from,
        ),
        (
            MQTT,
            &activemq.mqtt_listen,
            &activemq.mqtt_proxy_protocol_from,
        ),
    ] {
        let protocol = || ActiveMq::new(wire, &activemq.namespace);
        open(&mut listeners, addresses, proxies, protocol).await?;
    }
    Ok(listeners)
}

/// Opens the ports for Kafka's clients. All nodes send clients to the first of them.
async fn open_kafka(listeners: &mut Listeners, kafka: KafkaConfig) -> Result<(), RunError> {
    let settings = ticketrail_kafka::Settings {
        namespace: kafka.namespace,
        auto_create_topics: kafka.auto_create_topics,
        default_partitions: kafka.default_partitions,
        default_retention: kafka.default_retention,
        initial_rebalance_delay: kafka.initial_rebalance_delay,
        position_retention: kafka.position_retention,
        shared_address: kafka.shared_address,
    };
    let first = listeners.clients.len();
    let (addresses, proxies) = (&kafka.listen, &kafka.proxy_protocol_from);
    open(listeners, addresses, proxies, || Kafka::new(settings)).await?;
    if let Some(listen) = kafka.listen.into_iter().next() {
        let advertise = kafka.advertise;
        listeners.clients[first].advertised = Some(PortAddress { listen, advertise });
    }
    Ok(())
}

/// Serves a protocol at each of its addresses. A closed port creates nothing.
async fn open<P: Protocol + Clone>(
    listeners: &mut Listeners,
    addresses: &[String],
    proxies: &Proxies,
    create: impl FnOnce() -> P,
) -> Result<(), RunError> {
    if !addresses.is_empty() {
        let protocol = create();
        for address in addresses {
            listeners.add(address, proxies, protocol.clone()).await?;
        }
    }
    Ok(())
}
