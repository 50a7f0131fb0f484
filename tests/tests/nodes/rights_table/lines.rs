//! The table: a request for each call, and the rights that it needs. A call has several lines where its request decides them.

use std::collections::BTreeMap;

use futures::{FutureExt as _, StreamExt as _, stream};
use prost_types::FieldMask;
use ticketrail_proto::v1::Right::{
    Admin, Audit, Backup, Configure, Consume, Operate, Pause, Peek, Publish, Redrive, Watch,
};
use ticketrail_proto::v1::cluster_service_client::ClusterServiceClient as Cluster;
use ticketrail_proto::v1::consumer_service_client::ConsumerServiceClient as Consumers;
use ticketrail_proto::v1::dead_letter_service_client::DeadLetterServiceClient as Letters;
use ticketrail_proto::v1::message_service_client::MessageServiceClient as Messages;
use ticketrail_proto::v1::publisher_service_client::PublisherServiceClient as Publishers;
use ticketrail_proto::v1::queue_admin_service_client::QueueAdminServiceClient as Queues;
use ticketrail_proto::v1::schedule_service_client::ScheduleServiceClient as Schedules;
use ticketrail_proto::v1::status_service_client::StatusServiceClient as Statuses;
use ticketrail_proto::v1::stream_service_client::StreamServiceClient as Streams;
use ticketrail_proto::v1::topology_service_client::TopologyServiceClient as Names;
use ticketrail_proto::v1::transaction_service_client::TransactionServiceClient as Transactions;
use ticketrail_proto::v1::user_service_client::UserServiceClient as Users;
use ticketrail_proto::v1::*;

use super::shop::{
    NAMESPACE, Scene, binding_to, dead_letters_to, earliest, fanout, nightly, target, token, with,
};
use super::{Answer, Failure, Line};
use crate::support::{item, seconds};

/// A line for a call with one response. `|scene|` before the request gives it the ids.
macro_rules! call {
    ($client:ident.$call:ident, $kind:ident $fields:tt) => {
        call!($client.$call, |scene| $kind $fields)
    };
    ($client:ident.$call:ident, |$scene:ident| $kind:ident $fields:tt) => {
        Line::new(stringify!($call), stringify!($fields), |$scene| {
            Box::pin(async move {
                let mut client = $client::new($scene.connection.clone());
                let response = client.$call(with!($kind $fields)).await?;
                Ok(format!("{:?}", response.into_inner()))
            })
        })
    };
}

/// A line for a call with a stream of responses, whose first one counts.
macro_rules! first_of {
    ($client:ident.$call:ident, $request:expr) => {
        Line::new(stringify!($call), stringify!($request), |scene| {
            Box::pin(async move {
                let mut client = $client::new(scene.connection);
                let first = client.$call($request).await?.into_inner().message().await?;
                Ok(format!("{}", first.is_some()))
            })
        })
    };
}

pub(super) fn all() -> Vec<Line> {
    let parts = [
        publishing(),
        consuming(),
        operating(),
        dead_letters(),
        statuses(),
        schedules(),
        streams(),
        topology(),
        routing(),
        cluster(),
        users(),
    ];
    parts.into_iter().flatten().collect()
}

