//! Users who are created with a permission and then lose it, while they publish to any node.

use ticketrail_checker::history::{Action, Evidence, Item, SECOND};
use ticketrail_proto::v1::new_secret::Kind;
use ticketrail_proto::v1::{
    CreateUserRequest, DeleteUserRequest, NewSecret, Permission, Right, UpdateUserRequest,
};
use ticketrail_tests::cluster::Authorization;

use super::Load;
use crate::grpc::{Batch, Client, acknowledge, rpc, rpc_until_ok, settings};

const QUEUE: &str = "guarded";

pub(super) async fn start(load: &mut Load) {
    load.queue(QUEUE, settings(), &[Evidence::Refusal]).await;
    load.producer(change);
    load.producer(change);
    load.consumer(|client| client.poll(QUEUE.into(), 300, acknowledge));
}

async fn change(mut client: Client) {
    let permissions = vec![Permission {
        right: Right::Publish.into(),
        namespace: client.namespace.clone(),
        name: QUEUE.to_owned(),
        group: String::new(),
    }];
    while client.pace(100).await {
        let name = format!("user-{}", client.context.unique());
        let create = CreateUserRequest {
            name: name.clone(),
            permissions: permissions.clone(),
            secret: Some(NewSecret {
                kind: Some(Kind::Token(true)),
                valid_for: None,
            }),
            ..CreateUserRequest::default()
        };
        let call = rpc!(client, users.create_user, create);
        client.record(&call, Action::Enable { name: name.clone() });
        // The token is in the first answer only.
        if let Ok(created) = call.result {
            publish(&mut client, &name, &created.token, 20).await;
            let revoke = UpdateUserRequest {
                name: name.clone(),
                disallow: permissions.clone(),
                ..UpdateUserRequest::default()
            };
            rpc_until_ok!(
                client,
                users.update_user,
                revoke,
                Action::Disable {
                    name: name.clone(),
                    grace: SECOND
                }
            );
            publish(&mut client, &name, &created.token, 500).await;
        }
        rpc!(client, users.delete_user, DeleteUserRequest { name });
    }
}

async fn publish(client: &mut Client, user: &str, token: &str, pause_ms: u64) {
    client.credentials = Authorization::token(token);
    for _ in 0..5 {
        let item = |_| Item {
            needs: Some(user.to_owned()),
            ..client.item(QUEUE)
        };
        let batch = Batch::new((0..4).map(item).collect());
        client.try_publish(&batch).await;
        client.pace(pause_ms).await;
    }
    client.credentials = Authorization::default();
}
