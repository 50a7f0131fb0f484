//! Raw generated clients of one address, and what a refusal says.

use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use ticketrail_proto::v1::cluster_service_client::ClusterServiceClient;
use ticketrail_proto::v1::consumer_service_client::ConsumerServiceClient;
use ticketrail_proto::v1::dead_letter_service_client::DeadLetterServiceClient;
use ticketrail_proto::v1::message_service_client::MessageServiceClient;
use ticketrail_proto::v1::publisher_service_client::PublisherServiceClient;
use ticketrail_proto::v1::queue_admin_service_client::QueueAdminServiceClient;
use ticketrail_proto::v1::schedule_service_client::ScheduleServiceClient;
use ticketrail_proto::v1::status_service_client::StatusServiceClient;
use ticketrail_proto::v1::stream_service_client::StreamServiceClient;
use ticketrail_proto::v1::topology_service_client::TopologyServiceClient;
use ticketrail_proto::v1::transaction_service_client::TransactionServiceClient;
use ticketrail_proto::v1::user_service_client::UserServiceClient;
use ticketrail_tls::Connector;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, IntoRequest, Request, Status};
use tonic_types::StatusExt as _;

use super::Authorization;

/// Larger than all that servers send or take, so that limits are the server's.
const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// A connection, and the login that each call on it has.
pub type Line = InterceptedService<Channel, Authorization>;

/// All services at one address, over one connection that is made when needed and again when broken.
#[derive(Clone, Debug)]
pub struct Clients {
    /// The address.
    pub address: String,
    /// The connection.
    pub channel: Channel,
    /// Publishing.
    pub publisher: PublisherServiceClient<Line>,
    /// Consuming.
    pub consumer: ConsumerServiceClient<Line>,
    /// Namespaces and queues.
    pub topology: TopologyServiceClient<Line>,
    /// What operators do to queues.
    pub admin: QueueAdminServiceClient<Line>,
    /// What they do with dead letters.
    pub dead_letters: DeadLetterServiceClient<Line>,
    /// What they do with single messages.
    pub messages: MessageServiceClient<Line>,
    /// Groups of streams, and looks at streams.
    pub streams: StreamServiceClient<Line>,
    /// Transactions.
    pub transactions: TransactionServiceClient<Line>,
    /// Statuses, progress and results.
    pub statuses: StatusServiceClient<Line>,
    /// Schedules.
    pub schedules: ScheduleServiceClient<Line>,
    /// The cluster.
    pub cluster: ClusterServiceClient<Line>,
    /// Users and the audit log.
    pub users: UserServiceClient<Line>,
}

impl Clients {
    /// Clients of an address `host:port`; nothing is connected yet. Must be called inside a runtime.
    ///
    /// # Panics
    /// When it is no address.
    #[must_use]
    pub fn of(address: &str) -> Self {
        let channel = endpoint(address)
            .connect_timeout(Duration::from_secs(2))
            .tcp_nodelay(true)
            .connect_lazy();
        Self::on(address, channel, &Authorization::default())
    }

    /// The same from another address of this machine, which a node takes for another machine.
    ///
    /// # Panics
    /// When it is no address.
    #[must_use]
    pub fn from_host(address: &str, host: IpAddr) -> Self {
        let channel = endpoint(address).local_address(Some(host)).connect_lazy();
        Self::on(address, channel, &Authorization::default())
    }

    /// The same with TLS.
    ///
    /// # Panics
    /// When it is no address.
    #[must_use]
    pub fn over_tls(address: &str, connector: Connector) -> Self {
        let target = address.to_owned();
        let connect = tower::service_fn(move |_| {
            let (connector, target) = (connector.clone(), target.clone());
            async move { connector.connect(&target).await.map(TokioIo::new) }
        });
        Self::on(
            address,
            endpoint(address).connect_with_connector_lazy(connect),
            &Authorization::default(),
        )
    }

    /// Clients on the same connection, whose calls have this login.
    #[must_use]
    pub fn logged_in(&self, login: &Authorization) -> Self {
        Self::on(&self.address, self.channel.clone(), login)
    }

    fn on(address: &str, channel: Channel, login: &Authorization) -> Self {
        macro_rules! client {
            ($client:ident) => {
                $client::new(Line::new(channel.clone(), login.clone()))
                    .max_decoding_message_size(MESSAGE_BYTES_MAX)
                    .max_encoding_message_size(MESSAGE_BYTES_MAX)
            };
        }
        Self {
            address: address.to_owned(),
            publisher: client!(PublisherServiceClient),
            consumer: client!(ConsumerServiceClient),
            topology: client!(TopologyServiceClient),
            admin: client!(QueueAdminServiceClient),
            dead_letters: client!(DeadLetterServiceClient),
            messages: client!(MessageServiceClient),
            streams: client!(StreamServiceClient),
            transactions: client!(TransactionServiceClient),
            statuses: client!(StatusServiceClient),
            schedules: client!(ScheduleServiceClient),
            cluster: client!(ClusterServiceClient),
            users: client!(UserServiceClient),
            channel,
        }
    }
}

fn endpoint(address: &str) -> Endpoint {
    Endpoint::from_shared(format!("http://{address}")).expect("host:port is a URI")
}

/// A request with a deadline, which the server hears of.
pub fn within<T>(deadline: Duration, message: T) -> Request<T> {
    let mut request = message.into_request();
    request.set_timeout(deadline);
    request
}

/// What a refusal says, in one flat value to compare with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Refused {
    /// The gRPC code.
    pub code: i32,
    /// The stable reason of `ErrorInfo`; empty where the status has none.
    pub reason: String,
    /// The first field of `BadRequest`; empty where it names none.
    pub field: String,
    /// The metadata of `ErrorInfo`.
    pub metadata: HashMap<String, String>,
    /// The settings that `PreconditionFailure` names.
    pub differs: Vec<String>,
    /// What `RetryInfo` says, if it is there.
    pub retry_after: Option<Duration>,
    /// The sentence.
    pub message: String,
}

impl Refused {
    /// Whether it is this code with this reason.
    #[must_use]
    pub fn is(&self, code: Code, reason: &str) -> bool {
        self.code == code as i32 && self.reason == reason
    }
}

impl From<&Status> for Refused {
    fn from(status: &Status) -> Self {
        let details = status.get_error_details();
        let info = details.error_info();
        let field = details
            .bad_request()
            .and_then(|bad| bad.field_violations.first());
        let preconditions = details.precondition_failure();
        Self {
            code: status.code() as i32,
            reason: info.map(|info| info.reason.clone()).unwrap_or_default(),
            field: field.map(|field| field.field.clone()).unwrap_or_default(),
            metadata: info.map(|info| info.metadata.clone()).unwrap_or_default(),
            differs: preconditions
                .map(|failure| {
                    failure
                        .violations
                        .iter()
                        .map(|v| v.subject.clone())
                        .collect()
                })
                .unwrap_or_default(),
            retry_after: details.retry_info().and_then(|retry| retry.retry_delay),
            message: status.message().to_owned(),
        }
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            reason,
            field,
            message,
            ..
        } = self;
        write!(
            f,
            "{:?} {reason} field `{field}`: {message}",
            Code::from(self.code)
        )
    }
}

/// Whether the same call may be made again as it is, and whether the first may have had an effect.
#[must_use]
pub fn invites_retry(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unavailable
            | Code::ResourceExhausted
            | Code::DeadlineExceeded
            | Code::Cancelled
            | Code::Unknown
    )
}
