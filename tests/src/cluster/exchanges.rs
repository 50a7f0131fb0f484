//! Exchanges and bindings to create, in the words of a test.

use futures::future::try_join_all;
use ticketrail_proto::v1::binding::Destination;
use ticketrail_proto::v1::{
    Binding, CreateBindingRequest, CreateExchangeRequest, ExchangeSettings, ExchangeType,
};

use super::{Cluster, Refused, secs, until, within};

impl Cluster {
    /// Creates an exchange of the default namespace.
    pub async fn create_exchange(&self, name: &str, exchange_type: ExchangeType) {
        let request = CreateExchangeRequest {
            namespace: String::new(),
            name: name.to_owned(),
            settings: Some(ExchangeSettings {
                r#type: exchange_type as i32,
                alternate_exchange: String::new(),
                ..Default::default()
            }),
            ..Default::default()
        };
        until("an exchange to be created", secs(20), async || {
            let mut node = self.on(self.leader().await);
            let call = within(secs(5), request.clone());
            let created = node.topology.create_exchange(call).await;
            created
                .map(drop)
                .map_err(|status| Refused::from(&status).to_string())
        })
        .await;
    }

    /// Lets an exchange send messages to queues, each named with its routing key.
    pub async fn bind(&self, exchange: &str, queues: impl IntoIterator<Item = (String, String)>) {
        let request = |(queue, routing_key)| CreateBindingRequest {
            namespace: String::new(),
            binding: Some(Binding {
                exchange: exchange.to_owned(),
                destination: Some(Destination::Queue(queue)),
                routing_key,
                ..Binding::default()
            }),
        };
        let requests: Vec<_> = queues.into_iter().map(request).collect();
        until("bindings to be created", secs(20), async || {
            let node = self.on(self.leader().await);
            // All at once, so that they share entries of the log.
            let created = requests.iter().map(|request| {
                let mut topology = node.topology.clone();
                let call = within(secs(10), request.clone());
                async move { topology.create_binding(call).await }
            });
            try_join_all(created)
                .await
                .map(drop)
                .map_err(|status| Refused::from(&status).to_string())
        })
        .await;
    }
}
