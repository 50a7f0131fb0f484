//! The calls that pass the gate and run one at a time. ApiVersions and the metrics list what stands here.

use futures::future::BoxFuture;
use ticketrail_proto::error::Problem;

use crate::call::Call;
use crate::calls::{
    cluster, configs, groups, members, metadata, positions, records, topics, transaction_tools,
    transactions, unsupported,
};
use crate::error::{Error, Subject};
use crate::wire::*;

macro_rules! table {
    ($($request:ty => $handler:path, $subject:ident, $manner:ident;)*) => {
        pub(super) static TABLE: &[Row] = &[$(Row {
            api: <$request>::API,
            subject: Subject::$subject,
            manner: Manner::$manner,
            refuse: refuse::<$request>,
            start: |call, header, items_max| {
                let (request, items) = header.request::<$request>(items_max)?;
                let running = async move {
                    let response: <$request as Request>::Response = $handler(call, request).await.into_result()?;
                    Ok(Box::new(response) as Response)
                };
                Ok((Box::pin(running), items))
            },
        }),*];
    };
}

table! {
    MetadataRequest => metadata::metadata, Reading, Anywhere;
    InitProducerIdRequest => transactions::init_producer_id, Cluster, Anywhere;
    FetchRequest => records::fetch, Reading, Waiting;
    ListOffsetsRequest => records::list_offsets, Reading, Directed;
    OffsetForLeaderEpochRequest => records::end_of_epoch, Reading, Directed;
    DeleteRecordsRequest => records::delete, Writing, Directed;
    JoinGroupRequest => members::join, Groups, Waiting;
    SyncGroupRequest => members::sync, Groups, Waiting;
    HeartbeatRequest => members::heartbeat, Groups, Directed;
    LeaveGroupRequest => members::leave, Groups, Directed;
    OffsetCommitRequest => positions::commit, Groups, Directed;
    OffsetFetchRequest => positions::fetch, Groups, Directed;
    OffsetDeleteRequest => positions::delete, Groups, Directed;
    ListGroupsRequest => groups::list, Groups, Directed;
    DescribeGroupsRequest => groups::describe, Groups, Directed;
    DeleteGroupsRequest => groups::delete, Groups, Directed;
    FindCoordinatorRequest => cluster::find_coordinator, Groups, Anywhere;
    DescribeClusterRequest => cluster::describe, Cluster, Anywhere;
    DescribeLogDirsRequest => cluster::describe_log_dirs, Cluster, Directed;

    AddPartitionsToTxnRequest => transactions::add_partitions, Transactions, Directed;
    AddOffsetsToTxnRequest => transactions::add_offsets, Transactions, Directed;
    TxnOffsetCommitRequest => transactions::commit_offsets, Transactions, Directed;
    EndTxnRequest => transactions::end, Transactions, Directed;
    ListTransactionsRequest => transaction_tools::list, Cluster, Directed;
    DescribeTransactionsRequest => transaction_tools::describe, Cluster, Directed;
    DescribeProducersRequest => transaction_tools::describe_producers, Reading, Directed;

    CreateTopicsRequest => topics::create, Topics, Directed;
    DeleteTopicsRequest => topics::delete, Topics, Directed;
    CreatePartitionsRequest => topics::enlarge, Topics, Directed;
    DescribeConfigsRequest => configs::describe, Topics, Anywhere;
    AlterConfigsRequest => configs::replace, Topics, Anywhere;
    IncrementalAlterConfigsRequest => configs::edit, Topics, Anywhere;

    ConsumerGroupHeartbeatRequest => unsupported::consumer_protocol, Groups, Directed;
    ShareGroupHeartbeatRequest => unsupported::share_groups, Groups, Directed;
    DescribeAclsRequest => unsupported::acls, Cluster, Anywhere;
    CreateAclsRequest => unsupported::acls, Cluster, Anywhere;
    DeleteAclsRequest => unsupported::acls, Cluster, Anywhere;
}

/// The calls that the connection serves itself.
static OTHERS: [Api; 4] = [
    ProduceRequest::API,
    ApiVersionsRequest::API,
    SaslHandshakeRequest::API,
    SaslAuthenticateRequest::API,
];

type Response = Box<dyn Encode + Send>;
type Running<'a> = BoxFuture<'a, Result<Response, Problem>>;
/// Decodes a request of up to so many items. Returns its handler, which has not begun, and the number of items.
type Start = for<'a> fn(&'a Call, &Header, usize) -> Result<(Running<'a>, usize), Malformed>;

pub(super) struct Row {
    pub(super) api: Api,
    pub(super) subject: Subject,
    pub(super) manner: Manner,
    pub(super) start: Start,
    pub(super) refuse: fn(&Header, &Error, usize) -> Option<Response>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Manner {
    /// A client may send it to the address with which it was started.
    Anywhere,
    /// A client sends it to a broker that it was told, so that address works.
    Directed,
    /// Like `Directed`, and it may wait long. It is dropped when the client leaves or the node stops.
    Waiting,
}

pub(super) fn apis() -> impl Iterator<Item = &'static Api> {
    OTHERS.iter().chain(TABLE.iter().map(|row| &row.api))
}

/// The response that refuses a request, if there is one. It decodes the request again, so that handlers can own theirs.
pub(super) fn refuse<R: Request>(
    header: &Header,
    error: &Error,
    items_max: usize,
) -> Option<Response> {
    let (request, _) = header.request::<R>(items_max).ok()?;
    request
        .takes_refusal(error, header.version)
        .then(|| Box::new(request.refuse(error)) as Response)
}

/// What a handler may return.
trait IntoResult<T> {
    fn into_result(self) -> Result<T, Problem>;
}

impl<T: Encode> IntoResult<T> for T {
    fn into_result(self) -> Result<T, Problem> {
        Ok(self)
    }
}

impl<T> IntoResult<T> for Result<T, Problem> {
    fn into_result(self) -> Self {
        self
    }
}
