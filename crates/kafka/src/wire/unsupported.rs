//! The calls that are always refused. Only what a refusal needs is decoded.

use super::{Api, Decode, Malformed, NoItems, Reader, Request, map};
use crate::error::{Code, Error};

macro_rules! unread {
    ($($name:ident),*) => {$(
        pub(crate) struct $name;

        impl Decode for $name {
            fn decode(_: &mut Reader) -> Result<Self, Malformed> {
                Ok(Self)
            }
        }
    )*};
}

unread!(
    ConsumerGroupHeartbeatRequest,
    ShareGroupHeartbeatRequest,
    DescribeAclsRequest
);

responses! {
    GroupHeartbeatResponse {
        throttle_time_ms: i32,
        error_code: Code,
        error_message: Option<String>,
        member_id: Option<String>,
        member_epoch: i32,
        heartbeat_interval_ms: i32,
        null_assignment: i8 = -1,
    }
}

impl Request for ConsumerGroupHeartbeatRequest {
    const API: Api = Api::new(68, "kafka/ConsumerGroupHeartbeat", 0..=1, 0);
    type Response = GroupHeartbeatResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        GroupHeartbeatResponse {
            error_code: error.code,
            error_message: error.message.clone(),
            ..Default::default()
        }
    }
}

impl Request for ShareGroupHeartbeatRequest {
    const API: Api = Api::new(76, "kafka/ShareGroupHeartbeat", 0..=1, 0);
    type Response = GroupHeartbeatResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        GroupHeartbeatResponse {
            error_code: error.code,
            error_message: error.message.clone(),
            ..Default::default()
        }
    }
}

responses! {
    DescribeAclsResponse { throttle_time_ms: i32, error_code: Code, error_message: Option<String>, resources: NoItems }
}

impl Request for DescribeAclsRequest {
    const API: Api = Api::new(29, "kafka/DescribeAcls", 0..=3, 2);
    type Response = DescribeAclsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        DescribeAclsResponse {
            error_code: error.code,
            error_message: error.message.clone(),
            ..Default::default()
        }
    }
}

requests! {
    CreateAclsRequest { creations: Vec<Acl> }
    Acl {
        resource_type: i8,
        resource_name: Option<String>,
        pattern_type: i8 [1..],
        principal: Option<String>,
        host: Option<String>,
        operation: i8,
        permission_type: i8,
    }
}

responses! {
    CreateAclsResponse { throttle_time_ms: i32, results: Vec<CreatedAcl> }
    CreatedAcl { error_code: Code, error_message: Option<String> }
}

impl Request for CreateAclsRequest {
    const API: Api = Api::new(30, "kafka/CreateAcls", 0..=3, 2);
    type Response = CreateAclsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        CreateAclsResponse {
            results: map(self.creations, |_| CreatedAcl {
                error_code: error.code,
                error_message: error.message.clone(),
            }),
            ..Default::default()
        }
    }
}

requests! {
    DeleteAclsRequest { filters: Vec<Acl> }
}

responses! {
    DeleteAclsResponse { throttle_time_ms: i32, results: Vec<DeletedAcls> }
    DeletedAcls { error_code: Code, error_message: Option<String>, matching_acls: NoItems }
}

impl Request for DeleteAclsRequest {
    const API: Api = Api::new(31, "kafka/DeleteAcls", 0..=3, 2);
    type Response = DeleteAclsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        DeleteAclsResponse {
            results: map(self.filters, |_| DeletedAcls {
                error_code: error.code,
                error_message: error.message.clone(),
                matching_acls: NoItems,
            }),
            ..Default::default()
        }
    }
}
