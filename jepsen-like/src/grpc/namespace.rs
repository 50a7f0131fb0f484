//! Gives each request the namespace of its client, so that no workload has to know where it runs.

use ticketrail_proto::v1;

pub(crate) trait InNamespace: Clone {
    fn in_namespace(&self, namespace: &str) -> Self;
}

macro_rules! with_namespace {
    ($($request:ident)*) => {$(
        impl InNamespace for v1::$request {
            fn in_namespace(&self, namespace: &str) -> Self {
                Self { namespace: namespace.to_owned(), ..self.clone() }
            }
        }
    )*};
}

macro_rules! without_namespace {
    ($($request:ident)*) => {$(
        impl InNamespace for v1::$request {
            fn in_namespace(&self, _: &str) -> Self {
                self.to_owned()
            }
        }
    )*};
}

with_namespace! {
    CancelMessageRequest CreateBindingRequest CreateExchangeRequest CreateGroupRequest CreateQueueRequest CreateScheduleRequest
    DeleteBindingRequest DeleteExchangeRequest DeleteGroupRequest DeleteQueueRequest GetGroupRequest GetMessageStatusRequest
    GetQueueStatsRequest ListSchedulesRequest OpenProducerRequest PauseScheduleRequest PublishRequest ReadStreamRequest ReceiveRequest
    RedriveDeadLettersRequest ResumeScheduleRequest SeekGroupRequest TransactRequest
}

without_namespace! {
    CreateNamespaceRequest CreateUserRequest DeleteNamespaceRequest DeleteUserRequest EnableArchiveRequest GetClusterRequest
    PlaceNamespaceRequest SettleWithOutputRequest UpdateUserRequest VerifyArchiveRequest
}

/// One that names no queue must find its shard by its receipts.
impl InNamespace for v1::SettleRequest {
    fn in_namespace(&self, namespace: &str) -> Self {
        let namespace = if self.queue.is_empty() { "" } else { namespace };
        Self {
            namespace: namespace.to_owned(),
            ..self.clone()
        }
    }
}
