use ticketrail_broker::CallKind;

use super::OURS;

/// The kind of the call with this path; `None` for services other than Ticketrail's own, such as health and reflection.
pub(super) fn kind_of(path: &str) -> Option<CallKind> {
    let kind = match path.strip_prefix(OURS)? {
        "PublisherService/Publish"
        | "DeadLetterService/ReplaceDeadLetter"
        | "ScheduleService/RunSchedule"
        | "MessageService/ReplaceMessage" => CallKind::Publish,
        "TransactionService/Transact" | "StatusService/SettleWithOutput" => CallKind::Transact,
        "PublisherService/PublishStream" => CallKind::PublishStream,
        "ConsumerService/Consume" => CallKind::Consume,
        "ConsumerService/Receive" => CallKind::Receive,
        "ConsumerService/Settle" | "StatusService/ReportProgress" => CallKind::Settle,
        "ConsumerService/Peek"
        | "ConsumerService/ListConsumers"
        | "PublisherService/ListProducers"
        | "TopologyService/GetNamespace"
        | "TopologyService/ListNamespaces"
        | "TopologyService/GetQueue"
        | "TopologyService/ListQueues"
        | "TopologyService/GetExchange"
        | "TopologyService/ListExchanges"
        | "TopologyService/ListBindings"
        | "TopologyService/ExplainRoute"
        | "TopologyService/ListPolicies"
        | "TopologyService/ExportTopology"
        | "QueueAdminService/GetQueueStats"
        | "QueueAdminService/ListLeases"
        | "DeadLetterService/SummarizeDeadLetters"
        | "DeadLetterService/GetJob"
        | "DeadLetterService/ListJobs"
        | "MessageService/SearchMessages"
        | "MessageService/ListMessageEvents"
        | "MessageService/ListKeys"
        | "StatusService/GetMessageStatus"
        | "ScheduleService/GetSchedule"
        | "ScheduleService/ListSchedules"
        | "StreamService/GetGroup"
        | "StreamService/ListGroups"
        | "StreamService/ReadStream"
        | "TransactionService/ListTransactions"
        | "UserService/WhoAmI"
        | "UserService/GetUser"
        | "UserService/ListUsers"
        | "UserService/ExplainAccess"
        | "UserService/ListAuditEntries"
        | "UserService/GetLoginActivity"
        | "ClusterService/GetCluster"
        | "ClusterService/WatchCluster"
        | "ClusterService/ListCaps"
        | "ClusterService/ListShards"
        | "ClusterService/Backup" => CallKind::Read,
        // Calls that change something, and unknown methods, which are refused later.
        _ => CallKind::Topology,
    };
    Some(kind)
}

/// Whether the path belongs to a standard gRPC service, such as health or reflection, whose clients expect the standard statuses.
pub(super) fn is_standard(path: &str) -> bool {
    path.starts_with("/grpc.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_say_what_their_calls_do() {
        for (path, kind) in [
            ("/ticketrail.v1.PublisherService/Publish", CallKind::Publish),
            (
                "/ticketrail.v1.PublisherService/OpenProducer",
                CallKind::Topology,
            ),
            // Calls that free space must still work while publishes are refused.
            (
                "/ticketrail.v1.DeadLetterService/DeleteDeadLetters",
                CallKind::Topology,
            ),
            (
                "/ticketrail.v1.DeadLetterService/ReplaceDeadLetter",
                CallKind::Publish,
            ),
            (
                "/ticketrail.v1.TransactionService/Transact",
                CallKind::Transact,
            ),
            ("/ticketrail.v1.ClusterService/Backup", CallKind::Read),
            ("/ticketrail.v1.StreamService/ReadStream", CallKind::Read),
            ("/ticketrail.v1.StreamService/SeekGroup", CallKind::Topology),
            ("/ticketrail.v1.NoService/NoMethod", CallKind::Topology),
        ] {
            assert_eq!(kind_of(path), Some(kind), "{path}");
        }
        assert_eq!(kind_of("/grpc.health.v1.Health/Check"), None);
    }
}