#[rustfmt::skip]
fn publishing() -> Vec<Line> {
    vec![
        call!(Publishers.publish, PublishRequest { items: [item("orders", "a tea")] }).needs(&[Publish]),
        call!(Publishers.publish, PublishRequest { items: [PublishItem { exchange: "shop".into(), ..item("", "a tea") }] }).needs(&[Publish]),
        Line::new("publish_stream", "to `orders`", |scene| publish_on_a_stream(scene).boxed()).needs(&[Publish]),
        call!(Publishers.cancel_delayed, CancelDelayedRequest { queue: "orders", message_ids: [1_u64] }).needs(&[Publish]),
        call!(Publishers.open_producer, OpenProducerRequest { name: "new" }).needs(&[Publish]).somewhere(),
        call!(Publishers.list_producers, ListProducersRequest {}).needs(&[Watch]).or_hides("till"),
        // The name is another user's.
        call!(Publishers.delete_producer, DeleteProducerRequest { name: "till" }).needs(&[Operate]),
        call!(Transactions.transact, TransactRequest { items: [item("archive", "a tea")] }).needs(&[Publish]),
        call!(Transactions.transact, |s| TransactRequest { settlements: [ack(&s)] }).needs(&[Consume]).with_receipt(),
        call!(Transactions.transact, |s| TransactRequest { settlements: [ack(&s)], items: [item("archive", "a tea")] }).needs(&[Publish, Consume]).with_receipt(),
        // No transaction is open here. The broker's test `open_transactions` has the rights on a transaction's streams.
        call!(Transactions.list_transactions, ListTransactionsRequest {}).needs(&[Watch]).somewhere(),
        call!(Transactions.list_transactions, ListTransactionsRequest { stream: "events" }).needs(&[Watch]),
        call!(Transactions.abort_transaction, AbortTransactionRequest { transactional_id: "till", began_index: 1_u64 }).needs(&[Operate]).somewhere(),
    ]
}

#[rustfmt::skip]
fn consuming() -> Vec<Line> {
    vec![
        first_of!(Consumers.consume, opening(with!(ConsumeOpen { queue: "orders" }))).needs(&[Consume]),
        first_of!(Consumers.consume, opening(with!(ConsumeOpen { queue: "events", group: "billing" }))).needs(&[Consume]),
        // A queue for answers, whose name the broker chooses.
        first_of!(Consumers.consume, opening(with!(ConsumeOpen { exclusive: true }))).needs(&[Publish]).or(&[Consume]).somewhere(),
        first_of!(Consumers.consume, opening(with!(ConsumeOpen { exclusive: true, queue: "new" }))).needs(&[Consume, Configure]),
        call!(Consumers.receive, ReceiveRequest { queue: "orders" }).needs(&[Consume]),
        call!(Consumers.settle, |s| SettleRequest { queue: "orders", items: [ack(&s)] }).needs(&[Consume]).with_receipt(),
        call!(Consumers.peek, PeekRequest { queue: "orders" }).needs(&[Peek]),
        call!(Consumers.list_consumers, ListConsumersRequest { queue: "orders" }).needs(&[Watch]),
    ]
}

#[rustfmt::skip]
fn operating() -> Vec<Line> {
    vec![
        call!(Queues.get_queue_stats, GetQueueStatsRequest { queue: "orders" }).needs(&[Watch]),
        call!(Queues.list_leases, ListLeasesRequest { queue: "orders" }).needs(&[Watch]),
        call!(Queues.purge_queue, PurgeQueueRequest { queue: "orders" }).needs(&[Operate]),
        call!(Queues.pause_queue, PauseQueueRequest { queue: "orders" }).needs(&[Pause]),
        call!(Queues.resume_queue, ResumeQueueRequest { queue: "orders" }).needs(&[Pause]),
        call!(Queues.end_leases, EndLeasesRequest { queue: "orders", holder: end_leases_request::Holder::Everybody(true) }).needs(&[Pause]),
        call!(Messages.search_messages, SearchMessagesRequest { queue: "orders", text: "coffee" }).needs(&[Peek]),
        call!(Messages.search_messages, SearchMessagesRequest { namespace: "", all_namespaces: true, text: "coffee" }).needs(&[Peek]).or_hides("orders"),
        call!(Messages.list_keys, ListKeysRequest { queue: "orders" }).needs(&[Peek]),
        call!(Messages.list_message_events, |s| ListMessageEventsRequest { message_id: s.letter_id }).needs(&[Watch]).or_hides("orders"),
        call!(Messages.delete_messages, |s| DeleteMessagesRequest { queue: "orders", messages: [s.message] }).needs(&[Operate]),
        call!(Messages.move_messages, |s| MoveMessagesRequest { queue: "orders", messages: [s.message], to_queue: "archive" })
            .needs(&[Publish, Peek, Operate]).or(&[Publish, Consume, Operate]),
        call!(Messages.replace_message, |s| ReplaceMessageRequest { queue: "orders", old: s.message, message: Message::default() }).needs(&[Peek, Operate]),
    ]
}

