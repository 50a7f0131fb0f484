//! The TLS policy of a cluster.

use ticketrail_broker::{Forward, Urgency};
use ticketrail_core::command::SetTlsPolicy;
use ticketrail_core::version::RELEASE_0_2_0;
use ticketrail_core::{Command, State, TlsPolicy, TlsRule};
use ticketrail_proto::error::Reason;
use ticketrail_proto::stored::encode_command;

use crate::{CLUSTER, Node, eventually, soon};

#[tokio::test]
async fn a_cluster_follows_its_own_rule_and_not_that_of_another() {
    let node = Node::start().await;
    let broker = &node.broker;
    let policy = TlsPolicy::Require;
    assert_eq!(broker.node.read_tls_rule(soon()).await.unwrap(), None);

    // The state is then as after a restore.
    let cluster_id = CLUSTER + 1;
    let foreign = Command::SetTlsPolicy(SetTlsPolicy { cluster_id, policy });
    let forward = Forward {
        term: broker.node.leadership().borrow().term,
        commands: vec![encode_command(&foreign, None, &[])],
        urgency: Urgency::Now,
    };
    broker.node.accept_forward(forward).unwrap();
    eventually("the rule of another cluster", async || {
        broker.node.replica().with_state(State::tls_rule)
    })
    .await;
    assert_eq!(broker.node.tls_rule(), None);

    assert!(
        broker
            .node
            .set_tls_policy(broker.caller(), policy, soon())
            .await
            .unwrap()
    );
    assert!(
        !broker
            .node
            .set_tls_policy(broker.caller(), policy, soon())
            .await
            .unwrap()
    );
    let own = TlsRule {
        cluster_id: CLUSTER,
        policy,
        revision: 2,
    };
    assert_eq!(broker.node.tls_rule(), Some(own));
    assert_eq!(broker.node.read_tls_rule(soon()).await.unwrap(), Some(own));
    broker.node.shutdown().await;
}

#[tokio::test]
async fn a_policy_waits_for_the_upgrade() {
    let node = Node::start_knowing(RELEASE_0_2_0).await;
    let set = node
        .broker
        .node
        .set_tls_policy(node.broker.caller(), TlsPolicy::Require, soon());
    assert_eq!(set.await.unwrap_err().reason(), Reason::NotYet);
    assert_eq!(node.broker.node.tls_rule(), None);
    node.broker.node.shutdown().await;
}
