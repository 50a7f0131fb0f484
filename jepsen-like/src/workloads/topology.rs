//! Exchanges and bindings that come and go, with publishes to any node right after each change.

use ticketrail_checker::history::{Action, Evidence, Item};
use ticketrail_proto::v1::binding::Destination;
use ticketrail_proto::v1::{
    Binding, CreateBindingRequest, CreateExchangeRequest, DeleteBindingRequest,
    DeleteExchangeRequest, ExchangeSettings, ExchangeType,
};

use super::Load;
use crate::grpc::{Batch, Client, acknowledge, rpc, rpc_until_ok, settings};

const QUEUE: &str = "routed";

pub(super) async fn start(load: &mut Load) {
    load.queue(QUEUE, settings(), &[Evidence::Refusal]).await;
    load.producer(change);
    load.consumer(|client| client.poll(QUEUE.into(), 300, acknowledge));
}

async fn change(mut client: Client) {
    while client.pace(400).await {
        let name = format!("exchange-{}", client.context.unique());
        let settings = Some(ExchangeSettings {
            r#type: ExchangeType::Direct.into(),
            ..ExchangeSettings::default()
        });
        let create = CreateExchangeRequest {
            name: name.clone(),
            settings,
            ..CreateExchangeRequest::default()
        };
        rpc_until_ok!(client, topology.create_exchange, create);

        let binding = Some(Binding {
            exchange: name.clone(),
            routing_key: QUEUE.to_owned(),
            destination: Some(Destination::Queue(QUEUE.to_owned())),
            ..Binding::default()
        });
        let bind = CreateBindingRequest {
            namespace: String::new(),
            binding: binding.clone(),
        };
        rpc_until_ok!(
            client,
            topology.create_binding,
            bind,
            Action::Enable { name: name.clone() }
        );
        publish(&mut client, &name).await;

        let unbind = DeleteBindingRequest {
            namespace: String::new(),
            binding,
        };
        let call = rpc!(client, topology.delete_binding, unbind);
        client.record(
            &call,
            Action::Disable {
                name: name.clone(),
                grace: 0,
            },
        );
        publish(&mut client, &name).await;

        let delete = DeleteExchangeRequest {
            namespace: String::new(),
            name,
            with_bindings: true,
        };
        rpc!(client, topology.delete_exchange, delete);
    }
}

async fn publish(client: &mut Client, exchange: &str) {
    let item = |_| Item {
        needs: Some(exchange.to_owned()),
        ..client.item(QUEUE)
    };
    let mut batch = Batch::new((0..10).map(item).collect());
    for item in &mut batch.request.items {
        exchange.clone_into(&mut item.exchange);
    }
    client.publish(&batch).await;
}