#[rustfmt::skip]
fn dead_letters() -> Vec<Line> {
    vec![
        call!(Letters.summarize_dead_letters, SummarizeDeadLettersRequest { queue: "dead" }).needs(&[Peek]),
        call!(Letters.redrive_dead_letters, RedriveDeadLettersRequest { queue: "dead" }).needs(&[Redrive]),
        call!(Letters.redrive_dead_letters, RedriveDeadLettersRequest { queue: "dead", to: target("archive") })
            .needs(&[Publish, Peek, Redrive]).or(&[Publish, Consume, Redrive]),
        call!(Letters.delete_dead_letters, DeleteDeadLettersRequest { queue: "dead" }).needs(&[Operate]),
        // The count of what such a filter matches tells of the contents.
        call!(Letters.delete_dead_letters, DeleteDeadLettersRequest { queue: "dead", filter: with!(MessageFilter { body_text: "coffee" }) })
            .needs(&[Peek, Operate]),
        call!(Letters.replace_dead_letter, |s| ReplaceDeadLetterRequest { queue: "dead", message_id: s.letter_id, routing_key: "orders", message: Message::default() })
            .needs(&[Publish, Peek, Operate]),
        call!(Letters.list_jobs, ListJobsRequest {}).needs(&[Watch]).or_hides("archive"),
        call!(Letters.get_job, |s| GetJobRequest { job_id: s.job_id }).needs(&[Watch]).or_hides("archive"),
        call!(Letters.undo_redrive, |s| UndoRedriveRequest { job_id: s.job_id }).needs(&[Redrive]).or_hides("archive"),
        call!(Letters.pause_job, |s| PauseJobRequest { job_id: s.job_id }).needs(&[Redrive]).or_hides("archive"),
        call!(Letters.resume_job, |s| ResumeJobRequest { job_id: s.job_id }).needs(&[Redrive]).or_hides("archive"),
        call!(Letters.cancel_job, |s| CancelJobRequest { job_id: s.job_id }).needs(&[Redrive]).or_hides("archive"),
    ]
}

/// The message is another user's.
#[rustfmt::skip]
fn statuses() -> Vec<Line> {
    vec![
        call!(Statuses.get_message_status, |s| GetMessageStatusRequest { queue: "orders", key: get_message_status_request::Key::MessageId(s.message.message_id) })
            .needs(&[Peek]),
        call!(Statuses.cancel_message, |s| CancelMessageRequest { queue: "orders", key: cancel_message_request::Key::MessageId(s.message.message_id) })
            .needs(&[Operate]),
        call!(Statuses.report_progress, |s| ReportProgressRequest { receipt: s.receipt.clone(), progress: with!(Progress { fraction: 0.5 }) })
            .needs(&[Consume]).with_receipt(),
        call!(Statuses.settle_with_output, |s| SettleWithOutputRequest {
            item: SettleItem { kind: SettleKind::Nack.into(), ..ack(&s) },
            output: settle_with_output_request::Output::Traceback("line 7".into())
        }).needs(&[Consume]).with_receipt(),
    ]
}

#[rustfmt::skip]
fn schedules() -> Vec<Line> {
    vec![
        call!(Schedules.create_schedule, CreateScheduleRequest { name: "new", settings: nightly() }).needs(&[Publish, Configure]),
        call!(Schedules.get_schedule, GetScheduleRequest { name: "nightly" }).needs(&[Watch]),
        call!(Schedules.list_schedules, ListSchedulesRequest {}).needs(&[Watch]).or_hides("nightly"),
        call!(Schedules.update_schedule, UpdateScheduleRequest { name: "nightly", settings: nightly() }).needs(&[Publish, Configure]),
        call!(Schedules.pause_schedule, PauseScheduleRequest { name: "nightly" }).needs(&[Pause]),
        call!(Schedules.resume_schedule, ResumeScheduleRequest { name: "nightly" }).needs(&[Pause]),
        call!(Schedules.run_schedule, RunScheduleRequest { name: "nightly" }).needs(&[Operate]),
        call!(Schedules.delete_schedule, DeleteScheduleRequest { name: "nightly" }).needs(&[Configure]),
    ]
}

