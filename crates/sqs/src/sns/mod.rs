//! Amazon SNS, with queues as its only subscribers.
//!
//! A `topic` is a headers exchange. A `subscription` is stored in `bindings`, and `spread` has its form of release 0.4.0. `publish` stores a message
//! once and raw, and `envelope` wraps it when an SQS client receives it. The other operations are in `topic_calls`, `tags` and
//! `subscription_calls`.

mod bindings;
mod envelope;
mod errors;
mod publish;
mod spread;
mod subscription;
mod subscription_calls;
mod tags;
mod topic;
mod topic_attributes;
mod topic_calls;

use ticketrail_broker::CallKind;

pub(crate) use self::bindings::is_subscription;
pub(crate) use self::envelope::wrap;
pub(crate) use self::errors::error;
use crate::context::Operation;

macro_rules! operations {
    ($($action:literal, $kind:ident, $run:path;)*) => {
        &[$(Operation::new(concat!("sns/", $action), CallKind::$kind, |context, params, answer| {
            Box::pin($run(context, params, answer))
        })),*]
    };
}

pub(crate) const OPERATIONS: &[Operation] = operations! {
    "Publish", Publish, publish::publish;
    "PublishBatch", Publish, publish::publish_batch;
    "CreateTopic", Topology, topic_calls::create;
    "DeleteTopic", Topology, topic_calls::delete;
    "ListTopics", Read, topic_calls::list;
    "GetTopicAttributes", Read, topic_calls::get_attributes;
    "SetTopicAttributes", Topology, topic_calls::set_attribute;
    "TagResource", Topology, tags::tag;
    "UntagResource", Topology, tags::untag;
    "ListTagsForResource", Read, tags::list;
    "Subscribe", Topology, subscription_calls::subscribe;
    "Unsubscribe", Topology, subscription_calls::unsubscribe;
    "ListSubscriptions", Read, subscription_calls::list;
    "ListSubscriptionsByTopic", Read, subscription_calls::list_by_topic;
    "GetSubscriptionAttributes", Read, subscription_calls::get_attributes;
    "SetSubscriptionAttributes", Topology, subscription_calls::set_attribute;
    "AddPermission", Topology, topic_calls::refuse_permission;
    "RemovePermission", Topology, topic_calls::refuse_permission;
};
