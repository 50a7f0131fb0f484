//! What each call needs before its request is read. The rights on names are checked by the broker, which knows the names.

use ticketrail_core::Right;

/// Who gets past the call layer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// Any caller, without authentication: the health checks.
    Nothing,
    /// Any caller, unless it presents invalid credentials.
    NoRight,
    /// Any login, or `anonymous` with any right.
    Status,
    /// Like `Status`. The broker then checks the rights that the request needs.
    Rights,
    /// An administrator, or a node for itself.
    AdminOrNode,
    /// A user with this cluster-wide right, who asks the node about itself.
    Here(Right),
    /// A user with this cluster-wide right.
    Cluster(Right),
}

impl Need {
    const ADMIN: Self = Self::Cluster(Right::Admin);

    /// A call that is not in the table is for administrators only.
    pub(super) fn of(path: &str) -> Self {
        match path.strip_prefix("/ticketrail.v1.") {
            Some(call) => line(call).unwrap_or(Self::ADMIN),
            None if path.starts_with(super::HEALTH) => Self::Nothing,
            None if path.starts_with("/grpc.reflection.") => Self::Status,
            None => Self::ADMIN,
        }
    }

    /// Whether a node answers the call before it has caught up since its start, as it must while there is no leader.
    pub(super) fn is_about_this_node(self) -> bool {
        matches!(self, Self::NoRight | Self::Status | Self::Here(_))
    }
}

/// The calls of messages come first, since the lines are tried in their order.
fn line(call: &str) -> Option<Need> {
    Some(match call {
        "PublisherService/Publish"
        | "ConsumerService/Receive"
        | "ConsumerService/Settle"
        | "TransactionService/Transact"
        | "PublisherService/PublishStream"
        | "PublisherService/OpenProducer"
        | "PublisherService/ListProducers"
        | "PublisherService/DeleteProducer"
        | "PublisherService/CancelDelayed"
        | "ConsumerService/Consume"
        | "ConsumerService/Peek"
        | "ConsumerService/ListConsumers"
        | "DeadLetterService/SummarizeDeadLetters"
        | "DeadLetterService/RedriveDeadLetters"
        | "DeadLetterService/DeleteDeadLetters"
        | "DeadLetterService/UndoRedrive"
        | "DeadLetterService/ReplaceDeadLetter"
        | "DeadLetterService/GetJob"
        | "DeadLetterService/ListJobs"
        | "DeadLetterService/PauseJob"
        | "DeadLetterService/ResumeJob"
        | "DeadLetterService/CancelJob"
        | "MessageService/SearchMessages"
        | "MessageService/ListMessageEvents"
        | "MessageService/DeleteMessages"
        | "MessageService/MoveMessages"
        | "MessageService/ReplaceMessage"
        | "MessageService/ListKeys"
        | "QueueAdminService/PurgeQueue"
        | "QueueAdminService/GetQueueStats"
        | "QueueAdminService/PauseQueue"
        | "QueueAdminService/ResumeQueue"
        | "QueueAdminService/ListLeases"
        | "QueueAdminService/EndLeases"
        | "StreamService/CreateGroup"
        | "StreamService/GetGroup"
        | "StreamService/ListGroups"
        | "StreamService/UpdateGroup"
        | "StreamService/SeekGroup"
        | "StreamService/DeleteGroup"
        | "StreamService/ReadStream"
        // To declare a namespace that exists needs only `watch`.
        | "TopologyService/CreateNamespace"
        | "TopologyService/GetNamespace"
        | "TopologyService/ListNamespaces"
        | "TopologyService/CreateQueue"
        | "TopologyService/GetQueue"
        | "TopologyService/ListQueues"
        | "TopologyService/UpdateQueue"
        | "TopologyService/DeleteQueue"
        | "TopologyService/CreateExchange"
        | "TopologyService/GetExchange"
        | "TopologyService/ListExchanges"
        | "TopologyService/UpdateExchange"
        | "TopologyService/DeleteExchange"
        | "TopologyService/CreateBinding"
        | "TopologyService/ListBindings"
        | "TopologyService/DeleteBinding"
        | "TopologyService/UpdateLabels"
        | "TopologyService/ExplainRoute"
        | "TopologyService/ApplyTopology"
        | "TopologyService/ExportTopology"
        // A user may change some of its own secrets.
        | "UserService/AddSecret"
        | "UserService/EndSecret" => Need::Rights,
        "UserService/WhoAmI" => Need::NoRight,
        "ClusterService/GetCluster" | "ClusterService/WatchCluster" => Need::Status,
        "ClusterService/AddNode" | "ClusterService/PromoteNode" => Need::AdminOrNode,
        "ClusterService/ListClients" => Need::Here(Right::Admin),
        "UserService/GetLoginActivity" => Need::Here(Right::Audit),
        "UserService/ListAuditEntries" => Need::Cluster(Right::Audit),
        "ClusterService/Backup" => Need::Cluster(Right::Backup),
        "ClusterService/DemoteNode"
        | "ClusterService/RemoveNode"
        | "ClusterService/TransferLeadership"
        | "ClusterService/SetTlsPolicy"
        | "TopologyService/DeleteNamespace"
        | "TopologyService/SetQuota"
        | "UserService/CreateUser"
        | "UserService/GetUser"
        | "UserService/ListUsers"
        | "UserService/UpdateUser"
        | "UserService/DeleteUser"
        | "UserService/ExplainAccess" => Need::ADMIN,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use prost::Message as _;
    use ticketrail_proto::PUBLIC_DESCRIPTORS;

    use super::*;

    #[test]
    fn the_table_has_exactly_the_calls_of_the_protos() {
        let descriptors = prost_types::FileDescriptorSet::decode(PUBLIC_DESCRIPTORS).unwrap();
        let mut calls = BTreeSet::new();
        for service in descriptors.file.iter().flat_map(|file| &file.service) {
            let methods = service.method.iter();
            calls.extend(methods.map(|method| format!("{}/{}", service.name(), method.name())));
        }
        for call in &calls {
            assert!(line(call).is_some(), "give `{call}` a line in need.rs");
        }
        let (table, _) = include_str!("need.rs").split_once("#[cfg(test)]").unwrap();
        for named in table.split('"').filter(|text| text.contains("Service/")) {
            assert!(calls.contains(named), "`{named}` is no call");
        }
    }

    #[test]
    fn what_has_no_line_is_for_administrators() {
        assert_eq!(Need::of("/ticketrail.v1.UserService/New"), Need::ADMIN);
        assert_eq!(Need::of("/other.Service/Call"), Need::ADMIN);
        assert_eq!(Need::of("/grpc.health.v1.Health/Check"), Need::Nothing);
    }
}