#[rustfmt::skip]
fn streams() -> Vec<Line> {
    vec![
        call!(Streams.create_group, CreateGroupRequest { stream: "events", name: "new", start: earliest() }).needs(&[Operate]),
        call!(Streams.create_group, CreateGroupRequest { stream: "events", name: "billing", start: earliest() }).needs(&[Watch]),
        call!(Streams.get_group, GetGroupRequest { stream: "events", name: "billing" }).needs(&[Watch]),
        call!(Streams.list_groups, ListGroupsRequest { stream: "events" }).needs(&[Watch]).or_hides("billing"),
        call!(Streams.update_group, UpdateGroupRequest { stream: "events", name: "billing", settings: long_lease(), update_mask: mask("lease_duration") })
            .needs(&[Operate]),
        call!(Streams.seek_group, SeekGroupRequest { stream: "events", name: "billing", to: earliest() }).needs(&[Operate]),
        call!(Streams.delete_group, DeleteGroupRequest { stream: "events", name: "billing" }).needs(&[Operate]),
        call!(Streams.read_stream, ReadStreamRequest { stream: "events", start: earliest() }).needs(&[Peek]),
    ]
}

/// To declare what exists needs only `watch`.
#[rustfmt::skip]
fn topology() -> Vec<Line> {
    vec![
        call!(Names.create_namespace, CreateNamespaceRequest { name: "new" }).needs(&[Admin]),
        call!(Names.create_namespace, CreateNamespaceRequest { name: NAMESPACE }).needs(&[Watch]).somewhere(),
        call!(Names.get_namespace, GetNamespaceRequest { name: NAMESPACE }).needs(&[Watch]).somewhere(),
        call!(Names.list_namespaces, ListNamespacesRequest {}).needs(&[Watch]).somewhere().or_hides(NAMESPACE),
        call!(Names.delete_namespace, DeleteNamespaceRequest { name: "spare" }).needs(&[Admin]),
        call!(Names.set_quota, SetQuotaRequest { max_queues: 1_000_u64 }).needs(&[Admin]),
        call!(Names.create_queue, CreateQueueRequest { name: "new" }).needs(&[Configure]),
        call!(Names.create_queue, CreateQueueRequest { name: "new", settings: dead_letters_to("dead") })
            .needs(&[Publish, Consume, Configure]).or(&[Publish, Peek, Configure]),
        call!(Names.create_queue, CreateQueueRequest { name: "orders", settings: dead_letters_to("dead") }).needs(&[Watch]),
        call!(Names.get_queue, GetQueueRequest { name: "orders" }).needs(&[Watch]),
        call!(Names.list_queues, ListQueuesRequest {}).needs(&[Watch]).or_hides("orders"),
        call!(Names.update_queue, UpdateQueueRequest { name: "orders", settings: long_lease(), update_mask: mask("lease_duration") }).needs(&[Configure]),
        call!(Names.update_queue, UpdateQueueRequest { name: "orders", settings: dead_letters_to("archive"), update_mask: mask("dead_letter") })
            .needs(&[Publish, Consume, Configure]).or(&[Publish, Peek, Configure]),
        call!(Names.delete_queue, DeleteQueueRequest { name: "orders" }).needs(&[Configure]),
        call!(Names.update_labels, UpdateLabelsRequest { subject: update_labels_request::Subject::Queue("orders".into()), set: label() }).needs(&[Operate]),
        call!(Names.apply_topology, ApplyTopologyRequest { topology: with_a_queue("new") }).needs(&[Configure]),
        call!(Names.apply_topology, ApplyTopologyRequest { topology: with_a_queue("archive") }).needs(&[Watch]),
        call!(Names.export_topology, ExportTopologyRequest {}).needs(&[Watch]).or_hides("orders"),
        call!(Names.set_policy, SetPolicyRequest { policy: with!(Policy { name: "all", settings: long_lease() }) }).needs(&[Publish, Consume, Configure]),
        call!(Names.list_policies, ListPoliciesRequest {}).needs(&[Watch]),
        call!(Names.delete_policy, DeletePolicyRequest { name: "all" }).needs(&[Publish, Consume, Configure]),
    ]
}

