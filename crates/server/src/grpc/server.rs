//! The gRPC servers: for clients, with all that they can call, and for peers.

use ticketrail_proto::PUBLIC_DESCRIPTORS;
use ticketrail_proto::v1::cluster_service_server::ClusterServiceServer;
use ticketrail_proto::v1::consumer_service_server::ConsumerServiceServer;
use ticketrail_proto::v1::dead_letter_service_server::DeadLetterServiceServer;
use ticketrail_proto::v1::message_service_server::MessageServiceServer;
use ticketrail_proto::v1::publisher_service_server::PublisherServiceServer;
use ticketrail_proto::v1::queue_admin_service_server::QueueAdminServiceServer;
use ticketrail_proto::v1::stream_service_server::StreamServiceServer;
use ticketrail_proto::v1::topology_service_server::TopologyServiceServer;
use ticketrail_proto::v1::transaction_service_server::TransactionServiceServer;
use ticketrail_proto::v1::user_service_server::UserServiceServer;
use tonic::Request;
use tonic::service::Interceptor;
use tonic::transport::Server;
use tonic::transport::server::Router;
use tonic_health::pb::health_server::{Health, HealthServer};
use tower::layer::util::{Identity, Stack};

use super::call::{CallLayer, protection_of};
use super::cluster::Cluster;
use super::consumer::Consumer;
use super::dead_letters::DeadLetters;
use super::messages::Messages;
use super::publisher::Publisher;
use super::queue_admin::QueueAdmin;
use super::stream_service::Streams;
use super::topology::Topology;
use super::transaction::Transactions;
use super::unary::UnaryServer;
use super::users::Users;
use crate::limits;
use crate::node::SharedNode;
use crate::run::RunError;
use crate::tls::{Encryption, Party, Protection};

/// All public services, with reflection if it is enabled.
pub(crate) fn routes(
    node: &SharedNode,
    health: HealthServer<impl Health>,
    reflection: bool,
) -> Result<Router<Stack<CallLayer, Identity>>, RunError> {
    let bounds = node.limits;
    let request_max = limits::request_bytes_max(bounds.batch_bytes_max, bounds.body_bytes_max);
    macro_rules! service {
        ($server:ident, $service:ident) => {
            $server::new($service(node.clone()))
                .max_decoding_message_size(request_max)
                .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
        };
    }
    macro_rules! unary {
        ($server:ident, $service:ident) => {
            UnaryServer::<$server<$service>>::new($service(node.clone()), request_max)
        };
    }
    let mut routes = client_server()
        .layer(CallLayer {
            node: node.clone(),
            request_bytes_max: request_max,
        })
        .add_service(service!(PublisherServiceServer, Publisher))
        .add_service(service!(ConsumerServiceServer, Consumer))
        .add_service(unary!(TransactionServiceServer, Transactions))
        .add_service(unary!(TopologyServiceServer, Topology))
        .add_service(unary!(QueueAdminServiceServer, QueueAdmin))
        .add_service(unary!(DeadLetterServiceServer, DeadLetters))
        .add_service(unary!(MessageServiceServer, Messages))
        .add_service(unary!(StreamServiceServer, Streams))
        .add_service(service!(ClusterServiceServer, Cluster))
        .add_service(unary!(UserServiceServer, Users))
        .add_service(health);
    if reflection {
        let descriptors = || {
            tonic_reflection::server::Builder::configure()
                .register_encoded_file_descriptor_set(PUBLIC_DESCRIPTORS)
                .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        };
        let broken = |error: tonic_reflection::server::Error| RunError::Start(error.to_string());
        routes = routes
            .add_service(descriptors().build_v1().map_err(broken)?)
            .add_service(descriptors().build_v1alpha().map_err(broken)?);
    }
    Ok(routes)
}

/// A gRPC server for clients, with our windows, pings and bounds.
fn client_server() -> Server {
    server(limits::STREAM_WINDOW_BYTES, limits::CONNECTION_WINDOW_BYTES)
        .http2_keepalive_timeout(Some(limits::CLIENT_PING_TIMEOUT))
}

/// A gRPC server for peers.
pub(crate) fn peer_server() -> Server {
    server(
        limits::PEER_STREAM_WINDOW_BYTES,
        limits::PEER_CONNECTION_WINDOW_BYTES,
    )
}

/// Refuses the plain calls of other nodes where TLS is required, before their messages are read.
pub(crate) fn only_nodes(encryption: Encryption) -> impl Interceptor + Clone {
    move |request: Request<()>| match protection_of(&request) != Protection::Tls
        && encryption.refuses_plain(Party::Node)
    {
        true => Err(Party::Node.tls_required().into_status()),
        false => Ok(request),
    }
}

fn server(stream_window_bytes: u32, connection_window_bytes: u32) -> Server {
    Server::builder()
        .initial_stream_window_size(stream_window_bytes)
        .initial_connection_window_size(connection_window_bytes)
        .max_concurrent_streams(limits::CONNECTION_STREAMS_MAX)
        .http2_max_header_list_size(limits::METADATA_BYTES_MAX)
        .http2_keepalive_interval(Some(limits::KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(limits::KEEPALIVE_TIMEOUT))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::StreamExt as _;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    /// Whether a server ends the connection of somebody who greets, and then answers no ping for ten minutes.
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
    async fn a_client_that_computes_and_answers_no_ping_stays_and_a_peer_does_not() {
        assert!(!cuts_off_who_is_silent(client_server()).await);
        assert!(cuts_off_who_is_silent(peer_server()).await);
    }
}
