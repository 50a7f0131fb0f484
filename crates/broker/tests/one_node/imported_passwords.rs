//! Users whose password came as a hash of RabbitMQ.

use std::sync::Arc;

use sha2::{Digest, Sha256};
use ticketrail_broker::{
    Credentials, NewUser, RequestedSecret, SecretDelay, SecretRequest, Source,
};
use ticketrail_core::version::RELEASE_0_4_0;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1::{PasswordHash, PasswordHashAlgorithm};

use crate::{Node, soon};

fn imported(hash: Vec<u8>) -> SecretRequest {
    SecretRequest {
        kind: RequestedSecret::PasswordHash(PasswordHash {
            algorithm: PasswordHashAlgorithm::RabbitmqSha256.into(),
            hash: hash.into(),
        }),
        valid_for_ms: None,
    }
}

fn hash_of(password: &str) -> Vec<u8> {
    let digest = Sha256::digest(format!("salt{password}"));
    [b"salt".to_vec(), digest.to_vec()].concat()
}

async fn create(node: &Node, name: &str, hash: Vec<u8>) -> Result<(), Problem> {
    let user = node.broker.valid(NewUser {
        name: name.to_owned(),
        description: String::new(),
        permissions: Vec::new(),
        secret: Some(imported(hash)),
        max_connections: 0,
        home: String::new(),
    });
    node.broker.create_user(user, soon()).await.map(drop)
}

async fn logs_in(node: &Node, user: &str, password: &str) -> bool {
    let source = Arc::new(Source::network(([127, 0, 0, 1], 1).into(), true));
    let credentials = Credentials::Password { user, password };
    let broker = &node.broker.node;
    broker.log_in(credentials, &source, soon()).await.is_ok()
}

#[tokio::test]
async fn the_old_password_works_until_it_is_replaced_and_its_hash_is_not_stored() {
    let node = Node::start().await;
    let hash = hash_of("short");
    create(&node, "shop", hash.clone()).await.unwrap();
    let user = node.broker.user("shop", soon()).await.unwrap();
    let stored = &user.secrets[0].verifier;
    assert!(!stored.windows(8).any(|part| part == &hash[4..12]));
    assert!(logs_in(&node, "shop", "short").await);
    assert!(!logs_in(&node, "shop", "wrong").await);

    let new = node.broker.valid(SecretRequest {
        kind: RequestedSecret::Password("correct horse".to_owned()),
        valid_for_ms: None,
    });
    let at_once = Some(SecretDelay::default());
    let added = node.broker.add_secret("shop", &new, at_once, soon());
    added.await.unwrap();
    assert!(logs_in(&node, "shop", "correct horse").await);
    assert!(!logs_in(&node, "shop", "short").await);
}

#[tokio::test]
async fn an_empty_password_a_cut_hash_and_a_second_hash_are_refused() {
    let node = Node::start().await;
    create(&node, "blank", hash_of("")).await.unwrap();
    assert!(!logs_in(&node, "blank", "").await);

    let cut = create(&node, "shop", vec![0; 20]).await.unwrap_err();
    assert_eq!(cut.reason(), Reason::InvalidField);
    let second = node.broker.valid(imported(hash_of("other")));
    let added = node.broker.add_secret("blank", &second, None, soon()).await;
    assert_eq!(added.err().unwrap().reason(), Reason::InvalidField);
}

/// An older node would refuse every login of the user.
#[tokio::test]
async fn no_hash_is_imported_before_the_cluster_is_upgraded() {
    let node = Node::start_knowing(RELEASE_0_4_0).await;
    let problem = create(&node, "shop", hash_of("short")).await.unwrap_err();
    assert_eq!(problem.reason(), Reason::NotYet);
    assert!(node.broker.user("shop", soon()).await.is_err());
}