#[rustfmt::skip]
fn routing() -> Vec<Line> {
    vec![
        call!(Names.create_exchange, CreateExchangeRequest { name: "new", settings: fanout() }).needs(&[Configure]),
        call!(Names.create_exchange, CreateExchangeRequest { name: "new", settings: ExchangeSettings { alternate_exchange: "shop".into(), ..fanout() } })
            .needs(&[Publish, Consume, Configure]).or(&[Publish, Peek, Configure]),
        call!(Names.create_exchange, CreateExchangeRequest { name: "shop", settings: fanout() }).needs(&[Watch]),
        call!(Names.get_exchange, GetExchangeRequest { name: "shop" }).needs(&[Watch]),
        call!(Names.list_exchanges, ListExchangesRequest {}).needs(&[Watch]).or_hides("shop"),
        call!(Names.update_exchange, UpdateExchangeRequest { name: "shop", settings: ExchangeSettings::default(), update_mask: mask("alternate_exchange") }).needs(&[Configure]),
        call!(Names.delete_exchange, DeleteExchangeRequest { name: "shop", with_bindings: true }).needs(&[Configure]),
        call!(Names.create_binding, CreateBindingRequest { binding: binding_to("archive") }).needs(&[Publish, Consume, Configure]),
        call!(Names.create_binding, CreateBindingRequest { binding: binding_to("orders") }).needs(&[Watch]),
        call!(Names.list_bindings, ListBindingsRequest {}).needs(&[Watch]).or_hides("orders"),
        call!(Names.delete_binding, DeleteBindingRequest { binding: binding_to("orders") }).needs(&[Configure]),
        call!(Names.explain_route, ExplainRouteRequest { exchange: "shop" }).needs(&[Watch]).or_hides("orders"),
    ]
}

/// No node has the number 9, and none is added without addresses.
#[rustfmt::skip]
fn cluster() -> Vec<Line> {
    vec![
        call!(Cluster.get_cluster, GetClusterRequest {}).needs(&[]),
        first_of!(Cluster.watch_cluster, WatchClusterRequest::default()).needs(&[]),
        call!(Cluster.list_caps, ListCapsRequest {}).needs(&[Admin]),
        call!(Cluster.list_clients, ListClientsRequest {}).needs(&[Admin]),
        call!(Cluster.close_connection, CloseConnectionRequest { address: "127.0.0.1:1" }).needs(&[Admin]),
        call!(Cluster.add_node, AddNodeRequest { node_id: 9_u64 }).needs(&[Admin]),
        call!(Cluster.promote_node, PromoteNodeRequest { node_id: 9_u64 }).needs(&[Admin]),
        call!(Cluster.demote_node, DemoteNodeRequest { node_id: 9_u64 }).needs(&[Admin]),
        call!(Cluster.remove_node, RemoveNodeRequest { node_id: 9_u64 }).needs(&[Admin]),
        call!(Cluster.transfer_leadership, TransferLeadershipRequest { node_id: 1_u64 }).needs(&[Admin]),
        call!(Cluster.set_tls_policy, SetTlsPolicyRequest { policy: TlsPolicy::AllowPlain }).needs(&[Admin]),
        call!(Cluster.enable_archive, EnableArchiveRequest { url: "nowhere" }).needs(&[Admin]),
        call!(Cluster.disable_archive, DisableArchiveRequest {}).needs(&[Admin]),
        call!(Cluster.verify_archive, VerifyArchiveRequest {}).needs(&[Admin]),
        call!(Cluster.create_shard, CreateShardRequest { name: "tr.events", peer_address: "127.0.0.1:1" }).needs(&[Admin]),
        call!(Cluster.remove_shard, RemoveShardRequest { name: "events" }).needs(&[Admin]),
        call!(Cluster.list_shards, ListShardsRequest {}).needs(&[]),
        call!(Cluster.place_namespace, PlaceNamespaceRequest { name: "clicks", shard: "main" }).needs(&[Admin]),
        first_of!(Cluster.backup, BackupRequest {}).needs(&[Backup]),
    ]
}

