//! The features of Kafka that are not there. Each gets a code that clients do not retry, and a line in the log.
//!
//! A client never sends a call that ApiVersions does not list. So the call with which each feature begins is listed, and refused.
//! No other is: admin clients would prefer ConsumerGroupDescribe to DescribeGroups.

use crate::call::{Call, NOTICES};
use crate::error::{Code, Error};
use crate::wire::Request;

const TRANSACTIONS: &str = "Kafka's transactions must wait until all nodes are upgraded; `ticketrail cluster status` lists those that are not";
const KIP_848: &str =
    "the consumer group protocol of KIP-848 is not supported; set `group.protocol=classic`";
const SHARE_GROUPS: &str = "share groups (KIP-932) are not supported; use a consumer group, or lease the records with `ticketrail group create`";
const MARKERS: &str =
    "WriteTxnMarkers is not supported; abort a transaction with `ticketrail transaction abort`";
const ACLS: &str = "Kafka's ACLs are not supported; give rights with `ticketrail user allow`";

/// The error for a transactional id below state version 5. After any other code, librdkafka and aiokafka keep looking for a coordinator.
pub(super) fn transactions_during_upgrade() -> Error {
    logged(Code::TransactionalIdAuthorizationFailed, TRANSACTIONS)
}

/// The same for FindCoordinator. Java's client drops the text of that code there, but shows that of any other, and gives up as well.
pub(super) fn coordinator_during_upgrade(call: &Call) -> Error {
    let program = call.session.connection.client_info().program;
    match program.starts_with("apache-kafka-java/") {
        true => logged(Code::UnsupportedVersion, TRANSACTIONS),
        false => transactions_during_upgrade(),
    }
}

pub(crate) async fn consumer_protocol<R: Request>(_: &Call, request: R) -> R::Response {
    request.refuse(&logged(Code::UnsupportedVersion, KIP_848))
}

pub(crate) async fn share_groups<R: Request>(_: &Call, request: R) -> R::Response {
    request.refuse(&logged(Code::UnsupportedVersion, SHARE_GROUPS))
}

pub(crate) async fn acls<R: Request>(_: &Call, request: R) -> R::Response {
    request.refuse(&logged(Code::SecurityDisabled, ACLS))
}

/// The feature to which a call belongs that is not listed.
pub(crate) fn feature_of(key: i16) -> Option<&'static str> {
    match key {
        27 => Some(MARKERS),
        69 => Some(KIP_848),
        77..=79 | 83..=87 | 90..=92 => Some(SHARE_GROUPS),
        _ => None,
    }
}

fn logged(code: Code, text: &str) -> Error {
    NOTICES.once(text);
    Error::new(code, text)
}
