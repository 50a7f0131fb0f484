//! What a user's call writes to the log, which no answer of a protocol shows.

use std::sync::Arc;

use ticketrail_broker::internals::attach;
use ticketrail_broker::{Credentials, NewUser, RequestedSecret, SecretRequest, Source, Valid};
use ticketrail_core::command::UpdateUser;
use ticketrail_core::version::{ACCESS_KEYS, RELEASE_0_3_0};
use ticketrail_core::{
    Binding, BindingRule, DeadLetter, Destination, ExchangeSettings, ExchangeType, Permission,
    QueueSettings, Right,
};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;

use crate::handle::Handle;
use crate::{Node, consume, names, soon};

pub(crate) async fn log_in_new_user(node: &Node, name: &str, rights: &[Right]) -> Handle {
    let user = NewUser {
        name: name.to_owned(),
        description: String::new(),
        permissions: rights.iter().copied().map(Permission::everywhere).collect(),
        secret: Some(SecretRequest {
            kind: RequestedSecret::Token,
            valid_for_ms: None,
        }),
        max_connections: 0,
        home: String::new(),
    };
    let created = node
        .broker
        .create_user(node.broker.valid(user), soon())
        .await
        .unwrap();
    let token = created.value.issued.token;
    let source = Arc::new(Source::network(([127, 0, 0, 1], 1).into(), true));
    let broker = &node.broker.node;
    let caller = broker.log_in(Credentials::Token(&token), &source, soon());
    Handle {
        user: broker.authorized_for(&caller.await.unwrap()),
        node: broker.clone(),
    }
}

/// The command would create the queue again if it expired meanwhile.
#[tokio::test]
async fn declaring_an_existing_queue_writes_only_with_all_permissions_to_create_it() {
    use Right::{Configure, Consume, Publish};

    let node = Node::start().await;
    let settings = QueueSettings {
        idle_expiry_ms: Some(3_600_000),
        dead_letter: Some(DeadLetter::queue("q")),
        ..QueueSettings::default()
    };
    let writes = async |user: &Handle| {
        let declared = user.create_queue(
            names::name("", "answers"),
            user.valid(settings.clone()),
            Valid::no_labels(),
            soon(),
        );
        declared.await.unwrap().position.is_some()
    };
    assert!(writes(&node.broker).await);

    let owner = log_in_new_user(&node, "owner", &[Configure, Consume, Publish]).await;
    assert!(writes(&owner).await);
    for (name, rights) in [
        ("without-configure", [Consume, Publish]),
        ("without-consume", [Configure, Publish]),
        ("without-publish", [Configure, Consume]),
    ] {
        let user = log_in_new_user(&node, name, &rights).await;
        assert!(!writes(&user).await, "{name}");
    }
}

/// An older node would count the key as an administrator's login, and so answer later commands differently.
#[tokio::test]
async fn no_access_key_is_written_before_the_cluster_is_upgraded() {
    let node = Node::start_knowing(ACCESS_KEYS - 1).await;
    log_in_new_user(&node, "shop", &[]).await;
    let key = node.broker.valid(SecretRequest {
        kind: RequestedSecret::AccessKey(String::new()),
        valid_for_ms: None,
    });
    let added = node.broker.add_secret("shop", &key, None, soon()).await;
    let problem = added.err().unwrap();
    assert_eq!(problem.reason(), Reason::NotYet);
    assert!(problem.message().contains("an access key"), "{problem:?}");
}

/// An older node compares the whole verifier with the secret's hash.
#[tokio::test]
async fn no_keys_for_scram_are_written_before_the_cluster_is_upgraded() {
    let node = Node::start_knowing(RELEASE_0_3_0).await;
    log_in_new_user(&node, "shop", &[]).await;
    let user = node.broker.user("shop", soon()).await.unwrap();
    assert_eq!(user.secrets[0].verifier.len(), 32);
    let password = node.broker.valid(SecretRequest {
        kind: RequestedSecret::ScramPassword("correct horse".to_owned()),
        valid_for_ms: None,
    });
    let added = node.broker.add_secret("shop", &password, None, soon());
    let problem = added.await.err().unwrap();
    assert_eq!(problem.reason(), Reason::NotYet);
    assert!(problem.message().contains("SCRAM"), "{problem:?}");
}

#[tokio::test]
async fn a_subscription_ends_with_the_right_to_its_exchange_and_cannot_be_resumed() {
    let node = Node::start().await;
    let admin = &node.broker;
    let consuming = |name: &str| {
        let name = name.to_owned();
        vec![Permission {
            name,
            ..Permission::everywhere(Right::Consume)
        }]
    };
    let change = async |allow, disallow| {
        let name = "reader".to_owned();
        let update = UpdateUser {
            name,
            allow,
            disallow,
            ..UpdateUser::default()
        };
        admin
            .update_user(admin.valid(update), soon())
            .await
            .unwrap();
    };
    let reader = log_in_new_user(&node, "reader", &[Right::Publish]).await;
    let open = |session| v1::ConsumeOpen {
        queue: String::new(),
        exclusive: true,
        ..consume(session, false)
    };
    let subscription = attach(&reader, open(None), soon()).await.unwrap();
    let session = subscription.handle.session();
    let queue = admin.node.replica().with_state(|state| {
        state
            .queue_by_id(state.session(session).unwrap().queue)
            .unwrap()
            .name
            .to_owned()
    });
    change([consuming("news"), consuming("other")].concat(), Vec::new()).await;
    // The reader never has a right to `gifts`.
    for (exchange, binder) in [("gifts", admin), ("news", &reader)] {
        let settings = ExchangeSettings {
            kind: ExchangeType::Fanout,
            alternate_exchange: None,
            auto_delete: false,
            rabbitmq_rules: false,
        };
        let created = admin.create_exchange(
            names::name("", exchange),
            admin.valid(settings),
            Valid::no_labels(),
            soon(),
        );
        created.await.unwrap();
        let binding = Binding {
            exchange: exchange.to_owned(),
            to: Destination::Queue(queue.clone()),
            rule: BindingRule::default(),
        };
        let bound = binder.create_binding(
            names::namespace(""),
            binder.valid(binding),
            Valid::no_labels(),
            soon(),
        );
        bound.await.unwrap();
    }
    let resume = || v1::ConsumeOpen {
        queue: queue.clone(),
        ..open(Some(session))
    };

    change(Vec::new(), consuming("other")).await;
    let resumed = attach(&reader, resume(), soon()).await.unwrap();
    change(Vec::new(), consuming("news")).await;
    let ended = tokio::time::timeout_at(soon(), resumed.revoked())
        .await
        .unwrap();
    let refused = attach(&reader, resume(), soon()).await.err().unwrap();
    for problem in [ended, refused] {
        assert_eq!(problem.reason(), Reason::NotAllowed);
        assert!(problem.message().contains("`news`"), "{problem:?}");
    }
}
