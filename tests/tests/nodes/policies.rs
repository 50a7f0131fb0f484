//! Policies: their calls, what a queue tells of them, and their place in a topology.

use ticketrail_proto::error::{Reason, reason_of};
use ticketrail_proto::v1::topology_change::Subject;
use ticketrail_proto::v1::{self, ChangeKind, PolicyValueStatus, Right};

use crate::support::{Cluster, allow, seconds};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policies_give_settings_and_take_them_back() {
    let cluster = Cluster::start_closed(3).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..10).await;
    a_dry_run_tells_what_the_call_then_deletes(&cluster).await;
    a_queue_keeps_its_own_settings(&cluster).await;
    a_topology_has_policies_and_own_settings(&cluster).await;

    let request = v1::DeletePolicyRequest {
        name: "short".to_owned(),
        ..Default::default()
    };
    for existed in [true, false] {
        let answer = cluster.topology(2).delete_policy(request.clone()).await;
        assert_eq!(answer.unwrap().into_inner().existed, existed);
    }
    let queue = orders(&cluster).await;
    let settings = queue.settings.unwrap();
    assert_eq!((queue.policy, settings.max_messages), (None, None));
    assert_eq!(settings.lease_duration, seconds(90));
}

fn short(max: u64) -> v1::Policy {
    v1::Policy {
        name: "short".to_owned(),
        pattern: "^ord".to_owned(),
        applies_to: v1::PolicyScope::Queues.into(),
        settings: Some(v1::QueueSettings {
            lease_duration: seconds(60),
            max_messages: Some(max),
            overflow: v1::OverflowPolicy::DropHead.into(),
            ..Default::default()
        }),
        ..Default::default()
    }
}

async fn orders(cluster: &Cluster) -> v1::Queue {
    let request = v1::GetQueueRequest {
        name: "orders".to_owned(),
        ..Default::default()
    };
    let answer = cluster.topology(1).get_queue(request).await.unwrap();
    answer.into_inner().queue.unwrap()
}

async fn a_dry_run_tells_what_the_call_then_deletes(cluster: &Cluster) {
    for (validate_only, ready) in [(true, 10), (false, 4)] {
        let request = v1::SetPolicyRequest {
            policy: Some(short(4)),
            validate_only,
            ..Default::default()
        };
        let answer = cluster.topology(1).set_policy(request).await.unwrap();
        let effect = answer.into_inner().effect.unwrap();
        let counts = (
            effect.matched_queues,
            effect.changed_queues,
            effect.deleted_messages,
        );
        assert_eq!(counts, (1, 1, 6));
        let told = &effect.queues[0];
        assert_eq!(told.subject, Some(Subject::Queue("orders".to_owned())));
        assert_eq!((told.messages, &*told.settings[0].after), (6, "1m"));
        assert_eq!(cluster.stats(2, "orders").await.ready, ready);
    }
    let list = v1::ListPoliciesRequest::default();
    let listed = cluster.topology(0).list_policies(list).await.unwrap();
    assert_eq!(listed.into_inner().policies, [short(4)]);
}

async fn a_queue_keeps_its_own_settings(cluster: &Cluster) {
    // A program may declare what it always did, or what it has read.
    for settings in [None, orders(cluster).await.settings] {
        let request = v1::CreateQueueRequest {
            name: "orders".to_owned(),
            settings,
            ..Default::default()
        };
        let answer = cluster.topology(2).create_queue(request).await.unwrap();
        assert_eq!(answer.into_inner().tuned, []);
    }
    let request = v1::UpdateQueueRequest {
        name: "orders".to_owned(),
        settings: Some(v1::QueueSettings {
            lease_duration: seconds(90),
            ..Default::default()
        }),
        update_mask: Some(prost_types::FieldMask {
            paths: vec!["lease_duration".to_owned()],
        }),
        ..Default::default()
    };
    cluster.topology(0).update_queue(request).await.unwrap();
    let policy = orders(cluster).await.policy.unwrap();
    let values = policy.values.iter();
    let values: Vec<_> = values
        .map(|it| (&*it.name, &*it.value, it.status()))
        .collect();
    let expected = [
        ("lease_duration", "1m", PolicyValueStatus::Overridden),
        ("max_messages", "4", PolicyValueStatus::Applied),
        ("overflow", "drop_head", PolicyValueStatus::Applied),
    ];
    assert_eq!(values, expected);
    assert_eq!(policy.own_settings.unwrap().max_messages, None);
}

async fn a_topology_has_policies_and_own_settings(cluster: &Cluster) {
    let export = v1::ExportTopologyRequest::default;
    let exported = cluster.topology(2).export_topology(export()).await.unwrap();
    let exported = exported.into_inner().topology.unwrap();
    assert_eq!(exported.policies, [short(4)]);
    let own = exported.queues[0].settings.as_ref().unwrap();
    assert_eq!(own.max_messages, None);

    let request = |policies: &[v1::Policy], validate_only| v1::ApplyTopologyRequest {
        topology: Some(v1::Topology {
            policies: policies.to_vec(),
            ..exported.clone()
        }),
        validate_only,
        delete_others: true,
        ..Default::default()
    };
    let apply = async |request: v1::ApplyTopologyRequest| {
        let answer = cluster.topology(1).apply_topology(request).await.unwrap();
        let changes = answer.into_inner().changes;
        Vec::from_iter(changes.iter().map(|it| (it.kind(), it.messages)))
    };
    assert_eq!(apply(request(&[short(4)], false)).await, []);
    assert_eq!(apply(request(&[], false)).await, []);
    let renamed = v1::Policy {
        name: "shorter".to_owned(),
        ..short(3)
    };
    let planned = apply(request(&[renamed], true)).await;
    assert_eq!(planned, [(ChangeKind::Create, 1), (ChangeKind::Delete, 0)]);
    let made = apply(request(&[short(1)], false)).await;
    assert_eq!(made, [(ChangeKind::Update, 3)]);
    assert_eq!(cluster.stats(0, "orders").await.ready, 1);

    let owner = cluster
        .user("owner", &[allow(Right::Configure, "ord*")])
        .await;
    let seen = owner.topology(0).export_topology(export()).await.unwrap();
    assert_eq!(seen.into_inner().topology.unwrap().policies, []);
    let refused = owner
        .topology(0)
        .apply_topology(request(&[short(9)], false))
        .await;
    assert_eq!(reason_of(&refused.unwrap_err()), Some(Reason::NotAllowed));
}
