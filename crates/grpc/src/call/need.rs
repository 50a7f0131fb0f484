//! The access that each call requires before its request is read. The broker later checks the rights on the resources that it names.

use ticketrail_core::Right;
use ticketrail_gateway::access::Need;

const ADMIN: Need = Need::Cluster(Right::Admin);

/// The access that the call at `path` requires; `None` for a health check, which anybody may make. Unlisted calls need an administrator.
pub(super) fn need_of(path: &str) -> Option<Need> {
    match path.strip_prefix(super::OURS) {
        Some(call) => line(call).or(Some(ADMIN)),
        None if path.starts_with("/grpc.health.v1.Health/") => None,
        None if path.starts_with("/grpc.reflection.") => Some(Need::Status),
        None => Some(ADMIN),
    }
}

/// Looks up the access that a call requires. Frequent calls come first, since names are compared in order.
fn line(call: &str) -> Option<Need> {
    Some(match call {
        "PublisherService/Publish"
        | "ConsumerService/Receive"
        | "ConsumerService/Settle"
        | "TransactionService/Transact"
        | "StatusService/SettleWithOutput"
        | "StatusService/ReportProgress"
        | "StatusService/GetMessageStatus"
        | "StatusService/CancelMessage"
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
        | "ScheduleService/CreateSchedule"
        | "ScheduleService/GetSchedule"
        | "ScheduleService/ListSchedules"
        | "ScheduleService/UpdateSchedule"
        | "ScheduleService/PauseSchedule"
        | "ScheduleService/ResumeSchedule"
        | "ScheduleService/RunSchedule"
        | "ScheduleService/DeleteSchedule"
        | "StreamService/CreateGroup"
        | "StreamService/GetGroup"
        | "StreamService/ListGroups"
        | "StreamService/UpdateGroup"
        | "StreamService/SeekGroup"
        | "StreamService/DeleteGroup"
        | "StreamService/ReadStream"
        | "TransactionService/ListTransactions"
        | "TransactionService/AbortTransaction"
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
        | "TopologyService/SetPolicy"
        | "TopologyService/ListPolicies"
        | "TopologyService/DeletePolicy"
        | "TopologyService/ApplyTopology"
        | "TopologyService/ExportTopology"
        // A user may change some of its own secrets.
        | "UserService/AddSecret"
        | "UserService/EndSecret" => Need::Rights,
        "UserService/WhoAmI" => Need::NoRight,
        "ClusterService/GetCluster" | "ClusterService/WatchCluster" | "ClusterService/ListShards" => Need::Status,
        "ClusterService/AddNode" | "ClusterService/PromoteNode" => Need::AdminOrNode,
        "ClusterService/ListClients" => Need::Here(Right::Admin),
        "UserService/GetLoginActivity" => Need::Here(Right::Audit),
        "UserService/ListAuditEntries" => Need::Cluster(Right::Audit),
        "ClusterService/Backup" => Need::Cluster(Right::Backup),
        "ClusterService/DemoteNode"
        | "ClusterService/RemoveNode"
        | "ClusterService/TransferLeadership"
        | "ClusterService/SetTlsPolicy"
        | "ClusterService/EnableArchive"
        | "ClusterService/DisableArchive"
        | "ClusterService/VerifyArchive"
        | "ClusterService/CreateShard"
        | "ClusterService/RemoveShard"
        | "ClusterService/PlaceNamespace"
        | "ClusterService/CloseConnection"
        | "ClusterService/ListCaps"
        | "TopologyService/DeleteNamespace"
        | "TopologyService/SetQuota"
        | "UserService/CreateUser"
        | "UserService/GetUser"
        | "UserService/ListUsers"
        | "UserService/UpdateUser"
        | "UserService/DeleteUser"
        | "UserService/ExplainAccess" => ADMIN,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_has_exactly_the_calls_of_the_protos() {
        let calls = crate::call::methods();
        for call in &calls {
            assert!(line(call).is_some(), "give `{call}` a line in need.rs");
        }
        let (table, _) = include_str!("need.rs").split_once("#[cfg(test)]").unwrap();
        for named in table.split('"').filter(|text| text.contains("Service/")) {
            assert!(calls.contains(&named.to_owned()), "`{named}` is no call");
        }
    }

    #[test]
    fn what_has_no_line_is_for_administrators() {
        assert_eq!(need_of("/ticketrail.v1.UserService/New"), Some(ADMIN));
        assert_eq!(need_of("/other.Service/Call"), Some(ADMIN));
        assert_eq!(need_of("/grpc.health.v1.Health/Check"), None);
    }
}
