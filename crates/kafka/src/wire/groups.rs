//! The calls on groups and their positions.

use bytes::Bytes;

use super::{Api, OPERATIONS_OMITTED, Request, Topic, map, map_partitions};
use crate::error::{Code, Error};

requests! {
    JoinGroupRequest {
        group_id: String,
        session_timeout_ms: i32,
        rebalance_timeout_ms: i32 [1..] = -1,
        member_id: String,
        group_instance_id: Option<String> [5..],
        protocol_type: String,
        protocols: Vec<JoinProtocol>,
        reason: Option<String> [8..],
    }
    JoinProtocol { name: String, metadata: Bytes }
}

responses! {
    JoinGroupResponse {
        throttle_time_ms: i32 [2..],
        error_code: Code,
        generation_id: i32 = -1,
        protocol_type: Option<String> [7..],
        protocol_name: String,
        leader: String,
        skip_assignment: bool [9..],
        member_id: String,
        members: Vec<JoinedMember>,
    }
    JoinedMember { member_id: String, group_instance_id: Option<String> [5..], metadata: Bytes }
}

impl Request for JoinGroupRequest {
    const API: Api = Api::new(11, "kafka/JoinGroup", 0..=9, 6);
    type Response = JoinGroupResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        JoinGroupResponse {
            error_code: error.code,
            member_id: self.member_id,
            ..Default::default()
        }
    }
}

requests! {
    SyncGroupRequest {
        group_id: String,
        generation_id: i32,
        member_id: String,
        group_instance_id: Option<String> [3..],
        protocol_type: Option<String> [5..],
        protocol_name: Option<String> [5..],
        assignments: Vec<MemberAssignment>,
    }
    MemberAssignment { member_id: String, assignment: Bytes }
}

responses! {
    SyncGroupResponse {
        throttle_time_ms: i32 [1..],
        error_code: Code,
        protocol_type: Option<String> [5..],
        protocol_name: Option<String> [5..],
        assignment: Bytes,
    }
}

impl Request for SyncGroupRequest {
    const API: Api = Api::new(14, "kafka/SyncGroup", 0..=5, 4);
    type Response = SyncGroupResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        SyncGroupResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}

requests! {
    HeartbeatRequest { group_id: String, generation_id: i32, member_id: String, group_instance_id: Option<String> [3..] }
}

responses! {
    HeartbeatResponse { throttle_time_ms: i32 [1..], error_code: Code }
}

impl Request for HeartbeatRequest {
    const API: Api = Api::new(12, "kafka/Heartbeat", 0..=4, 4);
    type Response = HeartbeatResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        HeartbeatResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}

requests! {
    LeaveGroupRequest { group_id: String, member_id: String [0..=2], members: Vec<LeavingMember> [3..] }
    LeavingMember { member_id: String, group_instance_id: Option<String>, reason: Option<String> [5..] }
}

responses! {
    LeaveGroupResponse { throttle_time_ms: i32 [1..], error_code: Code, members: Vec<LeftMember> [3..] }
    LeftMember { member_id: String, group_instance_id: Option<String>, error_code: Code }
}

impl Request for LeaveGroupRequest {
    const API: Api = Api::new(13, "kafka/LeaveGroup", 0..=5, 4);
    type Response = LeaveGroupResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        LeaveGroupResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}

requests! {
    OffsetCommitRequest {
        group_id: String,
        generation_id: i32 [1..] = -1,
        member_id: String [1..],
        group_instance_id: Option<String> [7..],
        retention_time_ms: i64 [2..=4] = -1,
        topics: Vec<Topic<CommitPartition>>,
    }
    CommitPartition { index: i32, offset: i64, leader_epoch: i32 [6..] = -1, commit_time_ms: i64 [1] = -1, metadata: Option<String> }
}

responses! {
    OffsetCommitResponse { throttle_time_ms: i32 [3..], topics: Vec<Topic<PartitionResult>> }
    PartitionResult { index: i32, error_code: Code }
}

impl Request for OffsetCommitRequest {
    const API: Api = Api::new(8, "kafka/OffsetCommit", 0..=9, 8);
    type Response = OffsetCommitResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |_: &str, it: CommitPartition| PartitionResult {
            index: it.index,
            error_code: error.code,
        };
        OffsetCommitResponse {
            topics: map_partitions(self.topics, refuse),
            ..Default::default()
        }
    }
}

