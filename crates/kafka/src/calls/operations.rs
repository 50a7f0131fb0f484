//! A user's rights as Kafka's "authorized operations", by which tools decide what to offer.

use ticketrail_broker::{Groups, Resource};
use ticketrail_core::{GroupName, Right};

use crate::call::Call;
use crate::wire::OPERATIONS_OMITTED;

const READ: i32 = 1 << 3;
const WRITE: i32 = 1 << 4;
const CREATE: i32 = 1 << 5;
const DELETE: i32 = 1 << 6;
const ALTER: i32 = 1 << 7;
const DESCRIBE: i32 = 1 << 8;
const DESCRIBE_CONFIGS: i32 = 1 << 10;
const ALTER_CONFIGS: i32 = 1 << 11;
const IDEMPOTENT_WRITE: i32 = 1 << 12;

pub(super) fn on_topic(call: &Call, name: &str, is_asked: bool) -> i32 {
    if !is_asked {
        return OPERATIONS_OMITTED;
    }
    let all = [
        (Right::Watch, DESCRIBE | DESCRIBE_CONFIGS),
        (Right::Peek, READ),
        (Right::Publish, WRITE),
        (Right::Configure, CREATE | DELETE | ALTER | ALTER_CONFIGS),
    ];
    let (caller, topic) = (call.broker.caller(), Resource::name(call.namespace(), name));
    all.iter()
        .filter(|it| caller.may(it.0, topic))
        .map(|it| it.1)
        .sum()
}

pub(super) fn on_group(groups: &Groups<'_>, group: &GroupName, is_asked: bool) -> i32 {
    let all = [
        (Right::Watch, DESCRIBE),
        (Right::Consume, READ),
        (Right::Operate, DELETE),
    ];
    match is_asked {
        true => all
            .iter()
            .filter(|it| groups.may(group, it.0))
            .map(|it| it.1)
            .sum(),
        false => OPERATIONS_OMITTED,
    }
}

/// Nobody can change the cluster itself over this protocol.
pub(super) fn on_cluster(call: &Call, is_asked: bool) -> i32 {
    match is_asked {
        true => {
            DESCRIBE | DESCRIBE_CONFIGS | IDEMPOTENT_WRITE | (on_topic(call, "*", true) & CREATE)
        }
        false => OPERATIONS_OMITTED,
    }
}
