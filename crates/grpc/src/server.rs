//! The gRPC server for clients, with all that they can call.

use std::io;
use std::ops::{Deref, DerefMut};
use std::pin::Pin;
use std::sync::Arc;

use futures::StreamExt;
use futures::future::BoxFuture;
use ticketrail_gateway::listen::{
    Accepted, ClientProtocol, Coalescing, Connection, Dismissal, Incoming, Opening,
};
use ticketrail_gateway::{Gateway, Protocol};
use ticketrail_proto::PUBLIC_DESCRIPTORS;
use ticketrail_proto::v1::cluster_service_server::ClusterServiceServer;
use ticketrail_proto::v1::dead_letter_service_server::DeadLetterServiceServer;
use ticketrail_proto::v1::message_service_server::MessageServiceServer;
use ticketrail_proto::v1::queue_admin_service_server::QueueAdminServiceServer;
use ticketrail_proto::v1::schedule_service_server::ScheduleServiceServer;
use ticketrail_proto::v1::status_service_server::StatusServiceServer;
use ticketrail_proto::v1::stream_service_server::StreamServiceServer;
use ticketrail_proto::v1::topology_service_server::TopologyServiceServer;
use ticketrail_proto::v1::transaction_service_server::TransactionServiceServer;
use ticketrail_proto::v1::user_service_server::UserServiceServer;
use tonic::transport::Server;
use tonic::transport::server::{Connected, Router};
use tonic_health::pb::health_server::{Health, HealthServer};
use tower::layer::util::{Identity, Stack};

use crate::call::{self, CallLayer};
use crate::limits;
use crate::services::{
    Cluster, Consumer, DeadLetters, Messages, Publisher, QueueAdmin, Schedules, Statuses, Streams,
    Topology, Transactions, Users, health, watch_health,
};

/// gRPC as a protocol of a node.
#[derive(Clone, Copy, Debug)]
pub struct Grpc {
    /// Whether clients may ask for the protos.
    pub reflection: bool,
}

impl Protocol for Grpc {
    fn opening(&self) -> Opening {
        Opening {
            alpn: ClientProtocol::Grpc,
            greeting_bytes: limits::GREETING_BYTES,
            goodbye,
            dismissal: Dismissal::Multiplexed,
            ..Opening::new("grpc")
        }
    }

    fn methods(&self) -> Vec<String> {
        call::methods()
    }

    fn serves_admin_socket(&self) -> bool {
        true
    }

    // If this function were inlined, the `cli` crate would compile all services a second time.
    #[inline(never)]
    fn serve(&self, gateway: Arc<Gateway>, incoming: Incoming) -> BoxFuture<'static, ()> {
        let reflection = self.reflection;
        let incoming =
            incoming.map(|accepted| io::Result::Ok(Pin::new(Io(Coalescing::new(accepted)))));
        Box::pin(async move {
            let (reporter, health) = health(&gateway).await;
            let serving = routes(&gateway, health, reflection)
                .serve_with_incoming_shutdown(incoming, gateway.stopping.drains());
            let (served, ()) = tokio::join!(serving, watch_health(reporter, Arc::clone(&gateway)));
            if let Err(error) = served {
                tracing::error!(what = "clients", %error, "a listener ended");
            }
        })
    }
}