requests! {
    OffsetFetchRequest {
        group_id: String [0..=7],
        topics: Option<Vec<Topic<i32>>> [0..=7],
        groups: Vec<OffsetFetchGroup> [8..],
        require_stable: bool [7..],
    }
    OffsetFetchGroup {
        group_id: String,
        member_id: Option<String> [9..],
        member_epoch: i32 [9..] = -1,
        topics: Option<Vec<Topic<i32>>>,
    }
}

responses! {
    OffsetFetchResponse {
        throttle_time_ms: i32 [3..],
        topics: Vec<Topic<CommittedOffset>> [0..=7],
        error_code: Code [2..=7],
        groups: Vec<GroupOffsets> [8..],
    }
    GroupOffsets { group_id: String, topics: Vec<Topic<CommittedOffset>>, error_code: Code }
    CommittedOffset { index: i32, offset: i64 = -1, leader_epoch: i32 [5..] = -1, metadata: String, error_code: Code }
}

impl Request for OffsetFetchRequest {
    const API: Api = Api::new(9, "kafka/OffsetFetch", 0..=9, 6);
    type Response = OffsetFetchResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |_: &str, index| CommittedOffset {
            index,
            error_code: error.code,
            ..Default::default()
        };
        OffsetFetchResponse {
            topics: map_partitions(self.topics.unwrap_or_default(), refuse),
            error_code: error.code,
            groups: map(self.groups, |it| GroupOffsets {
                group_id: it.group_id,
                topics: Vec::new(),
                error_code: error.code,
            }),
            ..Default::default()
        }
    }
}

requests! {
    ListGroupsRequest { states_filter: Vec<String> [4..], types_filter: Vec<String> [5..] }
}

responses! {
    ListGroupsResponse { throttle_time_ms: i32 [1..], error_code: Code, groups: Vec<ListedGroup> }
    ListedGroup {
        group_id: String,
        protocol_type: String,
        group_state: &'static str [4..],
        group_type: &'static str [5..] = "classic",
    }
}

impl Request for ListGroupsRequest {
    const API: Api = Api::new(16, "kafka/ListGroups", 0..=5, 3);
    type Response = ListGroupsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        ListGroupsResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}

requests! {
    DescribeGroupsRequest { groups: Vec<String>, include_authorized_operations: bool [3..] }
}

responses! {
    DescribeGroupsResponse { throttle_time_ms: i32 [1..], groups: Vec<DescribedGroup> }
    DescribedGroup {
        error_code: Code,
        group_id: String,
        group_state: &'static str,
        protocol_type: String,
        protocol_name: String,
        members: Vec<DescribedMember>,
        authorized_operations: i32 [3..] = OPERATIONS_OMITTED,
    }
    DescribedMember {
        member_id: String,
        group_instance_id: Option<String> [4..],
        client_id: String,
        client_host: String,
        metadata: Bytes,
        assignment: Bytes,
    }
}

impl Request for DescribeGroupsRequest {
    const API: Api = Api::new(15, "kafka/DescribeGroups", 0..=5, 5);
    type Response = DescribeGroupsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        DescribeGroupsResponse {
            groups: map(self.groups, |group_id| DescribedGroup {
                error_code: error.code,
                group_id,
                ..Default::default()
            }),
            ..Default::default()
        }
    }
}

requests! {
    DeleteGroupsRequest { groups: Vec<String> }
}

responses! {
    DeleteGroupsResponse { throttle_time_ms: i32, results: Vec<DeletedGroup> }
    DeletedGroup { group_id: String, error_code: Code }
}

impl Request for DeleteGroupsRequest {
    const API: Api = Api::new(42, "kafka/DeleteGroups", 0..=2, 2);
    type Response = DeleteGroupsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        DeleteGroupsResponse {
            results: map(self.groups, |group_id| DeletedGroup {
                group_id,
                error_code: error.code,
            }),
            ..Default::default()
        }
    }
}

requests! {
    OffsetDeleteRequest { group_id: String, topics: Vec<Topic<i32>> }
}

responses! {
    OffsetDeleteResponse { error_code: Code, throttle_time_ms: i32, topics: Vec<Topic<PartitionResult>> }
}

impl Request for OffsetDeleteRequest {
    const API: Api = Api::new(47, "kafka/OffsetDelete", 0..=0, Api::NEVER_FLEXIBLE);
    type Response = OffsetDeleteResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        OffsetDeleteResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}