#[rustfmt::skip]
fn users() -> Vec<Line> {
    vec![
        call!(Users.who_am_i, WhoAmIRequest {}),
        call!(Users.create_user, CreateUserRequest { name: "new" }).needs(&[Admin]),
        call!(Users.get_user, GetUserRequest { name: "spare" }).needs(&[Admin]),
        call!(Users.list_users, ListUsersRequest {}).needs(&[Admin]),
        call!(Users.update_user, UpdateUserRequest { name: "spare", disabled: true }).needs(&[Admin]),
        call!(Users.delete_user, DeleteUserRequest { name: "spare" }).needs(&[Admin]),
        call!(Users.add_secret, AddSecretRequest { user: "spare", secret: token() }).needs(&[Admin]),
        call!(Users.end_secret, |s| EndSecretRequest { user: "spare", secret_id: &s.secret_id }).needs(&[Admin]),
        call!(Users.explain_access, ExplainAccessRequest { user: "spare", wanted: with!(Permission { right: Peek, name: "orders" }) }).needs(&[Admin]),
        call!(Users.list_audit_entries, ListAuditEntriesRequest {}).needs(&[Audit]),
        call!(Users.get_login_activity, GetLoginActivityRequest {}).needs(&[Audit]),
    ]
}

/// A stream refuses a message in its confirm, or ends.
async fn publish_on_a_stream(scene: Scene) -> Answer {
    use publish_stream_request::Frame;
    let batch = with!(PublishBatch {
        first_sequence: 1_u64,
        items: [item("orders", "a tea")]
    });
    let frames = [Frame::Open(with!(PublishOpen {})), Frame::Batch(batch)];
    let requests = frames.map(|frame| PublishStreamRequest { frame: Some(frame) });
    let requests = stream::iter(requests).chain(stream::pending());
    let mut client = Publishers::new(scene.connection);
    let mut responses = client.publish_stream(requests).await?.into_inner();
    loop {
        let frame = responses.message().await?.expect("a confirm").frame;
        let Some(publish_stream_response::Frame::Confirm(mut confirm)) = frame else {
            continue;
        };
        return match confirm.exceptions.pop().and_then(|one| one.kind) {
            Some(publish_exception::Kind::Refusal(refusal)) => Err(Failure {
                code: refusal.code.into(),
                reason: refusal.reason,
                message: refusal.message,
            }),
            _ => Ok(format!("{confirm:?}")),
        };
    }
}

fn opening(open: ConsumeOpen) -> impl futures::Stream<Item = ConsumeRequest> + Send {
    let frame = Some(consume_request::Frame::Open(open));
    stream::iter([ConsumeRequest { frame }]).chain(stream::pending())
}

fn ack(scene: &Scene) -> SettleItem {
    with!(SettleItem {
        receipt: scene.receipt.clone(),
        kind: SettleKind::Ack
    })
}

fn long_lease() -> QueueSettings {
    with!(QueueSettings {
        lease_duration: seconds(600)
    })
}

fn mask(path: &str) -> FieldMask {
    let paths = vec![path.to_owned()];
    FieldMask { paths }
}

fn label() -> BTreeMap<String, String> {
    BTreeMap::from([("team".to_owned(), "billing".to_owned())])
}

fn with_a_queue(name: &str) -> Topology {
    with!(Topology {
        queues: [with!(DeclaredQueue { name: name })]
    })
}