/// All public services, with reflection if it is enabled.
fn routes(
    gateway: &Arc<Gateway>,
    health: HealthServer<impl Health>,
    reflection: bool,
) -> Router<Stack<CallLayer, Identity>> {
    let bounds = gateway.limits;
    let request_max = limits::request_bytes_max(bounds.batch_bytes_max, bounds.body_bytes_max);
    let cluster = ClusterServiceServer::new(Cluster(gateway.clone()))
        .max_decoding_message_size(request_max)
        .max_encoding_message_size(limits::ENCODED_BYTES_MAX);
    macro_rules! unary {
        ($server:ident, $service:ident) => {
            call::Server::<$server<$service>>::new($service(gateway.clone()), request_max)
        };
    }
    let mut routes = client_server()
        .layer(CallLayer {
            gateway: gateway.clone(),
            request_bytes_max: request_max,
        })
        .add_service(Publisher::server(gateway, request_max))
        .add_service(Consumer::server(gateway, request_max))
        .add_service(unary!(TransactionServiceServer, Transactions))
        .add_service(unary!(TopologyServiceServer, Topology))
        .add_service(unary!(QueueAdminServiceServer, QueueAdmin))
        .add_service(unary!(DeadLetterServiceServer, DeadLetters))
        .add_service(unary!(MessageServiceServer, Messages))
        .add_service(unary!(StreamServiceServer, Streams))
        .add_service(unary!(StatusServiceServer, Statuses))
        .add_service(unary!(ScheduleServiceServer, Schedules))
        .add_service(cluster)
        .add_service(unary!(UserServiceServer, Users))
        .add_service(health);
    if reflection {
        let descriptors = || {
            tonic_reflection::server::Builder::configure()
                .register_encoded_file_descriptor_set(PUBLIC_DESCRIPTORS)
                .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        };
        let valid = "the protos were compiled into this program";
        routes = routes
            .add_service(descriptors().build_v1().expect(valid))
            .add_service(descriptors().build_v1alpha().expect(valid));
    }
    routes
}

/// A gRPC server with our windows, pings and bounds.
fn client_server() -> Server {
    Server::builder()
        .initial_stream_window_size(limits::STREAM_WINDOW_BYTES)
        .initial_connection_window_size(limits::CONNECTION_WINDOW_BYTES)
        .max_frame_size(limits::FRAME_BYTES_MAX)
        .max_concurrent_streams(limits::CONNECTION_STREAMS_MAX)
        .http2_max_header_list_size(limits::METADATA_BYTES_MAX)
        .http2_keepalive_interval(Some(limits::KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(limits::CLIENT_PING_TIMEOUT))
}

/// A GOAWAY of ENHANCE_YOUR_CALM with the reason. No SETTINGS precede it: clients such as gRPC's C core would then consider the
/// connection established, and reconnect at once instead of trying another node.
fn goodbye(why: &str) -> Vec<u8> {
    const NO_STREAM_ENHANCE_YOUR_CALM: [u8; 8] = [0, 0, 0, 0, 0, 0, 0, 0xb];
    let length = u8::try_from(NO_STREAM_ENHANCE_YOUR_CALM.len() + why.len()).unwrap_or(u8::MAX);
    let why = &why.as_bytes()[..usize::from(length) - NO_STREAM_ENHANCE_YOUR_CALM.len()];
    let goaway = [0, 0, length, 7, 0, 0, 0, 0, 0];
    [&goaway[..], &NO_STREAM_ENHANCE_YOUR_CALM, why].concat()
}

/// Adapts a connection for tonic. `Pin<Io>` gets `AsyncRead` and `AsyncWrite` from the connection, through `DerefMut`.
struct Io(Coalescing<Accepted>);

impl Deref for Io {
    type Target = Coalescing<Accepted>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Io {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Connected for Pin<Io> {
    type ConnectInfo = Arc<Connection>;

    fn connect_info(&self) -> Self::ConnectInfo {
        Arc::clone(self.get_ref().connection())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    /// Whether the server disconnects a client that sends the HTTP/2 preface and then answers no ping for ten minutes.
    async fn cuts_off_who_is_silent(mut server: Server) -> bool {
        let (mut client, connection) = tokio::io::duplex(1 << 16);
        let incoming = futures::stream::iter([std::io::Result::Ok(connection)])
            .chain(futures::stream::pending());
        let serving = server
            .add_routes(tonic::service::Routes::default())
            .serve_with_incoming(incoming);
        let empty_settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
        let greeting = [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &empty_settings].concat();
        client.write_all(&greeting).await.unwrap();
        let mut heard = Vec::new();
        tokio::select! {
            _ = serving => panic!("the server has ended"),
            _ = client.read_to_end(&mut heard) => true,
            () = tokio::time::sleep(Duration::from_secs(600)) => false,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_computes_and_answers_no_ping_stays() {
        assert!(!cuts_off_who_is_silent(client_server()).await);
    }
}
